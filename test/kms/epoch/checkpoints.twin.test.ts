/** An operator's side of checkpoints, in a simulated set. */
import { expect, it } from 'vitest'
import { createEpochNode, loadEpochParts } from '../../../kms/epoch/driver.ts'
import { toHex, uintBE } from '../../../sdk/bytes.ts'
import { encodeEndorsement, endorse, parseEndorsement } from '../../../sdk/protocol/checkpoint.ts'
import { forgesNext } from './byzantine/chain.ts'
import { boot, bootAll, createWorld, DOMAIN, kill, nodeAt, runUntil, seededRng } from './kit.ts'
import { epochOf, establish, goOn, newest, pass } from './scenario-kit.ts'
import { depsOf } from './sim-ports.ts'
import { ringOf } from './world.ts'

it('an operator endorses no output that a complaint can still void', async () => {
  const world = createWorld({ seed: 1, n: 1 })
  await bootAll(world)
  const { node } = nodeAt(world, 0)
  expect(await runUntil(world, () => node?.status().nextEpoch === 1, 100)).toBe(true)
  expect(await node?.handler.checkpoint?.()).toBeUndefined()
  await runUntil(world, () => node?.status().epoch === 0, 100)
  expect(await node?.handler.checkpoint?.()).toBeDefined()
})

it('a checkpoint that is forged with retained shares does not move an operator back', async () => {
  const { world, sealed } = await establish({
    seed: 2,
    n: 4,
    prepare: (made) => {
      made.checkpoints = 'honest'
    },
  })
  const [follower, peers] = [nodeAt(world, 0), world.nodes.slice(1)]
  const retained = await Promise.all(
    peers.map(async (sim) => ({
      handler: sim.node?.handler ?? expect.fail(),
      old: parseEndorsement((await sim.node?.handler.checkpoint?.()) ?? expect.fail()),
      share: ringOf(sim).shares.get(newest(world).hash) ?? expect.fail(),
    })),
  )
  await goOn(world, sealed)
  kill(follower)
  await pass(world, 16)
  let asked = 0
  for (const { handler, old, share } of retained)
    handler.checkpoint = async () => {
      asked++
      const claim = { ...old, through: 1_000_000n }
      return encodeEndorsement(endorse(DOMAIN, claim, share, seededRng(1, 'forged')))
    }
  await boot(world, follower)
  await pass(world, 2)
  expect(asked).toBeGreaterThanOrEqual(3)
  expect(epochOf(world, follower)).toBeGreaterThanOrEqual(1)
})

it('a checkpoint does not erase the share of an output that the operator last saw undecided', async () => {
  const { world, sealed } = await establish({
    seed: 3,
    n: 4,
    options: { graceSeconds: 600 },
    prepare: (made) => {
      made.checkpoints = 'honest'
    },
  })
  const sim = nodeAt(world, 0)
  const { size } = ringOf(sim).shares
  expect(await runUntil(world, () => ringOf(sim).shares.size > size, 200)).toBe(true)
  const signed = [...ringOf(sim).shares.keys()].at(-1)
  kill(sim)
  const isReplaced = () => world.witness.history.slice(0, -2).some(({ hash }) => hash === signed)
  expect(await runUntil(world, isReplaced, 400)).toBe(true)
  await boot(world, sim)
  await pass(world, 4)
  expect([...ringOf(sim).shares.keys()]).toContain(signed)
  await goOn(world, sealed)
})

it('junk in the log does not keep an operator with an undecided share from a checkpoint', async () => {
  const { world } = await establish({
    seed: 3,
    n: 4,
    prepare: (made) => {
      made.checkpoints = 'honest'
    },
  })
  const sim = nodeAt(world, 0)
  const { size } = ringOf(sim).shares
  // The junk is ordered before the output that the operator signs.
  world.chain.stuck = true
  const { configBlock } = newest(world).output
  for (let i = 0; i < 100; i++)
    await forgesNext(world, { ...configBlock, hash: toHex(uintBE(i, 32)) })
  expect(await runUntil(world, () => ringOf(sim).shares.size > size, 200)).toBe(true)
  kill(sim)
  world.chain.stuck = false
  expect(await runUntil(world, () => epochOf(world, nodeAt(world, 1)) === 3, 400)).toBe(true)
  // Each read of an operator set takes two seconds.
  const deps = depsOf(world, sim)
  const at: typeof deps.membership.at = (block) => {
    sim.skewMs += 2_000
    return deps.membership.at(block)
  }
  const membership = { ...deps.membership, at }
  const node = createEpochNode(await loadEpochParts({ ...deps, membership }, world.options))
  let polls = 0
  for (; node.status().finalTime < world.chain.finalTime() && polls < 100; polls++)
    await node.tick()
  node.close()
  expect(polls).toBeLessThanOrEqual(4)
})
