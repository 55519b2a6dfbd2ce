/**
 * The fields of Kubernetes objects that `deploy` reads. Names have a form, so that they may stand in
 * our own sentences; any other text of the cluster goes through `quote`.
 * @module
 */
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import { cutMiddle } from './quote.ts'

const Name = z.string().regex(/^[\w.-]{1,253}$/)
const Text = z
  .string()
  .catch('')
  .transform((text) => cutMiddle(text))
const Count = z.int().min(0).optional().catch(undefined)
/** Unix milliseconds. Kubernetes rounds most times down to a second. */
const Time = z.iso.datetime().transform(Date.parse)
const OptionalTime = Time.optional().catch(undefined)
const Labels = z.record(z.string(), z.string()).catch({})
const Cause = z.object({ reason: Text, message: Text })
const Conditions = z
  .array(Cause.extend({ type: Text, status: Text, lastTransitionTime: OptionalTime }))
  .catch([])

const State = z
  .object({
    waiting: Cause,
    running: z.object({ startedAt: OptionalTime }),
    terminated: Cause.extend({ exitCode: z.number() }),
  })
  .partial()
  .default({})
const Containers = z
  .array(
    z.object({
      name: Name,
      ready: z.boolean().catch(false),
      restartCount: Count,
      state: State,
      lastState: State,
    }),
  )
  .default([])
export type ContainerStatus = z.infer<typeof Containers>[number]

export const Pod = z.object({
  metadata: z.object({
    name: Name,
    uid: z.string().optional(),
    creationTimestamp: Time,
    deletionTimestamp: z.string().optional(),
    labels: Labels,
    annotations: Labels,
    ownerReferences: z
      .array(
        z.object({
          kind: Name,
          name: Name,
          uid: z.string().optional(),
          controller: z.boolean().optional(),
        }),
      )
      .default([]),
  }),
  status: Cause.extend({
    phase: Text,
    conditions: Conditions,
    initContainerStatuses: Containers,
    containerStatuses: Containers,
  }),
})
export type Pod = z.infer<typeof Pod>

/** Any kind that has a pod template, or a Pod. */
export const Workload = z.object({
  metadata: z.object({
    uid: z.string().optional(),
    generation: Count,
    creationTimestamp: OptionalTime,
    annotations: Labels,
    managedFields: z
      .array(z.object({ manager: Text, subresource: z.string().optional(), time: OptionalTime }))
      .catch([]),
  }),
  spec: z.object({
    replicas: Count,
    minReadySeconds: Count,
    paused: z.boolean().catch(false),
    suspend: z.boolean().catch(false),
    parallelism: Count,
    completions: Count,
    ttlSecondsAfterFinished: Count,
    podManagementPolicy: Text,
    ordinals: z.object({ start: Count }).optional().catch(undefined),
    updateStrategy: z
      .object({ type: Text, rollingUpdate: z.object({ partition: Count }).nullish() })
      .optional()
      .catch(undefined),
    template: z
      .object({ metadata: z.object({ annotations: Labels }) })
      .optional()
      .catch(undefined),
  }),
  status: z
    .object({
      // A Rollout of Argo has a string here.
      observedGeneration: z.coerce.number().optional().catch(undefined),
      updatedReplicas: Count,
      updateRevision: z.string().optional(),
      desiredNumberScheduled: Count,
      updatedNumberScheduled: Count,
      succeeded: Count,
      conditions: Conditions,
    })
    .default({ conditions: [] }),
})
export type Workload = z.infer<typeof Workload>

export const Claim = z.object({
  metadata: z.object({ name: Name, deletionTimestamp: z.string().optional() }),
  spec: z.object({ storageClassName: Name.optional().catch(undefined) }),
  status: z.object({ phase: Text }).prefault({ phase: '' }),
})
export type Claim = z.infer<typeof Claim>

export const Event = Cause.extend({
  involvedObject: z.object({ kind: Text, name: Text, uid: z.string().optional() }),
  lastTimestamp: OptionalTime,
  eventTime: OptionalTime,
  series: z.object({ lastObservedTime: OptionalTime }).nullish(),
}).transform(({ lastTimestamp, eventTime, series, ...event }) => ({
  ...event,
  time: series?.lastObservedTime ?? lastTimestamp ?? eventTime,
}))
export type Event = z.infer<typeof Event>

/** @returns `undefined` unless every item has the expected form. */
export const parseList = <T>(item: z.ZodType<T>, json: string): T[] | undefined =>
  z.object({ items: z.array(item) }).safeParse(tryJson(json)).data?.items
