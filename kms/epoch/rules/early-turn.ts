/**
 * While members disagree about a key or a leave, a node with new terms takes an *early turn*: it
 * proposes without waiting for the open attempts. Every member deals in every such attempt, so a
 * slow set would open attempts faster than it finishes them. The wait for an early turn therefore
 * pauses while the node has dealings to verify.
 * @module
 */
import { isVerifying, MAX_TIMEOUT_GROWTH } from './progress.ts'
import type { Attempt, EpochOptions, Millis } from './state.ts'

export type EarlyTurn = {
  /** Since when this node has had other terms to propose than its last. */
  changedAt: Millis
  /** How much of that time the node has spent with unverified dealings. */
  pausedMs: Millis
  /** The time of the last update, if the node had unverified dealings then. */
  busyAt: Millis | undefined
}

export function trackEarlyTurn(
  before: EarlyTurn | undefined,
  attempts: readonly Attempt[],
  now: Millis,
): EarlyTurn {
  const busyAt = attempts.some(isVerifying) ? now : undefined
  if (before === undefined) return { changedAt: now, pausedMs: 0, busyAt }

  // The bounds cover a clock that was set back.
  const changedAt = Math.min(before.changedAt, now)
  const busyMs = Math.max(0, now - (before.busyAt ?? now))
  return { changedAt, pausedMs: Math.min(before.pausedMs + busyMs, now - changedAt), busyAt }
}

/** The time from which the node counts the turns of the members before it. */
export function startOfEarlyTurns(
  turn: EarlyTurn | undefined,
  { attemptMs }: Pick<EpochOptions, 'attemptMs'>,
): Millis {
  if (turn === undefined) return Number.POSITIVE_INFINITY
  // A Byzantine dealer can supply dealings without end.
  const limitMs = MAX_TIMEOUT_GROWTH * attemptMs
  const isPaused = turn.busyAt !== undefined
  return turn.changedAt + (isPaused ? limitMs : Math.min(turn.pausedMs, limitMs))
}
