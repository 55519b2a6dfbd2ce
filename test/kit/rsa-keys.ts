/**
 * RSA keys for tests that need many. Every key is a new pair from a growing list of primes, so 20 primes
 * give 190 keys. The keys differ, but they share factors and protect nothing.
 * @module
 */
import {
  createPrivateKey,
  createPublicKey,
  generatePrimeSync,
  type KeyPairKeyObjectResult,
} from 'node:crypto'
import { invert } from '@noble/curves/abstract/modular.js'
import { numberToVarBytesBE } from '@noble/curves/utils.js'
import stored from './rsa-primes.json' with { type: 'json' }

const EXPONENT = 65537n

/** By the key's length. Finding the stored primes would cost each worker seconds. */
const primesByBits = new Map(
  Object.entries(stored).map(([bits, primes]) => [Number(bits), primes.map(BigInt)]),
)

function findPrime(bits: number, index: number): bigint {
  const primes = primesByBits.get(bits) ?? []
  primesByBits.set(bits, primes)
  for (;;) {
    const known = primes[index]
    if (known !== undefined) return known
    const p = generatePrimeSync(bits / 2, { bigint: true })
    // With its two highest bits set, every product has the full length.
    if (p >> BigInt(bits / 2 - 2) === 3n && p % EXPONENT !== 1n) primes.push(p)
  }
}

/** `createTestRsaKeys` leaves this many numbers to the callers of `getTestRsaKeys`. */
const RESERVED_KEYS = 6
const nextByBits = new Map<number, number>()

/** @returns A key that this process has not yet used. */
export function createTestRsaKeys(bits = 2048): KeyPairKeyObjectResult {
  const number = nextByBits.get(bits) ?? RESERVED_KEYS
  nextByBits.set(bits, number + 1)
  return getTestRsaKeys(bits, number)
}

/** @param number - Counts the pairs of primes in the order (1, 0), (2, 0), (2, 1), (3, 0). */
export function getTestRsaKeys(bits: number, number: number): KeyPairKeyObjectResult {
  let [first, second] = [1, number]
  while (second >= first) second -= first++
  const [p, q] = [findPrime(bits, first), findPrime(bits, second)]
  const d = invert(EXPONENT, (p - 1n) * (q - 1n))
  const [dp, dq, qi] = [d % (p - 1n), d % (q - 1n), invert(q, p)]
  const fields = Object.entries({ n: p * q, e: EXPONENT, d, p, q, dp, dq, qi }).map(
    ([name, value]) => [name, Buffer.from(numberToVarBytesBE(value)).toString('base64url')],
  )
  const key = { kty: 'RSA', ...Object.fromEntries(fields) }
  const privateKey = createPrivateKey({ key, format: 'jwk' })
  return { privateKey, publicKey: createPublicKey(privateKey) }
}
