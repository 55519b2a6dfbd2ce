/** The state of one pod, from its status and its events. Pure. @module */
import { LACKS_RULES } from '../../../policy/initdata/short-form.ts'
import type { ContainerStatus, Event, Pod } from './objects.ts'
import { causeOf, type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import { quote } from './quote.ts'

const STARTING: readonly string[] = ['ContainerCreating', 'PodInitializing']
const PULL_FAILURES: readonly string[] = ['ErrImagePull', 'ImagePullBackOff']
const WAITING_AFTER_EXIT: readonly string[] = ['CrashLoopBackOff', 'RunContainerError']
/** Kata's runtime has given up on a container, in the words of its versions. */
export const TIMED_OUT: RegExp = /deadline ?exceeded|create container timeout|Request timed out/i
const SLOW_START =
  'The guest may still be pulling the image: run this command again to keep waiting. See docs/how-to/troubleshooting-a-pod.md#a-large-image.'
/** All that a container guard says of a setting that is newer than its guest. */
const GUARD_FAILED = 'the container guard could not check this container'
const OLD_GUEST =
  'The guest may be too old for a setting of this release: helper_access needs a guest of eigenx-tee 0.9.0 or later. See docs/how-to/upgrade.md#minimum-versions.'
const OLD_PODVM =
  'To fit AWS’s user data, this pod needs a podVM of eigenx-tee 0.9.0 or later. See docs/how-to/upgrade.md#minimum-versions.'
/** The kubelet repeats a container's state in these events. */
const CONTAINER_EVENTS: readonly string[] = ['Failed', 'BackOff']
/** These no longer matter once a container has been tried. */
const SANDBOX_EVENTS: readonly string[] = [
  'FailedCreatePodSandBox',
  'FailedMount',
  'FailedAttachVolume',
]

/** A StatefulSet reuses its pods' names. */
export const idOf = ({ metadata }: Pod): string => metadata.uid ?? metadata.name
export const hasSucceeded = ({ status }: Pod): boolean => status.phase === 'Succeeded'
export const isFinished = (pod: Pod): boolean => hasSucceeded(pod) || pod.status.phase === 'Failed'
export const isTerminating = (pod: Pod): boolean => pod.metadata.deletionTimestamp !== undefined
export const isReady = (pod: Pod): boolean => conditionOf(pod, 'Ready')?.status === 'True'

const conditionOf = ({ status }: Pod, type: string) =>
  status.conditions.find((condition) => condition.type === type)

export const containersOf = ({ status }: Pod): ContainerStatus[] => [
  ...status.initContainerStatuses,
  ...status.containerStatuses,
]

export const hasRunningContainer = (pod: Pod): boolean =>
  containersOf(pod).some(({ state }) => state.running !== undefined)

/** Only a pod with a sandbox has a guest, which can request a key. */
export const hasSandbox = (pod: Pod): boolean =>
  isFinished(pod) ||
  ['PodScheduled', 'PodReadyToStartContainers'].every(
    (type) => conditionOf(pod, type)?.status !== 'False',
  )

/** The kubelet reports the sandbox only after the first container's start, which under Kata may take minutes. */
export const isBooting = (pod: Pod): boolean =>
  conditionOf(pod, 'PodScheduled')?.status === 'True' && !hasSandbox(pod)

/** The containers that keep a pod from being ready, without those that only wait for an init container. */
export function listAwaitedContainers(pod: Pod): string[] {
  const unready = containersOf(pod).filter(({ ready }) => !ready)
  const begun = unready.filter(({ state }) => state.waiting?.reason !== 'PodInitializing')
  // The kubelet sorts the main containers by name, and reports none until it has tried them all.
  const isInitialized = pod.status.initContainerStatuses.every(({ ready }) => ready)
  const next = isInitialized ? unready : unready.slice(0, 1)
  return (begun.length > 0 ? begun : next).map(({ name }) => name)
}

/** A time in which a pod is ready, and none of its containers restarts. */
export type ReadyPeriod = {
  id: string
  /** Unix milliseconds of the node's clock. */
  since: number
  hasRestarted: boolean
}

export function readyPeriodOf(pod: Pod): ReadyPeriod | undefined {
  if (!isReady(pod)) return undefined
  const containers = containersOf(pod)
  const since = Math.max(
    conditionOf(pod, 'Ready')?.lastTransitionTime ?? pod.metadata.creationTimestamp,
    ...containers.map(({ state }) => state.running?.startedAt ?? 0),
  )
  const restarts = containers.map(({ restartCount }) => restartCount)
  return { id: [idOf(pod), since, ...restarts].join(), since, hasRestarted: restarts.some(Boolean) }
}

/** @returns Why a pod is not up, or why it restarted last. */
export function listPodObstacles(pod: Pod, events: readonly Event[]): Obstacle[] {
  const { name } = pod.metadata
  const containers = containersOf(pod).flatMap(
    (container) => describeContainer(pod, container) ?? [],
  )
  const ofPod = (kind: string, message: string): Obstacle => ({
    id: `${idOf(pod)}/${kind}`,
    cause: `${kind} ${causeOf(message)}`,
    text: quote(`Pod ${name}, ${kind}: ${message}`),
    // An autoscaler may add a node, and a cloud may start the VM at the next attempt.
    patienceSeconds: UNTIL_TIMEOUT,
    ...(message.includes(LACKS_RULES) && { next: OLD_PODVM, patienceSeconds: RETRY_SECONDS }),
  })
  const scheduled = conditionOf(pod, 'PodScheduled')
  const { phase, reason, message } = pod.status
  const wasTried = containersOf(pod).some(
    ({ state }) => !STARTING.includes(state.waiting?.reason ?? ''),
  )
  const isKnown = ({ reason }: Event): boolean =>
    (reason === 'FailedScheduling' && scheduled !== undefined) ||
    (CONTAINER_EVENTS.includes(reason) && containers.length > 0) ||
    (SANDBOX_EVENTS.includes(reason) && wasTried)
  const own = eventsOf(events, 'Pod', name).filter(
    ({ involvedObject: { uid } }) => (uid ?? idOf(pod)) === idOf(pod),
  )
  const warnings = isReady(pod) ? [] : latestOfEachReason(own).filter((event) => !isKnown(event))
  return [
    ...warnings.map((event) => ofPod(event.reason, event.message)),
    ...(scheduled?.status === 'False' ? [ofPod(scheduled.reason, scheduled.message)] : []),
    ...(phase === 'Failed' && reason !== '' ? [ofPod(reason, message)] : []),
    ...containers,
  ]
}

const eventIndexes = new WeakMap<readonly Event[], Map<string, Event[]>>()

/** The events of one object. Each list is indexed once, so that many objects cost one pass over the list. */
export function eventsOf(events: readonly Event[], kind: string, name: string): readonly Event[] {
  let index = eventIndexes.get(events)
  if (index === undefined) {
    index = new Map()
    for (const event of events) {
      const key = `${event.involvedObject.kind}/${event.involvedObject.name}`
      const own = index.get(key) ?? []
      own.push(event)
      index.set(key, own)
    }
    eventIndexes.set(events, index)
  }
  return index.get(`${kind}/${name}`) ?? []
}

export function latestOfEachReason(events: readonly Event[]): Event[] {
  const oldestFirst = events.toSorted((a, b) => (a.time ?? 0) - (b.time ?? 0))
  return [...new Map(oldestFirst.map((event) => [event.reason, event])).values()]
}

/** Describes a container's failure as an obstacle to the rollout. A healthy container has none. */
function describeContainer(pod: Pod, container: ContainerStatus): Obstacle | undefined {
  const health = classifyHealth(pod, container)
  if (health === 'healthy') return undefined

  const { name } = container
  const symptoms = readSymptoms(container)
  const failure = classifyFailure(container, symptoms)
  return {
    id: obstacleIdOf(pod, name, failure),
    container: name,
    cause: `${name} ${summarizeCause(symptoms)}`,
    text: quote(
      `Pod ${pod.metadata.name}, container ${name}: ${symptoms.reason}, ${symptoms.detail}`,
    ),
    patienceSeconds: choosePatience(health, failure),
    ...suggestNextStep(failure, symptoms),
    // `crashed` names the container whose log the user should read.
    ...(failure === 'crash' && { crashed: name }),
    ...attemptAwaitingRetry(container, health, symptoms),
  }
}

/** A slow start has its own id, so that its time does not count against a later crash. */
const obstacleIdOf = (pod: Pod, containerName: string, failure: Failure): string =>
  `${idOf(pod)}/container/${containerName}/${failure === 'slow-start' ? 'slow' : 'down'}`

/** Obstacles with one cause are shown once, so both kinds of pull failure share a cause. */
const summarizeCause = ({ exit, reason, detail }: Symptoms): string =>
  PULL_FAILURES.includes(reason) ? 'pull' : `${exit?.exitCode} ${causeOf(detail)}`

/** Chooses for how many seconds a container's failure may last before `deploy` gives up. */
function choosePatience(health: Health, failure: Failure): number {
  // A finished pod may be replaced, so rollout-obstacles.ts decides when to give up on it.
  if (health === 'failed-for-good') return UNTIL_TIMEOUT
  // A restarted container may stay up, and a slow pull may still finish.
  if (health === 'restarted' || failure === 'slow-start') return UNTIL_TIMEOUT
  return RETRY_SECONDS
}

function suggestNextStep(failure: Failure, { detail }: Symptoms): Pick<Obstacle, 'next'> {
  if (detail.includes(GUARD_FAILED)) return { next: OLD_GUEST }
  return failure === 'slow-start' ? { next: SLOW_START } : {}
}

/** The attempt's number lets a later poll see whether the kubelet has tried again. */
function attemptAwaitingRetry(
  { restartCount = 0 }: ContainerStatus,
  health: Health,
  { exit }: Symptoms,
): Pick<Obstacle, 'failedAttempt'> {
  return health === 'awaits-retry' && exit ? { failedAttempt: restartCount } : {}
}

/** `restarted`: not down now, but it may be between two crashes of a loop. */
type Health = 'healthy' | 'restarted' | 'awaits-retry' | 'failed-for-good'

function classifyHealth(pod: Pod, container: ContainerStatus): Health {
  const hasExitedWithError = Boolean(container.state.terminated?.exitCode)
  const isDown = isStuck(container) || hasExitedWithError
  if (isFinished(pod)) return isDown ? 'failed-for-good' : 'healthy'
  if (isDown) return 'awaits-retry'
  return wasRestarted(container) ? 'restarted' : 'healthy'
}

/** The container waits for another reason than a normal start. */
const isStuck = ({ state: { waiting } }: ContainerStatus): boolean =>
  waiting !== undefined && !STARTING.includes(waiting.reason)

/** `lastState` is empty if the kubelet removed the last attempt while Kata was creating the next. */
const wasRestarted = ({ lastState, restartCount = 0 }: ContainerStatus): boolean =>
  restartCount > 0 || lastState.terminated !== undefined

type Exit = NonNullable<ContainerStatus['state']['terminated']>

type Symptoms = {
  /** The last exit, if it explains the container's state. */
  exit: Exit | undefined
  /** One word, such as `CrashLoopBackOff`. */
  reason: string
  detail: string
}

/** Something other than its last exit holds the container back, such as a failed pull. */
const hasNewerProblem = (container: ContainerStatus): boolean =>
  isStuck(container) && !WAITING_AFTER_EXIT.includes(container.state.waiting?.reason ?? '')

function readSymptoms(container: ContainerStatus): Symptoms {
  const { waiting, running, terminated } = container.state
  const exit = hasNewerProblem(container)
    ? undefined
    : (terminated ?? container.lastState.terminated)
  const reason = waiting?.reason ?? (running ? 'restarted' : exit?.reason) ?? ''

  if (exit) {
    const reasonHidesOom = exit.reason === 'OOMKilled' && reason !== 'OOMKilled'
    const killed = reasonHidesOom ? ' (OOMKilled)' : ''
    return { exit, reason, detail: `exit code ${exit.exitCode}${killed} ${exit.message}` }
  }

  const attempt = (container.restartCount ?? 0) + 1
  const detail = waiting?.message || (wasRestarted(container) ? `attempt ${attempt}` : '')
  return { exit, reason, detail }
}

/**
 * - `crash`: the program ran, and ended.
 * - `slow-start`: Kata timed out, but the guest goes on pulling a large image for a later attempt.
 * - `cannot-start`: the program did not run, for any other reason.
 */
type Failure = 'crash' | 'slow-start' | 'cannot-start'

function classifyFailure(container: ContainerStatus, { exit, reason, detail }: Symptoms): Failure {
  // With StartError, the runtime failed before the program ran.
  if (exit && exit.reason !== 'StartError') return 'crash'
  if (TIMED_OUT.test(detail)) return PULL_FAILURES.includes(reason) ? 'cannot-start' : 'slow-start'

  const hasUnrecordedExit = !exit && wasRestarted(container)
  return hasUnrecordedExit && !hasNewerProblem(container) ? 'crash' : 'cannot-start'
}
