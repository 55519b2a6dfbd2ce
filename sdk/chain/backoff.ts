/**
 * Backoff after HTTP 429. RPC providers limit a whole account, so all requests to one provider
 * share one pause.
 * @module
 */
import { exponentialDelayMs } from '../http/backoff.ts'

const FIRST_PAUSE_MS = 250
const MAX_PAUSE_MS = 4_000
/** A longer Retry-After is shortened: a wrong header must not disable a provider for hours. */
const MAX_RETRY_AFTER_MS = 30_000

export type Backoff = {
  /** Milliseconds until the next request may be sent. */
  remainingMs(): number
  limited(retryAfterSeconds: number | undefined): void
  succeeded(): void
}

/**
 * @param now - Monotonic milliseconds.
 * @param random - Uniform in [0, 1). Spreads the retries of pods that share an API key.
 */
export function createBackoff(now: () => number, random: () => number): Backoff {
  let resumeAt = 0
  let rejections = 0
  return {
    remainingMs: () => Math.max(0, resumeAt - now()),
    limited: (retryAfterSeconds = 0) => {
      // Concurrent requests are rejected together and count as one rejection.
      if (resumeAt <= now()) {
        const pauseMs = exponentialDelayMs(++rejections, FIRST_PAUSE_MS, MAX_PAUSE_MS)
        resumeAt = now() + pauseMs * (1 + random() / 2)
      }
      resumeAt = Math.max(resumeAt, now() + Math.min(1000 * retryAfterSeconds, MAX_RETRY_AFTER_MS))
    },
    succeeded: () => {
      rejections = 0
    },
  }
}
