/**
 * Sums of points of secp256k1, and what rests on them: products with secret scalars, and ECDSA.
 *
 * @noble/curves computes them, in browsers too. A process of Node that has many to compute gives
 * them to a faster engine (`secp256k1-mcl.ts`). All rules stay those of @noble/curves: which bytes
 * are a point, a key or a signature, and when a signature is good.
 * @module
 */
import { mulAddUnsafe } from '@noble/curves/abstract/curve.js'
import { ecdsa } from '@noble/curves/abstract/weierstrass.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { equalBytes } from '../bytes.ts'
import type { EngineGroup } from './bls.ts'
import { scalarsOver } from './scalars.ts'

const { Point } = secp256k1
export type Secp256k1Point = InstanceType<typeof Point>
const COMPRESSED_BYTES = 33
const { randomScalar } = scalarsOver(Point.Fn)

let engine: EngineGroup | undefined
let verifier: Pick<typeof secp256k1, 'verify' | 'Signature'> = secp256k1

/** From here on `next` computes in this process; without one @noble/curves does. */
export function setSecp256k1Engine(next: EngineGroup | undefined): void {
  engine = next
  verifier = next === undefined ? secp256k1 : ecdsa(summingPoint(), sha256)
}

/** The points of @noble/curves, whose ECDSA has one costly step: a·G + b·K. */
function summingPoint(): typeof Point {
  const mulAddUnsafe = (a: bigint, key: Secp256k1Point, b: bigint) =>
    sumPoints([Point.BASE, key], [a, b])
  const BASE = Object.create(Point.BASE, { mulAddUnsafe: { value: mulAddUnsafe } })
  return Object.defineProperty(class extends Point {}, 'BASE', { value: BASE })
}

/** @param bytes - 33, compressed. @throws Error for any others, as `Point.fromBytes` does. */
export function parseCompressed(bytes: Uint8Array): Secp256k1Point {
  if (bytes.length !== COMPRESSED_BYTES) throw new RangeError('a compressed point has 33 bytes')
  const [x = 0n, y = 0n] = engine?.parse(bytes) ?? []
  const point = Point.fromAffine({ x, y })
  // An engine only finds the root: what has another encoding than this is for @noble/curves.
  return !point.is0() && equalBytes(point.toBytes(), bytes) ? point : Point.fromBytes(bytes)
}

/** Σ scalars[i]·points[i]. Variable time: public values, or those of the authorised reader. */
export function sumPoints(
  points: readonly Secp256k1Point[],
  scalars: readonly bigint[],
): Secp256k1Point {
  if (engine === undefined) return mulAddUnsafe(Point, [...points], [...scalars])
  const coordinates = points.map((point) => {
    const { x, y } = point.toAffine()
    return [x, y]
  })
  const [x = 0n, y = 0n] = engine.sum(coordinates, scalars)
  return Point.fromAffine({ x, y })
}

/**
 * scalar·point for a secret scalar. An engine gets two random numbers that add up to the scalar:
 * its average timing is the same for every scalar.
 */
export function multiplySecretly(point: Secp256k1Point, scalar: bigint): Secp256k1Point {
  if (engine === undefined) return point.multiply(scalar)
  const part = randomScalar()
  return sumPoints([point, point], [part, Point.Fn.sub(scalar, part)])
}

/**
 * @param signature - r || s. Low s only, so that there is one signature for a message and a nonce.
 * @param publicKey - As SEC 1 encodes it. Any other bytes have signed nothing.
 */
export function isEcdsaSignature(
  signature: Uint8Array,
  hash: Uint8Array,
  publicKey: Uint8Array,
): boolean {
  try {
    return verifier.verify(signature, hash, publicKey, { prehash: false, lowS: true })
  } catch {
    return false
  }
}

/**
 * @param signature - r || s || v, with any s, and v of 0, 1, 27 or 28.
 * @returns The signer's uncompressed key; `undefined` for any other bytes.
 */
export function recoverEcdsaKey(signature: Uint8Array, hash: Uint8Array): Uint8Array | undefined {
  const v = signature[64] ?? -1
  if (signature.length !== 65 || ![0, 1, 27, 28].includes(v)) return undefined
  try {
    const parsed = verifier.Signature.fromBytes(signature.subarray(0, 64), 'compact')
    return parsed
      .addRecoveryBit(v % 27)
      .recoverPublicKey(hash)
      .toBytes(false)
  } catch {
    return undefined
  }
}
