/** Locks a claim's folder, creates the disk in it once, and grows that disk. @module */
import { execFile, spawnSync } from 'node:child_process'
import { openSync } from 'node:fs'
import { open, readdir, rename, rm, stat, statfs, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { encodeLease, LEASE_FILE, noLease } from './lease.ts'
import { ServerRefusal } from './refusal.ts'
import { chooseGrowth, chooseSize, MIB } from './size.ts'
import { DISK_FILE, type Store } from './store.ts'

const DRAFT = '.new'
const LOCK_RETRY_MS = 500
const execute = promisify(execFile)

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
  const [disk, lease] = [join(folder, DISK_FILE), join(folder, LEASE_FILE)]
  if (!names.includes(DISK_FILE)) {
    if (names.includes(LEASE_FILE))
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
  if (!names.includes(LEASE_FILE)) {
    // An interrupted growth may have left a part of a block.
    const bytes = Math.floor((await stat(disk)).size / MIB) * MIB
    await writeFile(lease + DRAFT, encodeLease(noLease(bytes)))
    await publish(folder, lease)
  }
  // A killed server may have renamed a file without syncing.
  await sync(folder)
}

/**
 * Extends the disk as far as the request and the claim allow. Guests see only the lease's size, which
 * changes last. So a kill leaves at most a longer file, and the next call finishes the work.
 * @returns Whether the disk has grown. @throws ServerRefusal if the disk keeps its size
 */
export async function growDisk(
  folder: string,
  requested: number | undefined,
  store: Store,
): Promise<boolean> {
  const [disk, { diskBytes }] = [join(folder, DISK_FILE), store.lease()]
  const { size, blocks } = await stat(disk)
  const sizes = { fileBytes: size, diskBytes, allocatedBytes: 512 * blocks }
  const bytes = chooseGrowth(requested, await statfs(folder), sizes)
  if (bytes <= diskBytes) return false
  try {
    await execute('fallocate', ['-o', `${diskBytes}`, '-l', `${bytes - diskBytes}`, disk])
    await sync(disk)
  } catch (error) {
    // A failed fallocate keeps the blocks that it got, and so fills the claim.
    await truncate(disk, size)
    const reason = String(error).trim().split('\n').at(-1)
    throw new ServerRefusal('io-failed', `cannot grow to ${bytes / MIB} MiB: ${reason}`)
  }
  await store.setLease({ diskBytes: bytes })
  return true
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
