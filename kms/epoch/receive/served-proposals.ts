/**
 * Keeps a thief of signing keys from changing what this node knows of its peers' encryption keys.
 *
 * A proposal can renumber a key, or dispute a new key (`rules/disputes.ts`). Members need that to
 * get past a Byzantine member, but either would let a thief keep a stolen key in use. So a proposal
 * that differs from what the URLs have served is accepted only if a member's URL serves it, and is
 * a claim only if its proposer's URL does. An honest member serves only proposals that it made or
 * accepted, and accepts none in its own name.
 * @module
 */
import type { Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { blobHash } from '../../../sdk/protocol/dealing.ts'
import {
  isAbsent,
  operatorsByAddress,
  type Proposal,
  recordsOf,
} from '../../../sdk/protocol/terms.ts'
import type { KeyDifference } from '../act/choose-keys.ts'
import { type EpochCache, roundOf, withCurrentUrls } from '../memory/cache.ts'
import { openDispute } from '../memory/disputes.ts'
import { fetchBlobs } from '../memory/fetch-blobs.ts'
import { isOlder, isSameRecord } from '../rules/key-numbers.ts'
import { isConfirmed, isInLastOutput, learnEncryptionKey } from './peer-keys.ts'

/**
 * Whether members' URLs have served each key record of a verified proposal, or serve the proposal.
 * @param hash - Of the whole message, because the proposer's signature does not cover the records.
 * @param operators - The set at the terms' config block.
 */
export async function isBackedByUrls(
  cache: EpochCache,
  proposal: Proposal,
  hash: Hash32,
  operators: readonly OperatorInfo[],
): Promise<boolean> {
  const registered = operatorsByAddress(withCurrentUrls(cache, operators))
  // An honest proposer may have seen a new key first. That key needs this request anyway.
  const unconfirmed = recordsOf(proposal)
    .filter((key) => key.operator !== cache.runtime.self.operator && !isConfirmed(cache, key))
    .flatMap(({ operator }) => registered.get(operator) ?? [])
  await Promise.allSettled(unconfirmed.map((peer) => learnEncryptionKey(cache, peer)))
  if (!disputesKeys(cache, proposal)) return true
  const members = proposal.terms.members.flatMap(({ address }) => registered.get(address) ?? [])
  return (await fetchBlobs(cache, [hash], members)).has(hash)
}

/**
 * Whether the proposal has another record for some member than this process has learned. A stored
 * record does not count, because the member's URL may have served a newer one before a restart.
 */
function disputesKeys(
  { runtime, keys, peerKeys }: EpochCache,
  { terms, records }: Proposal,
): boolean {
  return terms.members.some(({ address, encryptionKey }, i) => {
    const known = address === runtime.self.operator ? keys.record : peerKeys.get(address)
    if (known === undefined) return !isAbsent({ encryptionKey })
    return !isSameRecord(known, { encryptionKey, sequence: records[i]?.sequence ?? 0 })
  })
}

/** Records the differences of a verified proposal as its proposer's claims. */
export async function noteClaims(
  cache: EpochCache,
  { proposer, terms }: Proposal,
  hash: Hash32,
  differences: readonly KeyDifference[],
): Promise<void> {
  const { deps, state, view } = cache.runtime
  const { disputes } = roundOf(cache)
  const claims = differences.filter(({ address, preferred, named }) => {
    // Anybody can name an old record, or none. That says nothing about a member without a new key.
    const isStable = preferred !== undefined && isInLastOutput(cache, preferred)
    const isReplay = isStable && isOlder(named, preferred, deps.clock())
    return !isReplay && !disputes.get(address)?.claimants.has(proposer)
  })
  const peer = operatorsByAddress(view().operators?.operators ?? []).get(proposer)
  if (claims.length === 0 || peer === undefined) return
  const served = await deps.peers.fetchBlob(peer, hash).catch(() => undefined)
  if (served === undefined || blobHash(served) !== hash) return
  // The epoch may have ended during a request.
  if (terms.epoch !== state().log.nextEpoch) return
  for (const { address } of claims) openDispute(cache, address)?.claimants.add(proposer)
}
