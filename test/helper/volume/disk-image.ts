/**
 * Reads and writes a disk image of format 1 by docs/reference/volume-format.md, without the kernel and without
 * the helper's code.
 * @module
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  hash,
  hkdfSync,
  randomBytes,
} from 'node:crypto'
import { readFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync, constants, gunzipSync } from 'node:zlib'

export const MIB = 1024 * 1024
const BLOCK = 4096
const TAG = 48
/** dm-integrity puts the tags of each 4,096 blocks before them. */
const RUN = 4096
const JOURNAL_SECTION = 264 * 512

const fixture = (name: string): Buffer =>
  readFileSync(new URL(`../../fixtures/volumes/${name}`, import.meta.url))

export const FIXTURE: {
  appKey: string
  name: string
  volumeKey: string
  file: string
  /** Of the plaintext device, with the file's text. */
  block: number
  text: string
} = JSON.parse(fixture('format-1.json').toString())

export const readFixtureDisk = (): Buffer => gunzipSync(fixture('format-1.img.gz'))

/** @returns The offsets on the disk of a block of the plaintext device, and of its tag. */
export function locateBlock(disk: Buffer, block: number): { data: number; tag: number } {
  const afterJournal = MIB + BLOCK + disk.readUInt32LE(MIB + 12) * JOURNAL_SECTION
  const run = afterJournal + Math.floor(block / RUN) * RUN * (BLOCK + TAG)
  return { data: run + RUN * TAG + (block % RUN) * BLOCK, tag: run + (block % RUN) * TAG }
}

const countBlocks = (disk: Buffer): number => Number(disk.readBigUInt64BE(12)) / 8

const deriveDataKey = (disk: Buffer, volumeKey: Uint8Array): Buffer =>
  Buffer.from(hkdfSync('sha256', volumeKey, disk.subarray(20, 52), 'data', 96))

function macOf(key: Buffer, block: number, iv: Buffer, ciphertext: Buffer): Buffer {
  const sector = Buffer.alloc(8)
  sector.writeBigUInt64LE(BigInt(8 * block))
  return createHmac('sha256', key.subarray(64))
    .update(sector)
    .update(iv)
    .update(ciphertext)
    .digest()
}

export function writeBlock(
  disk: Buffer,
  volumeKey: Uint8Array,
  block: number,
  plain: Buffer,
): void {
  const [key, iv] = [deriveDataKey(disk, volumeKey), randomBytes(16)]
  const { data, tag } = locateBlock(disk, block)
  const ciphertext = createCipheriv('aes-256-xts', key.subarray(0, 64), iv).update(plain)
  ciphertext.copy(disk, data)
  Buffer.concat([macOf(key, block, iv, ciphertext), iv]).copy(disk, tag)
}

/** @returns The plaintext of each block, or `undefined` if it is not authentic. */
export function decryptBlocks(disk: Buffer, volumeKey: Uint8Array): (Buffer | undefined)[] {
  const key = deriveDataKey(disk, volumeKey)
  return Array.from({ length: countBlocks(disk) }, (_, block) => {
    const { data, tag } = locateBlock(disk, block)
    const [ciphertext, iv] = [disk.subarray(data, data + BLOCK), disk.subarray(tag + 32, tag + TAG)]
    if (!macOf(key, block, iv, ciphertext).equals(disk.subarray(tag, tag + 32))) return undefined
    return createDecipheriv('aes-256-xts', key.subarray(0, 64), iv).update(ciphertext)
  })
}

/** A claim of `test/tools/releases/record-volume.ts`. It has the name and the key of `FIXTURE`. */
export type GrownVolume = {
  /** Of the disk. */
  sha256: string
  /** The disk server's lease, in hex. */
  holder: string
  files: Record<'before' | 'after', string>
}

/**
 * Most written blocks hold zeros, whose ciphertext does not compress. This XORs each written block with
 * the ciphertext of zeros under the block's IV, so a second call restores the disk.
 */
function maskZeros(disk: Buffer): Buffer {
  const key = deriveDataKey(disk, Buffer.from(FIXTURE.volumeKey, 'hex')).subarray(0, 64)
  const zeros = Buffer.alloc(BLOCK)
  for (let block = 0; block < countBlocks(disk); block++) {
    const { data, tag } = locateBlock(disk, block)
    const iv = disk.subarray(tag + 32, tag + TAG)
    if (iv.every((byte) => byte === 0)) continue
    const mask = createCipheriv('aes-256-xts', key, iv).update(zeros)
    for (let at = 0; at < BLOCK; at += 4)
      disk.writeInt32LE(disk.readInt32LE(data + at) ^ mask.readInt32LE(at), data + at)
  }
  return disk
}

export const packDisk = (disk: Buffer): Buffer =>
  brotliCompressSync(maskZeros(Buffer.from(disk)), {
    params: { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 },
  })

/** @returns The claim that a release's guest and disk server left, byte for byte. */
export function readGrownVolume(release: string): GrownVolume & { disk: Buffer } {
  const read = (name: string): Buffer => fixture(`../releases/${release}/${name}`)
  const volume: GrownVolume = JSON.parse(read('volume.json').toString())
  const disk = maskZeros(brotliDecompressSync(read('volume.img.br')))
  if (hash('sha256', disk) !== volume.sha256) throw new Error('the disk is not the recorded one')
  return { ...volume, disk }
}
