/** Decides whether a rollout has ended with pods that have their key. Pure. @module */
import type { OperatorRefusal } from '../../../sdk/errors.ts'
import {
  completeSinceOf,
  countOperators,
  describeReason,
  mergeGrants,
  mergeRefusals,
  type OperatorHistory,
  type PodStart,
} from '../grants/history.ts'
import type { PodState } from './pods.ts'
import type { PodOutcome } from './target.ts'

export type KeyRecords = {
  threshold: number
  histories: readonly OperatorHistory[]
  failures: readonly OperatorRefusal[]
  /** The blocks of earlier releases that have other secrets. */
  outdated: readonly string[]
}

export type RolloutFacts = {
  isRolledOut: boolean
  /** Newest first. */
  pods: readonly PodState[]
  /** The guard gives a container a secret, and so starts it only once the pod has its key. */
  startsWithKey: boolean
  /** Absent if operators cannot be queried: no key can sign, or `--no-probe`. */
  records: KeyRecords | undefined
}

/** `status` is the result if the wait ends now. `failing`: more time is unlikely to help. */
export type RolloutVerdict = PodOutcome & { progress: 'done' | 'waiting' | 'failing' }

export function decideRollout({
  isRolledOut,
  pods,
  startsWithKey,
  records,
}: RolloutFacts): RolloutVerdict {
  const [newest] = pods
  if (newest === undefined) return { status: 'not-ready', progress: 'waiting', reasons: [] }
  const isUp = isRolledOut && pods.every(({ isReady }) => isReady)
  const isFailing = pods.some((pod) => pod.isFailing)
  const problems = pods.flatMap((pod) => pod.problems)
  const starts = records ? listStarts(records) : []
  const current = starts.filter(({ release }) => !records?.outdated.includes(release?.block ?? ''))
  // A receipt names no pod. So the newest n pods need n grants since the oldest of them was created.
  const lacking = (grants: readonly PodStart[]): PodState[] =>
    pods.filter(
      ({ createdAt }, index) =>
        grants.filter(({ time }) => Date.parse(time) >= createdAt).length <= index,
    )
  if (isUp && lacking(current).length > lacking(starts).length)
    return {
      status: 'not-ready',
      progress: 'failing',
      reasons: ['A pod has the secrets of an earlier release. Delete the pod, and deploy again.'],
    }
  const keyless = lacking(starts).filter((pod) => !(startsWithKey && pod.isGuarded && pod.isReady))
  if (isUp && keyless.length === 0) return { status: 'deployed', progress: 'done', reasons: [] }
  const refusals = records ? describeRefusals(records, keyless.at(-1) ?? newest) : []
  const isDenied =
    records !== undefined &&
    keyless.some((pod) => refusals.length > 0 || !predatesRecords(pod, records))
  if (isDenied && (isUp || refusals.length > 0)) {
    const silent = records.failures.map(
      ({ operator, message }) => `Operator ${operator}: ${message}`,
    )
    const progress = refusals.length > 0 && (isUp || isFailing) ? 'failing' : 'waiting'
    return { status: 'no-key', progress, reasons: [...refusals, ...silent, ...problems] }
  }
  if (!isUp)
    return { status: 'not-ready', progress: isFailing ? 'failing' : 'waiting', reasons: problems }
  const cause = records
    ? 'they are older than the operators’ records'
    : 'the operators were not queried'
  return {
    status: 'applied',
    progress: 'done',
    reasons: [`The pods are ready. Their key is not confirmed, because ${cause}.`],
  }
}

/** A pod may reach each operator from another address, which must not split its start. */
function listStarts({ histories, threshold }: KeyRecords): PodStart[] {
  const grants = histories
    .flatMap((one) => one.grants)
    .map((one) => ({ ...one, caller: '', marks: [] }))
  return mergeGrants(grants).filter(({ operators }) => new Set(operators).size >= threshold)
}

/** Whether a threshold of operators either has a grant since the pod's creation, or may have lost it. */
function predatesRecords({ createdAt }: PodState, { histories, threshold }: KeyRecords): boolean {
  const hasGap = (one: OperatorHistory): boolean =>
    Date.parse(completeSinceOf(one) ?? '') > createdAt
  const possible = histories.filter(
    (one) => hasGap(one) || one.grants.some(({ time }) => Date.parse(time) >= createdAt),
  )
  return histories.some(hasGap) && possible.length >= threshold
}

function describeRefusals({ histories }: KeyRecords, { createdAt }: PodState): string[] {
  const recent = histories.map((one) => ({
    ...one,
    refusals: one.refusals?.filter(({ time }) => Date.parse(time) >= createdAt),
  }))
  return mergeRefusals(recent).map(
    (one) =>
      `${countOperators(one.operators.length)} refused a key request with ${one.code}: ${describeReason(one)}`,
  )
}
