/** The `[volume]` table of eigenx.toml: the containers' folders, and who owns a new one. @module */
import { finding, quote } from '../findings.ts'
import type { Finding } from '../types.ts'
import type { ImageFolder, PreparedContainer } from './container.ts'
import type { Mount, PersistentVolume, VolumeContext } from './persistent-volume.ts'
import { allContainers } from './pod-spec.ts'

type TableOptions = Pick<VolumeContext, 'configOf'> & {
  create: boolean
  /** The image decides who owns a folder of a container that starts as root. */
  usesImageOwners: boolean
}

/**
 * A folder belongs to the first container that writes it, which is the main one if it does, and to
 * the pod's `fsGroup` if there is one. Many images start as root, and then change to the user who
 * owns their data folder. Docker gives a new volume to that user.
 */
export function describeVolume(
  volume: PersistentVolume,
  containers: readonly PreparedContainer[],
  { create, configOf, usesImageOwners }: TableOptions,
): { toml: string; findings: Finding[] } {
  const { mounts, pod } = volume
  const images = allContainers(pod).map(configOf)
  const inImage = ({ index, path }: Mount): ImageFolder | undefined =>
    images[index]?.folders?.[path]
  const users = (list: readonly Mount[]): PreparedContainer[] =>
    containers.filter((one) => list.some(({ container }) => container === one.name))
  const writable = mounts.filter(({ readOnly }) => !readOnly)
  const mountsOf = (folder: string): Mount[] => writable.filter(({ subPath }) => subPath === folder)
  const writersOf = (folder: string): PreparedContainer[] => users(mountsOf(folder))
  const [owner] = [...writersOf(''), ...users(writable), ...users(mounts)]
  const { uid = 0, gid: ownGid = 0 } = owner?.user ?? {}
  const gid = pod.securityContext?.fsGroup ?? ownGid
  const writerOf = (folder: string): number => writersOf(folder)[0]?.user.uid ?? uid
  const imageOwnerOf = (folder: string): number =>
    writerOf(folder) ||
    (mountsOf(folder)
      .map(inImage)
      .find((one) => one?.uid)?.uid ??
      0)
  const ownerOf = usesImageOwners ? imageOwnerOf : writerOf
  const unwritable = [...new Set(writable.map(({ subPath }) => subPath))].flatMap((folder) =>
    writersOf(folder)
      .filter(({ user }) => ![0, ownerOf(folder)].includes(user.uid) && !user.groups.includes(gid))
      .map((one) => finding('VOLUME_NOT_WRITABLE', `pod.yaml#${one.name}`, ownerOf(folder), gid)),
  )
  const leftToRoot = writable
    .filter((one) => ownerOf(one.subPath) === 0 && inImage(one)?.uid)
    .map(({ container, path, subPath }) =>
      finding('VOLUME_OWNER', `pod.yaml#${container}`, quote(path), imageOwnerOf(subPath)),
    )
  const hidden = mounts
    .filter((one) => inImage(one)?.hasFiles)
    .map(({ container, path }) =>
      finding('VOLUME_HIDES_FILES', `pod.yaml#${container}`, quote(path)),
    )
  return {
    toml: formatTable(volume, { create, gid, ownerOf }),
    findings: [...unwritable, ...leftToRoot, ...hidden, ...checkSubPaths(mounts)],
  }
}

function formatTable(
  { name, mounts, server }: PersistentVolume,
  { create, gid, ownerOf }: { create: boolean; gid: number; ownerOf: (folder: string) => number },
): string {
  const lines = [
    '[volume]',
    `name = "${name}"`,
    `uid = ${ownerOf('')}`,
    `gid = ${gid}`,
    `create = ${create}`,
    ...(server ? [`server = "${server.name}"`] : []),
    ...(server?.isPerReplica ? ['per_replica = true'] : []),
    'mounts = [',
    ...mounts.map(({ index, path, readOnly, subPath }) => {
      const folder = subPath && `, sub_path = ${JSON.stringify(subPath)}, uid = ${ownerOf(subPath)}`
      return `  { container = ${index}, path = ${JSON.stringify(path)}, read_only = ${readOnly}${folder} },`
    }),
    ']',
  ]
  return `\n${lines.join('\n')}\n`
}

/** Kubernetes resolves a `subPath` at each start of its container, but the guest only once. */
function checkSubPaths(mounts: readonly Mount[]): Finding[] {
  const findings = mounts.flatMap(({ container, subPath }) => {
    const isParent = (one: Mount): boolean =>
      subPath !== '' && (one.subPath === '' || subPath.startsWith(`${one.subPath}/`))
    const writer = mounts.find((one) => !one.readOnly && isParent(one))
    if (writer === undefined) return []
    return finding('VOLUME_SUB_PATH', `pod.yaml#${container}`, quote(subPath), writer.container)
  })
  return [...new Map(findings.map((one) => [one.path + one.message, one])).values()]
}
