/**
 * Prepares the folders that containers mount. No container runs on the volume meanwhile. Every call is
 * asynchronous, because a peer pod's disk can wait for this process to reconnect it.
 * @module
 */
import {
  chmod,
  chown,
  lstat,
  mkdir,
  readFile,
  realpath,
  rename,
  stat,
  writeFile,
} from 'node:fs/promises'
import { basename } from 'node:path'
import { errorCode } from '../../sdk/error-code.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { BOUND_FOLDERS, boundFolder, DATA_FOLDER, MOUNT_POINT } from './cdi.ts'
import { runProgram } from './programs.ts'
import { VolumeError } from './status.ts'

/** Outside the containers' reach. */
const DRAFT = `${DATA_FOLDER}.new`

export async function prepareFolders({ uid, gid, mounts }: VolumeConfig): Promise<void> {
  if (!(await ensureFolder(DATA_FOLDER, uid, gid)))
    throw new Error('its data folder is not a folder')
  if (mounts.every(({ subPath }) => subPath === undefined)) return
  await mkdir(BOUND_FOLDERS, { recursive: true })
  await runProgram('mount', ['-n', '-t', 'tmpfs', '-o', 'mode=700', 'tmpfs', BOUND_FOLDERS])
  const ownerOf = (subPath: string): number =>
    mounts.find((one) => one.subPath === subPath && one.uid !== undefined)?.uid ?? uid
  for (const [index, { subPath }] of mounts.entries()) {
    if (subPath === undefined) continue
    const steps = subPath.split('/')
    for (const part of steps.map((_, at) => steps.slice(0, at + 1).join('/')))
      if (!(await ensureFolder(`${DATA_FOLDER}/${part}`, ownerOf(part), gid)))
        throw new VolumeError('bad-folder', `${part} on the volume is a file or a link`)
    // A container that has the parent folder could later put a link in this one's place.
    await mkdir(boundFolder(index), { recursive: true })
    await runProgram('mount', ['-n', '--bind', `${DATA_FOLDER}/${subPath}`, boundFolder(index)])
  }
}

/**
 * @returns `false` for a file or a link. The agent would follow a link into the guest's own files.
 */
async function ensureFolder(path: string, uid: number, gid: number): Promise<boolean> {
  try {
    return (await lstat(path)).isDirectory()
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error
  }
  const create = (): Promise<void> => createFolder(path, uid, gid)
  await create().catch((error) => {
    if (errorCode(error) !== 'ENOSPC') throw error
    return withReserve(create)
  })
  return true
}

/** The rename keeps a crash from leaving the folder without its owner. */
async function createFolder(path: string, uid: number, gid: number): Promise<void> {
  // A recursive mkdir would report a full volume as ENOENT.
  await mkdir(DRAFT).catch((error) => {
    if (errorCode(error) !== 'EEXIST') throw error
  })
  await chown(DRAFT, uid, gid)
  await chmod(DRAFT, 0o2775)
  await rename(DRAFT, path)
}

/** ext4 withholds up to 16 MiB even from root. Source: Linux `Documentation/admin-guide/ext4.rst`. */
async function withReserve(act: () => Promise<void>): Promise<void> {
  const { dev } = await stat(MOUNT_POINT)
  const number = `${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`
  const device = basename(await realpath(`/sys/dev/block/${number}`))
  const setting = `/sys/fs/ext4/${device}/reserved_clusters`
  const reserved = await readFile(setting, 'latin1')
  await writeFile(setting, '0')
  try {
    await act()
  } catch (error) {
    if (errorCode(error) !== 'ENOSPC') throw error
    throw new Error('the volume has no inode or block left for a new subPath: request more storage')
  } finally {
    await writeFile(setting, reserved)
  }
}
