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
import { blockRequest, chooseResponse, mayHaveExpired } from './expired-blocks.ts'
import { agreeOnHead, collectHeads } from './head-quorum.ts'
import { differsByPruning } from './omitted-events.ts'
import { createProvider, type Provider, type RequestQueue, type RpcResult } from './provider.ts'
import { createProviderHealth, type ProviderStatus } from './provider-health.ts'
import { awaitQuorum, type ProviderAlarm, type QuorumResult } from './quorum.ts'
import type { Address, BlockRef, Hash32 } from './types.ts'
import {
  type ChainLog,
  canonicalHeader,
  canonicalLogs,
  parseCallResult,
  parseHeader,
  parseLogs,
} from './wire.ts'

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
/** Entries per cache. Calls with longer data or results are not cached. */
const MAX_CACHED = 4096
const MAX_CACHED_CHARS = 4096

/** @throws EigenxError CONFIG_INVALID on impossible quorums and URLs. */
export function createChainReader(config: ChainReaderConfig): ChainReader {
  checkConfig(config)
  const { rpcUrls, chainId, quorum, finality = 'finalized', onAlarm = () => {} } = config
  const closing = new AbortController()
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
  const queryCall: QueryCall = async (query, alarm = recordAlarm) => {
    const { canonical, what } = query
    const responses = providers.map((provider) => queryProvider(provider, query, closing.signal))
    const agreed = await awaitQuorum({
      what,
      quorum,
      responses,
      canonical,
      onAlarm: alarm,
    })
    for (const [index, response] of responses.entries())
      void response.then((settled) => health.recordCall(index, settled))
    return agreed
  }
  const requestedTags = new Set<Finality>()
  const heads = (tag: Finality) => {
    const request = { method: 'eth_getBlockByNumber', params: [tag, false], parse: parseHeader }
    const responses = providers.map(async (provider, index) => {
      const response = await queryProvider(provider, { ...request, queue: 'head' }, closing.signal)
      health.recordHead(index, tag, response)
      return response
    })
    // The first request waits for every provider, so that a command can report their health.
    const waitsForAll = !requestedTags.has(tag)
    requestedTags.add(tag)
    const isFailing = providers.map((_, index) => health.isFailing(index, tag))
    return collectHeads(responses, { quorum, isFailing, waitsForAll })
  }
  let pinnedNumber = -1n
  const fetchBlock = async (
    name: bigint | Hash32,
    isHead = false,
  ): Promise<BlockRef | undefined> => {
    const mustExist = typeof name === 'bigint' && name < pinnedNumber
    const result = await awaitQuorum({
      what: `block ${name}`,
      quorum,
      responses: providers.map(async (provider) => {
        const block = await queryProvider(provider, blockRequest('Block', name), closing.signal)
        // A provider that lacks a head only lags.
        if (isHead || !mayHaveExpired(block)) return block
        const header = await queryProvider(provider, blockRequest('Header', name), closing.signal)
        return chooseResponse(block, header, mustExist)
      }),
      canonical: canonicalHeader,
      onAlarm: recordAlarm,
    })
    return result.kind === 'value' ? result.value : undefined
  }
  const pendingHeads = new Map<Finality, Promise<BlockRef>>()
  /** Concurrent callers share one request. */
  const head = (tag: Finality): Promise<BlockRef> => {
    const known = pendingHeads.get(tag)
    if (known !== undefined) return known
    const pending = heads(tag)
      .then(async (responses) => {
        const block = await agreeOnHead(tag, quorum, responses, (number) =>
          fetchBlock(number, true),
        )
        // Some commands read only the latest block.
        if (tag === finality || !requestedTags.has(finality)) pinnedNumber = block.number
        if (tag === 'finalized' && block.number > finalNumber) finalNumber = block.number
        return block
      })
      .finally(() => pendingHeads.delete(tag))
    pendingHeads.set(tag, pending)
    return pending
  }
  // Results for a block hash never change, and neither does the block at a finalized height.
  const blockCache = new LruMap<Hash32 | bigint, BlockRef>(MAX_CACHED)
  let finalNumber = -1n
  const callCache = new LruMap<string, Hex>(MAX_CACHED)
  const findBlock = async (name: bigint | Hash32, isImmutable: boolean) => {
    const block = blockCache.get(name) ?? (await fetchBlock(name))
    if (block !== undefined && isImmutable) blockCache.set(name, block)
    return block
  }

  return {
    chainId,
    finality,
    pinnedBlock: () => head(finality),
    latestBlock: () => head('latest'),
    blockByNumber: (number) => findBlock(number, number <= finalNumber),
    blockByHash: (hash) => findBlock(hash, true),
    call: async ({ to, data, block, gas }) => {
      const key = `${block.hash}:${to}:${data}`
      const known = callCache.get(key)
      if (known !== undefined) return { kind: 'value', value: known }
      const result = await queryCall({
        what: `a call to ${to}`,
        method: 'eth_call',
        params: [
          { to, data, ...(gas === undefined ? {} : { gas: numberToHex(gas) }) },
          { blockHash: block.hash, requireCanonical: true },
        ],
        parse: parseCallResult,
        canonical: (result) => result,
      })
      if (result.kind === 'value' && Math.max(data.length, result.value.length) <= MAX_CACHED_CHARS)
        callCache.set(key, result.value)
      // `absent` cannot occur: queryProvider treats a null result of eth_call as malformed.
      return result.kind === 'value' ? result : { kind: 'revert' }
    },
    peek: async (call) => {
      const request = { method: 'eth_call', params: [call, 'latest'], parse: parseCallResult }
      const query = { ...request, what: `a call to ${call.to}`, canonical: (hex: Hex) => hex }
      // No alarm: honest providers differ while a block propagates.
      const result = await queryCall(query, () => undefined)
      return result.kind === 'value' ? result.value : undefined
    },
    logs: async (filter) => {
      const result = await awaitQuorum<ChainLog[]>({
        what: `events of ${filter.address}`,
        quorum,
        responses: providers.map((provider) => queryLogs(provider, filter, closing.signal)),
        canonical: canonicalLogs,
        differsByPruning: (own, others) => differsByPruning(own, others, pinnedNumber),
        onAlarm: recordAlarm,
      })
      return result.kind === 'value' ? result.value : []
    },
    providers: health.statuses,
    close: () => closing.abort(),
  }
}

type Request<T> = {
  method: string
  params: readonly unknown[]
  parse: (value: unknown) => T | undefined
  queue?: RequestQueue
}

type Query<T> = Request<T> & { what: string; canonical: (value: T) => string }

type QueryCall = <T>(
  query: Query<T>,
  onAlarm?: (alarm: ProviderAlarm) => void,
) => Promise<QuorumResult<T>>

async function queryProvider<T>(
  provider: Provider,
  { method, params, parse, queue }: Request<T>,
  closing: AbortSignal,
): Promise<RpcResult<T | undefined>> {
  const result = await provider.request(method, params, [closing], queue)
  if (result.kind !== 'value') return result
  if (result.value === null && /^eth_get(Block|Header)/.test(method))
    return { kind: 'value', value: undefined }
  const value = parse(result.value)
  return value === undefined ? { kind: 'fault', fault: 'malformed' } : { kind: 'value', value }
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

  const hasTheBlock = 'blockHash' in filter.in && response.value?.length !== 0
  if (hasTheBlock) return response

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
