/**
 * The I/O of the toolkit's commands: files, output lines and Ctrl-C. `cli/main.ts` provides the
 * real implementation.
 * @module
 */
import { getSystemErrorMap } from 'node:util'
import type { ImageReference } from '../policy/image.ts'
import type { ImageConfig } from '../policy/prepare/container.ts'
import { isEigenxError } from '../sdk/errors.ts'
import type { ReadLimit } from '../sdk/node/files.ts'
import { decodeText } from '../sdk/node/text.ts'

export type RegistryImage = {
  /** What the reference resolves to now: `sha256:<hex>`. */
  digest: string
  config: ImageConfig
}

export type Io = {
  /** Results: what a script reads. */
  out: (text: string) => void
  /** Talk and refusals: what a person reads. */
  err: (text: string) => void
  /** @throws EigenxError INPUT_TOO_LARGE above the limit, and whatever the file system says. */
  readFile: (path: string, limit: ReadLimit) => Promise<Uint8Array>
  /** Names in a folder; `undefined` for what is no folder. */
  listFolder: (path: string) => Promise<readonly string[] | undefined>
  readStdin: (limit: ReadLimit) => Promise<Uint8Array>
  /** Whole or not at all, readable by nobody else. */
  writeFile: (path: string, content: string | Uint8Array) => Promise<void>
  /** Changes a file that exists, whole or not at all. Its permissions stay. */
  rewriteFile: (path: string, content: string) => Promise<void>
  /** With its parents; one that is there is fine. */
  makeFolder: (path: string) => Promise<void>
  /** Runs `work` while no other command holds the lock for `path`. */
  withLock: <T>(path: string, work: () => Promise<T>) => Promise<T>
  /** What a registry says about an image: `readImage` in release/registry/image.ts. */
  readImage: (
    reference: ImageReference,
    options?: { layers: boolean },
  ) => Promise<RegistryImage | undefined>
  /** Whether `out` is a terminal that wants colours. */
  color: boolean
  now: () => Date
  /** Resolves at the first SIGINT, SIGTERM or SIGHUP. */
  interrupted: () => Promise<void>
}

export type { ExitCode } from '../sdk/node/command-line.ts'

/** The command line does not say what to do. Prints as it is, exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/**
 * A file named on the command line; `-` is standard input.
 * @param limit - By what it is: never below what its parser takes, so that a wrong or endless file
 *   fills no memory and nothing else is lost.
 * @throws UsageError
 */
export async function readInput(io: Io, path: string, limit: ReadLimit): Promise<Uint8Array> {
  const name = path === '-' ? 'standard input' : path
  try {
    return path === '-' ? await io.readStdin(limit) : await io.readFile(path, limit)
  } catch (cause) {
    throw new UsageError(
      isEigenxError(cause, 'INPUT_TOO_LARGE')
        ? `${name}: too large for ${limit.field}, which has at most ${limit.maxBytes} bytes`
        : `cannot read ${name}: ${systemReason(cause)}`,
    )
  }
}

/**
 * @returns The names in a folder of the command line; `undefined` where the path is a file.
 * @throws UsageError
 */
export async function listInput(io: Io, path: string): Promise<readonly string[] | undefined> {
  try {
    return await io.listFolder(path)
  } catch (cause) {
    throw new UsageError(`cannot read ${path}: ${systemReason(cause)}`)
  }
}

/** @throws UsageError */
export async function readTextInput(io: Io, path: string, limit: ReadLimit): Promise<string> {
  return decodeText(await readInput(io, path, limit), path === '-' ? 'standard input' : path)
}

/** A file that may be missing. @throws UsageError */
export async function readIfThere(
  io: Io,
  path: string,
  limit: ReadLimit,
  decode = decodeText,
): Promise<string | undefined> {
  try {
    return decode(await io.readFile(path, limit), path)
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return undefined
    // Any other reason is said as for every file of the command line.
    return await readTextInput(io, path, limit)
  }
}

/** A file named on the command line, of mode 600 even where one was there. */
export async function writeOutput(
  io: Io,
  path: string,
  content: string | Uint8Array,
): Promise<void> {
  await io.writeFile(path, content).catch(cannotWrite(path))
}

/** A file of the user's that holds no secret, such as a configuration. @throws UsageError */
export async function rewriteInput(io: Io, path: string, content: string): Promise<void> {
  await io.rewriteFile(path, content).catch(cannotWrite(path))
}

const cannotWrite =
  (path: string) =>
  (cause: unknown): never => {
    throw new UsageError(`cannot write ${path}: ${systemReason(cause)}`)
  }

export async function makeOutputFolder(io: Io, path: string): Promise<void> {
  try {
    await io.makeFolder(path)
  } catch (cause) {
    throw new UsageError(`cannot make the folder ${path}: ${systemReason(cause)}`)
  }
}

/** In the words of the system. */
export function systemReason(cause: unknown): string {
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined
  const known = [...getSystemErrorMap().values()].find(([name]) => name === code)
  return known?.[1] ?? 'unknown reason'
}
