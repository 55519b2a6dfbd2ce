/**
 * Which winners a node retains, and so which shares. See docs/explanation/protocol.md, Erasure.
 * @module
 */
import type { Address } from '../../../sdk/chain/types.ts'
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
type State = Pick<NodeState, 'log' | 'finalTime' | 'shares'>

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

/** Unix seconds from which a new output replaces the kept share of `successor`'s predecessor. */
function keptUntil({ graceSeconds }: Options, successor: Winner | undefined): number {
  return (
    (successor?.output.activateAt ?? Number.POSITIVE_INFINITY) + graceSeconds + MAX_KEPT_SECONDS
  )
}

/** Whether a reshare is due for a kept share. Only a new output shows that the set no longer needs it. */
export function hasOverdueShare(options: Options, state: State, now: Millis): boolean {
  const { winners } = state.log
  return (
    keptUntil(options, winners.at(-1)) <= now / 1000 &&
    winners.slice(0, -1).some((winner) => holdsShare(state, winner))
  )
}

/**
 * @param keepLast - So many of the newest winners are retained in any case.
 * @param operator - This node. While it is a member, only a share that it holds expires older ones.
 */
export function retainedWinners(
  options: Options,
  state: State,
  confirmations: Confirmations,
  now: Millis,
  { keepLast = 0, operator }: { keepLast?: number; operator?: Address | undefined } = {},
): readonly Winner[] {
  const { winners } = state.log
  const first = winners.length - Math.max(keepLast, servedWinners(options, state, now).length)
  if (first <= 0) return winners
  const unverified = unverifiedLinks(state.log, confirmations)
  // The limits count only up to the next unverified link, so that forged outputs evict no share.
  const ends = unverified.map(({ previous }) => winners.indexOf(previous))
  const isAwaitingConfirmation = (winner: Winner, i: number): boolean => {
    if (!holdsShare(state, winner)) return false
    const verified = Math.min(first, ends.find((end) => end >= i) ?? first)
    // All members may have been restored from old volumes, so that no later share exists.
    const last = winners[verified]?.output.members.some(({ address }) => address === operator)
      ? winners.findLastIndex((one, k) => k <= verified && holdsShare(state, one))
      : verified
    return (
      winner.output.epoch >= confirmations.confirmedEpoch &&
      last - i <= MAX_KEPT_SHARES &&
      (winners[last]?.output.activateAt ?? 0) < keptUntil(options, winners[i + 1])
    )
  }
  const kept = winners.map(isAwaitingConfirmation)
  // A kept share's successor stays too, even without a share, because it dates the expiry.
  return winners.filter(
    (winner, i) => i >= first || isPartOf(unverified, winner) || kept[i] || kept[i - 1],
  )
}
