/** What `deploy` does, and leaves to the user, when the request of a claim has changed. @module */
import type { ManifestEdit, ManifestFile } from '../../../policy/prepare/pod.ts'
import { parseQuantity } from '../../../policy/prepare/quantity.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Change } from '../../chain/changes.ts'
import type { EarlierOutput } from '../prepare/output.ts'
import type { Preparation } from '../prepare/prepare.ts'
import { formatSize } from '../prepare/volume.ts'
import {
  type LiveClaim,
  readLiveClaims,
  requestOf,
  templatesOf,
  type VolumeClaims,
} from '../rollout/claims.ts'
import type { AppliedChange } from '../rollout/earlier-crashes.ts'
import type { Expected } from '../rollout/expected.ts'
import type { Kubectl } from '../rollout/kubectl.ts'
import type { LiveObject } from '../rollout/ownership.ts'
import type { Target } from '../rollout/target.ts'

type Fields = Readonly<Record<string, unknown>>

const REQUEST = ['spec', 'resources', 'requests', 'storage'] as const
const GUIDE = 'docs/how-to/use-a-persistent-volume.md#grow-a-volume'
const POLL_SECONDS = 5
/** These get new pods from `kubectl rollout restart`. */
const RESTARTABLE: readonly string[] = ['Deployment', 'StatefulSet']

const isLess = (a: unknown, b: unknown): boolean =>
  (parseQuantity(a) ?? Number.NaN) < (parseQuantity(b) ?? Number.NaN)

/**
 * Kubernetes refuses a smaller request of a claim, as after a rollback, and any other request in a
 * StatefulSet's template. So those keep the cluster's value, and the rest of the manifest applies.
 */
export function keepRequests(
  { objects }: ManifestFile,
  liveOf: (wanted: Fields) => LiveObject | undefined,
): ManifestEdit[] {
  return objects.flatMap(({ document, path, value }): ManifestEdit[] => {
    const live = liveOf(value)
    if (value.kind === 'PersistentVolumeClaim' && isLess(requestOf(value), requestOf(live)))
      return [{ document, path: [...path, ...REQUEST], value: requestOf(live) }]
    if (value.kind !== 'StatefulSet') return []
    return templatesOf(value.spec).flatMap((template, index) => {
      const own = requestOf(template)
      const kept = requestOf(findTemplate(live, asRecord(template.metadata).name))
      if (!isLess(own, kept) && !isLess(kept, own)) return []
      const at = [...path, 'spec', 'volumeClaimTemplates', String(index), ...REQUEST]
      return { document, path: at, value: kept }
    })
  })
}

const findTemplate = (set: LiveObject | undefined, name: unknown): Fields | undefined =>
  templatesOf(set?.spec).find(({ metadata }) => asRecord(metadata).name === name)

export const adviseOnFixedClass = (error: string): string[] =>
  /must support resize|only dynamically provisioned pvc can be resized/.test(error)
    ? [`The claim’s StorageClass needs allowVolumeExpansion: true. See ${GUIDE}.`]
    : []

export type Expansion = {
  claims: VolumeClaims
  /** Both from before the manifest was applied. */
  before: readonly LiveClaim[]
  live: readonly LiveObject[]
  expected: Pick<Expected, 'kind' | 'name' | 'kubectl'>
}

const smallerOf = ({ claims, before }: Expansion): string[] =>
  before.flatMap((one) => (isLess(requestOf(one), claims.request) ? one.metadata.name : []))

const restartOf = ({ kind, name }: Expansion['expected']): string =>
  `rollout restart ${kind.toLowerCase()}/${name}`

/** Pure. @returns What the user must do, or know. Each command is a line of its own. */
export function adviseOnSize(expansion: Expansion): string[] {
  const { claims, before, live, expected } = expansion
  const { request, template, isServed } = claims
  const command = (args: string): string => `  ${expected.kubectl(args)}`
  const lines = before
    .filter((one) => isLess(request, requestOf(one)))
    .map(
      (one) =>
        `The claim ${one.metadata.name} keeps its request of ${requestOf(one)}, because a claim cannot shrink. Write that size in the manifest.`,
    )
  if (template === undefined) return lines
  const smaller = smallerOf(expansion)
  const patch = JSON.stringify({ spec: { resources: { requests: { storage: request } } } })
  if (smaller.length > 0)
    lines.push(
      `Kubernetes does not expand the claims of a StatefulSet. For volumes of ${request}, run:`,
      ...smaller.map((name) => command(`patch pvc ${name} --patch '${patch}'`)),
    )
  if (smaller.length > 0 && !isServed)
    lines.push(
      'Once "kubectl get pvc" shows the new capacity, restart the pods, so that they see it:',
      command(restartOf(expected)),
    )
  const set = live.find((one) => one.kind === 'StatefulSet' && one.metadata.name === template.owner)
  if (isLess(requestOf(findTemplate(set, template.name)), request))
    lines.push(
      'A new replica would still get a claim of the earlier size. To change that, run this command, which keeps all pods and claims, and deploy again:',
      command(`delete statefulset/${template.owner} --cascade=orphan`),
    )
  return lines
}

export type ExpansionPorts = {
  /** In the workload's namespace. */
  run: Kubectl['run']
  show: (line: string) => void
  /** @returns False once the time is up, or after Ctrl-C. */
  sleep: (seconds: number) => Promise<boolean>
}

/**
 * Follows the expansion that the applied manifest has requested of a single claim. A disk server grows
 * its disk by itself. Kata shows an attached disk's new size only to a new container.
 * @returns What the user must still do.
 */
export async function followExpansion(
  expansion: Expansion,
  { run, show, sleep }: ExpansionPorts,
): Promise<string[]> {
  const { claims, expected } = expansion
  const { first: name, request } = claims
  if (claims.template !== undefined || smallerOf(expansion).length === 0) return []
  const describe = `"${expected.kubectl(`describe pvc ${name}`)}" shows the progress`
  if (claims.isServed)
    return [
      `The volume grows once Kubernetes has expanded the claim ${name} to ${request}. ${describe}.`,
    ]
  const isRestartable = RESTARTABLE.includes(expected.kind)
  const restart = isRestartable
    ? `run "${expected.kubectl(restartOf(expected))}"`
    : 'start a new pod'
  const advice = `The volume grows only in a new pod. Once the claim ${name} has ${request}, ${restart}. ${describe}.`
  if (!isRestartable) return [advice]
  show(`Waiting for Kubernetes to expand the claim ${name} to ${request}. The pod then restarts.`)
  while (!isExpanded((await readLiveClaims(run, claims))?.[0], request))
    if (!(await sleep(POLL_SECONDS))) return [advice]
  return (await run(restartOf(expected).split(' '))).isOk ? [] : [advice]
}

/** @returns `undefined` if every claim had its size before. Otherwise a test of whether one still lacks it. */
export function watchExpansion(
  { claims, before }: Expansion,
  run: Kubectl['run'],
): AppliedChange['readIsExpanding'] {
  const lacksSize = (claim: LiveClaim): boolean =>
    isLess(claim.status?.capacity?.storage, claims.request)
  if (!before.some(lacksSize)) return undefined
  return async () => (await readLiveClaims(run, claims))?.some(lacksSize) === true
}

/** The plan's line for a larger claim, whose size is no part of a release. */
export async function planGrowth(
  target: Target,
  preparation: Preparation,
  earlier: EarlierOutput,
): Promise<Change[]> {
  const [old, next] = [earlier.json?.baseline?.claim, preparation.release.baseline?.claim]
  if (next?.bytes === undefined) return []
  // The folder may have the new size already, from a teammate or an interrupted deployment.
  const bytes =
    (await target.readClaimBytes?.(preparation)) ?? (old?.id === next.id ? old.bytes : undefined)
  if (bytes === undefined || bytes >= next.bytes) return []
  const detail = `its claim grows from ${formatSize(bytes)} to ${formatSize(next.bytes)}`
  return [{ subject: 'volume', action: 'change', detail }]
}

/** With that condition, the node finishes the expansion for the next pod. */
const isExpanded = (claim: LiveClaim | undefined, request: unknown): boolean =>
  claim?.status?.capacity !== undefined &&
  (!isLess(claim.status.capacity.storage, request) ||
    claim.status.conditions.some(({ type }) => type === 'FileSystemResizePending'))
