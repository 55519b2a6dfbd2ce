import { describe, expect, it } from 'vitest'
import type { SavedKey } from '../../../../kms/custody/restore.ts'
import {
  encodeOffer,
  offerStatement,
  type RecoveryOffer,
  tableRefOf,
} from '../../../../kms/epoch/recovery/messages.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import type { Output } from '../../../../sdk/protocol/types.ts'
import { backUp, destroy, requestRecovery } from '../disaster.ts'
import { boot, bootAll, nodeAt, reviver, type Sealed, type SimNode, type World } from '../kit.ts'
import { addressOf, epochOf, establish, goOn, infos, newest, pass } from '../scenario-kit.ts'

type Generation = { output: Output; of: (sim: SimNode) => SavedKey }

/** Each operator's backup of the newest epoch alone. */
async function backUpAll(world: World): Promise<Generation> {
  const { output, hash } = newest(world)
  const saved = new Map<SimNode, SavedKey>()
  for (const sim of world.nodes) {
    const key = await backUp(world, sim)
    saved.set(sim, { ...key, shares: key.shares.filter((share) => share.hash === hash) })
  }
  return { output, of: (sim) => saved.get(sim) as SavedKey }
}

type Aged = { world: World; sealed: Sealed; older: Generation; newer: Generation }

/** Backups of epochs 0 and 1; then the members change to `later`, and keys rotate. */
async function aged(seed: number, members = 4, later = members): Promise<Aged> {
  const options = { keyRotationSeconds: 30, graceSeconds: 2 }
  const { world, sealed } = await establish({ seed, n: Math.max(members, later), members, options })
  const older = await backUpAll(world)
  await goOn(world, sealed, { who: world.nodes.slice(0, members) })
  const newer = await backUpAll(world)
  world.chain.members = infos(world.nodes.length).slice(0, later)
  await goOn(world, sealed, { epochs: 3, who: world.nodes.slice(0, later) })
  return { world, sealed, older, newer }
}

async function recover(world: World, sims: SimNode[], ...from: Generation[]): Promise<void> {
  for (const sim of sims) {
    await requestRecovery(
      world,
      sim,
      from.map(({ of }) => of(sim)),
    )
    await boot(world, sim)
  }
}

const agreedEpochs = (world: World): unknown[] => [
  ...new Set(
    world.reports
      .filter(({ event }) => event.startsWith('recovery agreed'))
      .map(({ epoch }) => epoch),
  ),
]
const requests = (world: World): number =>
  world.nodes.filter(({ medium }) => medium.secrets.has('recovery/0/')).length

async function offerOf(
  world: World,
  sim: SimNode,
  from: Output,
  change: Partial<RecoveryOffer> = {},
): Promise<Uint8Array> {
  const offer = {
    operator: addressOf(sim),
    after: newest(world).hash,
    tables: [tableRefOf(from)],
    expiresAt: world.chain.now() + 3600,
    ...change,
  }
  const signature = await sim.identity.signer.sign(offerStatement(world.domain, offer))
  return encodeOffer({ ...offer, signature })
}

describe('recovery after every disk is destroyed', () => {
  it('resumes from the newest common epoch, includes an operator without backups, and erases the old shares', async () => {
    const { world, sealed, older, newer } = await aged(1)
    destroy(world, world.nodes, [older.output])
    await recover(world, world.nodes.slice(0, 2), older, newer)
    await recover(world, [nodeAt(world, 2)], older)
    await bootAll(world)
    expect(requests(world)).toBe(3)
    await goOn(world, sealed)
    await goOn(world, sealed)
    expect([agreedEpochs(world), requests(world)]).toEqual([[0], 0])
  })

  it('waits for the t-th operator, and survives crashes and lost messages', async () => {
    const { world, sealed, older, newer } = await aged(2)
    const lost = newest(world).hash
    destroy(world, world.nodes, [newer.output])
    await recover(world, world.nodes.slice(0, 2), older, newer)
    await bootAll(world)
    await pass(world, 60)
    expect([newest(world).hash, agreedEpochs(world)]).toEqual([lost, []])
    expect(nodeAt(world, 3).node?.status().recovery).toMatchObject({
      requested: false,
      offers: [{ oldestEpoch: 0, newestEpoch: 1 }, { newestEpoch: 1 }],
      offersNeeded: 3,
      fromEpoch: null,
    })
    await recover(world, [nodeAt(world, 2)], older, newer)
    world.loss = 0.1
    for (const [i, sim] of world.nodes.entries()) sim.fuse = 30 + 11 * i
    await goOn(world, sealed, { between: reviver(world), turns: 600 })
    expect(agreedEpochs(world)).toEqual([1])
  })

  it.each([
    [4, 6],
    [5, 4],
  ])('works after the set went from %i to %i members', async (members, later) => {
    const { world, sealed, newer } = await aged(3, members, later)
    destroy(world, world.nodes, [newer.output])
    await recover(world, world.nodes.slice(0, 4), newer)
    await bootAll(world)
    await goOn(world, sealed, { who: world.nodes.slice(0, later) })
  })

  it('gives a share to a member that never received the offers', async () => {
    const { world, sealed, newer } = await aged(4)
    const { epoch } = newest(world).output
    const deaf = nodeAt(world, 3)
    destroy(world, world.nodes, [newer.output])
    for (const sim of world.nodes)
      sim.tamper = (message, to) =>
        to === addressOf(deaf) && messageKind(message) === 'recoveryOffer' ? undefined : message
    await recover(world, world.nodes.slice(0, 3), newer)
    await bootAll(world)
    await goOn(world, sealed)
    expect(epochOf(world, deaf)).toBe(epoch + 1)
  })

  it('gets past a member that offers an epoch and never deals it, with --epoch', async () => {
    const { world, sealed, older, newer } = await aged(5)
    const who = world.nodes.slice(0, 3)
    destroy(world, world.nodes, [older.output])
    await recover(world, who.slice(0, 2), older, newer)
    await recover(world, who.slice(2), older)
    const lie = await offerOf(world, nodeAt(world, 3), newer.output)
    const between = async (): Promise<void> => {
      for (const sim of who) await sim.node?.handler.receive(lie)
    }
    await pass(world, 30, between)
    expect(who.map((sim) => sim.node?.status().recovery?.fromEpoch)).toEqual([1, 1, 1])
    const first = nodeAt(world, 0)
    await requestRecovery(world, first, [older.of(first), newer.of(first)], 0)
    await boot(world, first)
    await goOn(world, sealed, { who, between })
  })
})

describe('recovery with surviving operators', () => {
  it('takes over from their stalled attempts', async () => {
    const { world, sealed, newer } = await aged(6)
    destroy(world, world.nodes.slice(0, 2), [newer.output])
    await bootAll(world)
    await pass(world, 200)
    expect(nodeAt(world, 3).node?.status().stalled).toBe(true)
    await recover(world, world.nodes.slice(0, 3), newer)
    await pass(world, 40)
    expect(nodeAt(world, 3).node?.status().phase).toBe('settling')
    // An epoch that was open for long has a longer posting window.
    await goOn(world, sealed, { turns: 400 })
  })

  it('cannot be started by fewer than t members, even with retired ones', async () => {
    const { world, sealed, newer } = await aged(7, 6, 4)
    const who = world.nodes.slice(0, 4)
    const retired = world.nodes.slice(4)
    await expect(recover(world, retired, newer)).rejects.toThrow(/not a member of the latest/)
    await recover(world, who.slice(0, 2), newer)
    const { handler } = nodeAt(world, 3).node ?? expect.fail()
    const third = nodeAt(world, 2)
    for (const offer of await Promise.all([
      ...retired.map((sim) => offerOf(world, sim, newer.output)),
      offerOf(world, nodeAt(world, 0), newer.output, { operator: addressOf(third) }),
      offerOf(world, third, newer.output, { after: newest(world).output.prev }),
      offerOf(world, third, newer.output, { expiresAt: world.chain.now() - 10 }),
      offerOf(world, third, newer.output, { tables: [] }),
    ]))
      expect(await handler.receive(offer)).toBe('refused')
    // The invariants fail any output that is not dealt from its predecessor's shares.
    await goOn(world, sealed, { who, epochs: 2 })
    expect([agreedEpochs(world), requests(world)]).toEqual([[], 0])
  })
})
