/** Rate limiter per client. @module */
import { EigenxError } from '../sdk/errors.ts'

const OVERFLOW_KEY = 'others'

export type RateLimiter = {
  /** @returns Milliseconds until the client's next request is allowed; 0 if it is allowed now. */
  wait: (caller: string, nowMs: number) => number
  /** Charges the client. @param costMs - How long this charge takes to replenish. */
  take: (caller: string, costMs: number, nowMs: number) => void
}

/**
 * The generic cell rate algorithm (GCRA). It stores one timestamp per client: when that client's
 * budget is full again.
 * @param burstMs - An idle client may spend this much at once, plus one more request.
 * @param callers - How many clients are tracked. All further ones share one budget.
 * @param maxDebtMs - What a client spends beyond this is forgiven.
 */
export function createRateLimiter(
  burstMs: number,
  callers: number,
  maxDebtMs: number = 2 * burstMs,
): RateLimiter {
  const fullAtMs = new Map<string, number>()
  let sweptMs = 0
  const keyOf = (caller: string, nowMs: number): string => {
    if (fullAtMs.has(caller) || fullAtMs.size < callers) return caller
    if (Math.abs(nowMs - sweptMs) >= burstMs) {
      for (const [name, atMs] of fullAtMs) if (atMs <= nowMs) fullAtMs.delete(name)
      sweptMs = nowMs
    }
    return fullAtMs.size < callers ? caller : OVERFLOW_KEY
  }
  const debtOf = (name: string, nowMs: number): number => {
    const debtMs = (fullAtMs.get(name) ?? 0) - nowMs
    // No debt can be that large, even with rounding errors, so the clock was set back.
    return debtMs > maxDebtMs + 1 ? 0 : Math.max(0, debtMs)
  }
  return {
    wait: (caller, nowMs) => Math.max(0, debtOf(keyOf(caller, nowMs), nowMs) - burstMs),
    take: (caller, costMs, nowMs) => {
      const name = keyOf(caller, nowMs)
      fullAtMs.set(name, nowMs + Math.min(maxDebtMs, debtOf(name, nowMs) + costMs))
    },
  }
}

export function rateLimited(waitMs: number): EigenxError<'RATE_LIMITED'> {
  return new EigenxError(
    'RATE_LIMITED',
    'too many requests',
    { retryAfterSeconds: Math.max(1, Math.ceil(waitMs / 1000)) },
    { hint: 'Retry later. Clients behind one address share its rate limit.' },
  )
}
