/** Why a pod's persistent volume keeps it from starting: the disk server, its claims, or the guest. Pure. @module */
import type { VolumeConfig } from '../../../helper/config/volume.ts'
import type { PreparedRelease } from '../../../policy/prepare/prepare.ts'
import { findMissingServers } from '../drift/disk-server.ts'
import { listControllerObstacles, owns, readGoal } from './controllers.ts'
import type { Expected } from './expected.ts'
import type { Claim, Event, Pod, Workload } from './objects.ts'
import { causeOf, type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import {
  containersOf,
  eventsOf,
  hasSucceeded,
  isReady,
  isTerminating,
  latestOfEachReason,
  listPodObstacles,
  TIMED_OUT,
} from './pods.ts'
import { quote } from './quote.ts'
import type { PodOutcome } from './target.ts'

const GUIDE = 'docs/how-to/use-a-persistent-volume.md'
/** From the container guard (helper/containers/volume.ts), inside the runtime's own error. */
const REFUSAL = /its volume is not open \(([a-z-]{1,32})\): .*/
/** The guest keeps trying, and the server may be waiting for its disk or for another guest's lease. */
const PASSING: readonly string[] = ['unreachable', 'in-use', 'opening']
/** kata-agent has waited in vain for the volume's device. The runtime's own timeout may come first. */
const NO_DEVICE = 'CDI timeout'
const SILENT_PODVM =
  'If the image is large, see docs/how-to/troubleshooting-a-pod.md#a-large-image. Otherwise the podVM may be of 0.6.0 or earlier, which opens no volume: have it built again.'

export type DiskServerState = {
  server: NonNullable<VolumeConfig['server']>
  workload: Workload
  pods: readonly Pod[]
  /** Those of the server's pods; empty if the account may not read them. */
  claims: readonly Claim[]
}

/** The app stalls without its server, so a rollout ends only when this list is empty. */
export function listServerObstacles(
  app: { expected: Expected; workload: Workload; events: readonly Event[] },
  { server, workload, pods: listed, claims }: DiskServerState,
): Obstacle[] {
  const { name } = server
  const { events } = app
  const { kubectl } = app.expected
  const expected: Expected = { kind: 'StatefulSet', name, kubectl, originOf: () => 'current' }
  const missing = findMissingServers(server, app.workload.spec, workload.spec, kubectl)
  if (missing !== undefined)
    return [{ id: 'disk servers', text: missing, next: 'Then deploy again.', patienceSeconds: 0 }]
  const goal = readGoal(expected, workload)
  const pods = listed.filter((pod) => owns(expected, workload, pod) && !isTerminating(pod))
  const waiting = pods.filter((pod) => !isReady(pod))
  if (goal.isObserved && goal.isUpdated && pods.length - waiting.length >= goal.pods) return []
  const next = `Correct the cause, and deploy again. See ${GUIDE}#the-disk-server.`
  const causes = [
    ...listControllerObstacles(expected, workload, events, { lacksPods: pods.length < goal.pods }),
    ...waiting.flatMap((pod) => listPodObstacles(pod, events)),
  ].map((one) => ({ ...one, id: `disk server ${one.id}`, next }))
  return [
    {
      id: 'disk server',
      text: `The disk server ${name} is not ready yet.`,
      patienceSeconds: UNTIL_TIMEOUT,
    },
    ...causes,
    ...claims.flatMap((claim) => listClaimObstacles(claim, events, kubectl)),
  ]
}

/** Kubernetes reports most of these causes only in events that are no warnings. */
function listClaimObstacles(
  { metadata: { name, deletionTimestamp }, spec, status }: Claim,
  events: readonly Event[],
  kubectl: Expected['kubectl'],
): Obstacle[] {
  if (status.phase === 'Bound' && deletionTimestamp === undefined) return []
  const id = `claim ${name}`
  const next = `Run "${kubectl(`describe pvc ${name}`)}", correct the cause, and deploy again.`
  if (deletionTimestamp !== undefined || status.phase === 'Lost') {
    const text = `The claim ${name} ${deletionTimestamp ? 'is being deleted' : 'has lost its disk'}.`
    return [{ id, text, next, patienceSeconds: 0 }]
  }
  if (!spec.storageClassName)
    return [
      {
        id,
        text: `The claim ${name} has no disk, and no StorageClass that would create one.`,
        next: 'Give the cluster a default StorageClass, or set storageClassName in the claim. Then deploy again.',
        patienceSeconds: RETRY_SECONDS,
      },
    ]
  const own = eventsOf(events, 'PersistentVolumeClaim', name)
  return [
    `The claim ${name} waits for a disk of the StorageClass ${spec.storageClassName}.`,
    ...latestOfEachReason(own).map((one) => quote(`Claim ${name}, ${one.reason}: ${one.message}`)),
  ].map((text) => ({ id: `${id} ${causeOf(text)}`, text, next, patienceSeconds: UNTIL_TIMEOUT }))
}

/** Puts the guest's reason in place of a container's obstacle, which has it deep in the runtime's error. */
export function explainContainer(obstacle: Obstacle, pod: Pod, hasServer: boolean): Obstacle {
  const found = containersOf(pod).find(({ name }) => name === obstacle.container)
  if (found === undefined || found.state.running) return obstacle
  const { name, state, lastState } = found
  const message = [state.waiting, state.terminated ?? lastState.terminated]
    .map((one) => one?.message)
    .join('\n')
  const [reason, code = ''] = REFUSAL.exec(message) ?? []
  if (reason !== undefined)
    return {
      id: `${obstacle.id}/${code}`,
      container: name,
      failedAttempt: obstacle.failedAttempt,
      cause: `volume ${code}`,
      text: quote(`Pod ${pod.metadata.name}, container ${name}: ${reason}`),
      next: 'Correct the cause, and deploy again. See docs/reference/volume-format.md#refusals.',
      patienceSeconds: PASSING.includes(code) ? UNTIL_TIMEOUT : RETRY_SECONDS,
    }
  const isSilent = message.includes(NO_DEVICE) || TIMED_OUT.test(message)
  return hasServer && isSilent ? { ...obstacle, next: SILENT_PODVM } : obstacle
}

/** No container of a volume starts before its disk is formatted. */
export function adviseOnBlankDisks(
  { findings }: Pick<PreparedRelease, 'findings'>,
  { status }: Pick<PodOutcome, 'status'>,
  pods: readonly Pod[],
): string[] {
  const hasRun =
    ['deployed', 'applied'].includes(status) &&
    pods.some((pod) => isReady(pod) || hasSucceeded(pod))
  if (!hasRun || !findings.some(({ code }) => code === 'BLANK_VOLUME')) return []
  return [
    'The volume is formatted. So that no pod starts on a blank disk, write volume_create = false under [prepare] in eigenx.release.toml, and deploy again.',
  ]
}
