/**
 * Verifies a podVM's root partition against its dm-verity root hash.
 * Source: cryptsetup, `lib/verity/verity.c` and `verity_hash.c`.
 * @module
 */
import { createHash } from 'node:crypto'
import { type Disk, damaged, piecesOf, roundUp, unknownLayout } from './disk.ts'

const HASH_BYTES = 32
const MAX_SALT_BYTES = 256
const BLOCK_SIZES = [512, 1024, 2048, 4096]

/**
 * @returns The fields of the device-mapper table that follow the two devices.
 * @throws EigenxError CONFIG_INVALID
 */
export function verifyRoot(root: Disk, hashes: Disk, rootHash: string): string {
  const superblock = hashes.read(0, 512)
  if (superblock.toString('latin1', 0, 8) !== 'verity\0\0')
    throw damaged('the dm-verity partition has no superblock')
  const [dataBlock, hashBlock] = [superblock.readUInt32LE(64), superblock.readUInt32LE(68)]
  const dataBlocks = Number(superblock.readBigUInt64LE(72))
  const saltBytes = superblock.readUInt16LE(80)
  const isKnown =
    [8, 12].every((at) => superblock.readUInt32LE(at) === 1) &&
    superblock.toString('latin1', 32, 39) === 'sha256\0' &&
    [dataBlock, hashBlock].every((size) => BLOCK_SIZES.includes(size)) &&
    saltBytes <= MAX_SALT_BYTES
  if (!isKnown) throw unknownLayout('its dm-verity partition is not of format 1 with SHA-256')
  if (dataBlocks === 0 || dataBlocks * dataBlock > root.size)
    throw damaged('the dm-verity superblock states a wrong size')
  const salt = superblock.subarray(88, 88 + saltBytes)

  // The number of blocks in each level of the tree, from the leaves. The top level is stored first.
  const levels: number[] = []
  for (let count = dataBlocks; count > 1; levels.push(count))
    count = Math.ceil((count * HASH_BYTES) / hashBlock)
  let stored = hashBlock * levels.reduce((sum, count) => sum + count, 1)
  let below = { disk: root, from: 0, block: dataBlock, count: dataBlocks }
  const mismatch = (): Error => damaged('the root partition does not match its dm-verity root hash')
  for (const count of levels) {
    stored -= count * hashBlock
    const { disk, from, block } = below
    for (const [piece, at] of piecesOf(disk, from, from + below.count * block)) {
      const digests = hashBlocks(salt, piece, block)
      const expected = hashes.read(stored + ((at - from) / block) * HASH_BYTES, digests.length)
      if (!digests.equals(expected)) throw mismatch()
    }
    const used = below.count * HASH_BYTES
    if (hashes.read(stored + used, roundUp(used, hashBlock) - used).some(Boolean)) throw mismatch()
    below = { disk: hashes, from: stored, block: hashBlock, count }
  }
  const top = hashBlocks(salt, below.disk.read(below.from, below.block), below.block)
  if (top.toString('hex') !== rootHash) throw mismatch()
  return `${dataBlock} ${hashBlock} ${dataBlocks} 1 sha256 ${rootHash} ${salt.toString('hex') || '-'}`
}

function hashBlocks(salt: Buffer, bytes: Buffer, block: number): Buffer {
  const digests = Buffer.alloc((bytes.length / block) * HASH_BYTES)
  for (let at = 0; at < bytes.length; at += block) {
    const hash = createHash('sha256').update(salt)
    digests.write(
      hash.update(bytes.subarray(at, at + block)).digest('hex'),
      (at / block) * HASH_BYTES,
      'hex',
    )
  }
  return digests
}
