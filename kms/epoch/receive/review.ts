/**
 * Compares an arriving proposal with the registry, the keys and the leaves that this node knows.
 *
 * Apart from `checkKeys`, which runs again before dealing, these checks keep a proposer from
 * ignoring a change. A change may also arrive after the proposal, so they apply only once.
 * @module
 */
import type { Hash32, OperatorSet } from '../../../sdk/chain/types.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import {
  isAbsent,
  NO_ENCRYPTION_KEY,
  operatorsByAddress,
  type Proposal,
  recordsOf,
} from '../../../sdk/protocol/terms.ts'
import { findKeyDifferences, missingFrom } from '../act/choose-keys.ts'
import { checkKeys, type Refusal } from '../act/permit.ts'
import type { EpochCache } from '../memory/cache.ts'
import { fallbacksFor } from '../memory/disputes.ts'
import { isListed, listedMemberOf } from '../rules/member-list.ts'
import { ignoredLeaves, noteLeaveConflict } from './leaves.ts'
import {
  detectLostKey,
  gossip,
  isKeyAccepted,
  isKeyUnknown,
  learnEncryptionKeys,
} from './peer-keys.ts'
import { isBackedByUrls, noteClaims } from './served-proposals.ts'

/**
 * @param proposal - Has passed `checkCommittee`.
 * @param set - At the terms' config block.
 * @returns A refusal, or the proposal with only those records that this node may store.
 */
export async function reviewProposal(
  cache: EpochCache,
  proposal: Proposal,
  hash: Hash32,
  set: OperatorSet,
): Promise<Proposal | Refusal> {
  const { self, view } = cache.runtime
  const { terms, proposer } = proposal
  if (isOutdated(cache, set)) return 'stale-block'
  const own = recordsOf(proposal).find(({ operator }) => operator === self.operator)
  if (own !== undefined) detectLostKey(cache, own)
  // A proposer could omit a member, or name its lost key, before this node has confirmed that
  // member's key. So fetch such keys first.
  if (terms.members.some(({ address }) => isKeyUnknown(cache, address)))
    await learnEncryptionKeys(cache)
  if (!(await isBackedByUrls(cache, proposal, hash, set.operators))) return 'proposal-not-served'
  const inAllKeys = await checkKeys(cache, proposal, set.operators)
  const reduced = inAllKeys && withoutDisputedJoiners(cache, proposal)
  const inKeys = reduced ? await checkKeys(cache, reduced, set.operators) : inAllKeys
  const differences = await findKeyDifferences(cache, proposal, set.operators)
  await noteClaims(cache, proposal, hash, differences)
  const missing = missingFrom(cache, terms, differences)
  const ofPeers = missing.filter(({ operator }) => operator !== self.operator)
  const sender = operatorsByAddress(view().operators?.operators ?? []).get(proposer)
  if (sender !== undefined) gossip(cache, ofPeers, [sender])
  const ignored = ignoredLeaves(cache, terms, set)
  if (ignored.length > 0) noteLeaveConflict(cache, ignored, proposer)
  if (inKeys !== undefined) return inKeys
  if (missing.length > 0) return ofPeers.length > 0 ? 'omitted-key' : 'own-key-outdated'
  return ignored.length > 0 ? 'ignored-leave' : (reduced ?? proposal)
}

/** With a config block from before its removal, a member could keep its seat for hours. */
function isOutdated({ runtime }: EpochCache, { block, operators }: OperatorSet): boolean {
  const current = runtime.view().operators
  if (current === undefined) return false
  const ageMs = (current.block.timestamp - block.timestamp) * 1000
  if (ageMs <= runtime.self.options.attemptMs) return false
  const registered = current.operators.map(listedMemberOf)
  return (
    operators.length !== registered.length || !operators.every((one) => isListed(registered, one))
  )
}

/**
 * Removes the disputed keys of members without a key in the last output. Such a member has no key to
 * fall back to, and the new threshold may need this node's signature. Dealing still needs every
 * key, so an output has a threshold of dealers that did confirm them.
 * @returns `undefined` if there is no such key.
 */
function withoutDisputedJoiners(cache: EpochCache, proposal: Proposal): Proposal | undefined {
  const { self, state } = cache.runtime
  const before = lastWinner(state().log)?.output.members
  const isRemoved = proposal.terms.members.map(
    ({ address: operator, encryptionKey }) =>
      operator !== self.operator &&
      before?.every((member) => member.address !== operator || isAbsent(member)) &&
      isKeyAccepted(cache, { operator, encryptionKey }) &&
      fallbacksFor(cache, operator).unconfirmedKey,
  )
  if (!isRemoved.includes(true)) return undefined
  const members = proposal.terms.members.map((member, i) =>
    isRemoved[i] ? { ...member, encryptionKey: NO_ENCRYPTION_KEY } : member,
  )
  const records = proposal.records.map((record, i) =>
    isRemoved[i] ? { sequence: 0, signature: new Uint8Array() } : record,
  )
  return { ...proposal, terms: { ...proposal.terms, members }, records }
}
