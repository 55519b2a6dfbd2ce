import fc from 'fast-check'
import { expect, it } from 'vitest'
import { collectHeads } from '../../../sdk/chain/head-quorum.ts'
import { readHeads } from '../../../sdk/chain/heads.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import { testProperty } from '../../kit/property.ts'

const block = (number: number, hash = `0x${number}` as const) => ({
  number: BigInt(number),
  hash,
  timestamp: number,
})
const HANGS = -1

/** Providers respond in order. @returns The heights that were awaited, or 'waits'. */
async function collect(heights: number[], quorum: number, rule = {}) {
  const responses = heights.map(async (height, index) => {
    for (let turn = 0; turn < 4 * index; turn++) await undefined
    if (height === HANGS) await new Promise(() => {})
    return { kind: 'value', value: block(height) } as const
  })
  const isFailing = heights.map(() => false)
  const collected = collectHeads(responses, { quorum, isFailing, waitsForAll: false, ...rule })
  return Promise.race([
    collected.then((all) =>
      all.flatMap((one) => ('value' in one ? Number(one.value?.number) : [])),
    ),
    new Promise<'waits'>((resolve) => setImmediate(resolve, 'waits')),
  ])
}

it.each([
  ['a quorum at one height does not wait for the rest', [9, 9, HANGS], {}, [9, 9]],
  ['a fast provider with an old block does not choose the head', [1, 9, HANGS], {}, 'waits'],
  ['a failing provider is not awaited', [8, 9, HANGS], { isFailing: [false, false, true] }, [8, 9]],
  ['a failing provider is awaited for a quorum', [9, HANGS], { isFailing: [false, true] }, 'waits'],
  ['a first request awaits all', [9, 9, HANGS], { waitsForAll: true }, 'waits'],
])('%s', async (_, heights, rule, expected) => {
  expect(await collect(heights, 2, rule)).toEqual(expected)
})

testProperty([fc.array(fc.nat(3), { minLength: 1, maxLength: 7 }), fc.nat(3)])(
  'the responses that were not awaited never change the chosen height',
  async (heights, extra) => {
    const quorum = Math.min(heights.length, (heights.length >> 1) + 1 + extra)
    const kth = (all: number[]) => all.toSorted((a, b) => b - a)[quorum - 1]
    expect(kth((await collect(heights, quorum)) as number[])).toBe(kth(heights))
  },
)

const readerOf = (final: ReturnType<typeof block>, ...latest: ReturnType<typeof block>[]) =>
  ({
    finality: 'finalized',
    pinnedBlock: async () => final,
    latestBlock: async () => latest.shift(),
  }) as ChainReader

it('the newest block is read again when finality has overtaken it', async () => {
  const heads = await readHeads(readerOf(block(20), block(12), block(22)))
  expect(heads).toEqual({ final: block(20), latest: block(22) })
})

it.each([block(12), block(20, '0x99')])(
  'a newest block that stays behind the final one, or beside it, is refused',
  async (latest) => {
    const reading = readHeads(readerOf(block(20), latest, latest))
    await expect(reading).rejects.toMatchObject({ code: 'CHAIN_DISAGREES' })
  },
)
