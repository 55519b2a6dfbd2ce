/** `helper volume` with the guest's real disks. It must run in the guest's own mount namespace. @module */
import { existsSync } from 'node:fs'
import { mkdir, statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { replaceFile } from '../../sdk/node/files.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { VOLUME_FOLDER } from '../containers/paths.ts'
import { MOUNT_POINT } from './cdi.ts'
import { killContainers } from './containers.ts'
import { closeVolume, formatVolume, openVolume } from './device.ts'
import { type DiskSource, LOCAL_DISKS, observe, readUnusedDisks } from './disks.ts'
import { growVolume } from './grow.ts'
import { createKeeper, type Guest } from './keeper.ts'
import { requestVolumeAccess, requestVolumeConfig } from './keys.ts'
import { NETWORK_DISK } from './network/kernel.ts'
import { POD_NETWORK } from './network/locate.ts'
import { startPeerPod } from './network/peer-pod.ts'
import { findMissingPrograms } from './programs.ts'
import { refusalOf, STATUS_FILE } from './status.ts'

/** For this long after a disk has vanished, kata-agent can still read its stale CDI file. */
const POLL_MS = 100

type Log = (level: string, event: string, fields?: Record<string, string | number>) => void

/** Runs until it is killed, which leaves the volume as it is. */
export async function runVolume(socketPath: string, log: Log): Promise<never> {
  await mkdir(VOLUME_FOLDER, { recursive: true, mode: 0o700 })
  const config = await waitForConfig(socketPath)
  // A podVM never looks at its own disks: Azure gives it a temporary one.
  const isPeerPod = config.server !== undefined || existsSync(POD_NETWORK)
  const guest = isPeerPod
    ? startPeerPod(config, guestOf(NETWORK_DISK, socketPath, log))
    : guestOf(LOCAL_DISKS, socketPath, log)
  const step = createKeeper(guest)
  for (;;) {
    await step()
    await sleep(POLL_MS)
  }
}

async function waitForConfig(socketPath: string): Promise<VolumeConfig> {
  for (;;) {
    const config = await requestVolumeConfig(socketPath).catch(() => sleep(POLL_MS, undefined))
    if (config !== undefined) return config
  }
}

function guestOf(source: DiskSource, socketPath: string, log: Log): Guest {
  const timed = async (event: string, disk: string, act: () => Promise<void>): Promise<void> => {
    const startMs = performance.now()
    await act()
    log('info', event, { disk, ms: Math.round(performance.now() - startMs) })
  }
  let logged = ''
  return {
    now: () => performance.now(),
    observe: () => observe(source),
    readUnusedDisks: () => readUnusedDisks(source),
    findMissingPrograms,
    requestAccess: () => requestVolumeAccess(socketPath),
    format: (disk, generation, key) =>
      timed('volume-formatted', disk.name, () => formatVolume(disk, generation, key)),
    open: (choice, config, afterMount) =>
      timed('volume-mounted', choice.disk.name, () =>
        openVolume(choice, config, source, afterMount),
      ),
    grow: async (requestKeys) => {
      const startMs = performance.now()
      const outcome = await growVolume(requestKeys).catch((error) => {
        log('warn', 'volume-not-grown', { message: refusalOf(error, 'failed').message })
        throw error
      })
      if (outcome === 'grew')
        log('info', 'volume-grew', { ms: Math.round(performance.now() - startMs) })
      return outcome
    },
    measure: () => statfs(MOUNT_POINT),
    killContainers,
    close: () => closeVolume(source),
    report: async (status) => {
      // The host reads the console.
      const shown = status.state === 'open' ? { state: status.state } : status
      const { state, ...fields } = shown
      if (JSON.stringify(shown) !== logged)
        log(state === 'refused' ? 'error' : 'info', `volume-${state}`, fields)
      logged = JSON.stringify(shown)
      await replaceFile(STATUS_FILE, JSON.stringify(status), 0o644)
    },
  }
}
