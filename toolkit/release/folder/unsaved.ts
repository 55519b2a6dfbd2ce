/** Holds a command's writes in memory: later steps read what earlier ones wrote, and the disk stays as it is. @module */
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Io, makeOutputFolder, rewriteInput, UsageError, writeOutput } from '../../io.ts'

export type UnsavedIo = Io & {
  /** Writes the files in order, and each later one at once. @throws UsageError */
  save: () => Promise<void>
}

export function withUnsavedFiles(io: Io): UnsavedIo {
  const files = new Map<string, { bytes: Uint8Array; write: () => Promise<void> }>()
  /** By path, whether the file is still as this command first read it. */
  const checks = new Map<string, () => Promise<boolean>>()
  const [folders, locks] = [new Set<string>(), new Map<string, string>()]
  /** These may not be on the disk yet, where only an existing file can be rewritten. */
  const written = new Set<string>()
  let isSaved = false

  const hold = async (path: string, content: string | Uint8Array, write: () => Promise<void>) =>
    void files.set(resolve(path), { bytes: Buffer.from(content), write })

  async function writeAll(): Promise<void> {
    for (const path of files.keys())
      if ((await checks.get(path)?.()) === false)
        throw new UsageError(`${path} has changed meanwhile: nothing was sent, so run this again`)
    for (const { write } of files.values()) await write()
    files.clear()
    isSaved = true
  }

  return {
    ...io,
    readFile: async (path, limit) => {
      const read = () => io.readFile(path, limit).catch(() => undefined)
      const held = files.get(resolve(path))
      if (held) return held.bytes
      const reading = io.readFile(path, limit)
      const first = await reading.catch(() => undefined)
      if (!checks.has(resolve(path)))
        checks.set(resolve(path), async () => isDeepStrictEqual(await read(), first))
      return reading
    },
    writeFile: (path, content) => {
      if (isSaved) return io.writeFile(path, content)
      written.add(resolve(path))
      return hold(path, content, () => writeOutput(io, path, content))
    },
    rewriteFile: (path, content) => {
      if (isSaved) return io.rewriteFile(path, content)
      const write = written.has(resolve(path)) ? writeOutput : rewriteInput
      return hold(path, content, () => write(io, path, content))
    },
    makeFolder: async (path) => (isSaved ? io.makeFolder(path) : void folders.add(path)),
    withLock: (path, work) => {
      if (isSaved) return io.withLock(path, work)
      locks.set(resolve(path), path)
      return work()
    },
    save: async () => {
      for (const path of folders) await makeOutputFolder(io, path)
      // In the order in which the command took them, as other commands do.
      await [...locks.values()].reduceRight<() => Promise<void>>(
        (work, path) => () => io.withLock(path, work),
        writeAll,
      )()
    },
  }
}
