/**
 * Reads the chain through m RPC providers, and accepts a result that k of them agree on.
 *
 * Every read of one decision is made at one block hash (EIP-1898), so that no two reads see
 * different chains and no provider can respond from another fork. Only the choice of that block
 * goes by number: it is the highest block that k providers have. Fewer than k malicious providers
 * cannot push it ahead. More than m - k providers that lag or are malicious can hold it back. With
 * k = m a single one can, so a caller that decides something compares the newest block with a clock
 * (`currentView`).
 * @module
 */

import { numberToHex } from 'viem'
import type { Hex } from '../bytes.ts'
import { configInvalid } from '../errors.ts'
import { CA_PIN_SYNTAX, caPinsOf, hasValidCaPins } from '../http/ca-pins.ts'
import { LruMap } from '../lru.ts'
import { createBlockReader } from './block-reader.ts'
import { differsByPruning } from './omitted-events.ts'
import { createProvider, type Provider, type RpcResult } from './provider.ts'
import { createProviderHealth, type ProviderStatus } from './provider-health.ts'
import { type ProviderPool, queryProvider } from './provider-pool.ts'
import { awaitQuorum, type ProviderAlarm, type QuorumResult } from './quorum.ts'
import type { Address, BlockRef, Hash32 } from './types.ts'
import { type ChainLog, canonicalLogs, parseCallResult, parseLogs } from './wire.ts'

export type Finality = 'finalized' | 'safe' | 'latest'

export type ChainReaderConfig = {
  /** http or https; may hold an API key, so they never leave the reader. */
  rpcUrls: readonly string[]
  /** How many must agree: more than half of them. */
  quorum: number
  chainId: number
  /** What counts as final. @default 'finalized' */
  finality?: Finality
  /** For one request to one provider, including its time in the queue. @default 5000 */
  timeoutMs?: number
  /** Called for a provider that contradicts the quorum; the alarm carries no URL. */
  onAlarm?: (alarm: ProviderAlarm) => void
}

export type LogFilter = {
  address: Address
  /** By position: one topic, one of several, or any. */
  topics: readonly (Hash32 | readonly Hash32[] | null)[]
  /** The one block by its hash, or a range by numbers, both ends included. */
  in: { blockHash: Hash32 } | { fromBlock: bigint; toBlock: bigint }
  /**
   * For a caller that relies on the absence of an event: a filter that is known to match an event in the
   * first block, or before it. A provider that lacks this event gets no vote. Otherwise a provider
   * that omits pruned events would make a quorum with a Byzantine one.
   */
  witness?: Omit<LogFilter, 'witness'> | undefined
}

export type ChainReader = {
  chainId: number
  finality: Finality
  /** The newest block that k providers hold as final. */
  pinnedBlock(): Promise<BlockRef>
  /** The newest block that k providers have. */
  latestBlock(): Promise<BlockRef>
  /**
   * The canonical block of that height; `undefined` when k providers have none. A block below the last
   * pinned one exists, so the lack of its header is CHAIN_UNAVAILABLE.
   */
  blockByNumber(number: bigint): Promise<BlockRef | undefined>
  /** That block, canonical or not; `undefined` when k providers do not know it. */
  blockByHash(hash: Hash32): Promise<BlockRef | undefined>
  /** `eth_call` at that block's hash. */
  call(call: {
    to: Address
    data: Hex
    block: Pick<BlockRef, 'hash'>
    gas?: bigint | undefined
  }): Promise<{ kind: 'value'; value: Hex } | { kind: 'revert' }>
  /** `eth_call` at each provider's own newest block. For detecting changes, never for decisions. */
  peek?(call: { to: Address; data: Hex }): Promise<Hex | undefined>
  /** In chain order. A response that does not match the filter counts as malformed. */
  logs(filter: LogFilter): Promise<ChainLog[]>
  /** What recent requests showed about each provider, in the order of `rpcUrls`. */
  providers?(): ProviderStatus[]
  /** Cancels all pending requests. */
  close(): void
}

const MAX_LOGS = 10_000
/** Cached calls. Those with longer data or results are not cached. */
const MAX_CACHED = 4096
const MAX_CACHED_CHARS = 4096

/** @throws EigenxError CONFIG_INVALID on impossible quorums and URLs. */
export function createChainReader(config: ChainReaderConfig): ChainReader {
  checkConfig(config)
  const { chainId, finality = 'finalized' } = config
  const closing = new AbortController()
  const pool = createPool(config, closing.signal)
  const blocks = createBlockReader(pool, finality)

  return {
    chainId,
    finality,
    pinnedBlock: () => blocks.head(finality),
    latestBlock: () => blocks.head('latest'),
    blockByNumber: blocks.byNumber,
    blockByHash: blocks.byHash,
    call: createCachedCall(pool),
    peek: async (call) => {
      // No alarm: honest providers differ while a block propagates.
      const result = await agreeOnCall(pool, call, 'latest', () => undefined)
      return result.kind === 'value' ? result.value : undefined
    },
    logs: (filter) => agreeOnLogs(pool, filter, blocks.pinnedNumber),
    providers: pool.health.statuses,
    close: () => closing.abort(),
  }
}

function createPool(config: ChainReaderConfig, closing: AbortSignal): ProviderPool {
  const { rpcUrls, chainId, quorum, onAlarm = () => {} } = config
  const providers = rpcUrls.map((url) =>
    createProvider({
      url,
      chainId,
      timeoutMs: config.timeoutMs ?? 5000,
      maxResponseBytes: 8 * 1024 * 1024,
      maxConcurrent: 16,
    }),
  )

  const health = createProviderHealth(providers.length, () => performance.now())
  const recordAlarm = (alarm: ProviderAlarm): void => {
    if (alarm.kind === 'disagrees') health.recordContradiction(alarm.provider)
    onAlarm(alarm)
  }
  return { providers, quorum, health, recordAlarm, closing }
}

/** The result of a call at a block hash never changes. */
function createCachedCall(pool: ProviderPool): ChainReader['call'] {
  const cache = new LruMap<string, Hex>(MAX_CACHED)

  return async ({ to, data, block, gas }) => {
    const key = `${block.hash}:${to}:${data}`
    const known = cache.get(key)
    if (known !== undefined) return { kind: 'value', value: known }

    const call = { to, data, ...(gas === undefined ? {} : { gas: numberToHex(gas) }) }
    const atBlock = { blockHash: block.hash, requireCanonical: true }
    const result = await agreeOnCall(pool, call, atBlock, pool.recordAlarm)
    // `absent` cannot occur: queryProvider treats a null result of eth_call as malformed.
    if (result.kind !== 'value') return { kind: 'revert' }

    const isCacheable = Math.max(data.length, result.value.length) <= MAX_CACHED_CHARS
    if (isCacheable) cache.set(key, result.value)
    return result
  }
}

async function agreeOnCall(
  { providers, quorum, health, closing }: ProviderPool,
  call: { to: Address; data: Hex },
  atBlock: 'latest' | { blockHash: Hash32 },
  onAlarm: (alarm: ProviderAlarm) => void,
): Promise<QuorumResult<Hex>> {
  const request = { method: 'eth_call', params: [call, atBlock], parse: parseCallResult }
  const responses = providers.map((provider) => queryProvider(provider, request, closing))
  const agreed = await awaitQuorum<Hex>({
    what: `a call to ${call.to}`,
    quorum,
    responses,
    canonical: (hex) => hex,
    onAlarm,
  })

  // Not awaited: the slower providers respond after the quorum.
  for (const [index, response] of responses.entries())
    void response.then((settled) => health.recordCall(index, settled))
  return agreed
}

async function agreeOnLogs(
  { providers, quorum, recordAlarm, closing }: ProviderPool,
  filter: LogFilter,
  pinnedNumber: () => bigint,
): Promise<ChainLog[]> {
  const result = await awaitQuorum<ChainLog[]>({
    what: `events of ${filter.address}`,
    quorum,
    responses: providers.map((provider) => queryLogs(provider, filter, closing)),
    canonical: canonicalLogs,
    differsByPruning: (own, others) => differsByPruning(own, others, pinnedNumber()),
    onAlarm: recordAlarm,
  })
  return result.kind === 'value' ? result.value : []
}

async function queryLogs(
  provider: Provider,
  filter: LogFilter,
  closing: AbortSignal,
): Promise<RpcResult<ChainLog[] | undefined>> {
  const parse = (value: unknown): ChainLog[] | undefined => {
    const logs = parseLogs(value, MAX_LOGS)
    return logs?.every((log) => matchesFilter(log, filter)) ? logs : undefined
  }
  const request = { method: 'eth_getLogs', params: [logParams(filter)], parse }
  const response = await queryProvider(provider, request, closing)
  if (response.kind !== 'value' || filter.witness === undefined) return response

  // An event of the one requested block already proves that the provider has not pruned it.
  const hasTheBlock = 'blockHash' in filter.in && response.value?.length !== 0
  if (hasTheBlock) return response

  // A provider may omit pruned events silently, so it must also return an event known to exist.
  const witness = await queryLogs(provider, filter.witness, closing)
  if (witness.kind !== 'value') return witness
  return witness.value?.length ? response : { kind: 'fault', fault: 'pruned history' }
}

/** The `witness` for a range that begins at this event or later. */
export function witnessOf({ address, topics, blockNumber }: ChainLog): LogFilter {
  return { address, topics, in: { fromBlock: blockNumber, toBlock: blockNumber } }
}

function logParams(filter: LogFilter): Record<string, unknown> {
  const { address, topics } = filter
  if ('blockHash' in filter.in) return { address, topics, blockHash: filter.in.blockHash }
  const { fromBlock, toBlock } = filter.in
  return {
    address,
    topics,
    fromBlock: numberToHex(fromBlock),
    toBlock: numberToHex(toBlock),
  }
}

export function matchesFilter(log: ChainLog, filter: LogFilter): boolean {
  if (log.address !== filter.address.toLowerCase()) return false
  if ('blockHash' in filter.in) {
    if (log.blockHash !== filter.in.blockHash) return false
  } else if (log.blockNumber < filter.in.fromBlock || log.blockNumber > filter.in.toBlock) {
    return false
  }
  return filter.topics.every((wanted, position) => {
    if (wanted === null) return true
    const topic = log.topics[position]
    const options = typeof wanted === 'string' ? [wanted] : wanted
    return topic !== undefined && options.some((option) => option.toLowerCase() === topic)
  })
}

function checkConfig({ rpcUrls, quorum, chainId }: ChainReaderConfig): void {
  const urls = rpcUrls.map(parseRpcUrl)
  const distinct = new Set(urls)
  if (distinct.size !== urls.length)
    throw configInvalid('chain.rpc_urls', 'A chain provider is listed twice: it would count as two')
  if (!Number.isSafeInteger(quorum) || quorum < 1 || quorum > urls.length)
    throw configInvalid(
      'chain.quorum',
      `A quorum of ${quorum} of ${urls.length} chain providers is not possible`,
    )
  if (2 * quorum <= urls.length)
    throw configInvalid('chain.quorum', 'The quorum must be more than half of the chain providers')
  if (!Number.isSafeInteger(chainId) || chainId < 1)
    throw configInvalid('chain.chain_id', 'The chain id is not a positive whole number')
}

/** @returns The normal form; an error never quotes the URL. */
function parseRpcUrl(url: string): string {
  const parsed = URL.canParse(url) ? new URL(url) : undefined
  if (parsed === undefined || !['http:', 'https:'].includes(parsed.protocol))
    throw configInvalid('chain.rpc_urls', 'A chain provider is not an http or https URL')
  if (!hasValidCaPins(parsed)) throw configInvalid('chain.rpc_urls', CA_PIN_SYNTAX)
  // Two pins do not make two providers.
  if (caPinsOf(parsed).length > 0) parsed.hash = ''
  return parsed.href
}
