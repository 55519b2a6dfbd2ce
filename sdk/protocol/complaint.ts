/**
 * A complaint: a recipient's public proof that a dealing holds no valid share for it.
 *
 * The recipient publishes D = sk·R, the Diffie-Hellman value of this one dealing, with a proof that
 * D belongs to its encryption key. Anybody derives the share key from D, opens the ciphertext and
 * compares the share with the commitment: no response from the dealer is needed, and a false
 * complaint convicts nobody. The complaint includes the dealing, so verifying it needs no fetch and
 * is a pure function of the bytes and the epoch's terms.
 *
 * D reveals more than this one share. The proof of possession (`ephemeral.ts`) makes D a public
 * function of the Diffie-Hellman value of the dealer's and the recipient's encryption keys. So D
 * opens every share that these two members deal to each other, in any epoch, until one of them
 * replaces its key. A Byzantine dealer knows those shares already, and an honest recipient never
 * complains about an honest dealer.
 * @module
 */

import type { Address, Hash32 } from '../chain/types.ts'
import { groupOf } from '../crypto/group.ts'
import { sharingOver } from '../crypto/shamir.ts'
import { EigenxError, unlessRefused } from '../errors.ts'
import { message } from './codec.ts'
import {
  blobHash,
  type Dealing,
  MAX_DEALING_BYTES,
  openShare,
  parseDealing,
  SHARE_ROUTE,
} from './dealing.ts'
import * as field from './fields.ts'
import {
  diffieHellman,
  isRistrettoPoint,
  PROOF_BYTES,
  proveSameSecret,
  RISTRETTO_BYTES,
  verifySameSecret,
} from './ristretto.ts'
import { attemptIdOf } from './terms.ts'
import type { Domain, Terms } from './types.ts'

export type Complaint = {
  recipient: Address
  /** sk·R, 32 bytes. */
  shared: Uint8Array
  proof: Uint8Array
  /** The accused dealing's bytes. */
  dealing: Uint8Array
}

function complaintInvalid(reason: string): EigenxError<'COMPLAINT_INVALID'> {
  return new EigenxError('COMPLAINT_INVALID', `The complaint proves nothing: ${reason}.`, {
    reason,
  })
}

/**
 * @param nonce - A fresh secret ristretto scalar.
 * @returns `undefined` when the dealing's ephemeral is not a valid point: every recipient can see
 *   that without a complaint.
 */
export function makeComplaint(
  input: { recipient: Address; secret: bigint; dealing: Dealing; bytes: Uint8Array },
  nonce: bigint,
): Complaint | undefined {
  const { recipient, secret, dealing, bytes } = input
  const shared = diffieHellman(secret, dealing.ephemeral)
  if (shared === undefined) return undefined
  const context = SHARE_ROUTE.write({ ...dealing, recipient })
  const proof = proveSameSecret({ secret, point: dealing.ephemeral, shared, context }, nonce)
  return { recipient, shared, proof, dealing: bytes }
}

const complaintMessage = message<Complaint>('complaint', complaintInvalid, {
  recipient: field.address,
  shared: field.bytes(RISTRETTO_BYTES),
  proof: field.bytes(PROOF_BYTES),
  dealing: field.counted(MAX_DEALING_BYTES),
})
/** `parseComplaint` checks the format only. It throws COMPLAINT_INVALID. */
export const { encode: encodeComplaint, parse: parseComplaint } = complaintMessage

/**
 * Parses the accused dealing without verifying it.
 * @throws DEALING_INVALID
 */
export function accusedDealing({ dealing }: Complaint): { dealing: Dealing; hash: Hash32 } {
  return { dealing: parseDealing(dealing), hash: blobHash(dealing) }
}

/**
 * Returns if the complaint is justified: the dealing gives its recipient no share that matches the
 * commitment. The caller must check that the dealer signed the dealing, or that an output names it.
 * @throws COMPLAINT_INVALID if the complaint is false; DEALING_INVALID if its dealing is malformed.
 */
export function verifyComplaint(domain: Domain, terms: Terms, complaint: Complaint): void {
  const share = dealtShare(domain, terms, complaint)
  if (share === undefined) return
  if (matchesCommitment(domain, accusedDealing(complaint).dealing, share, complaint.recipient))
    throw complaintInvalid('the share is good')
}

/**
 * The cheap part of {@link verifyComplaint}: verifies that the complaint comes from the recipient,
 * and decrypts its share.
 * @returns The share; the complaint is justified unless it matches the commitment. `undefined` if
 *   the share does not decrypt, which justifies the complaint.
 * @throws COMPLAINT_INVALID, DEALING_INVALID
 */
export function dealtShare(domain: Domain, terms: Terms, complaint: Complaint): bigint | undefined {
  const { dealing } = accusedDealing(complaint)
  if (dealing.attemptId !== attemptIdOf(domain, terms)) throw complaintInvalid('another attempt')
  const index = terms.members.findIndex((member) => member.address === complaint.recipient)
  const member = terms.members[index]
  if (member === undefined) throw complaintInvalid('not from a member')
  if (!isRistrettoPoint(dealing.ephemeral)) return undefined
  const isProofValid = verifySameSecret(
    {
      publicKey: member.encryptionKey,
      point: dealing.ephemeral,
      shared: complaint.shared,
      context: SHARE_ROUTE.write({ ...dealing, recipient: complaint.recipient }),
    },
    complaint.proof,
  )
  if (!isProofValid) throw complaintInvalid('the Diffie-Hellman value is not proven')
  const sealed = dealing.shares[index]
  const { attemptId, dealer } = dealing
  const route = { attemptId, dealer, recipient: complaint.recipient }
  return sealed === undefined
    ? undefined
    : openShare(groupOf(domain), complaint.shared, route, sealed)
}

function matchesCommitment(
  domain: Domain,
  dealing: Dealing,
  share: bigint,
  recipient: Address,
): boolean {
  const group = groupOf(domain)
  // No share matches a commitment with an invalid point.
  const points = unlessRefused(() => dealing.commitment.map(group.parsePoint), 'POINT_INVALID')
  return (
    points !== undefined &&
    sharingOver(group).shareMatchesCommitment(share, group.operatorX(recipient), points)
  )
}
