/** Reads and writes the lock file of an app that follows a Compose file. @module */
import { basename, dirname, join } from 'node:path'
import { formatLock, type Lock, MAX_LOCK_BYTES, parseLock } from '../../compose/lock.ts'
import { type Io, readIfThere, rewriteText, UsageError, writeOutput } from '../../io.ts'

export const LOCK_FILE = 'eigenx.lock.json'
const LIMIT = { field: 'a lock file', maxBytes: MAX_LOCK_BYTES }

/** `parseLock` names every fault, so that each gets the same remedy. */
const decode = (bytes: Uint8Array): string =>
  new TextDecoder().decode(bytes).replaceAll('\r\n', '\n')

/** @param config - The path of the app's eigenx.toml. A file of another name is another app's. */
const readLockText = async (io: Io, config: string): Promise<string | undefined> =>
  basename(config) === 'eigenx.toml'
    ? readIfThere(io, join(dirname(config), LOCK_FILE), LIMIT, decode)
    : undefined

export const hasAppLock = async (io: Io, config: string): Promise<boolean> =>
  (await readLockText(io, config)) !== undefined

/** @throws UsageError */
export async function readAppLock(io: Io, config: string): Promise<Lock | undefined> {
  const path = join(dirname(config), LOCK_FILE)
  const text = await readLockText(io, config)
  const lock = text === undefined ? undefined : parseLock(text)
  if (typeof lock !== 'string') return lock
  throw new UsageError(
    `${path} ${lock}, so nothing was changed. Restore the file from git; after a merge, take either branch’s lock file, and keep the merged pod.yaml. If you have no copy, delete the file. Then run "eigenx-tee init --compose FILE" again.`,
  )
}

export async function writeComposeLock(io: Io, folder: string, lock: Lock): Promise<void> {
  const [path, text] = [join(folder, LOCK_FILE), formatLock(lock)]
  if (Buffer.byteLength(text) > MAX_LOCK_BYTES)
    throw new UsageError(
      `${path} would exceed ${MAX_LOCK_BYTES} bytes: put large files into an image`,
    )
  const before = await readIfThere(io, path, LIMIT, decode)
  if (before !== text) await (before === undefined ? writeOutput : rewriteText)(io, path, text)
}

/** The variables of `.env` whose values are public on purpose, such as an image's tag. */
export async function readPublicNames(io: Io, config: string): Promise<string[]> {
  const lock = await readAppLock(io, config)
  return lock ? [...lock.dotenv.public, ...lock.dotenv.defaults] : []
}
