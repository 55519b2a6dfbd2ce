/**
 * A dealing's ephemeral key R = r·B, and the proof of knowledge of r.
 *
 * A complaint publishes a Diffie-Hellman value, which opens every ciphertext that was made with R
 * for that recipient. So the proof must cover the ciphertexts and the commitment. Otherwise the holder
 * of a dealer's signing key could change them, sign again, and open the genuine ciphertexts with
 * the complaints.
 *
 * Operators of version 0.3 verify a Schnorr proof over the attempt and the dealer, and accept no
 * further field. The binding is therefore in that proof's nonce, which is h·e: h is a hash of the
 * rest of the dealing, and e is the dealer's encryption private key. The response s = h·e + c·r is
 * then also a Schnorr signature of the dealing under e, in which r is the one-time secret. So r must
 * never be used for a second dealing, and whoever has e can compute r.
 *
 * A changed dealing would look like one of version 0.3, whose nonce is random. So a dealer *marks* R,
 * the one value that an attacker must keep, and a marked R is valid only with a binding proof. One
 * in 32 dealings of version 0.3 is marked by chance, and is left out of its attempt.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { frame, fromUintBE, utf8ToBytes } from '../bytes.ts'
import type { Address } from '../chain/types.ts'
import type { Rng } from '../crypto/scalars.ts'
import { type Dealing, dealingContext } from './dealing.ts'
import {
  findRistrettoScalar,
  multiplyRistrettoScalars,
  proveKnowledge,
  randomRistrettoScalar,
  verifyKnowledge,
} from './ristretto.ts'
import { isAbsent } from './terms.ts'
import type { Terms } from './types.ts'

/** Everything of a dealing that the proof covers. */
export type DealingContent = Omit<Dealing, 'possession' | 'signature'>

/** Five bits of the first byte. Its lowest bit is zero in every encoding. */
const MARK_BITS = 0b0011_1110

export function isMarked(ephemeral: Uint8Array): boolean {
  return ((ephemeral[0] ?? 0) & MARK_BITS) === 0
}

export function markedEphemeralSecret(rng: Rng): bigint {
  return findRistrettoScalar(randomRistrettoScalar(rng), isMarked)
}

/** h, of 128 bits: an attacker needs a second preimage, and a short scalar verifies faster. */
export function bindingFactor(content: DealingContent): bigint {
  const { attemptId, dealer, commitment, ephemeral, constantProof, shares } = content
  const parts = [
    utf8ToBytes('eigenx-tee/dealing-binding/v1'),
    dealingContext(attemptId, dealer),
    frame(commitment, 4),
    ephemeral,
    constantProof,
    frame(shares, 4),
  ]
  return fromUintBE(sha256(frame(parts, 4)).subarray(0, 16)) + 1n
}

/** The dealer's encryption key: that of the terms, or of their predecessor if the dealer leaves. */
export function dealerKeyOf(
  dealer: Address,
  terms: Pick<Terms, 'members'>,
  previous: Pick<Terms, 'members'> | undefined,
): Uint8Array | undefined {
  return [...terms.members, ...(previous?.members ?? [])].find(
    (member) => member.address === dealer && !isAbsent(member),
  )?.encryptionKey
}

/** @param secrets - Of the ephemeral key, and of the key from {@link dealerKeyOf}. */
export function proveEphemeral(
  content: DealingContent,
  secrets: { ephemeral: bigint; dealerKey: bigint },
): Uint8Array {
  const nonce = multiplyRistrettoScalars(bindingFactor(content), secrets.dealerKey)
  return proveKnowledge(secrets.ephemeral, dealingContext(content.attemptId, content.dealer), nonce)
}

/** Whether a recipient may publish its Diffie-Hellman value for this dealing. */
export function verifyEphemeral(dealing: Dealing, dealerKey: Uint8Array | undefined): boolean {
  const { attemptId, dealer, ephemeral, possession } = dealing
  const context = dealingContext(attemptId, dealer)
  if (!isMarked(ephemeral)) return verifyKnowledge(ephemeral, context, possession)
  if (dealerKey === undefined) return false
  const nonce = { point: dealerKey, factor: bindingFactor(dealing) }
  return verifyKnowledge(ephemeral, context, possession, nonce)
}
