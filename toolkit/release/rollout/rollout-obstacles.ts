/** What keeps a rollout from its end: its pods, their key, the workload or the disk server. Pure. @module */
import {
  controllerOf,
  listControllerObstacles,
  listNames,
  listReplacementObstacles,
  owns,
  replacesPods,
  revisionOf,
} from './controllers.ts'
import { awaitNextAttempt } from './earlier-crashes.ts'
import type { Expected } from './expected.ts'
import type { Pod } from './objects.ts'
import { type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import {
  hasRunningContainer,
  hasSucceeded,
  isFinished,
  isReady,
  isTerminating,
  listPodObstacles,
} from './pods.ts'
import type { RolloutFacts, RolloutProgress } from './rollout-progress.ts'
import { explainContainer, listServerObstacles } from './volume.ts'

export type RolloutObstacles = {
  /** The most telling is last. */
  all: Obstacle[]
  /** One of them remains even if every wanted pod is up. */
  isHeld: boolean
}

export function listObstacles(facts: RolloutFacts, progress: RolloutProgress): RolloutObstacles {
  const { expected, disk } = facts
  const { goal, strays, hasEnded, isStable } = progress
  const ofPods = listFailingPods(facts, progress)
  const holding = [
    ...(goal.isObserved ? listWorkloadObstacles(facts, progress) : []),
    ...(disk && goal.pods > 0 && !hasEnded ? listServerObstacles(facts, disk) : []),
    ...(isStable ? describeStrays(expected, strays) : []),
  ]
  return {
    all: [...ofPods, ...listKeyObstacles(expected, progress, ofPods), ...holding],
    isHeld: holding.length > 0,
  }
}

function listFailingPods(
  { expected, events, disk, isEarlierCrash }: RolloutFacts,
  { current, unsettled, failed: [failure], hasEnded, isUp }: RolloutProgress,
): Obstacle[] {
  const explain = (pod: Pod): Obstacle[] =>
    listPodObstacles(pod, events)
      .map((one) => explainContainer(one, pod, disk !== undefined))
      .map((one) => withLogCommand(one, pod, expected))
      .flatMap((one) => (isEarlierCrash?.(pod, one) ? awaitNextAttempt(one) : one))
  return [
    ...(!isUp && failure ? describeFailure(failure, current, explain(failure)) : []),
    ...(hasEnded ? [] : withNewestTemplate(unsettled).flatMap(explain)),
  ]
}

/** Without `--previous`, kubectl shows the last attempt, also after the kubelet has removed the one before. */
function withLogCommand(
  obstacle: Obstacle,
  pod: Pod,
  { kubectl, hasLogRecipient }: Expected,
): Obstacle {
  if (obstacle.crashed === undefined) return obstacle
  const command = kubectl(`logs ${pod.metadata.name} -c ${obstacle.crashed}`)
  const log = hasLogRecipient
    ? `To read the container’s log, run: ${command} | eigenx-tee logs`
    : `If the release allows logs (docs/how-to/read-logs.md), this shows the container’s log: ${command}`
  return { ...obstacle, log }
}

function listWorkloadObstacles(
  { expected, workload, pods, events, upSecondsOf }: RolloutFacts,
  { goal, current, outdated, failed, running, hasEnded, areCurrentPodsReady }: RolloutProgress,
): Obstacle[] {
  const isStarting = (pod: Pod): boolean =>
    !isReady(pod) || upSecondsOf(pod) < (workload.spec.minReadySeconds ?? 0)
  const isEnding = (pod: Pod): boolean =>
    isTerminating(pod) && !isFinished(pod) && owns(expected, workload, pod)
  const creation = {
    lacksPods: !hasEnded && (running.length < goal.pods || !goal.isUpdated),
    lastPodCreatedAt: current[0]?.metadata.creationTimestamp,
    isPodStartingOrEnding: running.some(isStarting) || pods.some(isEnding),
  }
  return [
    ...listReplacementObstacles(expected, workload, outdated, events, areCurrentPodsReady),
    ...listControllerObstacles(expected, workload, events, creation),
    ...(expected.kind === 'Pod' && failed.length > 0 ? [describeFailedPod(expected)] : []),
  ]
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

/** A change such as more memory keeps the release. The pod that it replaces may go on failing meanwhile. */
const withNewestTemplate = (pods: readonly Pod[]): Pod[] =>
  pods.filter((pod) => revisionOf(pod) === revisionOf(pods[0] ?? pod))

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
  { key: { kind, refusals }, running, isUp, isStable, hasEnded }: RolloutProgress,
  ofPods: readonly Obstacle[],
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
  const isFailing = ofPods.some(({ patienceSeconds }) => patienceSeconds < UNTIL_TIMEOUT)
  const hasStarted = isFailing || isUp || (running.length > 0 && running.every(hasRunningContainer))
  const patience = hasStarted ? RETRY_SECONDS : UNTIL_TIMEOUT
  const next = 'Correct the cause, and deploy again: see docs/how-to/troubleshooting-a-pod.md.'
  if (refusals.length > 0)
    return refusals.map(({ code, text }) => ({
      // The time before the pods' start does not count.
      id: `refusal ${code} ${hasStarted}`,
      cause: `refusal ${code}`,
      text,
      next,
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
