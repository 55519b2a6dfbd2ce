/**
 * The three partitions of a podVM.
 * Sources: UEFI 2.10, section 5.3; the UAPI group's Discoverable Partitions Specification.
 * @module
 */
import { crc32 } from 'node:zlib'
import { boundedDisk, type Disk, damaged, unknownLayout } from './disk.ts'

const SECTOR = 512
const HEADER_BYTES = 92
const ENTRY_BYTES = 128
const MAX_ENTRIES = 1024
const TYPES = {
  EFI: 'c12a7328f81f11d2ba4b00a0c93ec93b',
  'x86-64 root': '4f68bce3e8cd4db196e7fbcaf984b709',
  'dm-verity': '2c7357edebd246d9aec123d437ec2bf5',
}

/** `uuid` is in hex, without hyphens. */
export type Partition = Disk & { offset: number; uuid: string }
export type Partitions = { esp: Partition; root: Partition; hashes: Partition }

/** @throws EigenxError CONFIG_INVALID */
export function readPartitions(disk: Disk): Partitions {
  if (disk.read(SECTOR, 8).toString('latin1') !== 'EFI PART')
    throw unknownLayout('it has no GUID partition table')
  const { header, table } = readTable(disk, SECTOR)
  const backup = offsetAt(header, 32)
  if (!readTable(disk, backup).table.equals(table)) throw damaged('the two partition tables differ')
  const entries = Array.from({ length: table.length / ENTRY_BYTES }, (_, index) =>
    table.subarray(index * ENTRY_BYTES),
  ).filter((entry) => /[^0]/.test(guidAt(entry, 0)))

  const find = (name: keyof typeof TYPES): Partition => {
    const entry = entries.find((one) => guidAt(one, 0) === TYPES[name])
    if (entry === undefined) throw unknownLayout(`it has no ${name} partition`)
    const offset = offsetAt(entry, 32)
    const size = offsetAt(entry, 40) + SECTOR - offset
    const read: Disk['read'] = (at, length) => disk.read(offset + at, length)
    return { ...boundedDisk(`the ${name} partition`, size, read), offset, uuid: guidAt(entry, 16) }
  }
  const partitions = { esp: find('EFI'), root: find('x86-64 root'), hashes: find('dm-verity') }
  if (entries.length !== 3) throw unknownLayout(`it has ${entries.length} partitions instead of 3`)
  let end = offsetAt(header, 72) + table.length
  for (const { offset, size } of Object.values(partitions).sort((a, b) => a.offset - b.offset)) {
    if (offset < end || size <= 0 || offset + size > backup - table.length)
      throw damaged('partitions overlap, or leave the disk')
    end = offset + size
  }
  return partitions
}

function readTable(disk: Disk, offset: number): { header: Buffer; table: Buffer } {
  const header = disk.read(offset, SECTOR).subarray(0, HEADER_BYTES)
  if (crc32(Buffer.from(header).fill(0, 16, 20)) !== header.readUInt32LE(16))
    throw damaged('the header of a partition table has a wrong checksum')
  const count = header.readUInt32LE(80)
  if (count > MAX_ENTRIES || header.readUInt32LE(84) !== ENTRY_BYTES)
    throw unknownLayout('its partition table has an unusual size')
  const table = disk.read(offsetAt(header, 72), count * ENTRY_BYTES)
  if (crc32(table) !== header.readUInt32LE(88))
    throw damaged('a partition table has a wrong checksum')
  return { header, table }
}

const offsetAt = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at)) * SECTOR

function guidAt(bytes: Buffer, at: number): string {
  const guid = Buffer.from(bytes.subarray(at, at + 16))
  guid.subarray(0, 4).swap32()
  guid.subarray(4, 8).swap16()
  return guid.toString('hex')
}
