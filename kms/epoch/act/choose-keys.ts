/**
 * Which encryption key a member gets in the terms. Proposing and accepting use one rule: a node
 * insists only on a key that it could propose, and only until a dispute permits a fallback.
 * @module
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import {
  type EncryptionKeyRecord,
  isAbsent,
  isEncryptionKeyOf,
  NO_ENCRYPTION_KEY,
  operatorsByAddress,
  type Proposal,
} from '../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import type { EpochCache } from '../memory/cache.ts'
import { readKeyRecords } from '../memory/dealt-keys.ts'
import { fallbacksFor } from '../memory/disputes.ts'
import { isConfirmed, isInLastOutput, isKeyAccepted } from '../receive/peer-keys.ts'
import type { NumberedKey } from '../rules/key-numbers.ts'

/** A member's valid records: the newest that this node has confirmed, and the last output's. */
export type KeyOptions = {
  address: Address
  preferred: EncryptionKeyRecord | undefined
  last: EncryptionKeyRecord | undefined
}

/** A member to which a proposal gives another key than this node prefers. */
export type KeyDifference = KeyOptions & { named: NumberedKey }

/** One record for each member; `undefined` gives the member no share. */
export type KeyChoice = readonly (EncryptionKeyRecord | undefined)[]

/**
 * @param operators - The set at the config block, whose signing keys must verify the records.
 * @param stored - The records of accepted proposals. Unlike fetched keys, these survive a restart.
 */
export function keyOptionsOf(
  cache: EpochCache,
  address: Address,
  operators: readonly OperatorInfo[],
  stored: readonly EncryptionKeyRecord[],
): KeyOptions {
  const { deps, self } = cache.runtime
  const member = operatorsByAddress(operators).get(address)
  const isSigned = (record: EncryptionKeyRecord): boolean =>
    member !== undefined && isEncryptionKeyOf(deps.domain, member, record)
  if (address === self.operator)
    return { address, preferred: [cache.keys.record].find(isSigned), last: undefined }
  const known = [...stored, cache.peerKeys.get(address) ?? []]
    .flat()
    .filter(
      (one) => one.operator === address && isConfirmed(cache, one) && isKeyAccepted(cache, one),
    )
  const preferred = known.findLast(isSigned)
  const last = known.findLast(
    (one) => isInLastOutput(cache, one) && (one === preferred || isSigned(one)),
  )
  return { address, preferred, last }
}

export async function findKeyDifferences(
  cache: EpochCache,
  { terms, records }: Proposal,
  operators: readonly OperatorInfo[],
): Promise<readonly KeyDifference[]> {
  const { deps, self } = cache.runtime
  const stored = await readKeyRecords(deps.store)
  return terms.members.flatMap(({ address, encryptionKey }, i) => {
    const isNamed = (record: EncryptionKeyRecord | undefined): boolean =>
      equalBytes(record?.encryptionKey ?? NO_ENCRYPTION_KEY, encryptionKey)
    // The usual case needs no signature verification.
    const isSelf = address === self.operator
    const known = isSelf ? cache.keys.record : cache.peerKeys.get(address)
    if (known && isNamed(known) && (isSelf || isConfirmed(cache, known))) return []
    const options = keyOptionsOf(cache, address, operators, stored)
    const named = { encryptionKey, sequence: records[i]?.sequence ?? 0 }
    return isNamed(options.preferred) ? [] : [{ ...options, named }]
  })
}

/** The preferred records that the terms replace with an outdated key or none, without permission. */
export function missingFrom(
  cache: EpochCache,
  terms: Terms,
  differences: readonly KeyDifference[],
): readonly EncryptionKeyRecord[] {
  const spares = terms.members.filter((one) => !isAbsent(one)).length - terms.threshold
  const isPermitted = (difference: KeyDifference): boolean => {
    const { address: operator, named } = difference
    if (isAbsent(named)) return mayOmit(cache, difference, spares)
    if (isInLastOutput(cache, { ...named, operator })) return fallbacksFor(cache, operator).lastKey
    // `checkKeys` decides on a peer's other new key.
    return operator !== cache.runtime.self.operator
  }
  return differences.filter((one) => !isPermitted(one)).flatMap(({ preferred }) => preferred ?? [])
}

/**
 * @param spares - The shares beyond the threshold, without this member's. With none, one Byzantine
 * member could stop all pods.
 */
function mayOmit(cache: EpochCache, { address, last }: KeyOptions, spares: number): boolean {
  const { self, state } = cache.runtime
  if (last !== undefined || address === self.operator || spares < 0) return false
  const seat = lastWinner(state().log)?.output.members.find((one) => one.address === address)
  const { noKey, noKeyWithoutSpare } = fallbacksFor(cache, address)
  return spares > 0 || (seat !== undefined && isAbsent(seat)) ? noKey : noKeyWithoutSpare
}

/**
 * The choices that a proposer may try. The first has every permitted fallback. A claim may be false
 * or outdated, so each further choice keeps one of the disputed keys, and the last keeps all.
 */
export function listKeyChoices(
  cache: EpochCache,
  options: readonly KeyOptions[],
): readonly [KeyChoice, ...KeyChoice[]] {
  const preferred = options.map((one) => one.preferred)
  const fallback = [...preferred]
  for (const [i, one] of options.entries()) {
    const spares = fallback.filter(Boolean).length - 1 - thresholdOf(options.length)
    const mayUseLast = one.last !== undefined && fallbacksFor(cache, one.address).lastKey
    if (mayUseLast || mayOmit(cache, one, spares)) fallback[i] = one.last
  }
  const keepingOne = preferred.flatMap((record, i) =>
    record === fallback[i] ? [] : [fallback.with(i, record)],
  )
  return [fallback, ...keepingOne, preferred]
}
