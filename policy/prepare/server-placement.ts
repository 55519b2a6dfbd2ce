/**
 * What a disk server takes from its app, because the app stalls without the server: the number of
 * replicas, the spreading rules, and the protections against eviction. Pure.
 * @module
 */
import type { Manifest } from './pod.ts'
import { asRecord } from './resources.ts'

type Fields = Readonly<Record<string, unknown>>

/** KEDA's default for `maxReplicaCount`. */
const KEDA_MAX_REPLICAS = 100
const MAX_WEIGHT = 100
/** Each annotation with the value that does not protect a pod. */
const EVICTION_ANNOTATIONS: Readonly<Record<string, string>> = {
  'cluster-autoscaler.kubernetes.io/safe-to-evict': 'true',
  'karpenter.sh/do-not-disrupt': 'false',
  'karpenter.sh/do-not-evict': 'false',
  'descheduler.alpha.kubernetes.io/prefer-no-eviction': 'false',
}

const listOf = (items: unknown): Fields[] => [items ?? []].flat().map(asRecord)
const metadataOf = ({ template }: Manifest): Fields => asRecord(template.value.metadata)

/** @returns The range of each HorizontalPodAutoscaler and ScaledObject that scales the StatefulSet. */
export function listAutoscalers(
  objects: readonly Fields[],
  statefulSet: unknown,
): { min: number; max: number; wakes: boolean }[] {
  return objects.flatMap(({ kind, spec }) => {
    const { scaleTargetRef, minReplicas, maxReplicas, minReplicaCount, maxReplicaCount } =
      asRecord(spec)
    const target = asRecord(scaleTargetRef)
    const wakes = kind === 'ScaledObject'
    if (!wakes && kind !== 'HorizontalPodAutoscaler') return []
    if (target.kind !== 'StatefulSet' || target.name !== statefulSet) return []
    const max = Number(wakes ? (maxReplicaCount ?? KEDA_MAX_REPLICAS) : maxReplicas)
    const min = Number(minReplicas ?? minReplicaCount ?? 1)
    return Number.isSafeInteger(max) ? { min, max, wakes } : []
  })
}

/**
 * An autoscaler has one target, so each replica that it may start needs a server beforehand. Zero
 * replicas turn a HorizontalPodAutoscaler off, but KEDA wakes the app.
 * @returns `undefined` if nothing states a number.
 */
export function countServers(
  replicas: unknown,
  autoscalers: ReturnType<typeof listAutoscalers>,
): number | undefined {
  const active = autoscalers.filter(({ wakes }) => wakes || replicas !== 0)
  const counts = [...(replicas == null ? [] : [Number(replicas)]), ...active.map(({ max }) => max)]
  return counts.length === 0 ? undefined : Math.max(...counts)
}

export const autoscalersOf = ({ neighbours, name }: Manifest): ReturnType<typeof listAutoscalers> =>
  listAutoscalers(
    neighbours.map(({ value }) => value),
    name,
  )

/** Source: apimachinery, `pkg/apis/meta/v1/types.go`. An empty selector matches, an absent one does not. */
function selects(selector: unknown, labels: unknown): boolean {
  if (selector == null) return false
  const { matchLabels, matchExpressions } = asRecord(selector)
  const own = new Map(Object.entries(asRecord(labels)))
  return (
    Object.entries(asRecord(matchLabels)).every(([key, value]) => own.get(key) === value) &&
    listOf(matchExpressions).every(({ key, operator, values }) => {
      const isExistence = operator === 'Exists' || operator === 'DoesNotExist'
      const isMet =
        own.has(String(key)) && (isExistence || [values].flat().includes(own.get(String(key))))
      return isMet === (operator === 'In' || operator === 'Exists')
    })
  )
}

/**
 * The rules that keep the app's replicas apart, for the servers with these labels. All become
 * preferences: an existing claim ties its server to a zone or node, which a requirement could forbid.
 */
export function spreadServers(
  manifest: Manifest,
  matchLabels: Fields,
): { preferred: Fields[]; constraints: Fields[] } {
  const isOwn = ({ labelSelector }: Fields): boolean =>
    selects(labelSelector, metadataOf(manifest).labels)
  const labelSelector = { matchLabels }
  const { affinity, topologySpreadConstraints } = asRecord(manifest.pod)
  const rules = asRecord(asRecord(affinity).podAntiAffinity)
  const terms = [
    ...listOf(rules.requiredDuringSchedulingIgnoredDuringExecution).map((term) => ({
      weight: MAX_WEIGHT,
      term,
    })),
    ...listOf(rules.preferredDuringSchedulingIgnoredDuringExecution).map((one) => ({
      weight: one.weight,
      term: asRecord(one.podAffinityTerm),
    })),
  ]
  const constraints = listOf(topologySpreadConstraints)
    .filter(isOwn)
    // Kubernetes refuses two constraints with the same key and action.
    .filter(
      (one, index, all) => index === all.findIndex((its) => its.topologyKey === one.topologyKey),
    )
    .map(({ topologyKey, maxSkew }) => ({
      topologyKey,
      maxSkew,
      whenUnsatisfiable: 'ScheduleAnyway',
      labelSelector,
    }))
  const preferred = terms
    .filter(({ term }) => isOwn(term))
    .map(({ weight, term: { topologyKey } }) => ({
      weight,
      podAffinityTerm: { topologyKey, labelSelector },
    }))
  return { preferred, constraints }
}

export function readEvictionAnnotations(manifest: Manifest): Fields {
  const annotations = Object.entries(asRecord(metadataOf(manifest).annotations))
  return Object.fromEntries(
    annotations.filter(
      ([name, value]) =>
        Object.hasOwn(EVICTION_ANNOTATIONS, name) && value !== EVICTION_ANNOTATIONS[name],
    ),
  )
}

/**
 * @param labels - All labels of a server's pod.
 * @returns The limits of the app's PodDisruptionBudget, as they suit its servers.
 */
export function readDisruptionBudget(manifest: Manifest, labels: Fields): Fields | undefined {
  const budgets = manifest.neighbours
    .filter(({ value }) => value.kind === 'PodDisruptionBudget')
    .map(({ value }) => asRecord(value.spec))
  // Kubernetes never evicts a pod that has two budgets.
  if (budgets.some(({ selector }) => selects(selector, labels))) return undefined
  const budget = budgets.find(({ selector }) => selects(selector, metadataOf(manifest).labels))
  if (budget === undefined) return undefined
  const { minAvailable, maxUnavailable, unhealthyPodEvictionPolicy } = budget
  const [autoscaler] = autoscalersOf(manifest)
  const limit = minAvailable ?? maxUnavailable
  if (autoscaler === undefined || limit == null)
    return { minAvailable, maxUnavailable, unhealthyPodEvictionPolicy }
  // Spare servers would count as available, so this is what the budget allows the fewest replicas.
  const fewest = Math.max(1, autoscaler.min)
  const count =
    typeof limit === 'number'
      ? limit
      : Math.ceil((Number.parseInt(String(limit), 10) * fewest) / 100)
  const allowed = minAvailable == null ? count : Math.max(0, fewest - count)
  return { maxUnavailable: allowed, unhealthyPodEvictionPolicy }
}
