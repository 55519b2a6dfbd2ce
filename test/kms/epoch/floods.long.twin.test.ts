/** What members can make others keep, and whom they can make others doubt. */
import { describe, expect, it } from 'vitest'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { type AttackName, corrupt } from './byzantine/attacks.ts'
import { convictsItself } from './byzantine/floods.ts'
import { proposalOf } from './byzantine/proposer.ts'
import { nodeAt, runUntil } from './kit.ts'
import { addressOf, establish, goOn, newest } from './scenario-kit.ts'
import { seededRng } from './sim-ports.ts'
import type { SimNode, World } from './world.ts'

/** The most that an honest node kept while an epoch was open for long. */
async function mostKept(
  lie: AttackName | undefined,
): Promise<{ shares: number; bodies: number; head: number }> {
  const { world, sealed } = await establish({
    seed: 1301,
    n: 4,
    depth: 15,
    options: { finalitySeconds: 45 },
  })
  const [honest, liar] = [nodeAt(world, 0), nodeAt(world, 3)]
  const reform = lie === undefined ? () => undefined : corrupt(world, liar, lie)
  const most = { shares: 0, bodies: 0, head: 0 }
  const who = world.nodes.filter((sim) => sim !== liar)
  await goOn(world, sealed, {
    who,
    turns: 900,
    between: async () => {
      const { secrets, blobs, head } = honest.medium
      const shares = [...secrets.values()].filter(({ name }) => name.kind === 'share').length
      most.shares = Math.max(most.shares, shares)
      most.bodies = Math.max(most.bodies, blobs.size)
      most.head = Math.max(most.head, head?.length ?? 0)
    },
  })
  reform()
  return most
}

describe('a member that floods its peers', () => {
  const calmly = mostKept(undefined)
  it.each<AttackName>(['floods with candidates', 'deals wrong shares to itself without end'])(
    'peers store a bounded amount of data when a member %s',
    async (lie) => {
      const calm = await calmly
      const most = await mostKept(lie)
      expect(most.shares - calm.shares).toBeLessThanOrEqual(12)
      expect(most.bodies - calm.bodies).toBeLessThanOrEqual(2 * 12 + 2)
      expect(most.head - calm.head).toBeLessThan(12 * 2048)
    },
  )
})

describe('a colluding dealer and recipient', () => {
  /** From now on the liar proves its lies to that one alone, acknowledges and signs nothing. */
  const lieTo = (world: World, sim: SimNode, told: SimNode): void => {
    const { address } = sim.identity.info
    world.byzantine.add(address)
    const rng = seededRng(1, address)
    const { act, tamper } = convictsItself(
      { world, sim, rng },
      (receiver) => receiver === addressOf(told),
    )
    sim.act = act
    sim.tamper = (message, receiver) =>
      messageKind(message) === 'dealing' ? tamper(message, receiver) : undefined
  }

  it('epochs exclude both colluders’ dealings when they send different complaints to different members', async () => {
    const { world, sealed } = await establish({ seed: 1302, n: 7 })
    const liars = [nodeAt(world, 2), nodeAt(world, 5)] as const
    const honest = world.nodes.filter((sim) => !liars.some((liar) => liar === sim))
    const [a, b] = honest as [SimNode, SimNode]
    lieTo(world, liars[0], a)
    lieTo(world, liars[1], b)
    await goOn(world, sealed, { who: honest, epochs: 2, turns: 200 })
    expect(world.chain.complaints()).toHaveLength(0)
    const dealers = newest(world).output.dealings.map(({ dealer }) => dealer)
    expect(dealers).toEqual(honest.map(addressOf))
  })
})

describe('an entry that is not final', () => {
  it('stops new attempts at its epoch, which could evict the winning one', async () => {
    const { world, sealed } = await establish({
      seed: 1303,
      n: 4,
      depth: 30,
      options: { finalitySeconds: 90 },
    })
    const [honest, liar] = [nodeAt(world, 0), nodeAt(world, 3)]
    const entries = world.chain.entries().length
    expect(await runUntil(world, () => world.chain.entries().length > entries, 400)).toBe(true)
    await runUntil(world, () => false, 30)
    const { proposal } = world.overheard
    const { block: configBlock } = await world.chain.membership.current()
    if (proposal === undefined) throw new Error('no proposal')
    const another = await proposalOf(liar, {
      ...proposal,
      terms: { ...proposal.terms, configBlock },
    })
    expect(await honest.node?.handler.receive(another)).toBe('later')
    await goOn(world, sealed, { turns: 900 })
  })
})
