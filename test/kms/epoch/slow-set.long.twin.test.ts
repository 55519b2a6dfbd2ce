/** Sets whose members need most of `attemptMs` for an epoch's arithmetic, or much longer. */
import { expect, it } from 'vitest'
import { openEpochNode } from '../../../kms/epoch/driver.ts'
import { rotateEncryptionKey } from '../../../kms/epoch/memory/own-keys.ts'
import { learnEncryptionKeys } from '../../../kms/epoch/receive/peer-keys.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { parseDealing } from '../../../sdk/protocol/dealing.ts'
import { floodPlan } from '../../tools/soak/byzantine/flood.ts'
import { liveUnderAttack } from '../../tools/soak/byzantine/run.ts'
import { assertOneKey, createWorld, keyServiceOf, kill, runUntil } from './kit.ts'
import { MAINNET } from './mainnet.ts'
import { addressOf } from './scenario-kit.ts'
import { depsOf } from './sim-ports.ts'
import { begin, cacheOf, stateOf } from './stalls/kit.ts'
import type { SimNode, World } from './world.ts'

const N = 7
const OPTIONS = { attemptMs: 5_000, slotMs: 1_000, patienceMs: 1_000, postSeconds: 20 }

/** Each piece of arithmetic takes this long on the node's one core. */
async function bootSlow(world: World, sim: SimNode, pieceMs: number) {
  const sent = { dealings: new Set<string>(), acks: new Set<string>() }
  const deps = depsOf(world, sim)
  sim.sliceMs = pieceMs
  const push: typeof deps.peers.push = (peer, message) => {
    const kind = messageKind(message)
    if (kind === 'dealing') sent.dealings.add(parseDealing(message).attemptId)
    if (kind === 'acks') sent.acks.add(message.join())
    return deps.peers.push(peer, message)
  }
  sim.node = await openEpochNode({ ...deps, peers: { ...deps.peers, push } }, world.options)
  return sent
}

const hasEpoch = (world: World, epoch: number) => () =>
  world.nodes.every(
    (sim) => sim.node === undefined || (keyServiceOf(world, sim).active()?.epoch ?? -1) >= epoch,
  )

async function slowWorld(pieceMs: number, change = {}) {
  const world = createWorld({ seed: 30, n: N, options: { ...OPTIONS, ...change } })
  const sent = []
  for (const [i, sim] of world.nodes.entries())
    sent.push(await bootSlow(world, sim, pieceMs * (1 + i / N)))
  return { world, sent }
}

it('finishes a DKG of several timeouts in its first attempt, and a reshare with a third down', async () => {
  const { world, sent } = await slowWorld(200, { reshareSeconds: 5 })
  const start = world.clock
  expect(await runUntil(world, () => world.chain.entries().length > 0, 200)).toBe(true)
  expect(world.clock - start).toBeGreaterThan(4 * OPTIONS.attemptMs)
  expect(sent.map(({ dealings }) => dealings.size)).toEqual(Array(N).fill(1))
  expect(await runUntil(world, hasEpoch(world, 0), 200)).toBe(true)
  const sealed = assertOneKey(world)

  // The two whose turns come first in epoch 1.
  for (const sim of world.nodes.slice(1, 3)) kill(sim)
  expect(await runUntil(world, hasEpoch(world, 1), 300)).toBe(true)
  assertOneKey(world, sealed)
  expect(sent.map(({ dealings }) => dealings.size)).toEqual([2, 1, 1, 2, 2, 2, 2])
})

it('finishes when a single dealing takes longer than the timeout, and does not start over each time', async () => {
  const { world, sent } = await slowWorld(600)
  const start = world.clock
  expect(await runUntil(world, hasEpoch(world, 0), 500)).toBe(true)
  expect(world.clock - start).toBeGreaterThan(20 * OPTIONS.attemptMs)
  assertOneKey(world)
  for (const { dealings } of sent) expect(dealings.size).toBeLessThanOrEqual(3)
})

it('a fast set sends one list of acknowledgements for each member', async () => {
  const { world, sent } = await slowWorld(10, { patienceMs: 4_000, slotMs: 4_000 })
  expect(await runUntil(world, () => world.chain.entries().length > 0, 40)).toBe(true)
  expect(sent.map(({ acks }) => acks.size)).toEqual(Array(N).fill(1))
})

it('one missed key does not flood a slow set with attempts', async () => {
  const { slotMs, patienceMs, attemptMs, postSeconds } = MAINNET
  const options = { slotMs, patienceMs, attemptMs, postSeconds, reshareSeconds: 30 }
  const { world, at, run, within } = await begin(10, options)
  await run(26)
  expect(stateOf(at(1)).attempts).toEqual([])

  // An attempt now takes about 45 seconds.
  for (const [place, sim] of world.nodes.entries()) sim.sliceMs = 225 + 15 * place
  const [proposer, owner, healedAt] = [at(1), at(9), world.clock + 15_000]
  const cache = cacheOf(owner)
  cache.keys = await rotateEncryptionKey(cache.runtime.deps, cache.keys)
  world.partition = (from, to) =>
    from === addressOf(proposer) && to === addressOf(owner) && world.clock < healedAt
  for (const sim of world.nodes) await learnEncryptionKeys(cacheOf(sim))

  await within(180, () => world.chain.entries().some(({ epoch }) => epoch === 1))
  expect(cacheOf(at(0)).round.disputes.size).toBe(1)
  expect(cacheOf(at(0)).seenAttempts.size).toBeLessThanOrEqual(4)
}, 300_000)

it('a thief of a signing key cannot flood a slow set with its leaves', async () => {
  const { failure, waits } = await liveUnderAttack(floodPlan())
  expect(failure?.message).toBeUndefined()
  expect(waits?.get('entry')?.seconds).toBeLessThan(180)
}, 300_000)
