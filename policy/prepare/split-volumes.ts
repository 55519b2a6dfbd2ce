/**
 * Three rewrites that keep the host out of a pod's volumes:
 *
 * - Kata copies a subPath of an emptyDir from the host, so each becomes an emptyDir of its own.
 * - With a KBS, kata-agent unseals every file that begins with `sealed.` at the top of a copied
 *   folder, regardless of its author, and sealed references are public. It skips the mount of a
 *   single file (`unseal_file` reads a directory), so such a pod mounts its files one by one.
 * - The host can replace any entry of a copied folder, and Linux then detaches what was mounted
 *   there. So a folder with an emptyDir inside is mounted file by file, too.
 *   So is a folder in which kata-agent could not open the mount point of another mount.
 *
 * A scratch volume is an emptyDir. A files volume is one that Kata copies, such as a ConfigMap.
 * @module
 */

import { finding, quote } from '../findings.ts'
import {
  createInsideTest,
  type Links,
  POD_FILES,
  SERVICE_ACCOUNT,
  USUAL_LINKS,
} from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { ImageConfig } from './container.ts'
import { linksOf } from './mount-checks.ts'
import type { PinMount } from './pinned-files.ts'
import { allContainers, mapContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { asRecord, isSealed, type Resources } from './resources.ts'
import {
  COPY_NAME,
  clean,
  isFiles,
  isInMemory,
  isScratch,
  isToken,
  isWithin,
  lastStep,
  nameOfPart,
  partOf,
  pathOf,
  shows,
  type Volume,
  type VolumeMount,
} from './volumes.ts'

/** Of one container, after the rewrites. */
const MAX_MOUNTS = 256

/** Where no two mounts overlap, an emptyDir for each subPath behaves as the one volume would. */
export function splitScratch(pod: Pod, findings: Finding[], refuse: Refuse): Pod {
  const uses = allContainers(pod).flatMap((container) =>
    (container.volumeMounts ?? []).map((mount) => ({ container, mount })),
  )
  const renamed = new Map<VolumeMount, string>()
  const volumes = pod.volumes?.flatMap((volume) => {
    const own = isScratch(volume) ? uses.filter(({ mount }) => mount.name === volume.name) : []
    const parts = new Set(own.map(({ mount }) => partOf(mount)))
    const parted = own.filter(({ mount }) => mount.subPath !== undefined)
    if (parted.length === 0) return [volume]
    const overlapping = parted.filter(({ mount }) =>
      foldersAbove(partOf(mount)).some((folder) => parts.has(folder)),
    )
    for (const { container, mount } of overlapping)
      refuse('part-of-scratch', `${pathOf(container, mount)}.subPath`)
    if (overlapping.length > 0) return [volume]
    findings.push(finding('VOLUME_SPLIT:scratch', `pod.yaml#spec.volumes.${volume.name}`))
    for (const { mount } of own) renamed.set(mount, nameOfPart(volume.name, partOf(mount)))
    return [...parts].map((part) => ({ ...volume, name: nameOfPart(volume.name, part) }))
  })
  if (volumes === undefined || renamed.size === 0) return pod
  return mapMounts({ ...pod, volumes }, (_, mount) => {
    const { subPath: _part, ...whole } = mount
    const name = renamed.get(mount)
    return [name === undefined ? mount : { ...whole, name }]
  })
}

/** `/a/b` -> `/`, `/a` */
function foldersAbove(path: string): string[] {
  const steps = path.split('/').filter(Boolean)
  return steps.map((_, count) => `/${steps.slice(0, count).join('/')}`)
}

type VolumeFile = {
  /** Within the volume, with a leading slash. Of an unknown file: `/`. */
  path: string
  isSealed: boolean
}
const UNKNOWN: VolumeFile = { path: '/', isSealed: false }

export function listFiles(volume: Volume, resources: Resources): VolumeFile[] {
  const { sources } = asRecord(volume.projected)
  const all = (Array.isArray(sources) ? sources : isFiles(volume) ? [volume] : []).map(asRecord)
  return all.flatMap(({ configMap, secret, downwardAPI }) => {
    const {
      name,
      secretName = name,
      items,
      optional,
    } = asRecord(configMap ?? secret ?? downwardAPI)
    const map = configMap === undefined ? undefined : resources.configMaps.get(String(name))
    const data =
      secret === undefined
        ? map && { ...resources.binaryData.get(String(name)), ...map }
        : resources.secrets.get(String(secretName))
    const listed = Array.isArray(items) && items.length > 0 ? items.map(asRecord) : undefined
    const chosen = listed ?? (data && Object.keys(data).map((key) => ({ key, path: key })))
    return (chosen ?? [undefined]).map((item) => {
      const value = data?.[String(item?.key)]
      // For the subPath of a missing file, kubelet would create a folder.
      if (item === undefined || (optional === true && value === undefined)) return UNKNOWN
      return { path: clean(String(item.path)), isSealed: isSealed(String(value)) }
    })
  })
}

type VolumeFiles = ReadonlyMap<string, readonly VolumeFile[]>

/** kubelet mounts an empty folder for a subPath that the volume does not have. */
export function reportUnknownSubPaths(pod: Pod, files: VolumeFiles): Finding[] {
  const names = new Set(pod.volumes?.filter(isFiles).map(({ name }) => name))
  return allContainers(pod).flatMap((container) =>
    (container.volumeMounts ?? [])
      .filter((mount) => names.has(mount.name) && mount.subPath !== undefined)
      .filter(
        (mount) =>
          !files.get(mount.name)?.some((file) => file === UNKNOWN || shows(mount, file.path)),
      )
      .map((mount) =>
        finding(
          'SUB_PATH_UNKNOWN',
          `pod.yaml#${pathOf(container, mount)}`,
          quote(mount.subPath ?? ''),
        ),
      ),
  )
}

type SplitContext = {
  files: VolumeFiles
  /** The guest has a KBS, so kata-agent unseals files in copied folders. */
  opensSealed: boolean
  /** With guarded start: whether, and how, the guard writes a mount's files itself. */
  pin: PinMount | undefined
  configOf: (container: PodContainer) => ImageConfig | undefined
}

/**
 * Finds a mount that kata-agent cannot make inside this read-only folder. The agent opens a file's
 * mount point for writing (`mount_from`).
 */
function findBlockedMountPoint(
  pod: Pod,
  container: PodContainer,
  folder: VolumeMount,
  { files, pin, configOf }: SplitContext,
): string | undefined {
  const links = linksOf(configOf(container))
  const isInside = createInsideTest([folder.mountPath], links)
  const file = container.volumeMounts?.find(
    (mount) =>
      mount.subPath !== undefined &&
      isInside(mount.mountPath) &&
      files.get(mount.name)?.some((entry) => entry === UNKNOWN || entry.path === partOf(mount)),
  )
  if (file !== undefined) return file.mountPath
  if (!pin?.(folder)) return undefined

  // A pinned folder can also block the mounts that Kubernetes adds. The guard creates the token's
  // mount point only if its path begins with the folder's as text, and not through a link.
  const addedMounts = POD_FILES.filter((path) => isWithin(path, '/etc'))
  const hasToken = pod.automountServiceAccountToken !== false
  if (hasToken && !isWithin(SERVICE_ACCOUNT, folder.mountPath)) addedMounts.push(SERVICE_ACCOUNT)
  return addedMounts.find(isInside)
}

/**
 * Replaces the mount of a folder, such as a ConfigMap, with a mount for each of its files, where
 * mounting the whole folder would be unsafe or would block another mount.
 * Appends to `findings`. `refuse` records a problem and returns; the mount then stays as it is.
 */
export function splitFiles(
  pod: Pod,
  context: SplitContext,
  findings: Finding[],
  refuse: Refuse,
): Pod {
  const volumes = new Map((pod.volumes ?? []).map((volume) => [volume.name, volume]))

  return mapMounts(pod, (container, mount) => {
    const volume = volumes.get(mount.name)
    if (volume === undefined || isAlwaysMountedWhole(mount, volumes)) return [mount]

    checkDiskEmptyDir(volume, context, refuse)

    // Only a volume of files, such as a ConfigMap or a Secret, can be split.
    if (!isFiles(volume)) return [mount]

    const mountedFiles = listMountedFiles(mount, context.files)
    if (!isKnownFolder(mount, mountedFiles)) return [mount]

    const reasons = listSplitReasons(pod, container, mount, volumes, context)
    const [mainReason] = reasons
    if (mainReason === undefined) return [mount]

    if (!canMountEach(mountedFiles)) {
      refuseFolder(container, mount, reasons, refuse)
      return [mount]
    }
    findings.push(reportSplit(container, mount, mainReason))
    return mountEachFile(container, mount, mountedFiles)
  })
}

/** Lists the volume's files at or below the mount's subPath, or all of them if it has no subPath. */
function listMountedFiles(mount: VolumeMount, files: VolumeFiles): VolumeFile[] {
  const subPath = partOf(mount)
  return (files.get(mount.name) ?? []).filter(({ path }) => isWithin(path, subPath))
}

/**
 * A mount is known to be a folder if it shows the whole volume, or if a file lies below its subPath.
 * A subPath that matches no known file does not count, so it is treated like a single file.
 */
function isKnownFolder(mount: VolumeMount, mountedFiles: readonly VolumeFile[]): boolean {
  const subPath = partOf(mount)
  const isWholeVolume = subPath === '/'
  return isWholeVolume || mountedFiles.some(({ path }) => path !== subPath)
}

/** kata-agent unseals nothing in a memory volume, or in the service account's token. */
function isAlwaysMountedWhole(mount: VolumeMount, volumes: ReadonlyMap<string, Volume>): boolean {
  return isInMemory(volumes.get(mount.name)) || isToken(mount, volumes)
}

/**
 * Refuses an emptyDir on disk if kata-agent unseals files, because the agent would also unseal a
 * file that the host put there. Splitting cannot prevent that: an emptyDir has no known files.
 */
function checkDiskEmptyDir(volume: Volume, { opensSealed }: SplitContext, refuse: Refuse): void {
  if (opensSealed && isScratch(volume)) refuse('sealed-in-volume', `spec.volumes.${volume.name}`)
}

/** Why a folder cannot be mounted whole. The file's header explains each case. */
type SplitReason =
  { kind: 'agent-unseals' } | { kind: 'holds-empty-dir' } | { kind: 'blocks-mount'; path: string }

function listSplitReasons(
  pod: Pod,
  container: PodContainer,
  folder: VolumeMount,
  volumes: ReadonlyMap<string, Volume>,
  context: SplitContext,
): SplitReason[] {
  const blockedPath = findBlockedMountPoint(pod, container, folder, context)
  // Operators see no image, so the symbolic links that they assume count beside the image's own.
  const holdsEmptyDir = [linksOf(context.configOf(container)), USUAL_LINKS].some((links) =>
    holdsScratch(folder.mountPath, container, volumes, links),
  )

  const reasons: SplitReason[] = []
  if (context.opensSealed) reasons.push({ kind: 'agent-unseals' })
  if (holdsEmptyDir) reasons.push({ kind: 'holds-empty-dir' })
  if (blockedPath !== undefined) reasons.push({ kind: 'blocks-mount', path: blockedPath })
  return reasons
}

/** The policy admits only some file names, and an `UNKNOWN` file has none. */
function canMountEach(files: readonly VolumeFile[]): boolean {
  return files.every(({ path }) => COPY_NAME.test(lastStep(path))) && files.length <= MAX_MOUNTS
}

function refuseFolder(
  container: PodContainer,
  folder: VolumeMount,
  reasons: readonly SplitReason[],
  refuse: Refuse,
): void {
  // An emptyDir inside the folder is left to `checkLayout`, which refuses it later.
  const reason = reasons.find(({ kind }) => kind !== 'holds-empty-dir')
  if (reason?.kind === 'agent-unseals') refuse('sealed-in-folder', `spec.volumes.${folder.name}`)
  if (reason?.kind === 'blocks-mount')
    refuse('mount-point-read-only', pathOf(container, folder), quote(reason.path))
}

function reportSplit(container: PodContainer, mount: VolumeMount, reason: SplitReason): Finding {
  const at = `pod.yaml#${pathOf(container, mount)}`
  const folder = quote(mount.mountPath)
  if (reason.kind === 'agent-unseals') return finding('VOLUME_SPLIT:files', at, folder)
  if (reason.kind === 'holds-empty-dir') return finding('VOLUME_SPLIT:around', at, folder)
  return finding('VOLUME_SPLIT:blocked', at, folder, quote(reason.path))
}

function mountEachFile(
  container: PodContainer,
  folder: VolumeMount,
  files: readonly VolumeFile[],
): VolumeMount[] {
  const part = partOf(folder)
  const paths = new Set(files.map(({ path }) => path))
  const fileMounts = [...paths].map((path) => ({
    ...folder,
    mountPath: clean(`${folder.mountPath}/${path.slice(part.length)}`),
    subPath: path.slice(1),
  }))

  // A mount deeper in the folder hides the files at its place.
  const isDeeper = createInsideTest([folder.mountPath])
  const deeper = (container.volumeMounts ?? []).filter(({ mountPath }) => isDeeper(mountPath))
  return fileMounts.filter(
    (file) => !deeper.some(({ mountPath }) => isWithin(file.mountPath, clean(mountPath))),
  )
}

function holdsScratch(
  folder: string,
  { volumeMounts = [] }: PodContainer,
  volumes: ReadonlyMap<string, Volume>,
  links: Links,
): boolean {
  const isInside = createInsideTest([folder], links)
  return volumeMounts.some(({ name, mountPath }) => {
    const volume = volumes.get(name)
    return volume !== undefined && isScratch(volume) && isInside(mountPath)
  })
}

function mapMounts(
  pod: Pod,
  change: (container: PodContainer, mount: VolumeMount) => VolumeMount[],
): Pod {
  return mapContainers(pod, (container) => {
    const volumeMounts = container.volumeMounts?.flatMap((mount) => change(container, mount))
    return volumeMounts === undefined ? container : { ...container, volumeMounts }
  })
}
