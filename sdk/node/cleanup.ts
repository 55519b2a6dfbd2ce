/** How a service stops: every closer runs, within a deadline, and the first error is reported. @module */
import { EigenxError } from '../errors.ts'

/** The time that each remaining closer still gets after the deadline. */
const GRACE_MS = 1000

type Closer = () => unknown

/** Closers run in reverse order, even if one fails or hangs. */
export type Cleanup = {
  /** A closer that is added after the run starts at once. */
  add: (closer: Closer) => void
  /** Idempotent. @throws The first failure, or TIMEOUT, after all closers ran. */
  run: () => Promise<void>
  /** Runs the closers because of `error`. @throws That error, whatever the closers throw. */
  fail: (error: unknown) => Promise<never>
  /** Aborted when the cleanup starts, which ends pending waits. */
  signal: AbortSignal
}

/** @param deadlineMs - For all closers together. By default there is none. */
export function createCleanup(deadlineMs?: number): Cleanup {
  const stopping = new AbortController()
  const closers: Closer[] = []
  let running: Promise<void> | undefined

  const run = (): Promise<void> => {
    stopping.abort()
    running ??= closeAll(closers, deadlineMs)
    return running
  }

  return {
    add: (closer) => {
      closers.push(closer)
      if (running === undefined) return
      running = running.finally(() => closeAll(closers, deadlineMs))
      running.catch(() => undefined)
    },
    run,
    fail: async (error) => {
      await run().catch(() => undefined)
      throw error
    },
    signal: stopping.signal,
  }
}

/** Like `try` and `finally`, except that a closer's error never replaces the error of `work`. */
export async function withCleanup<T>(
  deadlineMs: number,
  work: (cleanup: Cleanup) => Promise<T>,
): Promise<T> {
  const cleanup = createCleanup(deadlineMs)
  const result = await work(cleanup).catch(cleanup.fail)
  await cleanup.run()
  return result
}

async function closeAll(closers: Closer[], deadlineMs: number | undefined): Promise<void> {
  const startedAt = performance.now()
  const failures: unknown[] = []

  for (let closer = closers.pop(); closer !== undefined; closer = closers.pop()) {
    try {
      await (deadlineMs === undefined ? closer() : closeInTime(closer, startedAt, deadlineMs))
    } catch (error) {
      failures.push(error)
    }
  }

  if (failures.length > 0) throw failures[0]
}

async function closeInTime(closer: Closer, startedAt: number, deadlineMs: number): Promise<void> {
  const remainingMs = Math.max(GRACE_MS, startedAt + deadlineMs - performance.now())
  let timer: NodeJS.Timeout | undefined
  const expired = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(stopTimedOut(deadlineMs)), remainingMs)
  })

  try {
    await Promise.race([closer(), expired])
  } finally {
    clearTimeout(timer)
  }
}

function stopTimedOut(afterMs: number): EigenxError<'TIMEOUT'> {
  return new EigenxError(
    'TIMEOUT',
    `stopping took longer than ${afterMs} ms`,
    { what: 'stopping', afterMs },
    { stage: 'config', hint: 'Check whether a disk, a database or an RPC provider hangs.' },
  )
}
