import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import type { OperatorKeys } from '../../../kms/custody/signer.ts'
import { agreedActiveOutput } from '../../../kms/membership/active-output.ts'
import type { MembershipDeps, OperatorReport } from '../../../kms/membership/deps.ts'
import {
  announceLeave,
  checkJoin,
  epochWithoutOperator,
} from '../../../kms/membership/membership.ts'
import {
  requireEnoughSharesToJoin,
  requireExcluded,
} from '../../../kms/membership/registration-order.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import {
  allActive,
  assertOneKey,
  bootAll,
  createIdentities,
  createWorld,
  DOMAIN,
  keyServiceOf,
  nodeAt,
  runUntil,
  type Sealed,
  type World,
} from '../epoch/kit.ts'

const HOUR = { holdsSeconds: 3600, force: false }

function depsOf(world: World): MembershipDeps {
  const nodeOf = (address: string) =>
    world.nodes.find((sim) => sim.identity.info.address === address)
  return {
    domain: DOMAIN,
    membership: world.chain.membership,
    sleep: async () => undefined,
    peers: {
      push: async (peer, message) =>
        (await nodeOf(peer.address)?.node?.handler.receive(message)) ?? 'later',
    },
    fetchOutput: async (peer) => {
      const sim = nodeOf(peer.address)
      const key = sim === undefined ? undefined : keyServiceOf(world, sim).activeOutput()
      return key === undefined ? undefined : encodeCertifiedBody(key)
    },
    fetchReport: async (self) => {
      const sim = nodeOf(self.address)
      if (sim?.node === undefined) throw unreachable(self.socket)
      const keys = keyServiceOf(world, sim)
      return {
        outputHash: keys.activeOutput()?.hash ?? null,
        shareHeld: keys.active() !== undefined,
        protocol: { waiting: [], nextActivation: null, leaving: sim.node.status().leaving },
      }
    },
  }
}

const unreachable = (endpoint: string) =>
  new EigenxError('AGENT_UNREACHABLE', 'The operator does not answer.', { endpoint })

const keysOf = (world: World, index: number): OperatorKeys => {
  const { signer, info } = nodeAt(world, index).identity
  // No transaction is sent here.
  return { signer, signingKey: info.signingKey, account: privateKeyToAccount(generatePrivateKey()) }
}

describe('an operator that joins and leaves', () => {
  let world: World
  let sealed: Sealed

  beforeAll(async () => {
    world = createWorld({ seed: 98, n: 3 })
    world.chain.members = createIdentities(3)
      .slice(0, 2)
      .map(({ info }) => info)
    await bootAll(world)
    const two = () =>
      [0, 1].every((i) => keyServiceOf(world, nodeAt(world, i)).active() !== undefined)
    await runUntil(world, two, 120)
    sealed = assertOneKey(world)
  })

  it('is told what is missing until it is registered and has a share', async () => {
    const steps = async () =>
      (await checkJoin(depsOf(world), keysOf(world, 2))).map(({ done }) => done)
    expect(await steps()).toEqual([false, false, false, false])
    world.chain.members = createIdentities(3).map(({ info }) => info)
    await runUntil(world, () => false, 16)
    expect(await steps()).toEqual([true, true, false, false])
    const registered = (count: number) =>
      world.chain.members.slice(0, count).map(({ address }) => address)
    await requireEnoughSharesToJoin(depsOf(world), registered(2))
    await expect(requireEnoughSharesToJoin(depsOf(world), registered(3))).rejects.toThrow(
      /need 3 shares, and 2 operators hold one/,
    )
    expect(await runUntil(world, allActive(world), 200)).toBe(true)
    expect(await steps()).toEqual([true, true, true, true])
    assertOneKey(world, sealed)
  })

  it('is told how to run the DKG if there is no key, also as the first member', async () => {
    const deps = depsOf(world)
    const noKey = { outputHash: null, shareHeld: false, protocol: null }
    const keyless = { fetchOutput: async () => undefined, fetchReport: async () => noKey }
    const steps = await checkJoin({ ...deps, ...keyless }, keysOf(world, 2))
    expect(steps.map(({ done }) => done)).toEqual([true, true, false, false])
    expect(steps[2]?.next).toContain('epoch.genesis = true')
    const reason = 'The operator set has no members'
    const current = () =>
      Promise.reject(new EigenxError('OPERATOR_SET_INVALID', reason, { reason }))
    const first = await checkJoin(
      { ...deps, membership: { ...deps.membership, current } },
      keysOf(world, 2),
    )
    expect(first.map(({ done }) => done)).toEqual([false, false, false, false])
  })

  it.each<[string, (report: OperatorReport) => Promise<OperatorReport>]>([
    ['lost its share', async (report) => ({ ...report, shareHeld: false })],
    ['is behind', async (report) => ({ ...report, outputHash: `0x${'00'.repeat(32)}` })],
    ['does not respond', async () => Promise.reject(unreachable('http://127.0.0.1:1'))],
  ])('has not joined while its process %s, even if it was dealt a share', async (_name, change) => {
    const deps = depsOf(world)
    const fetchReport = async (self: OperatorInfo) => change(await deps.fetchReport(self))
    const steps = await checkJoin({ ...deps, fetchReport }, keysOf(world, 2))
    expect(steps.map(({ done }) => done)).toEqual([true, true, true, false])
  })

  it('notices that another signing key is registered', async () => {
    const keys = { ...keysOf(world, 2), signingKey: keysOf(world, 1).signingKey }
    const steps = await checkJoin(depsOf(world), keys)
    expect(steps[1]?.done).toBe(false)
  })

  it('may deregister only after a reshare has excluded it', async () => {
    const deps = depsOf(world)
    const { signer } = nodeAt(world, 2).identity
    expect(await epochWithoutOperator(deps, signer)).toBeUndefined()
    const input = { ...HOUR, now: world.chain.now() }
    const before = await deps.fetchOutput(nodeAt(world, 0).identity.info)
    expect(await announceLeave(deps, signer, input)).toBe(3)
    expect(await epochWithoutOperator(deps, signer)).toBeUndefined()
    await runUntil(world, () => false, 30)
    // A second one knows of the first from its own process, and once the first is dealt out from
    // the output in force.
    const second = nodeAt(world, 1).identity.signer
    const tooFew = /need 2 shares while 3 operators are registered, and 1 would hold one/
    await expect(announceLeave(deps, second, input)).rejects.toThrow(tooFew)
    const out = () =>
      [0, 1].every((i) => keyServiceOf(world, nodeAt(world, i)).active()?.epoch === 2)
    expect(await runUntil(world, out, 200)).toBe(true)
    expect(await epochWithoutOperator(deps, signer)).toBe(2)
    // The key of a platform is reshared at its own time.
    const push = vi.fn(async () => 'accepted' as const)
    const platform = { ...deps, fetchOutput: async () => before, peers: { push } }
    const withPlatform = { ...deps, tenants: [platform] }
    expect(await epochWithoutOperator(withPlatform, signer)).toBeUndefined()
    expect(await announceLeave(withPlatform, signer, input)).toBe(3)
    expect(push).toHaveBeenCalledTimes(3)
    expect(await checkJoin(withPlatform, keysOf(world, 2))).toHaveLength(6)
    const unmade = { ...platform, fetchOutput: async () => undefined }
    expect(await epochWithoutOperator({ ...deps, tenants: [unmade] }, signer)).toBe(2)
    const mute = { ...deps, fetchReport: () => Promise.reject(unreachable('http://127.0.0.1:1')) }
    await expect(announceLeave(mute, second, input)).rejects.toThrow(/and 0 would hold one/)
    // Who is dealt out may say so again.
    expect(await announceLeave(deps, signer, { ...input, holdsSeconds: 7200 })).toBe(3)
    expect(await requireExcluded(deps, keysOf(world, 2))).toBe(2)
    await expect(requireExcluded(deps, keysOf(world, 1))).rejects.toThrow(/may not deregister/)
    assertOneKey(world, sealed)
  })

  it('cannot leave if it is not a member, or if clients would lack shares', async () => {
    const deps = depsOf(world)
    const stranger = createIdentities(9).find(
      ({ info }) => !world.nodes.some((sim) => sim.identity.info.address === info.address),
    )
    if (stranger === undefined) throw new Error('nine identities')
    const now = world.chain.now()
    await expect(announceLeave(deps, stranger.signer, { ...HOUR, now })).rejects.toThrow(
      /not registered/,
    )
    const { signer } = nodeAt(world, 0).identity
    const small = (n: number): MembershipDeps => ({
      ...deps,
      membership: {
        ...deps.membership,
        current: async () => {
          const set = await world.chain.membership.current()
          return { ...set, operators: set.operators.slice(0, n) }
        },
      },
    })
    await expect(announceLeave(small(1), signer, { ...HOUR, now })).rejects.toThrow(/last one/)
    await expect(announceLeave(small(2), signer, { ...HOUR, now })).rejects.toThrow(/--force/)
    const long = { now, holdsSeconds: 8 * 86_400, force: true }
    await expect(announceLeave(deps, signer, long)).rejects.toThrow(/at most/)
    const deaf = { ...deps, peers: { push: () => Promise.reject(new Error('down')) } }
    await expect(announceLeave(deaf, signer, { ...HOUR, now, force: true })).rejects.toMatchObject({
      code: 'QUORUM_NOT_REACHED',
    })
  })

  it('trusts no single operator about the active output', async () => {
    const deps = depsOf(world)
    const set = await deps.membership.current()
    const honest = await agreedActiveOutput(deps, set)
    expect(honest?.output.epoch).toBe(2)
    const [first] = set.operators
    const only: MembershipDeps = {
      ...deps,
      fetchOutput: (peer) =>
        peer === first ? deps.fetchOutput(peer) : Promise.reject(new Error('down')),
    }
    expect(await agreedActiveOutput(only, set)).toBeUndefined()
    const garbage = { ...deps, fetchOutput: async () => new Uint8Array([1, 8, 0]) }
    expect(await agreedActiveOutput(garbage, set)).toBeUndefined()
  })
})
