import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, describe, expect, it } from 'vitest'
import { encryptAge, readRecipient } from '../../../helper/logs/age.ts'
import { encryptLine } from '../../../helper/logs/line.ts'
import { releaseRow } from '../../../toolkit/inspect/chain-rows.ts'
import { stateOf } from '../../../toolkit/inspect/inspect.ts'
import { changesSince, parseEarlier } from '../../../toolkit/inspect/since.ts'
import { appOf, envOf, initdataOf, setOf } from '../inspect/kit.ts'
import { checkout, podOf } from '../release/kit.ts'

const identity = await generateIdentity()
const recipient = await identityToRecipient(identity)
const other = await identityToRecipient(await generateIdentity())
const folder = mkdtempSync(join(tmpdir(), 'logs-'))
afterAll(() => rmSync(folder, { recursive: true }))

const line = (offset: number, text: string | Buffer, stream = 'a', to = recipient): string =>
  encryptLine({ stream: stream.repeat(16), offset, bytes: Buffer.from(text) }, [readRecipient(to)])

function read(input: string | Buffer, key = identity) {
  writeFileSync(join(folder, 'input'), input)
  return checkout({ key }).run(`logs ${join(folder, 'input')} --key key`)
}

describe('logs', () => {
  it('joins the pieces of each container’s lines, and keeps prefixes and other lines', async () => {
    const bytes = Buffer.from('one\ncafé\nlast')
    const input = [
      `[pod/a] T1 ${line(0, bytes.subarray(0, 8))}`,
      `[pod/b] T2 ${line(0, 'other\n', 'b')}`,
      'a line of kubectl\n',
      `[pod/a] T3 ${line(8, bytes.subarray(8))}`,
    ]
    expect(await read(input.join(''))).toMatchObject({
      code: 0,
      out: [
        '[pod/a] T1 one',
        '[pod/b] T2 other',
        'a line of kubectl',
        '[pod/a] T3 café',
        '[pod/a] T3 last',
      ],
      err: [],
    })
  })

  const TEXT = line(0, 'one\n') + line(4, 'two\n')
  const records = TEXT.split(/(?<=\n)/).map((log) => JSON.stringify({ log, stream: 'stdout' }))
  it.each([
    ['CRLF and a byte order mark', `\ufeff${TEXT.replaceAll('\n', '\r\n')}`],
    ['UTF-16', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
    ['no final line feed', TEXT.trim()],
    ['JSON records', records.join('\n').replaceAll('/', '\\/')],
    ['one JSON array', `[${records.join()}]`],
  ])('reads a file with %s', async (_, input) => {
    expect(await read(input)).toMatchObject({ code: 0, out: ['one', 'two'], err: [] })
  })

  it('reports a missing start and a gap, joins nothing across them, and drops a repetition', async () => {
    const { out, err } = await read(line(5, 'cut') + line(20, 'next\n') + line(20, 'next\n'))
    expect(out).toEqual(['cut', 'next'])
    expect(err.join('\n')).toMatch(/first 5 bytes.*\n.*12 bytes are missing here$/)
  })

  it.each([
    ['another recipient', line(0, 'secret\n', 'b', other)],
    ['a truncated line', `${line(0, 'secret\n').slice(0, -9)}\n`],
  ])('prints the rest and fails for %s', async (_, bad) => {
    expect(await read(bad + line(0, 'one\n'))).toMatchObject({
      code: 1,
      out: ['one'],
      said: expect.stringMatching(`cannot decrypt a line\n1 of 2 encrypted lines .* ${recipient}`),
    })
  })

  it('reads a line that version 0.4.0 wrote', async () => {
    const stored = JSON.parse(readFileSync(new URL('stored-line.json', import.meta.url), 'utf8'))
    expect(await read(stored.line, stored.identity)).toMatchObject({
      code: 0,
      out: ['a stored line'],
    })
  })

  it('a forged log line without a position fails and is not printed', async () => {
    const file = encryptAge(Buffer.from('no position\n'), [readRecipient(recipient)])
    expect(await read(`eigenx-log-v1:${file.toString('base64')}`)).toMatchObject({
      code: 1,
      out: [],
    })
  })

  it('exits with 1 for unencrypted logs, and with 0 for empty input', async () => {
    expect([(await read('plain\n')).code, (await read('')).code]).toEqual([1, 0])
  })
})

describe('release prepare --logs-to', () => {
  it('takes several recipients, and prints them', async () => {
    const { code, text } = await checkout().prepare(`--logs-to ${recipient} --logs-to ${other}`)
    expect(code).toBe(0)
    for (const one of [recipient, other]) expect(text).toContain(one)
  })

  it('refuses a private key without repeating it', async () => {
    const { code, said } = await checkout().prepare(`--logs-to ${identity}`)
    expect([code, said.includes('a private key'), said.includes(identity)]).toEqual([
      2,
      true,
      false,
    ])
  })
})

it('inspect names the recipients, and --since a new one, also after an earlier version’s report', () => {
  const env = (logsTo: string[]) => envOf(initdataOf(0, podOf(0), { logsTo }))
  const [first, second] = [env([]), env([recipient])]
  expect(releaseRow(appOf([second])).warnings).toContainEqual(expect.stringContaining(recipient))
  const state = stateOf(appOf([first]), setOf())
  const report = JSON.stringify({ version: 1, app: '', chainId: 1, state }, (key, value) =>
    key === 'logRecipients' ? undefined : value,
  )
  for (const now of [appOf([first, second]), appOf([first], { pending: second })])
    expect(changesSince(parseEarlier(report, '').state, stateOf(now, setOf()))).toContain(
      `+ log recipient ${recipient}`,
    )
})

it('logs asks about --logs-to only if the release has no recipient', async () => {
  const input = join(folder, 'error')
  writeFileSync(input, 'unable to retrieve container logs\n')
  const app = checkout({ key: identity })
  const say = async () => (await app.run(`logs ${input} --key key`)).said
  expect(await say()).toContain('--logs-to?')
  await app.prepare(`--logs-to ${recipient}`)
  expect(await say()).toMatch(/^The input has no encrypted line\. The container may be starting/)
})
