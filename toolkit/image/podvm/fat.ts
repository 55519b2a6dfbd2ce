/**
 * Reads the boot file from an EFI partition, and writes a new partition with that file alone.
 * Source: Microsoft, "FAT: General Overview of On-Disk Format", version 1.03.
 * @module
 */
import { type Disk, damaged, MIB, roundUp, totalLength, unknownLayout } from './disk.ts'

export const MAX_UKI_BYTES = 256 * 1024 * 1024
const MAX_FOLDER_BYTES = 2 * MIB
const BOOT_FILE = 'EFI/BOOT/BOOTX64.EFI'
const [EFI, BOOT, FILE] = ['EFI        ', 'BOOT       ', 'BOOTX64 EFI']
const ENTRY_BYTES = 32
const ATTRIBUTE = { label: 0x08, folder: 0x10, file: 0x20 }
const MIN_CLUSTERS = { fat16: 4085, fat32: 65_525 }
const END_OF_CHAIN = 0x0fff_ffff
const SECTOR = 512
const RESERVED_SECTORS = 32

/** @throws EigenxError CONFIG_INVALID */
export function readBootFile(esp: Disk): Buffer {
  const { root, readChain } = openVolume(esp)
  const efi = readChain(findEntry(root, EFI), MAX_FOLDER_BYTES)
  const entry = findEntry(readChain(findEntry(efi, BOOT), MAX_FOLDER_BYTES), FILE)
  if (entry.size > MAX_UKI_BYTES) throw unknownLayout(`${BOOT_FILE} exceeds 256 MiB`)
  const bytes = readChain(entry, entry.size)
  if (bytes.length < entry.size) throw damaged(`${BOOT_FILE} ends too early`)
  return bytes.subarray(0, entry.size)
}

type Entry = { first: number; size: number }
type Volume = { root: Buffer; readChain: (entry: Entry, maxBytes: number) => Buffer }

function openVolume(esp: Disk): Volume {
  const boot = esp.read(0, SECTOR)
  const sector = boot.readUInt16LE(11)
  const cluster = sector * boot.readUInt8(13)
  if (boot.readUInt16LE(510) !== 0xaa55 || ![512, 1024, 2048, 4096].includes(sector) || !cluster)
    throw damaged('the EFI partition has no FAT file system')
  const isFat32 = boot.readUInt16LE(22) === 0
  const table = sector * boot.readUInt16LE(14)
  const tableBytes = sector * (isFat32 ? boot.readUInt32LE(36) : boot.readUInt16LE(22))
  const rootAt = table + tableBytes * boot.readUInt8(16)
  const data = rootAt + roundUp(boot.readUInt16LE(17) * ENTRY_BYTES, sector)
  const clusters = (sector * (boot.readUInt16LE(19) || boot.readUInt32LE(32)) - data) / cluster
  if (!isFat32 && clusters < MIN_CLUSTERS.fat16)
    throw unknownLayout('its EFI partition is neither FAT16 nor FAT32')
  const [width, mask] = isFat32 ? [4, END_OF_CHAIN] : [2, 0xffff]

  const readChain: Volume['readChain'] = ({ first }, maxBytes) => {
    const chain = new Set<number>()
    for (let at = first & mask; at < mask - 7; ) {
      if (at < 2 || at - 2 >= clusters || chain.has(at) || chain.size * cluster >= maxBytes)
        throw damaged('the EFI partition has a broken cluster chain')
      chain.add(at)
      at = esp.read(table + at * width, width).readUIntLE(0, width) & mask
    }
    const bytes = Buffer.alloc(chain.size * cluster)
    for (const [index, at] of [...chain].entries())
      bytes.set(esp.read(data + (at - 2) * cluster, cluster), index * cluster)
    return bytes
  }
  const root = isFat32
    ? readChain({ first: boot.readUInt32LE(44), size: 0 }, MAX_FOLDER_BYTES)
    : esp.read(rootAt, data - rootAt)
  return { root, readChain }
}

function findEntry(folder: Buffer, name: string): Entry {
  for (let at = 0; folder[at]; at += ENTRY_BYTES) {
    const isLabelOrLongName = (folder.readUInt8(at + 11) & ATTRIBUTE.label) !== 0
    if (isLabelOrLongName || folder.toString('latin1', at, at + 11) !== name) continue
    const first = folder.readUInt16LE(at + 20) * 0x1_0000 + folder.readUInt16LE(at + 26)
    return { first, size: folder.readUInt32LE(at + 28) }
  }
  throw unknownLayout(`its EFI partition has no ${BOOT_FILE}`)
}

/**
 * A FAT32 file system without times or a serial number. The base's other files are left out, because
 * systemd-stub would load add-ons, credentials and system extensions from them.
 * @param size - Of the partition, in bytes.
 * @returns The partition's first bytes. The rest is zero.
 * @throws EigenxError CONFIG_INVALID if the file does not fit
 */
export function encodeEsp(size: number, file: readonly Uint8Array[]): Uint8Array[] {
  const cluster = size >= 260 * MIB ? 8 * SECTOR : SECTOR
  const table = Buffer.alloc(roundUp(4 * (size / cluster + 2), cluster))
  const clusters = Math.floor((size - RESERVED_SECTORS * SECTOR - 2 * table.length) / cluster)
  const fileBytes = totalLength(file)
  // Clusters 2 to 4 are the folders.
  const [first, last] = [5, 4 + Math.ceil(fileBytes / cluster)]
  if (clusters < Math.max(MIN_CLUSTERS.fat32, last - 1))
    throw unknownLayout(
      `its EFI partition of ${Math.floor(size / MIB)} MiB is too small for FAT32 and a boot file of ${Math.ceil(fileBytes / MIB)} MiB`,
    )
  for (let at = 0; at <= last; at++)
    table.writeUInt32LE(at < first || at === last ? END_OF_CHAIN : at + 1, 4 * at)
  table[0] = 0xf8

  const reserved = Buffer.alloc(RESERVED_SECTORS * SECTOR)
  reserved.write('\xeb\x58\x90MSWIN4.1', 'latin1')
  reserved.write('NO NAME    FAT32   ', 71)
  const fields: Record<string, [offset: number, bytes: number, value: number]> = {
    BytsPerSec: [11, 2, SECTOR],
    SecPerClus: [13, 1, cluster / SECTOR],
    RsvdSecCnt: [14, 2, RESERVED_SECTORS],
    NumFATs: [16, 1, 2],
    Media: [21, 1, 0xf8],
    SecPerTrk: [24, 2, 32],
    NumHeads: [26, 2, 64],
    TotSec32: [32, 4, size / SECTOR],
    FATSz32: [36, 4, table.length / SECTOR],
    RootClus: [44, 4, 2],
    FSInfo: [48, 2, 1],
    BkBootSec: [50, 2, 6],
    DrvNum: [64, 1, 0x80],
    BootSig: [66, 1, 0x29],
    Signature: [510, 2, 0xaa55],
    LeadSig: [SECTOR, 4, 0x4161_5252],
    StrucSig: [SECTOR + 484, 4, 0x6141_7272],
    FreeCount: [SECTOR + 488, 4, clusters - (last - 1)],
    NxtFree: [SECTOR + 492, 4, last],
    TrailSig: [SECTOR + 508, 4, 0xaa55_0000],
  }
  for (const [at, bytes, value] of Object.values(fields)) reserved.writeUIntLE(value, at, bytes)
  reserved.copy(reserved, 6 * SECTOR, 0, 2 * SECTOR)

  const folders = [
    [encodeEntry(EFI, 3)],
    [encodeEntry('.', 3), encodeEntry('..', 0), encodeEntry(BOOT, 4)],
    [encodeEntry('.', 4), encodeEntry('..', 3), encodeEntry(FILE, first, fileBytes)],
  ].map((entries) => Buffer.concat(entries, cluster))
  return [reserved, table, table, ...folders, ...file]
}

/** @param size - Absent for a folder. */
function encodeEntry(name: string, first: number, size?: number): Buffer {
  const entry = Buffer.alloc(ENTRY_BYTES)
  entry.write(name.padEnd(11))
  entry[11] = size === undefined ? ATTRIBUTE.folder : ATTRIBUTE.file
  entry.writeUInt16LE(0x21, 24) // 1 January 1980
  entry.writeUInt16LE(first, 26)
  entry.writeUInt32LE(size ?? 0, 28)
  return entry
}
