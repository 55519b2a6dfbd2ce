/** Checks that a manifest gives each pod of a release its disk server, on the prepared claim. Pure. @module */
import type { VolumeConfig } from '../../../helper/config/volume.ts'
import { makeFinding, quote, refusal } from '../../../policy/findings.ts'
import {
  diskServerOf,
  type ManifestFile,
  type ManifestObject,
  type Workload,
} from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Finding } from '../../../policy/types.ts'

type Server = NonNullable<VolumeConfig['server']>
const CODE = 'DISK_SERVER_DIFFERS'

/**
 * @param apps - The release's workloads in `file`, the manifest to check.
 * @param prepared - The manifest that `release prepare` wrote.
 */
export function compareDiskServer(
  server: Server,
  apps: readonly Workload[],
  { file, prepared }: { file: ManifestFile; prepared: ManifestFile },
): Finding[] {
  const { name } = server
  const path = `StatefulSet/${name}`

  const renamed = listRenamedObjects(file, name)
  if (renamed.length > 0)
    return renamed.map((title) =>
      refusal(
        CODE,
        title,
        `The pod looks for its disk server under the name ${name}. Rename objects before "release prepare", not after.`,
      ),
    )

  const actual = file.workloads.find(({ title }) => title === path)
  const expected = prepared.workloads.find(({ title }) => title === path)
  if (expected === undefined) {
    const message = 'The prepared manifest lacks the disk server. Run "release prepare" again.'
    return [refusal(CODE, path, message)]
  }
  if (actual === undefined) {
    // A file with only the app's Pods says nothing about their server.
    if (apps.every(({ kind }) => kind === 'Pod')) return []
    const message = 'The file lacks the disk server, without which the pod does not start.'
    return [makeFinding('warn', 'NOT_COMPARED', path, message)]
  }

  // Each comparison gives a message or `undefined`. Several workloads may give the same message.
  const problems = new Set([compareClaims(actual, expected)])
  for (const app of apps)
    problems.add(findMissingServers(server, app.object.value.spec, actual.object.value.spec))
  return [...problems].flatMap((message) => (message ? refusal(CODE, path, message) : []))
}

/** The disk server's Service and StatefulSet, as `Kind/name`, if they no longer have its name. */
function listRenamedObjects(file: ManifestFile, name: string): string[] {
  return file.objects
    .filter((object) => diskServerOf(object) === name)
    .filter(({ value }) => value.kind === 'Service' || value.kind === 'StatefulSet')
    .map(({ value }) => `${value.kind}/${asRecord(value.metadata).name}`)
    .filter((title) => !title.endsWith(`/${name}`))
}

/** @returns A message if the server has other claims than the prepared ones. */
function compareClaims(actual: Workload, expected: Workload): string | undefined {
  const claimsOf = ({ object }: Workload): string =>
    Object.values(listClaimNames(object)).flat().join()
  const claims = claimsOf(actual)
  const preparedClaims = claimsOf(expected)
  if (claims === preparedClaims) return undefined
  return `The disk server has the claim ${quote(claims)}, but the app’s files are in ${quote(preparedClaims)}.`
}

/** The claims of a disk server's StatefulSet. Its pod adds its own name to that of a template. */
export function listClaimNames({
  value,
}: ManifestObject): Record<'shared' | 'templates', string[]> {
  const listOf = (items: unknown) => [items ?? []].flat().map(asRecord)
  const { template, volumeClaimTemplates } = asRecord(value.spec)
  return {
    shared: listOf(asRecord(asRecord(template).spec).volumes).flatMap(
      ({ persistentVolumeClaim: claim }) => (claim ? String(asRecord(claim).claimName) : []),
    ),
    templates: listOf(volumeClaimTemplates).map(({ metadata }) => String(asRecord(metadata).name)),
  }
}

/** Compares the `spec` of the app's workload with that of its server. @returns A message if a pod has no server. */
export function findMissingServers(
  { name, perReplica }: Server,
  app: unknown,
  server: unknown,
  kubectl = (args: string): string => `kubectl ${args}`,
): string | undefined {
  const pods = ordinalsOf(app)
  const servers = ordinalsOf(server)
  if (pods.count === 0) return undefined
  if (!perReplica && pods.count > 1)
    return `The app has ${pods.count} replicas and one disk. Run one replica, or use a StatefulSet with volumeClaimTemplates.`

  // With a disk for each replica, the app's pod N uses the server's pod N. A single disk is on pod 0.
  const firstNeeded = perReplica ? pods.first : 0
  if (servers.first > firstNeeded)
    return `The pod ${name}-${firstNeeded} is missing, because the disk server’s ordinals start at ${servers.first}.`
  // The server's replicas count from its own first ordinal, even if the app does not use that pod.
  const needed = firstNeeded + pods.count - servers.first
  if (servers.count >= needed) return undefined
  return `The app needs ${needed} of the disk server’s replicas, and there are ${servers.count}. Run "${kubectl(`scale statefulset/${name} --replicas=${needed}`)}".`
}

function ordinalsOf(spec: unknown): { first: number; count: number } {
  const { replicas, ordinals } = asRecord(spec)
  return { first: Number(asRecord(ordinals).start ?? 0), count: Number(replicas ?? 1) }
}
