/** A member gets an invalid share, and has to complain within production's veto window. */
import { expect, it } from 'vitest'
import { createEpochNode, loadEpochParts } from '../../../kms/epoch/driver.ts'
import type { EpochOptions } from '../../../kms/epoch/rules/state.ts'
import { toHex, uintBE } from '../../../sdk/bytes.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { proveConstant } from '../../../sdk/protocol/dealing.ts'
import { encodeRepudiation, type Link, voteContext } from '../../../sdk/protocol/repudiation.ts'
import { changedBy, dealsInstead, spoilShare } from './byzantine/forge.ts'
import { collude, postForgedOutput, setRegistry } from './coalition.ts'
import { backUp, requestRecovery } from './disaster.ts'
import { GROUP } from './group.ts'
import { activeHash, assertOneKey, boot, bootAll, kill, nodeAt, runUntil } from './kit.ts'
import { addressOf, epochOf, establish, newest } from './scenario-kit.ts'
import { depsOf } from './sim-ports.ts'
import { ringOf, type World } from './world.ts'

const PRODUCTION: Partial<EpochOptions> = {
  postSeconds: 120,
  vetoSeconds: 300,
  slotMs: 5_000,
  patienceMs: 5_000,
  attemptMs: 60_000,
}

const within = (world: World, seconds: number, done = () => false, stepSeconds = 4) =>
  runUntil(world, done, seconds / stepSeconds, undefined, stepSeconds * 1000)

/**
 * The first n − t members collude. One deals an invalid share to the last member, which is down.
 * Returns when the output is in the log.
 */
async function dealBadShare(n: number) {
  const options = { admission: ADMISSION, reshareSeconds: 0 }
  const { world, sealed } = await establish({ seed: n, n, options })
  const before = newest(world)
  const faults = n - before.output.threshold
  const [byzantine, honest] = [world.nodes.slice(0, faults), world.nodes.slice(faults)]
  const [dealer, victim] = [nodeAt(world, 0), nodeAt(world, n - 1)]
  collude(world, byzantine)
  world.byzantine.add(addressOf(dealer))
  world.peerTimeoutMs = 10_000
  world.options = { ...world.options, ...PRODUCTION, reshareSeconds: 40 }
  for (const sim of world.nodes) kill(sim)
  await bootAll(world)
  await within(world, 20)
  kill(victim)
  dealer.tamper = dealsInstead(dealer, (dealing) =>
    changedBy(dealer, dealing, { shares: spoilShare(dealing.shares, n - 1) }),
  )
  const isPosted = () => world.chain.entries().length === 2
  expect(await within(world, 120, isPosted, 1)).toBe(true)
  // No further refresh is scheduled. The running nodes read the same options.
  world.options.reshareSeconds = 0
  return { world, sealed, before, byzantine, honest, victim }
}

const hasComplaint = (world: World) => () => world.chain.complaints().length > 0

it('members that let requests time out cannot use up the veto window', async () => {
  const { world, sealed, before, byzantine, honest, victim } = await dealBadShare(12)
  for (const sim of byzantine) sim.isSlow = true
  await boot(world, victim)
  const isInTime = await within(world, 20, hasComplaint(world))
  await within(world, 480, undefined, 20)
  expect(isInTime).toBe(true)
  expect(world.witness.winners.has(before.output.epoch + 1)).toBe(false)
  assertOneKey(world, sealed, honest)
})

it('junk in the log cannot use up the veto window', async () => {
  const { world, before, victim } = await dealBadShare(4)
  const [, genuine] = world.chain.entries()
  if (genuine === undefined) throw new Error('no entry')
  // The junk is ordered before the genuine entry. Each post names another config block.
  world.chain.reorg(3)
  const outsiders = world.nodes.slice(0, 1)
  for (let i = 0; i < 200; i++) {
    const configBlock = { ...before.output.configBlock, hash: toHex(uintBE(i, 32)) }
    await postForgedOutput(world, before, outsiders, { configBlock })
  }
  await world.chain.log.post(genuine)
  await within(world, 2, undefined, 2)
  let reads = 0
  const deps = depsOf(world, victim)
  const at: typeof deps.membership.at = (block) => {
    reads += 1
    victim.skewMs += 2_000
    return deps.membership.at(block)
  }
  const membership = { ...deps.membership, at }
  victim.node = createEpochNode(await loadEpochParts({ ...deps, membership }, world.options))
  expect(await within(world, 20, hasComplaint(world), 2)).toBe(true)
  expect(reads * 2).toBeLessThan(60)
  // The junk is still evaluated, each entry once.
  expect(await within(world, 400, () => reads >= 200)).toBe(true)
  await within(world, 20)
  expect(reads).toBeLessThan(220)
})

it('the key survives a missed veto window, even if the coalition then stops', async () => {
  const { world, sealed, before, byzantine, honest, victim } = await dealBadShare(4)
  await within(world, 3_600, undefined, 60)
  expect(newest(world).output.prev).toBe(before.hash)
  for (const sim of byzantine) kill(sim)
  await boot(world, victim)
  await within(world, 60)
  // The reshare that the victim requests cannot complete, and no share expires meanwhile.
  await within(world, 2 * 86_400, undefined, 43_200)
  for (const sim of honest) await requestRecovery(world, sim, [await backUp(world, sim)])
  for (const sim of honest) await boot(world, sim)
  world.witness.destroyed.set(newest(world).hash, [before.output])
  expect(await within(world, 900, () => honest.every((sim) => epochOf(world, sim) === 2))).toBe(
    true,
  )
  assertOneKey(world, sealed, honest)
})

it('a forged output does not expire the shares that are kept for a missed veto window', async () => {
  const { world, before, byzantine, honest, victim } = await dealBadShare(10)
  await within(world, 600, undefined, 60)
  for (const sim of byzantine) kill(sim)
  await boot(world, victim)
  // The reshare that the victim requests is open, and cannot complete.
  await within(world, 60)
  const committee = [...byzantine, ...honest.slice(0, 1)]
  setRegistry(world, committee)
  await within(world, 12)
  await postForgedOutput(world, newest(world), committee, { activateAt: 2 ** 32 })
  await within(world, 12)
  setRegistry(world, world.nodes)
  await within(world, 2 * 86_400, undefined, 86_400)
  expect(honest.filter((sim) => sim.node?.keyRing().shares.has(before.hash))).toHaveLength(7)
})

it('a repudiation does not expire the shares that are kept for a missed veto window', async () => {
  const { world, before, byzantine, honest, victim } = await dealBadShare(10)
  await within(world, 600, undefined, 60)
  const [genuine, voter] = [newest(world), nodeAt(world, 0)]
  const share = ringOf(voter).shares.get(genuine.hash) ?? expect.fail()
  const keepers = () => honest.filter((sim) => ringOf(sim).shares.has(before.hash))
  for (const sim of byzantine) kill(sim)
  await boot(world, victim)
  await within(world, 60)
  await within(world, 2 * 86_400, undefined, 86_400)
  const committee = [...byzantine, ...honest.slice(0, 1)]
  setRegistry(world, committee)
  await within(world, 12)
  const forged = await postForgedOutput(world, genuine, committee)
  await within(world, 12)
  // The operators open an epoch that follows the forged output.
  setRegistry(world, world.nodes)
  await within(world, 360, undefined, 60)
  expect(keepers()).toHaveLength(7)
  // Six honest members have a share to vote with. The coalition adds the seventh vote.
  const claim = { operator: addressOf(voter), expiresAt: world.chain.now() + 600 }
  const context = voteContext(world.domain, { previous: genuine, successor: forged } as Link, claim)
  const votes = [{ ...claim, proof: proveConstant(GROUP, share, context, 7n) }]
  for (const { node } of honest)
    await node?.handler.receive(encodeRepudiation({ output: forged.hash, votes }))
  expect(await within(world, 120, hasComplaint(world))).toBe(true)
  await within(world, 20)
  expect(keepers()).toHaveLength(7)
})

it('the key survives a missed veto window, even if the dealer then deregisters', async () => {
  const { world, before, byzantine, honest, victim } = await dealBadShare(4)
  await within(world, 600, undefined, 60)
  for (const sim of byzantine) kill(sim)
  // Three operators are too few for an epoch, so the victim's request opens none.
  setRegistry(world, honest)
  await within(world, 12)
  await boot(world, victim)
  await within(world, 60)
  const keepers = () => honest.filter((sim) => ringOf(sim).shares.has(before.hash))
  expect(keepers()).toHaveLength(3)
  await within(world, 2 * 86_400, undefined, 86_400)
  expect(keepers()).toHaveLength(3)
})

it('the key survives a missed veto window, even if the registrar then changes the member’s URL', async () => {
  const { world, before, byzantine, honest, victim } = await dealBadShare(4)
  await within(world, 600, undefined, 60)
  for (const sim of byzantine) kill(sim)
  // The victim runs and announces a new key, which its peers cannot fetch.
  world.chain.members = world.chain.members.map((one) =>
    one.address === addressOf(victim) ? { ...one, socket: 'http://elsewhere' } : one,
  )
  await within(world, 12)
  await boot(world, victim)
  await within(world, 60)
  const keepers = () => honest.filter((sim) => ringOf(sim).shares.has(before.hash))
  expect(keepers()).toHaveLength(3)
  await within(world, 2 * 86_400, undefined, 86_400)
  expect(keepers()).toHaveLength(3)
})

it('the key survives a missed veto window, even if another member is down when the reshare opens', async () => {
  const { world, before, byzantine, honest, victim } = await dealBadShare(4)
  await within(world, 600, undefined, 60)
  const offline = nodeAt(world, 1)
  for (const sim of [...byzantine, offline]) kill(sim)
  await boot(world, victim)
  // The reshare that the victim requests is open, and cannot complete.
  await within(world, 60)
  await within(world, 2 * 86_400, undefined, 86_400)
  await boot(world, offline)
  const keepers = () => honest.filter((sim) => ringOf(sim).shares.has(before.hash))
  expect(keepers()).toHaveLength(3)
  await within(world, 60)
  expect(keepers()).toHaveLength(3)
})

it('a member that missed the veto window requests a reshare, and the old shares are then erased', async () => {
  const { world, sealed, before, honest, victim } = await dealBadShare(4)
  await within(world, 600, undefined, 60)
  nodeAt(world, 0).tamper = undefined
  await boot(world, victim)
  const isRepaired = () => epochOf(world, victim) === 2
  expect(await within(world, 900, isRepaired)).toBe(true)
  await within(world, 60)
  assertOneKey(world, sealed)
  for (const sim of honest)
    expect([...(sim.node?.keyRing().shares.keys() ?? [])]).toEqual([activeHash(world, sim)])
  expect(activeHash(world, victim)).not.toBe(before.hash)
})

it('while a member is down, a reshare replaces an old share after a day', async () => {
  const { world, before, honest } = await dealBadShare(4)
  world.coalition.clear()
  nodeAt(world, 0).tamper = undefined
  const keeps = () => honest[0]?.node?.keyRing().shares.has(before.hash)
  await within(world, 86_400, undefined, 21_600)
  expect(keeps()).toBe(true)
  await within(world, 1_200, undefined, 600)
  await within(world, 120)
  await within(world, 1_200, undefined, 600)
  expect(keeps()).toBe(false)
  expect(newest(world).output.epoch).toBe(before.output.epoch + 2)
})
