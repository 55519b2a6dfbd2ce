import { expect, it } from 'vitest'
import { redactReason } from '../../../sdk/chain/provider-reason.ts'

const PROVIDER = 'https://user:pass%21word@tenant7.rpc.example/v2/Ab3dEf9h?key=query-secret'
const ADDRESS = `0x${'ab12'.repeat(10)}`

it.each([
  'transaction gas limit too high (cap: 16777216, tx: 17778000)',
  'TxGasLimitGreaterThanCap',
  `sender ${ADDRESS} has 1000000000000000000000000000 wei`,
])('a reason stays as it is: %s', (message) => {
  expect(redactReason(message, PROVIDER)).toBe(message)
})

it.each([
  '"ab3def9h",',
  'pass!word',
  'key=query-secret',
  'tenant7',
  'wss://other',
  'dXNlcjpwYXNzIXdvcmQxMjM0NTY=',
])('a word that may be an API key is redacted: %s', (word) => {
  expect(redactReason(`no plan for ${word} today`, PROVIDER)).toBe('no plan for [redacted] today')
})

it('a reason is one short line without control characters', () => {
  expect(redactReason('a\r\n\u001b[2Jb\u202e', PROVIDER)).toBe('a [2Jb')
  expect(redactReason('no '.repeat(100_000), PROVIDER)).toHaveLength(200)
})

it.each(['no plan for "%s"', 'no plan for {"basic":"%s"}', 'no plan for Basic %s'])(
  'the login’s base64 is redacted in: %s',
  (template) => {
    const message = template.replace('%s', btoa('team:hunter!22'))
    expect(redactReason(message, 'https://team:hunter%2122@rpc.example/')).toMatch(/\[redacted\]$/)
  },
)
