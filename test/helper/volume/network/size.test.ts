/** The sizes that the disk server chooses. */
import { describe, expect, it } from 'vitest'
import { chooseGrowth, chooseSize, MIB } from '../../../../helper/volume/server/size.ts'

/** In MiB. */
const space = (total: number, free: number, reserved = 0) => ({
  bsize: MIB,
  blocks: total,
  bfree: free,
  bavail: free - reserved,
})

describe('a new disk', () => {
  it('fits into the claim’s file system, and into its request', () => {
    expect(chooseSize(1024 * MIB, space(974, 958))).toBe(919 * MIB)
    expect(chooseSize(undefined, space(974, 958))).toBe(919 * MIB)
    expect(chooseSize(1024 * MIB, space(100_000, 50_000))).toBe(1024 * MIB)
  })

  it.each([64, 512, 10_240, 1_048_576])('leaves 4 %% of a claim of %i MiB free', (total) => {
    for (const reserved of [0, Math.round(total / 20)]) {
      const left = total - reserved - chooseSize(total * MIB, space(total, total, reserved)) / MIB
      expect(left / total).toBeGreaterThanOrEqual(0.04)
      expect(left).toBeLessThan(0.04 * total + 4)
    }
  })

  it('takes neither a small part of its request from a shared file system, nor all of one', () => {
    expect(() => chooseSize(1024 * MIB, space(100_000, 400))).toThrow('room for 384 MiB')
    expect(() => chooseSize(8 * MIB, space(974, 958))).toThrow('room for 8 MiB')
    expect(() => chooseSize(undefined, space(100_000, 90_000))).toThrow('shares its file system')
  })

  it('starts small in a claim that is not expanded yet', () => {
    expect(chooseSize(10_240 * MIB, space(974, 958))).toBe(919 * MIB)
  })
})

describe('an existing disk', () => {
  it.each([
    ['grows with its claim', 2048, space(1990, 1055), 919, 1894],
    ['grows with a claim that is not in the manifest', undefined, space(1990, 1055), 919, 1894],
    ['waits for its claim’s expansion', 2048, space(974, 39), 919, 919],
    ['keeps the size that 0.7.0 gave it', 1024, space(974, 10), 948, 948],
    ['grows to its request in a shared file system', 2048, space(100_000, 50_000), 1024, 2048],
    ['never takes all of a shared file system', undefined, space(100_000, 50_000), 1024, 1024],
    ['does not shrink with its request', 512, space(100_000, 50_000), 1024, 1024],
    ['does not grow by a few MiB', 2048, space(974, 50), 919, 919],
  ])('%s', (_, requested, claim, before, after) => {
    const disk = { fileBytes: before * MIB, diskBytes: before * MIB, allocatedBytes: before * MIB }
    expect(chooseGrowth(requested && requested * MIB, claim, disk)).toBe(after * MIB)
  })

  it.each([1024 * MIB, undefined])(
    'leaves room for its holes, with a request of %s',
    (requested) => {
      const sparse = { fileBytes: 919 * MIB, diskBytes: 919 * MIB, allocatedBytes: 100 * MIB }
      expect(chooseGrowth(requested, space(974, 858), sparse)).toBe(919 * MIB)
      expect(chooseGrowth(requested && 2 * requested, space(1990, 1874), sparse)).toBe(1894 * MIB)
    },
  )
})
