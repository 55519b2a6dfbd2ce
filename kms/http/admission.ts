/**
 * Decides which requests of a route class run: the rate limit per client, then the gate. Pure.
 *
 * A cluster behind one NAT needs a large burst, but a client that held a thousand queue tickets would
 * delay everybody else. So only the first part of a burst may queue. The rest is *best-effort*: it
 * runs while the operator is less than half busy, and takes neither a ticket nor a slot of the gate.
 * @module
 */
import type { RouteLimit } from '../config/operator-toml.ts'
import { createRateLimiter, rateLimited } from '../rate-limiter.ts'
import { createGate, type Gate } from './gate.ts'

const MIN_QUEUED_BURST = 20
const QUEUED_SECONDS = 2

export type AdmissionLimit = RouteLimit & {
  /** The part of `burst` that may queue. @default all of it */
  queuedBurst?: number
}

/** A rate-limited request gets no ticket. */
export type Refusal = { retryAfterSeconds: number; ticket?: string }

/**
 * Call it when the request's body has arrived; the slots may have filled up meanwhile.
 * @returns A refusal, or the function to call when the request's work has ended.
 */
export type Start = () => Refusal | (() => void)

export type Admission = Pick<Gate, 'backpressureMs'> & {
  admit: (caller: string, ticket: string) => Refusal | Start
  /**
   * Counts a costly request as this many further ones. Once the burst is spent, the charge also delays
   * the requests that may queue, by at most `queuedBurst`, so pods of the largest release still start.
   */
  charge: (caller: string, requests: number) => void
}

/** The limit of a route that whole clusters call at once. */
export function withBestEffort(limit: RouteLimit): AdmissionLimit {
  const queuedBurst = Math.max(MIN_QUEUED_BURST, QUEUED_SECONDS * limit.perSecond)
  return { ...limit, queuedBurst: Math.min(limit.burst, queuedBurst) }
}

/**
 * @param callers - How many clients are tracked.
 * @param clock - Milliseconds.
 */
export function createAdmission(
  { perSecond, burst, concurrent, queuedBurst = burst }: AdmissionLimit,
  callers: number,
  clock: () => number,
): Admission {
  const costMs = 1000 / perSecond
  // No debt is forgiven, because requests that run at once are all charged afterwards.
  const queued = createRateLimiter(queuedBurst * costMs, callers, Number.POSITIVE_INFINITY)
  const total = queuedBurst < burst ? createRateLimiter(burst * costMs, callers) : undefined
  const gate = createGate(concurrent, clock)
  let running = 0

  const run = (leave?: () => void): (() => void) => {
    running++
    return () => {
      running--
      leave?.()
    }
  }
  const admitBestEffort = (caller: string, waitMs: number): Refusal | Start => {
    const hasRoom = (): boolean => running < concurrent / 2 && total?.wait(caller, clock()) === 0
    const refuse = (): Refusal =>
      rateLimited(Math.min(waitMs, total?.wait(caller, clock()) ?? waitMs)).details
    if (!hasRoom()) return refuse()
    return () => {
      if (!hasRoom()) return refuse()
      total?.take(caller, costMs, clock())
      return run()
    }
  }
  /**
   * Admission leaves a wait of at most one request. A longer wait was charged after the client's
   * headers arrived, or after its ticket was issued. @returns `undefined` without such a debt.
   */
  const admitInDebt = (caller: string): Refusal | Start | undefined => {
    const waitMs = queued.wait(caller, clock())
    return waitMs > 2 * costMs ? admitBestEffort(caller, waitMs) : undefined
  }
  return {
    backpressureMs: gate.backpressureMs,
    charge: (caller, requests) => {
      total?.take(caller, requests * costMs, clock())
      if (total?.wait(caller, clock()) === 0) return
      queued.take(caller, Math.min(requests, queuedBurst) * costMs, clock())
    },
    admit: (caller, ticket) => {
      const position = gate.positionOf(caller, ticket)
      // A ticket holder was charged when the ticket was issued. Many pods may share one address.
      if (position === undefined) {
        const nowMs = clock()
        const waitMs = queued.wait(caller, nowMs)
        if (waitMs > 0) return admitBestEffort(caller, waitMs)
        queued.take(caller, costMs, nowMs)
        total?.take(caller, costMs, nowMs)
      }
      const start: Start = () => {
        const inDebt = admitInDebt(caller)
        if (inDebt !== undefined) return typeof inDebt === 'function' ? inDebt() : inDebt
        return gate.shed(caller, position) ?? run(gate.enter(caller, position))
      }
      return admitInDebt(caller) ?? gate.shed(caller, position) ?? start
    },
  }
}
