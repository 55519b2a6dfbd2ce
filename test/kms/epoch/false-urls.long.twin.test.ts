/** The registrar falsifies URLs, so that a member cannot fetch the dealing with its invalid share. */
import { expect, it } from 'vitest'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { changedBy, dealsInstead, spoilShare } from './byzantine/forge.ts'
import { collude, setRegistry } from './coalition.ts'
import { backUp, destroy, requestRecovery } from './disaster.ts'
import { assertOneKey, boot, kill, nodeAt, turn } from './kit.ts'
import { addressOf, epochOf, establish, newest } from './scenario-kit.ts'
import { ringOf, type SimNode, type World } from './world.ts'

const WINDOWS = { postSeconds: 120, vetoSeconds: 300, slotMs: 5_000, attemptMs: 60_000 }

/** Without the invariants, because one test ends with the loss that they forbid. */
async function runUnchecked(world: World, seconds: number, done = () => false, stepSeconds = 4) {
  for (let passed = 0; passed < seconds && !done(); passed += stepSeconds)
    await turn(world, stepSeconds * 1000)
  return done()
}

const hasStoredShare = ({ medium }: SimNode, epoch: number) =>
  [...medium.secrets.values()].some(({ name }) => name.kind === 'share' && name.epoch === epoch)

/** Four members, of which the first colludes. Every member keeps an allowlist. */
async function attack() {
  const { world, sealed } = await establish({
    seed: 4,
    n: 4,
    options: { admission: ADMISSION, reshareSeconds: 0 },
    prepare: (made) => {
      made.options.named = made.nodes.map(addressOf)
    },
  })
  const [dealer, victim] = [nodeAt(world, 0), nodeAt(world, 3)]
  collude(world, [dealer])
  world.byzantine.add(addressOf(dealer))
  Object.assign(world.options, WINDOWS)
  const spoil = dealsInstead(dealer, (dealing) =>
    changedBy(dealer, dealing, { shares: spoilShare(dealing.shares, 3) }),
  )
  const move = (sims: readonly SimNode[]) => {
    world.chain.members = world.nodes.map((sim) => ({
      ...sim.identity.info,
      ...(sims.includes(sim) && { socket: 'http://elsewhere' }),
    }))
  }
  /** The next daily reshare. Every URL is false during its veto window. */
  const reshare = async ({ isShareInvalid = true, isConfigFalse = false }) => {
    const epoch = world.chain.entries().length
    // The dealer keeps its signature to itself, so that only it can post the entry.
    dealer.tamper = (message, to) => {
      if (messageKind(message) === 'signature') return undefined
      return isShareInvalid ? spoil(message, to) : message
    }
    move(isConfigFalse ? world.nodes : [victim])
    await runUnchecked(world, 12)
    world.options.reshareSeconds = 86_400
    await runUnchecked(world, 85_400, undefined, 85_400)
    dealer.rpc = { ...dealer.rpc, refuses: true }
    await runUnchecked(world, 1_500, () => world.nodes.some(hasDealt), 2)
    move([victim])
    expect(await runUnchecked(world, 1_500, () => hasStoredShare(dealer, epoch))).toBe(true)
    await runUnchecked(world, 8)
    move(world.nodes)
    await runUnchecked(world, 12)
    dealer.rpc = { ...dealer.rpc, refuses: false }
    await runUnchecked(world, 600, undefined, 20)
    move([victim])
    await runUnchecked(world, 60)
  }
  return { world, sealed, dealer, reshare }
}

const hasDealt = (sim: SimNode) => sim.node?.status().dealt?.includes(addressOf(sim)) === true

it('a member complains in time if a config block has the true URLs', async () => {
  const { world, reshare } = await attack()
  await reshare({})
  expect([world.chain.entries().length, world.chain.complaints().length]).toEqual([2, 1])
  expect(epochOf(world, nodeAt(world, 1))).toBe(0)
})

// Threat model: R6
it('false URLs in every config block leave the key only in backups', async () => {
  const { world, sealed, dealer, reshare } = await attack()
  const honest = world.nodes.slice(1)
  const [first, backups] = [
    newest(world),
    await Promise.all(honest.map((sim) => backUp(world, sim))),
  ]
  await reshare({ isShareInvalid: false, isConfigFalse: true })
  await reshare({ isConfigFalse: true })
  expect(nodeAt(world, 1).node?.status().unconfirmed).toEqual([addressOf(nodeAt(world, 3))])
  await reshare({ isConfigFalse: true })
  kill(dealer)
  setRegistry(world, world.nodes)
  await runUnchecked(world, 60)
  const held = honest.flatMap((sim) => [...ringOf(sim).shares.keys()])
  expect(Math.max(...held.map((hash) => held.filter((one) => one === hash).length))).toBe(2)
  const latest = ringOf(nodeAt(world, 1)).outputs.at(-1)?.output
  destroy(world, honest, [first.output])
  for (const [i, sim] of honest.entries())
    await requestRecovery(world, sim, backups.slice(i, i + 1), undefined, latest)
  for (const sim of honest) await boot(world, sim)
  expect(
    await runUnchecked(world, 1_500, () => honest.every((sim) => epochOf(world, sim) === 4)),
  ).toBe(true)
  assertOneKey(world, sealed, honest)
})
