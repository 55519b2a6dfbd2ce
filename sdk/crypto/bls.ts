/**
 * BLS12-381: the only file that touches curve points, so that another engine can take its place.
 *
 * Points go in and out as compressed bytes (ZCash flags, 48 and 96 bytes); inside the package they
 * are opaque. Parsing is strict: exact length, compressed, canonical, on the curve, in the
 * subgroup, never infinity. Hashing is RFC 9380, suite `BLS12381G1_XMD:SHA-256_SSWU_RO_`, under the
 * DST below.
 *
 * Secret scalars only ever go through `multiply`, whose sequence of point operations does not
 * depend on the scalar; multi-scalar multiplications and pairings here are for public values.
 * JavaScript's integers promise no constant time below that.
 *
 * @noble/curves holds the points and computes with them, in browsers too. A process of Node that
 * has much to compute gives the costly operations to a faster {@link CurveEngine}.
 * @module
 */

import { mulAddUnsafe, pippenger } from '@noble/curves/abstract/curve.js'
import type { BigintTwelve } from '@noble/curves/abstract/tower.js'
import { bls12_381 } from '@noble/curves/bls12-381.js'
import { bytesToHex, concatBytes, equalBytes, uintBE, utf8ToBytes } from '../bytes.ts'
import { LruMap } from '../lru.ts'
import { nameToBytes } from '../names.ts'
import { isGeneration } from './generation.ts'
import { pointInvalid } from './invalid.ts'
import { coordinatesOver, scalarsOver } from './scalars.ts'

export type { Rng } from './scalars.ts'

const { Fp, Fp12, Fr } = bls12_381.fields
const NobleG1 = bls12_381.G1.Point
const NobleG2 = bls12_381.G2.Point
type NobleG1 = InstanceType<typeof NobleG1>
type NobleG2 = InstanceType<typeof NobleG2>
type Lines = ReturnType<typeof bls12_381.utils.calcPairingPrecomputes>

declare const group: unique symbol
/** A point of the order-r subgroup of E(Fp). */
export type G1Point = { readonly [group]: 'G1' }
/** A point of the order-r subgroup of the twist. */
export type G2Point = { readonly [group]: 'G2' }
/** An element of the target group. */
export type GtElement = { readonly [group]: 'GT' }

/** Affine coordinates: (x, y) in G1, (x.c0, x.c1, y.c0, y.c1) in G2. Infinity has zeros only. */
export type Coordinates = readonly bigint[]

/** What an engine computes in one group. */
export interface EngineGroup {
  /** scalar·point, in a time that does not depend on the scalar. */
  multiply(point: Coordinates, scalar: bigint): Coordinates
  /** Σ scalars[i]·points[i]. Variable time: public values only. */
  sum(points: readonly Coordinates[], scalars: readonly bigint[]): Coordinates
  /** The point of the subgroup that `bytes` encode, or `undefined`. */
  parse(bytes: Uint8Array): Coordinates | undefined
}

export interface CurveEngine {
  readonly G1: EngineGroup
  readonly G2: EngineGroup
  /** RFC 9380, suite `BLS12381G1_XMD:SHA-256_SSWU_RO_`. */
  hashToG1(message: Uint8Array, tag: Uint8Array): Coordinates
  /** Π e(g1_i, g2_i) as its twelve coordinates from C0.B0.A0 up. No point is infinity. */
  pairingProduct(pairs: readonly { g1: Coordinates; g2: Coordinates }[]): bigint[]
}

/** r, the order of G1, G2 and GT. */
export const CURVE_ORDER: bigint = Fr.ORDER
/** Numbers modulo r: secrets and shares. */
export const scalars = scalarsOver(Fr)
export const { parseScalar, randomScalar, serializeScalar } = scalars
export const operatorX = /* @__PURE__ */ coordinatesOver(Fr)
const { checkScalar } = scalars
export const G1_BYTES = 48
export const G2_BYTES = 96

const HASH_TO_G1_DST = 'BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_'
/** From generation 1 on. `/app/sign` signs any text, but only under the other DST. */
const GENERATION_DST = 'EIGENX-TEE-GENERATION-V1_BLS12381G1_XMD:SHA-256_SSWU_RO_'

// ZCash point flags, in the top bits of the first byte.
const COMPRESSED = 0x80
const INFINITY = 0x40
const LARGER_Y = 0x20

/** Up to this many points a shared doubling chain beats buckets (measured). */
const STRAUSS_LIMIT = 64

// The opaque types and the classes of @noble/curves are the same objects: these functions are the
// whole boundary.
const openG1 = (point: G1Point): NobleG1 => point as unknown as NobleG1
const openG2 = (point: G2Point): NobleG2 => point as unknown as NobleG2
const sealG1 = (point: NobleG1): G1Point => point as unknown as G1Point
const sealG2 = (point: NobleG2): G2Point => point as unknown as G2Point
type NobleGt = ReturnType<typeof bls12_381.pairing>
const openGt = (element: GtElement): NobleGt => element as unknown as NobleGt
const sealGt = (element: NobleGt): GtElement => element as unknown as GtElement

const coordinatesG1 = (point: G1Point): Coordinates => {
  const { x, y } = openG1(point).toAffine()
  return [x, y]
}
const coordinatesG2 = (point: G2Point): Coordinates => {
  const { x, y } = openG2(point).toAffine()
  return [x.c0, x.c1, y.c0, y.c1]
}
const pointG1 = ([x = 0n, y = 0n]: Coordinates): G1Point => sealG1(NobleG1.fromAffine({ x, y }))
const pointG2 = ([x0 = 0n, x1 = 0n, y0 = 0n, y1 = 0n]: Coordinates): G2Point =>
  sealG2(NobleG2.fromAffine({ x: { c0: x0, c1: x1 }, y: { c0: y0, c1: y1 } }))

export const G2_GENERATOR: G2Point = sealG2(NobleG2.BASE)

let engine: CurveEngine | undefined

/** From here on `next` computes in this process; without one @noble/curves does. */
export function setEngine(next: CurveEngine | undefined): void {
  engine = next
}

/** @throws POINT_INVALID */
export function parseG1(bytes: Uint8Array): G1Point {
  checkFlags(bytes, G1_BYTES)
  const coordinates = engine?.G1.parse(bytes)
  const point = coordinates ? pointG1(coordinates) : decode(() => sealG1(NobleG1.fromBytes(bytes)))
  return checkCanonical(point, serializeG1(point), bytes)
}

/** @throws POINT_INVALID */
export function parseG2(bytes: Uint8Array): G2Point {
  checkFlags(bytes, G2_BYTES)
  const coordinates = engine?.G2.parse(bytes)
  const point = coordinates ? pointG2(coordinates) : decode(() => sealG2(NobleG2.fromBytes(bytes)))
  return checkCanonical(point, serializeG2(point), bytes)
}

function checkFlags(bytes: Uint8Array, length: number): void {
  const flags = bytes[0] ?? 0
  if (bytes.length !== length || (flags & COMPRESSED) === 0)
    throw pointInvalid('encoding', `a point is sent compressed, in ${length} bytes`)
  if ((flags & INFINITY) !== 0) throw pointInvalid('infinity', 'the point at infinity is no key')
}

function decode<P>(parse: () => P): P {
  try {
    return parse()
  } catch (cause) {
    throw cause instanceof Error && cause.message.includes('subgroup')
      ? pointInvalid('subgroup', 'the point is outside the subgroup', cause)
      : pointInvalid('encoding', 'not a point of the curve', cause)
  }
}

/** An engine may reduce a coordinate >= p instead of refusing it: one point has one encoding. */
function checkCanonical<P>(point: P, encoding: Uint8Array, bytes: Uint8Array): P {
  if (equalBytes(encoding, bytes)) return point
  throw pointInvalid('encoding', 'the encoding of the point is not canonical')
}

/**
 * As {@link parseG2}, and caches the point. For the master public key and the public shares, which
 * are used repeatedly; never for points that an attacker chooses.
 * @throws POINT_INVALID
 */
export function parsePublicKeyG2(bytes: Uint8Array): G2Point {
  return cached(publicKeys, bytesToHex(bytes), () => parseG2(bytes))
}

/** Compressed, 48 bytes. @throws POINT_INVALID for infinity. */
export function serializeG1(point: G1Point): Uint8Array {
  return compress(coordinatesG1(point))
}

/** Compressed, 96 bytes. @throws POINT_INVALID for infinity. */
export function serializeG2(point: G2Point): Uint8Array {
  return compress(coordinatesG2(point))
}

/** The encoder of @noble/curves checks the subgroup, which costs half a multiplication. */
function compress(coordinates: Coordinates): Uint8Array {
  const highFirst = (part: Coordinates) => part.toReversed()
  const x = highFirst(coordinates.slice(0, coordinates.length / 2))
  const y = highFirst(coordinates.slice(coordinates.length / 2)).find((value) => value !== 0n)
  if (y === undefined) throw pointInvalid('infinity', 'the point at infinity is no key')
  const bytes = concatBytes(...x.map((value) => uintBE(value, G1_BYTES)))
  bytes[0] = (bytes[0] ?? 0) | COMPRESSED | (2n * y > Fp.ORDER ? LARGER_Y : 0)
  return bytes
}

export function isInfinityG1(point: G1Point): boolean {
  return openG1(point).is0()
}

export function isInfinityG2(point: G2Point): boolean {
  return openG2(point).is0()
}

export function equalG2(a: G2Point, b: G2Point): boolean {
  return openG2(a).equals(openG2(b))
}

export function addG2(a: G2Point, b: G2Point): G2Point {
  return sealG2(openG2(a).add(openG2(b)))
}

/**
 * H1 of the identity-based scheme. The message is the app id's UTF-8 text exactly as given: no
 * lower-casing, no address parsing, so `0xAB…` and `0xab…` are different identities.
 */
export function hashToG1(appId: string, generation = 0): G1Point {
  const message = identityBytes(appId, generation)
  const DST = generation === 0 ? HASH_TO_G1_DST : GENERATION_DST
  const hash = () =>
    engine
      ? pointG1(engine.hashToG1(message, utf8ToBytes(DST)))
      : sealG1(bls12_381.G1.hashToCurve(message, { DST }) as NobleG1)
  // Generation 0 has a prefix too, or a crafted app id could name another generation's entry.
  const name = `${generation}:${appId}`
  return appId.length > MAX_CACHED_ID_LENGTH ? hash() : cached(hashes, name, hash)
}

/** The app id in UTF-8; from generation 1 on, behind the generation as four big-endian bytes. */
export function identityBytes(appId: string, generation: number): Uint8Array {
  if (!isGeneration(generation)) throw new RangeError('a generation is an integer below 2^32')
  const id = nameToBytes('appId', appId)
  return generation === 0 ? id : concatBytes(uintBE(generation, 4), id)
}

/** scalar·point with the fixed sequence of operations; for secret scalars. @throws SHARE_INVALID */
export function multiplyG1(point: G1Point, scalar: bigint): G1Point {
  checkScalar(scalar)
  return engine
    ? pointG1(engine.G1.multiply(coordinatesG1(point), scalar))
    : sealG1(openG1(point).multiply(scalar))
}

/** scalar·G2 with the fixed sequence of operations; for secret scalars. @throws SHARE_INVALID */
export function multiplyG2Generator(scalar: bigint): G2Point {
  checkScalar(scalar)
  return engine
    ? pointG2(engine.G2.multiply(coordinatesG2(G2_GENERATOR), scalar))
    : sealG2(NobleG2.BASE.multiply(scalar))
}

/** Σ scalars[i]·points[i]. Variable time: public values only. */
export function g1Msm(points: readonly G1Point[], scalars: readonly bigint[]): G1Point {
  const reduced = scalars.map((scalar) => Fr.create(scalar))
  if (engine) return pointG1(engine.G1.sum(points.map(coordinatesG1), reduced))
  const sum = points.length <= STRAUSS_LIMIT ? mulAddUnsafe : pippenger
  return sealG1(sum(NobleG1, points.map(openG1), reduced))
}

/** Σ scalars[i]·points[i]. Variable time: public values only. */
export function g2Msm(points: readonly G2Point[], scalars: readonly bigint[]): G2Point {
  const reduced = scalars.map((scalar) => Fr.create(scalar))
  if (engine) return pointG2(engine.G2.sum(points.map(coordinatesG2), reduced))
  const sum = points.length <= STRAUSS_LIMIT ? mulAddUnsafe : pippenger
  return sealG2(sum(NobleG2, points.map(openG2), reduced))
}

export function negateG1(point: G1Point): G1Point {
  return sealG1(openG1(point).negate())
}

/** e(g1, g2). @throws POINT_INVALID for infinity: it would make the result a constant. */
export function pairing(g1: G1Point, g2: G2Point): GtElement {
  return sealGt(pairingProduct([{ g1, g2 }]))
}

/** Whether Π e(g1_i, g2_i) = 1. @throws POINT_INVALID for infinity. */
export function pairingProductIsOne(pairs: readonly { g1: G1Point; g2: G2Point }[]): boolean {
  return Fp12.eql(pairingProduct(pairs), Fp12.ONE)
}

function pairingProduct(pairs: readonly { g1: G1Point; g2: G2Point }[]): NobleGt {
  if (pairs.some(({ g1, g2 }) => isInfinityG1(g1) || isInfinityG2(g2)))
    throw pointInvalid('infinity', 'the point at infinity has no place in a pairing')
  if (engine) {
    const inputs = pairs.map(({ g1, g2 }) => ({ g1: coordinatesG1(g1), g2: coordinatesG2(g2) }))
    return Fp12.fromBigTwelve(engine.pairingProduct(inputs) as BigintTwelve)
  }
  const loops = pairs.map(({ g1, g2 }): [Lines, bigint, bigint] => {
    const { x, y } = openG1(g1).toAffine()
    return [linesOf(g2), x, y]
  })
  return Fp12.finalExponentiate(bls12_381.millerLoopBatch(loops))
}

/**
 * The Miller loop's line coefficients depend on the G2 side only; they live as long as the point.
 */
function linesOf(point: G2Point): Lines {
  const known = lines.get(point)
  if (known !== undefined) return known
  const computed = bls12_381.utils.calcPairingPrecomputes(openG2(point))
  lines.set(point, computed)
  return computed
}

/**
 * 576 bytes: the twelve Fp coordinates from C1.B2.A1 down to C0.B0.A0, each 48 bytes big-endian.
 * That is the order of gnark-crypto, the reverse of the tower order that the engine writes.
 */
export function serializeGt(element: GtElement): Uint8Array {
  const tower = Fp12.toBytes(openGt(element))
  return concatBytes(
    ...Array.from({ length: 12 }, (_, i) => tower.subarray(576 - 48 * (i + 1), 576 - 48 * i)),
  )
}

/** t = ceil(2n/3): any t shares reconstruct, fewer tell nothing. */
export function thresholdOf(operators: number): number {
  if (!Number.isSafeInteger(operators) || operators < 1)
    throw new RangeError('an operator set has at least one member')
  return Math.floor((2 * operators + 2) / 3)
}

/** share·H1(appId), 48 bytes: one operator's part of the app key. @throws SHARE_INVALID */
export function partialSign(share: bigint, appId: string, generation = 0): Uint8Array {
  return serializeG1(multiplyG1(hashToG1(appId, generation), share))
}

/** share·G2, 96 bytes. @throws SHARE_INVALID */
export function publicShareOf(share: bigint): Uint8Array {
  return serializeG2(multiplyG2Generator(share))
}

// These caches hold public values.
const CACHE_LIMIT = 256
const MAX_CACHED_ID_LENGTH = 255
const publicKeys = new LruMap<string, G2Point>(CACHE_LIMIT)
const hashes = new LruMap<string, G1Point>(CACHE_LIMIT)
const lines = new WeakMap<G2Point, Lines>()

function cached<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const known = cache.get(key)
  if (known !== undefined) return known
  const value = compute()
  cache.set(key, value)
  return value
}
