/** The services' mounts as volumes of the pod: one claim, one ConfigMap, and folders in memory. @module */
import { posix } from 'node:path'
import type { EarlierMount } from './earlier-mounts.ts'
import { type File, readDefinedFile, readLocalFile, readLocalFolder } from './files.ts'
import { addImageVolumes, type ReadImage } from './image-volumes.ts'
import { CLAIM_VOLUME, type Definitions, type Mount, readMounts } from './mounts.ts'
import { type Reader, show } from './reader.ts'
import { mountId } from './sealing.ts'
import { type Service, toLabel, uniqueName } from './services.ts'
import { hasFiles, isBelow } from './sources.ts'

type VolumeMount = { name: string; mountPath: string; subPath?: string; readOnly?: true }
type Local = Extract<Mount['source'], { kind: 'local' }>

export type Storage = {
  mounts: Map<Service, VolumeMount[]>
  volumes: object[]
  /** By key of the ConfigMap. */
  files: Map<string, File>
  /** The number of files, by container. */
  pinned: Map<string, number>
  hasClaim: boolean
  imageVolumes: string[]
}

/** Kubernetes takes 1 MiB, and base64 adds a third. */
const MAX_FILE_BYTES = 768 * 1024
/** A folder here is configuration even without `:ro`. Elsewhere its files may be private data. */
const CONFIGURATION = /^\/(?:etc\/|usr\/local\/etc\/|docker-entrypoint|usr\/share\/nginx\/html)/

export function convertVolumes(
  root: Reader,
  images: ReadonlyMap<Service, ReadImage>,
  definitions: Definitions,
  name: string,
): Storage {
  const services = [...images.keys()]
  const read = new Map<string, Mount[]>()
  for (const service of services) read.set(service.name, readMounts(service, definitions, read))
  const all = [...read.values()].flat()
  const storage: Storage = {
    mounts: new Map(),
    volumes: [],
    files: new Map(),
    pinned: new Map(),
    hasClaim: false,
    imageVolumes: [],
  }
  const ids = services.flatMap((one) =>
    (read.get(one.name) ?? []).map(({ target }) => mountId(one.name, target)),
  )
  const earlier = (root.project.earlier?.mounts ?? []).filter(({ id }) => ids.includes(id))
  const add = createVolumeAdder(storage, name, earlier)
  const folders = new Map<Mount, string | undefined>()
  for (const { name: key, reader } of services)
    for (const mount of read.get(key) ?? []) folders.set(mount, findFolder(reader, mount, all))
  storage.imageVolumes = addImageVolumes(images, { mounts: read, folders })
  for (const service of services) {
    const { reader } = service
    const mounts = read.get(service.name) ?? []
    const converted = mounts.flatMap((mount): VolumeMount[] => {
      const { target: mountPath, source } = mount
      const subPath = folders.get(mount)
      const outer = mounts.find((one) => folders.get(one) && mountPath.startsWith(`${one.target}/`))
      if (outer !== undefined) return nest(reader, mount, outer, folders)
      const readOnly = mount.isReadOnly && { readOnly: true as const }
      if (source.kind === 'memory')
        return [{ name: add.memory(source.name, source.size), mountPath, ...readOnly }]
      if (subPath === undefined) {
        const files = readFiles(reader, mount)
        storage.pinned.set(
          service.container,
          (storage.pinned.get(service.container) ?? 0) + files.length,
        )
        return add.files(reader, mount, files)
      }
      reader.differ('volume', `${reader.service}:${show(mountPath)}`)
      return [{ name: add.claim(), mountPath, subPath, ...readOnly }]
    })
    storage.mounts.set(service, converted)
  }
  const users = services.filter((one) => one.role !== 'init' && mountsClaim(storage, one))
  if (users.length > 1 || users[0]?.role === 'sidecar')
    for (const { reader } of users)
      reader.differ(root.project.isOwnHosts ? 'own-hosts' : 'peer-only')
  return storage
}

export const mountsClaim = ({ mounts }: Storage, service: Service): boolean =>
  mounts.get(service)?.some(({ name }) => name === CLAIM_VOLUME) === true

/** @returns The folder of the persistent volume, if the mount holds data. */
function findFolder(reader: Reader, mount: Mount, all: readonly Mount[]): string | undefined {
  const { source, target } = mount
  if (source.kind !== 'local') return source.kind === 'volume' ? source.folder : undefined
  const entry = reader.project.entry(source.path)
  const alike = all.filter((one) => one.source.kind === 'local' && one.source.path === source.path)
  if (entry.kind === 'file' || (entry.kind === 'unreadable' && !entry.isFolder)) return undefined
  const { earlier } = reader.project
  const usual = (alike[0]?.source as Local | undefined)?.folder ?? source.folder
  const kept = earlier?.dataFolderOf(source, usual)
  const isWritable = alike.some((one) => !one.isReadOnly)
  const isData = alike.some((one) => !one.isReadOnly && !CONFIGURATION.test(one.target))
  const isShared = all.some(
    (one) =>
      one.source.kind === 'local' &&
      !one.isReadOnly &&
      (isBelow(source.path, one.source.path) || isBelow(one.source.path, source.path)),
  )
  // A local run fills a folder of the volume with private files. So only `init` pins one, on request.
  const staysData = kept !== undefined && (isWritable || isShared || !earlier?.mayPublish)
  const isFilled = entry.kind === 'unreadable' || (entry.kind === 'folder' && hasFiles(entry.names))
  if (isFilled && !isData && !staysData) return undefined
  // A pinned folder is empty in a checkout that lacks its private files.
  const isEmptied =
    !isData &&
    earlier?.pinned?.has(source.id) &&
    earlier.sealedFiles.some((id) => isBelow(id, source.id))
  const isLasting = !isEmptied && (isWritable || isShared || staysData)
  reader.record(source, { kind: isLasting ? 'data' : 'empty' })
  if (isLasting) {
    reader.findings.dataFolders.set(source.id, kept ?? usual)
    reader.findings.dataPaths.add(source.path)
  }
  if (isFilled) reader.differ('not-copied', source.written)
  if (entry.kind === 'missing' && /\w\.(?!d$)[a-z]{1,5}\d?$|file$|\/\.env$/.test(target))
    reader.differ('maybe-file', source.written)
  return kept ?? usual
}

/** The guest mounts nothing inside the persistent volume. A folder that nobody shares lasts there anyway. */
function nest(
  reader: Reader,
  mount: Mount,
  outer: Mount,
  folders: ReadonlyMap<Mount, string | undefined>,
): [] {
  const [own, above] = [folders.get(mount), folders.get(outer)]
  const isInPlace = own === above + mount.target.slice(outer.target.length)
  const isShared = [...folders].some(
    ([other, folder]) =>
      other !== mount &&
      folder !== undefined &&
      (`${folder}/`.startsWith(`${own}/`) || own?.startsWith(`${folder}/`)),
  )
  if (own !== undefined && !outer.isReadOnly && !outer.isOfImage && (isInPlace || !isShared))
    reader.differ('nested', `${reader.service}:${show(mount.target)}`)
  else
    reader.refuse(
      mount.node,
      `${show(mount.target)} lies inside the volume at ${show(outer.target)}, where a pod can mount nothing. Mount one of them elsewhere.`,
    )
  return []
}

function readFiles(reader: Reader, mount: Mount): File[] {
  const { node, source, target } = mount
  if (source.kind === 'config' || source.kind === 'secret')
    return [readDefinedFile(reader, mount, source) ?? []].flat()
  if (source.kind !== 'local') return []
  if (reader.project.entry(source.path).kind === 'folder')
    return readLocalFolder(reader, node, { ...source, target })
  return [readLocalFile(reader, node, { ...source, target }) ?? []].flat()
}

type VolumeAdder = {
  claim: () => string
  memory: (name: string, size: string | undefined) => string
  files: (reader: Reader, mount: Mount, files: readonly File[]) => VolumeMount[]
}

/**
 * The user's own mounts in pod.yaml refer to these names, so no name passes to another mount.
 * @param earlier - Names by the id of a mount or a file.
 */
function createNamer(
  earlier: ReadonlyMap<string, string>,
): (wanted: string, id?: string) => string {
  const [taken, free] = [new Set(earlier.values()), new Set(earlier.values())]
  return (wanted, id = '') => {
    const kept = earlier.get(id)
    return kept !== undefined && free.delete(kept) ? kept : uniqueName(wanted, taken)
  }
}

/** Equal volumes and equal files are written once. */
function createVolumeAdder(
  storage: Storage,
  app: string,
  earlier: readonly EarlierMount[],
): VolumeAdder {
  const withFiles = earlier.filter(({ files }) => files.length > 0)
  const nameVolume = createNamer(new Map(withFiles.map(({ id, volume }) => [id, volume])))
  const nameKey = createNamer(
    new Map(withFiles.flatMap(({ files }) => files.map(({ id, key }) => [id, key] as const))),
  )
  nameVolume(CLAIM_VOLUME)
  const known = new Map<string, string>()
  let bytes = 0
  const addVolume = (identity: string, wanted: string, volume: object, id?: string): string => {
    const name = known.get(identity) ?? nameVolume(toLabel(wanted), id)
    if (!known.has(identity)) storage.volumes.push({ name, ...volume })
    known.set(identity, name)
    return name
  }
  const addFile = (file: File, path: string, id: string): string => {
    const [same] =
      [...storage.files].find(
        ([, one]) => one.text === file.text && one.isLiteral === file.isLiteral,
      ) ?? []
    if (same !== undefined) return same
    const key = nameKey(
      posix
        .basename(path)
        .replace(/[^\w.-]|^\.\./g, '_')
        .slice(0, 200),
      id,
    )
    storage.files.set(key, file)
    bytes += Buffer.byteLength(file.text)
    return key
  }
  return {
    claim: () => {
      if (!storage.hasClaim)
        storage.volumes.unshift({
          name: CLAIM_VOLUME,
          persistentVolumeClaim: { claimName: `${app}-data` },
        })
      storage.hasClaim = true
      return CLAIM_VOLUME
    },
    memory: (name, size) =>
      addVolume(`memory ${name}`, name, {
        emptyDir: { medium: 'Memory', ...(size && { sizeLimit: size }) },
      }),
    files: (reader, { node, target }, files) => {
      if (files.length === 0) return []
      const [last, before] = [posix.basename(target), bytes]
      if (!/^[\w.-]+$/.test(last))
        reader.refuse(
          node,
          `The last part of ${show(target)} may have only letters, digits and ._-`,
        )
      const id = mountId(reader.service, target)
      const items = files.map((file) => ({
        key: addFile(file, file.path || last, file.path ? `${id}/${file.path}` : id),
        path: file.path || last,
        ...(file.mode !== 0o644 && { mode: file.mode }),
      }))
      if (bytes > MAX_FILE_BYTES && bytes > before)
        reader.refuse(
          node,
          `With ${show(target)}, the pinned files exceed ${MAX_FILE_BYTES} bytes. Put large files into the image.`,
        )
      const name = addVolume(
        JSON.stringify(items),
        last,
        { configMap: { name: `${app}-files`, items } },
        id,
      )
      return [
        {
          name,
          mountPath: target,
          ...(files[0]?.path === '' && { subPath: last }),
          readOnly: true,
        },
      ]
    },
  }
}
