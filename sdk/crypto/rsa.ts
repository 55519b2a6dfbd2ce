/**
 * A deterministic RSA key pair from the app key. Node only.
 *
 * node:crypto cannot generate a key from a seed. The key is the one that node-forge's PRIMEINC
 * search finds in this byte stream, and the tests compare the two:
 *   seed = HKDF of the label, 32 bytes (`rsa-seed.ts`)
 *   block i = HKDF-Expand-SHA-256(seed, uint32(i), 8160)
 *
 * Every step that reads the stream or rejects a prime is part of the derivation, and must not
 * change. OpenSSL tests the candidates on Node's thread pool, so the search does not block the
 * event loop. Its duration depends on the key.
 * @module
 */
import { checkPrime, createPrivateKey, createPublicKey } from 'node:crypto'
import { promisify } from 'node:util'
import { invert } from '@noble/curves/abstract/modular.js'
import { bitLen, numberToVarBytesBE } from '@noble/curves/utils.js'
import { expand } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, fromUintBE, toBase64Url, uintBE } from '../bytes.ts'
import type { RsaBits, RsaKeyPair } from './rsa-seed.ts'

const PUBLIC_EXPONENT = 0x10001n
const BLOCK_BYTES = 255 * 32
/** Trial division by these saves five of six primality tests. It does not affect the result. */
const SMALL_DIVISORS = Array.from({ length: 500 }, (_, i) => BigInt(2 * i + 3))

const isPrime = promisify<bigint, boolean>(checkPrime)

/** Returns the next `count` bytes. */
export type ByteStream = (count: number) => Uint8Array

/**
 * @param seed - Of `rsaSeed`.
 * @throws The signal's reason.
 */
export function rsaKeyPair(
  seed: Uint8Array,
  bits: RsaBits,
  signal?: AbortSignal,
): Promise<RsaKeyPair> {
  return searchRsaKey(createStream(seed), bits, signal)
}

/** @param bits - A multiple of 16. */
export async function searchRsaKey(
  read: ByteStream,
  bits: number,
  signal?: AbortSignal,
): Promise<RsaKeyPair> {
  let p = await findFactor(read, bits / 2, signal)
  for (;;) {
    const next = await findFactor(read, bits / 2, signal)
    const q = next < p ? next : p
    // If the modulus is one bit short, the larger prime is kept.
    if (next > p) p = next
    if (bitLen(p * q) === bits) return encodePair(p, q)
  }
}

/** A prime of exactly `bits` bits, for which the public exponent has an inverse. */
async function findFactor(read: ByteStream, bits: number, signal?: AbortSignal): Promise<bigint> {
  for (;;) {
    // The first byte is read and dropped.
    const random = fromUintBE(read(bits / 8 + 1).subarray(1)) | (1n << BigInt(bits - 1))
    const prime = await nextPrime(random + 31n - (random % 30n), 1n << BigInt(bits), signal)
    if (prime !== undefined && prime % PUBLIC_EXPONENT !== 1n) return prime
  }
}

/** The smallest prime from the odd number `start` on, if there is one below `limit`. */
async function nextPrime(
  start: bigint,
  limit: bigint,
  signal?: AbortSignal,
): Promise<bigint | undefined> {
  for (let candidate = start; candidate < limit; candidate += 2n) {
    signal?.throwIfAborted()
    if (SMALL_DIVISORS.some((divisor) => candidate % divisor === 0n)) continue
    if (await isPrime(candidate)) return candidate
  }
  return undefined
}

function encodePair(p: bigint, q: bigint): RsaKeyPair {
  // Modulo Euler's totient. Carmichael's function would give another valid d, and other bytes.
  const d = invert(PUBLIC_EXPONENT, (p - 1n) * (q - 1n))
  const [dp, dq, qi] = [d % (p - 1n), d % (q - 1n), invert(q, p)]
  const fields = Object.entries({ n: p * q, e: PUBLIC_EXPONENT, d, p, q, dp, dq, qi }).map(
    ([name, value]) => [name, toBase64Url(numberToVarBytesBE(value))] as const,
  )
  const key = createPrivateKey({
    format: 'jwk',
    key: { kty: 'RSA', ...Object.fromEntries(fields) },
  })
  return {
    privateKey: Uint8Array.from(key.export({ type: 'pkcs8', format: 'der' })),
    publicKey: Uint8Array.from(createPublicKey(key).export({ type: 'spki', format: 'der' })),
  }
}

export function createStream(seed: Uint8Array): ByteStream {
  let unread: Uint8Array = new Uint8Array()
  let counter = 0
  return (count) => {
    while (unread.length < count)
      unread = concatBytes(unread, expand(sha256, seed, uintBE(counter++, 4), BLOCK_BYTES))
    const bytes = unread.subarray(0, count)
    unread = unread.subarray(count)
    return bytes
  }
}
