/**
 * Which blocks the kernel reads when it formats or grows our ext4. A block that was never written
 * cannot be read, so these are zeroed first. Pure. Sources: Linux `fs/ext4/resize.c`, and
 * `Documentation/filesystems/ext4/super.rst`.
 * @module
 */
export const BLOCK_BYTES = 4096
export const GROUP_BLOCKS = 32_768
/** The groups whose bitmaps and inode tables lie together: a flex group. */
export const FLEX_GROUPS = 16
/** A backup superblock, a descriptor block, and two bitmaps for each group of a flex group. */
const HEAD_BLOCKS = 2 + 2 * FLEX_GROUPS
/** The kernel leaves out a last group that is too small for its inode table. */
const MIN_ADDED_BLOCKS = 1024

const SUPERBLOCK_AT = 1024
const [SPARSE_SUPER2, META_BG, IS_64BIT] = [0x200, 0x10, 0x80]

export type Ext4 = { blocks: number; canGrow: boolean }
export type BlockRange = { start: number; count: number }
export type GrowthStep = { end: number; zeroed: BlockRange[] }

/** @param block - The first block of the plaintext device. */
export function parseExt4(block: Buffer): Ext4 {
  const field = (at: number): number => block.readUInt32LE(SUPERBLOCK_AT + at)
  if (block.readUInt16LE(SUPERBLOCK_AT + 0x38) !== 0xef53) throw new Error('found no ext4')
  const [compatible, incompatible] = [field(0x5c), field(0x60)]
  return {
    blocks: field(0x04) + (incompatible & IS_64BIT ? field(0x150) * 2 ** 32 : 0),
    canGrow:
      (compatible & SPARSE_SUPER2) === 0 &&
      (incompatible & META_BG) !== 0 &&
      1024 * 2 ** field(0x18) === BLOCK_BYTES &&
      field(0x20) === GROUP_BLOCKS &&
      2 ** block.readUInt8(SUPERBLOCK_AT + 0x174) === FLEX_GROUPS,
  }
}

/**
 * A step completes the last group, or else one flex group. If a longer step fails, the kernel can
 * leave the file system unmountable. No zeroed block lies below `blocks`.
 * @param capacity - Of the plaintext device, in blocks.
 * @returns `undefined` once the file system fills the device.
 */
export function planGrowthStep(blocks: number, capacity: number): GrowthStep | undefined {
  const rest = capacity % GROUP_BLOCKS
  const goal = rest < MIN_ADDED_BLOCKS ? capacity - rest : capacity
  if (goal <= blocks) return undefined
  const hasNewGroups = blocks % GROUP_BLOCKS === 0
  const unit = hasNewGroups ? FLEX_GROUPS * GROUP_BLOCKS : GROUP_BLOCKS
  const end = Math.min(goal, (Math.floor(blocks / unit) + 1) * unit)
  const zeroed: BlockRange[] = []
  for (let start = blocks; hasNewGroups && start < end; start += GROUP_BLOCKS)
    zeroed.push({ start, count: HEAD_BLOCKS })
  return { end, zeroed: [...zeroed, { start: end - 1, count: 1 }] }
}

/** Of groups 1, 3ⁿ, 5ⁿ and 7ⁿ. mke2fs writes a quarter of each block, so the kernel reads it first. */
export function listBackupSuperblocks(blocks: number): number[] {
  const starts = new Set<number>()
  for (const base of [3, 5, 7])
    for (let start = GROUP_BLOCKS; start < blocks; start *= base) starts.add(start)
  return [...starts]
}
