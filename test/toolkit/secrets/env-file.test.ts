import dotenv from 'dotenv'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parseEnvFile } from '../../../toolkit/secrets/env-file.ts'

it.each([
  ['A=1\n  \nB=2\n  # a note\nC=3\nD= \nE=5\n', { A: '1', B: '2', C: '3', D: '', E: '5' }],
  ['# ours\r\nexport A = one # first\r\nB="two\r\nlines" # second', { A: 'one', B: 'two\nlines' }],
  [`A="a\\nb"\nB='a\\nb'\nC=\`it's "x"\`\nD="#"`, { A: 'a\nb', B: 'a\\nb', C: `it's "x"`, D: '#' }],
  [
    `A='C:\\data\\'\nB='x'\nconstructor={"a":1}`,
    { A: 'C:\\data\\', B: 'x', constructor: '{"a":1}' },
  ],
])('reads %j', (text, values) => {
  expect(parseEnvFile(text, '.env')).toEqual(values)
})

it('reads any mix of valid lines as dotenv reads the whole file', () => {
  const values = ['', ' ', 'x', 'a b', 'a=b', '"a\nB=1"', "'#'", 'x # y', '"a\\"b"', '"ü" ', "it's"]
  const assignment = fc
    .tuple(fc.constantFrom('A', ' B', 'export C', 'D '), fc.constantFrom(...values))
    .map((parts) => parts.join('='))
  const lines = fc.array(fc.oneof(assignment, fc.constantFrom('', ' \t', '  # "note')))
  const property = fc.property(lines, fc.constantFrom('\n', '\r\n'), (all, end) => {
    expect(parseEnvFile(all.join(end), '.env')).toEqual(dotenv.parse(all.join(end)))
  })
  fc.assert(property, { seed: 1, numRuns: 200 })
})

it.each([
  'A: one',
  'A',
  '=one',
  '1A=one',
  'A B=one',
  'A="one" two',
  'A="one',
  "A='it''s'",
  '__proto__=one',
  '\0\x1b[2J',
])('refuses %j by its line, without quoting it', (line) => {
  expect(() => parseEnvFile(`SECRET="s\ns"\n${line}\nB="b"`, '.env')).toThrow(
    /^\.env, line 3: (expected NAME=value|the quote is not closed at the end of the value)$/,
  )
})

it.each([
  ['A=pass#word', /starts a comment/],
  ['A=1\nA=2', /line 2: A overrides/],
  [`A=\${B}`, /not expanded/],
  [`A=\${B:-x}`, /not expanded/],
  ['A=db://app:$B@db', /not expanded/],
  [String.raw`A="{\"a\":1}"`, /line 1: a backslash/],
  [String.raw`A="one\\ntwo"`, /a backslash/],
  [String.raw`A='a\\b'`, /a backslash/],
  [String.raw`A=one\ntwo`, /a backslash/],
])('warns of %j', (text, warning) => {
  const warnings: string[] = []
  parseEnvFile(text, '.env', (message) => warnings.push(message))
  expect(warnings).toEqual([expect.stringMatching(warning)])
})

it.each([String.raw`A="a\nb"`, String.raw`A='{"a":"$B\n"}'`, 'A=$2b$10$abc'])(
  'does not warn of %s',
  (text) => {
    expect(parseEnvFile(text, '.env', expect.unreachable)).toHaveProperty('A')
  },
)

it('says which characters a name may have', () => {
  expect(() => parseEnvFile('a.b=1', '.env')).toThrow('only letters, digits and _')
})

const BASE64 = btoa('0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ01')

it.each([
  ['openssl, with two padding characters', `${BASE64.slice(0, 64)}\n${BASE64.slice(64)}`],
  ['base64, with CRLF', `${BASE64.slice(0, 76)}\r\n${BASE64.slice(76)}\r\n`],
  ['one padding character', `${BASE64.slice(0, 64)}\nTU5PUFFSU1RVVldYWVo=`],
  ['base32', `${'MZXW6YTB'.repeat(8)}\nMZXW6===`],
])('the last line of a wrapped value does not become a name: %s', (_, value) => {
  expect(() => parseEnvFile(`KEY=${value}`, '.env')).toThrow(
    /line 2: this looks like the end of the base64 value above, [a-z ,;]+$/,
  )
})

it('an empty variable after a long value is read, with a warning if it could be base64', () => {
  const key = `KEY=${BASE64.slice(0, 64)}\n`
  for (const text of [`${key}MNEMONIC=`, `${key}\nverbose=`, `KEY=${'ab'.repeat(32)}\nverbose=`])
    expect(Object.keys(parseEnvFile(text, '.env', expect.unreachable))).toHaveLength(2)
  const warnings: string[] = []
  const values = parseEnvFile(`${key}VERBOSE=`, '.env', (message) => warnings.push(message))
  expect([values.VERBOSE, warnings]).toEqual(['', [expect.stringContaining('line 2: this looks')]])
})
