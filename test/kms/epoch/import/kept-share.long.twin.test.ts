/** An imported share is kept while a member does not confirm its share. */
import { expect, it } from 'vitest'
import { createEpochNode, loadEpochParts } from '../../../../kms/epoch/driver.ts'
import { importedShareWrite, readImportedShare } from '../../../../kms/epoch/import/share.ts'
import { ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import { openMemoryStore } from '../../../kit/memory-store.ts'
import { changedBy, dealsInstead, spoilShare } from '../byzantine/forge.ts'
import { collude, setRegistry } from '../coalition.ts'
import { backUp, requestRecovery } from '../disaster.ts'
import { evaluatePolynomial, GROUP, operatorX, publicShareOf } from '../group.ts'
import { allActive, boot, bootAll, createWorld, kill, nodeAt, runUntil, turn } from '../kit.ts'
import { addressOf, epochOf, newest, pass } from '../scenario-kit.ts'
import { depsOf } from '../sim-ports.ts'
import { ringOf, type SimNode, type World } from '../world.ts'

async function importers(n: number): Promise<World> {
  const world = createWorld({ seed: 1, n, options: { genesis: false, admission: ADMISSION } })
  for (const sim of world.nodes) {
    const share = evaluatePolynomial([5n, 6n, 7n], operatorX(addressOf(sim)))
    await openMemoryStore(sim.medium).commit([importedShareWrite(GROUP, share, publicShareOf(5n))])
  }
  return world
}

const hasImportedShare = async ({ medium }: SimNode) =>
  (await readImportedShare(GROUP, openMemoryStore(medium))) !== undefined

function dealBadShare(world: World, victim: number): void {
  const dealer = nodeAt(world, 0)
  collude(world, [dealer])
  world.byzantine.add(addressOf(dealer))
  dealer.tamper = dealsInstead(dealer, (dealing) =>
    changedBy(dealer, dealing, { shares: spoilShare(dealing.shares, victim) }),
  )
}

/** The member has announced its encryption key by then. */
function crashWhenDealing(sim: SimNode): void {
  sim.crashAt = (moment) => moment.at === 'push' && messageKind(moment.message) === 'dealing'
}

/** The last of four members misses the veto window of the first output, and is still down. */
async function missFirstVetoWindow(): Promise<World> {
  const world = await importers(4)
  dealBadShare(world, 3)
  crashWhenDealing(nodeAt(world, 3))
  await bootAll(world)
  expect(await runUntil(world, () => world.chain.entries().length > 0, 200)).toBe(true)
  await pass(world, 30)
  return world
}

it('the members keep their imported shares if the first output has too few, but cannot recover from them', async () => {
  const world = await missFirstVetoWindow()
  const honest = world.nodes.slice(1)
  kill(nodeAt(world, 0))
  await boot(world, nodeAt(world, 3))
  await pass(world, 30)
  expect(await Promise.all(honest.map(hasImportedShare))).toEqual([true, true, true])
  const victim = nodeAt(world, 3)
  await expect(requestRecovery(world, victim, [await backUp(world, victim)])).rejects.toThrow(
    'it holds no share',
  )
  expect(await hasImportedShare(victim)).toBe(true)
})

it('a member without a share of the first output keeps its imported share like the others', async () => {
  const world = await missFirstVetoWindow()
  const [first, honest] = [newest(world), world.nodes.slice(1)]
  // The reshare that the first victim requests has another victim, which deals and then goes down.
  dealBadShare(world, 2)
  nodeAt(world, 0).muted = true
  await boot(world, nodeAt(world, 3))
  const hasDealt = () =>
    nodeAt(world, 1)
      .node?.status()
      .dealt?.includes(addressOf(nodeAt(world, 2)))
  expect(await runUntil(world, () => hasDealt() === true, 200)).toBe(true)
  kill(nodeAt(world, 2))
  nodeAt(world, 0).muted = false
  expect(await runUntil(world, () => world.chain.entries().length === 2, 200)).toBe(true)
  await pass(world, 15)
  kill(nodeAt(world, 0))
  await boot(world, nodeAt(world, 2))
  await pass(world, 60)
  const holders = ({ hash }: typeof first) => honest.map((sim) => ringOf(sim).shares.has(hash))
  expect(holders(first)).toEqual([true, true, false])
  expect(holders(newest(world))).toEqual([true, false, true])
  expect(await Promise.all(honest.map(hasImportedShare))).toEqual([true, true, true])
})

it('a removed operator erases its imported share too', async () => {
  const world = await importers(5)
  const [silent, removed] = [nodeAt(world, 3), nodeAt(world, 4)]
  crashWhenDealing(silent)
  await bootAll(world)
  expect(await runUntil(world, () => epochOf(world, removed) === 0, 200)).toBe(true)
  const first = newest(world)
  const reaches = (epoch: number) => () => epochOf(world, nodeAt(world, 0)) === epoch
  setRegistry(world, world.nodes.slice(0, 4))
  expect(await runUntil(world, reaches(1), 200)).toBe(true)
  await pass(world, 30)
  world.options.reshareSeconds = 2 * 86_400
  for (const epoch of [2, 3]) {
    await turn(world, 2 * 86_400_000)
    expect(await runUntil(world, reaches(epoch), 400)).toBe(true)
    await pass(world, 30)
  }
  expect(ringOf(removed).shares.has(first.hash)).toBe(false)
  expect(await hasImportedShare(nodeAt(world, 0))).toBe(false)
  expect(await hasImportedShare(removed)).toBe(false)
})

it('an imported share is erased from memory too', async () => {
  const world = await importers(4)
  const sim = nodeAt(world, 0)
  const parts = await loadEpochParts(depsOf(world, sim), world.options)
  sim.node = createEpochNode(parts)
  await bootAll(world)
  expect(await runUntil(world, allActive(world), 200)).toBe(true)
  await pass(world, 60)
  expect(await hasImportedShare(sim)).toBe(false)
  expect(parts.cache.runtime.imported?.share).toBeUndefined()
})
