/**
 * Caches the identity of a running helper. While it cannot be obtained (the network is late,
 * operators are down, the release is not confirmed), the cache retries with backoff. Requests wait
 * through transient failures, because the CDH asks only once for each sealed value.
 *
 * A refresh fetches the environment of a newer release. It never changes the app key or the
 * mnemonic, and a failed one leaves the identity unchanged.
 * @module
 */
import { equalBytes } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { exponentialDelayMs } from '../../sdk/http/backoff.ts'
import { isTransient } from '../quorum/transient.ts'
import type { AppIdentity } from './identity.ts'
import { keepMnemonic } from './mnemonic-secret.ts'

/** The CDH and kata-agent give up after 50 s. */
export const CDH_WAIT_MS = 45_000
/** A request that has waited this long gets the next failure, even a transient one. */
const RETRY_WINDOW_MS = 55_000
/** Caps the backoff while a request is waiting. */
const WAITING_PAUSE_MS = 3000

export type IdentityState =
  | { status: 'starting'; attempts: number }
  | {
      status: 'retrying'
      attempts: number
      code: string
      message: string
      refusals?: readonly OperatorRefusal[]
    }
  | { status: 'ready'; attempts: number; marks: AppIdentity['marks'] }

export type IdentityCache = {
  /**
   * Waits through transient failures. Any other failure is thrown at once, until the next attempt.
   * @param waitMs - After this long the last failure is thrown, if there is one. Default: 55 s.
   */
  get(waitMs?: number): Promise<AppIdentity>
  /**
   * Runs a new quorum round. Concurrent calls share one round, and rounds are ten seconds apart.
   * @throws the round's error; the identity is then unchanged.
   */
  refresh(): Promise<AppIdentity>
  state(): IdentityState
  /** Ends retries and overwrites the app key. */
  stop(): void
}

export type IdentityCacheOptions = {
  obtain: (signal: AbortSignal) => Promise<AppIdentity>
  onAttempt?: (state: IdentityState) => void
  firstPauseMs?: number
  longestPauseMs?: number
  /** Minimum age of an identity before it is refreshed. @default 10000 */
  freshMs?: number
}

type Waiter = {
  retryUntilMs: number
  resolve: (identity: AppIdentity) => void
  reject: (reason: unknown) => void
}

export function createIdentityCache(options: IdentityCacheOptions): IdentityCache {
  const { obtain, onAttempt, firstPauseMs = 1000, longestPauseMs = 30_000 } = options
  const { freshMs = 10_000 } = options
  const stopped = new AbortController()
  const waiters = new Set<Waiter>()
  let state: IdentityState = { status: 'starting', attempts: 0 }
  let identity: AppIdentity | undefined
  let failure: { reason: unknown; atMs: number; jitter: number } | undefined
  /** Set between two attempts. */
  let pause: NodeJS.Timeout | undefined
  let lastRequestMs = 0
  let refreshing: Promise<AppIdentity> | undefined

  function attempt(): void {
    pause = undefined
    lastRequestMs = performance.now()
    obtain(stopped.signal).then(accept, fail)
  }

  function accept(obtained: AppIdentity): void {
    if (stopped.signal.aborted) {
      wipe(obtained)
      return
    }
    identity = obtained
    state = { status: 'ready', attempts: state.attempts + 1, marks: obtained.marks }
    onAttempt?.(state)
    for (const waiter of waiters) waiter.resolve(obtained)
  }

  function fail(reason: unknown): void {
    if (stopped.signal.aborted) return
    // Jitter keeps pods that failed together from retrying together.
    failure = { reason, atMs: performance.now(), jitter: 0.5 + Math.random() / 2 }
    state = describeFailure(reason, state.attempts + 1)
    onAttempt?.(state)
    for (const waiter of waiters) {
      if (isTransient(reason) && failure.atMs < waiter.retryUntilMs) continue
      waiters.delete(waiter)
      waiter.reject(reason)
    }
    scheduleAttempt()
  }

  function scheduleAttempt(): void {
    if (failure === undefined) return
    const backoffMs = exponentialDelayMs(state.attempts, firstPauseMs, longestPauseMs)
    const pauseMs = waiters.size > 0 ? Math.min(backoffMs, WAITING_PAUSE_MS) : backoffMs
    const dueMs = failure.atMs + pauseMs * failure.jitter
    clearTimeout(pause)
    pause = setTimeout(attempt, Math.max(0, dueMs - performance.now()))
  }

  async function get(waitMs = RETRY_WINDOW_MS): Promise<AppIdentity> {
    if (stopped.signal.aborted) throw stoppedError()
    if (identity !== undefined) return identity
    if (pause !== undefined && !isTransient(failure?.reason)) throw failure?.reason
    let stopWaiting = (): void => {}
    return await new Promise<AppIdentity>((resolve, reject) => {
      const retryUntilMs = performance.now() + Math.min(waitMs, RETRY_WINDOW_MS)
      const waiter = { retryUntilMs, resolve, reject }
      const deadline = setTimeout(() => failure && reject(failure.reason), waitMs)
      stopWaiting = () => {
        clearTimeout(deadline)
        waiters.delete(waiter)
      }
      waiters.add(waiter)
      if (pause !== undefined) scheduleAttempt()
    }).finally(() => stopWaiting())
  }

  async function replace(current: AppIdentity): Promise<AppIdentity> {
    lastRequestMs = performance.now()
    const obtained = await obtain(stopped.signal)
    const isSameKey = equalBytes(obtained.appKey, current.appKey)
    wipe(obtained)
    if (stopped.signal.aborted) throw stoppedError()
    if (!isSameKey)
      throw new EigenxError('KEY_MISMATCH', 'the refresh gave another app key and is ignored', {})
    const environment = keepMnemonic(current.environment, obtained.environment)
    // Keep the existing key buffers: a request in progress may still read them.
    identity = { ...obtained, appKey: current.appKey, keys: current.keys, environment }
    state = { status: 'ready', attempts: state.attempts + 1, marks: obtained.marks }
    return identity
  }

  attempt()
  return {
    get,
    refresh: async () => {
      const current = await get()
      if (refreshing === undefined && performance.now() - lastRequestMs < freshMs) return current
      refreshing ??= replace(current).finally(() => {
        refreshing = undefined
      })
      return await refreshing
    },
    state: () => state,
    stop: () => {
      stopped.abort()
      clearTimeout(pause)
      if (identity !== undefined) wipe(identity)
      for (const waiter of waiters) waiter.reject(stoppedError())
    },
  }
}

function wipe({ appKey, keys }: AppIdentity): void {
  for (const key of [appKey, ...(keys?.values() ?? [])]) key.fill(0)
}

function describeFailure(reason: unknown, attempts: number): IdentityState {
  return {
    status: 'retrying',
    attempts,
    code: isEigenxError(reason) ? reason.code : 'INTERNAL',
    message: isEigenxError(reason) ? reason.shortMessage : 'unexpected failure',
    ...(isEigenxError(reason, 'QUORUM_NOT_REACHED') ? { refusals: reason.details.refusals } : {}),
  }
}

export function stoppedError(): EigenxError<'KEY_NOT_READY'> {
  return new EigenxError('KEY_NOT_READY', 'the helper is stopping', {})
}
