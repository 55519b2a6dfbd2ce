/**
 * Bounds the number of concurrent attempts at one epoch, and selects the one to evict.
 * @module
 */
import type { Address } from '../../../sdk/chain/types.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import {
  type Attempt,
  candidateIsLive,
  type EpochOptions,
  type Millis,
  type NodeState,
} from './state.ts'

/** The capacity in a small set. */
const MIN_OPEN_ATTEMPTS = 6

/** A proposer gets one attempt per timeout, so it cannot keep the others dealing. */
export function hasOpenAttempt(
  { options }: { options: Pick<EpochOptions, 'attemptMs'> },
  { attempts }: Pick<NodeState, 'attempts'>,
  proposer: Address,
  now: Millis,
): boolean {
  return attempts.some(
    (attempt) => attempt.proposer === proposer && now < attempt.openedAt + options.attemptMs,
  )
}

/**
 * The attempt to evict for a new one, if the node is at capacity. It prefers attempts without a
 * live candidate: first one whose proposer has opened another since, then the oldest. So Byzantine
 * proposers evict only each other's attempts. A candidate that this node signed in the evicted
 * attempt may still win; see `abandon`.
 * @returns `undefined` if there is room.
 */
export function attemptToEvict(
  attempts: readonly Attempt[],
  attempt: Attempt,
  now: Millis,
): Attempt | undefined {
  const all = [...attempts, attempt]
  if (attempts.length < attemptCapacity(attempt.terms)) return undefined
  const idle = attempts.filter((other) => !hasLiveCandidate(other, now))
  return idle.find((one) => isReplaced(one, all)) ?? idle[0] ?? attempts[0]
}

/** Whether the attempt's proposer has opened another since. */
export function isReplaced(attempt: Attempt, attempts: readonly Attempt[]): boolean {
  return attempts.findLast(({ proposer }) => proposer === attempt.proposer) !== attempt
}

/**
 * Whether this node sends the attempt's proposal to peers that lack it. A peer may need many seconds
 * to refuse a proposal, so obsolete ones would delay the messages that matter.
 */
export function isOffered(attempt: Attempt, attempts: readonly Attempt[]): boolean {
  return attempt.dealings.length >= attempt.needed || !isReplaced(attempt, attempts)
}

/** One attempt for each member that may be Byzantine, and two for the others. */
function attemptCapacity({ members, threshold }: Terms): number {
  return Math.max(MIN_OPEN_ATTEMPTS, members.length - threshold + 2)
}

/** Whether the attempt has a verified candidate, and no verified candidate has expired. */
export function hasLiveCandidate(
  { candidates, failed }: Pick<Attempt, 'candidates' | 'failed'>,
  now: Millis,
): boolean {
  const good = candidates.filter(({ status }) => status === 'good')
  return !failed && good.length > 0 && good.every((candidate) => candidateIsLive(candidate, now))
}
