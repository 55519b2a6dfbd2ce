/**
 * Batches acknowledgements. Sending a new list after each verified dealing would make every node
 * verify n² signatures and store n² states per epoch.
 *
 * A complete list goes out at once. An incomplete one waits for late dealers, and is then replaced
 * at intervals that grow with the age of the attempt.
 * @module
 */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import type { Attempt, EpochOptions, Millis } from '../rules/state.ts'
import type { SendEffect } from './perform.ts'

type Acks = Extract<SendEffect, { type: 'sendAcks' }>
type Released = { acks: Acks; at: Millis }
type Timing = Pick<EpochOptions, 'patienceMs' | 'attemptMs'>

/** Returns the effects with each attempt's acknowledgements replaced by the last released list. */
export type AckBatcher = (
  effects: readonly SendEffect[],
  attempts: readonly Attempt[],
  now: Millis,
) => readonly SendEffect[]

export function createAckBatcher(timing: Timing): AckBatcher {
  let released = new Map<Hash32, Released>()
  return (effects, attempts, now) => {
    const before = released
    released = new Map()
    return effects.flatMap((effect): SendEffect[] => {
      if (effect.type !== 'sendAcks') return [effect]
      const attempt = attempts.find(({ attemptId }) => attemptId === effect.attemptId)
      if (attempt === undefined) return []
      const known = before.get(attempt.attemptId)
      // An attempt that was evicted and opened again starts afresh.
      const last = known !== undefined && known.at >= attempt.openedAt ? known : undefined
      const next = isDue(effect, last, attempt, timing, now) ? { acks: effect, at: now } : last
      if (next === undefined) return []
      released.set(attempt.attemptId, next)
      return [next.acks]
    })
  }
}

function isDue(
  { dealings }: Acks,
  last: Released | undefined,
  { dealers, needed, openedAt, dealings: received }: Attempt,
  { patienceMs, attemptMs }: Timing,
  now: Millis,
): boolean {
  const sent = last?.acks.dealings ?? []
  if (dealings.every(({ hash }) => sent.some((known) => known.hash === hash))) return false
  if (dealings.length === dealers.length) return true
  const age = now - openedAt
  const since = last === undefined ? age : Math.abs(now - last.at)
  // A longer list follows as soon as this node has verified the rest.
  if (received.some(({ status }) => status === 'unchecked')) return since >= attemptMs
  // Too few for a candidate: they only help if some dealers cannot reach this node.
  if (dealings.length < needed) return since >= Math.max(attemptMs, age) / 2
  if (sent.length < needed) return age >= patienceMs / 2
  return since >= Math.max(patienceMs / 2, Math.min(age, attemptMs) / 4)
}
