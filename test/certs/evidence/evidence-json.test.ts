import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import {
  asObject,
  parseEvidenceJson,
  readAs,
  readIntegers,
} from '../../../certs/evidence/evidence-json.ts'
import { readBase64, readEvidenceText } from '../../../certs/evidence/wire-text.ts'
import { toBase64, toBase64Url, utf8ToBytes } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import { malformed } from '../amd/kit.ts'

const tooLarge = (field: string, limit: number) => ({
  code: 'INPUT_TOO_LARGE',
  details: { field, limit },
})

describe('JSON of evidence', () => {
  const read = (text: string, limit?: number) =>
    refusalOf(() => parseEvidenceJson(text, 'x', limit))

  it('keeps integers as they are', () => {
    const text = '{"a":18446744073709551615,"b":-1,"c":[true,null,"1"]}'
    expect({ ...parseEvidenceJson(text, 'x') }).toEqual({
      a: 18446744073709551615n,
      b: -1n,
      c: [true, null, '1'],
    })
  })

  it('limits the size and depth of evidence JSON', () => {
    expect(read('{}'.padEnd(256 * 1024))).toBe('accepted')
    expect(read('{}'.padEnd(256 * 1024 + 1))).toEqual(tooLarge('x', 256 * 1024))
    expect(read('{}  ', 4)).toBe('accepted')
    expect(read('{}   ', 4)).toEqual(tooLarge('x', 4))
    const nested = (depth: number) => `{"a":${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}}`
    expect(read(nested(8))).toBe('accepted')
    expect(read(nested(9))).toEqual(malformed('x'))
  })

  it.each([
    ['', 'text', '{', '{}{}', "{'a':1}", '[]', 'null', '"{}"', '1'],
    ['{"a":1.0}', '{"a":1e3}', '{"a":-}', '{"a":123456789012345678901}', '{"a":NaN}'],
    ['{"a":1,"a":1}', '{"b":{"a":1,"\\u0061":2}}'],
  ])('is refused as %s', (...texts) => {
    for (const text of texts) expect(read(text), text).toEqual(malformed('x'))
  })

  it('says what is wrong with it', () => {
    const parse = (text: string) => () => parseEvidenceJson(text, 'x')
    expect(parse('['.repeat(20))).toThrow('nested too deeply')
    expect(parse('{"a":1,"a":1}')).toThrow('has the key "a" twice')
    expect(parse('{')).toThrow('is not valid JSON')
  })

  it('has objects without a prototype', () => {
    expect(asObject(JSON.parse('{"a":1}'))?.constructor).toBeUndefined()
    expect([null, [], 'text', 1, undefined].map(asObject)).toEqual(Array(5).fill(undefined))
  })
})

it('members that do not fit are refused by their path', () => {
  const schema = z.object({ a: z.array(z.string()) })
  expect(readAs(schema, { a: ['x'] }, 'f')).toEqual({ a: ['x'] })
  expect(refusalOf(() => readAs(schema, { a: ['x', 1] }, 'f'))).toEqual(malformed('f.a[1]'))
})

it('readIntegers accepts only a bounded array of integers from 0 to 255', () => {
  const read = (value: unknown) => refusalOf(() => readIntegers(value, 'x', 2))
  expect(readIntegers([0n, 255n], 'x', 2)).toEqual(Uint8Array.of(0, 255))
  expect(read([0n, 0n, 0n])).toEqual(tooLarge('x', 2))
  for (const value of [undefined, null, 'ab', { length: 1 }, [256n], [-1n], [1], ['1'], [null]])
    expect(read(value)).toEqual(malformed('x'))
})

describe('evidence on the wire', () => {
  const text = '{"a":"\u00fc>?"}'

  it('is JSON, or base64 of it', () => {
    for (const form of [
      text,
      ` ${text}\n`,
      toBase64(utf8ToBytes(text)),
      toBase64Url(utf8ToBytes(text)),
    ])
      expect(readEvidenceText(utf8ToBytes(form), 100)).toBe(text)
  })

  it('is refused above its limit, and when it is no text', () => {
    const read = (bytes: Uint8Array) => refusalOf(() => readEvidenceText(bytes, 4))
    expect(read(utf8ToBytes('{}  '))).toBe('accepted')
    expect(read(utf8ToBytes('{}   '))).toEqual(tooLarge('attestation', 4))
    for (const bytes of [utf8ToBytes(''), utf8ToBytes('  '), utf8ToBytes('!'), Uint8Array.of(0xff)])
      expect(read(bytes)).toEqual(malformed('attestation'))
    // Base64 of a byte that is no text.
    expect(read(utf8ToBytes('/w=='))).toEqual(malformed('attestation'))
  })

  it('has fields of base64 that are not empty', () => {
    expect(readBase64('AQI', 'x')).toEqual(Uint8Array.of(1, 2))
    for (const value of ['', '!', undefined, 7, ['AQI']])
      expect(refusalOf(() => readBase64(value, 'x'))).toEqual(malformed('x'))
  })
})
