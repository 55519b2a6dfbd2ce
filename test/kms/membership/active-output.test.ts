import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import { agreedActiveOutput } from '../../../kms/membership/active-output.ts'
import type { MembershipDeps } from '../../../kms/membership/deps.ts'
import {
  announceLeave,
  checkJoin,
  epochWithoutOperator,
} from '../../../kms/membership/membership.ts'
import { requireEnoughSharesToJoin } from '../../../kms/membership/registration-order.ts'
import { encodeCertifiedBody, outputHash } from '../../../sdk/protocol/output.ts'
import type { CertifiedOutput } from '../../../sdk/protocol/types.ts'
import {
  allActive,
  bootAll,
  createWorld,
  DOMAIN,
  keyServiceOf,
  nodeAt,
  runUntil,
  type World,
} from '../epoch/kit.ts'

describe('while an epoch activates', () => {
  let world: World
  let outputs: CertifiedOutput[]

  beforeAll(async () => {
    world = createWorld({ seed: 98, n: 2 })
    await bootAll(world)
    await runUntil(world, allActive(world), 120)
    const first = keyServiceOf(world, nodeAt(world, 0)).activeOutput()
    if (first === undefined) throw new Error('no key')
    // These commands compare outputs; they verify no certificate.
    const output = { ...first.output, activateAt: first.output.activateAt + 1 }
    outputs = [first, { ...first, output, hash: outputHash(DOMAIN, output) }]
  })

  /** Every request takes one step of time. Operator i activates at step `activations[i]`. */
  function depsOf(activations: readonly number[]) {
    let step = 0
    const activeAt = (address: string) => {
      const index = world.chain.members.findIndex((member) => member.address === address)
      return outputs[step++ < (activations[index] ?? 0) ? 0 : 1] as CertifiedOutput
    }
    return {
      domain: DOMAIN,
      membership: world.chain.membership,
      peers: { push: vi.fn(async () => 'accepted' as const) },
      sleep: vi.fn(async () => undefined),
      fetchOutput: async ({ address }) => encodeCertifiedBody(activeAt(address)),
      fetchReport: async ({ address }) => ({
        outputHash: activeAt(address).hash,
        shareHeld: true,
        protocol: null,
      }),
    } satisfies MembershipDeps
  }

  function keys() {
    const { signer, info } = nodeAt(world, 0).identity
    const account = privateKeyToAccount(generatePrivateKey())
    return { signer, signingKey: info.signingKey, account }
  }

  const STEPS = [0, 1, 2, 3, 4, 5, 6, 7]
  const ORDERS = STEPS.flatMap((first) => STEPS.map((second) => [first, second]))
  const NEVER = [0, Number.POSITIVE_INFINITY]

  it('kms doctor passes a healthy operator, whenever each member activates', async () => {
    for (const order of ORDERS) {
      const failed = (await checkJoin(depsOf(order), keys())).filter(({ done }) => !done)
      expect(failed, `activations at ${order}`).toEqual([])
    }
  })

  it('kms doctor claims no share that only a process at another URL holds', async () => {
    const deps = depsOf([0, 0])
    const publicUrl = 'https://own.example'
    const fetchReport: MembershipDeps['fetchReport'] = async (peer) => ({
      ...(await deps.fetchReport(peer)),
      shareHeld: peer.socket !== publicUrl,
    })
    const steps = await checkJoin({ ...deps, fetchReport }, keys(), { publicUrl })
    expect(steps.filter(({ done }) => !done)).toMatchObject([
      { text: 'its running process holds that share' },
    ])
  })

  it('kms register still refuses to outgrow the key shares', async () => {
    const registered = [...world.chain.members.map(({ address }) => address), '0x03' as const]
    for (const order of ORDERS)
      await expect(requireEnoughSharesToJoin(depsOf(order), registered)).rejects.toThrow(
        /need 3 shares, and 2 operators hold one/,
      )
  })

  it('operators that agree are queried once', async () => {
    const deps = depsOf([0, 0])
    await checkJoin(deps, keys())
    const active = await agreedActiveOutput(deps, await deps.membership.current())
    expect(active?.hash).toBe(outputs[1]?.hash)
    expect(deps.sleep).not.toHaveBeenCalled()
  })

  it('a persistent disagreement is reported, and passes no guard', async () => {
    const deps = depsOf(NEVER)
    const { signer } = keys()
    const disagree = { code: 'OPERATORS_DISAGREE' }
    const failed = (await checkJoin(deps, keys())).find(({ done }) => !done)
    expect(failed?.next).toContain('different active epochs')
    await expect(requireEnoughSharesToJoin(deps, [signer.operator])).rejects.toMatchObject(disagree)
    const leave = { now: world.chain.now(), holdsSeconds: 3600, force: false }
    await expect(announceLeave(deps, signer, leave)).rejects.toMatchObject(disagree)
    expect(deps.peers.push).not.toHaveBeenCalled()
    expect(await epochWithoutOperator(deps, signer)).toBeUndefined()
  })
})
