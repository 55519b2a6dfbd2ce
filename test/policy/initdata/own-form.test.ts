/** The form that `release prepare` writes has its own reader, which must agree with the TOML parser. */
import { fc, test } from '@fast-check/vitest'
import { expect, vi } from 'vitest'
import { encodeInitdata, parseInitdata, stringifyInitdata } from '../../../policy/initdata/parse.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'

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

test.prop([fc.array(fc.constantFrom(...PIECES), { maxLength: 3 })], { numRuns: 500 })(
  'a trailing comment, which only the TOML parser reads, changes no result',
  (pieces) => {
    const toml = write('TEXT').replace('TEXT', pieces.join(''))
    expect(read(toml)).toEqual(read(`${toml}# comment\n`))
  },
)

test('the limit on escapes does not apply to the form that `release prepare` writes', () => {
  const text = '"'.repeat(200_001)
  expect(read(write(text))).toEqual({ 'a.toml': text })
  expect(read(`${write(text)}# comment\n`)).toContain('more than 200000 escapes')
})

test('a raw DEL is refused before the text is written again, at six times its size', () => {
  const text = '\x7f'.repeat(9)
  const toml = write('TEXT').replace('TEXT', text)
  const stringify = vi.spyOn(JSON, 'stringify')
  const result = read(toml)
  const written = stringify.mock.calls.flat()
  stringify.mockRestore()
  expect(result).toContain('not one TOML document')
  expect(written).not.toContain(text)
})

test('a long number is refused before the TOML parser reads it', () => {
  expect(read(`${write('')}a = ${'1_'.repeat(100_000)}1\n`)).toContain('outside strings')
  expect(read(`${write('')}# ${'1_'.repeat(100_000)}1\n`)).toEqual({ 'a.toml': '' })
})
