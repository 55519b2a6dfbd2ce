/** The service invariant fails for an honest member without a share, and only injected faults excuse one. */
import { expect, it } from 'vitest'
import { NO_ENCRYPTION_KEY } from '../../../sdk/protocol/terms.ts'
import { assertInvariants } from './invariants.ts'
import { boot, kill, nodeAt } from './kit.ts'
import { addressOf, establish, goOn, newest, pass } from './scenario-kit.ts'
import { isFaulty } from './service.ts'
import type { SimNode } from './world.ts'

function erase({ medium }: SimNode, kind: string): void {
  for (const [id, { name }] of medium.secrets) if (name.kind === kind) medium.secrets.delete(id)
}

it('I19 fails once a member neither holds its share nor can derive it', async () => {
  const { world } = await establish({ seed: 1, n: 4 })
  erase(nodeAt(world, 3), 'share')
  expect(() => assertInvariants(world)).not.toThrow()
  erase(nodeAt(world, 3), 'encryption-key')
  expect(() => assertInvariants(world)).toThrow('I19')
})

it('I19 fails for an output that omits a member whose node hides its key without an injected fault', async () => {
  const { world } = await establish({ seed: 1, n: 6, members: 5 })
  const { node } = nodeAt(world, 5)
  if (node) node.handler.encryptionKey = async () => NO_ENCRYPTION_KEY
  world.chain.members = world.nodes.map(({ identity }) => identity.info)
  await expect(pass(world, 200)).rejects.toThrow('I19')
})

it('a restarted member is faulty until it holds a share of an output that was proposed later', async () => {
  const { world, sealed } = await establish({ seed: 1, n: 4 })
  const faulty = () =>
    world.nodes.map((sim) => isFaulty(world, addressOf(sim), newest(world).output.epoch))
  kill(nodeAt(world, 1))
  await boot(world, nodeAt(world, 1))
  await pass(world, 1)
  expect(faulty()).toEqual([false, true, false, false])
  await goOn(world, sealed, { epochs: 2 })
  await pass(world, 1)
  expect(faulty()).toEqual([false, false, false, false])
})

it('a partition excuses only the members that reach fewer than a threshold', async () => {
  const { world } = await establish({ seed: 1, n: 4 })
  world.partition = (...ends) => ends.includes(addressOf(nodeAt(world, 3)))
  await pass(world, 1)
  expect(world.nodes.map((sim) => isFaulty(world, addressOf(sim), 1))).toEqual([
    false,
    false,
    false,
    true,
  ])
})
