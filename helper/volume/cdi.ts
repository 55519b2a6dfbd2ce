/**
 * The CDI file whose existence lets kata-agent create the volume's containers. The agent logs its
 * contents, so it holds no secret. Source: Container Device Interface 0.6.0.
 * @module
 */
import { VOLUME_CDI_KIND } from '../../policy/volume-device.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { VOLUME_FOLDER } from '../containers/paths.ts'

export const CDI_FILE = '/run/cdi/eigenx.json'
export const MOUNT_POINT = `${VOLUME_FOLDER}/mount`
/** Containers get this folder, because PostgreSQL refuses one with `lost+found`. */
export const DATA_FOLDER = `${MOUNT_POINT}/data`

/**
 * A tmpfs, so that the mount points exist only while the volume is open. It lies beside the volume, so
 * that the agent resolves no name that the host could forge.
 */
export const BOUND_FOLDERS = `${VOLUME_FOLDER}/bound`

/** Where the mount with this position in `volume.mounts` has its folder bound. */
export const boundFolder = (index: number): string => `${BOUND_FOLDERS}/${index}`

/** A hook inherits no environment, and by default is killed after 10 seconds. */
const HOOK = { hookName: 'poststop', path: '/bin/sh', env: ['PATH=/usr/sbin:/usr/bin:/sbin:/bin'] }

/**
 * Kata's runtime unplugs the disk right after this hook (the Rust runtime since 4.4). The hook cannot
 * close the volume, because the agent still holds the container's mount namespace. Remounting leaves
 * ext4 clean, but fails while a process has a file open for writing, so `sync` comes first.
 */
const BEFORE_UNPLUG = {
  ...HOOK,
  args: ['sh', '-c', `rm -f ${CDI_FILE}; sync; mount -n -o remount,ro ${MOUNT_POINT} || true`],
  timeout: 300,
}

/**
 * A peer pod's volume stays open until its VM is deleted, which happens without warning. The agent
 * serves no other container while a hook runs. It can kill the shell, but not a `sync` that waits.
 */
const SYNC = { ...HOOK, args: ['sh', '-c', 'sync >/dev/null 2>&1 & wait'], timeout: 30 }

export function describeCdi({ mounts, server }: Pick<VolumeConfig, 'mounts' | 'server'>): string {
  const devices = [...new Set(mounts.map(({ container }) => container))].map((number) => ({
    name: `${number}`,
    containerEdits: {
      mounts: mounts
        .map((mount, index) => ({ ...mount, index }))
        .filter(({ container }) => container === number)
        .map(({ path, readOnly, index }) => ({
          hostPath: boundFolder(index),
          containerPath: path,
          type: 'bind',
          options: ['rbind', 'nosuid', 'nodev', ...(readOnly ? ['ro'] : [])],
        })),
      hooks: [server === undefined ? BEFORE_UNPLUG : SYNC],
    },
  }))
  return JSON.stringify({ cdiVersion: '0.6.0', kind: VOLUME_CDI_KIND, devices })
}
