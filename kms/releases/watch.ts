/** Stores new releases as they become final, so that a pod can start for the first time months later. @module */
import { mayBePruned, mayLackHistory } from '../../sdk/chain/pruned.ts'
import { isRegistryV2 } from '../../sdk/chain/release-record.ts'
import type { ChainLog } from '../../sdk/chain/wire.ts'
import { type ReleaseKeeper, releaseTopics } from './keeper.ts'
import { MAX_UNREQUESTED_BYTES } from './store.ts'

/** Blocks before the start of the process that are read too. Peers have what is older. */
const LOOK_BACK_BLOCKS = 1000n
/** Ranges for `eth_getLogs`, tried in this order. Some free plans allow only five blocks. */
const SPANS = [1000n, 100n, 10n, 5n]
const PAGES_PER_STEP = 32
/** Providers that disagree about such new blocks lag, and will agree later. An hour on Ethereum. */
const RECENT_BLOCKS = 300n

/** @returns One step, given the final block's number. It throws EigenxError CHAIN_*, STORE_*. */
export function watchReleases(keeper: ReleaseKeeper): (final: bigint) => Promise<void> {
  const { reader, appController: address } = keeper
  const topics = [releaseTopics(address)]
  let next: bigint | undefined
  let level = 0
  return async (final) => {
    next ??= final > LOOK_BACK_BLOCKS ? final - LOOK_BACK_BLOCKS : 0n
    for (let page = 0; page < PAGES_PER_STEP && next <= final; page++) {
      const span = SPANS[level]
      if (span === undefined) {
        // Even the shortest range has no quorum, so these blocks are pruned.
        next = (next + final) / 2n + 1n
        level = 0
        continue
      }
      const toBlock: bigint = next + span > final ? final : next + span - 1n
      try {
        await keepAll(
          keeper,
          await reader.logs({ address, topics, in: { fromBlock: next, toBlock } }),
        )
        next = toBlock + 1n
      } catch (error) {
        const isRecent = next > final - RECENT_BLOCKS
        const maySkip = isRecent ? mayBePruned(error) : mayLackHistory(error)
        if (!maySkip) throw error
        level++
      }
    }
    // A step that ended with a backlog tries longer ranges again.
    if (next <= final && level > 0) level--
  }
}

async function keepAll({ keep, appController }: ReleaseKeeper, logs: ChainLog[]): Promise<void> {
  for (const log of logs) {
    const place = { app: `0x${log.topics[1]?.slice(26)}` as const, blockHash: log.blockHash }
    // In version 2 an app has one release in a block, and no other event is needed.
    const known = isRegistryV2(appController) && { events: [log] }
    await keep(place, { ...known, maxBytes: MAX_UNREQUESTED_BYTES })
  }
}
