/**
 * The removal limit: in any newcomer period, at most a third of the established members are removed
 * without a signed leave. See docs/explanation/protocol.md, Removals.
 *
 * A smaller committee has a lower threshold, so a registrar could otherwise remove honest members
 * until a few colluding ones hold the key. Dealers apply the limit before they deal. It is no rule
 * of the log: an output that breaks it is still valid, as it is for earlier versions.
 * @module
 */
import type { Address } from '../chain/types.ts'
import type { Tenures } from './admission.ts'
import type { Leave, LogPosition, Terms } from './types.ts'

/** The removals of the newcomer period that ends with an output. Times are Unix seconds. */
export type Removals = {
  /** For each removed member, the time of the entry that removed it. */
  times: readonly number[]
  /** Removals up to this time may be missing, because a checkpoint skipped them; otherwise 0. */
  unknownUntil: number
}

/** What the limit needs of a winner of the log. */
export type Committee = {
  output: Pick<Terms, 'admission'>
  tenures: Tenures
  /** Absent when there were none. */
  removals?: Removals | undefined
}

/** The members that follow a committee, and the time of their config block. */
export type Succession = {
  members: readonly Address[]
  leaves: readonly Pick<Leave, 'operator'>[]
  at: number
}

export function successionOf({ members, leaves, configBlock }: Terms): Succession {
  return { members: members.map(({ address }) => address), leaves, at: configBlock.timestamp }
}

/** The members that are no longer newcomers at a time. */
export function establishedMembers({ output, tenures }: Committee, at: number): Address[] {
  const { newcomerSeconds } = output.admission
  return [...tenures].filter(([, since]) => since + newcomerSeconds <= at).map(([member]) => member)
}

/** The established members that lose their seat without a signed leave. */
export function removedMembers(previous: Committee, next: Succession): Address[] {
  return establishedMembers(previous, next.at).filter(
    (member) =>
      !next.members.includes(member) && !next.leaves.some(({ operator }) => operator === member),
  )
}

function recentRemovals({ output, removals }: Committee, at: number): Removals {
  const isRecent = (time: number): boolean => time + output.admission.newcomerSeconds > at
  const { times = [], unknownUntil = 0 } = removals ?? {}
  return { times: times.filter(isRecent), unknownUntil: isRecent(unknownUntil) ? unknownUntil : 0 }
}

/** How many established members may be removed at a time: two must stay for each that goes. */
export function removableCount(previous: Committee, at: number): number {
  const established = establishedMembers(previous, at).length
  const recent = recentRemovals(previous, at).times.length
  return Math.max(0, Math.floor((established + recent) / 3) - recent)
}

/** `unknown`: within the limit as far as the known removals go, but some may be missing. */
export function checkRemovals(
  previous: Committee,
  next: Succession,
): 'allowed' | 'over-limit' | 'unknown' {
  const removed = removedMembers(previous, next).length
  if (removed === 0 || previous.output.admission.newcomerSeconds === 0) return 'allowed'
  if (removed > removableCount(previous, next.at)) return 'over-limit'
  return recentRemovals(previous, next.at).unknownUntil === 0 ? 'allowed' : 'unknown'
}

/** @returns The `removals` of the winner that follows `previous`, to be spread into it. */
export function removalsAfter(
  previous: Committee | undefined,
  output: Terms,
  { block }: LogPosition,
): Pick<Committee, 'removals'> {
  if (previous === undefined || output.admission.newcomerSeconds === 0) return {}
  const next = successionOf(output)
  const { times, unknownUntil } = recentRemovals(previous, next.at)
  const all = [...times, ...removedMembers(previous, next).map(() => block.timestamp)]
  return all.length === 0 && unknownUntil === 0 ? {} : { removals: { times: all, unknownUntil } }
}
