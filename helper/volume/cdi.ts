/**
 * The CDI file whose existence lets kata-agent create the volume's containers. The agent logs its
 * contents, so it holds no secret. Source: Container Device Interface 0.6.0.
 * @module
 */
import { VOLUME_CDI_KIND } from '../../policy/volume-device.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { VOLUME_FOLDER } from './status.ts'

export const CDI_FILE = '/run/cdi/eigenx.json'
export const MOUNT_POINT = `${VOLUME_FOLDER}/mount`
/** Containers get this folder, because PostgreSQL refuses one with `lost+found`. */
export const DATA_FOLDER = `${MOUNT_POINT}/data`

/**
 * Kata's runtime unplugs the disk right after this hook (the Rust runtime since 4.4). The hook cannot
 * close the volume, because the agent still holds the container's mount namespace. Remounting leaves
 * ext4 clean, but fails while a process has a file open for writing, so `sync` comes first.
 */
const POSTSTOP = {
  hookName: 'poststop',
  path: '/bin/sh',
  args: ['sh', '-c', `rm -f ${CDI_FILE}; sync; mount -n -o remount,ro ${MOUNT_POINT} || true`],
  // A hook inherits no environment, and by default is killed after 10 seconds.
  env: ['PATH=/usr/sbin:/usr/bin:/sbin:/bin'],
  timeout: 300,
}

export function describeCdi({ mounts }: Pick<VolumeConfig, 'mounts'>): string {
  const devices = [...new Set(mounts.map(({ container }) => container))].map((number) => ({
    name: `${number}`,
    containerEdits: {
      mounts: mounts
        .filter(({ container }) => container === number)
        .map(({ path, readOnly }) => ({
          hostPath: DATA_FOLDER,
          containerPath: path,
          type: 'bind',
          options: ['rbind', 'nosuid', 'nodev', ...(readOnly ? ['ro'] : [])],
        })),
      hooks: [POSTSTOP],
    },
  }))
  return JSON.stringify({ cdiVersion: '0.6.0', kind: VOLUME_CDI_KIND, devices })
}
