import { describe, expect, it } from 'vitest'
import { versionAtMost, versionOf } from '../../../certs/amd/firmware.ts'
import type { FirmwareVersion } from '../../../certs/evidence/types.ts'

describe('a version of firmware', () => {
  it('is written as numbers of a byte with points between them', () => {
    const read = (text: string) => versionOf(3).safeParse(text).data
    expect(read('1.55.21')).toEqual({ major: 1, minor: 55, build: 21 })
    expect(read('0.255.0')).toEqual({ major: 0, minor: 255, build: 0 })
    expect(versionOf(2).parse('1.51')).toEqual({ major: 1, minor: 51, build: 0 })
    for (const text of [
      '1.55',
      '1.55.21.0',
      '1.55.',
      '1.256.0',
      '1.055.0',
      '1.5e1.0',
      '1.-1.0',
      '',
    ])
      expect(read(text), text).toBeUndefined()
  })

  it('firmware versions are ordered by major, minor and build', () => {
    const version = ([major, minor, build]: readonly [
      number,
      number,
      number,
    ]): FirmwareVersion => ({
      major,
      minor,
      build,
    })
    const ascending = [
      [0, 9, 9],
      [1, 0, 9],
      [1, 1, 0],
      [1, 1, 1],
      [2, 0, 0],
    ] as const
    for (const [a, one] of ascending.entries())
      for (const [b, other] of ascending.entries())
        expect(versionAtMost(version(one), version(other))).toBe(a <= b)
  })
})
