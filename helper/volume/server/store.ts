/** The two files of a prepared claim. A write to either is durable when it resolves. @module */
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { type DiskLease, encodeLease, LEASE_BYTES, LEASE_FILE, parseLease } from './lease.ts'
import { ServerRefusal } from './refusal.ts'

export const DISK_FILE = 'eigenx-disk'

/** A guest resumes after this node has crashed, so an acknowledged write must not be in a cache. */
const DURABLE = constants.O_RDWR | constants.O_DSYNC
/** Where volume format 1 has the two copies of its label. */
const LABEL_OFFSETS = [0, 512 * 1024]

/** The part of a `FileHandle` that the store uses. */
export type StoredFile = {
  read(into: Buffer, from: 0, length: number, at: number): Promise<{ bytesRead: number }>
  write(bytes: Buffer, from: 0, length: number, at: number): Promise<{ bytesWritten: number }>
  stat(): Promise<{ size: number }>
  sync(): Promise<void>
}

export type Store = {
  lease(): DiskLease
  /** Changes are applied in turn, so a hello cannot undo a growth. After a failure, all fail. */
  setLease(change: Partial<DiskLease>): Promise<void>
  isLabelled(): Promise<boolean>
  read(into: Buffer, at: number): Promise<void>
  write(bytes: Buffer, at: number): Promise<void>
}

/** @throws ServerRefusal */
export async function openStore(
  folder: string,
  openFile: (path: string, flags: number) => Promise<StoredFile> = open,
): Promise<Store> {
  const disk = await openFile(join(folder, DISK_FILE), DURABLE)
  const record = await openFile(join(folder, LEASE_FILE), DURABLE)
  // A killed server may have left a write in the cache, which a guest must not read and then lose.
  await Promise.all([disk.sync(), record.sync()])
  const stored = Buffer.alloc(LEASE_BYTES)
  await record.read(stored, 0, stored.length, 0)
  let lease = parseLease(stored)
  const { size } = await disk.stat()
  // A longer file is an interrupted growth.
  if (size < lease.diskBytes)
    throw new ServerRefusal(
      'disk-resized',
      `${DISK_FILE} has ${size} bytes, but had ${lease.diskBytes}`,
    )
  let written = Promise.resolve()
  return {
    lease: () => lease,
    setLease(change) {
      written = written.then(async () => {
        const next = { ...lease, ...change }
        await write(record, encodeLease(next), 0)
        lease = next
      })
      return written
    },
    async isLabelled() {
      const start = Buffer.alloc(8)
      for (const at of LABEL_OFFSETS) {
        await read(disk, start, at)
        if (start.some((byte) => byte !== 0)) return true
      }
      return false
    },
    read: (into, at) => read(disk, into, at),
    write: (bytes, at) => write(disk, bytes, at),
  }
}

async function read(file: StoredFile, into: Buffer, at: number): Promise<void> {
  const { bytesRead } = await file.read(into, 0, into.length, at)
  if (bytesRead !== into.length) throw new Error('a read from the claim was cut short')
}

async function write(file: StoredFile, bytes: Buffer, at: number): Promise<void> {
  const { bytesWritten } = await file.write(bytes, 0, bytes.length, at)
  if (bytesWritten !== bytes.length) throw new Error('a write to the claim was cut short')
}
