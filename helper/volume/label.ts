/**
 * The label of disk format 1 (docs/reference/volume-format.md). It holds no cipher, key or offset:
 * those are constants of `tables.ts`. Integers are big-endian.
 *
 *   0 "EIGENXV1" | 8 generation | 12 sectors | 20 salt | 52 MAC | 84 disk sectors | 92 geometry MAC
 * @module
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, equalBytes, fromUintBE, uintBE, utf8ToBytes } from '../../sdk/bytes.ts'

export const MIB = 1024 * 1024
export const SECTOR_BYTES = 512
export const LABEL_OFFSETS: readonly number[] = [0, MIB / 2]
export const LABEL_BYTES = 124
export const SALT_BYTES = 32
export const SUPERBLOCK_OFFSET = 2048 * SECTOR_BYTES
export const SUPERBLOCK_BYTES = 4096
/** The start of a disk that decides what is done with it: both labels and the superblock. */
export const HEAD_BYTES = SUPERBLOCK_OFFSET + SUPERBLOCK_BYTES

const MAGIC = utf8ToBytes('EIGENXV1')
const FIELDS_END = 52
const MAC_END = 84

export type Label = {
  /** The key generation whose volume key opens the disk. */
  generation: number
  /** The size of the plaintext device. */
  sectors: number
  salt: Uint8Array
  /** The size of the disk when it was formatted, or when the volume last grew. */
  diskSectors: number
}

/** Volume keys by key generation, the active one first. */
export type VolumeKeys = ReadonlyMap<number, Uint8Array>

export type LabelVerdict =
  | { type: 'valid'; label: Label; dataKey: Uint8Array }
  | { type: 'unlisted-generation'; generation: number }
  | { type: 'superblock-changed' | 'wrong-key' | 'newer-format' | 'absent' }

/** Of the verdicts on the two copies, the one that comes first here counts. */
const PRECEDENCE: readonly LabelVerdict['type'][] = [
  'valid',
  'superblock-changed',
  'wrong-key',
  'unlisted-generation',
  'newer-format',
  'absent',
]

/** 64 bytes for AES-256-XTS, then 32 for HMAC-SHA-256. */
export function deriveDataKey(volumeKey: Uint8Array, salt: Uint8Array): Uint8Array {
  return hkdf(sha256, volumeKey, salt, utf8ToBytes('data'), 96)
}

/** @param superblock - As dm-integrity wrote it for this disk. */
export function encodeLabel(
  label: Label,
  volumeKey: Uint8Array,
  superblock: Uint8Array,
): Uint8Array {
  const key = hkdf(sha256, volumeKey, label.salt, utf8ToBytes('label'), 32)
  const fields = concatBytes(
    MAGIC,
    uintBE(label.generation, 4),
    uintBE(label.sectors, 8),
    label.salt,
  )
  const start = concatBytes(fields, hmac(sha256, key, fields), uintBE(label.diskSectors, 8))
  return concatBytes(start, hmac(sha256, key, concatBytes(start, geometryOf(superblock))))
}

/** Total. @param head - The first {@link HEAD_BYTES} of a disk. */
export function verifyLabels(head: Uint8Array, keys: VolumeKeys): LabelVerdict {
  const superblock = head.subarray(SUPERBLOCK_OFFSET, HEAD_BYTES)
  return LABEL_OFFSETS.map((at) =>
    verifyCopy(head.subarray(at, at + LABEL_BYTES), superblock, keys),
  ).reduce((a, b) => (PRECEDENCE.indexOf(b.type) < PRECEDENCE.indexOf(a.type) ? b : a))
}

/** Unverified, so only good for deciding that the labels need no change. One number for each copy. */
export function peekDiskSectors(head: Uint8Array): number[] {
  return LABEL_OFFSETS.map((at) =>
    Number(fromUintBE(head.subarray(at + MAC_END, at + MAC_END + 8))),
  )
}

export type Relabel = {
  /** Write and sync one copy at a time, in this order: a torn write must leave a valid copy. */
  offsets: readonly number[]
  encode(sizes: Pick<Label, 'sectors' | 'diskSectors'>): Uint8Array
}

/** @throws unless a label is valid, so that no changed superblock gets a MAC */
export function planRelabel(head: Uint8Array, keys: VolumeKeys): Relabel {
  const superblock = head.subarray(SUPERBLOCK_OFFSET, HEAD_BYTES)
  for (const at of LABEL_OFFSETS) {
    const verdict = verifyCopy(head.subarray(at, at + LABEL_BYTES), superblock, keys)
    const volumeKey = verdict.type === 'valid' && keys.get(verdict.label.generation)
    if (verdict.type !== 'valid' || !volumeKey) continue
    return {
      offsets: [...LABEL_OFFSETS.filter((other) => other !== at), at],
      encode(sizes) {
        if (sizes.sectors < verdict.label.sectors) throw new Error('the disk has shrunk')
        return encodeLabel({ ...verdict.label, ...sizes }, volumeKey, superblock)
      },
    }
  }
  throw new Error('the disk no longer has a valid label')
}

function verifyCopy(copy: Uint8Array, superblock: Uint8Array, keys: VolumeKeys): LabelVerdict {
  if (copy.length < LABEL_BYTES || !equalBytes(copy.subarray(0, 7), MAGIC.subarray(0, 7)))
    return { type: 'absent' }
  if (copy[7] !== MAGIC[7]) return { type: 'newer-format' }
  // Larger numbers are never written, so their MAC fails.
  const sectorsAt = (at: number): number =>
    Number(fromUintBE(copy.subarray(at, at + 8)) % 2n ** 53n)
  const label: Label = {
    generation: Number(fromUintBE(copy.subarray(8, 12))),
    sectors: sectorsAt(12),
    salt: Uint8Array.from(copy.subarray(20, FIELDS_END)),
    diskSectors: sectorsAt(MAC_END),
  }
  const volumeKey = keys.get(label.generation)
  if (volumeKey === undefined) return { type: 'unlisted-generation', generation: label.generation }
  const expected = encodeLabel(label, volumeKey, superblock)
  if (!equalBytes(copy.subarray(0, MAC_END), expected.subarray(0, MAC_END)))
    return { type: 'wrong-key' }
  if (!equalBytes(copy, expected)) return { type: 'superblock-changed' }
  return { type: 'valid', label, dataKey: deriveDataKey(volumeKey, label.salt) }
}

/**
 * dm-integrity writes to a disk as it activates: it replaces a zeroed superblock, and clears a
 * journal of another size, which destroys data. So the superblock is verified before the kernel
 * sees it. Bytes 16 to 23 are left out: the kernel updates that capacity when the disk has grown.
 */
function geometryOf(superblock: Uint8Array): Uint8Array {
  return concatBytes(superblock.subarray(0, 16), superblock.subarray(24, 32))
}
