/** Locks a claim's folder, and creates the disk in it once. @module */
import { spawnSync } from 'node:child_process'
import { openSync } from 'node:fs'
import { open, readdir, rename, rm, stat, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeHolder, HOLDER_FILE, noHolder } from './holder.ts'
import { ServerRefusal } from './refusal.ts'
import { DISK_FILE } from './store.ts'

const MIB = 2 ** 20
/** The smallest disk that a guest formats. */
const MIN_DISK_BYTES = 16 * MIB
const DRAFT = '.new'
const LOCK_RETRY_MS = 500

/**
 * Node.js has no flock(2). The lock belongs to the open folder, which `flock` shares with this
 * process. The kernel releases it only after this process's last write has ended.
 * @throws ServerRefusal
 */
export async function lockClaim(folder: string, tries = 40): Promise<void> {
  const descriptor = openSync(folder, 'r')
  for (let tried = 1; ; tried++) {
    const failure = run('flock', ['-n', '3'], descriptor)
    if (failure === undefined) return
    if (failure !== '') throw new ServerRefusal('io-failed', failure)
    if (tried >= tries) throw new ServerRefusal('claim-busy', 'another disk server uses the claim')
    await sleep(LOCK_RETRY_MS)
  }
}

/** Never replaces a disk that has vanished, and never hides a claim's files. @throws ServerRefusal */
export async function prepareClaim(folder: string, requested: number | undefined): Promise<void> {
  const names = await readdir(folder)
  const [disk, holder] = [join(folder, DISK_FILE), join(folder, HOLDER_FILE)]
  if (!names.includes(DISK_FILE)) {
    if (names.includes(HOLDER_FILE))
      throw new ServerRefusal('disk-missing', `${DISK_FILE} has been deleted from the claim`)
    const other = names.find((name) => !['lost+found', DISK_FILE + DRAFT].includes(name))
    if (other !== undefined)
      throw new ServerRefusal(
        'claim-not-empty',
        `the claim has files that the app would not see, such as ${JSON.stringify(other)}`,
      )
    await rm(disk + DRAFT, { force: true })
    const bytes = chooseSize(requested, await statfs(folder))
    // With all blocks reserved, a write cannot fail for lack of space.
    const failure = run('fallocate', ['-l', `${bytes}`, disk + DRAFT])
    if (failure !== undefined) throw new ServerRefusal('io-failed', failure)
    await publish(folder, disk)
  }
  if (!names.includes(HOLDER_FILE)) {
    await writeFile(holder + DRAFT, encodeHolder(noHolder((await stat(disk)).size)))
    await publish(folder, holder)
  }
  // A killed server may have renamed a file without syncing.
  await sync(folder)
}

type Space = { bsize: number; blocks: number; bfree: number; bavail: number }

/** A claim's file system is smaller than its request, unless it is shared. @throws ServerRefusal */
export function chooseSize(requested: number | undefined, space: Space): number {
  const [total, free] = [space.blocks * space.bsize, space.bavail * space.bsize]
  if (requested === undefined && total - space.bfree * space.bsize > 128 * MIB + 0.03 * total)
    throw new ServerRefusal(
      'size-unknown',
      'the claim shares its file system, and has no known size',
    )
  // The rest is for the holder, and for the file system's map of the disk's blocks.
  const usable = Math.min(requested ?? free, free - Math.max(4 * MIB, free / 100))
  const bytes = Math.floor(usable / MIB) * MIB
  // The disk cannot grow later.
  if (bytes < Math.max(MIN_DISK_BYTES, (requested ?? 0) / 2))
    throw new ServerRefusal(
      'claim-too-small',
      `the claim has room for ${Math.max(0, bytes / MIB)} MiB`,
    )
  return bytes
}

async function publish(folder: string, path: string): Promise<void> {
  await sync(path + DRAFT)
  await rename(path + DRAFT, path)
  await sync(folder)
}

async function sync(path: string): Promise<void> {
  const file = await open(path)
  await file.sync().finally(() => file.close())
}

/** @returns The program's error output if it fails. */
function run(program: string, args: readonly string[], descriptor?: number): string | undefined {
  const { error, status, stderr } = spawnSync(program, args, {
    stdio: ['ignore', 'ignore', 'pipe', descriptor ?? 'ignore'],
  })
  if (error !== undefined) throw new ServerRefusal('missing-program', `cannot run ${program}`)
  return status === 0 ? undefined : String(stderr).trim().replaceAll('\n', ' ')
}
