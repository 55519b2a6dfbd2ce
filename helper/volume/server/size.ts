/** How large a claim's disk may be. Pure. @module */
import { ServerRefusal } from './refusal.ts'

export const MIB: number = 2 ** 20
/** The smallest disk that a guest formats. */
const MIN_DISK_BYTES = 16 * MIB
/** The usual alert for a full claim fires below 3 %. The lease and the disk's block map need room too. */
const FREE_PART = 0.04
/** Free space varies a little, and each growth costs the guest a resize. */
const MIN_GROWTH_BYTES = 16 * MIB

/** From statfs(2). */
export type Space = { bsize: number; blocks: number; bfree: number; bavail: number }

/** A claim's file system is smaller than its request, unless it is shared. */
function measure(requested: number | undefined, space: Space, heldBytes: number) {
  const [total, room] = [space.blocks * space.bsize, space.bavail * space.bsize + heldBytes]
  const isShared = total - space.bfree * space.bsize - heldBytes > 128 * MIB + 0.03 * total
  const usable = room - Math.max(4 * MIB, FREE_PART * (isShared ? room : total))
  return { isShared, bytes: Math.floor(Math.min(requested ?? usable, usable) / MIB) * MIB }
}

/** @returns The size of a new disk. @throws ServerRefusal */
export function chooseSize(requested: number | undefined, space: Space): number {
  const { isShared, bytes } = measure(requested, space, 0)
  if (isShared && requested === undefined)
    throw new ServerRefusal(
      'size-unknown',
      'the claim shares its file system, and has no known size',
    )
  // A claim with its own file system may still be waiting for its expansion.
  if (bytes < Math.max(MIN_DISK_BYTES, isShared ? (requested ?? 0) / 2 : 0))
    throw new ServerRefusal(
      'claim-too-small',
      `the claim has room for ${Math.max(0, bytes / MIB)} MiB`,
    )
  return bytes
}

/**
 * @param disk - After an interrupted growth, the file is longer than the disk that guests see.
 * Less than the file is allocated after a sparse copy, or where `fallocate` reserves nothing, as on ZFS.
 * @returns The size that the disk should have now. It is never less than the file's.
 */
export function chooseGrowth(
  requested: number | undefined,
  space: Space,
  disk: Record<'fileBytes' | 'diskBytes' | 'allocatedBytes', number>,
): number {
  const { fileBytes, diskBytes, allocatedBytes } = disk
  const { isShared, bytes } = measure(requested, space, Math.min(fileBytes, allocatedBytes))
  const mayGrow = (requested !== undefined || !isShared) && bytes >= diskBytes + MIN_GROWTH_BYTES
  return Math.max(mayGrow ? bytes : 0, Math.ceil(fileBytes / MIB) * MIB)
}
