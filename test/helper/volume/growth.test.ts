import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  GROUP_BLOCKS,
  listBackupSuperblocks,
  parseExt4,
  planGrowthStep,
} from '../../../helper/volume/ext4.ts'
import { HEAD_BYTES, planRelabel, verifyLabels } from '../../../helper/volume/label.ts'
import { describeOpenVolume } from '../../../helper/volume/usage.ts'
import { decryptBlocks, FIXTURE, MIB, readFixtureDisk } from './disk-image.ts'
import { flip } from './kit.ts'

const image = readFixtureDisk()
const head = image.subarray(0, HEAD_BYTES)
const volumeKey = Buffer.from(FIXTURE.volumeKey, 'hex')
const keys = new Map([[0, volumeKey]])
const FLEX = 16 * GROUP_BLOCKS

describe('the steps of growth', () => {
  it('complete the last group, then each flex group, and leave out a tiny last group', () => {
    const ends = []
    for (let step = planGrowthStep(5000, 2 * FLEX + 1023); step; ) {
      ends.push(step.end)
      step = planGrowthStep(step.end, 2 * FLEX + 1023)
    }
    expect(ends).toEqual([GROUP_BLOCKS, FLEX, 2 * FLEX])
  })

  it('zero the start of each new group, and the last block', () => {
    expect(planGrowthStep(GROUP_BLOCKS, 2 * GROUP_BLOCKS + 1024)?.zeroed).toEqual([
      { start: GROUP_BLOCKS, count: 34 },
      { start: 2 * GROUP_BLOCKS, count: 34 },
      { start: 2 * GROUP_BLOCKS + 1023, count: 1 },
    ])
  })

  it('never zero a block of the file system, or one beyond the step', () => {
    const size = fc
      .tuple(fc.nat(40), fc.oneof(fc.constant(0), fc.nat(1100), fc.nat(GROUP_BLOCKS)))
      .map(([groups, rest]) => groups * GROUP_BLOCKS + rest)
    fc.assert(
      fc.property(size, size, (blocks, capacity) => {
        const step = planGrowthStep(blocks, capacity)
        if (step === undefined) return void expect(capacity - blocks).toBeLessThan(1024)
        expect(step.end).toBeLessThanOrEqual(Math.min(capacity, blocks + FLEX))
        const isInside = ({ start = 0, count = 0 }) => start >= blocks && start + count <= step.end
        expect(step.zeroed.every(isInside)).toBe(true)
      }),
    )
  })

  it('a format zeroes the backup superblocks', () => {
    const groups = listBackupSuperblocks(49 * GROUP_BLOCKS).map((block) => block / GROUP_BLOCKS)
    expect(groups).toEqual([1, 3, 9, 27, 5, 25, 7])
  })

  it('the file system of 0.7.0 cannot grow', () => {
    const blocks = decryptBlocks(image, volumeKey)
    expect(parseExt4(blocks[0] as Buffer)).toEqual({ blocks: blocks.length, canGrow: false })
    expect(() => parseExt4(Buffer.alloc(4096))).toThrow('no ext4')
  })
})

describe('new labels', () => {
  const sizes = { sectors: 800_000, diskSectors: 900_000 }

  it.each([
    ['two valid labels', head],
    ['a damaged first label', flip(head, 30)],
    ['a damaged second label', flip(head, MIB / 2 + 30)],
  ])('leave the data key at every torn write to a disk with %s', (_, before) => {
    const disk = Buffer.from(before)
    const { dataKey } = Object(verifyLabels(head, keys))
    const { offsets, encode } = planRelabel(disk, keys)
    for (const at of offsets) {
      expect(verifyLabels(disk.fill(1, at, at + 4096), keys)).toMatchObject({ dataKey })
      disk.set(encode(sizes), at)
    }
    for (const at of [30, MIB / 2 + 30])
      expect(verifyLabels(flip(disk, at), keys)).toMatchObject({ label: sizes, dataKey })
  })

  it('authenticate no changed superblock, and no smaller size', () => {
    expect(() => planRelabel(flip(head, MIB + 12), keys)).toThrow('no longer has a valid label')
    expect(() => planRelabel(head, keys).encode({ ...sizes, sectors: 8 })).toThrow('shrunk')
  })
})

describe('the status of an open volume', () => {
  const statusOf = (used: number, growth: object | string = 'complete', ffree = 50) =>
    describeOpenVolume(
      { bsize: 4096, blocks: 1020, bfree: 1020 - used, bavail: 1000 - used, files: 100, ffree },
      { growth, recovery: undefined } as Parameters<typeof describeOpenVolume>[1],
    )

  it('has the bytes that the app can use, and warns from 90%', () => {
    expect(statusOf(899)).toEqual({ state: 'open', usedBytes: 899 * 4096, totalBytes: 4_096_000 })
    expect(statusOf(900).warning).toBe(
      'The volume is at least 90% full. Request more storage in the claim, and deploy.',
    )
    expect(statusOf(1, 'complete', 10).warning).toContain('90% of its inodes')
  })

  it('tells the team of an old volume the way out, once the volume is full or its disk has grown', () => {
    expect(statusOf(1, 'old').warning).toBeUndefined()
    for (const { warning } of [statusOf(900, 'old'), statusOf(1, 'outgrown')]) {
      expect(warning).toMatch(/cannot grow.* Restore a dump into a new, larger claim/)
      expect(warning).not.toContain('Request more')
    }
  })
})
