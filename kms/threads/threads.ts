/**
 * A pool of worker threads for `POST /secrets`, so that an operator uses all cores when many pods
 * start at once. The main thread then does the I/O, and keeps the key share and the audit log.
 *
 * Workers run only under load, because each takes memory and time to start. Until one is ready, and
 * if one exits during a request, the main thread handles the request itself.
 * @module
 */

import { availableParallelism, totalmem } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { coalesceBlockReads } from '../authorize/chain.ts'
import type { FindVcek } from '../authorize/types.ts'
import type { SeenCrl, SeenCrls } from '../collateral/seen-crls.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { AdmittedRequest, RouteHandler } from '../http/guard.ts'
import type { RequestContext, RouteResponse } from '../http/responses.ts'
import { type SecretsDeps, secretsHandler } from '../http/secrets.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { connect } from './calls.ts'

/** Workers start at this many concurrent requests. */
const MIN_CONCURRENT_REQUESTS = 4
/** Workers exit after this long without such a load. */
const IDLE_MS = 60_000
/** The bundler puts the worker's file beside this one. */
const FILE = new URL('./worker.js', import.meta.url)
/** A quarter of V8's default, which saves about 25 MiB per thread. */
const YOUNG_MIB = 12
/** The minimum time between two starts, in case workers keep failing. */
const RESTART_MS = 1_000

/** The memory budgeted per worker: several times what it uses. */
const MEMORY_PER_THREAD = 256 * 1024 * 1024

/** One per core, bounded by memory and by the concurrency limit. */
function usefulThreads(requests: number): number {
  const cores = availableParallelism()
  // A container may have much less memory than its machine. `constrainedMemory` is 0 without a
  // limit.
  const memory = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
  return cores === 1 ? 0 : Math.min(cores, requests, Math.floor(memory / MEMORY_PER_THREAD))
}

export type ThreadData = { config: KmsConfig }

/** A request, with the parts of its context that the response depends on. */
export type PodRequest = Omit<AdmittedRequest, 'isGone'> & {
  callId: number
  requestId: string
  accept: string
}

export type WorkerApi = {
  /** @returns `undefined` if the main thread must handle the request. */
  handle: (request: PodRequest) => Promise<RouteResponse | undefined>
  /** Adopts the certificate revocation lists (CRLs) that other threads have seen. */
  addCrls: (lists: readonly SeenCrl[]) => void
  /** Reads the collateral folders again. */
  refresh: () => Promise<unknown>
}

/** What workers may call in the main thread. */
export type MainThreadApi = Omit<ChainReader, 'chainId' | 'finality' | 'close'> &
  Pick<SecretsDeps, 'record' | 'onRefused'> &
  SecretsDeps['decision']['keys'] & {
    log: (level: 'info' | 'error', fields: object, text: string) => void
    findVcek: FindVcek
    charge: (caller: string, requests: number) => void
    /** Passes a CRL to all threads, so that none accepts an older one. */
    shareCrl: (list: SeenCrl) => void
    /** Takes slots in the `ConcurrencyQuota` until that call has returned. @throws OVERLOADED */
    takeQuota: (callId: number, holders: readonly string[]) => Promise<void>
    ready: () => void
  }

export type ThreadsInput = {
  config: KmsConfig
  reader: ChainReader
  seen: SeenCrls
  log: Log
  /** Unix milliseconds. */
  now: () => number
  /** @default the file beside this one */
  file?: URL
}

type Thread = {
  worker: Worker
  api: ReturnType<typeof connect<WorkerApi, MainThreadApi>>
  /** A retired worker exits when its requests have finished. */
  state: 'starting' | 'ready' | 'retired'
  openCalls: number
  /** By call id, what frees its quota slots. Kept here, because a worker may exit during a call. */
  quotaReleases: Map<number, () => void>
}

export type Threads = ReturnType<typeof createThreads>

export function createThreads(input: ThreadsInput) {
  const { config, now } = input
  const { threads: poolSize = usefulThreads(config.limits.secrets.concurrent) } = config.limits
  const reader = coalesceBlockReads(input.reader, now)
  const threads = new Set<Thread>()

  const retire = () => {
    for (const thread of threads) {
      thread.state = 'retired'
      endIfRetiredAndIdle(thread)
    }
  }
  const idleTimer = setTimeout(retire, IDLE_MS).unref()

  let lastStartMs = Number.NEGATIVE_INFINITY
  const fillPool = (deps: SecretsDeps) => {
    if (now() - lastStartMs < RESTART_MS) return
    lastStartMs = now()
    while (threads.size < poolSize) addThread(threads, input, reader, deps)
  }

  let lastCallId = 0
  /**
   * `isGone` is dropped, because a function cannot be sent to another thread.
   * @returns `undefined` if the main thread must handle the request.
   */
  const handleInWorker = async (c: RequestContext, { isGone: _, ...admitted }: AdmittedRequest) => {
    const thread = leastBusy(readyThreads(threads))
    if (thread === undefined) return undefined

    const requestId = c.get('requestId')
    const accept = c.req.header('accept') ?? ''
    const callId = ++lastCallId
    thread.openCalls++
    try {
      return await thread.api.handle({ ...admitted, callId, requestId, accept })
    } catch {
      // The worker failed, so the main thread handles the request.
      return undefined
    } finally {
      thread.quotaReleases.get(callId)?.()
      thread.quotaReleases.delete(callId)
      thread.openCalls--
      endIfRetiredAndIdle(thread)
    }
  }

  let concurrentRequests = 0
  const handler = (deps: SecretsDeps): RouteHandler<RequestContext> => {
    const handleInMainThread = secretsHandler(deps)
    return async (c, admitted) => {
      concurrentRequests++
      if (concurrentRequests >= MIN_CONCURRENT_REQUESTS) {
        // The load continues, so postpone the workers' retirement.
        idleTimer.refresh()
        fillPool(deps)
      }
      try {
        return (await handleInWorker(c, admitted)) ?? (await handleInMainThread(c, admitted))
      } finally {
        concurrentRequests--
      }
    }
  }

  return {
    broadcastCrls: (...lists: readonly SeenCrl[]) => broadcastCrls(threads, lists),
    refresh: () => Promise.allSettled(readyThreads(threads).map(({ api }) => api.refresh())),
    retire,
    handler,
    close: () => Promise.all([...threads].map(({ worker }) => worker.terminate())),
  }
}

/** Starts a worker, and serves its calls to the main thread. It is in `threads` until it exits. */
function addThread(
  threads: Set<Thread>,
  { config, seen: seenCrls, log, file = FILE }: ThreadsInput,
  reader: ReturnType<typeof coalesceBlockReads>,
  deps: SecretsDeps,
): void {
  const worker = spawnWorker(file, config)
  // The worker's calls arrive as messages, so `thread` below exists by then.
  const main: MainThreadApi = {
    ...reader,
    ...forwardedCalls(deps),
    shareCrl: (list) => {
      seenCrls.learn(list)
      broadcastCrls(threads, [list])
    },
    takeQuota: async (callId, holders) => {
      const release = await deps.decision.quota?.(holders)
      if (release !== undefined) thread.quotaReleases.set(callId, release)
    },
    ready: () => {
      // A worker that was retired while it started stays retired.
      if (thread.state === 'starting') thread.state = 'ready'
      log.info({ event: 'thread', threads: threads.size }, 'worker thread ready')
      sendCrls(thread, seenCrls.all())
    },
  }

  const api = connect<WorkerApi, MainThreadApi>(worker, main)
  const thread: Thread = { worker, api, state: 'starting', openCalls: 0, quotaReleases: new Map() }
  threads.add(thread)
  worker.on('error', (error) => log.error(errorFields(error), 'a worker thread failed'))
  worker.once('exit', () => threads.delete(thread))
}

function spawnWorker(file: URL, config: KmsConfig): Worker {
  const worker = new Worker(file, {
    workerData: { config },
    env: {},
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MIB },
  })
  worker.unref()
  return worker
}

/** The calls of a worker that need nothing of the pool. */
function forwardedCalls(
  deps: SecretsDeps,
): Pick<MainThreadApi, 'sign' | 'findVcek' | 'charge' | 'record' | 'onRefused' | 'log'> {
  return {
    sign: (...args) => deps.decision.keys.sign(...args),
    findVcek: async (...args) =>
      deps.decision.findVcek?.(...args) ?? { reason: 'no VCEK source', isTemporary: false },
    charge: (...args) => deps.decision.charge?.(...args),
    record: deps.record,
    onRefused: deps.onRefused,
    log: (level, fields, text) => deps.log[level](fields, text),
  }
}

const readyThreads = (threads: ReadonlySet<Thread>): Thread[] =>
  [...threads].filter(({ state }) => state === 'ready')

const leastBusy = (threads: readonly Thread[]): Thread | undefined =>
  threads.toSorted((a, b) => a.openCalls - b.openCalls)[0]

function broadcastCrls(threads: ReadonlySet<Thread>, lists: readonly SeenCrl[]): void {
  for (const thread of readyThreads(threads)) sendCrls(thread, lists)
}

function sendCrls({ api }: Thread, lists: readonly SeenCrl[]): void {
  // A worker may exit while the message is on its way.
  void api.addCrls.asEvent(lists).catch(() => undefined)
}

function endIfRetiredAndIdle({ state, openCalls, worker }: Thread): void {
  if (state === 'retired' && openCalls === 0) void worker.terminate()
}
