/**
 * The newest UpgradeConfirmed for one block of releases.
 *
 * The event may be anywhere between that block and the head, or absent, and searching half a year
 * takes hundreds of sequential requests. So the result for old blocks is cached for a while, and
 * the next search covers only newer ones.
 * @module
 */
import { UPGRADE_CONFIRMED_TOPIC } from './abi/app-controller.ts'
import { findNewestLog } from './log-search.ts'
import type { ChainReader, LogFilter } from './reader.ts'
import { confirmedBlock } from './release-rule.ts'
import type { Address, BlockRef } from './types.ts'
import { addressTopic, type ChainLog } from './wire.ts'

/**
 * The newest confirmation up to block `to`; if there is none, `from` is the oldest block searched.
 */
export type SearchedRange = {
  from: bigint
  to: bigint
  newest: ChainLog | undefined
  /** The finalized block at the time of the uncached search; the entry expires relative to it. */
  since: bigint
}

/** Keyed by contract, release block hash and app. The caller bounds its size. */
export type ConfirmationCache = Map<string, SearchedRange>

export type ConfirmationQuery = {
  appController: Address
  app: Address
  /** The block with the releases. */
  releaseBlock: BlockRef
  /** Up to this block, included. */
  head: bigint
  /** The newest final block. */
  final: bigint
  witness?: LogFilter['witness']
}

/**
 * Only blocks this far below the finalized one (3 hours) are cached: a lagging node behind a
 * provider's URL silently returns no events for blocks that it does not have yet.
 */
const SETTLED_DEPTH = 1000n
/** One hour. It limits how long a wrong result from the providers stays cached. */
const CACHE_TTL_BLOCKS = 300n

/**
 * @returns The event, `none`, or `gave-up` when the range is too long to search.
 * @throws EigenxError CHAIN_*
 */
export async function findConfirmation(
  reader: Pick<ChainReader, 'logs' | 'finality'>,
  query: ConfirmationQuery,
  cache: ConfirmationCache | undefined,
): Promise<ChainLog | 'none' | 'gave-up'> {
  const { appController, app, releaseBlock, head, final, witness } = query
  const key = `${appController}:${releaseBlock.hash}:${app}${witness ? ':witnessed' : ''}`
  const searched = unlessExpired(cache?.get(key), query)
  const found = await findNewestLog(reader, {
    address: appController,
    topics: [UPGRADE_CONFIRMED_TOPIC, addressTopic(app)],
    ...unsearched(releaseBlock, searched),
    toBlock: head,
    witness,
    matches: (log) => confirmedBlock(log) === releaseBlock.number,
  })
  const store = (from: bigint, newest: ChainLog | undefined) => {
    const to = final - SETTLED_DEPTH
    // With finality `latest`, any block may be reorganised, so nothing is cached. A confirmation
    // near the head is cheap to find again.
    if (reader.finality === 'latest' || from > to || (newest?.blockNumber ?? to) > to) return
    cache?.set(key, { from, to, newest, since: searched?.since ?? final })
  }
  if (found.kind === 'gave-up') {
    // The next search continues below the searched range. Not so if an older event is cached: the
    // gap above it can be closed only by a complete search.
    if (searched?.newest === undefined) store(found.searchedFrom, undefined)
    return 'gave-up'
  }
  const newest = found.kind === 'found' ? found.log : searched?.newest
  store(releaseBlock.number, newest)
  return newest ?? 'none'
}

function unsearched(releaseBlock: BlockRef, searched: SearchedRange | undefined) {
  if (searched === undefined) return { fromBlock: releaseBlock.number }
  if (searched.newest !== undefined) return { fromBlock: searched.to + 1n }
  return { fromBlock: releaseBlock.number, without: { from: searched.from, to: searched.to } }
}

/** Ignores an expired entry, and one that covers blocks beyond the query's head. */
function unlessExpired(
  searched: SearchedRange | undefined,
  { head, final }: ConfirmationQuery,
): SearchedRange | undefined {
  if (searched === undefined || head < searched.to || final > searched.since + CACHE_TTL_BLOCKS)
    return undefined
  return searched
}
