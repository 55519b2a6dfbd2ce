/** The services' mounts as volumes of the pod: one claim, one ConfigMap, and folders in memory. @module */
import type { EarlierMount } from './earlier-mounts.ts'
import { type File, readDefinedFile, readLocalFile, readLocalFolder } from './files.ts'
import { addImageVolumes, type ReadImage } from './image-volumes.ts'
import { CLAIM_VOLUME, type Definitions, type Mount, readMounts } from './mounts.ts'
import { PodVolumes, type VolumeMount } from './pod-volumes.ts'
import { type Reader, show } from './reader.ts'
import { mountId } from './sealing.ts'
import type { Service } from './services.ts'
import { hasFiles, isBelow } from './sources.ts'

/** By the service's name. */
type ServiceMounts = ReadonlyMap<string, readonly Mount[]>
/** Each mount's folder of the persistent volume, if the mount holds data. */
type Folders = Map<Mount, string | undefined>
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

/** A folder here is configuration even without `:ro`. Elsewhere its files may be private data. */
const CONFIGURATION = /^\/(?:etc\/|usr\/local\/etc\/|docker-entrypoint|usr\/share\/nginx\/html)/

export function convertVolumes(
  root: Reader,
  images: ReadonlyMap<Service, ReadImage>,
  definitions: Definitions,
  name: string,
): Storage {
  const services = [...images.keys()]
  const composeMounts = new Map<string, Mount[]>()
  for (const service of services)
    composeMounts.set(service.name, readMounts(service, definitions, composeMounts))

  const pod = new PodVolumes(name, listRemainingMounts(root, services, composeMounts))
  const folders = findFolders(services, composeMounts)
  const imageVolumes = addImageVolumes(images, { mounts: composeMounts, folders })

  const mounts = new Map<Service, VolumeMount[]>()
  const pinned = new Map<string, number>()
  for (const service of services) {
    const serviceMounts = composeMounts.get(service.name) ?? []
    mounts.set(service, convertMounts(service, serviceMounts, folders, pod, pinned))
  }

  const { volumes, files, hasClaim } = pod
  const storage = { mounts, volumes, files, pinned, hasClaim, imageVolumes }
  reportSharedClaim(root, services, storage)
  return storage
}

/** The mounts of the last conversion that the Compose file still has. They keep their names. */
function listRemainingMounts(
  root: Reader,
  services: readonly Service[],
  mounts: ServiceMounts,
): EarlierMount[] {
  const ids = services.flatMap(({ name }) =>
    (mounts.get(name) ?? []).map(({ target }) => mountId(name, target)),
  )
  return (root.project.earlier?.mounts ?? []).filter(({ id }) => ids.includes(id))
}

function findFolders(services: readonly Service[], mounts: ServiceMounts): Folders {
  const all = [...mounts.values()].flat()
  const folders: Folders = new Map()
  for (const { name, reader } of services)
    for (const mount of mounts.get(name) ?? []) folders.set(mount, findFolder(reader, mount, all))
  return folders
}

/** Adds the service's volumes to `pod`, and the number of its files to `pinned`. */
function convertMounts(
  { reader, container }: Service,
  mounts: readonly Mount[],
  folders: Folders,
  pod: PodVolumes,
  pinned: Storage['pinned'],
): VolumeMount[] {
  return mounts.flatMap((mount): VolumeMount[] => {
    const { target: mountPath, source } = mount
    const outer = mounts.find(
      (other) => folders.get(other) && mountPath.startsWith(`${other.target}/`),
    )
    if (outer !== undefined) return nest(reader, mount, outer, folders)

    const readOnly = mount.isReadOnly && { readOnly: true as const }
    if (source.kind === 'memory')
      return [{ name: pod.addMemory(source.name, source.size), mountPath, ...readOnly }]

    const subPath = folders.get(mount)
    if (subPath !== undefined) {
      reader.differ('volume', `${reader.service}:${show(mountPath)}`)
      return [{ name: pod.addClaim(), mountPath, subPath, ...readOnly }]
    }

    const files = readFiles(reader, mount)
    pinned.set(container, (pinned.get(container) ?? 0) + files.length)
    return pod.addFiles(reader, mount, files)
  })
}

/** Your own hosts give the volume to only one main container. */
function reportSharedClaim(root: Reader, services: readonly Service[], storage: Storage): void {
  const users = services.filter(
    (service) => service.role !== 'init' && mountsClaim(storage, service),
  )
  if (users.length > 1 || users[0]?.role === 'sidecar')
    for (const { reader } of users)
      reader.differ(root.project.isOwnHosts ? 'own-hosts' : 'peer-only')
}

export const mountsClaim = ({ mounts }: Storage, service: Service): boolean =>
  mounts.get(service)?.some(({ name }) => name === CLAIM_VOLUME) === true

/** @returns The folder of the persistent volume, if the mount holds data. */
function findFolder(reader: Reader, mount: Mount, all: readonly Mount[]): string | undefined {
  const { source, target } = mount
  if (source.kind !== 'local') return source.kind === 'volume' ? source.folder : undefined
  const entry = reader.project.entry(source.path)
  const alike = all.filter(
    (other) => other.source.kind === 'local' && other.source.path === source.path,
  )
  if (entry.kind === 'file' || (entry.kind === 'unreadable' && !entry.isFolder)) return undefined

  const { earlier } = reader.project
  const usual = (alike[0]?.source as Local | undefined)?.folder ?? source.folder
  const kept = earlier?.dataFolderOf(source, usual)
  const isWritable = alike.some((other) => !other.isReadOnly)
  const isData = alike.some((other) => !other.isReadOnly && !CONFIGURATION.test(other.target))
  const isShared = all.some(
    (other) =>
      other.source.kind === 'local' &&
      !other.isReadOnly &&
      (isBelow(source.path, other.source.path) || isBelow(other.source.path, source.path)),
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
