/**
 * Prepares the folders that containers mount. No container runs on the volume meanwhile. Every call is
 * asynchronous, because a peer pod's disk can wait for this process to reconnect it.
 * @module
 */
import { chmod, chown, lstat, mkdir, rename } from 'node:fs/promises'
import { errorCode } from '../../sdk/error-code.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { boundFolder, DATA_FOLDER } from './cdi.ts'
import { runProgram } from './programs.ts'
import { VolumeError } from './status.ts'

/** Outside the containers' reach. */
const DRAFT = `${DATA_FOLDER}.new`

export async function prepareFolders({ uid, gid, mounts }: VolumeConfig): Promise<void> {
  if (!(await ensureFolder(DATA_FOLDER, uid, gid)))
    throw new Error('its data folder is not a folder')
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
 * The rename keeps a crash from leaving the folder without its owner.
 * @returns `false` for a file or a link. The agent would follow a link into the guest's own files.
 */
async function ensureFolder(path: string, uid: number, gid: number): Promise<boolean> {
  try {
    return (await lstat(path)).isDirectory()
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error
  }
  await mkdir(DRAFT, { recursive: true })
  await chown(DRAFT, uid, gid)
  await chmod(DRAFT, 0o2775)
  await rename(DRAFT, path)
  return true
}
