/**
 * Matches the operators' receipts with pods. A receipt names a release and a time, but no pod. So the
 * newest n pods need n starts since the oldest of them was created. Pure.
 * @module
 */
import type { OperatorRefusal } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import type { AuditRecord } from '../../../sdk/node/receipt.ts'
import {
  completeSinceOf,
  countOperators,
  describeReason,
  mergeRefusals,
  type OperatorHistory,
} from '../grants/history.ts'

const MAX_FAILURE_CHARACTERS = 512

type Published = {
  /** Unix milliseconds before which no release had this initdata and these secrets. */
  releasedAt?: number | undefined
}

export type KeyRecords = Published & {
  threshold: number
  histories: readonly OperatorHistory[]
  /** The operators whose records could not be read. */
  failures: readonly OperatorRefusal[]
  /**
   * By a release's block, whether the release has this initdata and these secrets. A release that
   * the RPC providers no longer have is absent.
   */
  isSameRelease: ReadonlyMap<string, boolean>
}

/** Why there are no records, as the end of a sentence. */
export type NoRecords = Published & { unavailable: string }

export type KeyState = {
  /**
   * `unknown`: receipts may be lost, or cannot be read. `earlier`: the key was granted for another
   * release. `missing`: the records rule out a grant.
   */
  kind: 'confirmed' | 'unknown' | 'earlier' | 'missing'
  /** For `unknown`, the cause as the end of a sentence. */
  cause?: string
  /** The refusals since the creation of the oldest pod without receipts. Anybody can cause some. */
  refusals: readonly { code: string; text: string }[]
}

/** @param createdAt - Of each pod, in Unix milliseconds. */
export function matchReceipts(
  createdAt: readonly number[],
  records: KeyRecords | NoRecords,
): KeyState {
  if ('unavailable' in records) return { kind: 'unknown', cause: records.unavailable, refusals: [] }
  const { threshold, histories, failures, isSameRelease, releasedAt = 0 } = records
  const newestFirst = createdAt.toSorted((a, b) => b - a)
  const lacking = (isCovered: (since: number, count: number) => boolean): number[] =>
    newestFirst.filter((since, index) => !isCovered(since, index + 1))
  const isSame = ({ release }: AuditRecord): boolean | undefined =>
    isSameRelease.get(release?.block ?? '')

  const starts = listStarts(records)
  const oldest = lacking(coverageOf(starts.filter(isSame))).at(-1)
  if (oldest === undefined) return { kind: 'confirmed', refusals: [] }
  const refusals = describeRefusals(histories, oldest)

  // The cluster states a pod's age, but cannot move a grant to before the release.
  const hasGap = (one: OperatorHistory, since: number): boolean =>
    Date.parse(completeSinceOf(one) ?? '') > Math.max(since, releasedAt)
  const mayBeOwn = (grant: AuditRecord): boolean => isSame(grant) !== false
  const mayCover = coverageOf(starts.filter(mayBeOwn))
  const operators = histories.map((one) => [one, coverageOf(one.grants.filter(mayBeOwn))] as const)
  const isPossible = (since: number, count: number): boolean => {
    if (mayCover(since, count)) return true
    const unsure = failures.length + histories.filter((one) => hasGap(one, since)).length
    const granted = operators.filter(([one, covers]) => !hasGap(one, since) && covers(since, count))
    return unsure > 0 && unsure + granted.length >= threshold
  }
  if (lacking(isPossible).length > 0) {
    const isEarlier = lacking(coverageOf(starts)).length === 0
    return { kind: isEarlier ? 'earlier' : 'missing', refusals }
  }
  const [failure] = failures
  const cause = failure
    ? `the records of ${countOperators(failures.length)} cannot be read: ${printable(failure.message.slice(0, MAX_FAILURE_CHARACTERS)).replace(/\.$/, '')}`
    : histories.some((one) => hasGap(one, oldest))
      ? 'they are older than the operators’ records'
      : 'the RPC providers no longer have the release that the receipts name'
  return { kind: 'unknown', cause, refusals }
}

/** @returns Whether at least `count` of the grants were made since a time. */
function coverageOf(grants: readonly AuditRecord[]): (since: number, count: number) => boolean {
  const newestFirst = grants
    .map(({ time }) => Date.parse(time))
    .filter(Number.isFinite)
    .sort((a, b) => b - a)
  return (since, count) => (newestFirst[count - 1] ?? Number.NEGATIVE_INFINITY) >= since
}

/**
 * For each start of a pod that a threshold of operators has served, the threshold-th latest receipt.
 * So no single operator's clock dates a start.
 */
function listStarts({ histories, threshold }: KeyRecords): AuditRecord[] {
  const starts = new Map<string, Map<string, AuditRecord>>()
  for (const grant of histories.flatMap((one) => one.grants).sort(byTime)) {
    const { operator, machine = grant.method, release, recipient = grant.time } = grant
    const key = [recipient, machine, release?.block].join()
    const receipts = starts.get(key) ?? new Map<string, AuditRecord>()
    if (!receipts.has(operator)) starts.set(key, receipts.set(operator, grant))
  }
  return [...starts.values()].flatMap((receipts) => [...receipts.values()].at(-threshold) ?? [])
}

const byTime = (a: AuditRecord, b: AuditRecord): number => Date.parse(a.time) - Date.parse(b.time)

function describeRefusals(
  histories: readonly OperatorHistory[],
  since: number,
): KeyState['refusals'] {
  const recent = histories.map((one) => ({
    ...one,
    refusals: one.refusals?.filter(({ time }) => Date.parse(time) >= since),
  }))
  return mergeRefusals(recent).map((one) => ({
    code: one.code,
    text: `${countOperators(one.operators.length)} refused a key request with ${printable(one.code)}: ${describeReason(one)}`,
  }))
}
