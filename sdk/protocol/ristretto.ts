/**
 * The prime-order group that encrypts shares: ristretto255 (RFC 9496), keys, Diffie-Hellman values,
 * and the two non-interactive proofs (Fiat-Shamir over SHA-512) that make a dealing sound and a
 * complaint transferable.
 *
 * - Schnorr: knowledge of x with X = x·B.
 * - Chaum-Pedersen (DLEQ): the same x in X = x·B and Y = x·P.
 *
 * A proof is c || s, 32 bytes each, little-endian and reduced. The context names what the proof is
 * for, so it cannot be replayed elsewhere.
 * @module
 */
import { ristretto255 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE } from '@noble/curves/utils.js'
import { sha512 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, frame, utf8ToBytes } from '../bytes.ts'
import type { Rng } from '../crypto/bls.ts'
import { LruMap } from '../lru.ts'

const { Point } = ristretto255
const { Fn } = Point
type Point = InstanceType<typeof Point>
// The library's default precomputation costs most processes more time than it saves.
Point.BASE.precompute(3)

export const RISTRETTO_BYTES = 32
export const PROOF_BYTES = 64

/** Reduces 64 uniform bytes to a scalar; zero (probability 2^-252) becomes one. */
function scalarFromWide(bytes: Uint8Array): bigint {
  const value = bytesToNumberLE(bytes) % Fn.ORDER
  return value === 0n ? 1n : value
}

/** A fresh secret scalar. */
export function randomRistrettoScalar(rng: Rng): bigint {
  return scalarFromWide(rng(64))
}

export function serializeRistrettoScalar(scalar: bigint): Uint8Array {
  return Fn.toBytes(scalar)
}

/** @returns The scalar in 1..l-1, or `undefined`. */
export function parseRistrettoScalar(bytes: Uint8Array): bigint | undefined {
  const value = bytesToNumberLE(bytes)
  return bytes.length === 32 && Fn.isValidNot0(value) ? value : undefined
}

/** Whether the bytes are a canonical point other than the identity. */
export function isRistrettoPoint(bytes: Uint8Array): boolean {
  return parsePoint(bytes) !== undefined
}

/** secret·B, 32 bytes. */
export function ristrettoPublicKey(secret: bigint): Uint8Array {
  return Point.BASE.multiply(secret).toBytes()
}

/** secret·P, 32 bytes; `undefined` when P is not a point. */
export function diffieHellman(secret: bigint, point: Uint8Array): Uint8Array | undefined {
  return parsePoint(point)?.multiply(secret).toBytes()
}

/** @param nonce - Secret, never used for another statement. */
export function proveKnowledge(secret: bigint, context: Uint8Array, nonce: bigint): Uint8Array {
  const statement = ristrettoPublicKey(secret)
  const commitment = ristrettoPublicKey(nonce)
  return encodeProof(secret, nonce, challenge('knowledge', context, [statement, commitment]))
}

/** @param nonce - If given, the proof's nonce must be the secret of `point` times `factor`. */
export function verifyKnowledge(
  publicKey: Uint8Array,
  context: Uint8Array,
  proof: Uint8Array,
  nonce?: { point: Uint8Array; factor: bigint },
): boolean {
  const key = parsePoint(publicKey)
  const parts = parseProof(proof)
  if (key === undefined || parts === undefined) return false
  const commitment = recommit(Point.BASE, key, parts)
  if (nonce && !parsePoint(nonce.point)?.multiplyUnsafe(nonce.factor).equals(commitment))
    return false
  return parts.c === challenge('knowledge', context, [publicKey, commitment.toBytes()])
}

export function multiplyRistrettoScalars(a: bigint, b: bigint): bigint {
  return Fn.mul(a, b)
}

/** The first scalar from `start` on whose public key is accepted. A step costs one addition. */
export function findRistrettoScalar(
  start: bigint,
  accepts: (publicKey: Uint8Array) => boolean,
): bigint {
  let secret = start
  for (let key = Point.BASE.multiply(start); !accepts(key.toBytes()); key = key.add(Point.BASE))
    secret = Fn.add(secret, 1n)
  return secret
}

/** Proves that `shared` = secret·point and the public key = secret·B. @param nonce - As above. */
export function proveSameSecret(
  input: { secret: bigint; point: Uint8Array; shared: Uint8Array; context: Uint8Array },
  nonce: bigint,
): Uint8Array {
  const { secret, point, shared, context } = input
  const onPoint = diffieHellman(nonce, point)
  if (onPoint === undefined) throw new RangeError('the point must be valid')
  const c = challenge('same-secret', context, [
    ristrettoPublicKey(secret),
    point,
    shared,
    ristrettoPublicKey(nonce),
    onPoint,
  ])
  return encodeProof(secret, nonce, c)
}

export function verifySameSecret(
  input: { publicKey: Uint8Array; point: Uint8Array; shared: Uint8Array; context: Uint8Array },
  proof: Uint8Array,
): boolean {
  const key = parsePoint(input.publicKey)
  const point = parsePoint(input.point)
  const shared = parsePoint(input.shared)
  const parts = parseProof(proof)
  if (key === undefined || point === undefined || shared === undefined || parts === undefined)
    return false
  const c = challenge('same-secret', input.context, [
    input.publicKey,
    input.point,
    input.shared,
    recommit(Point.BASE, key, parts).toBytes(),
    recommit(point, shared, parts).toBytes(),
  ])
  return parts.c === c
}

function encodeProof(secret: bigint, nonce: bigint, c: bigint): Uint8Array {
  return concatBytes(Fn.toBytes(c), Fn.toBytes(Fn.add(nonce, Fn.mul(c, secret))))
}

/** s·base - c·image: public values, so variable time is fine. */
function recommit(base: Point, image: Point, { c, s }: { c: bigint; s: bigint }): Point {
  return base.multiplyUnsafe(s).add(image.multiplyUnsafe(Fn.neg(c)))
}

function challenge(kind: string, context: Uint8Array, points: readonly Uint8Array[]): bigint {
  const label = utf8ToBytes(`eigenx-tee/${kind}/v1`)
  return scalarFromWide(sha512(frame([label, context, ...points], 4)))
}

function parseProof(proof: Uint8Array): { c: bigint; s: bigint } | undefined {
  const c = parseRistrettoScalar(proof.subarray(0, 32))
  const s = bytesToNumberLE(proof.subarray(32))
  return proof.length === PROOF_BYTES && c !== undefined && Fn.isValid(s) ? { c, s } : undefined
}

function parsePoint(bytes: Uint8Array): Point | undefined {
  const name = bytesToHex(bytes)
  const known = points.get(name)
  if (known !== undefined) return known
  try {
    // RFC 9496 has one encoding for a point, and refuses all others.
    const point = Point.fromBytes(bytes)
    if (point.is0()) return undefined
    points.set(name, point)
    return point
  } catch {
    return undefined
  }
}

/**
 * Caches parsed points: a node sees each key and ephemeral several times per epoch. All are public.
 */
const MAX_POINTS = 256
const points = new LruMap<string, Point>(MAX_POINTS)
