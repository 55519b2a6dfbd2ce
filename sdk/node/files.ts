/** File I/O with size limits, private modes and atomic replacement. @module */

import { randomUUID } from 'node:crypto'
import { constants, createReadStream } from 'node:fs'
import { type FileHandle, open, realpath, rename, stat, unlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createByteCollector } from '../byte-collector.ts'
import { errorCode } from '../error-code.ts'
import { inputTooLarge } from '../errors.ts'
import { decodeText } from './text.ts'

export type ReadLimit = {
  /** The input's name in errors. */
  field: string
  maxBytes: number
  /** @default that the field is larger than so many bytes */
  message?: string
}

/**
 * At most one byte more than allowed is read, whatever the file says about its size: it may be a
 * device or grow meanwhile.
 * @throws EigenxError INPUT_TOO_LARGE; Error of the file system or of the signal
 */
export function readFileBounded(
  path: string,
  limit: ReadLimit,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const upToLast = { end: limit.maxBytes, ...(signal === undefined ? {} : { signal }) }
  return collectBounded(createReadStream(path, upToLast), limit)
}

/** @throws as `readFileBounded` and `decodeText` */
export async function readTextFileBounded(path: string, limit: ReadLimit): Promise<string> {
  return decodeText(await readFileBounded(path, limit), path)
}

/** A stream to its end, or to its first byte too many. @throws EigenxError INPUT_TOO_LARGE */
export async function collectBounded(
  stream: AsyncIterable<Uint8Array>,
  limit: ReadLimit,
): Promise<Uint8Array> {
  const content = createByteCollector()
  let size = 0
  for await (const chunk of stream) {
    size += chunk.length
    if (size > limit.maxBytes)
      throw inputTooLarge('request', limit.field, limit.maxBytes, limit.message)
    content.append(chunk)
  }
  return content.bytes()
}

type FileContent = string | Uint8Array | AsyncIterable<Uint8Array>
type Owner = { uid: number; gid: number }

/**
 * Replaces a path with a file of mode 600, by writing a temporary file and renaming it. So no
 * reader sees a partial file, a symlink is replaced rather than followed, and earlier permissions
 * do not carry over.
 * @throws Error of the file system
 */
export function replacePrivateFile(path: string, content: FileContent): Promise<void> {
  return replaceFile(path, content, 0o600)
}

/** As `replacePrivateFile`, for what others may read. @throws Error of the file system */
export async function replaceFile(
  path: string,
  content: FileContent,
  mode: number,
  owner?: Owner,
): Promise<void> {
  const temporary = join(dirname(path), `.${randomUUID()}.tmp`)
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW
  const file = await open(temporary, flags, mode)
  try {
    if (owner !== undefined) await handOver(file, owner)
    // Set the mode explicitly, since the umask may have removed bits.
    await file.chmod(mode)
    await writeFile(file, content)
    await file.sync()
    await file.close()
    await rename(temporary, path)
  } catch (error) {
    await file.close().catch(() => undefined)
    await unlink(temporary).catch(() => undefined)
    throw error
  }
  await syncFolder(dirname(path))
}

/** Only root may give a file away; others may still set a group that they belong to. */
async function handOver(file: FileHandle, { uid, gid }: Owner): Promise<void> {
  await file
    .chown(uid, gid)
    .catch(() => file.chown(-1, gid))
    .catch(() => undefined)
}

/**
 * Atomically changes a file that exists. It follows links, and keeps the mode and, as far as the
 * process may, the owner and group.
 * @throws Error of the file system
 */
export async function rewriteFile(path: string, content: string): Promise<void> {
  const found = await stat(path)
  if (found.isFile()) await replaceFile(await realpath(path), content, found.mode & 0o777, found)
  else await writeFile(path, content)
}

/** Makes a rename or removal in `path` survive a power loss. @throws Error of the file system */
export async function syncFolder(path: string): Promise<void> {
  try {
    const folder = await open(path, 'r')
    await folder.sync().finally(() => folder.close())
  } catch (error) {
    // Windows, write-only folders and some network file systems cannot sync a folder.
    const unsupported = ['EACCES', 'EINVAL', 'EISDIR', 'ENOTSUP', 'EPERM']
    if (!unsupported.includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}

/**
 * For a path that a person named: as `replacePrivateFile`, at the end of its links; a device or a
 * pipe, such as /dev/stdout, is written to as it is.
 * @throws Error of the file system
 */
export async function writePrivateFile(path: string, content: string | Uint8Array): Promise<void> {
  const found = await stat(path).catch(missingAsNothing)
  if (found === undefined) await replacePrivateFile(path, content)
  else if (found.isFile()) await replacePrivateFile(await realpath(path), content)
  else await writeFile(path, content)
}

/** For `catch`: there is no such file. */
export function missingAsNothing(error: unknown): undefined {
  if (errorCode(error) !== 'ENOENT') throw error
}
