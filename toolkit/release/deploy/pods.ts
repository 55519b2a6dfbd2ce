/** Reads the state of a release's pods from kubectl's JSON. Pure. @module */
import * as z from 'zod'
import { MARKER_ROOT } from '../../../policy/container-guard.ts'
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { SECRETS_ANNOTATION } from '../folder/sources.ts'

export type PodState = {
  name: string
  /** Unix milliseconds, rounded down to a second. */
  createdAt: number
  isReady: boolean
  /** Its containers can start only through the guest's container guard. */
  isGuarded: boolean
  /** A container has failed to start, or has crashed. */
  isFailing: boolean
  problems: readonly string[]
}

const STARTING: readonly string[] = ['ContainerCreating', 'PodInitializing']
const MAX_EVENTS = 5

const Cause = z.object({ reason: z.string().default(''), message: z.string().default('') })
const State = z
  .object({ waiting: Cause, terminated: Cause.extend({ exitCode: z.number() }) })
  .partial()
  .default({})
const Containers = z
  .array(z.object({ name: z.string(), state: State, lastState: State }))
  .default([])
const Pod = z.object({
  metadata: z.object({
    name: z.string(),
    creationTimestamp: z.iso.datetime(),
    deletionTimestamp: z.string().optional(),
    annotations: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({ containers: z.array(z.object({ command: z.array(z.string()).default([]) })) }),
  status: z.object({
    phase: z.string().optional(),
    conditions: z.array(Cause.extend({ type: z.string(), status: z.string() })).default([]),
    initContainerStatuses: Containers,
    containerStatuses: Containers,
  }),
})
const Pods = z.object({ items: z.array(Pod) })
const Events = z.object({
  items: z.array(
    Cause.extend({ involvedObject: z.object({ kind: z.string(), name: z.string() }).partial() }),
  ),
})

/** @returns The live pods with the manifest's initdata and secrets, newest first. */
export function parsePods(json: string, manifest: Pick<Manifest, 'annotations'>): PodState[] {
  return (Pods.safeParse(tryJson(json)).data?.items ?? [])
    .filter(({ metadata, status }) => !metadata.deletionTimestamp && status.phase !== 'Failed')
    .filter(({ metadata }) =>
      [INITDATA_ANNOTATION, SECRETS_ANNOTATION].every(
        (name) => metadata.annotations[name] === manifest.annotations[name],
      ),
    )
    .map(toState)
    .sort((a, b) => b.createdAt - a.createdAt)
}

function toState({ metadata, spec, status }: z.infer<typeof Pod>): PodState {
  const failures = [...status.initContainerStatuses, ...status.containerStatuses].flatMap(
    ({ name, state, lastState }) => {
      const isStuck = state.waiting !== undefined && !STARTING.includes(state.waiting.reason)
      if (!isStuck && !state.terminated?.exitCode) return []
      const ended = state.terminated ?? lastState.terminated
      const cause = ended ? `exit code ${ended.exitCode} ${ended.message}` : state.waiting?.message
      return `container ${name}: ${(state.waiting ?? ended)?.reason}, ${cause}`.trim()
    },
  )
  const unscheduled = status.conditions.filter(
    (one) => one.type === 'PodScheduled' && one.status === 'False',
  )
  return {
    name: metadata.name,
    createdAt: Date.parse(metadata.creationTimestamp),
    isReady:
      status.phase === 'Succeeded' ||
      status.conditions.some((one) => one.type === 'Ready' && one.status === 'True'),
    isGuarded: spec.containers.some(({ command }) => command[0]?.startsWith(MARKER_ROOT)),
    isFailing: failures.length > 0,
    problems: [...failures, ...unscheduled.map(({ message }) => message)].map(
      (problem) => `Pod ${metadata.name}, ${problem}`,
    ),
  }
}

/** The last warnings about these pods or, if there is no pod, about the workload and its ReplicaSets. */
export function parseEvents(json: string, workload: string, pods: readonly PodState[]): string[] {
  const lines = (Events.safeParse(tryJson(json)).data?.items ?? [])
    .filter(({ involvedObject: { name } }) =>
      pods.length > 0
        ? pods.some((pod) => pod.name === name)
        : `${name}-`.startsWith(`${workload}-`),
    )
    .map(
      ({ involvedObject: { kind, name }, reason, message }) =>
        `${kind} ${name}, ${reason}: ${message}`,
    )
  return [...new Set(lines)].slice(-MAX_EVENTS)
}
