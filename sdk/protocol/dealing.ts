/**
 * A dealing: everything one dealer sends in an epoch, in one public body.
 *
 *   commitment[k] = a_k·G                     Feldman, exactly `threshold` points
 *   ephemeral     = r·B                       ristretto255, with a proof of knowledge of r (`ephemeral.ts`)
 *   constantProof = proof of knowledge of a_0 (first epoch only: stops a key that cancels others)
 *   shares[j]     = ChaCha20-Poly1305(key_j, f(x_j))
 *   key_j         = HKDF-SHA-256(r·EK_j; attemptId, dealer, recipient)
 *
 * One r for all recipients is safe because every key is bound to its recipient and each recipient's
 * key is independent under Diffie-Hellman; the proof of r stops a dealer from copying another's
 * ephemeral to make that dealer's recipients open it. Each key encrypts one message, so the nonce
 * is zero. The body is named by the SHA-256 of all its bytes, signature included.
 *
 * This file is the format and the symmetric part; checking a dealing against terms is
 * `kms/epoch/arithmetic/check-dealings.ts`.
 * @module
 */
import { chacha20poly1305 } from '@noble/ciphers/chacha.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, fromUintBE, toHex, utf8ToBytes } from '../bytes.ts'
import type { Address, Hash32, OperatorInfo } from '../chain/types.ts'
import { G2_BYTES } from '../crypto/bls.ts'
import type { Group, Point } from '../crypto/group.ts'
import { EigenxError } from '../errors.ts'
import { MAX_MEMBERS, message } from './codec.ts'
import { addressWord, hashWord, isSignedBy, typedStatement } from './digest.ts'
import * as field from './fields.ts'
import { PROOF_BYTES, RISTRETTO_BYTES } from './ristretto.ts'
import type { Domain } from './types.ts'

/** 32-byte share and 16-byte tag. */
export const SEALED_SHARE_BYTES = 48
export const MAX_DEALING_BYTES = 16_384

export type Dealing = {
  attemptId: Hash32
  dealer: Address
  commitment: readonly Uint8Array[]
  ephemeral: Uint8Array
  possession: Uint8Array
  /** 64 bytes in the first epoch, empty otherwise. */
  constantProof: Uint8Array
  /** In the order of the terms' members. */
  shares: readonly Uint8Array[]
  signature: Uint8Array
}

const unsignedFields: field.Fields<Omit<Dealing, 'signature'>> = {
  attemptId: field.hash,
  dealer: field.address,
  commitment: field.list(MAX_MEMBERS, field.bytes(G2_BYTES)),
  ephemeral: field.bytes(RISTRETTO_BYTES),
  possession: field.bytes(PROOF_BYTES),
  constantProof: field.counted(PROOF_BYTES),
  shares: field.list(MAX_MEMBERS, field.bytes(SEALED_SHARE_BYTES)),
}

const refuse = (reason: string) =>
  new EigenxError('DEALING_INVALID', `The dealing breaks the protocol: ${reason}.`, {
    dealer: 'unknown',
    reason,
  })
const dealingMessage = message<Dealing>('dealing', refuse, {
  ...unsignedFields,
  signature: field.signature,
})
/**
 * `parseDealing` checks the format only, and validates no curve point. It throws DEALING_INVALID.
 */
export const { encode: encodeDealing, parse: parseDealing } = dealingMessage

/** The id of a body: SHA-256 of its bytes. */
export function blobHash(bytes: Uint8Array): Hash32 {
  return toHex(sha256(bytes))
}

/** What the dealer signs. */
export function dealingStatement(domain: Domain, dealing: Omit<Dealing, 'signature'>): Uint8Array {
  return typedStatement(domain, 'Dealing', [
    hashWord(dealing.attemptId),
    addressWord(dealing.dealer),
    sha256(field.record(unsignedFields).write(dealing)),
  ])
}

export function isDealingOf(domain: Domain, operator: OperatorInfo, dealing: Dealing): boolean {
  return (
    dealing.dealer === operator.address.toLowerCase() &&
    isSignedBy(operator, dealingStatement(domain, dealing), dealing.signature)
  )
}

/** What both proofs of a dealing are bound to. */
export function dealingContext(attemptId: Hash32, dealer: Address): Uint8Array {
  return concatBytes(field.hash.write(attemptId), field.address.write(dealer))
}

export type ShareRoute = { attemptId: Hash32; dealer: Address; recipient: Address }
/** What the key of a share is bound to, and the proof in a complaint about it. */
export const SHARE_ROUTE: field.Field<ShareRoute> = field.record({
  attemptId: field.hash,
  dealer: field.address,
  recipient: field.address,
})

/** @param shared - r·EK_recipient. */
export function sealShare(
  { serializeScalar }: Group,
  shared: Uint8Array,
  route: ShareRoute,
  share: bigint,
): Uint8Array {
  return chacha20poly1305(shareKey(shared, route), ZERO_NONCE).encrypt(serializeScalar(share))
}

/**
 * @returns The share, not yet compared with any commitment; `undefined` when it does not open to a
 * scalar.
 */
export function openShare(
  { parseScalar }: Group,
  shared: Uint8Array,
  route: ShareRoute,
  sealed: Uint8Array,
): bigint | undefined {
  try {
    return parseScalar(chacha20poly1305(shareKey(shared, route), ZERO_NONCE).decrypt(sealed))
  } catch {
    return undefined
  }
}

const ZERO_NONCE = new Uint8Array(12)

function shareKey(shared: Uint8Array, route: ShareRoute): Uint8Array {
  const info = SHARE_ROUTE.write(route)
  return hkdf(sha256, shared, utf8ToBytes('eigenx-tee/share-key/v1'), info, 32)
}

/** Schnorr proof of knowledge of a_0 in a_0·G: c || s, 32 bytes each, big-endian. */
export function proveConstant(
  group: Group,
  constant: bigint,
  context: Uint8Array,
  nonce: bigint,
): Uint8Array {
  const { Fn, publicShareOf, serializeScalar } = group
  const c = constantChallenge(group, context, publicShareOf(constant), publicShareOf(nonce))
  return concatBytes(serializeScalar(c), serializeScalar(Fn.create(nonce + c * constant)))
}

export function verifyConstant(
  group: Group,
  point: Point,
  context: Uint8Array,
  proof: Uint8Array,
): boolean {
  const { Fn, generator, msm, isInfinity, serializePoint } = group
  const c = fromUintBE(proof.subarray(0, 32))
  const s = fromUintBE(proof.subarray(32))
  if (proof.length !== PROOF_BYTES || s >= Fn.ORDER) return false
  const commitment = msm([generator, point], [s, Fn.neg(c)])
  // At infinity the proof would say nothing; an honest nonce is never zero.
  if (isInfinity(commitment)) return false
  return c === constantChallenge(group, context, serializePoint(point), serializePoint(commitment))
}

function constantChallenge(
  { Fn }: Group,
  context: Uint8Array,
  point: Uint8Array,
  commitment: Uint8Array,
): bigint {
  const label = utf8ToBytes('eigenx-tee/constant/v1')
  const seed = sha256(concatBytes(label, context, point, commitment))
  // 48 bytes reduced mod r: uniform up to 2^-129.
  const wide = hkdf(sha256, seed, label, new Uint8Array(0), 48)
  const c = Fn.create(fromUintBE(wide))
  return c === 0n ? 1n : c
}
