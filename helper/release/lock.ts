/** Mutual exclusion between commands that write the same files. @module */
import lockfile from 'proper-lockfile'
import { systemReason, UsageError } from './io.ts'

/** The lock of a killed command expires after this long. */
const STALE_MS = 30_000
/** At least a minute in all. */
const RETRIES = { retries: 600, factor: 1, minTimeout: 100, randomize: true }

/** Holds the directory `PATH.lock` during `work`. @throws UsageError */
export async function withLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  let isLost = false
  const onCompromised = (): void => {
    isLost = true
  }
  const options = { realpath: false, stale: STALE_MS, onCompromised }
  const isHeld = (error: unknown): boolean => Object(error).code === 'ELOCKED'
  // The library would retry on every error, also on a read-only folder.
  const unlock = await lockfile
    .lock(path, options)
    .catch((error: unknown) =>
      isHeld(error) ? lockfile.lock(path, { ...options, retries: RETRIES }) : Promise.reject(error),
    )
    .catch((error: unknown) => {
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
