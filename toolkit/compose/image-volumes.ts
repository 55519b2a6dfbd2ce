/** An image's unmounted VOLUME, which Compose keeps as an anonymous volume. @module */
import { posix } from 'node:path'
import { MAX_VOLUME_MOUNTS } from '../../helper/config/volume.ts'
import { isUnmountable } from '../../policy/mount-path.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { anonymousFolder, CLAIM_VOLUME, type Mount } from './mounts.ts'
import { show } from './reader.ts'
import type { Service } from './services.ts'
import { isBelow } from './sources.ts'

export type ReadImage = { config: ImageConfig | undefined }

export type Layout = {
  /** By the service's name. */
  mounts: Map<string, Mount[]>
  /** Each mount's folder of the persistent volume, if the mount holds data. */
  folders: Map<Mount, string | undefined>
}

/** These hold no data, and a program expects them to be empty at its start. */
const TRANSIENT = /^\/(?:tmp$|var\/tmp$|(?:run|var\/run|dev|sys|proc)(?:\/|$)|$)/

/**
 * Gives each VOLUME a folder of the persistent volume, by adding a mount to `layout`. Warns of each
 * VOLUME that gets none.
 * @param images - Each service after its dependencies, whose mounts it may inherit.
 * @returns The mounted VOLUMEs, as `CONTAINER:PATH`, for the lock file.
 */
export function addImageVolumesTo(
  layout: Layout,
  images: ReadonlyMap<Service, ReadImage>,
): string[] {
  const mountedIds: string[] = []
  for (const [service, { config }] of images) {
    for (const mount of listInherited(service, layout))
      if (!isCovered(service, mount.target, layout)) addMountTo(layout, service, mount)

    const volumePaths = listVolumePaths(service, config)
    for (const path of volumePaths) {
      if (isCovered(service, path, layout)) continue

      const mount = toMount(service, path)
      const fits =
        canMount(path, volumePaths, mountsOf(service, layout)) && hasRoom(service, images, layout)
      const getsFolder =
        wasInLastConversion(service, mount) || (fits && mayGetNewFolder(service, path))
      if (getsFolder) {
        addMountTo(layout, service, mount)
        mountedIds.push(`${service.container}:${path}`)
      } else reportUnmounted(service, path, fits)
    }
  }
  return mountedIds.sort()
}

const mountsOf = ({ name }: Service, { mounts }: Layout): Mount[] => mounts.get(name) ?? []

function addMountTo(layout: Layout, service: Service, mount: ImageMount): void {
  layout.mounts.set(service.name, [...mountsOf(service, layout), mount])
  layout.folders.set(mount, mount.source.folder)
}

/** The service mounts something at the path already, or a folder of the volume above it. */
const isCovered = (service: Service, path: string, layout: Layout): boolean =>
  mountsOf(service, layout).some(
    (mount) => mount.target === path || (layout.folders.get(mount) && isBelow(path, mount.target)),
  )

function reportUnmounted(service: Service, path: string, fits: boolean): void {
  const { reader, role } = service
  if (role === 'init' || listPathsMountedByUser(service).includes(path)) return
  reader.reportDifference(
    fits ? 'image-volume' : 'image-volume-unfit',
    `${reader.service}:${show(path)}`,
  )
}

type ImageMount = Mount & { source: { kind: 'volume' } }

const isImageMount = (mount: Mount): mount is ImageMount => mount.isOfImage === true

const toMount = (service: Service, target: string): ImageMount => ({
  node: service.node,
  target,
  isReadOnly: false,
  isOfImage: true,
  source: { kind: 'volume', folder: anonymousFolder(service, target) },
})

/** A VOLUME in the lock file stays with its service, also while the image is another one, or cannot be read. */
function listVolumePaths(service: Service, config: ImageConfig | undefined): string[] {
  const paths = [...listPathsInLock(service), ...(config?.volumes ?? [])].map((path) =>
    posix.resolve('/', path),
  )
  // An image may list any number. One more than a pod can mount is enough to cause a warning.
  return [...new Set(paths)]
    .filter((path) => !TRANSIENT.test(path))
    .sort()
    .slice(0, MAX_VOLUME_MOUNTS + 1)
}

/** `volumes_from` also shares the mounts that were added for the other service's image. */
function listInherited({ reader, fields }: Service, { mounts }: Layout): ImageMount[] {
  return reader.list(fields.volumes_from).flatMap((node) => {
    const [name = '', mode] = reader.forDecision(node).split(':')
    return (mounts.get(name) ?? []).filter(isImageMount).map((mount) => ({
      ...mount,
      isReadOnly: mount.isReadOnly || mode === 'ro',
    }))
  })
}

/** Of these `CONTAINER:PATH` ids, the paths in the service's container. */
const listPaths = ({ container }: Service, ids: readonly string[] = []): string[] =>
  ids.flatMap((id) => (id.startsWith(`${container}:`) ? id.slice(container.length + 1) : []))

const listPathsMountedByUser = (service: Service): string[] =>
  listPaths(
    service,
    service.reader.project.earlier?.pod?.ownMounts.map(({ id }) => id),
  )

const listPathsInLock = (service: Service): string[] =>
  listPaths(service, service.reader.project.earlier?.pod?.imageVolumes)

function wasInLastConversion(
  { reader, container }: Service,
  { target, source }: ImageMount,
): boolean {
  const { mounts = [] } = reader.project.earlier ?? {}
  return (
    reader.enforces('compose-data') &&
    mounts.some(({ id, subPath }) => id === `${container}:${target}` && subPath === source.folder)
  )
}

/** An existing app gets a folder only for a new service or a newly pushed image, and never over another mount. */
function mayGetNewFolder(service: Service, target: string): boolean {
  const { reader, container, role } = service
  const { isNew, earlier } = reader.project
  if (!reader.enforces('compose-data')) return false
  if (isNew) return true
  // A job that is added for one deployment could not be removed again without --remove-volume.
  if (role === 'init') return false
  if (earlier?.pod === undefined) return false
  if (earlier.pod.containersWithKnownImage.includes(container)) return false

  const earlierIds = earlier.mounts.map(({ id }) => id)
  const takenPaths = [...listPaths(service, earlierIds), ...listPathsMountedByUser(service)]
  return takenPaths.every((path) => !overlap(path, target))
}

const overlap = (path: string, other: string): boolean =>
  path === other || isBelow(path, other) || isBelow(other, path)

/** The guest mounts nothing inside the volume. A volume that the user has written keeps its own folder. */
function canMount(
  target: string,
  volumePaths: readonly string[],
  mounts: readonly Mount[],
): boolean {
  const hasControlCharacter = /\p{Cc}/u.test(target)
  if (isUnmountable(target) || hasControlCharacter) return false

  const allPaths = [...volumePaths, ...mounts.map((mount) => mount.target)]
  const hasMountInside = allPaths.some((path) => isBelow(path, target))
  const outerMounts = mounts.filter((mount) => isBelow(target, mount.target))
  return !hasMountInside && outerMounts.every(({ source }) => source.kind === 'memory')
}

/** Whether the persistent volume can take one more mount, in this service. */
function hasRoom(
  service: Service,
  images: ReadonlyMap<Service, ReadImage>,
  { mounts, folders }: Layout,
): boolean {
  const { isOwnHosts, hasHttps } = service.reader.project
  const mountCount = [...folders.values()].filter(Boolean).length
  // The last mount is reserved for the HTTPS sidecar.
  if (mountCount >= MAX_VOLUME_MOUNTS - 1) return false
  if (!isOwnHosts) return true

  // Self-hosted nodes give the volume to one main container, which may be the HTTPS sidecar.
  if (hasHttps || service.role !== 'main') return false
  const usesVolume = (other: Service): boolean =>
    (mounts.get(other.name) ?? []).some((mount) => folders.get(mount)) ||
    (other.reader.project.earlier?.mounts ?? []).some(
      ({ id, volume }) => volume === CLAIM_VOLUME && id.startsWith(`${other.container}:`),
    )
  return [...images.keys()].every(
    (other) => other === service || other.role === 'init' || !usesVolume(other),
  )
}
