/** The form that `release prepare` writes has its own reader, which must agree with the TOML parser. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { encodeInitdata, parseInitdata, stringifyInitdata } from '../../../policy/initdata/parse.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { testProperty } from '../../kit/property.ts'
import { countRuns } from '../../kit/variants.ts'

const write = (text: string) => stringifyInitdata({ algorithm: 'sha384', data: { 'a.toml': text } })
function read(toml: string) {
  try {
    return parseInitdata(utf8ToBytes(encodeInitdata(utf8ToBytes(toml)))).data
  } catch (error) {
    return `${error}`
  }
}
const PIECES = [
  '\\/',
  '/',
  '\\uD800',
  '\\u0e01',
  '\r',
  '\\',
  '\\u00',
  '\\u0080',
  '\\u00c3\\u00a9',
  '\\u0141',
  '\\u004A',
  '\\u000g',
  '\\b\\f\\n\\r\\t',
  '\\e',
  '\0',
  '\ufeff',
  '\\ud800',
  '\\ud83d\\ude00',
  '\x7f',
  '\\u007f',
  '\\u0000',
  '\\\\',
  '\\"',
  '"',
  '\t',
  'é',
  '"\n"a.toml" = "',
  '"\n"b.toml" = "',
]

testProperty([fc.array(fc.constantFrom(...PIECES), { maxLength: 3 })], {
  numRuns: countRuns(1500),
})('a trailing comment, which only the TOML parser reads, changes no result', (pieces) => {
  const toml = write('TEXT').replace('TEXT', pieces.join(''))
  expect(read(toml)).toEqual(read(`${toml}# comment\n`))
})

test('the limit on escapes does not apply to the form that `release prepare` writes', () => {
  const text = '"'.repeat(200_001)
  expect(read(write(text))).toEqual({ 'a.toml': text })
  expect(read(`${write(text)}# comment\n`)).toContain('more than 200000 escapes')
})

test('every character that `stringifyInitdata` escapes is read without the TOML parser', () => {
  const ascii = String.fromCharCode(...Array(128).keys())
  const text = `\ufeff${ascii}\u0080\u2028é😀${'"'.repeat(200_001)}`
  expect(read(write(text))).toEqual({ 'a.toml': text })
})

test('a raw DEL and invalid UTF-8 are refused', () => {
  const withByte = (byte: string) => Buffer.from(write('TEXT').replace('TEXT', byte), 'latin1')
  expect(() => parseInitdata(withByte('\x7f'))).toThrow('not one TOML document')
  expect(() => parseInitdata(withByte('\xc3'))).toThrow('not UTF-8')
})

test('a long number is refused before the TOML parser reads it', () => {
  expect(read(`${write('')}a = ${'1_'.repeat(100_000)}1\n`)).toContain('outside strings')
  expect(read(`${write('')}# ${'1_'.repeat(100_000)}1\n`)).toEqual({ 'a.toml': '' })
})

test.each(['"', 'a"', '"a'])('the value %s lacks a quote, and is refused', (value) => {
  expect(read(write('TEXT').replace('"TEXT"', value))).toContain('not one TOML document')
})

test('this form has at most 64 files, too', () => {
  const data = Object.fromEntries(Array.from({ length: 65 }, (_, index) => [`${index}.toml`, '']))
  expect(read(stringifyInitdata({ algorithm: 'sha384', data }))).toContain('more than 64')
})
