/** Where encrypted files are kept, and the backend for a local folder. @module */
import { mkdir, open, readdir, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { missingAsNothing, replacePrivateFile, syncFolder } from '../node/files.ts'

/** It sees only ciphertext. A key is an encrypted name: at most 255 base64url characters. */
export type Backend = {
  read(key: string): Promise<Readable | undefined>
  /** Atomic: the old content stays if `data` fails. */
  write(key: string, data: Readable): Promise<void>
  remove(key: string): Promise<void>
  list(): Promise<readonly string[]>
}

export function folderBackend(path: string): Backend {
  return {
    read: async (key) => (await open(join(path, key)).catch(missingAsNothing))?.createReadStream(),
    write: async (key, data) => {
      await mkdir(path, { recursive: true })
      await replacePrivateFile(join(path, key), data)
    },
    remove: (key) => unlink(join(path, key)).then(() => syncFolder(path), missingAsNothing),
    list: async () => (await readdir(path).catch(missingAsNothing)) ?? [],
  }
}
