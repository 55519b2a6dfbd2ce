/**
 * The verdict on one state of a rollout. `deployed` needs three things:
 *
 * 1. Every wanted pod is of this release, and no pod of another release of the app remains.
 * 2. Each pod has been ready for `UP_SECONDS` without a restart, or has succeeded.
 * 3. The operators have receipts for each pod. What the cluster reports never replaces a receipt.
 *
 * Pure.
 * @module
 */
import {
  changedAtOf,
  controllerOf,
  isUpToDate,
  listControllerObstacles,
  listHeldPods,
  listNames,
  owns,
  readGoal,
  replacesPods,
  revisionOf,
} from './controllers.ts'
import type { Expected } from './expected.ts'
import type { Event, Pod, Workload } from './objects.ts'
import { type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import {
  awaitsVm,
  hasRunningContainer,
  hasSandbox,
  hasSucceeded,
  isFinished,
  isReady,
  isTerminating,
  listPodObstacles,
} from './pods.ts'
import { type KeyRecords, type KeyState, matchReceipts, type NoRecords } from './receipts.ts'
import { type DiskServerState, explainContainer, listServerObstacles } from './volume.ts'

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
}

export type RolloutVerdict = {
  /** The result if the wait ends now. */
  status: 'deployed' | 'applied' | 'no-key' | 'not-ready'
  /** One or two sentences on the state. */
  summary: string
  /** The most telling is last. */
  obstacles: readonly Obstacle[]
  /** Set if nothing is left but to see the pods stay up for this long. */
  settlesWithinSeconds?: number
}

export function decideRollout(facts: RolloutFacts): RolloutVerdict {
  const { expected, workload, events, upSecondsOf } = facts
  const goal = readGoal(expected, workload)
  const { current, outdated, leaving, failed, strays } = sortPods(facts)
  if (expected.kind === 'CronJob' || expected.kind === 'PodTemplate')
    return describeIdle(expected, [...outdated, ...strays])

  const running = current.filter((pod) => !isFinished(pod))
  const ready = running.filter(isReady)
  const hasEnded = goal.isComplete || (expected.kind === 'Pod' && current.some(hasSucceeded))
  const upSeconds = Math.max(UP_SECONDS, workload.spec.minReadySeconds ?? 0)
  const unsettled = running.filter((pod) => upSecondsOf(pod) < upSeconds)
  const isRestUp = goal.isObserved && ready.length === running.length
  const isUp = hasEnded || (isRestUp && goal.isUpdated && ready.length >= goal.pods)
  const isStable = hasEnded || (isUp && unsettled.length === 0)

  const started = current.filter(hasSandbox).map(({ metadata }) => metadata.creationTimestamp)
  // Kubernetes may have deleted the pods of a finished Job.
  if (hasEnded && started.length === 0) started.push(workload.metadata.creationTimestamp ?? 0)
  const [failure] = failed
  if (runsOnce(expected) && started.length === 0 && failure !== undefined)
    started.push(failure.metadata.creationTimestamp)
  const key = matchKey(expected, started, facts.records)

  const lacksPods = !hasEnded && (running.length < goal.pods || !goal.isUpdated)
  const explain = (pod: Pod): Obstacle[] =>
    listPodObstacles(pod, events).map((one) => explainContainer(one, pod, facts.disk !== undefined))
  const ofPods = hasEnded ? [] : withNewestTemplate(unsettled).flatMap(explain)
  if (!isUp && failure !== undefined)
    ofPods.unshift(...describeFailure(failure, current, explain(failure)))
  const isFailing = ofPods.some(({ patienceSeconds }) => patienceSeconds < UNTIL_TIMEOUT)
  const ofKey = listKeyObstacles(expected, key, {
    isStable,
    hasEnded,
    hasStarted: isFailing || isUp || (running.length > 0 && running.every(hasRunningContainer)),
  })
  const isStarting = (pod: Pod): boolean =>
    !isReady(pod) || upSecondsOf(pod) < (workload.spec.minReadySeconds ?? 0)
  const isEnding = (pod: Pod): boolean =>
    isTerminating(pod) && !isFinished(pod) && owns(expected, workload, pod)
  const ofWorkload = goal.isObserved
    ? [
        ...listHeldPods(expected, workload, outdated, events, isRestUp),
        ...listControllerObstacles(
          expected,
          workload,
          events,
          lacksPods,
          current[0]?.metadata.creationTimestamp,
          running.some(isStarting) || facts.pods.some(isEnding),
        ),
        ...(expected.kind === 'Pod' && failed.length > 0 ? [describeFailedPod(expected)] : []),
      ]
    : []
  const ofStrays = isStable ? describeStrays(expected, strays) : []
  const ofDisk =
    facts.disk && goal.pods > 0 && !hasEnded ? listServerObstacles(facts, facts.disk) : []
  const obstacles = [...ofPods, ...ofKey, ...ofWorkload, ...ofDisk, ...ofStrays]

  const old = [...outdated, ...leaving].map(({ metadata }) => metadata.name)
  const remaining = old.length > 0 ? ` ${listNames(old)} outdated, and still there.` : ''
  const isRolledOut =
    isUp && old.length === 0 && ofWorkload.length + ofDisk.length + ofStrays.length === 0
  const count = hasEnded
    ? `${expected.kind} ${expected.name} has succeeded.`
    : `${ready.length} of ${Math.max(goal.pods, running.length)} pods of this release are ready.`
  const booting = running.filter(awaitsVm).map(({ metadata }) => metadata.name)
  const waiting = booting.length > 0 ? ` ${listNames(booting)} waiting for a VM.` : ''
  const state = { summary: count + waiting + remaining, obstacles }
  if (isRolledOut && goal.pods === 0 && !hasEnded) return describeIdle(expected, [])
  if (key.kind === 'missing' && (isUp || key.refusals.length > 0))
    return { ...state, status: 'no-key' }
  if (!isRolledOut || key.kind === 'earlier') return { ...state, status: 'not-ready' }
  if (!isStable) {
    const summary = `${count} Each pod must stay up for ${upSeconds} s.`
    return { status: 'not-ready', summary, obstacles, settlesWithinSeconds: upSeconds }
  }
  // Without a pod to match, no receipt has been seen.
  if (started.length === 0) return { ...state, status: 'not-ready' }
  if (key.kind === 'confirmed') return { status: 'deployed', summary: count, obstacles: [] }
  const summary = `${hasEnded ? count : 'The pods are ready.'} Their key is not confirmed, because ${key.cause}.`
  return {
    status: 'applied',
    summary: hasEnded ? summary.replace('Their', 'Its') : summary,
    obstacles: key.refusals.map(({ code, text }) => ({
      id: code,
      text,
      patienceSeconds: UNTIL_TIMEOUT,
    })),
  }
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

/**
 * The last pod that failed, such as a Job's attempt or a pod that the kubelet refused. Its controller
 * creates one such pod after another, which all count as one obstacle.
 */
function describeFailure(
  pod: Pod,
  current: readonly Pod[],
  causes: readonly Obstacle[],
): Obstacle[] {
  const createdAt = pod.metadata.creationTimestamp
  const newer = current.filter(({ metadata }) => metadata.creationTimestamp >= createdAt)
  if (newer.some(hasSucceeded)) return []
  const patienceSeconds = newer.length === 0 ? RETRY_SECONDS : UNTIL_TIMEOUT
  return causes.map((one) => ({ ...one, id: 'failed pods', patienceSeconds }))
}

type SortedPods = Record<'current' | 'outdated' | 'leaving' | 'failed' | 'strays', Pod[]>

/** Each list has the newest pod first. Finished pods count only where they are the result. */
function sortPods({ expected, workload, pods }: RolloutFacts): SortedPods {
  const sorted: SortedPods = { current: [], outdated: [], leaving: [], failed: [], strays: [] }
  const classify = (pod: Pod): keyof SortedPods | undefined => {
    const origin = expected.originOf(pod.metadata.annotations)
    const isOwn = owns(expected, workload, pod)
    if (!isOwn && origin !== 'earlier') return undefined
    const isCurrent = isOwn && isUpToDate(expected, workload, pod)
    if (isFinished(pod)) {
      if (!isCurrent) return undefined
      if (runsOnce(expected)) return hasSucceeded(pod) ? 'current' : 'failed'
      const isNew = pod.metadata.creationTimestamp >= changedAtOf(workload)
      return isNew && !hasSucceeded(pod) ? 'failed' : undefined
    }
    if (isTerminating(pod)) return origin === 'current' ? undefined : 'leaving'
    if (!isOwn) return 'strays'
    return isCurrent ? 'current' : 'outdated'
  }
  const byAge = (a: Pod, b: Pod): number =>
    b.metadata.creationTimestamp - a.metadata.creationTimestamp
  for (const pod of pods.toSorted(byAge)) {
    const list = classify(pod)
    if (list !== undefined) sorted[list].push(pod)
  }
  return sorted
}

/** A change such as more memory keeps the release. The pod that it replaces may go on failing meanwhile. */
const withNewestTemplate = (pods: readonly Pod[]): Pod[] =>
  pods.filter((pod) => revisionOf(pod) === revisionOf(pods[0] ?? pod))

function describeIdle({ kind, name }: Expected, earlier: readonly Pod[]): RolloutVerdict {
  const names = earlier.map(({ metadata }) => metadata.name)
  const rest = names.length > 0 ? ` ${listNames(names)} still running an earlier release.` : ''
  return { status: 'applied', summary: `${kind}/${name} starts no pod now.${rest}`, obstacles: [] }
}

const describeFailedPod = ({ name, kubectl }: Expected): Obstacle => ({
  id: 'failed',
  text: `Pod ${name} has failed, and Kubernetes does not restart it.`,
  next: `Correct the cause, run "${kubectl(`delete pod ${name}`)}", and deploy again.`,
  patienceSeconds: 0,
})

/** `deploy` deletes nothing, so a renamed workload leaves its predecessor running. */
function describeStrays({ kubectl }: Expected, strays: readonly Pod[]): Obstacle[] {
  if (strays.length === 0) return []
  const owners = [...new Set(strays.map(controllerOf))].slice(0, 8).join(' ')
  return [
    {
      id: 'strays',
      text: `${listNames(strays.map(({ metadata }) => metadata.name))} running an earlier release of this app, outside this manifest’s workload.`,
      next: `Run "${kubectl(`delete ${owners}`)}", then deploy again.`,
      patienceSeconds: 0,
    },
  ]
}

function listKeyObstacles(
  expected: Expected,
  { kind, refusals }: KeyState,
  { isStable, hasEnded, hasStarted }: Record<'isStable' | 'hasEnded' | 'hasStarted', boolean>,
): Obstacle[] {
  const { kubectl, name } = expected
  if (kind === 'earlier') {
    const isReplaced = replacesPods(expected)
    const removal = ['Job', 'Pod'].includes(expected.kind)
      ? `Run "${kubectl(`delete ${expected.kind.toLowerCase()} ${name}`)}"`
      : `Delete the pods of ${expected.kind} ${name}`
    const obstacle = {
      id: 'earlier receipts',
      text: 'A pod started with the initdata or the secrets of an earlier release.',
      next: `${removal}, then deploy again.`,
      patienceSeconds: isReplaced ? RETRY_SECONDS : 0,
    }
    // While a new pod boots, an old one may get its key.
    return isStable || !isReplaced ? [obstacle] : []
  }
  if (kind !== 'missing') return []
  const patience = hasStarted ? RETRY_SECONDS : UNTIL_TIMEOUT
  const next = 'Correct the cause, and deploy again: see docs/how-to/troubleshooting-a-pod.md.'
  if (refusals.length > 0)
    return refusals.map(({ code, text }) => ({
      // The time before the pods' start does not count.
      ...{ id: `refusal ${code} ${hasStarted}`, cause: `refusal ${code}`, text, next },
      patienceSeconds: hasEnded ? 0 : patience,
    }))
  const silence = {
    id: 'no request',
    text: 'Too few operators have seen a key request of the pod.',
    next: 'Check that the RuntimeClass boots the network’s guest, that the guest can reach the operators, and that the app requests its key.',
    // An app without secrets requests its key only when it first needs it.
    patienceSeconds: hasEnded ? 0 : UNTIL_TIMEOUT,
  }
  return isStable ? [silence] : []
}
