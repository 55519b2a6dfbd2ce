/** Small podVM images that are well-formed but do not boot. `podvm.long.test.ts` uses the real tools. @module */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { MIB, roundUp } from '../../../toolkit/image/podvm/disk.ts'
import { encodeEsp } from '../../../toolkit/image/podvm/fat.ts'

export type Sections = Record<string, string | Buffer | undefined>

const sha256 = (bytes: Buffer): Buffer => createHash('sha256').update(bytes).digest()

/** Two blocks of 512 bytes, and their hash tree without a salt. */
export const ROOT = Buffer.alloc(1024, 'root')
const LEAVES = Buffer.concat([sha256(ROOT.subarray(0, 512)), sha256(ROOT.subarray(512))], 512)
export const ROOT_HASH = sha256(LEAVES).toString('hex')
export const HASHES = Buffer.concat([Buffer.alloc(512), LEAVES])
HASHES.write('verity\0\0\x01\0\0\0\x01')
HASHES.write('sha256', 32)
HASHES.write('000200000002000002', 64, 'hex')

export function makeUki(changes: Sections = {}): Buffer {
  const all: Sections = {
    '.text': 'code',
    '.sdmagic': '#### LoaderInfo: systemd-stub 259 ####',
    '.osrel': 'VARIANT_ID="production"\n',
    '.cmdline': `roothash=${ROOT_HASH} console=ttyS0\0`,
    '.uname': '7.0.0-1-generic',
    '.initrd': 'initrd',
    '.linux': 'kernel',
    ...changes,
  }
  const sections = Object.entries(all).filter(([, content]) => content !== undefined)
  let file = Buffer.alloc(1024)
  file.write('MZ')
  file.write('\x40\0\0\0PE\0\0\x64\x86', 0x3c, 'latin1')
  file[0x46] = sections.length
  file[0x54] = 240
  for (const [at, value] of Object.entries({ 0: 0x20b, 32: 4096, 36: 512, 60: 1024 }))
    file.writeUInt32LE(value, 0x58 + Number(at))
  for (const [index, [name, content = '']] of sections.entries()) {
    const [at, stored] = [0x58 + 240 + 40 * index, roundUp(content.length, 512)]
    file.write(name, at)
    for (const [field, value] of [
      content.length,
      4096 * (index + 1),
      stored,
      file.length,
    ].entries())
      file.writeUInt32LE(value, at + 8 + 4 * field)
    file = Buffer.concat([file, Buffer.from(content)], file.length + stored)
  }
  return file
}

export const makeEsp = (uki: Buffer): Buffer => Buffer.concat(encodeEsp(33 * MIB, [uki]), 33 * MIB)

/** Of the root, its hashes, the EFI partition and swap, as they are stored. */
const TYPES = [
  'e3bc684fcde8b14d96e7fbcaf984b709',
  'ed57732cd2ebd946aec123d437ec2bf5',
  '28732ac11ff8d211ba4b00a0c93ec93b',
  '6dfd5706aba4c44384e50933c84b4f4f',
]
export const OFFSET = { table: 1024, root: 1536, hashes: 2560, esp: 3584 }

/** @param more - The EFI partition, and perhaps a swap partition. */
export function makeDisk(...more: Buffer[]): Buffer {
  const partitions = [ROOT, HASHES, ...more]
  const table = Buffer.alloc(512)
  let sector = 3
  for (const [index, { length }] of partitions.entries()) {
    const entry = table.subarray(128 * index)
    entry.write(`${TYPES[index]}${ROOT_HASH.slice(32 * index, 32 * index + 32)}`, 'hex')
    entry.subarray(16, 20).swap32()
    entry.subarray(20, 24).swap16()
    entry.writeUInt32LE(sector, 32)
    sector += length / 512
    entry.writeUInt32LE(sector - 1, 40)
  }
  const header = (other: number, tableAt: number): Buffer => {
    const bytes = Buffer.concat([Buffer.from('EFI PART')], 512)
    for (const [at, value] of Object.entries({
      32: other,
      72: tableAt,
      80: 4,
      84: 128,
      88: crc32(table),
    }))
      bytes.writeUInt32LE(value, Number(at))
    bytes.writeUInt32LE(crc32(bytes.subarray(0, 92)), 16)
    return bytes
  }
  return Buffer.concat([
    Buffer.alloc(512),
    header(sector + 1, 2),
    table,
    ...partitions,
    table,
    header(1, sector),
  ])
}

/** A disk of two 512-byte clusters, of which the second is not allocated. */
export function makeQcow2(): Buffer {
  const file = Buffer.alloc(2048).fill('data', 1536)
  file.write('QFI\xfb', 'latin1')
  for (const [at, value] of Object.entries({
    4: 3,
    20: 9,
    28: 1024,
    36: 1,
    44: 512,
    516: 1024,
    1028: 1536,
  }))
    file.writeUInt32BE(value, Number(at))
  return file
}
