/**
 * The services' mounts as volumes of the pod. Data goes into folders of the *claim*, the pod's one
 * persistent volume. Files are *pinned*: written into one ConfigMap. A tmpfs stays in memory.
 * A `Mount` is Compose's, and a `VolumeMount` is what a container of the pod gets for it.
 * @module
 */
import type { EarlierMount } from './earlier-mounts.ts'
import { type File, readDefinedFile, readLocalFile, readLocalFolder } from './files.ts'
import { addImageVolumesTo, type Layout, type ReadImage } from './image-volumes.ts'
import { CLAIM_VOLUME, type Definitions, type Mount, readMounts } from './mounts.ts'
import { PodVolumes, type VolumeMount } from './pod-volumes.ts'
import type { Earlier } from './project.ts'
import { type Reader, show } from './reader.ts'
import { mountId } from './sealing.ts'
import type { Service } from './services.ts'
import { hasFiles, isBelow } from './sources.ts'

/** By the service's name. */
type ServiceMounts = ReadonlyMap<string, readonly Mount[]>
/** Each mount's folder of the persistent volume, if the mount holds data. */
type Folders = Map<Mount, string | undefined>
type Local = Extract<Mount['source'], { kind: 'local' }>
/** `./db:/var/lib/db` is `writable-as-data`. `./conf:/etc/app` is only `writable`: see `CONFIGURATION`. */
type Access = 'read-only' | 'writable' | 'writable-as-data'

export type Storage = {
  volumeMounts: Map<Service, VolumeMount[]>
  volumes: object[]
  /** By key of the ConfigMap. */
  files: Map<string, File>
  /** The number of files, by container. */
  fileCounts: Map<string, number>
  hasClaim: boolean
  imageVolumes: string[]
}

/** A folder here is configuration even without `:ro`. Elsewhere its files may be private data. */
const CONFIGURATION = /^\/(?:etc\/|usr\/local\/etc\/|docker-entrypoint|usr\/share\/nginx\/html)/
/** Such as `app.conf`, `Caddyfile` or `.env`, but not `conf.d`. */
const LIKELY_FILE = /\w\.(?!d$)[a-z]{1,5}\d?$|file$|\/\.env$/

/** @param images - Each service after its dependencies, whose mounts `volumes_from` may inherit. */
export function convertVolumes(
  root: Reader,
  images: ReadonlyMap<Service, ReadImage>,
  definitions: Definitions,
  appName: string,
): Storage {
  const services = [...images.keys()]
  const mounts = readServiceMounts(services, definitions)
  // Before the images add their mounts: only those of the Compose file keep their earlier names.
  const pod = new PodVolumes(appName, listRemainingMounts(root, services, mounts))

  const layout: Layout = { mounts, folders: assignFolders(services, mounts) }
  const imageVolumes = addImageVolumesTo(layout, images)

  const volumeMounts = new Map<Service, VolumeMount[]>()
  for (const service of services)
    volumeMounts.set(service, addServiceVolumesTo(pod, service, layout))

  const storage: Storage = {
    volumeMounts,
    volumes: pod.volumes,
    files: pod.files,
    fileCounts: pod.fileCounts,
    hasClaim: pod.hasClaim,
    imageVolumes,
  }
  reportSharedClaim(root, services, storage)
  return storage
}

function readServiceMounts(
  services: readonly Service[],
  definitions: Definitions,
): Layout['mounts'] {
  const readSoFar = new Map<string, Mount[]>()
  for (const service of services)
    readSoFar.set(service.name, readMounts(service, definitions, readSoFar))
  return readSoFar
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

function assignFolders(services: readonly Service[], mounts: ServiceMounts): Folders {
  const all = [...mounts.values()].flat()
  const folders: Folders = new Map()
  for (const { name, reader } of services)
    for (const mount of mounts.get(name) ?? []) folders.set(mount, assignFolder(reader, mount, all))
  return folders
}

/** @returns The `volumeMounts` of the service's container. */
function addServiceVolumesTo(pod: PodVolumes, service: Service, layout: Layout): VolumeMount[] {
  const { reader } = service
  const { folders } = layout
  const mounts = layout.mounts.get(service.name) ?? []
  return mounts.flatMap((mount): VolumeMount[] => {
    const { target: mountPath, source } = mount
    const outer = mounts.find(
      (other) => folders.get(other) && mountPath.startsWith(`${other.target}/`),
    )
    if (outer !== undefined) {
      reportNestedMount(reader, mount, outer, folders)
      return []
    }

    const readOnly = mount.isReadOnly && { readOnly: true as const }
    if (source.kind === 'memory')
      return [{ name: pod.addMemory(source.name, source.size), mountPath, ...readOnly }]

    const subPath = folders.get(mount)
    if (subPath !== undefined) {
      reader.reportDifference('volume', `${reader.service}:${show(mountPath)}`)
      return [{ name: pod.addClaim(), mountPath, subPath, ...readOnly }]
    }

    return pod.addFiles(service, mount, readFiles(reader, mount))
  })
}

/** Self-hosted nodes give the volume to only one main container. */
function reportSharedClaim(root: Reader, services: readonly Service[], storage: Storage): void {
  const users = services.filter(
    (service) => service.role !== 'init' && mountsClaim(storage, service),
  )
  if (users.length > 1 || users[0]?.role === 'sidecar')
    for (const { reader } of users)
      reader.reportDifference(root.project.isOwnHosts ? 'own-hosts' : 'peer-only')
}

export const mountsClaim = ({ volumeMounts }: Storage, service: Service): boolean =>
  volumeMounts.get(service)?.some(({ name }) => name === CLAIM_VOLUME) === true

/**
 * Also records for the lock file what a local folder holds.
 * @returns The mount's folder of the persistent volume, such as `@local/data` for `./data`.
 * `undefined` for a tmpfs, a file or a folder of configuration.
 */
function assignFolder(reader: Reader, mount: Mount, all: readonly Mount[]): string | undefined {
  const { source, target } = mount
  if (source.kind === 'volume') return source.folder
  if (source.kind !== 'local') return undefined
  const entry = reader.project.entry(source.path)
  const isFile = entry.kind === 'file' || (entry.kind === 'unreadable' && !entry.isFolder)
  if (isFile) return undefined

  const { earlier } = reader.project
  const { defaultSubPath, access } = summarizeMountsOf(source, all)
  const earlierSubPath = earlier?.dataFolderOf(source, defaultSubPath)
  const wasData = earlierSubPath !== undefined
  const mayHaveFiles =
    entry.kind === 'unreadable' || (entry.kind === 'folder' && hasFiles(entry.names))
  const kind = classifyLocalFolder(source, earlier, { access, wasData, mayHaveFiles })
  if (kind === 'configuration') return undefined

  const subPath = earlierSubPath ?? defaultSubPath
  reader.record(source, { kind })
  if (kind === 'data') {
    reader.findings.dataFolders.set(source.id, subPath)
    reader.findings.dataPaths.add(source.path)
  }

  if (mayHaveFiles) reader.reportDifference('not-copied', source.written)
  if (entry.kind === 'missing' && LIKELY_FILE.test(target))
    reader.reportDifference('maybe-file', source.written)
  return subPath
}

/** An `empty` folder is on the persistent volume, like `data`, but only until it has files to pin. */
function classifyLocalFolder(
  { id }: Local,
  earlier: Earlier | undefined,
  { access, wasData, mayHaveFiles }: { access: Access; wasData: boolean; mayHaveFiles: boolean },
): 'data' | 'configuration' | 'empty' {
  if (access === 'writable-as-data') return 'data'

  // A local run leaves private files in a data folder. Only `init` (`mayPublish`) may pin them.
  const mayBecomePublic = access === 'read-only' && earlier?.mayPublish
  if (wasData && !mayBecomePublic) return 'data'
  if (mayHaveFiles) return 'configuration'

  // A fresh checkout lacks the sealed files of a configuration folder. That does not make it data.
  const hadSealedFiles =
    earlier?.pinned?.has(id) && earlier.sealedFiles.some((file) => isBelow(file, id))
  return hadSealedFiles || access === 'read-only' ? 'empty' : 'data'
}

/** How all services together use a local folder. Its first mount names it in the volume. */
function summarizeMountsOf(
  { path, folder }: Local,
  all: readonly Mount[],
): { defaultSubPath: string; access: Access } {
  const mounts = all.filter(({ source }) => source.kind === 'local' && source.path === path)
  const writable = mounts.filter(({ isReadOnly }) => !isReadOnly)
  const hasWritableParentOrChild = all.some(
    ({ source, isReadOnly }) =>
      source.kind === 'local' &&
      !isReadOnly &&
      (isBelow(path, source.path) || isBelow(source.path, path)),
  )

  let access: Access = 'read-only'
  if (writable.some(({ target }) => !CONFIGURATION.test(target))) access = 'writable-as-data'
  else if (writable.length > 0 || hasWritableParentOrChild) access = 'writable'
  return { defaultSubPath: (mounts[0]?.source as Local | undefined)?.folder ?? folder, access }
}

/** The guest mounts nothing inside the persistent volume. A folder that nobody shares lasts there anyway. */
function reportNestedMount(
  reader: Reader,
  mount: Mount,
  outer: Mount,
  folders: ReadonlyMap<Mount, string | undefined>,
): void {
  const innerFolder = folders.get(mount)
  // As with ./data:/data and ./data/logs:/data/logs.
  const isReachedThroughOuter =
    innerFolder === folders.get(outer) + mount.target.slice(outer.target.length)
  const isShared = [...folders].some(
    ([other, folder]) =>
      other !== mount &&
      folder !== undefined &&
      (`${folder}/`.startsWith(`${innerFolder}/`) || innerFolder?.startsWith(`${folder}/`)),
  )
  const outerCanHoldIt = innerFolder !== undefined && !outer.isReadOnly && !outer.isOfImage
  if (outerCanHoldIt && (isReachedThroughOuter || !isShared))
    reader.reportDifference('nested', `${reader.service}:${show(mount.target)}`)
  else
    reader.refuse(
      mount.node,
      `${show(mount.target)} lies inside the volume at ${show(outer.target)}, where a pod can mount nothing. Mount one of them elsewhere.`,
    )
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
