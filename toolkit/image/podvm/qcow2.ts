/**
 * Reads a plain qcow2 file, the form in which podVMs are published.
 * Source: QEMU, `docs/interop/qcow2.rst`.
 * @module
 */
import { boundedDisk, type Disk, damaged, MAX_DISK_BYTES, unknownLayout } from './disk.ts'

const OFFSET_BITS = 0x00ff_ffff_ffff_fe00n
const COMPRESSED = 1n << 62n
const ALL_ZERO = 1n
const CONVERT = 'Convert it first: qemu-img convert -O raw podvm.qcow2 podvm.raw'

/** @returns The disk in a qcow2 file. Any other file is taken as a raw disk. */
export function openDisk(file: Disk): Disk {
  const header = file.read(0, 104)
  if (header.toString('latin1', 0, 5) === '\xfd7zXZ')
    throw unknownLayout(
      'it is an xz archive',
      'Unpack it, or end a tar archive’s name with .tar.xz.',
    )
  if (header.toString('latin1', 0, 3) === '\x1f\x8b\x08')
    throw unknownLayout(
      'it is a gzip archive',
      'Unpack it, or end a tar archive’s name with .tar.gz.',
    )
  const disk = header.toString('latin1', 0, 4) === 'QFI\xfb' ? openQcow2(file, header) : file
  if (disk.size > MAX_DISK_BYTES) throw unknownLayout('the disk exceeds 16 GiB')
  return disk
}

function openQcow2(file: Disk, header: Buffer): Disk {
  const hasBackingFile = header.readBigUInt64BE(8) !== 0n
  const isEncrypted = header.readUInt32BE(32) !== 0
  const hasIncompatibleFeatures = header.readBigUInt64BE(72) !== 0n
  if (header.readUInt32BE(4) !== 3 || hasBackingFile || isEncrypted || hasIncompatibleFeatures)
    throw unknownLayout('it is not a plain, self-contained qcow2 file of version 3', CONVERT)
  const clusterBits = header.readUInt32BE(20)
  if (clusterBits < 9 || clusterBits > 21) throw damaged('the qcow2 cluster size is invalid')
  const cluster = 2 ** clusterBits
  const perTable = cluster / 8
  const size = Number(header.readBigUInt64BE(24))
  if (header.readUInt32BE(36) * perTable * cluster < size)
    throw damaged('the qcow2 tables do not cover the disk')
  const entry = (table: bigint, index: number): bigint =>
    file.read(Number(table) + 8 * index, 8).readBigUInt64BE()

  /** @returns The cluster's offset in the file, or 0 if it holds only zeros. */
  function locate(index: number): number {
    const table = entry(header.readBigUInt64BE(40), Math.floor(index / perTable)) & OFFSET_BITS
    const found = table === 0n ? 0n : entry(table, index % perTable)
    if (found & COMPRESSED) throw unknownLayout('the qcow2 file is compressed', CONVERT)
    return found & ALL_ZERO ? 0 : Number(found & OFFSET_BITS)
  }

  return boundedDisk('the disk', size, (offset, length) => {
    const bytes = Buffer.alloc(length)
    for (let done = 0; done < length; ) {
      const within = (offset + done) % cluster
      const count = Math.min(cluster - within, length - done)
      const at = locate(Math.floor((offset + done) / cluster))
      if (at !== 0) bytes.set(file.read(at + within, count), done)
      done += count
    }
    return bytes
  })
}
