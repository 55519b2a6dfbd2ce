/** Collects and names the pod's volumes, and the files of its ConfigMap. @module */
import { posix } from 'node:path'
import type { EarlierMount } from './earlier-mounts.ts'
import type { File } from './files.ts'
import { CLAIM_VOLUME, type Mount } from './mounts.ts'
import { type Reader, show } from './reader.ts'
import { mountId } from './sealing.ts'
import { toLabel, uniqueName } from './services.ts'

export type VolumeMount = { name: string; mountPath: string; subPath?: string; readOnly?: true }
type Namer = (wanted: string, id?: string) => string

/** Kubernetes takes 1 MiB, and base64 adds a third. */
const MAX_FILE_BYTES = 768 * 1024

/** Equal volumes and equal files are written once. */
export class PodVolumes {
  readonly volumes: object[] = []
  /** By key of the ConfigMap. */
  readonly files: Map<string, File> = new Map()
  hasClaim = false

  readonly #app: string
  readonly #nameVolume: Namer
  readonly #nameKey: Namer
  readonly #namesByIdentity = new Map<string, string>()
  #fileBytes = 0

  constructor(app: string, earlier: readonly EarlierMount[]) {
    const withFiles = earlier.filter(({ files }) => files.length > 0)
    const earlierFiles = withFiles.flatMap(({ files }) => files)
    this.#app = app
    this.#nameVolume = createNamer(new Map(withFiles.map(({ id, volume }) => [id, volume])))
    this.#nameKey = createNamer(new Map(earlierFiles.map(({ id, key }) => [id, key])))

    // Reserves the name, also in a pod that has no claim yet.
    this.#nameVolume(CLAIM_VOLUME)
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
    return this.#addVolume(`memory ${name}`, name, {
      emptyDir: { medium: 'Memory', ...(size && { sizeLimit: size }) },
    })
  }

  /** Puts the files of a mount into the ConfigMap. @returns The container's mount, unless it has no files. */
  addFiles(reader: Reader, { node, target }: Mount, files: readonly File[]): VolumeMount[] {
    if (files.length === 0) return []
    const basename = posix.basename(target)
    if (!/^[\w.-]+$/.test(basename))
      reader.refuse(node, `The last part of ${show(target)} may have only letters, digits and ._-`)

    const id = mountId(reader.service, target)
    const bytesBefore = this.#fileBytes
    const items = files.map((file) => {
      // Only the files of a mounted folder have a path.
      const path = file.path || basename
      const key = this.#addFile(file, path, file.path ? `${id}/${file.path}` : id)
      return file.mode === 0o644 ? { key, path } : { key, path, mode: file.mode }
    })
    const hasGrown = this.#fileBytes > bytesBefore
    if (hasGrown && this.#fileBytes > MAX_FILE_BYTES)
      reader.refuse(
        node,
        `With ${show(target)}, the pinned files exceed ${MAX_FILE_BYTES} bytes. Put large files into the image.`,
      )

    const volume = { configMap: { name: `${this.#app}-files`, items } }
    const name = this.#addVolume(JSON.stringify(items), basename, volume, id)
    const isSingleFile = files[0]?.path === ''
    return [{ name, mountPath: target, ...(isSingleFile && { subPath: basename }), readOnly: true }]
  }

  /** @param identity - The same for equal volumes. @returns The volume's name. */
  #addVolume(identity: string, wanted: string, volume: object, id?: string): string {
    const known = this.#namesByIdentity.get(identity)
    if (known !== undefined) return known

    const name = this.#nameVolume(toLabel(wanted), id)
    this.volumes.push({ name, ...volume })
    this.#namesByIdentity.set(identity, name)
    return name
  }

  /** @returns The file's key in the ConfigMap. */
  #addFile(file: File, path: string, id: string): string {
    for (const [key, known] of this.files)
      if (known.text === file.text && known.isLiteral === file.isLiteral) return key

    const wanted = posix
      .basename(path)
      .replace(/[^\w.-]|^\.\./g, '_')
      .slice(0, 200)
    const key = this.#nameKey(wanted, id)
    this.files.set(key, file)
    this.#fileBytes += Buffer.byteLength(file.text)
    return key
  }
}

/**
 * The user's own mounts in pod.yaml refer to these names, so no name passes to another mount.
 * @param earlier - Names by the id of a mount or a file.
 */
function createNamer(earlier: ReadonlyMap<string, string>): Namer {
  const taken = new Set(earlier.values())
  const free = new Set(earlier.values())
  return (wanted, id = '') => {
    const kept = earlier.get(id)
    return kept !== undefined && free.delete(kept) ? kept : uniqueName(wanted, taken)
  }
}
