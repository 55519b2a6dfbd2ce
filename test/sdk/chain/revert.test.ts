import fc from 'fast-check'
import { encodeErrorResult, parseAbi, toFunctionSelector } from 'viem'
import { expect, it } from 'vitest'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { describeRevert } from '../../../sdk/chain/revert.ts'

it.each(['MaxActiveAppsExceeded', 'InvalidPermissions', 'AlreadyMemberOfSet'])(
  'names %s',
  (name) => {
    expect(describeRevert(toFunctionSelector(`${name}()`))).toMatch(
      new RegExp(`^${name} \\(.+\\)$`),
    )
  },
)

it('quotes a reason string without terminal escapes, and gives the selector of an unknown error', () => {
  const data = encodeErrorResult({ abi: parseAbi(['error Error(string)']), args: ['no\u001b[2J'] })
  expect(describeRevert(data)).toBe('Error (no?[2J)')
  expect(describeRevert('0x12345678ff')).toBe('custom error 0x12345678')
})

it('describes malformed reason strings in printable text', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 128, size: 'max' }), (bytes) => {
      expect(describeRevert(`0x08c379a0${bytesToHex(bytes)}`)).toMatch(/^[ -~]{1,220}$/)
    }),
    { seed: 1, numRuns: 20 },
  )
})
