/** A secp256k1 key that operators share, made by a dealer of the test. */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { fromUintBE, parseHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'

const { Point } = secp256k1
const { Fn } = Point

/** @param seed - Another seed gives other shares of the same key, as a reshare does. */
export function shareAmong(n: number, secret: bigint, seed = 7) {
  const threshold = thresholdOf(n)
  const polynomial = [secret, ...Array.from({ length: threshold - 1 }, (_, i) => BigInt(i + seed))]
  const operators = Array.from(
    { length: n },
    (_, i): Address => `0x${(i + 1).toString(16).padStart(2, '0').repeat(20)}`,
  )
  const shares = operators.map((operator) => {
    const x = fromUintBE(keccak_256(parseHex(operator) ?? new Uint8Array())) % Fn.ORDER
    return polynomial.reduceRight((sum, coefficient) => Fn.add(Fn.mul(sum, x), coefficient), 0n)
  })
  const publicOf = (scalar: bigint) => Point.BASE.multiply(scalar).toBytes()
  return {
    threshold,
    operators,
    shares,
    publicShares: shares.map(publicOf),
    publicKey: publicOf(secret),
  }
}
