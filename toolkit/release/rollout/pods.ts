/** The state of one pod, from its status and its events. Pure. @module */
import { LACKS_RULES } from '../../../policy/initdata/short-form.ts'
import type { ContainerStatus, Event, Pod } from './objects.ts'
import { causeOf, type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import { quote } from './quote.ts'

const STARTING: readonly string[] = ['ContainerCreating', 'PodInitializing']
const PULL_FAILURES: readonly string[] = ['ErrImagePull', 'ImagePullBackOff']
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
  status.conditions.find((one) => one.type === type)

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
  const containers = containersOf(pod).flatMap((one) => describeContainer(pod, one) ?? [])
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
  const warnings = isReady(pod) ? [] : latestOfEachReason(own).filter((one) => !isKnown(one))
  return [
    ...warnings.map((one) => ofPod(one.reason, one.message)),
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
  return [...new Map(oldestFirst.map((one) => [one.reason, one])).values()]
}

function describeContainer(
  pod: Pod,
  { name, state, lastState, restartCount = 0 }: ContainerStatus,
): Obstacle | undefined {
  const { waiting, running, terminated } = state
  const isStuck = waiting !== undefined && !STARTING.includes(waiting.reason)
  const isDown = isStuck || Boolean(terminated?.exitCode)
  // Any other waiting state has a newer cause than the last exit.
  const showsExit = !isStuck || ['CrashLoopBackOff', 'RunContainerError'].includes(waiting.reason)
  const exit = showsExit ? (terminated ?? lastState.terminated) : undefined
  // `lastState` is empty if the kubelet removed the last attempt while Kata was creating the next.
  const hasRestarted = restartCount > 0 || lastState.terminated !== undefined
  // Between two attempts of a crash loop, the container is up, or has ended without an error.
  if (!isDown && (!hasRestarted || isFinished(pod))) return undefined
  const what = waiting?.reason ?? (running ? 'restarted' : exit?.reason) ?? ''
  const killed = exit?.reason === 'OOMKilled' && what !== exit.reason ? ' (OOMKilled)' : ''
  const why = exit
    ? `exit code ${exit.exitCode}${killed} ${exit.message}`
    : waiting?.message || (hasRestarted ? `attempt ${restartCount + 1}` : '')
  const isPull = PULL_FAILURES.includes(what)
  // The guest goes on pulling a large image after Kata's timeout, and a later attempt starts it.
  const isSlow = (exit === undefined || exit.reason === 'StartError') && TIMED_OUT.test(why)
  const hasCrashed = exit ? exit.reason !== 'StartError' : hasRestarted && showsExit && !isSlow
  return {
    // The time of a slow pull does not count against the container's first crash.
    id: `${idOf(pod)}/container/${name}/${isSlow && !isPull ? 'slow' : 'down'}`,
    container: name,
    cause: `${name} ${isPull ? 'pull' : `${exit?.exitCode} ${causeOf(why)}`}`,
    text: quote(`Pod ${pod.metadata.name}, container ${name}: ${what}, ${why}`),
    ...(isSlow && !isPull && { next: SLOW_START }),
    ...(why.includes(GUARD_FAILED) && { next: OLD_GUEST }),
    ...(hasCrashed && { crashed: name }),
    ...(isDown && exit && !isFinished(pod) && { failedAttempt: restartCount }),
    patienceSeconds:
      isDown && !isFinished(pod) && (isPull || !isSlow) ? RETRY_SECONDS : UNTIL_TIMEOUT,
  }
}
