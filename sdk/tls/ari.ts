/** A CA's response to a request for ACME Renewal Information (RFC 9773, sections 4.2 and 4.3). @module */
import type { Advice } from './renewal.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const TIMESTAMP = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i

/** After a long-term error, or from a CA without ARI. */
export const NO_ADVICE: Advice = { retryAfterMs: 6 * HOUR_MS }
/** After a timeout or a 5xx status. */
export const NO_ADVICE_YET: Advice = { retryAfterMs: HOUR_MS }

export function parseAdvice(
  { status, body, retryAfter }: { status: number; body: unknown; retryAfter: unknown },
  now: number,
): Advice {
  if (status !== 200) return status >= 500 ? NO_ADVICE_YET : NO_ADVICE
  const { suggestedWindow, explanationURL } = Object(body)
  const start = parseTime(suggestedWindow?.start)
  const end = parseTime(suggestedWindow?.end)
  if (!(start < end)) return NO_ADVICE
  const waitMs = parseRetryAfter(retryAfter, now)
  return {
    window: { start, end },
    explanationUrl: typeof explanationURL === 'string' ? explanationURL : undefined,
    retryAfterMs: Number.isNaN(waitMs)
      ? NO_ADVICE.retryAfterMs
      : Math.min(Math.max(waitMs, MINUTE_MS), 24 * HOUR_MS),
  }
}

/** @returns Milliseconds, or NaN without a valid header. */
export function parseRetryAfter(header: unknown, now: number): number {
  const text = `${header}`.trim()
  return /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - now
}

function parseTime(value: unknown): number {
  return typeof value === 'string' && TIMESTAMP.test(value) ? Date.parse(value) : Number.NaN
}
