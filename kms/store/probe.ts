/**
 * Checks that a file store can still be written. An idle operator writes nothing, so a full or
 * read-only volume would otherwise first show at a reshare, where it ends the process.
 * @module
 */

import { access, constants, rm, statfs, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { errorCode } from '../../sdk/error-code.ts'

/** One SQLite page. */
const PAGE = new Uint8Array(4096)

/** @returns The error code, or the free space of the volume. */
export async function probeStoreFile(
  path: string,
): Promise<{ error: string } | { freeBytes: number | undefined }> {
  const probe = `${path}.probe`
  try {
    // SQLite keeps writing to a deleted file, and the share is gone at the next start.
    await access(path, constants.W_OK)
    await writeFile(probe, PAGE, { mode: 0o600 }).finally(() => rm(probe, { force: true }))
  } catch (error) {
    return { error: errorCode(error) ?? 'INTERNAL' }
  }
  const volume = await statfs(dirname(path)).catch(() => undefined)
  // Some network file systems report no size.
  return { freeBytes: volume?.blocks ? volume.bavail * volume.bsize : undefined }
}
