/**
 * Decryption by operators that share a secp256k1 key sk, without the key ever being in one place.
 *
 * A ciphertext of ECIES names its ephemeral point K, and sk·K opens it. Operator j holds the value
 * share_j = f(x_j) of a polynomial of degree t - 1 with f(0) = sk. It returns the partial
 * decryption share_j·K, and any t of them give sk·K = Σ λ_j·(share_j·K).
 *
 * One proof covers all partials of a batch. It is that of Chaum and Pedersen ("Wallet databases
 * with observers", CRYPTO 1992) that PK_j and the partials have the same logarithm, over a random
 * sum of the batch as in RFC 9497, section 2.2. It shows nothing else. Only points and the public
 * share enter the challenge. They determine the correct partials, so a proof that is replayed for
 * another request cannot make a wrong partial pass.
 * @module
 */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import { randomBytes } from '@noble/hashes/utils.js'
import { concatBytes, frame, fromUintBE, uintBE, utf8ToBytes } from '../bytes.ts'
import type { Address } from '../chain/types.ts'
import { EigenxError, unlessRefused } from '../errors.ts'
import { SEC1_BYTES, secp256k1Group } from './secp256k1.ts'
import { multiplySecretly, parseCompressed, sumPoints as sum } from './secp256k1-sums.ts'
import { sharingOver } from './shamir.ts'

const { Point } = secp256k1
const { Fn } = Point
const { lagrangeAtZero } = sharingOver(secp256k1Group)
type Point = InstanceType<typeof Point>

export const POINT_BYTES = SEC1_BYTES
export const PROOF_BYTES = 64
/** Of a weight in the sum: a wrong batch passes with probability 2^-128. */
const WEIGHT_BYTES = 16

export type Delegated = {
  /** share·K for each K, in their order: 33 bytes each. Secret: only for the authorised reader. */
  partials: readonly Uint8Array[]
  /** Challenge and response, 32 bytes each. */
  proof: Uint8Array
}

/** Compressed, 33 bytes, never infinity. The curve has no small subgroups. @throws POINT_INVALID */
export function parseDelegationPoint(bytes: Uint8Array): Point {
  try {
    return parseCompressed(bytes)
  } catch {
    // Reported below, with one error for every kind of malformed input.
  }
  throw new EigenxError('POINT_INVALID', 'not a compressed point of secp256k1', {
    reason: 'encoding',
  })
}

/**
 * @param points - K of each ciphertext.
 * @param publicShare - Of this share. Passing it saves a tenth of the work.
 * @throws POINT_INVALID
 */
export function delegate(
  share: bigint,
  points: readonly Uint8Array[],
  publicShare?: Uint8Array,
): Delegated {
  const partials = points.map((point) => delegatePoint(share, point))
  return { partials, proof: proveDelegated(share, points, partials, publicShare) }
}

/** One of the partials: a server does other work between them. @throws POINT_INVALID */
export function delegatePoint(share: bigint, point: Uint8Array): Uint8Array {
  return multiplySecretly(parseDelegationPoint(point), share).toBytes()
}

/** @returns The proof of `Delegated`. @throws POINT_INVALID */
export function proveDelegated(
  share: bigint,
  points: readonly Uint8Array[],
  partials: readonly Uint8Array[],
  publicShare: Uint8Array = Point.BASE.multiply(share).toBytes(),
): Uint8Array {
  const bases = points.map(parseDelegationPoint)
  const seed = seedOf(publicShare, points, partials)
  const nonce = scalarOf('nonce', [Fn.toBytes(share), seed, randomBytes(32)])
  const base = sum(bases, weightsOf(seed, bases.length))
  const commitments = [Point.BASE.multiply(nonce), multiplySecretly(base, nonce)].map((point) =>
    point.toBytes(),
  )
  const challenge = scalarOf('challenge', [seed, ...commitments])
  const response = Fn.add(nonce, Fn.mul(challenge, share))
  return concatBytes(Fn.toBytes(challenge), Fn.toBytes(response))
}

/**
 * Whether the holder of this public share computed these partials. Malformed input gives `false`.
 */
export function verifyDelegated(
  publicShare: Uint8Array,
  points: readonly Uint8Array[],
  { partials, proof }: Delegated,
): boolean {
  if (proof.length !== PROOF_BYTES || partials.length !== points.length) return false
  const [challenge, response] = [proof.subarray(0, 32), proof.subarray(32)].map(fromUintBE)
  if (challenge === undefined || response === undefined) return false
  if (!Fn.isValidNot0(challenge) || !Fn.isValidNot0(response)) return false
  const verify = () => {
    const key = parseDelegationPoint(publicShare)
    const [bases, images] = [points, partials].map((list) => list.map(parseDelegationPoint))
    const seed = seedOf(publicShare, points, partials)
    const weights = weightsOf(seed, points.length)
    const commitments = [
      [Point.BASE, key],
      [sum(bases ?? [], weights), sum(images ?? [], weights)],
    ].map((pair) => sum(pair, [response, Fn.neg(challenge)]))
    return (
      commitments.every((point) => !point.is0()) &&
      challenge === scalarOf('challenge', [seed, ...commitments.map((point) => point.toBytes())])
    )
  }
  return unlessRefused(verify, 'POINT_INVALID') ?? false
}

export type DelegatedPartial = { operator: Address; partial: Uint8Array }

/**
 * Combines t or more partials for one K into sk·K, 33 bytes. The caller must verify them: a wrong
 * partial gives another point, undetected.
 * @throws POINT_INVALID, SHARE_INVALID if an operator appears twice
 */
export function combineDelegated(results: readonly DelegatedPartial[]): Uint8Array {
  const weights = lagrangeAtZero(results.map(({ operator }) => secp256k1Group.operatorX(operator)))
  const points = results.map(({ partial }) => parseDelegationPoint(partial))
  const combined = sum(points, weights)
  if (!combined.is0()) return combined.toBytes()
  throw new EigenxError('POINT_INVALID', 'the partial decryptions cancel each other out', {
    reason: 'infinity',
  })
}

function seedOf(publicShare: Uint8Array, points: readonly Uint8Array[], partials: typeof points) {
  const label = utf8ToBytes('eigenx-tee/delegation/v1')
  return sha256(frame([label, publicShare, ...points, ...partials]))
}

/** The first weight may be fixed: errors cancel out only by the luck of another one. */
function weightsOf(seed: Uint8Array, count: number): bigint[] {
  return Array.from({ length: count }, (_, i) =>
    i === 0
      ? 1n
      : fromUintBE(sha256(concatBytes(seed, uintBE(i, 4))).subarray(0, WEIGHT_BYTES)) + 1n,
  )
}

/** Uniform in 1..n-1 up to 2^-256. */
function scalarOf(kind: string, fields: readonly Uint8Array[]): bigint {
  const wide = fromUintBE(sha512(frame([utf8ToBytes(`eigenx-tee/${kind}/v1`), ...fields])))
  return (wide % (Fn.ORDER - 1n)) + 1n
}
