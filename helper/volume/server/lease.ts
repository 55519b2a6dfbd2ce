/**
 * Which guest holds the disk, and the record of format 1 that stores it. The record fits into one
 * sector, so it is overwritten atomically, even on a full claim. Pure.
 *
 *   0 "EIGENXH1" | 8 size of the disk | 16 counter | 24 session | 40 generation | 44 public key | 76 SHA-256
 * @module
 */
import { createHash } from 'node:crypto'
import type { Hello, Verdict } from '../network/wire.ts'
import { ServerRefusal } from './refusal.ts'

export const LEASE_FILE = 'eigenx-holder'
export const LEASE_BYTES = 108

const MAGIC = Buffer.from('EIGENXH1')
const FIELDS_END = 76

/** The last hello that was accepted. The counter is 0 before the first, and rises with each. */
export type DiskLease = Omit<Hello, 'purpose'> & { diskBytes: number }

export const noLease = (diskBytes: number): DiskLease => ({
  diskBytes,
  counter: 0,
  session: Buffer.alloc(16),
  generation: 0,
  publicKey: Buffer.alloc(32),
})

export type Standing = {
  /** The disk has a lease and a label. Until then, a mistaken first attempt must not lock it. */
  isOwned: boolean
  /** The lease's guest was heard recently. Only this depends on a clock, and it only delays a newcomer. */
  isLeased: boolean
  /** The lease's counter when the server sent the greeting that this hello signs. */
  greetedAt: number
}

export function decide(lease: DiskLease, hello: Hello, standing: Standing): Verdict {
  const { isOwned, isLeased, greetedAt } = standing
  if (isOwned && !hello.publicKey.equals(lease.publicKey)) return 'wrong-key'
  // The guest's cache belongs to a later state of the disk than this one.
  if (hello.counter > lease.counter) return 'disk-replaced'
  if (lease.counter > 0 && hello.session.equals(lease.session)) return 'ok'
  // Another guest may have written since this one filled its cache.
  if (hello.purpose !== 'take') return 'superseded'
  // A delayed hello could come from a guest that has since had the disk, and lost it.
  if (greetedAt !== lease.counter) return 'in-use'
  return lease.counter > 0 && isLeased ? 'in-use' : 'ok'
}

const checksumOf = (record: Buffer): Buffer =>
  createHash('sha256').update(record.subarray(0, FIELDS_END)).digest()

export function encodeLease(lease: DiskLease): Buffer {
  const record = Buffer.concat([MAGIC], LEASE_BYTES)
  record.writeBigUInt64BE(BigInt(lease.diskBytes), 8)
  record.writeBigUInt64BE(BigInt(lease.counter), 16)
  lease.session.copy(record, 24)
  record.writeUInt32BE(lease.generation, 40)
  lease.publicKey.copy(record, 44)
  checksumOf(record).copy(record, FIELDS_END)
  return record
}

/** @throws ServerRefusal */
export function parseLease(record: Buffer): DiskLease {
  const isOurs = record.length > 7 && record.subarray(0, 7).equals(MAGIC.subarray(0, 7))
  if (isOurs && record[7] !== MAGIC[7])
    throw new ServerRefusal('newer-format', `${LEASE_FILE} has an unknown format`)
  if (!isOurs || !checksumOf(record).equals(record.subarray(FIELDS_END)))
    throw new ServerRefusal('holder-damaged', `${LEASE_FILE} on the claim is damaged`)
  return {
    diskBytes: Number(record.readBigUInt64BE(8)),
    counter: Number(record.readBigUInt64BE(16)),
    session: record.subarray(24, 40),
    generation: record.readUInt32BE(40),
    publicKey: record.subarray(44, FIELDS_END),
  }
}
