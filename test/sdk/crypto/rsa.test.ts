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
import { describe, expect, test } from 'vitest'
import { uintBE } from '../../../sdk/bytes.ts'
import { createStream, searchRsaKey } from '../../../sdk/crypto/rsa.ts'
import { rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { toPkcs12 } from '../../../sdk/pkcs12.ts'
import { selfSigned } from '../pkcs12-kit.ts'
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

test('in PKCS#12, an empty password, parts that do not parse and the certificate of another key are refused', async () => {
  const good = {
    privateKey: pair.privateKey,
    certificates: [await selfSigned(pair)],
    password: 'x',
  }
  expect(() => toPkcs12({ ...good, password: '' })).toThrow(refused('password'))
  for (const bad of [new Uint8Array(), pair.publicKey, pair.privateKey.slice(0, -1)])
    expect(() => toPkcs12({ ...good, privateKey: bad })).toThrow(refused('privateKey'))
  const other = await searchRsaKey(createStream(new Uint8Array(32)), 1024)
  for (const bad of [[], ['no'], [await selfSigned(other)]])
    expect(() => toPkcs12({ ...good, certificates: bad })).toThrow(refused('certificates'))
})
