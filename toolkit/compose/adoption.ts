/** What a `pod.yaml` without a lock file tells about its conversion. Pure. @module */
import { parseManifestFile } from '../../policy/prepare/pod.ts'
import { asRecord, isSealed } from '../../policy/prepare/resources.ts'
import type { Fields } from './merge.ts'
import { listOf, podOf, withPod } from './objects.ts'
import { sealedMountId } from './sealing.ts'
import { CLAIM_VOLUME } from './volumes.ts'

/**
 * The base of the first merge has only what no Compose file decides, such as the claim's size or a
 * Service's annotations. So `pod.yaml` keeps those, and every other difference is a conflict.
 */
export function adoptionBase(
  ours: ReadonlyMap<string, Fields>,
  theirs: ReadonlyMap<string, Fields>,
): Map<string, Fields> {
  const claimsOf = (workload: Fields | undefined): Fields[] =>
    listOf(podOf(workload).volumes).filter(({ name }) => name === CLAIM_VOLUME)
  const hasClaim = claimsOf(ours.get('Deployment')).length > 0
  const strip = (object: Fields): Fields => {
    const { data: _data, binaryData: _binary, ...rest } = object
    const { ports: _ports, strategy, ...spec } = asRecord(object.spec)
    if (object.kind === 'Service') return { ...object, spec }
    if (object.kind !== 'Deployment') return rest
    const { automountServiceAccountToken, enableServiceLinks } = podOf(object)
    return withPod(
      { ...object, spec: { ...spec, ...(hasClaim && { strategy }) } },
      {
        automountServiceAccountToken,
        enableServiceLinks,
        volumes: hasClaim ? claimsOf(object) : [],
      },
    )
  }
  return new Map(
    [...theirs]
      .filter(([key, { kind }]) => ours.has(key) || (hasClaim && kind === 'PersistentVolumeClaim'))
      .map(([key, object]) => [key, strip(object)]),
  )
}

/** The mounts whose files are sealed, as the lock file lists them. */
export function listSealedMounts(manifest: string): string[] {
  const { objects, workloads } = parseManifestFile(manifest)
  const maps = objects.flatMap(({ value }) => (value.kind === 'ConfigMap' ? [value] : []))
  const sealedPaths = (volume: Fields | undefined): string[] => {
    const { name, items } = asRecord(volume?.configMap)
    const data = asRecord(maps.find(({ metadata }) => asRecord(metadata).name === name)?.data)
    return listOf(items).flatMap(({ key, path }) =>
      isSealed(String(data[String(key)])) ? String(path) : [],
    )
  }
  return workloads.flatMap(({ template }) => {
    const { containers, initContainers, volumes } = asRecord(template.spec)
    return [...listOf(containers), ...listOf(initContainers)].flatMap((container) =>
      listOf(container.volumeMounts).flatMap(({ name, mountPath, subPath }) =>
        sealedPaths(listOf(volumes).find((volume) => volume.name === name)).map((path) =>
          sealedMountId(String(container.name), subPath ? `${mountPath}` : `${mountPath}/${path}`),
        ),
      ),
    )
  })
}
