/** The mounts of an earlier manifest, whose names and folders a conversion keeps. Pure. @module */
import { parseManifestFile } from '../../policy/prepare/pod.ts'
import { asRecord, isSealed } from '../../policy/prepare/resources.ts'
import { listOf } from './objects.ts'

export type EarlierMount = {
  /** `CONTAINER:PATH` */
  id: string
  volume: string
  subPath: string | undefined
  /** Those of a ConfigMap. A file's id is `CONTAINER:PATH` too. */
  files: { id: string; key: string; isSealed: boolean }[]
}

export function listMounts(manifest: string): EarlierMount[] {
  const { objects, workloads } = parseManifestFile(manifest)
  const maps = objects.flatMap(({ value }) => (value.kind === 'ConfigMap' ? [value] : []))
  return workloads.flatMap(({ template }) => {
    const { containers, initContainers, volumes } = asRecord(template.spec)
    return [...listOf(containers), ...listOf(initContainers)].flatMap((container) =>
      listOf(container.volumeMounts).map(({ name: volume, mountPath, subPath }) => {
        const id = `${container.name}:${mountPath}`
        const { configMap } = listOf(volumes).find((one) => one.name === volume) ?? {}
        const { name, items } = asRecord(configMap)
        const data = asRecord(maps.find(({ metadata }) => asRecord(metadata).name === name)?.data)
        const files = listOf(items).map(({ key, path }) => ({
          id: subPath ? id : `${id}/${path}`,
          key: String(key),
          isSealed: isSealed(String(data[String(key)])),
        }))
        return { id, volume: String(volume), subPath: subPath ? String(subPath) : undefined, files }
      }),
    )
  })
}

export const listSealedFiles = (mounts: readonly EarlierMount[]): string[] =>
  mounts.flatMap(({ files }) => files.flatMap(({ id, isSealed }) => (isSealed ? id : [])))
