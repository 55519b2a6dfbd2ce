/**
 * Keeps a thief of signing keys from changing what this node knows of its peers' encryption keys.
 *
 * A proposal can renumber a key, cause doubt about a new key, or return to the last one
 * (`peer-keys.ts`). Members need that to get past a Byzantine member, but each would let a thief
 * keep a stolen key in use. So a proposal that disputes what the URLs have served counts only if a
 * member's URL serves that proposal. An honest member serves only those that it made or accepted.
 * @module
 */
import type { Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import {
  isAbsent,
  operatorsByAddress,
  type Proposal,
  recordsOf,
} from '../../../sdk/protocol/terms.ts'
import { type EpochCache, withCurrentUrls } from '../memory/cache.ts'
import { fetchBlobs } from '../memory/fetch-blobs.ts'
import { isSameRecord } from '../rules/key-numbers.ts'
import { isConfirmed, learnEncryptionKey } from './peer-keys.ts'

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
