/** An image's unmounted VOLUME, which Compose keeps as an anonymous volume. @module */
import { posix } from 'node:path'
import { MAX_VOLUME_MOUNTS } from '../../helper/config/volume.ts'
import { isUnmountable } from '../../policy/mount-path.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import type { Image } from './images.ts'
import { anonymousFolder, CLAIM_VOLUME, type Mount } from './mounts.ts'
import { show } from './reader.ts'
import type { Service } from './services.ts'
import { isBelow } from './sources.ts'

export type ReadImage = Image & { config: ImageConfig | undefined }

export type Layout = {
  /** By the service's name. */
  mounts: Map<string, Mount[]>
  /** Each mount's folder of the persistent volume, if the mount holds data. */
  folders: Map<Mount, string | undefined>
}

/** These hold no data, and a program expects them to be empty at its start. */
const TRANSIENT = /^\/(?:tmp$|var\/tmp$|(?:run|var\/run|dev|sys|proc)(?:\/|$)|$)/

/** Adds to `layout` the VOLUMEs that the pod keeps, and reports the others. */
export function addImageVolumes(images: ReadonlyMap<Service, ReadImage>, layout: Layout): void {
  const added = new Map<string, VolumeMount[]>()
  for (const [service, image] of images) {
    const { reader, name, role } = service
    const mounts = layout.mounts.get(name) ?? []
    const volumes = listVolumes(service, image)
    const own = volumes.map((path) => toMount(service, path, anonymousFolder(service, path)))
    for (const mount of [...listInherited(service, added), ...own]) {
      const { target, source } = mount
      const covers = (one: Mount): boolean =>
        one.target === target || Boolean(layout.folders.get(one) && isBelow(target, one.target))
      if (mounts.some(covers)) continue
      const place = `${reader.service}:${show(target)}`
      const fits = canMount(service, target, volumes, layout) && hasRoom(service, images, layout)
      if (wasKept(service, mount) || (fits && isFirstSeen(service, target))) {
        mounts.push(mount)
        layout.folders.set(mount, source.folder)
        added.set(name, [...(added.get(name) ?? []), mount])
      } else if (role !== 'init' && !listOwnPaths(service).includes(target))
        reader.differ(fits ? 'image-volume' : 'image-volume-unfit', place)
    }
  }
}

type VolumeMount = Mount & { source: { kind: 'volume' } }

const toMount = ({ node }: Service, target: string, folder: string): VolumeMount => ({
  node,
  target,
  isReadOnly: false,
  source: { kind: 'volume', folder },
})

function listVolumes(service: Service, { config, flag }: ReadImage): string[] {
  // While an image cannot be read, such as a new tag before its push, its folders stay.
  const paths =
    config || flag
      ? (config?.volumes ?? []).map((path) => posix.resolve('/', path))
      : listPaths(service, service.reader.project.earlier?.mounts).filter((path) =>
          wasKept(service, toMount(service, path, anonymousFolder(service, path))),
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
    return (added.get(name) ?? []).map((one) => ({
      ...one,
      isReadOnly: one.isReadOnly || mode === 'ro',
    }))
  })
}

const listPaths = ({ container }: Service, mounts: readonly { id: string }[] = []): string[] =>
  mounts.flatMap(({ id }) => (id.startsWith(`${container}:`) ? id.slice(container.length + 1) : []))

const listOwnPaths = (service: Service): string[] =>
  listPaths(service, service.reader.project.earlier?.pod?.ownMounts)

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
  return [...listPaths(service, earlier.mounts), ...listOwnPaths(service)].every(
    (path) => !overlap(path, target),
  )
}

const overlap = (one: string, other: string): boolean =>
  one === other || isBelow(one, other) || isBelow(other, one)

/** The guest mounts nothing inside the volume. Only an unshared data folder can do without its mount. */
function canMount(
  { name }: Service,
  target: string,
  volumes: readonly string[],
  { mounts, folders }: Layout,
): boolean {
  if (isUnmountable(target) || /\p{Cc}/u.test(target)) return false
  if (volumes.some((path) => isBelow(path, target))) return false
  return (mounts.get(name) ?? []).every((mount) => {
    if (isBelow(target, mount.target)) return mount.source.kind === 'memory'
    if (!isBelow(mount.target, target)) return true
    const own = folders.get(mount)
    if (own === undefined || mount.isReadOnly) return false
    return [...folders].every(([one, folder]) => one === mount || !folder || !overlap(folder, own))
  })
}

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
  const usesVolume = (one: Service): boolean =>
    (mounts.get(one.name) ?? []).some((mount) => folders.get(mount)) ||
    (one.reader.project.earlier?.mounts ?? []).some(
      ({ id, volume }) => volume === CLAIM_VOLUME && id.startsWith(`${one.container}:`),
    )
  return [...images.keys()].every(
    (one) => one === service || one.role === 'init' || !usesVolume(one),
  )
}
