/**
 * What operators, thieves, writers and owners of a platform do, and what a reader gets then. What a
 * stolen gateway key opens in a minute is in `test/kms/http/delegate.test.ts`, and lies about single
 * points are in `test/sdk/crypto/delegation.test.ts`.
 */
import { createPublicKey } from 'node:crypto'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { privateKeyToAccount } from 'viem/accounts'
import { beforeEach, describe, expect, test } from 'vitest'
import { createDelegations, type DelegationTenant } from '../../../kms/authorize/delegation.ts'
import { type Hex, lowerHex, parseHex, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { createDelegationKey, decryptDelegated, encryptForKey } from '../../../sdk/delegation.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import {
  DELEGATE_TYPES,
  delegateDomain,
  SEALED_PREFIX,
  type SignedDelegation,
  sessionIdOf,
} from '../../../sdk/wire/delegation.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { parseSecretsRequest } from '../../../sdk/wire/secrets.ts'
import { CONTRACT, createNoxWorld, type NoxWorld } from '../../helper/delegation/kit.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { GENESIS } from '../../sdk/protocol/kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }
import { makeBody, makeRelease, makeRsa } from '../kit.ts'

const reader = makeRsa()
const target = toHex(reader.spkiDer)
const gateway = privateKeyToAccount(nox.gatewayKey as Hex)
const thief = privateKeyToAccount(`0x${'77'.repeat(32)}`)

async function signed(
  { ephemeralPubKey = nox.ephemeralPubKey, targetPubKey = target as string } = {},
  signer = gateway,
  chainId = nox.chainId,
): Promise<SignedDelegation> {
  const message = { ephemeralPubKey, targetPubKey }
  const authorization = await signer.signTypedData({
    domain: delegateDomain(chainId),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateAuthorization',
    message,
  })
  return { ...message, authorization }
}

let world: NoxWorld
beforeEach(async () => {
  world = await createNoxWorld()
})
const ask = async (request?: SignedDelegation) => {
  const secret = await world.delegator(request ?? (await signed()))
  return 'x' in secret ? toHex(secret.x) : toHex(secret.sealed)
}
/** What a manager has of the first operator, and what it gets there for one request. */
async function askAsManager() {
  const [node] = world.nodes
  const extraData = utf8ToBytes('delegation/v1')
  const body = await makeBody(await authorityOf(), { rsa: reader, extraData })
  const opened = await node?.openSession(parseSecretsRequest(utf8ToBytes(JSON.stringify(body))))
  const session = sessionIdOf(
    decryptOaep(reader.privateKey, parseHex(opened?.key ?? '') ?? new Uint8Array()),
  )
  return async (request: SignedDelegation) => {
    const { chainId } = nox
    const asked = { contract: CONTRACT, chainId, session, requests: [request] }
    return node?.respond(asked, new Uint8Array())
  }
}
const refusals = (code: string) => ({
  code: 'QUORUM_NOT_REACHED',
  details: { refusals: expect.arrayContaining([expect.objectContaining({ code })]) },
})

describe('delegated decryption', () => {
  test.each([
    ['wrong share', 1],
    ['old answer', 1],
    ['garbage', 1],
    ['down', 0],
    ['silent', 0],
  ] as const)('one faulty operator (%s) does not prevent decryption', async (behaviour, named) => {
    // Another secret, which somebody may say again.
    await ask(await signed({ ephemeralPubKey: toHex(world.publicKey) }))
    world.state.behaviours[1] = behaviour
    expect(await ask()).toBe(nox.sharedSecretX)
    expect(world.liars.map(({ operator }) => operator)).toEqual(world.operators.slice(1, 1 + named))
  })

  test('one operator that trusts a forged gateway is not enough to decrypt for it', async () => {
    const [fooled = CONTRACT] = world.operators
    world.state.told.set(fooled, { ...world.platform, gateway: lowerHex(thief.address) })
    await expect(ask(await signed({}, thief))).rejects.toMatchObject({ details: { got: 1 } })
    expect(await ask()).toBe(nox.sharedSecretX)
  })

  test('decryption still succeeds after all operators have restarted', async () => {
    await ask()
    world.state.behaviours.fill('started anew')
    expect(await ask()).toBe(nox.sharedSecretX)
  })

  test.each([
    [1, 503],
    [2, 401],
  ])(
    'if %i operators reject the gateway and the rest are down, the manager responds with %i',
    async (count, status) => {
      world.state.behaviours.fill('down').fill('refusing', 0, count)
      const { authorization, ...keys } = await signed()
      const url = `/v0/delegate?chain_id=${nox.chainId}&salt=${nox.salt}`
      const headers = {
        'content-type': 'application/json',
        authorization: `Bearer ${authorization}`,
      }
      const body = JSON.stringify(keys)
      expect((await world.app.request(url, { method: 'POST', headers, body })).status).toBe(status)
    },
  )

  test('more than n - t Byzantine operators make decryption fail, and are reported', async () => {
    world.state.behaviours = ['wrong share', 'honest', 'honest', 'wrong share']
    await expect(ask()).rejects.toMatchObject(refusals('OPERATOR_PROTOCOL'))
    expect(world.liars).toHaveLength(2)
  })

  test('concurrent requests share one call per operator, and an invalid one fails alone', async () => {
    await ask()
    const before = world.state.calls
    const good = Array.from({ length: 15 }, () => signed())
    const bad = signed({ ephemeralPubKey: `0x02${'ff'.repeat(32)}` })
    const requests = await Promise.all([bad, ...good])
    const [first, ...others] = await Promise.allSettled(requests.map(world.delegator))
    expect(first).toMatchObject({ status: 'rejected', reason: refusals('POINT_INVALID') })
    for (const other of others) expect(other).toMatchObject({ status: 'fulfilled' })
    expect(world.state.calls - before).toBe(4)
  })
})

describe('expiry of authorization', () => {
  test.each<[string, (state: NoxWorld['state']) => void, string]>([
    [
      'a gateway that was replaced',
      (state) => {
        state.platform = { ...state.platform, gateway: thief.address }
      },
      'DELEGATION_REFUSED',
    ],
    [
      'a gateway that is being replaced',
      (state) => {
        const { publicKey } = state.platform
        state.platform = publicKey === undefined ? {} : { publicKey }
      },
      'DELEGATION_REFUSED',
    ],
    [
      'a key that was replaced',
      (state) => {
        state.platform = { ...state.platform, publicKey: `0x02${'11'.repeat(32)}` }
      },
      'DELEGATION_REFUSED',
    ],
    [
      'a manager that was stopped',
      (state) => {
        state.managerRuns = false
      },
      'APP_NOT_RUNNING',
    ],
    [
      'a manager of an old release',
      (state) => {
        const block = { ...state.release.block, number: 6n }
        state.release = makeRelease({ block, imageDigest: `sha256:${'12'.repeat(32)}` })
      },
      'PEER_UNAUTHENTICATED',
    ],
  ])('requests are refused after 15 seconds for %s', async (_, change, code) => {
    expect(await ask()).toBe(nox.sharedSecretX)
    change(world.state)
    expect(await ask()).toBe(nox.sharedSecretX)
    world.state.nowMs += 15_000
    await expect(ask()).rejects.toMatchObject(refusals(code))
  })

  test('a manager’s session expires after ten minutes', async () => {
    const askOne = await askAsManager()
    const request = await signed()
    expect((await askOne(request))?.isGranted).toBe(true)
    world.state.nowMs += 600_000
    await expect(askOne(request)).rejects.toMatchObject({ code: 'PEER_UNAUTHENTICATED' })
  })
})

describe('an operator’s checks of delegation requests', () => {
  test('refuses a tenant whose gateway also signs for another tenant of its chain', async () => {
    const other = { ...world.tenants[0], contract: `0x${'a0'.repeat(20)}` } as DelegationTenant
    const { respond } = createDelegations({
      operator: world.operators[0] ?? CONTRACT,
      tenants: [...world.tenants.slice(0, 1), other],
      decision: undefined as never,
      now: Date.now,
    })
    const request = { contract: CONTRACT, chainId: nox.chainId, requests: [await signed()] }
    await expect(respond(request, new Uint8Array())).rejects.toThrow('the same gateway')
  })

  test.each<[string, () => Promise<SignedDelegation>, string]>([
    ['a stranger’s signature', () => signed({}, thief), 'DELEGATION_REFUSED'],
    ['a signature for another chain', () => signed({}, gateway, 1), 'DELEGATION_REFUSED'],
    [
      'another reader under a captured signature',
      async () => ({ ...(await signed()), targetPubKey: `${target}00` }),
      'DELEGATION_REFUSED',
    ],
    [
      'a reader’s key of 1024 bits',
      () => signed({ targetPubKey: toHex(makeRsa(1024).spkiDer) }),
      'RSA_KEY_INVALID',
    ],
    [
      'a reader’s key of exponent 1, which hides nothing',
      () => signed({ targetPubKey: toHex(withExponentOne()) }),
      'RSA_KEY_INVALID',
    ],
  ])('refuses %s', async (_, request, code) => {
    await expect(ask(await request())).rejects.toMatchObject(refusals(code))
  })

  test('refuses an unknown tenant, and evidence that was made for an app key request', async () => {
    const [node] = world.nodes
    const request = { chainId: 1, contract: CONTRACT, requests: [await signed()] }
    await expect(node?.respond(request, new Uint8Array())).rejects.toMatchObject({
      code: 'REQUEST_INVALID',
    })
    const body = await makeBody(await authorityOf(), { rsa: reader })
    await expect(
      node?.openSession(parseSecretsRequest(utf8ToBytes(JSON.stringify(body)))),
    ).rejects.toMatchObject({ code: 'REQUEST_INVALID', details: { path: 'extra_data' } })
  })

  test.each([
    [
      'what a reader wants sealed',
      () => signed({ targetPubKey: `${SEALED_PREFIX}${target}` }),
      { sealed: expect.stringMatching(/^0x/) },
    ],
    ['what the gateway did not sign', () => signed({}, thief), { error: 'DELEGATION_REFUSED' }],
  ])('does not reveal to a manager %s', async (_, request, answer) => {
    const answered = await (await askAsManager())(await request())
    expect(answered?.response.answers).toEqual([answer])
    expect(answered?.response.batch).toBeUndefined()
  })

  test('serves a repeated request, and flags it for the audit log', async () => {
    const [node] = world.nodes
    const request = { chainId: nox.chainId, contract: CONTRACT, requests: [await signed()] }
    const first = await node?.respond(request, new Uint8Array())
    const second = await node?.respond(request, new Uint8Array())
    expect([first, second].map((said) => said?.audited[0]?.repeated)).toEqual([false, true])
  })
})

test.each([
  ['lies, and learns which', 'wrong share', 4, 0],
  ['spoils the row of answers, which its manager notices', 'a byte more', 3, 1],
] as const)(
  'a reader decrypts sealed responses although an operator %s',
  async (_, lie, blocks, named) => {
    world.state.behaviours[2] = lie
    const key = await createDelegationKey({ sealed: true })
    const stored = encryptForKey({ publicKey: toHex(world.publicKey), data: 'amount: 42' })
    const { ephemeralPubKey } = stored
    const request = await signed({ ephemeralPubKey, targetPubKey: key.encryptionPubKey })
    const encryptedSharedSecret = (await ask(request)) as Hex
    const output = {
      ...GENESIS,
      members: world.operators.map((address) => ({ address, encryptionKey: new Uint8Array(32) })),
      publicShares: [...world.table.publicShares.values()],
    }
    const { data, liars } = await decryptDelegated({
      ...stored,
      privateKey: key.privateKey,
      encryptedSharedSecret,
      loadOutput: async () => encodeCertifiedBody({ output, certificate: { signatures: [] } }),
    })
    expect(new TextDecoder().decode(data)).toBe('amount: 42')
    expect([...liars, ...world.liars.map(({ operator }) => operator)]).toEqual([world.operators[2]])
    expect(world.liars).toHaveLength(named)
    expect(parseHex(encryptedSharedSecret)?.length).toBe(blocks * 384)
  },
)

test('known limit: a user who may decrypt a chosen point can derive another user’s shared secret', async () => {
  const { Point } = secp256k1
  const moved = Point.fromHex(nox.ephemeralPubKey.slice(2)).add(Point.BASE.multiply(5n))
  const x = await ask(await signed({ ephemeralPubKey: toHex(moved.toBytes()) }))
  const shift = Point.fromBytes(world.publicKey).multiply(5n)
  const found = ['02', '03'].map((tag) =>
    toHex(
      Point.fromHex(`${tag}${x.slice(2)}`)
        .subtract(shift)
        .toBytes()
        .subarray(1),
    ),
  )
  expect(found).toContain(nox.sharedSecretX)
})

function withExponentOne(): Uint8Array {
  const spki = { key: Buffer.from(reader.spkiDer), format: 'der', type: 'spki' } as const
  const { n = '' } = createPublicKey(spki).export({ format: 'jwk' })
  const key = createPublicKey({ format: 'jwk', key: { kty: 'RSA', n, e: 'AQ' } })
  return new Uint8Array(key.export({ format: 'der', type: 'spki' }))
}
