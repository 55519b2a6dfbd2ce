/**
 * The kernel's configfs-tsm interface, /sys/kernel/config/tsm/report. Each folder in it is one
 * request, and the files of that folder are the fields of the request.
 *
 * A blob takes effect when its file is closed, and Node does not report the kernel's result of the
 * close. So the writer has to compare `generation` afterwards. Source: Linux,
 * Documentation/ABI/testing/configfs-tsm-report.
 * @module
 */

import { randomUUID } from 'node:crypto'
import { constants } from 'node:fs'
import { mkdir, open, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { errorCode } from '../../sdk/error-code.ts'
import { readFileBounded } from '../../sdk/node/files.ts'

export const TSM_FOLDER = '/sys/kernel/config/tsm/report'

/** One request, in a folder with a random name. */
export type TsmEntry = {
  /**
   * @returns `undefined` where this kind of hardware has no such field.
   * @throws EigenxError INPUT_TOO_LARGE; Error of the file system
   */
  read: (field: string, maxBytes: number) => Promise<Uint8Array | undefined>
  /** @throws Error of the file system, ENOENT where there is no such field */
  write: (field: string, value: Uint8Array) => Promise<void>
  remove: () => Promise<void>
}

/** The kernel interface that the evidence source uses. */
export type TsmReports = { create: () => Promise<TsmEntry> }

/** @param disk - Replaced in tests, because an ordinary folder does not create its own fields. */
export function createTsmFolder(base = TSM_FOLDER, disk = { mkdir, rmdir }): TsmReports {
  return {
    create: async () => {
      const folder = join(base, `eigenx-${randomUUID()}`)
      await disk.mkdir(folder)
      return {
        read: async (field, maxBytes) => {
          try {
            return await readFileBounded(join(folder, field), { field, maxBytes })
          } catch (error) {
            if (errorCode(error) === 'ENOENT') return undefined
            throw error
          }
        },
        write: async (field, value) => {
          // Neither creates the file nor opens it for reading: the kernel refuses both.
          const file = await open(join(folder, field), constants.O_WRONLY)
          try {
            await file.write(value)
          } finally {
            await file.close()
          }
        },
        remove: () => disk.rmdir(folder),
      }
    },
  }
}
