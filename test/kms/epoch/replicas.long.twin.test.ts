/**
 * One operator as two processes that share a store. Peers reach the one that is in the world; the
 * other leads, so every message goes through the store.
 */
import { expect, it } from 'vitest'
import type { EpochNode } from '../../../kms/epoch/driver.ts'
import { openReplica } from '../../../kms/epoch/replica.ts'
import { type SharedMedium, shareMemoryStore } from '../../kit/memory-store.ts'
import {
  activeHash,
  allActive,
  assertOneKey,
  boot,
  createWorld,
  kill,
  nodeAt,
  runUntil,
  type SimNode,
  type World,
} from './kit.ts'
import { depsOf } from './sim-ports.ts'

async function bootReplica(world: World, sim: SimNode, medium: SharedMedium): Promise<EpochNode> {
  sim.restarts += 1
  const life = sim.restarts
  const deps = depsOf(world, sim)
  const store = shareMemoryStore(deps.store, medium, {
    clock: () => world.clock,
    isAlive: () => sim.restarts === life && !sim.hangs,
  })
  sim.node = await openReplica({ ...deps, store }, world.options)
  return sim.node
}

async function createSet(seed: number) {
  const world = createWorld({ seed, n: 3, options: { reshareSeconds: 20 } })
  const medium: SharedMedium = { term: 1, ends: 0, changes: 0, mail: [], watchers: [] }
  const follower = nodeAt(world, 2)
  const leader: SimNode = { ...follower, node: undefined }
  await boot(world, nodeAt(world, 0))
  await boot(world, nodeAt(world, 1))
  await bootReplica(world, leader, medium)
  await bootReplica(world, follower, medium)
  // Before the others look, so that a follower sees what the leader has written.
  const tickLeader = () => {
    world.timers.push({ at: 0, run: () => void leader.node?.tick().catch(() => undefined) })
  }
  const run = (done: () => boolean, turns: number) =>
    runUntil(world, done, turns, async () => tickLeader())
  tickLeader()
  return { world, medium, follower, leader, run }
}

const epochOf = (world: World, sim: SimNode) =>
  activeHash(world, sim) === undefined ? -1 : (sim.node?.status().epoch ?? -1)

it('all replicas serve keys, and the leader receives what peers send to followers', async () => {
  const { world, follower, leader, run } = await createSet(91)
  expect([leader, follower].map(({ node }) => node?.lease?.().isOurs)).toEqual([true, false])
  expect(await run(allActive(world), 200)).toBe(true)
  const sealed = assertOneKey(world)
  const first = epochOf(world, follower)
  expect(await run(() => epochOf(world, follower) > first, 200)).toBe(true)
  assertOneKey(world, sealed)
  expect(activeHash(world, leader)).toBe(activeHash(world, follower))
  // Otherwise strangers could have the leader work as long as they like.
  expect(follower.node?.handler.leaderBusyMs?.()).toBeGreaterThan(0)
})

it.each(['dealing', 'posting', 'settling'])(
  'another replica takes over when the leader dies while an epoch is %s',
  async (phase) => {
    const { world, follower, leader, run } = await createSet(92)
    expect(await run(allActive(world), 200)).toBe(true)
    const sealed = assertOneKey(world)
    expect(await run(() => leader.node?.status().phase === phase, 200)).toBe(true)
    const epoch = epochOf(world, follower)
    kill(leader)
    expect(await run(() => follower.node?.lease?.().isOurs === true, 60)).toBe(true)
    expect(await run(() => epochOf(world, follower) > epoch + 1, 300)).toBe(true)
    assertOneKey(world, sealed)
  },
)

it('a leader that was paused writes nothing more, and becomes a follower', async () => {
  const { world, medium, follower, leader, run } = await createSet(93)
  expect(await run(allActive(world), 200)).toBe(true)
  const sealed = assertOneKey(world)
  // It goes on without hearing that its lease has ended.
  medium.ends = 0
  await follower.node?.tick()
  expect([leader, follower].map(({ node }) => node?.lease?.().isOurs)).toEqual([true, true])
  const epoch = epochOf(world, follower)
  expect(await run(() => epochOf(world, follower) > epoch + 1, 300)).toBe(true)
  expect(leader.node?.lease?.().isOurs).toBe(false)
  expect(activeHash(world, leader)).toBe(activeHash(world, follower))
  assertOneKey(world, sealed)
})

it('a replica that is cut off from the store serves only while its version is active', async () => {
  const { world, follower, leader, run } = await createSet(94)
  expect(await run(allActive(world), 200)).toBe(true)
  leader.hangs = true
  const before = activeHash(world, leader)
  expect(before).toBeDefined()
  expect(await run(() => activeHash(world, follower) !== before && allActive(world)(), 300)).toBe(
    true,
  )
  expect([undefined, activeHash(world, follower)]).toContain(activeHash(world, leader))
  expect(leader.node?.lease?.().outage?.code).toBe('cut off')
  leader.hangs = false
  expect(await run(() => activeHash(world, leader) === activeHash(world, follower), 60)).toBe(true)
  expect(leader.node?.lease?.().outage).toBeUndefined()
  assertOneKey(world)
})
