/**
 * Who owns which fields of a live object. Server-side apply removes a field only if its field manager
 * owns that field, and takes over every field that the manifest has. Pure.
 * @module
 */
import * as z from 'zod'
import { asRecord } from '../../../policy/prepare/resources.ts'

/** kubectl's defaults. With these names, `kubectl apply` of either kind can follow a `deploy`. */
const SERVER_SIDE = 'kubectl'
const CLIENT_SIDE = 'kubectl-client-side-apply'

const Entry = z.looseObject({
  manager: z.string().catch(''),
  operation: z.string().catch(''),
  subresource: z.string().optional(),
  fieldsV1: z.record(z.string(), z.unknown()).catch({}),
})
type Entry = z.infer<typeof Entry>

export const LiveObject = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.object({
    name: z.string(),
    namespace: z.string().optional(),
    resourceVersion: z.string().optional(),
    annotations: z.record(z.string(), z.string()).catch({}),
    managedFields: z.array(Entry).catch([]),
  }),
  spec: z.record(z.string(), z.unknown()).catch({}),
})
export type LiveObject = z.infer<typeof LiveObject>

const isOurs = ({ manager, operation, subresource }: Entry): boolean =>
  manager === SERVER_SIDE && operation === 'Apply' && !subresource
const isClientSide = ({ manager, subresource }: Entry): boolean =>
  manager === CLIENT_SIDE && !subresource

const wasAppliedClientSide = ({ metadata }: LiveObject): boolean =>
  metadata.managedFields.some(isClientSide)

/** The API server fills in `rollingUpdate`, and refuses it beside another type of strategy. */
const STRATEGIES = ['strategy', 'updateStrategy'] as const

export function findLeftoverStrategy(live: LiveObject, wanted: unknown): string | undefined {
  return STRATEGIES.find((name) => {
    const { type = 'RollingUpdate', rollingUpdate } = asRecord(
      asRecord(asRecord(wanted).spec)[name],
    )
    return type !== 'RollingUpdate' && !rollingUpdate && asRecord(live.spec[name]).rollingUpdate
  })
}

/**
 * The field managers with which the next server-side apply removes what the manifest no longer has.
 *
 * kubectl moves the fields of client-side apply too, but only after it has applied the manifest once
 * on top of them. That fails if a probe changes its kind, and else starts a pod with a removed variable.
 * @param wanted - The object in the manifest.
 * @returns `undefined` if nothing needs to change.
 */
export function adoptFields(live: LiveObject, wanted: unknown): Entry[] | undefined {
  const { managedFields } = live.metadata
  const strategy = findLeftoverStrategy(live, wanted)
  if (strategy === undefined && !wasAppliedClientSide(live)) return undefined
  const isAdopted = (one: Entry): boolean => isOurs(one) || isClientSide(one)
  const adopted = managedFields.filter(isAdopted)
  const defaults = { '.': {}, 'f:maxSurge': {}, 'f:maxUnavailable': {}, 'f:partition': {} }
  const sets = adopted.map(({ fieldsV1 }) => fieldsV1)
  if (strategy) sets.push({ 'f:spec': { [`f:${strategy}`]: { 'f:rollingUpdate': defaults } } })
  const own = {
    apiVersion: live.apiVersion,
    fieldsType: 'FieldsV1',
    ...adopted[0],
    manager: SERVER_SIDE,
    operation: 'Apply',
    fieldsV1: sets.reduce(unite),
  }
  return [own, ...managedFields.filter((one) => !isAdopted(one))]
}

type FieldSet = Record<string, unknown>

/** An empty set marks a field. A field with children is marked by the child `.`. */
function unite(a: FieldSet, b: FieldSet): FieldSet {
  const sizes = [a, b].map((one) => Object.keys(one).length)
  const mark = Math.min(...sizes) === 0 && Math.max(...sizes) > 0 ? { '.': {} } : {}
  const common = Object.keys(a).filter((key) => Object.hasOwn(b, key))
  const united = common.map((key) => [key, unite(asRecord(a[key]), asRecord(b[key]))])
  return { ...mark, ...a, ...b, ...Object.fromEntries(united) }
}

const ownsReplicas = ({ fieldsV1 }: Entry): boolean => 'f:replicas' in asRecord(fieldsV1['f:spec'])

/** A field manager is named after its program. On GKE, `vpa-recommender` runs the HorizontalPodAutoscalers. */
const AUTOSCALERS = /^(?:kube-controller-manager|vpa-recommender|k3s|keda.*)$/

type Writer = Pick<Entry, 'manager' | 'subresource'>

/** Whether an autoscaler wrote `replicas` last. `kubectl scale` and other clients use the same subresource. */
export const wasAutoscaled = ({ metadata }: { metadata: { managedFields: Writer[] } }): boolean =>
  metadata.managedFields.some(
    ({ manager, subresource }) => subresource === 'scale' && AUTOSCALERS.test(manager),
  )

/** Whether a HorizontalPodAutoscaler, or a ScaledObject of KEDA, scales the object. */
export function scales(autoscaler: unknown, { kind, metadata }: LiveObject): boolean {
  const { scaleTargetRef } = asRecord(asRecord(autoscaler).spec)
  const { kind: itsKind = 'Deployment', name } = asRecord(scaleTargetRef)
  return itsKind === kind && name === metadata.name
}

/**
 * The `replicas` to apply to an object that an autoscaler scales.
 * @param wanted - The manifest's.
 * @returns `undefined` to leave the field out.
 */
export function keepReplicas(live: LiveObject, wanted: unknown): unknown {
  // Zero turns a HorizontalPodAutoscaler off. KEDA scales to zero and back by itself.
  if (wanted === 0 || (live.spec.replicas === 0 && !wasAutoscaled(live))) return wanted
  // If its only owner leaves the field out, the API server resets it to 1.
  const owners = live.metadata.managedFields.filter(ownsReplicas)
  const isOnlyOurs = owners.length > 0 && owners.every((one) => isOurs(one) || isClientSide(one))
  return isOnlyOurs ? live.spec.replicas : undefined
}
