/** The blocks that a quorum of RPC providers agrees on: the heads, and others by number or hash. @module */
import { LruMap } from '../lru.ts'
import { blockRequest, chooseResponse, mayHaveExpired } from './expired-blocks.ts'
import { agreeOnHead, collectHeads } from './head-quorum.ts'
import { type ProviderPool, queryProvider } from './provider-pool.ts'
import { awaitQuorum } from './quorum.ts'
import type { BlockRef, Hash32 } from './types.ts'
import { canonicalHeader, parseHeader } from './wire.ts'

const MAX_CACHED_BLOCKS = 4096

type HeadTag = 'finalized' | 'safe' | 'latest'

type BlockReader = {
  /** Concurrent callers share one request. */
  head: (tag: HeadTag) => Promise<BlockRef>
  byNumber: (number: bigint) => Promise<BlockRef | undefined>
  byHash: (hash: Hash32) => Promise<BlockRef | undefined>
  /** The number of the last pinned block; -1 before the first. */
  pinnedNumber: () => bigint
}

export function createBlockReader(pool: ProviderPool, finality: HeadTag): BlockReader {
  const requestedTags = new Set<HeadTag>()
  let pinnedNumber = -1n
  let finalizedNumber = -1n

  const fetchHead = async (tag: HeadTag): Promise<BlockRef> => {
    // The first request waits for every provider, so that a command can report their health.
    const waitsForAll = !requestedTags.has(tag)
    requestedTags.add(tag)
    const heads = await requestHeads(pool, tag, waitsForAll)
    const block = await agreeOnHead(tag, pool.quorum, heads, (number) =>
      fetchBlock(pool, number, { pinnedNumber, isHead: true }),
    )

    // Some commands read only the latest block.
    if (tag === finality || !requestedTags.has(finality)) pinnedNumber = block.number
    if (tag === 'finalized' && block.number > finalizedNumber) finalizedNumber = block.number
    return block
  }

  const pendingHeads = new Map<HeadTag, Promise<BlockRef>>()
  const head = (tag: HeadTag): Promise<BlockRef> => {
    const pending = pendingHeads.get(tag) ?? fetchHead(tag).finally(() => pendingHeads.delete(tag))
    pendingHeads.set(tag, pending)
    return pending
  }

  // The block of a hash never changes, and neither does the block at a finalized height.
  const cache = new LruMap<Hash32 | bigint, BlockRef>(MAX_CACHED_BLOCKS)
  const findBlock = async (name: bigint | Hash32, isImmutable: boolean) => {
    const block = cache.get(name) ?? (await fetchBlock(pool, name, { pinnedNumber, isHead: false }))
    if (block !== undefined && isImmutable) cache.set(name, block)
    return block
  }

  return {
    head,
    byNumber: (number) => findBlock(number, number <= finalizedNumber),
    byHash: (hash) => findBlock(hash, true),
    pinnedNumber: () => pinnedNumber,
  }
}

function requestHeads(
  { providers, quorum, health, closing }: ProviderPool,
  tag: HeadTag,
  waitsForAll: boolean,
): ReturnType<typeof collectHeads> {
  const request = { method: 'eth_getBlockByNumber', params: [tag, false], parse: parseHeader }
  const responses = providers.map(async (provider, index) => {
    const response = await queryProvider(provider, { ...request, queue: 'head' }, closing)
    health.recordHead(index, tag, response)
    return response
  })

  const isFailing = providers.map((_, index) => health.isFailing(index, tag))
  return collectHeads(responses, { quorum, isFailing, waitsForAll })
}

async function fetchBlock(
  { providers, quorum, recordAlarm, closing }: ProviderPool,
  name: bigint | Hash32,
  { pinnedNumber, isHead }: { pinnedNumber: bigint; isHead: boolean },
): Promise<BlockRef | undefined> {
  const mustExist = typeof name === 'bigint' && name < pinnedNumber
  const result = await awaitQuorum({
    what: `block ${name}`,
    quorum,
    responses: providers.map(async (provider) => {
      const block = await queryProvider(provider, blockRequest('Block', name), closing)
      // A provider that lacks a head only lags.
      if (isHead || !mayHaveExpired(block)) return block
      const header = await queryProvider(provider, blockRequest('Header', name), closing)
      return chooseResponse(block, header, mustExist)
    }),
    canonical: canonicalHeader,
    onAlarm: recordAlarm,
  })
  return result.kind === 'value' ? result.value : undefined
}
