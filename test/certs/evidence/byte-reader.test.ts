import { expect, it } from 'vitest'
import { createByteReader } from '../../../certs/evidence/byte-reader.ts'

it('reads little-endian integers, and throws past the end of the input', () => {
  const bytes = Uint8Array.from({ length: 8 }, (_, index) => index + 1)
  const reader = createByteReader(bytes, (field, at) => new Error(`${field} ${at}`))
  const { u8, u16, u32, u64 } = reader
  expect([u8(7), u16(6), u32(4), u64(0)]).toEqual([8, 0x0807, 0x08070605, 0x0807060504030201n])
  for (const [at, read] of [
    [8, u8],
    [7, u16],
    [5, u32],
    [1, u64],
  ] as const)
    expect(() => read(at, 'x')).toThrow(`x ${at}`)
  expect(() => reader.need(0, 9, 'all')).toThrow('all 0')
})
