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
    const { reader, name, container, role } = service
    const mounts = layout.mounts.get(name) ?? []
    const isCovered = (path: string): boolean =>
      mounts.some(
        (one) => one.target === path || (layout.folders.get(one) && isBelow(path, one.target)),
      )
    const add = (mount: VolumeMount): void => {
      mounts.push(mount)
      layout.folders.set(mount, mount.source.folder)
      added.set(name, [...(added.get(name) ?? []), mount])
    }
    for (const mount of listInherited(service, added)) if (!isCovered(mount.target)) add(mount)
    const volumes = listVolumes(service, config)
    for (const path of volumes) {
      if (isCovered(path)) continue
      const mount = toMount(service, path)
      const fits = canMount(path, volumes, mounts) && hasRoom(service, images, layout)
      if (wasKept(service, mount) || (fits && isFirstSeen(service, path))) {
        add(mount)
        kept.push(`${container}:${path}`)
      } else if (role !== 'init' && !listOwnPaths(service).includes(path))
        reader.differ(
          fits ? 'image-volume' : 'image-volume-unfit',
          `${reader.service}:${show(path)}`,
        )
    }
  }
  return kept.sort()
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
    return (added.get(name) ?? []).map((one) => ({
      ...one,
      isReadOnly: one.isReadOnly || mode === 'ro',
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

const overlap = (one: string, other: string): boolean =>
  one === other || isBelow(one, other) || isBelow(other, one)

/** The guest mounts nothing inside the volume. A volume that the user has written keeps its own folder. */
const canMount = (target: string, volumes: readonly string[], mounts: readonly Mount[]): boolean =>
  !isUnmountable(target) &&
  !/\p{Cc}/u.test(target) &&
  ![...volumes, ...mounts.map((one) => one.target)].some((path) => isBelow(path, target)) &&
  mounts.every((one) => one.source.kind === 'memory' || !isBelow(target, one.target))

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
