import { expect, it } from 'vitest'
import { bytesToHex } from '../../sdk/bytes.ts'

it('writes hex of every length, whatever was written before', () => {
  const all = Uint8Array.from({ length: 80 }, (_, i) => 255 - 3 * i)
  for (let length = 70; length >= 0; length--) {
    const view = all.subarray(5, 5 + length)
    expect(bytesToHex(view)).toBe(Buffer.from(view).toString('hex'))
  }
})
