/** A pod's volumes as mounts of policy_data, after the rewrites of `split-volumes.ts`. @module */

import { finding, quote } from '../findings.ts'
import { POD_FILES, SERVICE_ACCOUNT } from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { ImageConfig } from './container.ts'
import { checkLayout, linksOf } from './mount-checks.ts'
import type { PinMount } from './pinned-files.ts'
import type { Manifest } from './pod.ts'
import { allContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { listFiles, reportUnknownSubPaths, splitFiles, splitScratch } from './split-volumes.ts'
import {
  COPY_NAME,
  clean,
  isFiles,
  isInMemory,
  isScratch,
  isToken,
  lastStep,
  type PolicyMount,
  pathOf,
  shows,
  type Volume,
  type VolumePlan,
} from './volumes.ts'

/**
 * @param opensSealed - The CDH has a KBS.
 * @param pin - With guarded start. The guard writes the sealed files of a pinned mount.
 */
export function planVolumes(
  manifest: Manifest,
  configOf: (container: PodContainer) => ImageConfig | undefined,
  opensSealed: boolean,
  refuse: Refuse,
  pin?: PinMount,
  pinsHosts = false,
): VolumePlan {
  const findings: Finding[] = []
  const files = new Map(
    (manifest.pod.volumes ?? []).map((volume) => [volume.name, listFiles(volume, manifest)]),
  )
  for (const container of allContainers(manifest.pod))
    for (const mount of container.volumeMounts ?? [])
      if (
        files.get(mount.name)?.some((file) => file.isSealed && shows(mount, file.path)) &&
        !pin?.(mount)
      )
        refuse('sealed-file', pathOf(container, mount))

  const parted = splitScratch(manifest.pod, findings, refuse)
  findings.push(...reportUnknownSubPaths(parted, files))
  const pod = splitFiles(parted, { files, opensSealed, pin, configOf }, findings, refuse)
  const volumes = new Map((pod.volumes ?? []).map((volume) => [volume.name, volume]))
  const own = allContainers(pod).map((container) => ({
    container,
    mounts: makeMounts(pod, container, volumes, opensSealed, refuse),
  }))
  const copied = own.flatMap(({ mounts }) => mounts.filter(({ kind }) => kind !== 'scratch'))
  const copies = new Set([...POD_FILES, ...copied.map((mount) => mount.destination)].map(lastStep))

  const mounts = own.map(({ container, mounts }): [string, PolicyMount[]] => {
    const ofImage = makeImageVolumes(container, configOf(container), copies, refuse)
    const all = [...mounts, ...ofImage]
    const pins = container.volumeMounts?.flatMap((mount) => pin?.(mount) ?? []) ?? []
    const links = linksOf(configOf(container))
    findings.push(
      ...checkLayout({ container: container.name, mounts: all, pins, pinsHosts, links }, refuse),
    )
    // An init container that runs to its end keeps no data.
    if (pod.containers.includes(container) || container.restartPolicy === 'Always')
      for (const { destination } of ofImage)
        findings.push(
          finding('IMAGE_VOLUME_LOST', `pod.yaml#${container.name}`, quote(destination)),
        )
    return [container.name, all]
  })

  const isShared = allContainers(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some((mount) => !isInMemory(volumes.get(mount.name)) && !isToken(mount, volumes))
  return { pod, mounts: new Map(mounts), isShared: isShared && !opensSealed, findings }
}

function makeMounts(
  pod: Pod,
  container: PodContainer,
  volumes: ReadonlyMap<string, Volume>,
  opensSealed: boolean,
  refuse: Refuse,
): PolicyMount[] {
  const mounts = (container.volumeMounts ?? []).flatMap((mount): PolicyMount[] => {
    const { name, mountPath: destination, readOnly } = mount
    const volume = volumes.get(name)
    if (volume !== undefined && isScratch(volume)) {
      const medium = isInMemory(volume) && { medium: 'Memory' as const }
      return [
        { destination, kind: 'scratch', volume: name, read_only: readOnly === true, ...medium },
      ]
    }
    if (volume !== undefined && isFiles(volume)) {
      if (!COPY_NAME.test(lastStep(destination)))
        refuse('mount-name', `${pathOf(container, mount)}.mountPath`)
      const kind = opensSealed && !isToken(mount, volumes) ? 'file' : 'files'
      return [{ destination, kind, read_only: true }]
    }
    refuse(volume === undefined ? 'no-volume' : 'volume-of-host', pathOf(container, mount))
    return []
  })
  const hasOwn = mounts.some(({ destination }) => clean(destination) === SERVICE_ACCOUNT)
  if (pod.automountServiceAccountToken !== false && !hasOwn)
    mounts.push({ destination: SERVICE_ACCOUNT, kind: 'files', read_only: true })
  return mounts
}

/**
 * containerd mounts an empty folder for each VOLUME of the image at which the pod mounts nothing,
 * and copies the image's files into it (`internal/cri/server/container_create.go`, volumeMounts).
 * @param copies - The last segments of all paths in the pod at which the host supplies files.
 */
function makeImageVolumes(
  container: PodContainer,
  config: ImageConfig | undefined,
  copies: ReadonlySet<string>,
  refuse: Refuse,
): PolicyMount[] {
  const taken = (container.volumeMounts ?? []).map((mount) => clean(mount.mountPath))
  const filled = (config?.filledVolumes ?? []).map(clean)
  const written = config?.volumes ?? []
  return [...new Set(written.map(clean))]
    .filter((path) => !taken.includes(path))
    .sort()
    .map((destination) => {
      // The rules identify a copied folder by its last path segment, and deny host files in an
      // image's volume. A path with a trailing slash has no last segment, and containerd keeps the
      // spelling.
      const isNameless =
        !COPY_NAME.test(lastStep(destination)) ||
        written.some(
          (path) =>
            clean(path) === destination && ![destination, destination.slice(1)].includes(path),
        )
      if (isNameless || filled.includes(destination) || copies.has(lastStep(destination)))
        refuse('image-volume', `${container.name}.volumeMounts`, destination)
      return { destination, kind: 'image_volume', read_only: false }
    })
}
