/** The quotas of delegation tenants, and their isolation from other clients. */
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { describe, expect, it } from 'vitest'
import type { KmsAppDeps } from '../../../kms/http/app.ts'
import { keyQuery } from '../../../kms/peer/transport.ts'
import {
  concatBytes,
  type Hex,
  lowerHex,
  parseHex,
  toBase64,
  toHex,
  utf8ToBytes,
} from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { encryptForKey } from '../../../sdk/delegation.ts'
import {
  DELEGATE_PATH,
  DELEGATE_TYPES,
  delegateDomain,
  SESSION_PATH,
  sessionIdOf,
} from '../../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../../sdk/wire/limits.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { shareAmong } from '../../sdk/delegation-kit.ts'
import { APP, DOMAIN, keyServiceOf, keyVersionOf, makeBody, makeRsa, makeSharing } from '../kit.ts'
import { makeWorld, PROBLEM, post, type World } from '../world.ts'

const gateway = privateKeyToAccount(generatePrivateKey())
const otherGateway = privateKeyToAccount(generatePrivateKey())
const { publicKey, shares } = shareAmong(4, 31415926535n)
const reader = toHex(makeRsa().spkiDer)
const [ONE, TWO, NOBODY] = ['c1', 'c2', 'c3'].map((byte): Address => `0x${byte.repeat(20)}`) as [
  Address,
  Address,
  Address,
]

function tenant(contract: Address, secretsPerMinute: number, { address } = gateway) {
  const delegation = { chainId: 5, contract }
  const sharing = makeSharing()
  const version = keyVersionOf(sharing, sharing.operators[0] ?? ONE)
  const mpk = concatBytes(publicKey, new Uint8Array(63))
  const keys = keyServiceOf({
    ...version,
    share: shares[0] ?? 1n,
    output: { ...version.output, mpk },
  })
  return {
    ...delegation,
    domain: { ...DOMAIN, delegation },
    managers: [],
    secretsPerMinute,
    keys,
    peers: () => ({
      receive: async () => 'accepted' as const,
      blob: async () => undefined,
      encryptionKey: async () => utf8ToBytes(contract),
    }),
    evidence: undefined,
    read: async () => ({ gateway: lowerHex(address), publicKey: toHex(publicKey) }),
  } satisfies NonNullable<KmsAppDeps['tenants']>[number]
}

async function requests(count: number, signer = gateway, targetPubKey = reader) {
  const { ephemeralPubKey } = encryptForKey({ publicKey: toHex(publicKey), data: 'x' })
  const message = { ephemeralPubKey, targetPubKey }
  const authorization = await signer.signTypedData({
    domain: delegateDomain(5),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateAuthorization',
    message,
  })
  return Array.from({ length: count }, () => ({ ...message, authorization }))
}

describe('POST /v2/delegate', () => {
  const setUp = async () => {
    const clock = { ms: 1_700_000_100_000 }
    const tenants = [tenant(ONE, 2), tenant(TWO, 2, otherGateway)]
    const world = await makeWorld({ anchors: new Map(), tenants, now: () => clock.ms })
    const ask = async (contract: Address, asked: Awaited<ReturnType<typeof requests>>) => {
      const answer = await post(world, DELEGATE_PATH, { contract, chainId: 5, requests: asked })
      if (answer.status !== 200) return answer.status
      const { answers }: { answers: { error?: string }[] } = await answer.json()
      return answers.map(({ error = 'sealed' }) => error)
    }
    return { clock, world, ask }
  }

  it('gives each tenant its quota per minute, whatever other clients request', async () => {
    const { clock, ask } = await setUp()
    const stranger = privateKeyToAccount(generatePrivateKey())
    expect(await ask(ONE, await requests(4, stranger))).toContain('DELEGATION_REFUSED')
    const good = await requests(3)
    expect(await ask(ONE, good)).toEqual(good.map(() => 'sealed'))
    expect(await ask(ONE, good.slice(0, 1))).toBe(429)
    expect(await ask(TWO, await requests(1, otherGateway))).toEqual(['sealed'])
    clock.ms += 30_000
    expect(await ask(ONE, good.slice(0, 1))).toEqual(['sealed'])
    expect(await ask(ONE, good.slice(0, 1))).toBe(429)
  })

  it('holds large batches and concurrent requests to the same quota', async () => {
    const { ask } = await setUp()
    const good = await requests(20)
    const answers = (await Promise.all([ask(ONE, good), ask(ONE, good)])).flat()
    expect(answers.filter((answer) => answer === 'sealed')).toHaveLength(3)
    expect(answers).toContain('RATE_LIMITED')
  })

  it('spends at most a tenth of its time on one address’s invalid signatures', async () => {
    const { clock, ask } = await setUp()
    const [garbage] = await requests(1, privateKeyToAccount(generatePrivateKey()))
    const batch = Array(64).fill(garbage)
    const looked = async () => {
      for (let times = 0; ; times++) if ((await ask(ONE, batch)) === 429) return times
    }
    expect(await looked()).toBe(6)
    clock.ms += 3000
    expect(await looked()).toBe(1)
  })

  it('charges the sender of signed but unusable items', async () => {
    const { ask } = await setUp()
    const batch = await requests(64, gateway, '0x00')
    const codes = Array(64).fill('RSA_KEY_INVALID')
    for (let times = 0; times < 6; times++) expect(await ask(ONE, batch)).toEqual(codes)
    expect(await ask(ONE, batch)).toBe(429)
  })

  it('does not charge an address for the items that exceed a tenant’s quota', async () => {
    const { ask } = await setUp()
    const [forged, good] = [await requests(64, otherGateway), await requests(64)]
    for (let times = 0; times < 5; times++) await ask(ONE, forged)
    expect(await ask(ONE, good)).toContain('RATE_LIMITED')
    expect(await ask(TWO, forged.slice(0, 1))).toEqual(['sealed'])
  })

  it('serves a valid item after any number of invalid ones, which a manager may forward', async () => {
    const { ask } = await setUp()
    const batch = [...(await requests(63, otherGateway)), ...(await requests(1))]
    expect(await ask(ONE, batch)).toContain('sealed')
  })

  it('marks a replayed request, however its signature is encoded', async () => {
    const { world, ask } = await setUp()
    const [good] = await requests(1)
    if (good === undefined) throw new Error('no request')
    await ask(ONE, [good])
    expect(world.log()).not.toContain('"repeated":true')
    const authorization = `0x${good.authorization.slice(2).toUpperCase()}` as const
    expect(await ask(ONE, [{ ...good, authorization }])).toEqual(['sealed'])
    expect(world.log()).toContain('"repeated":true')
  })

  it('refuses a malformed request', async () => {
    const { world, ask } = await setUp()
    const [good] = await requests(1)
    const body = { contract: ONE, chainId: 5, requests: [good] }
    const lies: [string, number, string | Record<string, unknown>][] = [
      ['nothing', 400, ''],
      ['no JSON', 400, 'requests'],
      ['no request', 400, { ...body, requests: [] }],
      ['a field more', 400, { ...body, more: 1 }],
      ['one more than 64', 400, { ...body, requests: Array(65).fill(good) }],
      ['too much', 413, { ...body, requests: 'x'.repeat(140_000) }],
      ['another chain', 400, { ...body, chainId: 6 }],
      ['a session that nobody opened', 401, { ...body, session: 'ab' }],
    ]
    for (const [name, status, lie] of lies)
      expect([name, (await post(world, DELEGATE_PATH, lie)).status]).toEqual([name, status])
    expect(await ask(NOBODY, await requests(1))).toBe(400)
  })

  it('refuses a session for an app that is not a manager, before verifying its evidence', async () => {
    const { world } = await setUp()
    const codeOf = async (extraData: string) => {
      const request = { ...(await bodyOf(world)), extra_data: toBase64(utf8ToBytes(extraData)) }
      const answer = await post(world, SESSION_PATH, request, PROBLEM)
      return ((await answer.json()) as { code: string }).code
    }
    expect(await codeOf(SESSION_LABEL)).toBe('METHOD_DISABLED')
    expect(await codeOf('')).toBe('REQUEST_INVALID')
  })
})

async function bodyOf({ rsa }: World) {
  const { authority } = await makeWorld()
  return makeBody(authority, { rsa })
}

it('replaying a manager’s evidence, which every operator sees, does not evict its session', async () => {
  const world = await makeWorld({ tenants: [{ ...tenant(ONE, 2), managers: [APP] }] })
  const { authority, rsa } = world
  const evidence = await makeBody(authority, { rsa, extraData: utf8ToBytes(SESSION_LABEL) })
  const open = async (): Promise<{ key: Hex }> => (await post(world, SESSION_PATH, evidence)).json()
  const { key } = await open()
  const session = sessionIdOf(decryptOaep(rsa.privateKey, parseHex(key) ?? new Uint8Array()))
  for (let times = 0; times < 70; times++) await open()
  const ask = async (body: object, count: number) => {
    const asked = { contract: ONE, chainId: 5, requests: await requests(count), ...body }
    return (await post(world, DELEGATE_PATH, asked)).status
  }
  // Nor can others, who recorded requests, use up what managers may have.
  expect([await ask({}, 3), await ask({}, 1), await ask({ session }, 1)]).toEqual([200, 429, 200])
})

describe('peer routes with ?key=', () => {
  it('serve only the named key', async () => {
    const tenants = [tenant(ONE, 1), tenant(TWO, 1)]
    const world = await makeWorld({ anchors: new Map(), tenants })
    const ask = async (query: string) => {
      const answer = await world.app.request(`/v2/peer/encryption-key${query}`)
      return answer.ok ? answer.text() : answer.status
    }
    for (const { contract, domain } of tenants) expect(await ask(keyQuery(domain))).toBe(contract)
    // The apps' key of this world has no epochs.
    expect(await ask('')).toBe(503)
    for (const query of ['?key=', '?key=0x00', `?key=${ONE}`]) expect(await ask(query)).toBe(404)
  })
})
