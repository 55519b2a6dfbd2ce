/** Mutual exclusion between commands that write the same files. @module */
import { rmdir, stat } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import lockfile from 'proper-lockfile'
import { missingAsNothing } from '../sdk/node/files.ts'
import { systemReason, UsageError } from './io.ts'

/** The holder touches its lock this often. */
const HEARTBEAT_MS = 5000
/** A lock that nobody touches for this long belongs to a killed command. */
const STALE_MS = 30_000
const MAX_WAIT_MS = 90_000
const POLL_MS = 100

type Unlock = () => Promise<void>

/** Holds the directory `PATH.lock` during `work`. @throws UsageError */
export async function withLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  let isLost = false
  const unlock = await acquire(path, () => {
    isLost = true
  }).catch((error: unknown) => {
    const cause = isHeld(error) ? 'another command holds it' : systemReason(error)
    throw new UsageError(`cannot take ${path}.lock: ${cause}`)
  })
  try {
    const result = await work()
    if (isLost) throw new UsageError(`${path}.lock expired meanwhile: check the result and retry`)
    return result
  } finally {
    if (!isLost) await unlock()
  }
}

/**
 * Watches the heartbeat instead of using the library's expiry, which compares the lock's mtime with
 * the local clock. On a network or VM mount whose clock lags, that would break a live lock.
 */
async function acquire(path: string, onCompromised: () => void): Promise<Unlock> {
  const options = { realpath: false, stale: Number.POSITIVE_INFINITY, update: HEARTBEAT_MS }
  const startMs = performance.now()
  let last: { mtimeMs: number; seenMs: number } | undefined
  // Jitter keeps waiters that started together from breaking a stale lock at the same moment.
  for (; ; await sleep(POLL_MS * (1 + Math.random()))) {
    try {
      return await lockfile.lock(path, { ...options, onCompromised })
    } catch (error) {
      if (!isHeld(error) || performance.now() - startMs > MAX_WAIT_MS) throw error
    }
    const held = await stat(`${path}.lock`).catch(missingAsNothing)
    const nowMs = performance.now()
    if (held === undefined) continue
    if (held.mtimeMs !== last?.mtimeMs) last = { mtimeMs: held.mtimeMs, seenMs: nowMs }
    else if (nowMs - last.seenMs > STALE_MS) await rmdir(`${path}.lock`).catch(missingAsNothing)
  }
}

const isHeld = (error: unknown): boolean => Object(error).code === 'ELOCKED'
