/** The claims of a release's volume, as its prepared manifest names them and as the cluster has them. @module */
import * as z from 'zod'
import { listClaims } from '../../../policy/prepare/claims.ts'
import { nameDiskServer } from '../../../policy/prepare/disk-server.ts'
import { diskServerOf, type Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { VOLUME_DEVICE_PATH } from '../../../policy/volume-device.ts'
import { listClaimNames } from '../drift/disk-server.ts'
import type { Kubectl } from './kubectl.ts'
import { parseList } from './objects.ts'

type Fields = Readonly<Record<string, unknown>>

export type VolumeClaims = {
  /** The one claim, or that of the first replica. */
  first: string
  /** Also true for a replica that no longer runs. */
  includes: (name: string) => boolean
  /** As the manifest writes it; `undefined` if the manifest lacks the claim. */
  request: string | undefined
  /** The StatefulSet that creates the claims, and the name of its template. */
  template?: { owner: string; name: string }
  isServed: boolean
}

/** Quantities and names have a form, so that they may stand in our own sentences and commands. */
const Storage = z
  .object({ storage: z.string().regex(/^[\w.+-]{1,32}$/) })
  .optional()
  .catch(undefined)
const LiveClaim = z.object({
  metadata: z.object({
    name: z.string().regex(/^[\w.-]{1,253}$/),
    deletionTimestamp: z.string().nullish(),
  }),
  spec: z.object({ resources: z.object({ requests: Storage }).optional() }),
  status: z
    .object({ capacity: Storage, conditions: z.array(z.object({ type: z.string() })).catch([]) })
    .optional(),
})
export type LiveClaim = z.infer<typeof LiveClaim>

/** The request of a PersistentVolumeClaim, or of an entry of `volumeClaimTemplates`. */
export function requestOf(claim: unknown): string | undefined {
  const { storage } = asRecord(asRecord(asRecord(asRecord(claim).spec).resources).requests)
  return storage == null ? undefined : String(storage)
}

export const templatesOf = (spec: unknown): Fields[] =>
  [asRecord(spec).volumeClaimTemplates ?? []].flat().map(asRecord)

/** @returns `undefined` if the pod has no volume. */
export function findVolumeClaims(manifest: Manifest): VolumeClaims | undefined {
  const server = manifest.neighbours.find(
    (one) =>
      one.value.kind === 'StatefulSet' && diskServerOf(one) === nameDiskServer(manifest.name),
  )
  const device = allContainers(manifest.pod)
    .flatMap(({ volumeDevices }) => [volumeDevices ?? []].flat().map(asRecord))
    .find(({ devicePath }) => devicePath === VOLUME_DEVICE_PATH)
  const attached = device && listClaims(manifest).get(String(device.name))
  const served = server && listClaimNames(server)
  const isServed = server !== undefined
  const shared = served ? served.shared[0] : attached?.claimName
  if (shared !== undefined) {
    const request = requestOf(manifest.claims.get(shared)?.value)
    return { first: shared, includes: (name) => name === shared, request, isServed }
  }
  const name = served ? served.templates[0] : attached?.volume
  if (name === undefined) return undefined
  const { metadata, spec } = (server ?? manifest.workload).value
  const owner = String(asRecord(metadata).name)
  const prefix = `${name}-${owner}-`
  return {
    first: `${prefix}${asRecord(asRecord(spec).ordinals).start ?? 0}`,
    includes: (one) => one.startsWith(prefix) && /^\d+$/.test(one.slice(prefix.length)),
    request: requestOf(templatesOf(spec).find((one) => asRecord(one.metadata).name === name)),
    template: { owner, name },
    isServed,
  }
}

/**
 * @param run - In the workload's namespace.
 * @returns `undefined` if the account may not list claims.
 */
export async function readLiveClaims(
  run: Kubectl['run'],
  claims: VolumeClaims,
): Promise<LiveClaim[] | undefined> {
  const { out } = await run(['get', 'persistentvolumeclaims', '-o', 'json'])
  return parseList(LiveClaim, out)?.filter(({ metadata }) => claims.includes(metadata.name))
}
