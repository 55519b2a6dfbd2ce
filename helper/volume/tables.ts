/**
 * The device-mapper tables and ext4 options of disk format 1. Stored disks depend on the tables, so
 * they never change. Sources: Linux `Documentation/admin-guide/device-mapper/dm-{crypt,integrity}.rst`.
 * @module
 */
import { bytesToHex } from '../../sdk/bytes.ts'
import { BLOCK_BYTES, FLEX_GROUPS, GROUP_BLOCKS } from './ext4.ts'
import { MIB, SECTOR_BYTES } from './label.ts'

export const MIN_DISK_MIB = 16
/** The smallest mapping: one block. */
export const PROBE_SECTORS = 8

/** Inode tables and the journal must be written whole, so their sizes bound the time to format. */
const MAX_INODES = 1_000_000
const MAX_JOURNAL_MIB = 64
const MIN_JOURNAL_MIB = 4
const BYTES_PER_INODE = 16_384
/** The kernel grows a mounted file system only without sparse_super2. */
const FEATURES = 'meta_bg,^resize_inode,^sparse_super2,sparse_super,flex_bg,metadata_csum,64bit'

export function integrityTable(disk: string, sectors: number): string {
  return `0 ${sectors} integrity ${disk} 2048 48 J 2 block_size:4096 fix_padding\n`
}

/** Contains the key: pass it on standard input only. */
export function cryptTable(lower: string, sectors: number, dataKey: Uint8Array): string {
  const cipher = 'capi:authenc(hmac(sha256),xts(aes))-random'
  return `0 ${sectors} crypt ${cipher} ${bytesToHex(dataKey)} 0 ${lower} 0 2 integrity:48:aead sector_size:4096\n`
}

/** @param status - From `dmsetup status`: start, length, target, mismatches, capacity, and more. */
export function parseCapacity(status: string): number | undefined {
  const [, sectors] = /^0 \d+ integrity \d+ (\d{1,15})\s/.exec(status) ?? []
  return sectors === undefined ? undefined : Number(sectors) - (Number(sectors) % PROBE_SECTORS)
}

/** A sector that was never written cannot be read, so nothing may be initialized lazily. */
export function mke2fsArguments(device: string, sectors: number): string[] {
  const bytes = sectors * SECTOR_BYTES
  const inodes = Math.min(MAX_INODES, Math.ceil(bytes / BYTES_PER_INODE))
  const journalMiB = Math.floor(bytes / MIB / 32)
  return [
    ...`-q -F -t ext4 -b ${BLOCK_BYTES} -g ${GROUP_BLOCKS} -G ${FLEX_GROUPS} -I 256 -m 0`.split(
      ' ',
    ),
    '-O',
    FEATURES,
    '-E',
    'nodiscard,lazy_itable_init=0,lazy_journal_init=0',
    '-N',
    `${inodes}`,
    '-J',
    `size=${Math.min(MAX_JOURNAL_MIB, Math.max(MIN_JOURNAL_MIB, journalMiB))}`,
    device,
  ]
}
