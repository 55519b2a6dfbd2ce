/** Waits until a change of the app is final on chain. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { exponentialDelayMs } from '../../../sdk/http/backoff.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { isSame } from '../../chain/release-info.ts'
import {
  AWAITS_FINALITY,
  describeWait,
  publishable,
  type ReleaseView,
  readView,
} from '../../chain/status.ts'
import { type Io, UsageError } from '../../io.ts'

const FIRST_PAUSE_MS = 250
/** For a timelock or a confirmation, which can take days, and for providers that fail. */
const LONGEST_PAUSE_MS = 12_000
const FINALITY_PAUSE_MS = 2_000
/** For this long, some nodes of a provider may lack the block with the transaction. */
const CATCH_UP_MS = 12_000

export type WaitResult = {
  /**
   * `final`: the release is current in a final block, which says nothing about the operators.
   * `inactive`: the app is not started, or has no release, so no pod gets a key.
   */
  status: 'final' | 'inactive' | 'stopped' | 'timelocked' | 'timeout' | 'interrupted'
  view?: ReleaseView
}

/** A `WaitResult` ends the wait. A string continues it, and tells the user what is still awaited. */
type Check = (view: ReleaseView, mayProvidersLag: boolean) => Promise<WaitResult | string>

/** Called after each poll that ends no wait. `view` is absent if the providers failed. */
export type OnWait = (view: ReleaseView | undefined, elapsedSeconds: number) => void

/** Polls the chain, and reports each awaited condition once. */
export async function waitFor(
  io: Io,
  chain: AppChain,
  check: Check,
  timeoutSeconds = Number.POSITIVE_INFINITY,
  onWait?: OnWait,
): Promise<WaitResult> {
  const interruption = new AbortController()
  const { signal } = interruption
  void io.interrupted().then(() => interruption.abort())
  const startedAt = performance.now()
  let reported = ''
  for (let poll = 1; ; poll++) {
    const mayProvidersLag = performance.now() - startedAt < CATCH_UP_MS
    const reading = readView(chain)
    const seen = await reading
      .then((view) => check(view, mayProvidersLag))
      .catch((error: unknown) => {
        // During the wait, providers may fail or be at different heights.
        if (isEigenxError(error, 'CHAIN_UNAVAILABLE')) return error.shortMessage
        if (isEigenxError(error, 'CHAIN_DISAGREES')) return error.shortMessage
        throw error
      })
    if (typeof seen !== 'string') return seen
    if (seen !== reported) io.err(`${seen} Ctrl-C only stops waiting.`)
    reported = seen
    onWait?.(await reading.catch(() => undefined), (performance.now() - startedAt) / 1000)
    const leftMs = startedAt + 1000 * timeoutSeconds - performance.now()
    if (leftMs <= 0) return { status: 'timeout' }
    const longestMs =
      seen === AWAITS_FINALITY || mayProvidersLag ? FINALITY_PAUSE_MS : LONGEST_PAUSE_MS
    const pauseMs = exponentialDelayMs(poll, FIRST_PAUSE_MS, longestMs)
    await sleep(Math.min(pauseMs, leftMs), undefined, { signal }).catch(() => undefined)
    if (signal.aborted) return { status: 'interrupted' }
  }
}

/**
 * Builds the check that `waitFor` repeats until `release` is the app's current release in a final block.
 * @param patienceSeconds - The longest remaining timelock to wait for. If this is absent, no timelock
 *   ends the wait.
 */
export function createReleaseCheck(
  chain: AppChain,
  release: ReleaseContent,
  patienceSeconds?: number,
): Check {
  return async (view, mayProvidersLag) => {
    const { pending, current, abi } = view.releases
    const content = publishable(release, abi)
    const newest = pending ?? current
    if (!isSame(newest, content)) return explainMissingRelease(view, mayProvidersLag)

    if (!needsConfirmation(view, content)) return checkFinality(view, content)

    if (timelockEndsWait(view, patienceSeconds, mayProvidersLag))
      return { status: 'timelocked', view }
    return describeWait(chain, view.releases)
  }
}

/** Whether `content`, the app's newest release, must still be confirmed to become current. */
function needsConfirmation({ releases }: ReleaseView, content: ReleaseContent): boolean {
  if (releases.pending === undefined) return false

  // A rollback overwrites an unwanted pending upgrade with a copy of the current release.
  // Confirming that copy would change nothing, so its timelock is not worth the wait.
  const isTimelocked = releases.timelock?.pending !== undefined
  return !(isTimelocked && isSame(releases.current, content))
}

/** Operators serve a release once it is final, unless the app is not started. */
function checkFinality(view: ReleaseView, content: ReleaseContent): WaitResult | string {
  const isServed = 'release' in view.served && isSame(view.served.release, content)
  if (isServed) return { status: 'final', view }
  if (view.releases.status !== 'STARTED') return { status: 'inactive', view }
  return AWAITS_FINALITY
}

function timelockEndsWait(
  { releases }: ReleaseView,
  patienceSeconds: number | undefined,
  mayProvidersLag: boolean,
): boolean {
  const lock = releases.timelock?.pending
  if (lock === undefined || patienceSeconds === undefined) return false

  if (lock.state === 'waiting') return lock.readyAt - releases.latest.timestamp > patienceSeconds
  // A lagging provider still shows the expired timelock of an earlier attempt.
  if (lock.state === 'expired') return !mayProvidersLag
  // The delay is over, so the caller can confirm the release.
  return true
}

/** @throws UsageError if the providers are not the cause. */
function explainMissingRelease(view: ReleaseView, mayProvidersLag: boolean): string {
  if (mayProvidersLag) return 'Not all RPC providers have the release yet.'
  if (view.releases.unavailable) return `${view.releases.unavailable.shortMessage}.`
  throw new UsageError('another release has been published meanwhile')
}

/** Operators refuse a stopped app at once, and serve a started one from finality on. */
export function statusReached(chain: AppChain, wanted: 'STARTED' | 'STOPPED'): Check {
  return async (view) => {
    const { status, current, pending } = view.releases
    if (status !== wanted) return `The app is still ${status}.`
    if (wanted === 'STOPPED') return { status: 'stopped', view }
    if ('release' in view.served) return { status: 'final', view }
    if (current !== undefined) return AWAITS_FINALITY
    return pending ? describeWait(chain, view.releases) : { status: 'inactive', view }
  }
}
