import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import {
  parseTdReportStruct,
  type TdReportStruct,
  tdReportEqualsQuote,
  tdReportHashesHold,
} from '../../../certs/azure/tdreport.ts'
import { refusalOf } from '../../kit/errors.ts'
import { flipBit, malformed } from '../amd/kit.ts'
import { tdxVm } from './kit.ts'

const HASH = 32
const TCB_INFO = 256
const TD_INFO = 512
const SERVICE_TD_HASH = 912

const honest = async () => {
  const { hclReport, tdQuote } = await (await tdxVm()).machine.issue()
  return { bytes: hclReport.slice(0x20, 0x20 + 1024), tdQuote }
}
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at)
/** What the TDX module itself would hash. */
function rehash(bytes: Uint8Array): TdReportStruct {
  const copy = Uint8Array.from(bytes)
  const hash = (from: number, to: number) =>
    createHash('sha384').update(copy.subarray(from, to)).digest()
  copy.set(hash(TCB_INFO, 495), HASH)
  copy.set(hash(TD_INFO, 1024), HASH + 48)
  return { bytes: copy, reportData: copy.slice(128, 192) }
}

describe('a TDREPORT', () => {
  it('hashes every byte of its two structures', async () => {
    const { bytes } = await honest()
    const holds = (flipped: Uint8Array) => tdReportHashesHold({ ...rehash(bytes), bytes: flipped })
    expect(holds(bytes)).toBe(true)
    for (const at of [...range(HASH, 128), ...range(TCB_INFO, 495), ...range(TD_INFO, 1024)])
      expect(holds(flipBit(bytes, 8 * at)), `byte ${at}`).toBe(false)
  })

  // The MAC cannot be checked here, so a host can write a TDREPORT whose hashes hold.
  it('a TDREPORT with valid hashes must match the quote in every shared byte', async () => {
    const { bytes, tdQuote } = await honest()
    expect(tdReportEqualsQuote(rehash(bytes), tdQuote)).toBe(true)
    for (const at of [...range(128, 192), ...range(264, 384), ...range(TD_INFO, SERVICE_TD_HASH)]) {
      const lie = rehash(flipBit(bytes, 8 * at))
      expect(tdReportHashesHold(lie)).toBe(true)
      expect(tdReportEqualsQuote(lie, tdQuote), `byte ${at}`).toBe(false)
    }
  })

  it('refuses a TDREPORT with a wrong type, length or reserved byte', async () => {
    const { bytes } = await honest()
    const parse = (changes: [at: number, value: number][]) => {
      const copy = Uint8Array.from(bytes)
      for (const [at, value] of changes) copy[at] = value
      return refusalOf(() => parseTdReportStruct(copy))
    }
    const bad = (field: string, offset = 0) => malformed(`hcl_report.tdreport.${field}`, offset)
    for (const at of range(0, 4)) expect(parse([[at, 1]])).toEqual(bad('report_type'))
    for (const [from, to] of [
      [4, 16],
      [192, 224],
      [495, 512],
    ] as const)
      for (const at of [from, to - 1]) expect(parse([[at, 1]])).toEqual(bad('reserved', from))
    // Version 1 has the hash of the service TDs, and version 0 has none.
    for (const at of [SERVICE_TD_HASH, SERVICE_TD_HASH + 47]) {
      expect(parse([[at, 1]])).toEqual(bad('report_type'))
      expect(
        parse([
          [at, 1],
          [2, 1],
        ]),
      ).toBe('accepted')
    }
    for (const length of [1023, 1025])
      expect(refusalOf(() => parseTdReportStruct(new Uint8Array(length)))).toEqual(bad('length'))
  })
})
