/**
 * The simulator's stand-in for a persistent volume: a plain folder. A local command has no mount
 * at the container's path, so its variables point to the folder instead.
 * @module
 */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import type { VolumeMount } from '../../helper/config/volume.ts'
import type { Initdata } from '../../policy/types.ts'
import { CDI_VARIABLE, volumeCdiDevice } from '../../policy/volume-device.ts'
import { printable } from '../../sdk/node/printable.ts'
import { claimVolume, type VolumeUser } from './volume-owner.ts'

const VOLUME_VARIABLE = 'EIGENX_SIMULATOR_VOLUME'

type Variables = Readonly<Record<string, string>>

export type SimulatedVolume = {
  /** A message that says where the data is. */
  notice: string
  /** A container's variables, with paths inside its mounts moved to the folder. */
  localize: (variables: Variables) => Variables
}

/**
 * Creates the volume's folder in `parent`, and leaves existing data alone.
 * @param user - The pod's app, if several apps use `parent`.
 * @returns `undefined` if the pod has no volume.
 */
export async function openVolume(
  parent: string,
  initdata: Initdata,
  user?: VolumeUser,
): Promise<SimulatedVolume | undefined> {
  const { volume } = parseEigenxToml(initdata.data['eigenx.toml'] ?? '')
  if (volume === undefined) return undefined
  const folder = user ? await claimVolume(parent, volume.name, user) : join(parent, volume.name)
  const folderOf = ({ subPath = '' }: VolumeMount): string => join(folder, subPath)
  for (const mount of volume.mounts) await mkdir(folderOf(mount), { recursive: true, mode: 0o700 })
  const localize = ({ [CDI_VARIABLE]: device, ...variables }: Variables): Variables => {
    const mounts = volume.mounts.filter(({ container }) =>
      device?.split(':').includes(volumeCdiDevice(container)),
    )
    const [first] = mounts
    if (first === undefined) return variables
    const moved = Object.entries(variables).map(([name, value]) => {
      const mount = mounts.find(({ path }) => `${value}/`.startsWith(`${path}/`))
      return [name, mount === undefined ? value : folderOf(mount) + value.slice(mount.path.length)]
    })
    return { ...Object.fromEntries(moved), [VOLUME_VARIABLE]: folderOf(first) }
  }
  const notice = `The volume ${volume.name} is the folder ${folder} ($${VOLUME_VARIABLE}). It survives restarts, and it is not encrypted. The simulator mounts no disk, so only commands of "sim run" use the folder.`
  return { notice: printable(notice), localize }
}
