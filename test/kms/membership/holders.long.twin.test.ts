/** The commands count the shares that operators really hold. Invariant I16 watches what they pass. */
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { beforeAll, describe, expect, it } from 'vitest'
import type { MembershipDeps } from '../../../kms/membership/deps.ts'
import { announceLeave } from '../../../kms/membership/membership.ts'
import {
  requireEnoughSharesToJoin,
  requireExcluded,
} from '../../../kms/membership/registration-order.ts'
import { checkRemoval } from '../../../kms/membership/removal.ts'
import { createMemoryMedium } from '../../kit/memory-store.ts'
import { commandDeps, deregister, networkRemove } from '../epoch/commands.ts'
import { boot, DOMAIN, kill, nodeAt, runUntil } from '../epoch/kit.ts'
import { addressOf, establish, goOn, infos, newest, pass } from '../epoch/scenario-kit.ts'
import type { SimNode, World } from '../epoch/world.ts'

const options = { admission: { leastMembers: 4, newcomerSeconds: 3_600 }, reshareSeconds: 0 }
const registry = (world: World) => world.chain.members.map(({ address }) => address)

/** The guard of `network remove` alone: nothing is removed. */
const remove = (world: World, index: number | number[], deps = commandDeps(world)) =>
  checkRemoval(
    deps,
    registry(world),
    [index].flat().map((i) => addressOf(nodeAt(world, i))),
  )
const leave = (world: World, index: number, deps = commandDeps(world)) =>
  announceLeave(
    { ...deps, peers: { push: async () => 'accepted' } },
    nodeAt(world, index).identity.signer,
    {
      now: world.chain.now(),
      holdsSeconds: 600,
      force: false,
    },
  )
const join = (world: World, index: number, deps = commandDeps(world)) =>
  requireEnoughSharesToJoin(deps, registry(world), nodeAt(world, index).identity.info)

function keysOf({ identity: { signer, info } }: SimNode) {
  return { signer, signingKey: info.signingKey, account: privateKeyToAccount(generatePrivateKey()) }
}

async function whileDown(sims: readonly SimNode[], check: () => Promise<void>): Promise<void> {
  for (const sim of sims) sim.hangs = true
  await check().finally(() => {
    for (const sim of sims) sim.hangs = false
  })
}

describe('with a replacement that is down', () => {
  async function registerReplacement(seed: number) {
    const made = await establish({ seed, n: 6, members: 4, options })
    kill(nodeAt(made.world, 4))
    made.world.chain.members = infos(6).slice(0, 5)
    return made
  }

  it('no member is removed before, during or after the reshare, until the replacement has a share', async () => {
    const { world, sealed } = await registerReplacement(1)
    const founders = world.nodes.slice(0, 4)
    const refusals = new Set<string | undefined>()
    const tryRemoval = async () =>
      void refusals.add(await networkRemove(world, founders.slice(0, 1)))
    await tryRemoval()
    await goOn(world, sealed, { who: founders, between: tryRemoval })
    expect([...refusals]).toEqual([
      expect.stringContaining('to 5 members may be under way, which needs 4 shares, and only 3'),
      expect.stringContaining('3 of them report a share of the master key, which needs 4'),
    ])
    await expect(leave(world, 0)).rejects.toThrow(/need 4 shares .* and 3 would hold one/)
    await remove(world, 4)
    await boot(world, nodeAt(world, 4))
    await goOn(world, sealed, { who: world.nodes.slice(0, 5) })
    expect(await networkRemove(world, founders.slice(0, 1))).toBeUndefined()
    kill(nodeAt(world, 0))
    await goOn(world, sealed, { who: world.nodes.slice(1, 5) })
  })

  it('a removal past the guard breaks invariant I16, and the removed member may register again', async () => {
    const { world } = await registerReplacement(2)
    await pass(world, 8)
    deregister(world, [nodeAt(world, 0)])
    await expect(pass(world, 60)).rejects.toThrow('I16: a command left 3 of 4 shares')
    world.witness.commands = []
    await pass(world, 20)
    await expect(join(world, 5)).rejects.toThrow(/need 4 shares, and 3 operators hold one/)
    await join(world, 0)
  })
})

describe('a set of six members', () => {
  let world: World

  beforeAll(async () => {
    ;({ world } = await establish({ seed: 3, n: 7, members: 6, options }))
  })

  it('two can be removed at once, and three cannot', async () => {
    await remove(world, [0, 1])
    await expect(remove(world, [0, 1, 2])).rejects.toThrow('3 operators would remain')
  })

  it('unreachable members do not count as share holders, and can be removed', async () => {
    await whileDown(world.nodes.slice(4, 6), async () => {
      await expect(remove(world, 0)).rejects.toThrow('3 of them report a share')
      await expect(leave(world, 0)).rejects.toThrow('3 would hold one')
      await expect(join(world, 6)).rejects.toThrow('need 5 shares, and 4 operators hold one')
      await remove(world, [4, 5])
    })
  })

  it('nobody is removed while too few respond to agree on an output, or none does', async () => {
    await whileDown(world.nodes.slice(3), async () => {
      await expect(remove(world, 0)).rejects.toThrow('2 of them report a share')
      await expect(remove(world, 5)).rejects.toThrow('3 of them report a share')
    })
    await whileDown(world.nodes, () =>
      expect(remove(world, 0)).rejects.toThrow('No operator responds'),
    )
  })

  describe('with a delegation key that four members hold and the command’s configuration lacks', () => {
    const delegation = { chainId: 1, contract: `0x${'c0'.repeat(20)}` } as const
    function withKey(followers: readonly number[]): MembershipDeps {
      const deps = commandDeps(world)
      const follows = (address: string) =>
        followers.some((i) => addressOf(nodeAt(world, i)) === address)
      const none = { outputHash: null, shareHeld: false, protocol: null }
      return {
        ...deps,
        fetchReport: async (peer) => ({
          ...(await deps.fetchReport(peer)),
          platforms: follows(peer.address) ? [delegation, delegation] : [],
        }),
        forDelegation: () => ({
          ...deps,
          domain: { ...DOMAIN, delegation },
          fetchReport: async (peer) => (follows(peer.address) ? deps.fetchReport(peer) : none),
        }),
      }
    }

    it('the delegation key’s holders can neither be removed nor leave, but other members can', async () => {
      const deps = withKey([0, 1, 2, 3])
      await expect(remove(world, 0, deps)).rejects.toThrow(`delegation key ${delegation.contract}`)
      await expect(leave(world, 0, deps)).rejects.toThrow(`delegation key ${delegation.contract}`)
      await remove(world, 5, deps)
      await leave(world, 5, deps)
    })

    it('an operator joins only if the key can still be reshared', async () => {
      await expect(join(world, 6, withKey([0, 1, 2, 3]))).rejects.toThrow(
        /delegation key .* need 5/,
      )
      await join(world, 6, withKey([0, 1, 2, 3, 6]))
    })

    it('one operator cannot prevent its removal by inventing a key', () =>
      expect(remove(world, 0, withKey([0]))).resolves.toBeUndefined())
  })
})

it('a member that lost its store is no holder', async () => {
  const { world } = await establish({ seed: 4, n: 5, options })
  const sim = nodeAt(world, 4)
  kill(sim)
  sim.medium = createMemoryMedium()
  await boot(world, sim)
  await pass(world, 1)
  expect(sim.node?.status().epoch).toBe(0)
  await expect(remove(world, 0)).rejects.toThrow('3 of them report a share')
})

it('a removal is refused if the limits would then prevent every reshare', async () => {
  const { world, sealed } = await establish({ seed: 5, n: 7, members: 5, options })
  const staying = world.nodes.slice(1)
  expect(await networkRemove(world, [nodeAt(world, 0)])).toBeUndefined()
  await goOn(world, sealed, { who: staying.slice(0, 4) })
  world.chain.members = staying.map(({ identity }) => identity.info)
  await goOn(world, sealed, { who: staying })
  expect(newest(world).output.members).toHaveLength(6)
  await expect(remove(world, 1)).rejects.toThrow('the removal limit allows 0 now')
  await expect(remove(world, [1, 2])).rejects.toThrow('would have 3 members')
  await remove(world, [5, 6])
})

it('an operator cannot deregister while a reshare relies on it', async () => {
  const { world } = await establish({ seed: 6, n: 5, members: 4, options })
  const [dead, joiner] = [nodeAt(world, 0), nodeAt(world, 4)]
  kill(dead)
  world.chain.members = infos(5)
  const deregistering = () => requireExcluded(commandDeps(world), keysOf(joiner))
  await runUntil(world, () => joiner.node?.status().registered === true, 40)
  await expect(deregistering()).rejects.toThrow('may be under way')
  await runUntil(world, () => joiner.node?.status().latest?.shareHeld === true, 200)
  await boot(world, dead)
  await pass(world, 1)
  await expect(deregistering()).rejects.toThrow('no reshare without it is active yet')
})
