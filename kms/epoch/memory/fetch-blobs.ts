/** Obtains blobs by hash from peers, of which any may be slow, unreachable or Byzantine. @module */
import type { Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { blobHash } from '../../../sdk/protocol/dealing.ts'
import type { EpochCache } from './cache.ts'
import { bodyUnavailable } from './commit.ts'

/**
 * Takes the blobs from the store, and requests the missing ones from all peers at once, one request
 * per peer at a time. It returns as soon as it has all, so a slow peer delays nothing that another
 * one serves. After `patienceMs` it sends no further request, so the call takes at most one peer
 * timeout longer, and a retry can ask the peers that failed again.
 * @returns Those that it obtained. The caller stores them.
 */
export async function fetchBlobs(
  { runtime }: EpochCache,
  hashes: readonly Hash32[],
  peers: readonly OperatorInfo[],
): Promise<ReadonlyMap<Hash32, Uint8Array>> {
  const { deps, self } = runtime
  const blobs = new Map<Hash32, Uint8Array>()
  for (const hash of hashes) {
    const stored = await deps.store.blob(hash)
    if (stored !== undefined) blobs.set(hash, stored)
  }
  const missing = hashes.filter((hash) => !blobs.has(hash))
  if (missing.length === 0) return blobs
  const deadline = deps.clock() + self.options.patienceMs
  await new Promise((resolve) => {
    const requestFrom = async (peer: OperatorInfo, index: number): Promise<void> => {
      // Each peer starts with another blob.
      const start = index % missing.length
      for (const hash of [...missing.slice(start), ...missing.slice(0, start)]) {
        if (blobs.has(hash)) continue
        const body = await deps.peers.fetchBlob(peer, hash)
        // An honest signer or proposer has them all. Asking on would let an output that names
        // nonexistent dealings cause a request for each of them at every peer.
        if (body === undefined || blobHash(body) !== hash) return
        blobs.set(hash, body)
        if (missing.every((one) => blobs.has(one))) return resolve(undefined)
        if (deps.clock() > deadline) return
      }
    }
    const others = peers.filter(({ address }) => address.toLowerCase() !== self.operator)
    void Promise.allSettled(others.map(requestFrom)).then(resolve)
  })
  return blobs
}

/** @throws BODY_UNAVAILABLE */
export async function fetchBlob(
  cache: EpochCache,
  hash: Hash32,
  peers: readonly OperatorInfo[],
): Promise<Uint8Array> {
  const blob = (await fetchBlobs(cache, [hash], peers)).get(hash)
  if (blob === undefined) throw bodyUnavailable(hash)
  return blob
}
