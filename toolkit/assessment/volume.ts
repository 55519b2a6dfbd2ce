/** The persistent volume as the guest mounts it: `[volume]` decides that, not the policy. Pure. @module */
import type { VolumeConfig } from '../../helper/config/volume.ts'
import { CDI_VARIABLE, volumeCdiDevice } from '../../policy/volume-device.ts'
import type { Container } from './policy-data.ts'
import type { Detail } from './verdict.ts'

/** Whether 0.6.0 could release the volume. Users have stored the hashes of reviews that show its placeholders. */
export const isReviewedAsPlaceholder = (volume?: VolumeConfig): boolean =>
  volume !== undefined && !volume.server && !volume.mounts.some(({ subPath }) => subPath)

/** Replaces each placeholder with the mount that takes its place. */
export function applyVolume(
  containers: readonly Container[],
  volume?: VolumeConfig,
): readonly Container[] {
  if (volume === undefined) return containers
  const written = new Set(
    containers.flatMap(({ mounts }) => mounts.flatMap((one) => (one.read_only ? [] : one.volume))),
  )
  return containers.map((container) => {
    const variable = container.env.find((one) => one.startsWith(`${CDI_VARIABLE}=`))
    const devices = variable?.slice(CDI_VARIABLE.length + 1).split(':')
    const own = volume.mounts.filter((one) => devices?.includes(volumeCdiDevice(one.container)))
    const mounts = container.mounts.map((mount): Container['mounts'][number] => {
      const { destination } = mount
      const found = own.find(({ path }) => path === destination)
      if (found === undefined || mount.volume === undefined || written.has(mount.volume))
        return mount
      const folder = [volume.name, found.subPath ?? []].flat().join('/')
      return { destination, kind: 'persistent', volume: folder, read_only: found.readOnly }
    })
    return { ...container, mounts }
  })
}

/** For each mounted folder, the paths at which its files appear: its own, and those of the folders above it. */
export function groupVolumePaths({ mounts }: Pick<VolumeConfig, 'mounts'>): string[][] {
  const folders = new Set(mounts.map(({ subPath }) => subPath))
  return [...folders].map((folder) =>
    mounts
      .filter(
        ({ subPath }) => subPath === undefined || `${folder ?? ''}/`.startsWith(`${subPath}/`),
      )
      .map(({ path }) => path),
  )
}

export const describeDiskServer = (volume?: VolumeConfig): Detail[] =>
  volume?.server
    ? [['disk server', `${volume.server.name} (outside the TEE; it gets only ciphertext)`]]
    : []
