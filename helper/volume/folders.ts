/**
 * Prepares the folders that containers mount. No container runs on the volume meanwhile. Every call is
 * asynchronous, because a peer pod's disk can wait for this process to reconnect it.
 *
 * A host that mixes blocks can turn any name on the volume into a link to the guest's own files, even
 * after a check. So each folder is opened without following a link, and then used only by its descriptor.
 * @module
 */
import { constants } from 'node:fs'
import {
  type FileHandle,
  mkdir,
  open,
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

const pathOf = ({ fd }: FileHandle): string => `/proc/${process.pid}/fd/${fd}`

export async function prepareFolders({ uid, gid, mounts }: VolumeConfig): Promise<void> {
  const ownerOf = (subPath: string): number =>
    mounts.find((one) => one.subPath === subPath && one.uid !== undefined)?.uid ?? uid
  const data = await ensureFolder(DATA_FOLDER, uid, gid)
  const opened = [data]
  try {
    await mkdir(BOUND_FOLDERS, { recursive: true })
    await runProgram('mount', ['-n', '-t', 'tmpfs', '-o', 'mode=700', 'tmpfs', BOUND_FOLDERS])
    for (const index of mounts.keys()) await mkdir(boundFolder(index), { recursive: true })
    // A container that got a mount point before its bind would otherwise write to memory.
    await runProgram('mount', ['-n', '-o', 'remount,ro', BOUND_FOLDERS])
    for (const [index, { subPath }] of mounts.entries()) {
      const steps = subPath?.split('/') ?? []
      let folder = data
      for (const [at, name] of steps.entries()) {
        const owner = ownerOf(steps.slice(0, at + 1).join('/'))
        folder = await ensureFolder(`${pathOf(folder)}/${name}`, owner, gid)
        opened.push(folder)
      }
      const target = boundFolder(index)
      await runProgram('mount', ['-n', '--no-canonicalize', '--bind', pathOf(folder), target])
    }
  } finally {
    await Promise.all(opened.map((folder) => folder.close()))
  }
}

/** @param path - Only its last name lies on the volume. @throws VolumeError for a file or a link */
function openFolder(path: string): Promise<FileHandle> {
  return open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW).catch((error) => {
    if (errorCode(error) !== 'ENOTDIR') throw error
    throw new VolumeError('bad-folder', `${basename(path)} on the volume is a file or a link`)
  })
}

async function ensureFolder(path: string, uid: number, gid: number): Promise<FileHandle> {
  try {
    return await openFolder(path)
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error
  }
  const create = (): Promise<void> => createFolder(path, uid, gid)
  await create().catch((error) => {
    if (errorCode(error) !== 'ENOSPC') throw error
    return withReserve(create)
  })
  return await openFolder(path)
}

/** The rename keeps a crash from leaving the folder without its owner. */
async function createFolder(path: string, uid: number, gid: number): Promise<void> {
  // A recursive mkdir would report a full volume as ENOENT.
  await mkdir(DRAFT).catch((error) => {
    if (errorCode(error) !== 'EEXIST') throw error
  })
  const draft = await openFolder(DRAFT)
  try {
    await draft.chown(uid, gid)
    await draft.chmod(0o2775)
  } finally {
    await draft.close()
  }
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
