/** The kinds of a pod's volumes, the paths of their mounts, and the mounts of policy_data. @module */

import { createHash } from 'node:crypto'
import { SERVICE_ACCOUNT } from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { Pod, PodContainer } from './pod-spec.ts'

const FILE_VOLUMES = ['configMap', 'secret', 'projected', 'downwardAPI']
/** The runtime names a copy after its last path segment, and the rules admit these names. */
export const COPY_NAME = /^[A-Za-z0-9._-]+$/

export type Volume = NonNullable<Pod['volumes']>[number]
export type VolumeMount = NonNullable<PodContainer['volumeMounts']>[number]

export type PolicyMount =
  | {
      destination: string
      kind: 'scratch' | 'persistent'
      volume: string
      read_only: boolean
      /** The rules admit no disk for the volume. */
      medium?: 'Memory'
    }
  | { destination: string; kind: 'files' | 'file' | 'image_volume'; read_only: boolean }

export type VolumePlan = {
  /** To be deployed. */
  pod: Pod
  /** By the container's name. */
  mounts: ReadonlyMap<string, readonly PolicyMount[]>
  /** A volume may lie in the folder where the guest opens sealed values. */
  isShared: boolean
  findings: readonly Finding[]
}

/** A volume with only a name is an emptyDir, too. */
export const isScratch = (volume: Volume): boolean =>
  volume.emptyDir !== undefined || Object.keys(volume).length === 1
export const isFiles = (volume: Volume): boolean => FILE_VOLUMES.some((kind) => kind in volume)
export const isInMemory = (volume: Volume | undefined): boolean =>
  volume?.emptyDir?.medium === 'Memory'

/** The agent unseals nothing in a folder of this name (`is_sealed_secret_path`). */
export const isToken = (mount: VolumeMount, volumes: ReadonlyMap<string, Volume>): boolean =>
  volumes.get(mount.name)?.projected !== undefined && mount.mountPath === SERVICE_ACCOUNT

export const pathOf = (container: PodContainer, mount: VolumeMount): string =>
  `${container.name}.volumeMounts.${mount.name.slice(0, 64)}`
export const clean = (path: string): string => `/${path.split('/').filter(Boolean).join('/')}`
export const lastStep = (path: string): string => clean(path).split('/').at(-1) ?? ''
export const isWithin = (path: string, folder: string): boolean =>
  folder === '/' || `${path}/`.startsWith(`${folder}/`)
export const partOf = (mount: VolumeMount): string => clean(mount.subPath ?? '')
export const shows = (mount: VolumeMount, file: string): boolean => isWithin(file, partOf(mount))

/** A DNS label. The hash keeps names distinct after sanitising and truncation. */
export function nameOfPart(volume: string, part: string): string {
  const words = `${volume}-${part}`.toLowerCase().replace(/[^a-z0-9]+/g, '-')
  const hash = createHash('sha256').update(`${volume}${part}`).digest('hex').slice(0, 6)
  return `${words.slice(0, 56).replace(/-$/, '')}-${hash}`
}
