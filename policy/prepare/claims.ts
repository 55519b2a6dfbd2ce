/**
 * The PersistentVolumeClaims of a manifest, and the settings that give a claim's disk to one guest
 * at a time.
 * @module
 */

import { finding, quote } from '../findings.ts'
import type { Finding } from '../types.ts'
import type { Manifest, ManifestEdit, ManifestObject } from './pod.ts'
import { allContainers, type Pod } from './pod-spec.ts'
import { parseQuantity } from './quantity.ts'
import type { Refuse } from './refusals.ts'
import { asRecord } from './resources.ts'

/** Marks the pods that use a claim, for their anti-affinity. */
const CLAIM_LABEL = 'eigenx.dev/claim'
const MAX_LABEL_VALUE = 63
const MAX_NAMED_USERS = 16
/** With one of these fields, even a new claim gets an existing disk or its copy. */
const EXISTING_DATA = ['volumeName', 'selector', 'dataSource', 'dataSourceRef']

export type Claim = {
  /** The name that `volumeMounts` uses. */
  volume: string
  /** Absent for an entry of `volumeClaimTemplates`, which gives each replica its own claim. */
  claimName?: string
  /** Absent if the manifest file does not define the claim. */
  object: ManifestObject | undefined
  isReadOnly: boolean
}

export type ClaimPlan = { pod: Pod; edits: ManifestEdit[]; findings: Finding[] }

/** By volume name. As in Kubernetes, a template replaces the pod's volume of the same name. */
export function listClaims({ pod, workload, claims }: Manifest): ReadonlyMap<string, Claim> {
  const shared = (pod.volumes ?? []).flatMap(({ name, persistentVolumeClaim }): Claim[] => {
    if (persistentVolumeClaim === undefined) return []
    const { claimName, readOnly } = persistentVolumeClaim
    return [{ volume: name, claimName, object: claims.get(claimName), isReadOnly: !!readOnly }]
  })
  const { volumeClaimTemplates: list } = asRecord(workload.value.spec)
  const templates = workload.value.kind === 'StatefulSet' && Array.isArray(list) ? list : []
  const own = templates.map(asRecord).map((value, index): Claim => {
    const path = [...workload.path, 'spec', 'volumeClaimTemplates', String(index)]
    const volume = String(asRecord(value.metadata).name)
    return { volume, object: { ...workload, path, value }, isReadOnly: false }
  })
  return new Map([...shared, ...own].map((claim) => [claim.volume, claim]))
}

/** Where a pod's files are. Under another `id`, the pod gets other disks. */
export type ClaimRecord = {
  /** `NAMESPACE/NAME`, with `N` in place of a replica's number. */
  id: string
  /** The manifest names the namespace. */
  hasNamespace?: boolean | undefined
  /** The request, if the manifest has the claim. */
  bytes?: number | undefined
  /** The pod's containers, in the order in which `[volume]` numbers them. */
  containers?: string[] | undefined
}

/** @param owner - The StatefulSet that has the claim templates: the app's, or its disk server. */
export function recordClaim({ workload, pod }: Manifest, claim: Claim, owner: string): ClaimRecord {
  const { namespace } = asRecord(workload.value.metadata)
  const { requests } = asRecord(specOf(claim).resources)
  const { start } = asRecord(asRecord(workload.value.spec).ordinals)
  return {
    id: `${namespace || 'default'}/${claim.claimName ?? `${claim.volume}-${owner}-N${start ? `+${start}` : ''}`}`,
    hasNamespace: Boolean(namespace),
    containers: allContainers(pod).map(({ name }) => name),
    bytes: parseQuantity(asRecord(requests).storage),
  }
}

export const specOf = ({ object }: Claim): Readonly<Record<string, unknown>> =>
  asRecord(object?.value.spec)

const modesOf = (claim: Claim): unknown[] => [specOf(claim).accessModes].flat()

export const quoteClaimName = ({ claimName, volume }: Claim): string => quote(claimName ?? volume)

export type ClaimContext = {
  /** Of a mount of the claim, for refusals and findings. */
  path: string
  refuse: Refuse
}

/** What holds for attached and served disks alike: one guest writes the disk, and no other pod. */
export function planOneWriter(
  manifest: Manifest,
  claim: Claim,
  { path, refuse, server }: ClaimContext & { server?: string },
): ClaimPlan {
  const plan: ClaimPlan = { pod: manifest.pod, edits: [], findings: [] }
  const [name, modes] = [quoteClaimName(claim), modesOf(claim)]
  if (modes.includes('ReadWriteMany')) refuse('claim-many-nodes', path, name)
  if (claim.isReadOnly || modes.includes('ReadOnlyMany')) refuse('claim-read-only', path, name)
  const others = findOtherUsers(manifest, claim, server ?? manifest.name)
  if (others.length > 0) {
    const listed = others.slice(0, MAX_NAMED_USERS).map(quote).join(', ')
    const more =
      others.length > MAX_NAMED_USERS ? ` and ${others.length - MAX_NAMED_USERS} more` : ''
    const kind = server === undefined ? 'CLAIM_SHARED' : 'CLAIM_SHARED:served'
    plan.findings.push(finding(kind, `pod.yaml#${path}`, name, listed + more))
  }
  if (claim.claimName === undefined) return plan
  if (countPods(manifest) > 1) refuse('claim-many-pods', path, name)
  return recreate(manifest, plan)
}

/**
 * The claim of a guest on the node, which the runtime attaches as a block device.
 * @param context.convert - The user says that the claim is new, so its `volumeMode` may be set.
 */
export function planAttachedClaim(
  manifest: Manifest,
  claim: Claim,
  { path, convert, refuse }: ClaimContext & { convert: boolean },
): ClaimPlan {
  const [edits, findings]: [ManifestEdit[], Finding[]] = [[], []]
  const { object } = claim
  const [name, spec] = [quoteClaimName(claim), specOf(claim)]
  if (object === undefined) findings.push(finding('CLAIM_NOT_CHECKED', `pod.yaml#${path}`, name))
  else if (spec.volumeMode !== 'Block') {
    const source = EXISTING_DATA.find((field) => spec[field])
    if (source !== undefined) refuse('claim-has-files', path, name, source)
    else if (!convert) refuse('claim-not-block', path, name)
    edits.push({ ...object, path: [...object.path, 'spec', 'volumeMode'], value: 'Block' })
    findings.push(finding('VOLUME_CONVERTED:claim', `pod.yaml#${path}`, name))
  }
  const rest = planOneWriter(manifest, claim, { path, refuse })
  const plan = {
    pod: rest.pod,
    edits: [...edits, ...rest.edits],
    findings: [...findings, ...rest.findings],
  }
  const separation = separate(claim)
  return separation ? keepApart(manifest, plan, separation) : plan
}

/** `Kind/name` of the file's other objects that refer to the claim, custom resources included. */
function findOtherUsers(
  { neighbours }: Manifest,
  { claimName, volume }: Claim,
  owner: string,
): string[] {
  // A StatefulSet names its claims TEMPLATE-NAME-ORDINAL.
  const prefix = `${volume}-${owner}-`
  const isOwn = (used: string): boolean =>
    claimName === undefined
      ? used.startsWith(prefix) && /^\d+$/.test(used.slice(prefix.length))
      : used === claimName
  const refersToClaim = (value: unknown): boolean => {
    if (typeof value !== 'object' || value === null) return false
    const used = asRecord(value).claimName
    return (typeof used === 'string' && isOwn(used)) || Object.values(value).some(refersToClaim)
  }
  return neighbours
    .filter(({ value }) => refersToClaim(value))
    .map(({ value }) => {
      const metadata = asRecord(value.metadata)
      return `${value.kind}/${metadata.name ?? metadata.generateName ?? ''}`
    })
}

function countPods({ kind, workload }: Manifest): number {
  if (kind === 'DaemonSet') return Number.POSITIVE_INFINITY
  const spec = asRecord(workload.value.spec)
  const job = kind === 'CronJob' ? asRecord(asRecord(spec.jobTemplate).spec) : spec
  return Number(spec.replicas ?? job.parallelism ?? 1)
}

/** A rolling update would wait forever: the new pod cannot start until the old one has ended. */
function recreate({ kind, workload }: Manifest, plan: ClaimPlan): ClaimPlan {
  const { strategy } = asRecord(workload.value.spec)
  if (kind !== 'Deployment' || asRecord(strategy).type === 'Recreate') return plan
  const path = [...workload.path, 'spec', 'strategy']
  return {
    ...plan,
    edits: [...plan.edits, { ...workload, path, value: { type: 'Recreate' } }],
    findings: [...plan.findings, finding('STRATEGY_RECREATE', 'pod.yaml#spec.strategy')],
  }
}

/** A label for the pods that mount a claim, and the anti-affinity term that refers to it. */
export type Separation = { labels: Readonly<Record<string, string>>; term: object }

/**
 * ReadWriteOnce admits several pods on one node, such as a terminating pod and its replacement, and
 * Kata attaches disks with `share-rw`. Two guests that mount one file system destroy it.
 * @returns `undefined` if Kubernetes gives the claim to one pod only.
 */
export function separate(claim: Claim): Separation | undefined {
  if (claim.claimName === undefined || modesOf(claim).includes('ReadWriteOncePod')) return undefined
  const value = claim.claimName.slice(0, MAX_LABEL_VALUE).replace(/(?<![-.])[-.]+$/, '')
  const labels = { [CLAIM_LABEL]: value }
  const term = { labelSelector: { matchLabels: labels }, topologyKey: 'kubernetes.io/hostname' }
  return { labels, term }
}

function keepApart(
  { template }: Manifest,
  plan: ClaimPlan,
  { labels, term }: Separation,
): ClaimPlan {
  const affinity = asRecord(plan.pod.affinity)
  const written = asRecord(affinity.podAntiAffinity)
  const terms = [written.requiredDuringSchedulingIgnoredDuringExecution ?? [], term].flat()
  const podAntiAffinity = { ...written, requiredDuringSchedulingIgnoredDuringExecution: terms }
  const path = [...template.path, 'metadata', 'labels', CLAIM_LABEL]
  return {
    ...plan,
    pod: { ...plan.pod, affinity: { ...affinity, podAntiAffinity } },
    edits: [...plan.edits, { ...template, path, value: labels[CLAIM_LABEL] }],
  }
}
