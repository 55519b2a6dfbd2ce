import { createPrivateKey, createPublicKey } from 'node:crypto'
import { base58 } from '@scure/base'
import { describe, expect, test } from 'vitest'
import { openEnvironment, type ReleaseEnvironment } from '../../../helper/identity/environment.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { createKeyring } from '../../../helper/keys/keyring.ts'
import { responseSchemas } from '../../../helper/socket/api.ts'
import { verifyKeyProof } from '../../../sdk/browser.ts'
import { bytesToHex, parseHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { PEER_KEY } from '../../../sdk/client/algorithms.ts'
import { deriveKey } from '../../../sdk/crypto/derive.ts'
import { encryptForApp } from '../../../sdk/crypto/ibe.ts'
import { deriveMnemonic } from '../../../sdk/crypto/mnemonic.ts'
import { storageKey } from '../../../sdk/crypto/tls-keys.ts'
import { refusalOf } from '../../kit/errors.ts'
import { APP_ID, makeCluster } from '../kit.ts'

const cluster = makeCluster(3)
const noRsa = { make: () => Promise.reject(new Error('no RSA key was asked for')) }
const ringOf = (identity: AppIdentity) => createKeyring(identity, noRsa)
/**
 * The words of BIP-39's own first vector, with the first account that every wallet shows for them.
 */
const IMPORTED = `${'abandon '.repeat(11)}about`
const IMPORTED_ADDRESS = '0x9858EfFD232B4033E47d90003D41EC34EcaEda94'

function identity(environment: ReleaseEnvironment = new Map()): AppIdentity {
  return {
    appId: APP_ID,
    appKey: cluster.appKey.slice(),
    masterPublicKey: cluster.masterPublicKey,
    environment,
    threshold: 2,
    operators: 3,
    epoch: 1,
    keyVersion: 1_700_000_000,
    used: cluster.addresses.slice(0, 2),
    refusals: [],
    marks: [],
    receipts: [],
    reportDataVersion: 2,
    environmentSha256: '',
    initdataSha384: new Uint8Array(48),
  }
}

const sealed = (value: string): ReleaseEnvironment =>
  new Map([['MNEMONIC', { value, sealed: true }]])

describe('a key proof', () => {
  const ring = ringOf(identity())
  const { masterPublicKey } = cluster
  const isProven = async (path: string, algorithm: 'evm' | 'solana' | 'ed25519', key: string) => {
    const { kind, signature, ...answer } = await ring.proof({ path, algorithm, scope: 'app' })
    expect([kind, answer.key]).toEqual([algorithm, key])
    const proof = { kind, key: parseHex(key) ?? fail(), signature: parseHex(signature) ?? fail() }
    const others = '0x2222222222222222222222222222222222222222'
    expect(verifyKeyProof({ appId: APP_ID, masterPublicKey, proof })).toBe(true)
    expect(verifyKeyProof({ appId: others, masterPublicKey, proof })).toBe(false)
  }
  const fail = () => expect.unreachable('not hex')

  test('verifies for the addresses and the keys that the app gets', async () => {
    const { evm, solana } = ring.addresses({ count: 1, start: 3 })
    const [account, other] = [evm[0] ?? fail(), solana[0] ?? fail()]
    await isProven(account.path, 'evm', account.address.slice(2).toLowerCase())
    await isProven(other.path, 'solana', bytesToHex(base58.decode(other.address)))
    const key = await ring.key({ path: 'queue', algorithm: 'ed25519', scope: 'app' })
    await isProven('queue', 'ed25519', key.publicKey ?? fail())
  })

  test('states the purpose of the key for connections to other apps', async () => {
    const { kind } = await ring.proof({ ...PEER_KEY, scope: 'app' })
    expect(kind).toBe('tls-peer')
  })

  test.each([
    ["m/44'/501'/3'/0'", 'evm'],
    ["m/44'/60'/0'/0/3", 'solana'],
    ["m/44'/60'/0'/0/12345678", 'evm'],
    ['queue', 'evm'],
  ] as const)(
    'a key proof is refused for the path %s with the algorithm %s',
    async (path, algorithm) => {
      const refusal = ring.proof({ path, algorithm, scope: 'app' })
      await expect(refusal).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
    },
  )
})

describe('the mnemonic', () => {
  test('the mnemonic is derived from the app key, with 24 words unless 12 are requested', () => {
    const ring = ringOf(identity())
    expect(ring.mnemonic({ scope: 'app' })).toMatchObject({
      mnemonic: deriveMnemonic(cluster.appKey, { words: 24 }),
      words: 24,
      source: 'derived',
    })
    expect(ring.mnemonic({ scope: 'app', words: 12 }).mnemonic).toBe(
      deriveMnemonic(cluster.appKey, { words: 12 }),
    )
  })

  test('a mnemonic imported as a sealed secret takes precedence, also for wallets', () => {
    const ring = ringOf(identity(sealed(` ${IMPORTED.replaceAll(' ', '  ')}\n`)))
    expect(ring.mnemonic({ scope: 'app' })).toMatchObject({
      mnemonic: IMPORTED,
      words: 12,
      source: 'imported',
    })
    expect(ring.addresses({ count: 1, start: 0 }).evm[0]?.address).toBe(IMPORTED_ADDRESS)
    expect(ring.storageKey({}).key).toBe(bytesToHex(storageKey(IMPORTED)))
  })

  test('an imported mnemonic is not served with another word count', () => {
    const ring = ringOf(identity(sealed(IMPORTED)))
    expect(refusalOf(() => ring.mnemonic({ scope: 'app', words: 24 }))).toMatchObject({
      code: 'REQUEST_INVALID',
    })
  })

  test('a mnemonic in the public environment is ignored', () => {
    const open: ReleaseEnvironment = new Map([['MNEMONIC', { value: IMPORTED, sealed: false }]])
    expect(ringOf(identity(open)).mnemonic({ scope: 'app' }).source).toBe('derived')
  })

  test('an invalid imported mnemonic is refused, with no fallback to a derived one', () => {
    const broken = IMPORTED.replace('about', 'abandon')
    const ring = ringOf(identity(sealed(broken)))
    const refusal = refusalOf(() => ring.mnemonic({ scope: 'app' }))
    expect(refusal).toMatchObject({ code: 'RELEASE_INVALID' })
    expect(JSON.stringify(refusal)).not.toContain('abandon')
    expect(refusalOf(() => ring.addresses({ count: 1, start: 0 }))).toEqual(refusal)
  })

  test('a scoped mnemonic is derived even if the app imports one', () => {
    const ring = ringOf(identity(sealed(IMPORTED)))
    const other = ring.mnemonic({ scope: 'instance:a' })
    expect(other.source).toBe('derived')
    expect(other.mnemonic).not.toBe(ringOf(identity()).mnemonic({ scope: 'app' }).mnemonic)
  })
})

describe('keys', () => {
  const ring = ringOf(identity())

  test('keys differ by algorithm, path and scope, and are deterministic', async () => {
    const asked = [
      ring.key({ algorithm: 'secp256k1', path: 'a', scope: 'app' }),
      ring.key({ algorithm: 'p256', path: 'a', scope: 'app' }),
      ring.key({ algorithm: 'ed25519', path: 'a', scope: 'app' }),
      ring.key({ algorithm: 'x25519', path: 'a', scope: 'app' }),
      ring.key({ algorithm: 'raw', path: 'a', scope: 'app' }),
      ring.key({ algorithm: 'raw', path: 'b', scope: 'app' }),
      ring.key({ algorithm: 'raw', path: 'a', scope: 'release:sha256:00' }),
    ]
    const all = (await Promise.all(asked)).map(({ privateKey }) => privateKey)
    expect(new Set(all).size).toBe(all.length)
    const again = await ring.key({ algorithm: 'raw', path: 'a', scope: 'app' })
    expect(again.privateKey).toBe(all[4])
  })

  test('TLS keys are P-256 in PEM, and differ by version', () => {
    const first = ring.tlsKey({ kind: 'tls', domain: 'a.example', version: 0 })
    const second = ring.tlsKey({ kind: 'tls', domain: 'a.example', version: 1 })
    expect(first.privateKey).not.toBe(second.privateKey)
    const key = createPrivateKey(first.privateKey)
    expect(key.asymmetricKeyDetails?.namedCurve).toBe('prime256v1')
    expect(createPublicKey(key).export({ type: 'spki', format: 'pem' })).toBe(first.publicKey)
    expect(ring.tlsKey({ kind: 'acme-account', version: 0 }).privateKey).toMatch(
      /^-----BEGIN PRIVATE KEY/,
    )
  })

  test('a TLS key requires a domain, and an ACME account key refuses one', () => {
    expect(refusalOf(() => ring.tlsKey({ kind: 'tls', version: 0 }))).toMatchObject({
      details: { path: 'domain' },
    })
    expect(
      refusalOf(() => ring.tlsKey({ kind: 'acme-account', domain: 'a.example', version: 0 })),
    ).toMatchObject({ details: { path: 'domain' } })
  })

  test('storage keys are derived with the published labels', () => {
    expect(ring.storageKey({ name: 'db' }).key).toBe(
      bytesToHex(
        deriveKey(
          cluster.appKey,
          { scope: 'app', algorithm: 'raw', purpose: 'storage', path: 'db' },
          32,
        ),
      ),
    )
  })

  test('keyring responses match the schemas of openapi.json', async () => {
    const fits = (schema: { parse(value: unknown): unknown }, value: unknown) =>
      expect(schema.parse(value)).toEqual(value)
    fits(responseSchemas.GetMnemonic, ring.mnemonic({ scope: 'app' }))
    fits(responseSchemas.GetAddresses, ring.addresses({ count: 3, start: 5 }))
    fits(responseSchemas.GetKey, await ring.key({ algorithm: 'raw', path: 'a', scope: 'app' }))
    fits(responseSchemas.GetTlsKey, ring.tlsKey({ kind: 'tls', domain: 'a.example', version: 0 }))
    fits(responseSchemas.GetStorageKey, ring.storageKey({}))
    fits(responseSchemas.GetSecret, ring.secret({}))
  })
})

describe('the environment of the release', () => {
  const { appKey, masterPublicKey } = cluster
  const seal = (value: unknown) =>
    bytesToHex(
      encryptForApp({
        appId: APP_ID,
        masterPublicKey,
        plaintext: utf8ToBytes(JSON.stringify(value)),
      }),
    )
  const open = (encryptedEnv: string, publicEnv: string) =>
    openEnvironment({ appId: APP_ID, appKey, encryptedEnv, publicEnv })

  test('merges the public and the sealed part, with sealed values taking precedence', () => {
    const environment = open(seal({ B: 'secret', C: 'x' }), '{"A":"1","B":"public"}')
    expect([...environment]).toEqual([
      ['A', { value: '1', sealed: false }],
      ['B', { value: 'secret', sealed: true }],
      ['C', { value: 'x', sealed: true }],
    ])
    const ring = ringOf(identity(environment))
    expect(ring.secret({ name: 'B' })).toEqual({ name: 'B', value: 'secret', sealed: true })
    expect(ring.secret({})).toEqual({ names: ['A', 'B', 'C'] })
    expect(refusalOf(() => ring.secret({ name: 'toString' }))).toMatchObject({
      code: 'SECRET_NOT_FOUND',
    })
  })

  test('the public and the sealed environment may be empty', () => {
    expect(open('', '').size).toBe(0)
    expect(open(seal({}), ' ').size).toBe(0)
  })

  test.each<[string, () => unknown, string]>([
    ['a sealed part that is not hex', () => open('zz', ''), 'RELEASE_INVALID'],
    [
      'a sealed part for another app',
      () =>
        open(
          bytesToHex(
            encryptForApp({ appId: AVS_LIKE, masterPublicKey, plaintext: utf8ToBytes('{}') }),
          ),
          '',
        ),
      'CIPHERTEXT_INVALID',
    ],
    ['a cut sealed part', () => open(seal({ A: '1' }).slice(0, -2), ''), 'CIPHERTEXT_INVALID'],
    ['values that are not texts', () => open(seal({ A: 1 }), ''), 'RELEASE_INVALID'],
    ['a list', () => open(seal(['a']), ''), 'RELEASE_INVALID'],
    ['a public part that is not JSON', () => open('', '{'), 'RELEASE_INVALID'],
    ['a public part that is null', () => open('', 'null'), 'RELEASE_INVALID'],
    [
      'a public part that is too large',
      () => open('', `{"A":"${'x'.repeat(1_100_000)}"}`),
      'RELEASE_INVALID',
    ],
  ])('an environment with %s is refused', (_, action, code) => {
    expect(refusalOf(action)).toMatchObject({ code })
  })

  test('an error does not quote the sealed environment', () => {
    expect(JSON.stringify(refusalOf(() => open(seal('hunter2'), '')))).not.toContain('hunter2')
  })
})

const AVS_LIKE = '0x00000000000000000000000000000000000000ff'
