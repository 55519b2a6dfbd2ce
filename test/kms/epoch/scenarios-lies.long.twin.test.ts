/**
 * One member of four lies in a reshare, epoch after epoch: the honest ones get their outputs, and
 * nobody innocent is blamed.
 */
import { describe, expect, it } from 'vitest'
import type { Address } from '../../../sdk/chain/types.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { createMemoryMedium } from '../../kit/memory-store.ts'
import { type AttackName, corrupt } from './byzantine/attacks.ts'
import { boot, kill, nodeAt, runUntil } from './kit.ts'
import { addressOf, epochOf, establish, goOn, newest, pass } from './scenario-kit.ts'
import { HEALTHY_RPC } from './sim-chain.ts'
import type { SimNode, World } from './world.ts'

const dealersOf = (world: World): readonly Address[] =>
  newest(world).output.dealings.map(({ dealer }) => dealer)
const others = (world: World, sim: SimNode) => world.nodes.filter((other) => other !== sim)
const told = (world: World, event: string) =>
  world.reports.filter((report) => report.event.startsWith(event)).length

/** Epochs of a set with a member that lies for as long; afterwards it is one of them. */
async function withLiar(
  seed: number,
  lie: AttackName,
  each: (world: World, liar: SimNode) => void = () => undefined,
): Promise<World> {
  const { world, sealed } = await establish({ seed, n: 4, options: { graceSeconds: 90 } })
  await goOn(world, sealed)
  const liar = nodeAt(world, 1)
  const reform = corrupt(world, liar, lie)
  const begun = world.clock
  for (let epoch = 0; epoch < 3; epoch++) {
    await goOn(world, sealed, { who: others(world, liar) })
    each(world, liar)
  }
  // An undisturbed epoch takes twenty seconds: a liar costs the others time, and not much of it.
  expect((world.clock - begun) / 3000).toBeLessThan(60)
  expect(liar.faultyActions).toBeGreaterThan(0)
  reform()
  await goOn(world, sealed)
  expect(told(world, 'output voided')).toBe(0)
  return world
}

const isLeftOut = (world: World, liar: SimNode): void =>
  expect(dealersOf(world)).not.toContain(addressOf(liar))

describe('a dealing', () => {
  it('epochs complete although a dealer equivocates', async () => {
    await withLiar(1025, 'equivocates')
  })

  it('a dealing of too high or too low a degree is excluded', async () => {
    await withLiar(1027, 'deals too high a degree', isLeftOut)
    await withLiar(1028, 'deals too low a degree', isLeftOut)
  })

  it('a dealing of a stale share is excluded', async () => {
    await withLiar(1029, 'deals a stale share', isLeftOut)
  })

  it('a dealing with a random constant term is excluded', async () => {
    await withLiar(1030, 'deals a random constant', isLeftOut)
  })
})

describe('an invalid share', () => {
  it('an online member detects an invalid share, and needs no complaint on chain', async () => {
    const world = await withLiar(1126, 'deals wrong shares')
    expect(told(world, 'a dealing has no valid share')).toBeGreaterThan(0)
    expect(world.chain.complaints()).toHaveLength(0)
  })

  it('a member that cannot reach its peers complains on chain, and the dealer is barred', async () => {
    const { world, sealed } = await establish({ seed: 1127, n: 4, options: { vetoSeconds: 20 } })
    const liar = nodeAt(world, 1)
    const reform = corrupt(world, liar, 'deals wrong shares to the silenced')
    expect(await runUntil(world, () => world.chain.complaints().length > 0, 200)).toBe(true)
    reform()
    await goOn(world, sealed)
    isLeftOut(world, liar)
    expect(told(world, 'output voided')).toBeGreaterThan(0)
    expect([...world.witness.convicted.keys()]).toEqual([addressOf(liar)])
  })

  it('a member that returns within the veto window complains on chain, and the dealer is excluded', async () => {
    const { world, sealed } = await establish({ seed: 1128, n: 7, options: { vetoSeconds: 30 } })
    const [liar, away] = [nodeAt(world, 3), nodeAt(world, 4)]
    const reform = corrupt(world, liar, 'deals wrong shares to the absent')
    kill(away)
    const entries = world.chain.entries().length
    expect(await runUntil(world, () => world.chain.entries().length > entries, 200)).toBe(true)
    await boot(world, away)
    expect(await runUntil(world, () => world.chain.complaints().length > 0, 40)).toBe(true)
    reform()
    await goOn(world, sealed)
    isLeftOut(world, liar)
  })
})

describe('a convicted dealer', () => {
  it('deals again after a day, if too few others hold shares for any epoch without it', async () => {
    const { world, sealed } = await establish({ seed: 1129, n: 4, options: { vetoSeconds: 20 } })
    const [liar, poor] = [nodeAt(world, 1), nodeAt(world, 3)]
    const reform = corrupt(world, liar, 'deals wrong shares to the silenced')
    expect(await runUntil(world, () => world.chain.complaints().length > 0, 200)).toBe(true)
    reform()
    // One more than the set can bear loses its share at the same time.
    kill(poor)
    poor.medium = createMemoryMedium()
    await boot(world, poor)
    const { epoch } = newest(world).output
    await pass(world, 200)
    expect(newest(world).output.epoch).toBe(epoch)
    // A day, in half hours.
    await runUntil(world, () => false, 24 * 2, undefined, 1_800_000)
    await goOn(world, sealed, { turns: 600 })
  })
})

describe('a withheld dealing', () => {
  it('epochs complete although a dealer withholds its blobs', async () => {
    await withLiar(1031, 'withholds bodies')
  })

  it('a candidate that names a nonexistent dealing blocks no epoch', async () => {
    await withLiar(1131, 'proposes what nobody can check')
  })
})

describe('a complaint', () => {
  it('a false complaint convicts no dealer and voids no output', async () => {
    const { world, sealed } = await establish({ seed: 1032, n: 4 })
    const liar = nodeAt(world, 1)
    const reform = corrupt(world, liar, 'complains falsely')
    await goOn(world, sealed, { epochs: 3, who: others(world, liar) })
    reform()
    expect(world.chain.complaints().length).toBeGreaterThan(0)
    expect(world.witness.convicted.size).toBe(0)
    expect(told(world, 'output voided')).toBe(0)
    await goOn(world, sealed)
  })

  it.each(['the last', 'the first after the last'])(
    'a complaint voids the output only within the veto window (block: %s)',
    async (which) => {
      const { world, sealed } = await establish({ seed: 1132, n: 4, options: { vetoSeconds: 20 } })
      const liar = nodeAt(world, 1)
      const reform = corrupt(world, liar, 'deals wrong shares to the silenced')
      const victim = world.nodes.find(({ muted }) => muted) as SimNode
      victim.rpc = { ...HEALTHY_RPC, refuses: true }
      const { epoch } = newest(world).output
      const settling = () => victim.node?.status().phase === 'settling'
      expect(await runUntil(world, settling, 200)).toBe(true)
      const entry = world.chain.entries().at(-1)
      const proof = [...victim.medium.blobs.values()].find(
        (body) => messageKind(body) === 'complaint',
      )
      if (entry === undefined || proof === undefined) throw new Error('no entry or no complaint')
      reform()
      victim.muted = true
      const { vetoBy } = parseCertifiedBody(entry.body).output
      const inTime = which === 'the last'
      // The next block is two seconds later.
      const isNow = () => world.chain.now() + 2 > vetoBy - 2 + (inTime ? 0 : 2)
      expect(await runUntil(world, isNow, 200)).toBe(true)
      await world.chain.log.complain({ epoch: entry.epoch, body: proof })
      await pass(world, 12)
      const complaint = world.chain.complaints().at(-1)
      expect((complaint?.block.timestamp ?? 0) <= vetoBy).toBe(inTime)
      expect(told(world, 'output voided') > 0).toBe(inTime)
      victim.muted = false
      victim.rpc = HEALTHY_RPC
      await goOn(world, sealed)
      const numbers = world.witness.history.map((winner) => winner.output.epoch)
      expect(numbers.includes(epoch + 1)).toBe(!inTime)
      // Said again it moves nothing: the dealer is barred already, or the epoch is over.
      const voided = told(world, 'output voided')
      const { hash, output } = newest(world)
      await world.chain.log.complain({ epoch: output.epoch, body: proof })
      await world.chain.log.complain({ epoch: entry.epoch, body: proof })
      await goOn(world, sealed)
      expect(told(world, 'output voided')).toBe(voided)
      expect(newest(world).output.prev).toBe(hash)
      expect(dealersOf(world).includes(addressOf(liar))).toBe(!inTime)
    },
  )
})

describe('a Byzantine proposer', () => {
  it.each<AttackName>([
    'proposes differently to everyone',
    'proposes nonsense',
    'floods with attempts',
    'spams the log',
  ])('epochs complete although a proposer %s', async (lie) => {
    await withLiar(1033, lie)
  })

  it('epochs complete although a proposer is silent or sends garbage', async () => {
    await withLiar(1133, 'says nothing')
    await withLiar(1134, 'sends garbage')
  })
})

describe('messages of a finished epoch', () => {
  it('replayed messages of a finished epoch change no node’s state', async () => {
    const { world, sealed } = await establish({ seed: 1042, n: 3 })
    const heard: Uint8Array[] = []
    for (const sim of world.nodes)
      sim.tamper = (message) => {
        heard.push(message)
        return message
      }
    await goOn(world, sealed)
    for (const sim of world.nodes) sim.tamper = undefined
    await goOn(world, sealed)
    const kinds = new Set(heard.map(messageKind))
    expect(kinds.size).toBeGreaterThan(4)
    const heads = world.nodes.map(({ medium }) => medium.head)
    const answers = new Set<string | undefined>()
    for (const message of heard)
      for (const { node } of world.nodes) answers.add(await node?.handler.receive(message))
    // Refused as over, or unknown: never taken.
    expect(answers.has('accepted')).toBe(false)
    expect(world.nodes.map(({ medium }) => medium.head)).toEqual(heads)
    for (const sim of world.nodes) expect(epochOf(world, sim)).toBe(newest(world).output.epoch)
    await goOn(world, sealed)
  })
})
