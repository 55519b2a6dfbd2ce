/**
 * The configuration of an epoch and how operators come to share it (docs/explanation/protocol.md,
 * Epochs).
 *
 * Each operator announces its encryption key in a record signed with its registered key. Any member
 * may propose the terms of the next epoch in a signed Proposal: a final block, its operator set and
 * one key record of each member (the newest the proposer could get). A recipient checks the set
 * against its own chain view and every record's signature, then deals under that attempt id.
 *
 * Nothing has to be agreed beforehand: the attempt id hashes all of it, so two proposals are two
 * attempts, a dealing counts only in its own, and the log orders whatever gets certified. A
 * malicious proposer that names a member's old key record only excludes that member from one
 * attempt, and detectably: the member sees its own old key.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { frame, isZero, toHex, utf8ToBytes } from '../bytes.ts'
import type { Address, Hash32, OperatorInfo } from '../chain/types.ts'
import { invalidPeerMessage, isSorted, MAX_MEMBERS, MAX_OPERATORS, message } from './codec.ts'
import {
  addressWord,
  domainSeparator,
  hashWord,
  isSignedBy,
  numberWord,
  typedStatement,
} from './digest.ts'
import * as field from './fields.ts'
import { LEAVE_FIELDS } from './leave.ts'
import { isRistrettoPoint, RISTRETTO_BYTES } from './ristretto.ts'
import type { Domain, Member, Output, Terms } from './types.ts'

/**
 * Placeholder for a member that announced no encryption key. It has a public share in this epoch,
 * but receives no share until the next one. So an unreachable operator does not block the protocol.
 */
export const NO_ENCRYPTION_KEY: Uint8Array = new Uint8Array(32)

export function isAbsent(member: Pick<Member, 'encryptionKey'>): boolean {
  return isZero(member.encryptionKey)
}

/** The `prev` of a genesis. */
export const NO_OUTPUT: Hash32 = `0x${'00'.repeat(32)}`

export function isGenesis(terms: Pick<Terms, 'prev'>): boolean {
  return terms.prev === NO_OUTPUT
}

/**
 * The `prev` of the first epoch when the operators bring shares of an existing key: it names that
 * key, so operators that import different keys are in different attempts.
 * @param mpk - The key's master public key, 96 bytes.
 */
export function importRoot(mpk: Uint8Array): Hash32 {
  return toHex(sha256(frame([utf8ToBytes('eigenx-tee/import/v1'), mpk], 4)))
}

/**
 * Whether an output may be the first of a log: a fresh key, or the import of the key that it
 * carries.
 */
export function isOrigin(output: Pick<Output, 'prev' | 'mpk'>): boolean {
  return isGenesis(output) || output.prev === importRoot(output.mpk)
}

/** A member's announcement of its encryption key; the highest sequence number is the newest. */
export type EncryptionKeyRecord = {
  operator: Address
  /** ristretto255, 32 bytes. */
  encryptionKey: Uint8Array
  sequence: number
  signature: Uint8Array
}

/** Proposed terms with the records that prove each member's encryption key. */
export type Proposal = {
  terms: Terms
  /** One per member, in the members' order. */
  records: readonly { sequence: number; signature: Uint8Array }[]
  proposer: Address
  signature: Uint8Array
}

const encryptionKeyField = field.bytes(RISTRETTO_BYTES)
const refuse = invalidPeerMessage('announcement')

export function encryptionKeyStatement(
  domain: Domain,
  record: Omit<EncryptionKeyRecord, 'signature'>,
): Uint8Array {
  return typedStatement(domain, 'EncryptionKey', [
    addressWord(record.operator),
    encryptionKeyField.write(record.encryptionKey),
    numberWord(record.sequence),
  ])
}

const encryptionKeyMessage = message<EncryptionKeyRecord>('encryptionKey', refuse, {
  operator: field.address,
  encryptionKey: encryptionKeyField,
  sequence: field.u64,
  signature: field.signature,
})
/**
 * `parseEncryptionKey` checks the format only; see {@link isEncryptionKeyOf}. It throws
 * PEER_UNAUTHENTICATED.
 */
export const { encode: encodeEncryptionKey, parse: parseEncryptionKey } = encryptionKeyMessage

/**
 * Whether the record is this operator's, and names a key to which shares can be dealt. Proposers
 * and verifiers apply this same check.
 */
export function isEncryptionKeyOf(
  domain: Domain,
  operator: OperatorInfo,
  record: EncryptionKeyRecord,
): boolean {
  return (
    record.operator === operator.address.toLowerCase() &&
    isRistrettoPoint(record.encryptionKey) &&
    isSignedBy(operator, encryptionKeyStatement(domain, record), record.signature)
  )
}

/** The fields of terms as they are encoded in hashes and messages. */
export const TERMS_FIELDS: field.Fields<Terms> = {
  epoch: field.u64,
  prev: field.hash,
  configBlock: field.record({ number: field.bigU64, hash: field.hash, timestamp: field.u64 }),
  threshold: field.u8,
  admission: field.record({ leastMembers: field.u8, newcomerSeconds: field.u64 }),
  leaves: field.list(MAX_OPERATORS, field.record(LEAVE_FIELDS)),
  members: field.list(
    MAX_MEMBERS,
    field.record({ address: field.address, encryptionKey: encryptionKeyField }),
  ),
}
const termsField = field.record(TERMS_FIELDS)

/** @throws The error from `fail` if there are no members, or members or leaves are not sorted. */
export function requireSortedTerms(
  { members, leaves }: Terms,
  fail: (reason: string) => Error,
): void {
  if (members.length === 0) throw fail('no members')
  if (!isSorted(members.map((member) => member.address))) throw fail('members not sorted')
  if (!isSorted(leaves.map((leave) => leave.operator))) throw fail('leaves not sorted')
}

/**
 * Attempt id: hash of domain and configuration (an output carries its terms, so it has one too).
 */
export function attemptIdOf(domain: Domain, terms: Terms): Hash32 {
  return toHex(
    sha256(
      frame(
        [utf8ToBytes('eigenx-tee/attempt/v1'), domainSeparator(domain), termsField.write(terms)],
        4,
      ),
    ),
  )
}

export function proposalStatement(domain: Domain, terms: Terms, proposer: Address): Uint8Array {
  return typedStatement(domain, 'Proposal', [
    hashWord(attemptIdOf(domain, terms)),
    addressWord(proposer),
  ])
}

const proposalMessage = message<Proposal>('proposal', refuse, {
  terms: termsField,
  records: field.list(
    MAX_MEMBERS,
    field.record({ sequence: field.u64, signature: field.signature }),
  ),
  proposer: field.address,
  signature: field.signature,
})
export const encodeProposal = proposalMessage.encode

/** Format only; `kms/epoch/act/permit.ts` has the checks. @throws PEER_UNAUTHENTICATED */
export function parseProposal(bytes: Uint8Array): Proposal {
  const proposal = proposalMessage.parse(bytes)
  requireSortedTerms(proposal.terms, refuse)
  if (proposal.records.length !== proposal.terms.members.length)
    throw refuse('one key record per member')
  return proposal
}

/** The key records in a proposal, unverified. An absent member has none. */
export function recordsOf({ terms, records }: Proposal): readonly EncryptionKeyRecord[] {
  return terms.members.flatMap(({ address: operator, encryptionKey }, i) => {
    const { sequence = 0, signature = new Uint8Array() } = records[i] ?? {}
    return isAbsent({ encryptionKey }) ? [] : [{ operator, encryptionKey, sequence, signature }]
  })
}

/** Keyed by lower-case address, the form that decoded messages have. */
export function operatorsByAddress(
  operators: readonly OperatorInfo[],
): ReadonlyMap<Address, OperatorInfo> {
  return new Map(operators.map((operator) => [operator.address.toLowerCase() as Address, operator]))
}
