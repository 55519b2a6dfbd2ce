/** The certificate store on the pod's volume. The entries are authenticated and hold no secret. @module */
import { createHash } from 'node:crypto'
import { constants } from 'node:fs'
import { open, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { CertificateStore } from '../../sdk/tls.ts'
import { type Log, messageOf } from './log.ts'

const RETRY_MS = 60_000
const MAX_ENTRY_BYTES = 1024 * 1024

/** The host can forge the volume's files, so an entry may be a link, a FIFO or endless. */
async function readEntry(path: string): Promise<string> {
  const file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK)
  return await text(file.createReadStream({ end: MAX_ENTRY_BYTES - 1 }))
}

export function openFolder(folder: string): CertificateStore {
  /** A file name has at most 255 bytes, and a domain 253. */
  const locate = (name: string) => join(folder, createHash('sha256').update(name).digest('hex'))
  return {
    get: (name) =>
      readEntry(locate(name)).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' && error.code !== 'ELOOP') throw error
        return undefined
      }),
    async set(name, value) {
      const draft = `${locate(name)}.new`
      await rm(draft, { force: true })
      await writeFile(draft, value, { flag: 'wx', flush: true })
      await rename(draft, locate(name))
      // A podVM can end at any moment, and a lost certificate costs another order.
      const handle = await open(folder)
      await handle.sync().finally(() => handle.close())
    },
  }
}

/** Keeps entries in memory while the volume is full, and stores them once it has room. Only one pod uses a volume. */
export function bufferFailedWrites(store: CertificateStore, log: Log): CertificateStore {
  const unsaved = new Map<string, string>()
  let queue = Promise.resolve()
  let retry: NodeJS.Timeout | undefined

  async function saveAll(): Promise<void> {
    clearTimeout(retry)
    try {
      for (const [name, value] of unsaved) {
        await store.set(name, value)
        if (unsaved.get(name) === value) unsaved.delete(name)
      }
      if (retry) log('The volume can be written again.')
      retry = undefined
    } catch (error) {
      const risk = 'a restart would lose a new certificate'
      if (!retry) log(`The volume cannot be written, so ${risk}. ${messageOf(error)}`)
      retry = setTimeout(save, RETRY_MS).unref()
    }
  }
  function save(): Promise<void> {
    queue = queue.then(saveAll)
    return queue
  }

  return {
    get: (name) => unsaved.get(name) ?? store.get(name),
    set(name, value) {
      unsaved.set(name, value)
      return save()
    },
  }
}
