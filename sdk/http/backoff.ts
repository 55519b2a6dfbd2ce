/** Exponential backoff, and when an outgoing HTTP request is retried (RFC 9110, 10.2.3). @module */

/**
 * The delay after a number of consecutive failures, without jitter.
 * @param failures - From 1, which gives `baseMs`.
 */
export const exponentialDelayMs = (failures: number, baseMs: number, maxMs: number): number =>
  Math.min(maxMs, baseMs * 2 ** (failures - 1))

/** A timer fires at once from 2^31 ms on, which is almost 25 days. This leaves room for rounding. */
const MAX_TIMER_MS = 2_147_000_000

export const clampTimerMs = (delayMs: number): number => Math.min(delayMs, MAX_TIMER_MS)

export type RetryPolicy = {
  /** Including the first. */
  attempts: number
  /** Before the second attempt; doubles with each further one. */
  baseDelayMs: number
  /** Caps the backoff. A longer Retry-After ends the retries, since retrying early is futile. */
  maxDelayMs: number
}

export const DEFAULT_RETRY: RetryPolicy = { attempts: 4, baseDelayMs: 250, maxDelayMs: 30_000 }

const RETRYABLE_STATUSES: readonly number[] = [408, 429, 500, 502, 503, 504]
const MAX_RETRY_AFTER_SECONDS = 99_999

export const isRetryableStatus = (status: number): boolean => RETRYABLE_STATUSES.includes(status)

/**
 * @param header - Seconds or an HTTP date.
 * @param nowMs - The server's time where it is known, so that clock skew does not count.
 * @returns Whole seconds, or `undefined` for a missing or malformed header.
 */
export function parseRetryAfter(header: string | undefined, nowMs: number): number | undefined {
  if (header === undefined) return undefined
  if (/^\d{1,5}$/.test(header)) return Number(header)
  const atMs = /^[A-Z][a-z]+, .{18,20} GMT$/.test(header) ? Date.parse(header) : Number.NaN
  if (Number.isNaN(atMs)) return undefined
  return Math.min(MAX_RETRY_AFTER_SECONDS, Math.max(0, Math.ceil((atMs - nowMs) / 1000)))
}

/**
 * Exponential backoff with jitter, never shorter than Retry-After.
 * @param failures - Attempts so far, from 1.
 * @param random - In [0, 1).
 * @returns Milliseconds, or `undefined` to give up.
 */
export function retryDelayMs(
  policy: RetryPolicy,
  failures: number,
  retryAfterSeconds: number | undefined,
  random: number,
): number | undefined {
  const requestedMs = 1000 * (retryAfterSeconds ?? 0)
  if (failures >= policy.attempts || requestedMs > policy.maxDelayMs) return undefined
  const halfMs = exponentialDelayMs(failures, policy.baseDelayMs, policy.maxDelayMs) / 2
  return Math.ceil(Math.max(requestedMs, halfMs) + random * halfMs)
}
