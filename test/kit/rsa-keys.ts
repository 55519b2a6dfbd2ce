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

const EXPONENT = 65537n

function* listPrimePairs(bits: number): Generator<[bigint, bigint], never> {
  const primes: bigint[] = []
  for (;;) {
    const p = generatePrimeSync(bits / 2, { bigint: true })
    // With its two highest bits set, every product has the full length.
    if (p >> BigInt(bits / 2 - 2) !== 3n || p % EXPONENT === 1n) continue
    for (const q of primes) yield [p, q]
    primes.push(p)
  }
}

const pairsByBits = new Map<number, ReturnType<typeof listPrimePairs>>()

export function createTestRsaKeys(bits = 2048): KeyPairKeyObjectResult {
  const pairs = pairsByBits.get(bits) ?? listPrimePairs(bits)
  pairsByBits.set(bits, pairs)
  const [p, q] = pairs.next().value
  const d = invert(EXPONENT, (p - 1n) * (q - 1n))
  const [dp, dq, qi] = [d % (p - 1n), d % (q - 1n), invert(q, p)]
  const fields = Object.entries({ n: p * q, e: EXPONENT, d, p, q, dp, dq, qi }).map(
    ([name, value]) => [name, Buffer.from(numberToVarBytesBE(value)).toString('base64url')],
  )
  const key = { kty: 'RSA', ...Object.fromEntries(fields) }
  const privateKey = createPrivateKey({ key, format: 'jwk' })
  return { privateKey, publicKey: createPublicKey(privateKey) }
}
