/**
 * Caches the decrypted environment in a tmpfs file for one boot of the pod. The Confidential Data
 * Hub starts a process for each sealed variable, and only the first of them should attest.
 *
 * Plaintext secrets must not reach a disk, so the helper refuses a folder that is not on tmpfs or
 * ramfs. Only the owner can read the file, and it never holds the app key. A lock file makes the
 * other processes wait for the first. It names the owner by process id and start time: when the
 * owner is killed, another process takes the lock, even if a new process has the same id by then.
 * @module
 */

import { randomUUID } from 'node:crypto'
import { constants } from 'node:fs'
import { link, lstat, mkdir, open, readFile, statfs, unlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isRecord, tryJson } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { configInvalid, EigenxError } from '../../sdk/errors.ts'
import { replacePrivateFile } from '../../sdk/node/files.ts'

/** statfs(2) magic numbers of file systems that live in memory. */
const MEMORY_FILE_SYSTEMS: readonly number[] = [0x01021994, 0x858458f6]
const FILE_NAME = 'environment.json'
const MAX_CACHE_BYTES = 4 * 1024 * 1024
const LOCK_POLL_MS = 25

/** The values of an app's release by their names. */
export type OpenedEnvironment = { appId: string; values: ReadonlyMap<string, string> }

export type EnvCache = {
  /** @returns `undefined` when there is nothing for this initdata. */
  read(): Promise<OpenedEnvironment | undefined>
  write(environment: OpenedEnvironment): Promise<void>
  /** Runs `work` while no other process of this pod does. @throws TIMEOUT */
  locked<T>(work: () => Promise<T>): Promise<T>
}

export type EnvCacheOptions = {
  folder: string
  /** Hash of the initdata. A cache file that was written for another hash is ignored. */
  initdata: string
  lockTimeoutMs?: number
}

/** @throws EigenxError CONFIG_INVALID when the folder is on a disk, or others can write to it */
export async function openEnvCache(options: EnvCacheOptions): Promise<EnvCache> {
  const { folder, initdata, lockTimeoutMs = 120_000 } = options
  await checkFolder(folder)
  const file = join(folder, FILE_NAME)
  const lock = `${file}.lock`
  return {
    read: async () => parseCache(await readPrivate(file), initdata),
    write: async ({ appId, values }) => {
      const text = JSON.stringify({ initdata, appId, values: [...values] })
      if (Buffer.byteLength(text) > MAX_CACHE_BYTES) return
      await replacePrivateFile(file, text)
    },
    locked: async (work) => {
      await takeLock(lock, lockTimeoutMs)
      try {
        return await work()
      } finally {
        await unlink(lock).catch(() => undefined)
      }
    },
  }
}

async function checkFolder(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 }).catch((cause: unknown) => {
    throw unusable('cannot be made', cause)
  })
  const [{ type }, status] = await Promise.all([statfs(folder), lstat(folder)])
  if (!MEMORY_FILE_SYSTEMS.includes(type))
    throw unusable('is not on tmpfs: secrets are never written to a disk')
  if (!status.isDirectory()) throw unusable('is not a folder')
  if (status.uid !== process.getuid?.()) throw unusable('belongs to another user')
  if ((status.mode & 0o022) !== 0) throw unusable('is writable for others')
}

/** Ignores symlinks, and files that others own or can access. The next writer replaces them. */
async function readPrivate(file: string): Promise<string | undefined> {
  const handle = await open(file, constants.O_RDONLY | constants.O_NOFOLLOW).catch(() => undefined)
  if (handle === undefined) return undefined
  try {
    const status = await handle.stat()
    const isOurs =
      status.isFile() && status.uid === process.getuid?.() && (status.mode & 0o077) === 0
    if (!isOurs || status.size > MAX_CACHE_BYTES) return undefined
    return await handle.readFile('utf8')
  } finally {
    await handle.close()
  }
}

/** A truncated file, or one for other initdata, is a cache miss. */
function parseCache(text: string | undefined, initdata: string): OpenedEnvironment | undefined {
  const file = tryJson(text ?? '')
  if (!isRecord(file) || file.initdata !== initdata) return undefined
  const { appId, values } = file
  if (typeof appId !== 'string' || !Array.isArray(values) || !values.every(isEntry))
    return undefined
  return { appId, values: new Map(values) }
}

function isEntry(value: unknown): value is [string, string] {
  return (
    Array.isArray(value) && value.length === 2 && value.every((part) => typeof part === 'string')
  )
}

/**
 * Takes over a lock whose owner has exited. If two processes do so at once, both attest, and the
 * later cache file wins.
 */
async function takeLock(lock: string, timeoutMs: number): Promise<void> {
  const deadline = performance.now() + timeoutMs
  const own = `${lock}.${randomUUID()}`
  try {
    const owner = await identify(process.pid)
    if (owner === undefined) throw new Error('this process is not in /proc')
    await writeFile(own, owner, { flag: 'wx', mode: 0o600 })
    while (!(await linkNew(own, lock))) {
      if (await isAbandoned(lock)) await unlink(lock).catch(() => undefined)
      else if (performance.now() > deadline)
        throw new EigenxError('TIMEOUT', 'another process has been unsealing for too long', {
          what: 'unseal lock',
          afterMs: timeoutMs,
        })
      else await sleep(LOCK_POLL_MS)
    }
  } catch (error) {
    throw error instanceof EigenxError ? error : unusable('cannot hold a lock', error)
  } finally {
    await unlink(own).catch(() => undefined)
  }
}

/** Creates the lock as a hard link to a complete file, so that it is never seen empty. */
async function linkNew(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to)
    return true
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false
    throw error
  }
}

async function isAbandoned(lock: string): Promise<boolean> {
  let text: string
  try {
    text = await readFile(lock, 'utf8')
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false
    throw error
  }
  const pid = /^([1-9]\d{0,9}) \d+$/.exec(text)?.[1]
  return pid === undefined || (await identify(Number(pid))) !== text
}

/**
 * Identifies a process by its id and its start time in clock ticks since boot.
 * @returns `undefined` if there is no such process, or it is a zombie
 */
async function identify(pid: number): Promise<string | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => undefined)
  // proc_pid_stat(5): the name before the third field may hold blanks and parentheses.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [state, start] = [fields?.[0], fields?.[19]]
  return start === undefined || state === 'Z' || state === 'X' ? undefined : `${pid} ${start}`
}

function unusable(problem: string, cause?: unknown): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('cache-dir', `the cache folder ${problem}`, {
    hint: 'Use a folder under /run that belongs to the helper, or --no-cache.',
    cause,
  })
}
