/** Stops the containers of a volume that has failed. Their apps would otherwise serve stale data. @module */
import { readdirSync, readFileSync } from 'node:fs'
import { VOLUME_FOLDER } from '../containers/paths.ts'
import { CRYPT_NAME, findMapping, readAttribute } from './disks.ts'

/**
 * The guest's own units see the volume only in its folder. Pure.
 * @param mountinfo - Of a process: proc_pid_mountinfo(5).
 * @param device - `MAJOR:MINOR`
 */
export function isContainerOf(mountinfo: string, device: string): boolean {
  return mountinfo
    .split('\n')
    .map((line) => line.split(' '))
    .some(([, , number, , point = '']) => number === device && !point.includes(`${VOLUME_FOLDER}/`))
}

export function killContainers(): void {
  const plaintext = findMapping(CRYPT_NAME)
  if (plaintext === undefined) return
  const device = readAttribute(plaintext, 'dev')
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      if (isContainerOf(readFileSync(`/proc/${pid}/mountinfo`, 'latin1'), device))
        process.kill(Number(pid), 'SIGKILL')
    } catch {
      // The process has ended.
    }
  }
}
