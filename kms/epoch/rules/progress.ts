/**
 * Keeps a slow set working on one attempt. An attempt times out only when it stops making progress,
 * and of several concurrent attempts all members work on the same one first.
 *
 * This affects only when a node works, never what it accepts. Byzantine members can feign progress,
 * so every delay ends a fixed time after the attempt was opened.
 * @module
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import { isAbsent } from '../../../sdk/protocol/terms.ts'
import type { Attempt, EpochOptions, Millis, Progress, View } from './state.ts'

/** The longest that an attempt delays others, in multiples of `attemptMs`. */
export const MAX_TIMEOUT_GROWTH = 16
/** How far the wait for a preferred attempt's next step grows with that attempt's age. */
const MAX_WAIT_GROWTH = 4

type Timing = Pick<EpochOptions, 'attemptMs'>

/** @param keys - The newest known encryption keys. */
export function trackProgress(
  before: Progress,
  attempts: readonly Attempt[],
  keys: View['keys'],
  now: Millis,
): Progress {
  return new Map(
    attempts.map((attempt) => {
      const steps = stepsOf(attempt)
      const known = before.get(attempt.attemptId) ?? { steps, at: attempt.openedAt }
      const hasMoved = (steps > known.steps || isVerifying(attempt)) && !isOutdated(attempt, keys)
      const latest = hasMoved ? { steps, at: now } : known
      // The minimum covers a clock that was set back.
      return [attempt.attemptId, { ...latest, at: Math.min(latest.at, now) }]
    }),
  )
}

export const isVerifying = ({ dealings }: Attempt): boolean =>
  dealings.some(({ status }) => status === 'unchecked')

/** A member has replaced its key, perhaps with its disk: more time may not help this attempt. */
function isOutdated({ terms }: Attempt, keys: View['keys']): boolean {
  return terms.members.some(
    (member) =>
      !isAbsent(member) &&
      !equalBytes(member.encryptionKey, keys.get(member.address) ?? member.encryptionKey),
  )
}

/** A member can add at most three steps of its own: a dealing, its verification, and acknowledgements. */
function stepsOf({ dealings, acks }: Attempt): number {
  const good = dealings.filter(({ status }) => status === 'good')
  return countDealers(dealings) + countDealers(good) + acks.length
}

const countDealers = (dealings: Attempt['dealings']): number =>
  new Set(dealings.map(({ dealer }) => dealer)).size

function lastStepAt({ attemptId, openedAt }: Attempt, progress: Progress | undefined): Millis {
  return Math.max(openedAt, progress?.get(attemptId)?.at ?? openedAt)
}

/**
 * When a member may propose another attempt. The timeout runs from the attempt's last step, and
 * backs off: it is at least as long as the epoch had been open by then.
 * @param begun - When the epoch opened.
 */
export function timeoutOf(
  attempt: Attempt,
  progress: Progress | undefined,
  { attemptMs }: Timing,
  begun: Millis,
): Millis {
  const at = lastStepAt(attempt, progress)
  const limit = attempt.openedAt + MAX_TIMEOUT_GROWTH * attemptMs
  return Math.min(limit, at + Math.max(attemptMs, at - begun))
}

/**
 * Whether dealing and verifying in this attempt wait for a preferred one that is making progress.
 * The wait is at most half a timeout, so a second attempt gets its turn before a third is proposed.
 */
export function isDeferred(
  attempt: Attempt,
  attempts: readonly Attempt[],
  progress: Progress | undefined,
  { attemptMs }: Timing,
  now: Millis,
): boolean {
  // Enough dealers have chosen this one, or it has waited long enough.
  if (countDealers(attempt.dealings) >= attempt.needed) return false
  if (now >= attempt.openedAt + MAX_TIMEOUT_GROWTH * attemptMs) return false
  return attempts.some((other) => {
    const at = lastStepAt(other, progress)
    const age = Math.min(at - other.openedAt, MAX_WAIT_GROWTH * attemptMs)
    const isActive = now < at + Math.max(attemptMs, age) / 2
    return isActive && other.openedAt < attempt.openedAt + attemptMs && precedes(other, attempt)
  })
}

/**
 * An order that depends only on the terms, so that all members agree on it. More recipients come
 * first, because a member rejects terms that omit a key it knows. Then the older attempt does.
 */
function precedes(a: Attempt, b: Attempt): boolean {
  const recipients = ({ terms }: Attempt): number =>
    terms.members.filter((member) => !isAbsent(member)).length
  const order =
    recipients(b) - recipients(a) || Number(a.terms.configBlock.number - b.terms.configBlock.number)
  return order === 0 ? a.attemptId < b.attemptId : order < 0
}
