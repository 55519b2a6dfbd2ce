/**
 * Rewrites a pod that mounts a PersistentVolumeClaim. The guest decrypts and mounts the claim's disk,
 * which the runtime attaches or, for a peer pod, a disk server serves. A read-only placeholder takes
 * the place of each mount, and Kata's agent replaces it with the mount of the CDI device that the
 * container's VISIBLE_CDI_DEVICES names.
 * @module
 */

import { posix } from 'node:path'
import { finding, quote } from '../findings.ts'
import { createInsideTest, resolvePath, SERVICE_ACCOUNT } from '../mount-path.ts'
import type { Finding } from '../types.ts'
import { CDI_VARIABLE, VOLUME_DEVICE_PATH, volumeCdiDevice } from '../volume-device.ts'
import {
  type Claim,
  type ClaimPlan,
  type ClaimRecord,
  listClaims,
  planAttachedClaim,
  recordClaim,
  specOf,
} from './claims.ts'
import type { ImageConfig } from './container.ts'
import type { DiskServer } from './disk-server.ts'
import { makeEnvironment } from './environment.ts'
import type { Manifest } from './pod.ts'
import { allContainers, mapContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { planServedClaim, type ServedClaim } from './served-claim.ts'
import { isInMemory, isScratch, nameOfPart, type PolicyMount, pathOf } from './volumes.ts'

/** The limits of `[volume]` in eigenx.toml. */
const MAX_MOUNTS = 64
const MOUNT_PATH = /^[^\p{Cc}\p{Surrogate}]{1,1024}$/u
const MAX_FOLDER_NAME = 255
const VOLUME_NAME = /^[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?$/

/** `index` is the container's position in policy_data, and the number of its CDI device. */
export type Mount = {
  container: string
  index: number
  path: string
  readOnly: boolean
  /** Empty for the whole volume. */
  subPath: string
}

export type PersistentVolume = ClaimPlan & {
  name: string
  /** The name of the placeholder's emptyDir. */
  placeholder: string
  mounts: readonly Mount[]
  claim: ClaimRecord
  server?: ServedClaim['server']
}

export type VolumeContext = {
  configOf: (container: PodContainer) => ImageConfig | undefined
  /** Sets `volumeMode: Block`, and moves disk-backed emptyDirs into memory. */
  convert: boolean
  hasSidecar: boolean
  diskServer: DiskServer | undefined
  /** No guest runs the pod, so its claim may be that of a peer pod, whatever its RuntimeClass. */
  isSimulated: boolean
  /** Records a problem and returns. */
  refuse: Refuse
}

/** A container's mount of a claim. `index` is as in `Mount`, and refusals cite `manifestPath`. */
type ClaimUse = {
  claim: Claim
  container: PodContainer
  index: number
  mount: NonNullable<PodContainer['volumeMounts']>[number]
  manifestPath: string
}

/**
 * Rewrites a pod so that its guest VM, and not the host, mounts the pod's PersistentVolumeClaim.
 * A refusal is recorded, not thrown, so planning continues after it.
 * @returns `undefined` if no container mounts a claim.
 */
export function planPersistentVolume(
  manifest: Manifest,
  context: VolumeContext,
): PersistentVolume | undefined {
  const uses = listClaimUses(manifest)
  const [first] = uses
  if (first === undefined) return undefined
  // The plan covers only the first claim. `checkClaimUses` records a refusal for any other.
  const { claim, manifestPath } = first
  const mounts = uses.filter((use) => use.claim === claim).map(describeMount)

  // The runtime attaches the claim's disk to the guest, unless a disk server has to serve it.
  const isAttached = !needsDiskServer(manifest.pod, claim, context)
  checkClaimUses(manifest.pod, uses, first, isAttached, context)
  // Containers will request the disk through VISIBLE_CDI_DEVICES, so the user may not set it.
  refuseCdiVariable(manifest, context)

  // Containers mount an empty placeholder instead of the claim. The guest puts the disk in its place.
  const names = { name: claim.volume, placeholder: nameOfPart(claim.volume, 'placeholder') }
  const placeholderVolume = { name: names.placeholder, emptyDir: MEMORY }

  const disk = { claim, manifestPath, uses, names }
  const planDisk = isAttached ? planAttachedDisk : planServedDisk
  const { pod, edits, findings, server } = planDisk(manifest, disk, context)
  const mountingWorkload = server?.name ?? manifest.name
  return {
    pod: { ...pod, volumes: [...(pod.volumes ?? []), placeholderVolume] },
    edits,
    findings,
    ...(server && { server }),
    name: names.name,
    placeholder: names.placeholder,
    mounts,
    claim: recordClaim(manifest, claim, mountingWorkload),
  }
}

type Disk = {
  claim: Claim
  /** For refusals and findings. */
  manifestPath: string
  uses: readonly ClaimUse[]
  names: Pick<PersistentVolume, 'name' | 'placeholder'>
}
type DiskPlan = ClaimPlan & Pick<PersistentVolume, 'server'>

function planAttachedDisk(
  manifest: Manifest,
  { claim, manifestPath: path, uses, names }: Disk,
  context: VolumeContext,
): DiskPlan {
  const plan = planAttachedClaim(manifest, claim, { ...context, path })
  const pod = mountPlaceholders(plan.pod, uses, { ...names, isAttached: true })
  const inMemory = moveEmptyDirsToMemory(pod, context)
  return {
    pod: { ...pod, volumes: inMemory.volumes },
    edits: plan.edits,
    findings: [finding('VOLUME_NEEDS', `pod.yaml#${path}`), ...plan.findings, ...inMemory.findings],
  }
}

function planServedDisk(
  manifest: Manifest,
  { claim, manifestPath: path, uses, names }: Disk,
  context: VolumeContext,
): DiskPlan {
  const plan = planServedClaim(manifest, claim, { ...context, path })
  const pod = mountPlaceholders(plan.pod, uses, { ...names, isAttached: false })
  return { pod, edits: plan.edits, findings: plan.findings, server: plan.server }
}

function listClaimUses(manifest: Manifest): ClaimUse[] {
  const claims = listClaims(manifest)
  return allContainers(manifest.pod).flatMap((container, index) =>
    (container.volumeMounts ?? []).flatMap((mount) => {
      const claim = claims.get(mount.name)
      return claim
        ? [{ claim, container, index, mount, manifestPath: pathOf(container, mount) }]
        : []
    }),
  )
}

function needsDiskServer(pod: Pod, claim: Claim, { isSimulated }: VolumeContext): boolean {
  if (isPeerPod(pod)) return true
  // Only a Block claim can be attached, so a simulation takes any other for a peer pod's.
  return isSimulated && claim.object !== undefined && specOf(claim).volumeMode !== 'Block'
}

/** @param first - Its claim is the only one that the pod may mount. */
function checkClaimUses(
  pod: Pod,
  uses: readonly ClaimUse[],
  first: ClaimUse,
  isAttached: boolean,
  { hasSidecar, refuse }: VolumeContext,
): void {
  const name = first.claim.volume
  for (const { claim, container, mount, manifestPath: at } of uses) {
    if (claim !== first.claim) refuse('claim-second', at, quote(name))
    else if (isAttached && runsBeside(pod, container, first.container)) refuse('claim-shared', at)
    if (!isSubPath(mount.subPath)) refuse('claim-sub-path', `${at}.subPath`)
    if (!MOUNT_PATH.test(mount.mountPath)) refuse('claim-mount-path', `${at}.mountPath`)
  }

  const mountCount = uses.filter(({ claim }) => claim === first.claim).length
  if (mountCount > MAX_MOUNTS) refuse('claim-many-mounts', first.manifestPath, MAX_MOUNTS)
  if (!VOLUME_NAME.test(name))
    refuse('field-invalid', first.manifestPath, 'A volume’s name is a DNS label')
  if (hasSidecar) refuse('claim-helper-sidecar', first.manifestPath)
}

/** Replaces each mount of a claim with the placeholder, and requests the container's CDI device. */
function mountPlaceholders(
  pod: Pod,
  uses: readonly ClaimUse[],
  { name, placeholder, isAttached }: { name: string; placeholder: string; isAttached: boolean },
): Pod {
  const claimVolumes = new Set(uses.map(({ mount }) => mount.name))
  return mapContainers(pod, (container) => {
    const use = uses.find((candidate) => candidate.container === container)
    if (use === undefined) return container

    return {
      ...container,
      env: [...(container.env ?? []), { name: CDI_VARIABLE, value: volumeCdiDevice(use.index) }],
      ...(isAttached && { volumeDevices: [{ name, devicePath: VOLUME_DEVICE_PATH }] }),
      volumeMounts: container.volumeMounts?.map((mount) =>
        claimVolumes.has(mount.name)
          ? { name: placeholder, mountPath: normalize(mount.mountPath), readOnly: true }
          : mount,
      ),
    }
  })
}

function describeMount({ container, index, mount }: ClaimUse): Mount {
  return {
    container: container.name,
    index,
    path: normalize(mount.mountPath),
    readOnly: mount.readOnly === true,
    subPath: normalize(`/${mount.subPath ?? ''}`).slice(1),
  }
}

const MEMORY = { medium: 'Memory' } as const

const normalize = (path: string): string => posix.resolve(path)

const isSubPath = (path: string | undefined): boolean =>
  path === undefined ||
  (MOUNT_PATH.test(path) &&
    !path.startsWith('/') &&
    path.split('/').every((step) => step !== '..' && Buffer.byteLength(step) <= MAX_FOLDER_NAME))

/** The runtime unplugs an attached disk when a container that uses it exits, so they must run in sequence. */
function runsBeside(pod: Pod, container: PodContainer, first: PodContainer): boolean {
  if (pod.containers.includes(container)) return container !== first
  // Of the init containers, only a sidecar keeps running.
  return container.restartPolicy === 'Always'
}

export const isPeerPod = (pod: Pod): boolean =>
  /^kata-remote\b/.test(String(pod.runtimeClassName)) ||
  allContainers(pod).some(
    ({ resources }) => resources?.limits?.['kata.peerpods.io/vm'] !== undefined,
  )

/** A container may not set `CDI_VARIABLE` itself: kata-agent reads only the first of that name. */
export function refuseCdiVariable(
  manifest: Manifest,
  { configOf, refuse }: Pick<VolumeContext, 'configOf' | 'refuse'>,
): void {
  for (const container of allContainers(manifest.pod)) {
    const ofImage = configOf(container)?.env ?? []
    const { fixed, open } = makeEnvironment(manifest, container, [], () => {})
    if (ofImage.some((item) => item.startsWith(`${CDI_VARIABLE}=`)))
      refuse('cdi-variable-of-image', `${container.name}.image`)
    if (fixed.has(CDI_VARIABLE) || open.includes(CDI_VARIABLE))
      refuse('cdi-variable', `${container.name}.env.${CDI_VARIABLE}`)
  }
}

/** The runtime may attach a blank disk for an emptyDir, which the guest could take for the claim. */
function moveEmptyDirsToMemory(
  pod: Pod,
  { convert, refuse }: VolumeContext,
): { volumes: NonNullable<Pod['volumes']>; findings: Finding[] } {
  const mounted = new Set(
    allContainers(pod).flatMap(({ volumeMounts = [] }) => volumeMounts.map(({ name }) => name)),
  )
  const findings: Finding[] = []
  const volumes = (pod.volumes ?? []).map((volume) => {
    if (!mounted.has(volume.name) || !isScratch(volume) || isInMemory(volume)) return volume
    const path = `spec.volumes.${volume.name}`
    if (!convert) refuse('claim-beside-disk', path)
    findings.push(finding('VOLUME_CONVERTED:scratch', `pod.yaml#${path}`))
    return { ...volume, emptyDir: { ...volume.emptyDir, ...MEMORY } }
  })
  return { volumes, findings }
}

/**
 * A container's mounts for policy_data. The kind `persistent` lets the host attach a disk, so the
 * placeholders of a served disk stay `scratch`.
 */
export function markPlaceholders(
  volume: PersistentVolume,
  container: string,
  mounts: readonly PolicyMount[],
  refuse: Refuse,
): PolicyMount[] {
  const paths = volume.mounts
    .filter((mount) => mount.container === container)
    .map(({ path }) => path)
  const isInside = createInsideTest(paths)
  const at = `${container}.volumeMounts.${volume.name}`
  for (const { destination, kind } of mounts) {
    const isRepeated =
      mounts.filter((mount) => normalize(mount.destination) === destination).length > 1
    // The token's path is resolved first, so that a claim at /var stays possible beside it.
    const isToken = kind === 'files' && destination === SERVICE_ACCOUNT
    const isCovered = isInside(isToken ? resolvePath(destination) : destination)
    if (!isCovered && !(paths.includes(destination) && isRepeated)) continue
    refuse(kind === 'image_volume' ? 'claim-covers-image' : 'claim-covers', at, quote(destination))
  }
  return mounts.map((mount) =>
    mount.kind === 'scratch' && mount.volume === volume.placeholder && volume.server === undefined
      ? { ...mount, kind: 'persistent' }
      : mount,
  )
}
