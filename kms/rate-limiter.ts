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
 * The generic cell rate algorithm (GCRA). For each client, it stores when that client's budget is
 * full again.
 * @param burstMs - An idle client may spend this much at once, plus one more request.
 * @param callers - How many clients are tracked. All further ones share one budget.
 * @param maxDebtMs - What a client spends beyond this is forgiven.
 */
export function createRateLimiter(
  burstMs: number,
  callers: number,
  maxDebtMs: number = 2 * burstMs,
): RateLimiter {
  const clients = new Map<string, { chargedAtMs: number; fullAtMs: number }>()
  let sweptMs = 0
  const debtOf = (name: string, nowMs: number): number => {
    const { chargedAtMs = 0, fullAtMs = 0 } = clients.get(name) ?? {}
    const wasClockSetBack = nowMs < chargedAtMs - burstMs
    return wasClockSetBack ? 0 : Math.max(0, fullAtMs - nowMs)
  }
  const keyOf = (caller: string, nowMs: number): string => {
    if (clients.has(caller) || clients.size < callers) return caller
    if (Math.abs(nowMs - sweptMs) >= burstMs) {
      for (const name of clients.keys()) if (debtOf(name, nowMs) === 0) clients.delete(name)
      sweptMs = nowMs
    }
    return clients.size < callers ? caller : OVERFLOW_KEY
  }
  return {
    wait: (caller, nowMs) => Math.max(0, debtOf(keyOf(caller, nowMs), nowMs) - burstMs),
    take: (caller, costMs, nowMs) => {
      const name = keyOf(caller, nowMs)
      const debtMs = Math.min(maxDebtMs, debtOf(name, nowMs) + costMs)
      clients.set(name, { chargedAtMs: nowMs, fullAtMs: nowMs + debtMs })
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
