/**
 * Which winners a node retains, and so which shares. See docs/explanation/protocol.md, Erasure.
 * @module
 */
import type { LogState, Winner } from '../../../sdk/protocol/log.ts'
import { doubtfulLinks, isPartOf, type Link } from '../../../sdk/protocol/repudiation.ts'
import {
  type Confirmations,
  type EpochOptions,
  isSettled,
  type Millis,
  type NodeState,
} from './state.ts'

/** Limits for shares that are kept past their grace period because a confirmation is missing. */
export const MAX_KEPT_SHARES = 8
export const MAX_KEPT_SECONDS = 86_400

export const NO_CONFIRMATIONS: Confirmations = { verifiedEpoch: -1, confirmedEpoch: -1 }

type Options = Pick<EpochOptions, 'graceSeconds'>
type State = Pick<NodeState, 'log' | 'finalTime' | 'shares' | 'opened'>

/**
 * Every version that was active at this time (Unix seconds) or later is served. Chain time caps the
 * local clock, because a fast clock would erase the active share. A slow clock only retains shares
 * for longer.
 */
export function retainedSince(
  { graceSeconds }: Options,
  { finalTime }: Pick<NodeState, 'finalTime'>,
  now: Millis,
): number {
  return Math.min(now / 1000, finalTime) - graceSeconds
}

/** The newest winner that has been active for the whole grace period, and those that follow it. */
export function servedWinners(
  options: Options,
  state: Pick<NodeState, 'log' | 'finalTime'>,
  now: Millis,
): readonly Winner[] {
  const graceEnd = retainedSince(options, state, now)
  const first = state.log.winners.findLastIndex(
    (winner, i, all) =>
      winner.output.prev !== all[i - 1]?.hash ||
      (winner.output.activateAt <= graceEnd && isSettled(winner, state)),
  )
  return state.log.winners.slice(first)
}

export function unverifiedLinks({ winners }: LogState, { verifiedEpoch }: Confirmations): Link[] {
  return doubtfulLinks(winners).filter(({ successor }) => successor.output.epoch > verifiedEpoch)
}

export function holdsShare({ shares }: Pick<NodeState, 'shares'>, { hash }: Winner): boolean {
  return shares.some(({ output, status }) => output === hash && status === 'held')
}

/**
 * @param keepLast - So many of the newest winners are retained in any case.
 * @param canReshare - Whether an epoch would open if a member asked for one. Only then do kept
 * shares expire.
 */
export function retainedWinners(
  options: Options,
  state: State,
  confirmations: Confirmations,
  now: Millis,
  { keepLast = 0, canReshare = false } = {},
): readonly Winner[] {
  const { winners } = state.log
  const first = winners.length - Math.max(keepLast, servedWinners(options, state, now).length)
  if (first <= 0) return winners
  const unverified = unverifiedLinks(state.log, confirmations)
  // Forged outputs must not count towards the limit, and so evict genuine shares.
  const genuine = Math.min(first, unverified[0] ? winners.indexOf(unverified[0].previous) : first)
  const expired = retainedSince(options, state, now) - MAX_KEPT_SECONDS
  // From the opening of an epoch until its output can no longer be voided.
  const settled = winners.findLast((winner) => isSettled(winner, state))
  const isEpochOpen = (state.opened?.epoch ?? -1) > (settled?.output.epoch ?? -1)
  // A forged output ends the open epoch, although the set is still stalled.
  const lastUnverified = unverified.at(-1)?.successor.output.epoch ?? -1
  const hasExpired = (winner: Winner, i: number): boolean =>
    canReshare &&
    !isEpochOpen &&
    winner.output.epoch >= lastUnverified &&
    (winners[i + 1]?.output.activateAt ?? 0) <= expired
  const isAwaitingConfirmation = (winner: Winner, i: number): boolean =>
    holdsShare(state, winner) &&
    winner.output.epoch >= confirmations.confirmedEpoch &&
    genuine - i <= MAX_KEPT_SHARES &&
    !hasExpired(winner, i)
  return winners.filter(
    (winner, i) => i >= first || isPartOf(unverified, winner) || isAwaitingConfirmation(winner, i),
  )
}
