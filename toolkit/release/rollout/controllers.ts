/**
 * What each kind's controller wants, and which pods it replaces by itself. The rules are those of
 * kubectl's `rollout_status.go` and of Kubernetes' `pkg/controller`. Pure.
 * An obstacle's `patienceSeconds` is how long it may last before `deploy` gives up.
 * @module
 */
import type { Expected } from './expected.ts'
import type { Event, Pod, Workload } from './objects.ts'
import { causeOf, type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import { wasAutoscaled } from './ownership.ts'
import { hasRunningContainer, isReady, latestOfEachReason, listPodObstacles } from './pods.ts'
import { quote } from './quote.ts'

/** A crashing pod may be ready for a moment, in which its StatefulSet replaces it. */
const STUCK_SECONDS = 15
const REVISION_LABELS: readonly string[] = [
  'pod-template-hash',
  'rollouts-pod-template-hash',
  'controller-revision-hash',
]
/** These own their pods through ReplicaSets. */
const REPLICA_SET_OWNERS: readonly string[] = ['Deployment', 'Rollout']
/** These keep their pods when the template changes. A Job's template cannot change. */
const NEVER_REPLACING: readonly string[] = ['ReplicaSet', 'ReplicationController', 'Job', 'Pod']

export const OTHER_MANAGER = 'Look for another deployment or a GitOps tool that manages it.'

export type Goal = {
  pods: number
  /** The controller has seen the applied manifest. Until then, its status is that of an earlier one. */
  isObserved: boolean
  /** The controller counts enough pods of the applied template. */
  isUpdated: boolean
  /** A Job has succeeded. Its pods may be gone. */
  isComplete: boolean
}

export const replacesPods = ({ kind }: Expected): boolean => !NEVER_REPLACING.includes(kind)

const hasCondition = ({ status }: Workload, ...types: string[]) =>
  status.conditions.find(
    (condition) => types.includes(condition.type) && condition.status === 'True',
  )

export function readGoal({ kind, replicas }: Expected, workload: Workload): Goal {
  const { metadata, spec, status } = workload
  const fixed = { isObserved: true, isUpdated: true, isComplete: false }
  if (kind === 'CronJob' || kind === 'PodTemplate') return { ...fixed, pods: 0 }
  if (kind === 'Pod') return { ...fixed, pods: 1 }
  if (kind === 'Job') {
    const { parallelism = 1, completions = parallelism, suspend } = spec
    const isComplete = hasCondition(workload, 'Complete') !== undefined
    const left = Math.max(1, completions - (status.succeeded ?? 0))
    return { ...fixed, isComplete, pods: suspend ? 0 : Math.min(parallelism, left) }
  }
  const isDaemonSet = kind === 'DaemonSet'
  // Only the manifest and an autoscaler can want no pod. A DaemonSet without a node has started nothing.
  const least = typeof replicas === 'number' && !wasAutoscaled(workload) ? replicas : 0
  const pods = isDaemonSet ? status.desiredNumberScheduled || 1 : (spec.replicas ?? 1) || least
  const updated = (isDaemonSet ? status.updatedNumberScheduled : status.updatedReplicas) ?? 0
  const counts = status.observedGeneration !== undefined && !NEVER_REPLACING.includes(kind)
  return {
    pods,
    isObserved: (status.observedGeneration ?? 0) >= (metadata.generation ?? 0),
    isUpdated: !counts || updated >= pods,
    isComplete: false,
  }
}

/** When anybody but the controller last wrote the workload, in Unix milliseconds. */
export const changedAtOf = ({ metadata }: Workload): number =>
  Math.max(
    0,
    ...metadata.managedFields.map(({ subresource, time = 0 }) => (subresource ? 0 : time)),
  )

export const revisionOf = ({ metadata }: Pod): string | undefined =>
  REVISION_LABELS.map((label) => metadata.labels[label]).find(Boolean)

/** The workload that would re-create the pod, as `Kind/name`. A Pod without one is its own. */
export function controllerOf(pod: Pod): string {
  const owner = pod.metadata.ownerReferences.find(({ controller }) => controller !== false)
  if (owner === undefined) return `Pod/${pod.metadata.name}`
  const suffix = `-${revisionOf(pod)}`
  if (owner.kind !== 'ReplicaSet' || !owner.name.endsWith(suffix))
    return `${owner.kind}/${owner.name}`
  const isRollout = 'rollouts-pod-template-hash' in pod.metadata.labels
  return `${isRollout ? 'Rollout' : 'Deployment'}/${owner.name.slice(0, -suffix.length)}`
}

/** Labels do not tell: a migration's Job often has those of its app. */
export function owns(expected: Expected, { metadata }: Workload, pod: Pod): boolean {
  const { kind, name } = expected
  const [owner] = pod.metadata.ownerReferences
  if (kind === 'Pod') return pod.metadata.name === name
  // Controllers adopt the orphans that their selector matches.
  if (owner === undefined) return expected.originOf(pod.metadata.annotations) === 'current'
  if (kind === 'CronJob') return controllerOf(pod).replace(/-\d+$/, '') === `Job/${name}`
  if (REPLICA_SET_OWNERS.includes(kind) && revisionOf(pod) === undefined)
    return owner.kind === 'ReplicaSet' && owner.name.replace(/-[^-]+$/, '') === name
  const isSameObject =
    REPLICA_SET_OWNERS.includes(kind) || !owner.uid || (metadata.uid ?? owner.uid) === owner.uid
  return controllerOf(pod) === `${kind}/${name}` && isSameObject
}

/** Whether a pod of the workload has this release, and, as far as the controller tells, the applied template. */
export function isUpToDate(expected: Expected, workload: Workload, pod: Pod): boolean {
  if (expected.originOf(pod.metadata.annotations) !== 'current') return false
  const { metadata, status } = workload
  const { isObserved, isUpdated } = readGoal(expected, workload)
  if (!isObserved || isUpdated) return true
  const [wanted, actual] =
    expected.kind === 'DaemonSet'
      ? [
          metadata.annotations['deprecated.daemonset.template.generation'],
          pod.metadata.labels['pod-template-generation'],
        ]
      : [status.updateRevision, revisionOf(pod)]
  return wanted === undefined || actual === undefined || wanted === actual
}

/** Outdated pods that the controller keeps for the same reason. */
type Hold = {
  pods: readonly Pod[]
  why: string
  /** How long `deploy` waits before it gives up. Default: until nothing else is left to wait for. */
  patienceSeconds?: number
  /** Default: to delete the pods. */
  remedy?: string
}

/** Why the controller will not replace outdated pods by itself: one obstacle for each reason. */
export function listReplacementObstacles(
  expected: Expected,
  workload: Workload,
  outdated: readonly Pod[],
  events: readonly Event[],
  areCurrentPodsReady: boolean,
): Obstacle[] {
  const { kind, name, kubectl } = expected

  const isPaused = replacesPods(expected) && workload.spec.paused
  if (isPaused && (outdated.length > 0 || !readGoal(expected, workload).isUpdated)) {
    const text = `${kind} ${name} is paused, so Kubernetes does not replace its pods.`
    const next = `Run "${kubectl(`rollout resume ${kind}/${name}`)}", then deploy again.`
    return [{ id: 'paused', text, next, patienceSeconds: 0 }]
  }

  const holds = listHolds(expected, workload, outdated, events).filter(
    ({ pods }) => pods.length > 0,
  )
  return holds.map((hold) => {
    // If only these pods keep the rollout from its end, waiting longer cannot help.
    const isLastObstacle = areCurrentPodsReady && hold.pods.length === outdated.length
    return describeHold(expected, hold, isLastObstacle)
  })
}

function listHolds(
  expected: Expected,
  workload: Workload,
  outdated: readonly Pod[],
  events: readonly Event[],
): Hold[] {
  const { kind, name } = expected
  if (!replacesPods(expected))
    return [{ pods: outdated, why: `a ${kind} is not rolled out`, patienceSeconds: 0 }]
  if (workload.spec.updateStrategy?.type === 'OnDelete')
    return [{ pods: outdated, why: `${kind} ${name} has the update strategy OnDelete` }]
  return kind === 'StatefulSet' ? listStatefulSetHolds(name, workload, outdated, events) : []
}

function listStatefulSetHolds(
  name: string,
  { spec }: Workload,
  outdated: readonly Pod[],
  events: readonly Event[],
): Hold[] {
  // A pod's name ends with its ordinal. With the partition 2, app-0 and app-1 are not updated.
  const partition = spec.updateStrategy?.rollingUpdate?.partition ?? 0
  const firstUpdated = (spec.ordinals?.start ?? 0) + partition
  const isBelowPartition = (pod: Pod): boolean =>
    Number(pod.metadata.name.split('-').at(-1)) < firstUpdated

  const unready = outdated.filter((pod) => !isBelowPartition(pod) && !isReady(pod))
  const failing = unready.filter((pod) => listPodObstacles(pod, events).length > 0)
  // Without a failing pod, suspect those that run but are unready: a readiness gate reports no cause.
  const stuck = failing.length > 0 ? failing : unready.filter(hasRunningContainer)
  // With Parallel, the controller replaces some pods that are not ready, depending on maxUnavailable.
  const isSurelyStuck = spec.podManagementPolicy !== 'Parallel' && failing.length > 0

  return [
    {
      pods: outdated.filter(isBelowPartition),
      why: `StatefulSet ${name} has the partition ${partition}`,
      remedy: 'Lower the partition',
    },
    {
      pods: stuck,
      why: 'a StatefulSet waits until its pods are ready',
      patienceSeconds: isSurelyStuck ? STUCK_SECONDS : RETRY_SECONDS,
    },
  ]
}

function describeHold({ kubectl }: Expected, hold: Hold, isLastObstacle: boolean): Obstacle {
  const names = hold.pods.map(({ metadata }) => metadata.name).sort()
  const pronoun = names.length > 1 ? 'them' : 'it'
  const deletion = `delete pod ${names.slice(0, MAX_NAMED).join(' ')}`
  const remedy = hold.remedy ?? `Run "${kubectl(deletion)}"`
  return {
    id: `held ${hold.why}`,
    text: `${listNames(names)} outdated, and Kubernetes does not replace ${pronoun}: ${hold.why}.`,
    next: `${remedy}, then deploy again.`,
    patienceSeconds: hold.patienceSeconds ?? (isLastObstacle ? 0 : UNTIL_TIMEOUT),
  }
}

const MAX_NAMED = 8

/** `Pod a is`, or `Pods a, b and 3 more are`. */
export function listNames(names: readonly string[]): string {
  if (names.length === 1) return `Pod ${names[0]} is`
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return `Pods ${names.slice(0, MAX_NAMED).join(', ')}${more} are`
}

type PodCreation = {
  lacksPods: boolean
  /** Failures before this time are over, since the controller could then create a pod. */
  lastPodCreatedAt?: number | undefined
  isPodStartingOrEnding?: boolean
}

/** What the controller itself reports. */
export function listControllerObstacles(
  expected: Expected,
  workload: Workload,
  events: readonly Event[],
  creation: PodCreation,
): Obstacle[] {
  const { kind, name, kubectl } = expected
  const { template } = workload.spec

  if (template && expected.originOf(template.metadata.annotations) !== 'current') {
    const text = `${kind} ${name} no longer has this release: somebody else has changed it.`
    return [{ id: 'overwritten', text, next: OTHER_MANAGER, patienceSeconds: 0 }]
  }

  const failed = kind === 'Job' ? hasCondition(workload, 'Failed', 'FailureTarget') : undefined
  if (failed !== undefined) {
    const next = `Correct the cause, run "${kubectl(`delete job ${name}`)}", and deploy again.`
    const patienceSeconds = 0
    return [{ ...describeFailure(expected, failed, patienceSeconds), next }]
  }

  // Warning events outlive their cause, so they count only while a pod is missing.
  return creation.lacksPods ? explainMissingPods(expected, workload, events, creation) : []
}

function explainMissingPods(
  expected: Expected,
  workload: Workload,
  events: readonly Event[],
  { lastPodCreatedAt = 0, isPodStartingOrEnding }: PodCreation,
): Obstacle[] {
  const { kind, name } = expected
  const { spec, status } = workload
  if (kind === 'DaemonSet' && status.desiredNumberScheduled === 0) {
    const text = `DaemonSet ${name} matches no node.`
    const next = 'Check its nodeSelector and tolerations, and those of its RuntimeClass.'
    return [{ id: 'no node', text, next, patienceSeconds: RETRY_SECONDS }]
  }
  if (spec.replicas === 0) {
    const text = `${kind} ${name} has no replica: somebody else has scaled it down.`
    return [{ id: 'scaled down', text, next: OTHER_MANAGER, patienceSeconds: 0 }]
  }

  const failures = listCreationFailures(expected, workload, events, lastPodCreatedAt)
  if (!isPodStartingOrEnding)
    return failures.map((failure) => describeFailure(expected, failure, RETRY_SECONDS))

  // A quota may admit the next pod only after another has started or ended, so keep waiting.
  // Obstacles are timed by id: with its own id, this wait does not use up RETRY_SECONDS.
  return failures.map((failure) => ({
    ...describeFailure(expected, failure, UNTIL_TIMEOUT),
    id: `deferred ${failure.reason}`,
  }))
}

type Failure = Pick<Event, 'reason' | 'message'>

/** Why the controller cannot create a pod: from its condition, or else from its recent events. */
function listCreationFailures(
  { kind, name }: Expected,
  workload: Workload,
  events: readonly Event[],
  lastPodCreatedAt: number,
): Failure[] {
  const condition = hasCondition(workload, 'ReplicaFailure')
  if (condition !== undefined) return [condition]

  // `+ 1` leaves out an event with the same timestamp as the last pod. An event without a time counts.
  const since = Math.max(changedAtOf(workload), lastPodCreatedAt + 1)
  const recent = events.filter(({ involvedObject: object, reason, time = since }) => {
    // A ReplicaSet is named after its owner, with a hash: app-5d4f8c.
    const isOwn = REPLICA_SET_OWNERS.includes(kind)
      ? object.kind === 'ReplicaSet' && object.name.replace(/-[^-]+$/, '') === name
      : object.kind === kind && object.name === name
    return isOwn && reason === 'FailedCreate' && time >= since
  })
  return latestOfEachReason(recent)
}

const describeFailure = (
  { kind, name }: Expected,
  { reason, message }: Failure,
  patienceSeconds: number,
): Obstacle => ({
  id: `controller ${reason}`,
  cause: `${reason} ${causeOf(message.replace('Error creating: ', ''))}`,
  text: quote(`${kind} ${name}, ${reason}: ${message}`),
  patienceSeconds,
})
