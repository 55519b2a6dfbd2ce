/** The files of a dry run: later steps read what earlier ones wrote, and the disk stays as it is. @module */
import { resolve } from 'node:path'
import type { Io } from '../../io.ts'

export function withUnsavedFiles(io: Io): Io {
  const files = new Map<string, Uint8Array>()
  const write: Io['writeFile'] = async (path, content) =>
    void files.set(resolve(path), Buffer.from(content))
  return {
    ...io,
    readFile: async (path, limit) => files.get(resolve(path)) ?? io.readFile(path, limit),
    writeFile: write,
    rewriteFile: write,
    makeFolder: async () => {},
    withLock: (_, work) => work(),
  }
}
