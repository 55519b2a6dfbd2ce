/** Reads the guest's disks and mounts. Kata has no udev, so this polls sysfs. @module */

import { constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { errorCode } from '../../sdk/error-code.ts'
import { VOLUME_FOLDER } from '../containers/paths.ts'
import { CDI_FILE, MOUNT_POINT } from './cdi.ts'
import type { Disk } from './choose.ts'
import { HEAD_BYTES, SECTOR_BYTES } from './label.ts'
import type { Observation } from './step.ts'

export const INTEGRITY_NAME = 'eigenx-volume-integrity'
export const CRYPT_NAME = 'eigenx-volume'
/** Exists only while a step of growth zeroes blocks. */
export const GROWTH_NAME = 'eigenx-volume-growth'
/** How many errors the file system had recorded when it was mounted. */
export const ERRORS_FILE = `${VOLUME_FOLDER}/errors`

const BLOCK = '/sys/block'

export type DiskSource = {
  /** Whether the device of this name in /sys/block may be the volume's disk. */
  isDisk(name: string): boolean
  /** The file that is written once the volume is open. */
  published: string
}

/** The agent policy admits only SCSI and virtio disks. */
export const LOCAL_DISKS: DiskSource = {
  isDisk: (name) => /^[sv]d[a-z]+$/.test(name),
  published: CDI_FILE,
}

export function observe({ isDisk, published } = LOCAL_DISKS): Observation {
  const names = readdirSync(BLOCK)
  const disks = names.filter(isDisk)
  const integrity = findMapping(INTEGRITY_NAME, names)
  const plaintext = findMapping(CRYPT_NAME, names)
  // A disk that is plugged in again can get its old name, but never its old inode in sysfs.
  const identify = (name: string): string =>
    `${name}:${statSync(`${BLOCK}/${name}`, { throwIfNoEntry: false })?.ino}:${readAttribute(name, 'size')}`
  return {
    disks: disks.map(identify).join(' '),
    // dm-crypt lies on top of it: it is created later, and removed sooner.
    isMapped: integrity !== undefined,
    isAttached:
      integrity !== undefined &&
      disks.some((name) => existsSync(`${BLOCK}/${name}/holders/${integrity}`)),
    isMounted: isMounted(),
    isPublished: existsSync(published),
    hasFailed: plaintext !== undefined && countErrors(plaintext) > Number(readText(ERRORS_FILE)),
  }
}

/** Each error stops all writes, but only some kernels then list the mount as read-only. */
export function countErrors(plaintext: string): number {
  return Number(readText(`/sys/fs/ext4/${plaintext}/errors_count`))
}

export function isMounted(path: string = MOUNT_POINT): boolean {
  return readFileSync('/proc/self/mounts', 'latin1').includes(` ${path} `)
}

/** @returns The kernel's name of a device-mapper device, such as `dm-0`. */
export function findMapping(wanted: string, names = readdirSync(BLOCK)): string | undefined {
  return names.find((name) => name.startsWith('dm-') && readAttribute(name, 'dm/name') === wanted)
}

/** @throws if one of them cannot be read: it could be the volume, so no other may be formatted. */
export async function readUnusedDisks({ isDisk } = LOCAL_DISKS): Promise<Disk[]> {
  const disks: Disk[] = []
  for (const name of readdirSync(BLOCK).filter(isDisk)) {
    const sectors = Number(readAttribute(name, 'size'))
    const file = sectors > 0 ? await openUnused(name) : undefined
    if (file === undefined) continue
    try {
      const head = await readExactly(file, 0, Math.min(HEAD_BYTES, sectors * SECTOR_BYTES))
      disks.push({ name, sectors, isReadOnly: readAttribute(name, 'ro') === '1', head })
    } finally {
      await file.close()
    }
  }
  return disks
}

/** @returns `undefined` while the device, or a partition of it, is mounted or mapped. */
export async function openUnused(name: string): Promise<FileHandle | undefined> {
  try {
    return await open(`/dev/${name}`, constants.O_RDONLY | constants.O_EXCL)
  } catch (error) {
    if (errorCode(error) === 'EBUSY') return undefined
    throw error
  }
}

/** A short read must not pass for zeros. */
export async function readExactly(file: FileHandle, at: number, length: number): Promise<Buffer> {
  const { bytesRead, buffer } = await file.read(Buffer.alloc(length), 0, length, at)
  if (bytesRead !== length) throw new Error(`read only ${bytesRead} of ${length} bytes of a disk`)
  return buffer
}

/** Empty if the device has vanished. */
export function readAttribute(device: string, attribute: string): string {
  return readText(`${BLOCK}/${device}/${attribute}`)
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'latin1').trim()
  } catch {
    return ''
  }
}
