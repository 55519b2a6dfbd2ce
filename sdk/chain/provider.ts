/**
 * A client for one JSON-RPC provider, with limits on time, response size and concurrency.
 *
 * HTTP errors may quote the URL, which may contain an API key, so none of them leaves this file. A
 * request ends in a value, a revert or a fault from a fixed list. Only the refusal of a transaction also
 * has the provider's message, redacted.
 * @module
 */
import { type Hex, tryJson } from '../bytes.ts'
import { isEigenxError } from '../errors.ts'
import { requestBytes } from '../http/node-http.ts'
import { createBackoff } from './backoff.ts'
import { redactReason } from './provider-reason.ts'

/** HTTP 429, or a JSON-RPC error that says the same. */
export const RATE_LIMITED = 'rate limited: status 429'

export const NO_HEADER = 'lacks the old block, and does not serve its header'

/** Why a provider gave no result. Safe to log and to count. */
export type Fault =
  | 'timeout'
  | 'unreachable'
  | 'too-large'
  | `serves chain ${bigint} instead of ${number}`
  | typeof RATE_LIMITED
  /** An HTTP status, such as 401 for a wrong API key. */
  | `status ${number}`
  /** A JSON-RPC error about the API key, without such a status. */
  | 'access denied'
  | 'refused'
  /** It has no such block, or not yet. */
  | 'lacks the block'
  /** Error 4444: it has dropped the block's body and events. */
  | 'pruned history'
  | typeof NO_HEADER
  | 'lacks the method'
  | 'malformed'
  | 'busy'
  | 'cancelled'

const ACCESS_FAULTS: readonly Fault[] = ['status 401', 'status 402', 'status 403', 'access denied']

export const isAccessFault = (fault: Fault): boolean => ACCESS_FAULTS.includes(fault)

export const ACCESS_HINT =
  'An RPC provider denies access. Check the API key in its URL, and that its plan and allowlist admit this client.'

/** Why a node rejected a transaction, as far as its message shows. */
export type TransactionRejection = 'known' | 'nonce-too-low' | 'underpriced' | 'no-funds'

export type RpcResult<T> =
  | { kind: 'value'; value: T }
  /** The EVM ran the call and reverted: a fact about the chain, not a fault. */
  | { kind: 'revert'; data?: Hex }
  | {
      kind: 'fault'
      fault: Fault
      refusal?: TransactionRejection
      /** Why the provider refused to estimate or send a transaction. Untrusted, but safe to print. */
      reason?: string
      retryAfterSeconds?: number | undefined
    }

/** Head requests have their own queue, so that they never wait behind reads that hang. */
export type RequestQueue = 'head' | 'read'

/** One request to one provider. Never throws. */
export type Provider = {
  request(
    method: string,
    params: readonly unknown[],
    signals?: readonly AbortSignal[],
    /** @default 'read' */
    queue?: RequestQueue,
  ): Promise<RpcResult<unknown>>
}

export type ProviderConfig = {
  url: string
  chainId: number
  /** For the whole request, including its time in the queue, the chain id check and retries. */
  timeoutMs: number
  maxResponseBytes: number
  /** Concurrent reads; head requests have their own limit, `MAX_HEAD_REQUESTS`. */
  maxConcurrent: number
}

/** Few are needed, because concurrent callers share one head request. */
const MAX_HEAD_REQUESTS = 8
/** Queue length; further requests fail at once as `busy`. */
const MAX_WAITING = 2000
/**
 * A public endpoint is many nodes behind a load balancer. One that lags catches up within seconds,
 * and a retry often reaches another. So a request for a missing block is retried after each of
 * these delays, and other failures once.
 */
const RETRY_DELAYS_MS = [150, 300, 600, 1200]

export function createProvider(config: ProviderConfig): Provider {
  const limiters: Record<RequestQueue, Limiter> = {
    head: createLimiter(MAX_HEAD_REQUESTS),
    read: createLimiter(config.maxConcurrent),
  }
  const send = withBackoff(createSender(config))
  let chainChecked: Promise<RpcResult<unknown>> | undefined

  async function checkChain(): Promise<RpcResult<unknown>> {
    const result = await withDeadline(config.timeoutMs, [], (signal, deadline) =>
      send('eth_chainId', [], signal, deadline),
    )
    if (result.kind === 'fault') return result
    const chainId = result.kind === 'value' ? parseQuantity(result.value) : undefined
    if (chainId === undefined) return { kind: 'fault', fault: 'malformed' }
    if (chainId === BigInt(config.chainId)) return result
    return { kind: 'fault', fault: `serves chain ${chainId} instead of ${config.chainId}` }
  }

  const sendWithRetries: Send = async (method, params, signal, deadline) => {
    chainChecked ??= checkChain()
    const check = await chainChecked
    if (check.kind !== 'value') {
      // Repeat the check with the next request.
      chainChecked = undefined
      return check
    }
    let result = await send(method, params, signal, deadline)
    for (const delay of RETRY_DELAYS_MS) {
      if (signal.aborted || result.kind !== 'fault' || !isWorthRetrying(result)) break
      const isLast = result.fault !== 'lacks the block'
      await pause(delay, signal)
      if (signal.aborted) break
      result = await send(method, params, signal, deadline)
      if (isLast) break
    }
    return result
  }

  return {
    request: (method, params, signals = [], queue = 'read') =>
      withDeadline(config.timeoutMs, signals, async (signal, deadline) => {
        const limiter = limiters[queue]
        if (!(await limiter.enter(signal))) return { kind: 'fault', fault: 'busy' }
        try {
          return await sendWithRetries(method, params, signal, deadline)
        } finally {
          limiter.leave()
        }
      }),
  }
}

/**
 * Resolves with the result of `work`, or with a fault on timeout or abort. In those two cases the
 * signal given to `work` is aborted too.
 */
function withDeadline(
  timeoutMs: number,
  signals: readonly AbortSignal[],
  work: (signal: AbortSignal, deadline: number) => Promise<RpcResult<unknown>>,
): Promise<RpcResult<unknown>> {
  const controller = new AbortController()
  return new Promise((resolve) => {
    const abortWith = (fault: Fault) => {
      controller.abort()
      resolve({ kind: 'fault', fault })
    }
    if (signals.some((signal) => signal.aborted)) return abortWith('cancelled')
    const timer = setTimeout(() => abortWith('timeout'), timeoutMs)
    const unlink = signals.map((signal) => onAbort(signal, () => abortWith('cancelled')))
    void work(controller.signal, performance.now() + timeoutMs).then((result) => {
      clearTimeout(timer)
      for (const remove of unlink) remove()
      resolve(result)
    })
  })
}

/** A JSON-RPC quantity: minimal hex of at most 256 bits. */
export function parseQuantity(value: unknown): bigint | undefined {
  if (typeof value !== 'string' || !/^0x[0-9a-fA-F]{1,64}$/.test(value)) return undefined
  return BigInt(value)
}

type Send = (
  method: string,
  params: readonly unknown[],
  signal: AbortSignal,
  /** When `signal` fires at the latest, in `performance.now()` milliseconds. */
  deadline: number,
) => Promise<RpcResult<unknown>>

/** Retries a rate-limited request while its deadline allows, and then reports the rate limit. */
function withBackoff(send: Send): Send {
  const backoff = createBackoff(() => performance.now(), Math.random)
  return async (method, params, signal, deadline) => {
    while (!signal.aborted) {
      const waitMs = backoff.remainingMs()
      if (waitMs > 0) {
        if (performance.now() + waitMs >= deadline) break
        await pause(waitMs, signal)
        continue
      }
      const result = await send(method, params, signal, deadline)
      if (result.kind !== 'fault') backoff.succeeded()
      if (result.kind !== 'fault' || result.fault !== RATE_LIMITED) return result
      backoff.limited(result.retryAfterSeconds)
    }
    return { kind: 'fault', fault: RATE_LIMITED }
  }
}

function createSender({ url, timeoutMs, maxResponseBytes: maxBytes }: ProviderConfig): Send {
  const headers = { 'content-type': 'application/json' }
  const to = { method: 'POST', url, headers, timeoutMs, maxBytes, keepAlive: true } as const
  let id = 0
  return async (method, params, signal) => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: ++id, method, params })
    try {
      const result = await requestBytes({ ...to, peer: 'the chain provider', body, signal })
      const raw = tryJson(result.body)
      const envelope = readEnvelope(raw)
      if (result.status === 429 || (envelope.kind === 'fault' && envelope.fault === RATE_LIMITED))
        return { kind: 'fault', fault: RATE_LIMITED, retryAfterSeconds: result.retryAfter }
      if (isAccessFault(`status ${result.status}`))
        return { kind: 'fault', fault: `status ${result.status}` }
      if (envelope.kind === 'fault' && REFUSED.includes(envelope.fault) && SENDING.includes(method))
        return { ...envelope, reason: redactReason(messageOf(Object(raw).error), url) }
      const isRefusal =
        envelope.kind === 'revert' ||
        (envelope.kind === 'fault' && [...REFUSED, 'access denied'].includes(envelope.fault))
      // Some nodes send a JSON-RPC error with an HTTP error status. Redirects are not followed,
      // because their target is not a configured provider.
      if ((result.status >= 200 && result.status < 300) || isRefusal) return envelope
      return { kind: 'fault', fault: `status ${result.status}` }
    } catch (error) {
      if (isEigenxError(error, 'TIMEOUT')) return { kind: 'fault', fault: 'timeout' }
      return isEigenxError(error, 'INPUT_TOO_LARGE')
        ? { kind: 'fault', fault: 'too-large' }
        : UNREACHABLE
    }
  }
}

const REFUSED: readonly Fault[] = ['refused', 'pruned history', 'lacks the method']
const SENDING = ['eth_estimateGas', 'eth_sendRawTransaction']

const UNREACHABLE: RpcResult<never> = { kind: 'fault', fault: 'unreachable' }

const abortCalls = new WeakMap<AbortSignal, Set<() => void>>()

/**
 * Adds one listener per signal, however many requests use it, because Node warns of a leak above
 * ten. AbortSignal.any is no alternative: it keeps every request's signal alive for as long as a
 * process-wide signal lives.
 */
function onAbort(signal: AbortSignal, call: () => void): () => void {
  const known = abortCalls.get(signal)
  const calls = known ?? new Set()
  if (known === undefined) {
    abortCalls.set(signal, calls)
    signal.addEventListener('abort', () => {
      for (const next of calls) next()
    })
  }
  calls.add(call)
  return () => calls.delete(call)
}

function readEnvelope(raw: unknown): RpcResult<unknown> {
  if (typeof raw !== 'object' || raw === null) return { kind: 'fault', fault: 'malformed' }
  // Some nodes send `"error": null` with a successful result.
  if ('error' in raw && raw.error != null) return readRpcError(raw.error)
  if (!('result' in raw) || raw.result === undefined) return { kind: 'fault', fault: 'malformed' }
  return { kind: 'value', value: raw.result }
}

/**
 * Messages for a call that the EVM ended: a revert, invalid code or lack of gas. Clients share no
 * error code for these. Nethermind sent "VM execution error." until the end of 2025. revm's
 * FatalExternalError is excluded: it is a failure of the node.
 */
const REVERTS =
  /\brevert(ed)?\b|out ?of ?gas|\be?vm (execution )?error(?!.{0,200}fatal)|invalid (opcode|jump)|stack (under|over)flow|stack limit|write protection/i

/** "header for hash not found", "unknown block", "block range extends beyond current head block". */
const MISSING_BLOCK = /\b(header|block)\b.{0,200} not found|unknown block|beyond .{0,200}\bhead\b/i

/** The code -32005 is ambiguous: providers also use it for a block range that is too long. */
const RATE_LIMITS = /rate.?limit|too many requests|request (rate|limit)|per second/i

const ACCESS_DENIED =
  /\bapi.?key|project.?id|unauthori[sz]ed|authenticat|forbidden|access (denied|token)/i

/** A selector and up to 1 KiB of arguments. Older Nethermind puts a word before it. */
const REVERT_DATA = /^(?:Reverted )?0x((?:[0-9a-f]{2}){4,1028})$/

function readRevert(error: object): RpcResult<never> {
  const text = 'data' in error && typeof error.data === 'string' ? error.data : ''
  const digits = REVERT_DATA.exec(text)?.[1]
  return digits === undefined ? { kind: 'revert' } : { kind: 'revert', data: `0x${digits}` }
}

function messageOf(error: unknown): string {
  const { message } = Object(error)
  return typeof message === 'string' ? message : ''
}

function readRpcError(error: unknown): RpcResult<unknown> {
  if (typeof error !== 'object' || error === null) return { kind: 'fault', fault: 'refused' }
  const code = 'code' in error ? error.code : undefined
  const text = messageOf(error).slice(0, 200)
  // First, because a contract chooses the rest of a revert's message.
  if (code === 3 || REVERTS.test(text)) return readRevert(error)
  if (code === 4444 || /pruned history/i.test(text))
    return { kind: 'fault', fault: 'pruned history' }
  if (code === 429 || RATE_LIMITS.test(text)) return { kind: 'fault', fault: RATE_LIMITED }
  if (MISSING_BLOCK.test(text)) return { kind: 'fault', fault: 'lacks the block' }
  const refusal = REJECTIONS.find(([pattern]) => pattern.test(text))?.[1]
  if (refusal === undefined && ACCESS_DENIED.test(text))
    return { kind: 'fault', fault: 'access denied' }
  if (refusal === undefined && code === -32601) return { kind: 'fault', fault: 'lacks the method' }
  return { kind: 'fault', fault: 'refused', ...(refusal === undefined ? {} : { refusal }) }
}

/**
 * The messages of geth (which reth, anvil and newer Nethermind copy), erigon, besu, hardhat and
 * Nethermind before 2026.
 */
const REJECTIONS: readonly (readonly [RegExp, TransactionRejection])[] = [
  [/already ?(known|imported)|known transaction|txn with same hash/i, 'known'],
  [/nonce (is )?too low|nonce.{0,200}already used|old ?nonce/i, 'nonce-too-low'],
  [
    /underpriced|fee ?too ?low|less than block base fee|price below|replace existing tx|replacement ?not ?allowed|too low for the next block/i,
    'underpriced',
  ],
  [/insufficient ?funds|enough funds|exceeds account balance/i, 'no-funds'],
]

function isWorthRetrying({
  fault,
  refusal,
}: {
  fault: Fault
  refusal?: TransactionRejection
}): boolean {
  if (fault === 'refused') return refusal === undefined
  return ['unreachable', 'lacks the block'].includes(fault) || fault.startsWith('status ')
}

function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const stop = () => {
      clearTimeout(timer)
      signal.removeEventListener('abort', stop)
      resolve()
    }
    const timer = setTimeout(stop, milliseconds)
    signal.addEventListener('abort', stop, { once: true })
  })
}

type Limiter = {
  /** Waits for a slot. Returns `false` if the queue is full or the signal aborts. */
  enter(signal: AbortSignal): Promise<boolean>
  leave(): void
}

function createLimiter(concurrency: number): Limiter {
  let running = 0
  // In the order of their arrival.
  const waiting = new Set<() => void>()
  return {
    enter: async (signal) => {
      if (running < concurrency) {
        running++
        return true
      }
      if (waiting.size >= MAX_WAITING) return false
      return new Promise((resolve) => {
        const enter = () => {
          waiting.delete(enter)
          resolve(true)
        }
        waiting.add(enter)
        signal.addEventListener('abort', () => {
          if (waiting.delete(enter)) resolve(false)
        })
      })
    },
    leave: () => {
      const [next] = waiting
      // Hand the slot directly to the next request in the queue.
      if (next === undefined) running--
      else next()
    },
  }
}
