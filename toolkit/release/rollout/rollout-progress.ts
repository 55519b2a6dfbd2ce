/** How far a rollout has come: which pods are of this release, are up, and have their key. Pure. @module */
import { changedAtOf, type Goal, isUpToDate, owns, readGoal, replacesPods } from './controllers.ts'
import type { IsEarlierCrash } from './earlier-crashes.ts'
import type { Expected } from './expected.ts'
import type { Event, Pod, Workload } from './objects.ts'
import { hasSandbox, hasSucceeded, isFinished, isReady, isTerminating } from './pods.ts'
import { type KeyRecords, type KeyState, matchReceipts, type NoRecords } from './receipts.ts'
import type { DiskServerState } from './volume.ts'

/** Or the workload's `minReadySeconds`, if that is longer. */
export const UP_SECONDS = 30

export type ClusterState = {
  workload: Workload
  pods: readonly Pod[]
  events: readonly Event[]
  disk?: DiskServerState
}

export type RolloutFacts = ClusterState & {
  expected: Expected
  records: KeyRecords | NoRecords
  /** For how long a pod has been ready without a restart. */
  upSecondsOf: (pod: Pod) => number
  /** Default: every crash counts. */
  isEarlierCrash?: IsEarlierCrash
}

export type RolloutProgress = SortedPods & {
  goal: Goal
  /** The current pods that have not finished. */
  running: Pod[]
  ready: Pod[]
  /** The running pods that have not been up for `upSeconds`. */
  unsettled: Pod[]
  upSeconds: number
  /** A Job or a Pod has succeeded. */
  hasEnded: boolean
  /** No pod that exists is still starting. */
  areCurrentPodsReady: boolean
  /** Every wanted pod is ready. */
  isUp: boolean
  /** Every wanted pod has stayed up. */
  isStable: boolean
  /** A pod has come far enough to request its key. */
  hasGuest: boolean
  key: KeyState
}

export function readProgress(facts: RolloutFacts): RolloutProgress {
  const { expected, workload, upSecondsOf } = facts
  const goal = readGoal(expected, workload)
  const pods = sortPods(facts)
  const running = pods.current.filter((pod) => !isFinished(pod))
  const ready = running.filter(isReady)
  const hasEnded = goal.isComplete || (expected.kind === 'Pod' && pods.current.some(hasSucceeded))
  const upSeconds = Math.max(UP_SECONDS, workload.spec.minReadySeconds ?? 0)
  const unsettled = running.filter((pod) => upSecondsOf(pod) < upSeconds)
  const areCurrentPodsReady = goal.isObserved && ready.length === running.length
  const isUp = hasEnded || (areCurrentPodsReady && goal.isUpdated && ready.length >= goal.pods)
  const started = listStarts(facts, pods, hasEnded)
  return {
    ...pods,
    goal,
    running,
    ready,
    unsettled,
    upSeconds,
    hasEnded,
    areCurrentPodsReady,
    isUp,
    isStable: hasEnded || (isUp && unsettled.length === 0),
    hasGuest: started.length > 0,
    key: matchKey(expected, started, facts.records),
  }
}

/** The creation times of the pods that need receipts. */
function listStarts(
  { expected, workload }: RolloutFacts,
  { current, failed: [failure] }: SortedPods,
  hasEnded: boolean,
): number[] {
  const started = current.filter(hasSandbox).map(({ metadata }) => metadata.creationTimestamp)
  if (started.length > 0) return started
  // Kubernetes may have deleted the pods of a finished Job.
  if (hasEnded) return [workload.metadata.creationTimestamp ?? 0]
  return runsOnce(expected) && failure !== undefined ? [failure.metadata.creationTimestamp] : []
}

const runsOnce = ({ kind }: Expected): boolean => kind === 'Job' || kind === 'Pod'

/** A new secret changes nothing in the manifest of a kind that keeps its pods. Without receipts, a pod's age shows that. */
function matchKey(
  expected: Expected,
  started: number[],
  records: RolloutFacts['records'],
): KeyState {
  const key = matchReceipts(started, records)
  const isOlder = started.some((createdAt) => createdAt < (records.releasedAt ?? 0))
  return key.kind === 'unknown' && isOlder && !replacesPods(expected)
    ? { ...key, kind: 'earlier' }
    : key
}

type SortedPods = {
  /** The workload's pods of this release. */
  current: Pod[]
  /** The workload's pods that Kubernetes has yet to replace. */
  outdated: Pod[]
  /** Terminating pods of another release. */
  leaving: Pod[]
  /** Pods of this release that have ended with an error. */
  failed: Pod[]
  /** Pods of an earlier release of the app that this workload does not own. */
  strays: Pod[]
}

/** Each list has the newest pod first. */
function sortPods(facts: RolloutFacts): SortedPods {
  const sorted: SortedPods = { current: [], outdated: [], leaving: [], failed: [], strays: [] }
  const byAge = (a: Pod, b: Pod): number =>
    b.metadata.creationTimestamp - a.metadata.creationTimestamp
  for (const pod of facts.pods.toSorted(byAge)) {
    const list = classifyPod(facts, pod)
    if (list !== undefined) sorted[list].push(pod)
  }
  return sorted
}

/** @returns `undefined` for a pod that says nothing about this rollout. */
function classifyPod(facts: RolloutFacts, pod: Pod): keyof SortedPods | undefined {
  const { expected, workload } = facts
  const origin = expected.originOf(pod.metadata.annotations)

  if (!owns(expected, workload, pod)) {
    // Another workload's pod matters only while it runs an earlier release of this app.
    if (origin !== 'earlier' || isFinished(pod)) return undefined
    return isTerminating(pod) ? 'leaving' : 'strays'
  }

  const hasAppliedTemplate = isUpToDate(expected, workload, pod)
  if (isFinished(pod)) return hasAppliedTemplate ? classifyFinishedPod(facts, pod) : undefined
  // The rollout waits for a terminating pod only if that pod still runs another release.
  if (isTerminating(pod)) return origin === 'current' ? undefined : 'leaving'
  return hasAppliedTemplate ? 'current' : 'outdated'
}

/** A finished pod is the result of a Job or a Pod. With other kinds, only a new failure counts. */
function classifyFinishedPod(
  { expected, workload }: RolloutFacts,
  pod: Pod,
): keyof SortedPods | undefined {
  if (runsOnce(expected)) return hasSucceeded(pod) ? 'current' : 'failed'

  const isNew = pod.metadata.creationTimestamp >= changedAtOf(workload)
  return isNew && !hasSucceeded(pod) ? 'failed' : undefined
}
