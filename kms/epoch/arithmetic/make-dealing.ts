/**
 * Creates a dealing, deterministically: every random value is derived from the epoch's dealer seed,
 * the attempt id and the share that is dealt. After a crash, the same input gives the same
 * polynomial, ephemeral key and proofs. The seed is stored before the first dealing is sent.
 *
 * A DKG (genesis) deals a fresh secret. A reshare deals the dealer's current share, so the master
 * key stays the same. As in Pedersen's DKG the commitments are public, so the last dealer can bias
 * the key's distribution by choosing among a few outcomes. That is accepted, as in other
 * deployments of this scheme: for discrete-log systems, including identity-based encryption, the
 * security loss is bounded by the number of outcomes tried, and the proof of knowledge of a_0
 * prevents rogue-key attacks.
 * @module
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, parseHex, uintBE, utf8ToBytes } from '../../../sdk/bytes.ts'
import { groupOf, type Point } from '../../../sdk/crypto/group.ts'
import type { Rng } from '../../../sdk/crypto/scalars.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import {
  type Dealing,
  dealingContext,
  proveConstant,
  SEALED_SHARE_BYTES,
  sealShare,
} from '../../../sdk/protocol/dealing.ts'
import { markedEphemeralSecret, proveEphemeral } from '../../../sdk/protocol/ephemeral.ts'
import { diffieHellman, ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { attemptIdOf, isAbsent, isGenesis } from '../../../sdk/protocol/terms.ts'
import type { Member } from '../../../sdk/protocol/types.ts'
import type { DealingPermit } from '../act/permit.ts'
import type { OpenedDealing } from './check-dealings.ts'

export const SEED_BYTES = 32

export type DealerSecrets = {
  /** The private key of the permit's `dealerKey`. */
  dealerKey: bigint
  /** {@link SEED_BYTES} secret bytes, one seed per epoch. */
  seed: Uint8Array
  /** The dealer's share of the output `terms.prev`, or its imported share. Absent in a DKG. */
  currentShare?: bigint
  /** Whether the share is imported, so that no output in the log has its public share. */
  imported?: boolean
}

/**
 * @param pause - Yields to the event loop between slices of a few milliseconds.
 * @returns The dealing to sign and send, and its opened form for the dealer itself.
 * @throws RangeError if a reshare has no share to deal, or a DKG has one.
 */
export async function makeDealing(
  permit: DealingPermit,
  secrets: DealerSecrets,
  pause: () => Promise<void>,
): Promise<{ unsigned: Omit<Dealing, 'signature'>; opened: OpenedDealing }> {
  const { domain, terms, dealer } = permit
  const { dealerKey, seed, currentShare, imported = false } = secrets
  if (seed.length !== SEED_BYTES) throw new RangeError('a dealer seed has 32 bytes')
  if (isGenesis(terms) !== (currentShare === undefined))
    throw new RangeError('a genesis deals a fresh secret, a reshare the current share')

  const group = groupOf(domain)
  const { multiplyGenerator, operatorX, randomScalar, serializePoint } = group
  const { evaluatePolynomial, randomPolynomial } = sharingOver(group)
  const attemptId = attemptIdOf(domain, terms)

  // Two shares dealt with the same randomness would reveal their difference, and two dealings with
  // the same ephemeral key would reveal that key. So the randomness depends on what is dealt.
  const dealtShare =
    currentShare === undefined ? new Uint8Array() : group.serializeScalar(currentShare)
  const material = concatBytes(seed, Uint8Array.of(Number(imported)), dealtShare)
  const rngFor = (label: string) => seedStream(material, attemptId, label)

  // The polynomial's constant term is the secret that is dealt.
  const constant = currentShare ?? randomScalar(rngFor('constant'))
  const polynomial = randomPolynomial(constant, terms.threshold - 1, rngFor('polynomial'))
  const ephemeral = markedEphemeralSecret(rngFor('ephemeral'))
  await pause()

  const context = dealingContext(attemptId, dealer)
  const sealedShareFor = (member: Member): Uint8Array => {
    // Shares are listed by position, so a member that gets none has zeros in its place.
    if (isAbsent(member)) return new Uint8Array(SEALED_SHARE_BYTES)
    const sharedSecret = diffieHellman(ephemeral, member.encryptionKey)
    // The terms were verified, but an invalid key must not prevent dealing to the other members.
    if (sharedSecret === undefined) return new Uint8Array(SEALED_SHARE_BYTES)
    const share = evaluatePolynomial(polynomial, operatorX(member.address))
    return sealShare(group, sharedSecret, { attemptId, dealer, recipient: member.address }, share)
  }

  // The Feldman commitment, against which each recipient verifies its share.
  const points: Point[] = []
  for (const coefficient of polynomial) {
    points.push(multiplyGenerator(coefficient))
    await pause()
  }

  const shares: Uint8Array[] = []
  for (const member of terms.members) {
    shares.push(sealedShareFor(member))
    await pause()
  }

  const isMember = terms.members.some(({ address }) => address === dealer)
  const ownShare = isMember ? evaluatePolynomial(polynomial, operatorX(dealer)) : undefined

  const content = {
    attemptId,
    dealer,
    commitment: points.map(serializePoint),
    ephemeral: ristrettoPublicKey(ephemeral),
    // No output in the log has the public share of a fresh or an imported secret, so the dealer
    // proves that it knows the secret.
    constantProof:
      isGenesis(terms) || imported
        ? proveConstant(group, constant, context, randomScalar(rngFor('constant-proof')))
        : new Uint8Array(0),
    shares,
  }
  const possession = proveEphemeral(content, { ephemeral, dealerKey })
  return { unsigned: { ...content, possession }, opened: { dealer, points, share: ownShare } }
}

/** Independent bytes per label and call, from HKDF-SHA-256. */
function seedStream(seed: Uint8Array, attemptId: `0x${string}`, label: string): Rng {
  let calls = 0
  const salt = parseHex(attemptId, 32)
  return (length) => {
    const info = concatBytes(utf8ToBytes(`eigenx-tee/deal/v1/${label}`), uintBE(calls++, 4))
    return hkdf(sha256, seed, salt, info, length)
  }
}
