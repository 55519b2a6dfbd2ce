/** Collects and names the pod's volumes, and the files of its ConfigMap. @module */
import { posix } from 'node:path'
import type { EarlierMount } from './earlier-mounts.ts'
import type { File } from './files.ts'
import { CLAIM_VOLUME, type Mount } from './mounts.ts'
import { show } from './reader.ts'
import { mountId } from './sealing.ts'
import { type Service, toLabel, uniqueName } from './services.ts'

export type VolumeMount = { name: string; mountPath: string; subPath?: string; readOnly?: true }
/** @param id - `CONTAINER:PATH` of a mount or a file. It gets the name that it had in the last conversion. */
type Namer = (wanted: string, id?: string) => string
type NewVolume = {
  /** A text that is the same for equal volumes. */
  content: string
  wantedName: string
  source: object
  /** `CONTAINER:PATH` of the mount. */
  id?: string
}

/** Kubernetes takes 1 MiB, and base64 adds a third. */
const MAX_FILE_BYTES = 768 * 1024
const DEFAULT_MODE = 0o644

/**
 * Collects a pod's volumes and ConfigMap files, and writes equal ones only once.
 * A mount or file has the id `CONTAINER:PATH`, such as `web:/etc/app.conf`. When a Compose file is
 * converted again, ids normally keep their volume names and ConfigMap keys. Ids whose contents become
 * equal share one name. If ids that shared a name now differ, only the first keeps it.
 */
export class PodVolumes {
  readonly volumes: object[] = []
  /** By key of the ConfigMap. */
  readonly files: Map<string, File> = new Map()
  /** The number of mounted files, by container. */
  readonly fileCounts: Map<string, number> = new Map()
  /** The *claim* is the pod's one persistent volume. */
  hasClaim = false

  readonly #app: string
  readonly #chooseVolumeName: Namer
  readonly #chooseConfigMapKey: Namer
  readonly #volumeNamesByContent = new Map<string, string>()
  #fileBytes = 0

  /** @param earlier - The mounts of the last conversion, whose names are kept. */
  constructor(app: string, earlier: readonly EarlierMount[]) {
    const withFiles = earlier.filter(({ files }) => files.length > 0)
    const earlierFiles = withFiles.flatMap(({ files }) => files)
    this.#app = app
    this.#chooseVolumeName = createNamer(new Map(withFiles.map(({ id, volume }) => [id, volume])))
    this.#chooseConfigMapKey = createNamer(new Map(earlierFiles.map(({ id, key }) => [id, key])))

    // Reserves the name, also in a pod that has no claim yet.
    this.#chooseVolumeName(CLAIM_VOLUME)
  }

  /** @returns The volume's name. */
  addClaim(): string {
    if (!this.hasClaim)
      this.volumes.unshift({
        name: CLAIM_VOLUME,
        persistentVolumeClaim: { claimName: `${this.#app}-data` },
      })
    this.hasClaim = true
    return CLAIM_VOLUME
  }

  /** @returns The volume's name. */
  addMemory(name: string, size: string | undefined): string {
    return this.#addVolume({
      content: `memory ${name}`,
      wantedName: name,
      source: { emptyDir: { medium: 'Memory', ...(size && { sizeLimit: size }) } },
    })
  }

  /** Puts the files of a mount into the ConfigMap. @returns The container's mount, unless it has no files. */
  addFiles(
    { reader, container }: Service,
    { node, target }: Mount,
    files: readonly File[],
  ): VolumeMount[] {
    this.fileCounts.set(container, (this.fileCounts.get(container) ?? 0) + files.length)
    if (files.length === 0) return []

    // `refuse` records an obstacle, and the conversion goes on.
    const basename = posix.basename(target)
    if (!/^[\w.-]+$/.test(basename))
      reader.refuse(node, `The last part of ${show(target)} may have only letters, digits and ._-`)

    const id = mountId(reader.service, target)
    const bytesBefore = this.#fileBytes
    const items = files.map((file) => {
      // Only the files of a mounted folder have a path.
      const path = file.path || basename
      const fileId = file.path ? `${id}/${file.path}` : id
      const key = this.#addFile(file, path, fileId)
      return file.mode === DEFAULT_MODE ? { key, path } : { key, path, mode: file.mode }
    })

    // A mount that only repeats known files is not to blame for the size.
    const hasGrown = this.#fileBytes > bytesBefore
    if (hasGrown && this.#fileBytes > MAX_FILE_BYTES)
      reader.refuse(
        node,
        `With ${show(target)}, the pinned files exceed ${MAX_FILE_BYTES} bytes. Put large files into the image.`,
      )

    const name = this.#addVolume({
      content: JSON.stringify(items),
      wantedName: basename,
      source: { configMap: { name: `${this.#app}-files`, items } },
      id,
    })
    const isSingleFile = files[0]?.path === ''
    return [{ name, mountPath: target, ...(isSingleFile && { subPath: basename }), readOnly: true }]
  }

  /** Adds the volume, unless one with the same content exists. @returns The volume's name. */
  #addVolume({ content, wantedName, source, id }: NewVolume): string {
    const known = this.#volumeNamesByContent.get(content)
    if (known !== undefined) return known

    const name = this.#chooseVolumeName(toLabel(wantedName), id)
    this.volumes.push({ name, ...source })
    this.#volumeNamesByContent.set(content, name)
    return name
  }

  /** @returns The file's key in the ConfigMap. */
  #addFile(file: File, path: string, fileId: string): string {
    for (const [key, known] of this.files)
      if (known.text === file.text && known.isLiteral === file.isLiteral) return key

    // A ConfigMap's key has only letters, digits and ._- and must not begin with two dots.
    const wanted = posix
      .basename(path)
      .replace(/[^\w.-]|^\.\./g, '_')
      .slice(0, 200)
    const key = this.#chooseConfigMapKey(wanted, fileId)
    this.files.set(key, file)
    this.#fileBytes += Buffer.byteLength(file.text)
    return key
  }
}

/**
 * The user's own mounts in pod.yaml refer to these names, so no name passes to another mount.
 * @param earlier - The names of the last conversion, by id.
 */
function createNamer(earlier: ReadonlyMap<string, string>): Namer {
  const taken = new Set(earlier.values())
  const reused = new Set<string>()
  return (wanted, id = '') => {
    const earlierName = earlier.get(id)
    // Two ids that shared a name may differ now. Only the first keeps the name.
    if (earlierName === undefined || reused.has(earlierName)) return uniqueName(wanted, taken)
    reused.add(earlierName)
    return earlierName
  }
}
