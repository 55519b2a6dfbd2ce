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

type Layout = {
  /** By the service's name. */
  mounts: Map<string, Mount[]>
  /** Each mount's folder of the persistent volume, if the mount holds data. */
  folders: Map<Mount, string | undefined>
}

/** These hold no data, and a program expects them to be empty at its start. */
const TRANSIENT = /^\/(?:tmp$|var\/tmp$|(?:run|var\/run|dev|sys|proc)(?:\/|$)|$)/

/**
 * Adds to `layout` the VOLUMEs that the pod keeps, and reports the others.
 * @returns The kept ones, as `CONTAINER:PATH`.
 */
export function addImageVolumes(images: ReadonlyMap<Service, ReadImage>, layout: Layout): string[] {
  const added = new Map<string, VolumeMount[]>()
  const kept: string[] = []

  for (const [service, { config }] of images) {
    const { name, container } = service
    const mounts = layout.mounts.get(name) ?? []
    const add = (mount: VolumeMount): void => {
      mounts.push(mount)
      layout.folders.set(mount, mount.source.folder)
      added.set(name, [...(added.get(name) ?? []), mount])
    }

    // `volumes_from` also shares what was added for the other service's image.
    for (const mount of listInherited(service, added))
      if (!isCovered(mount.target, mounts, layout)) add(mount)

    const volumes = listVolumes(service, config)
    for (const path of volumes) {
      if (isCovered(path, mounts, layout)) continue

      const mount = toMount(service, path)
      const fits = canMount(path, volumes, mounts) && hasRoom(service, images, layout)
      if (wasKept(service, mount) || (fits && isFirstSeen(service, path))) {
        add(mount)
        kept.push(`${container}:${path}`)
      } else reportUnkept(service, path, fits)
    }
  }
  return kept.sort()
}

/** The service mounts something at the path already, or a folder of the volume above it. */
const isCovered = (path: string, mounts: readonly Mount[], { folders }: Layout): boolean =>
  mounts.some(
    (mount) => mount.target === path || (folders.get(mount) && isBelow(path, mount.target)),
  )

function reportUnkept(service: Service, path: string, fits: boolean): void {
  const { reader, role } = service
  if (role === 'init' || listOwnPaths(service).includes(path)) return
  reader.differ(fits ? 'image-volume' : 'image-volume-unfit', `${reader.service}:${show(path)}`)
}

type VolumeMount = Mount & { source: { kind: 'volume' } }

const toMount = (service: Service, target: string): VolumeMount => ({
  node: service.node,
  target,
  isReadOnly: false,
  isOfImage: true,
  source: { kind: 'volume', folder: anonymousFolder(service, target) },
})

/** A kept VOLUME stays with its service, also while the image is another one, or cannot be read. */
function listVolumes(service: Service, config: ImageConfig | undefined): string[] {
  const paths = [...listKeptPaths(service), ...(config?.volumes ?? [])].map((path) =>
    posix.resolve('/', path),
  )
  return [...new Set(paths)]
    .filter((path) => !TRANSIENT.test(path))
    .sort()
    .slice(0, MAX_VOLUME_MOUNTS + 1)
}

function listInherited(
  { reader, fields }: Service,
  added: ReadonlyMap<string, readonly VolumeMount[]>,
): VolumeMount[] {
  return reader.list(fields.volumes_from).flatMap((node) => {
    const [name = '', mode] = reader.forDecision(node).split(':')
    return (added.get(name) ?? []).map((mount) => ({
      ...mount,
      isReadOnly: mount.isReadOnly || mode === 'ro',
    }))
  })
}

const listPaths = ({ container }: Service, ids: readonly string[] = []): string[] =>
  ids.flatMap((id) => (id.startsWith(`${container}:`) ? id.slice(container.length + 1) : []))

const listOwnPaths = (service: Service): string[] =>
  listPaths(
    service,
    service.reader.project.earlier?.pod?.ownMounts.map(({ id }) => id),
  )

const listKeptPaths = (service: Service): string[] =>
  listPaths(service, service.reader.project.earlier?.pod?.imageVolumes)

function wasKept({ reader, container }: Service, { target, source }: VolumeMount): boolean {
  const { mounts = [] } = reader.project.earlier ?? {}
  return (
    reader.enforces('compose-data') &&
    mounts.some(({ id, subPath }) => id === `${container}:${target}` && subPath === source.folder)
  )
}

/** An existing app gets a folder only for a new service or a newly pushed image, and never over another mount. */
function isFirstSeen(service: Service, target: string): boolean {
  const { reader, container, role } = service
  const { isNew, earlier } = reader.project
  if (!reader.enforces('compose-data')) return false
  if (isNew) return true
  // A job that is added for one deployment could not be removed again without --remove-volume.
  if (role === 'init' || earlier?.pod?.settled.includes(container) !== false) return false
  return [
    ...listPaths(
      service,
      earlier.mounts.map(({ id }) => id),
    ),
    ...listOwnPaths(service),
  ].every((path) => !overlap(path, target))
}

const overlap = (path: string, other: string): boolean =>
  path === other || isBelow(path, other) || isBelow(other, path)

/** The guest mounts nothing inside the volume. A volume that the user has written keeps its own folder. */
const canMount = (target: string, volumes: readonly string[], mounts: readonly Mount[]): boolean =>
  !isUnmountable(target) &&
  !/\p{Cc}/u.test(target) &&
  ![...volumes, ...mounts.map((mount) => mount.target)].some((path) => isBelow(path, target)) &&
  mounts.every((mount) => mount.source.kind === 'memory' || !isBelow(target, mount.target))

/** Your own hosts give the volume to one main container, which may be the HTTPS sidecar. */
function hasRoom(
  service: Service,
  images: ReadonlyMap<Service, ReadImage>,
  { mounts, folders }: Layout,
): boolean {
  const { isOwnHosts, hasHttps } = service.reader.project
  // The HTTPS sidecar needs a mount too.
  if ([...folders.values()].filter(Boolean).length >= MAX_VOLUME_MOUNTS - 1) return false
  if (!isOwnHosts) return true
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
