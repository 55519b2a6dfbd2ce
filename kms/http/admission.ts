/**
 * Decides which requests of a route class run. Pure.
 *
 * A cluster behind one NAT needs a large burst, but a client that held a thousand queue tickets would
 * delay everybody else. So each client has two rate limits, which refill at the same rate:
 *
 * - Within `queuedBurst`, a request goes to the gate, which gives it a slot or a queue ticket.
 * - Beyond that and within `burst`, a request is *best-effort*: it runs while the operator is less than
 *   half busy, and takes neither a ticket nor a slot of the gate.
 *
 * A request is checked twice, by `admit` when its headers arrive and by `start` when its body has arrived.
 * Only then is its cost known, so `charge` can overdraw the first limit. Until that *debt* is repaid, all
 * requests of the client are best-effort, even those that were admitted or got a ticket before.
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
export type Refusal = { kind: 'refused'; retryAfterSeconds: number; ticket?: string }
/** Call `start` when the request's body has arrived; the slots may have filled up meanwhile. */
export type Admitted = { kind: 'admitted'; start: () => Running | Refusal }
/** Call `leave` when the request's work has ended. */
export type Running = { kind: 'running'; leave: () => void }

export type Admission = Pick<Gate, 'backpressureMs'> & {
  admit: (caller: string, ticket: string) => Admitted | Refusal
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
  const queuedLimit = createRateLimiter(queuedBurst * costMs, callers, Number.POSITIVE_INFINITY)
  const burstLimit = queuedBurst < burst ? createRateLimiter(burst * costMs, callers) : undefined
  const gate = createGate(concurrent, clock)
  let running = 0

  const queueWaitMs = (caller: string): number => queuedLimit.wait(caller, clock())
  const burstWaitMs = (caller: string): number =>
    burstLimit?.wait(caller, clock()) ?? Number.POSITIVE_INFINITY
  /** Admission alone leaves a wait of at most one request, so a longer wait comes from `charge`. */
  const isInDebt = (caller: string): boolean => queueWaitMs(caller) > 2 * costMs

  function admit(caller: string, ticket: string): Admitted | Refusal {
    const position = gate.positionOf(caller, ticket)
    // A ticket holder was charged when the ticket was issued. Many pods may share one address.
    if (position === undefined) {
      if (queueWaitMs(caller) > 0) return admitBestEffort(caller)
      queuedLimit.take(caller, costMs, clock())
      burstLimit?.take(caller, costMs, clock())
    }
    if (isInDebt(caller)) return admitBestEffort(caller)
    return shed(caller, position) ?? { kind: 'admitted', start: () => start(caller, position) }
  }

  function start(caller: string, position: number | undefined): Running | Refusal {
    if (isInDebt(caller)) return startBestEffort(caller)
    return shed(caller, position) ?? run(gate.enter(caller, position))
  }

  function shed(caller: string, position: number | undefined): Refusal | undefined {
    const rejection = gate.shed(caller, position)
    return rejection && { kind: 'refused', ...rejection }
  }

  function admitBestEffort(caller: string): Admitted | Refusal {
    return refuseBestEffort(caller) ?? { kind: 'admitted', start: () => startBestEffort(caller) }
  }

  function startBestEffort(caller: string): Running | Refusal {
    const refusal = refuseBestEffort(caller)
    if (refusal !== undefined) return refusal
    burstLimit?.take(caller, costMs, clock())
    return run()
  }

  function refuseBestEffort(caller: string): Refusal | undefined {
    if (running < concurrent / 2 && burstWaitMs(caller) === 0) return undefined
    const waitMs = Math.min(queueWaitMs(caller), burstWaitMs(caller))
    return { kind: 'refused', ...rateLimited(waitMs).details }
  }

  function run(freeSlot?: () => void): Running {
    running++
    const leave = (): void => {
      running--
      freeSlot?.()
    }
    return { kind: 'running', leave }
  }

  function charge(caller: string, requests: number): void {
    burstLimit?.take(caller, requests * costMs, clock())
    if (burstWaitMs(caller) > 0)
      queuedLimit.take(caller, Math.min(requests, queuedBurst) * costMs, clock())
  }

  return { admit, charge, backpressureMs: gate.backpressureMs }
}
