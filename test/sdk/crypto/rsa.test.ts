import 'reflect-metadata'
import {
  checkPrimeSync,
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  privateDecrypt,
  publicEncrypt,
  sign,
  verify,
} from 'node:crypto'
import { createSecureContext } from 'node:tls'
import * as x509 from '@peculiar/x509'
import { describe, expect, test } from 'vitest'
import { uintBE } from '../../../sdk/bytes.ts'
import { createStream, searchRsaKey } from '../../../sdk/crypto/rsa.ts'
import { rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { toPkcs12 } from '../../../sdk/pkcs12.ts'
import { expectKnown, makeRsa, RSA_CASES, searchWithForge } from './rsa-cases.ts'
import { hex } from './vectors.ts'

const [first] = RSA_CASES
if (first === undefined) throw new Error('no cases')
const pair = await makeRsa(first)
const privateKey = createPrivateKey({
  key: Buffer.from(pair.privateKey),
  format: 'der',
  type: 'pkcs8',
})
const publicKey = createPublicKey({
  key: Buffer.from(pair.publicKey),
  format: 'der',
  type: 'spki',
})
const refused = (path: string) =>
  expect.objectContaining({ code: 'REQUEST_INVALID', details: { path } })

describe('deterministic RSA', () => {
  test(first.name, () => expectKnown(first, pair))

  test('the key signs and decrypts under OpenSSL', () => {
    const data = Buffer.from('data')
    const signature = sign('sha256', data, privateKey)
    expect(verify('sha256', data, publicKey, signature)).toBe(true)
    const options = { padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' }
    const sealed = publicEncrypt({ key: publicKey, ...options }, data)
    expect(privateDecrypt({ key: privateKey, ...options }, sealed)).toEqual(data)
  })

  test('a malformed scope is refused before any search', () => {
    expect(() => rsaSeed(hex(first.appKey), { bits: 4096, path: 'x', scope: 'other' })).toThrow(
      refused('scope'),
    )
  })
})

describe('the RSA search finds the key of node-forge', () => {
  const seedOf = (byte: number) => new Uint8Array(32).fill(byte)
  /** Gives these 256-bit starting points first. */
  const streamOf = (seed: number, starts: readonly bigint[]) => {
    const [queue, rest] = [starts.map((start) => uintBE(start, 33)), createStream(seedOf(seed))]
    return (count: number) => queue.shift() ?? rest(count)
  }
  const compare = async (seed: number, starts: readonly bigint[] = []) =>
    expect(await searchRsaKey(streamOf(seed, starts), 512)).toEqual(
      searchWithForge(streamOf(seed, starts), 512),
    )
  /** The first prime from `from` on that is `remainder` modulo `modulus`. */
  const primeFrom = (from: bigint, modulus: bigint, remainder: bigint) => {
    let prime = from - (from % modulus) + modulus + remainder
    while (!checkPrimeSync(prime)) prime += modulus
    return prime
  }
  const [LOW, HIGH] = [1n << 255n, 15n << 252n]

  test.each([
    ['no prime follows the start within the bit length', [(1n << 256n) - 100n]],
    ['the public exponent divides p - 1', [primeFrom(HIGH, 30n * 65537n, 1n) - 10n]],
    ['the modulus is too short, with the larger prime first', [LOW + (1n << 250n), LOW]],
    ['the modulus is too short, with the larger prime second', [LOW, LOW + (1n << 250n)]],
    ['the start is just below a prime 30k + 1', [primeFrom(HIGH, 30n, 1n) - 1n]],
    ['the start is a prime', [primeFrom(HIGH, 30n, 7n)]],
    ['the first candidate is a prime', [primeFrom(HIGH, 30n, 1n) - 31n]],
  ])('finds the same RSA key as node-forge when %s', (_, starts) => compare(1, starts))

  test('the stream continues with the next HKDF block', () => {
    const read = createStream(seedOf(1))
    const before = read(8150)
    const block = (i: number) =>
      createHmac('sha256', seedOf(1)).update(uintBE(i, 4)).update(Uint8Array.of(1)).digest()
    expect(Buffer.from(before.subarray(0, 32))).toEqual(block(0))
    expect(Buffer.from(read(42).subarray(10))).toEqual(block(1))
  })
})

describe('PKCS#12', () => {
  test('OpenSSL opens it with the password and only with it', async () => {
    const input = {
      privateKey: pair.privateKey,
      certificates: [await selfSigned()],
      password: 'correct horse',
      friendlyName: 'app',
    }
    const pfx = Buffer.from(toPkcs12(input))
    expect(() => createSecureContext({ pfx, passphrase: 'correct horse' })).not.toThrow()
    expect(() => createSecureContext({ pfx, passphrase: 'wrong' })).toThrow()
    expect(Buffer.from(toPkcs12(input)).equals(pfx)).toBe(false)
  })

  test('an empty password, parts that do not parse and the certificate of another key are refused', async () => {
    const good = {
      privateKey: pair.privateKey,
      certificates: [await selfSigned()],
      password: 'x',
    }
    expect(() => toPkcs12({ ...good, password: '' })).toThrow(refused('password'))
    for (const bad of [new Uint8Array(), pair.publicKey, pair.privateKey.slice(0, -1)])
      expect(() => toPkcs12({ ...good, privateKey: bad })).toThrow(refused('privateKey'))
    const other = createKeyPair('rsa', { modulusLength: 2048 })
    for (const bad of [[], ['no'], [await selfSigned(other.privateKey, other.publicKey)]])
      expect(() => toPkcs12({ ...good, certificates: bad })).toThrow(refused('certificates'))
  })
})

async function selfSigned(ofPrivate = privateKey, ofPublic = publicKey): Promise<string> {
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
  const key = ofPrivate.export({ type: 'pkcs8', format: 'der' })
  const spki = ofPublic.export({ type: 'spki', format: 'der' })
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: '01',
    name: 'CN=app',
    notBefore: new Date(0),
    notAfter: new Date(4e12),
    signingAlgorithm: algorithm,
    keys: {
      privateKey: await crypto.subtle.importKey('pkcs8', key, algorithm, false, ['sign']),
      publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
    },
  })
  return certificate.toString('pem')
}
