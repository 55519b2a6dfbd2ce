import dotenv from 'dotenv'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { readEnvironment } from '../../../sdk/environment.ts'
import { parseEnvFile } from '../../../toolkit/secrets/env-file.ts'
import { listPastedKeys } from './pasted-keys.ts'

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

const FULL = BASE64.slice(0, 64)
const SHORT_END = btoa('mnopqrst')

it.each([
  ['wrapped by openssl', `KEY=${FULL}\n${BASE64.slice(64)}`],
  ['wrapped by base64, with CRLF', `KEY=${BASE64.slice(0, 76)}\r\n${BASE64.slice(76)}\r\n`],
  ['with one padding character', `KEY=${FULL}\n${SHORT_END}`],
  ['after a prefix', `KEY=base64:${FULL}\n${SHORT_END}`],
  ['after a backslash', `KEY=${FULL}\\\n${SHORT_END}`],
  ['before a comment', `KEY=${FULL}\n${SHORT_END} # session`],
  ['whose first line is a comment', `# KEY=${FULL}\n${SHORT_END}`],
  ['on a line of its own', `KEY=\n${btoa('0123456789abcdefghijklmnopqrstuv')}`],
  ['in base32', `KEY=${'MZXW6YTB'.repeat(8)}\nMZXW6===`],
])('does not take a key for a name: %s', (_, text) => {
  expect(() => parseEnvFile(text, '.env')).toThrow(
    /line 2: this line looks like base64, [a-z ,;]+NAME=, [a-z ]+NAME=""$/,
  )
})

it('reads an empty variable, with a warning if it could end the value above', () => {
  const key = `KEY=${FULL}\n`
  const hex = `KEY=${'ab'.repeat(32)}\n`
  for (const text of [`${key}MNEMONIC=`, `${key}api_key=`, `${key}dbHosts=""`, `${hex}dbHosts=`])
    expect(Object.values(parseEnvFile(text, '.env', expect.unreachable))[1]).toBe('')
  for (const name of ['VERBOSE', 'db_pass']) {
    const warnings: string[] = []
    const values = parseEnvFile(`${key}${name}=`, '.env', (message) => warnings.push(message))
    expect([values[name], warnings]).toEqual(['', [expect.stringContaining('looks like base64')]])
  }
})

it('reads empty variables below a ruler, and the nested names of .NET', () => {
  const ruled = `# ${'-'.repeat(70)}\ndbHosts=`
  expect(parseEnvFile(ruled, '.env', expect.unreachable)).toEqual({ dbHosts: '' })
  expect(Object.values(parseEnvFile('ConnectionStrings__Postgres=', '.env'))).toEqual([''])
})

function read(text: string, known?: Set<string>) {
  const warnings: string[] = []
  try {
    parseEnvFile(text, '.env', (message) => warnings.push(message), known)
  } catch {
    return 'refused'
  }
  return warnings.some((one) => one.includes('public name')) ? 'warned' : 'silent'
}

// EIGENX_TEE_TEST_KEYS=2000 repeats the measurement of docs/reference/test-coverage.md.
it('passes no wrapped or pasted key silently', () => {
  const count = Number(readEnvironment('EIGENX_TEE_TEST_KEYS') ?? 120)
  for (const [way, files] of listPastedKeys(
    count,
    readEnvironment('EIGENX_TEE_TEST_SEED') ?? '1',
  )) {
    const isWhole = /below its name|without a name/.test(way)
    const passing = files.filter((text) =>
      isWhole ? read(text) !== 'refused' : read(text) === 'silent',
    )
    expect(passing, way).toEqual([])
  }
})

it('refuses the end of a line that a terminal broke at column 80, and does not quote it', () => {
  const line = `SESSION_SECRET=${btoa('an example of a session secret, made up for this case: 64 bytes.')}`
  expect(() => parseEnvFile(`${line.slice(0, 80)}\n${line.slice(80)}`, '.env')).toThrow(
    /^\.env, line 2: this line looks like base64, [a-z ,;]+NAME=, [a-z ]+NAME=""$/,
  )
})

it.each([
  'S3_BUCKET',
  'K8S_E2E_HOST',
  'OAUTH2CLIENTID',
  'http_proxy',
  'LuisAPIKey',
  'QnAKnowledgebaseId',
  'GITEA__server__ROOT_URL',
  'OPENAI_API_KEY',
  'DB_USERNAME',
])('reads the empty variable %s without a warning, also below a key', (name) => {
  expect([read(`${name}=`), read(`KEY=${FULL}\n${name}= # optional`)]).toEqual(['silent', 'silent'])
})

it('checks only a new name without a value', () => {
  const name = 'aB3xY9kQ2mZw'
  expect(read(`${name}=`)).toBe('refused')
  for (const value of ['""', "''", 'x']) expect(read(`${name}=${value}`)).toBe('silent')
  expect(read(`${name}=`, new Set([name]))).toBe('silent')
})

it('reads a value that begins with =, as no text follows a key’s padding', () => {
  const values = parseEnvFile('DB_PASSWORD==x7k\nPIN===3.9', '.env', expect.unreachable)
  expect(values).toEqual({ DB_PASSWORD: '=x7k', PIN: '==3.9' })
  for (const rest of ['', ',x', ':x', ']', ' x']) expect(read(`Qw==${rest}`)).toBe('refused')
})

it.each([']', ':6379', ' next'])('warns of the end of a wrapped key before %j', (rest) => {
  expect(read(`KEY=${FULL}\n${SHORT_END}${rest}`)).toBe('warned')
})

it.each(['HTTP_ADDRESS=:80', 'PORT=:80', 'DB_NAME= shop', 'dbPass = x', 'dbPass= "x"'])(
  'reads %s without a warning, also below a key',
  (line) => expect(read(`KEY=${FULL}\n${line}`)).toBe('silent'),
)
