import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption'
import { expect, test } from 'vitest'
import { readRecipient } from '../../../helper/logs/age.ts'
import { encryptLine } from '../../../helper/logs/line.ts'
import { createDecrypter } from '../../../toolkit/logs/decrypt.ts'
import { decodeChunks, MAX_LINE_BYTES } from '../../../toolkit/logs/input.ts'
import { pipeLogs } from '../../../toolkit/logs/pipe.ts'

const identity = await generateX25519Identity()
const recipient = await identityToRecipient(identity)
const encrypt = (offset: number, text: string): string =>
  encryptLine({ stream: 'a'.repeat(16), offset, bytes: Buffer.from(text) }, [
    readRecipient(recipient),
  ]).trim()
const LINES = [encrypt(0, 'one\npaid 10'), encrypt(11, '00\n')]
const time = '2027-01-15T08:00:00.123Z'
const EXPECTED = [`[pod/w-0] ${time} one`, `[pod/w-0] ${time} paid 1000`]
const json = JSON.stringify

async function read(input: string | Buffer, size = 97): Promise<string[]> {
  const bytes = Buffer.from(input)
  const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  )
  const out: string[] = []
  const write = async (lines: readonly string[]) => out.push(...lines) >= 0
  await pipeLogs(decodeChunks(Readable.from(chunks)), [identity], { write, notice: () => {} })
  return out
}

test.each<[string, unknown]>([
  ['Fluent Bit', LINES.map((log) => ({ log, time, kubernetes: { pod_name: 'w-0' } }))],
  [
    'Cloud Logging',
    LINES.map((textPayload) => ({
      resource: { labels: { pod_name: 'w-0' } },
      textPayload,
      timestamp: time,
    })),
  ],
  [
    'CloudWatch',
    {
      events: LINES.map((log) => ({
        logStreamName: 's',
        timestamp: Date.parse(time),
        message: json({ log, kubernetes: { pod_name: 'w-0' } }),
      })),
    },
  ],
  [
    'Logs Insights',
    {
      results: LINES.map((value) => [
        { field: '@timestamp', value: time },
        { field: '@message', value },
        { field: 'kubernetes.pod_name', value: 'w-0' },
      ]),
    },
  ],
  [
    'Azure Monitor',
    {
      tables: [
        {
          columns: ['LogMessage', 'TimeGenerated', 'PodName'].map((name) => ({ name })),
          rows: LINES.map((line) => [line, time, 'w-0']),
        },
      ],
    },
  ],
  [
    'Loki',
    {
      data: {
        result: [
          { stream: { pod: 'w-0' }, values: LINES.map((line) => [`${Date.parse(time)}`, line]) },
        ],
      },
    },
  ],
  [
    'Elasticsearch',
    {
      hits: {
        hits: LINES.map((message) => ({
          _source: {
            message,
            event: { original: message },
            '@timestamp': time,
            kubernetes: { pod: { name: 'w-0' } },
          },
        })),
      },
    },
  ],
])('an export in the form of %s keeps its times and pods', async (_, value) => {
  const escaped = json(value)
    .replaceAll('+', '\\u002B')
    .replaceAll('v1:', 'v1\\u003a')
    .replaceAll('/', '\\/')
  const records = [value].flat().map((one) => json(one))
  for (const text of [json(value), json(value, null, 2), escaped, records.join('\r\n')])
    expect(await read(text)).toEqual(EXPECTED)
})

test('CSV keeps its times and pods, also with a line feed in a value', async () => {
  const rows = LINES.map((line) => `${time},"${line}\n","a ""b"", c",w-0`)
  expect((await read(['@timestamp,message,note,pod', ...rows].join('\r\n'))).slice(1)).toEqual(
    EXPECTED,
  )
})

const TEXT = LINES.map((line) => `[pod/w-0] ${time} ${line}\r\n`).join('')
test.each([
  ['CRLF', TEXT],
  ['CR', TEXT.replaceAll('\n', '')],
  ['gzip', gzipSync(TEXT)],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(`\ufeff${TEXT}`, 'utf16le').swap16()],
  ['every line twice', TEXT + TEXT],
])('text with %s is read, also byte by byte', async (_, input) => {
  expect(await read(input, 1)).toEqual(EXPECTED)
})

test('a line that arrives late is printed, and only once', async () => {
  const lines = [2, 0, 1, 0, 2].map((at) => encrypt(2 * at, `${at}\n`))
  expect(await read(lines.join('\n'))).toEqual(['2', '0', '1'])
})

test('JSON without an encrypted line passes unchanged, and a cut-off record loses no other', async () => {
  const plain = [
    '{"message":"a"}',
    '{',
    ' "b": [1]',
    '}',
    '[INFO] c',
    '['.repeat(100),
    '{"d":"e',
    '{"f":1,',
  ]
  const records = LINES.map((log) => json({ log, time, pod: 'w-0' }))
  expect(await read([...plain, ...records].join('\n'))).toEqual([...plain, ...EXPECTED])
  expect(await read(`[{"log":"plain"},${records.join()},{"lo`)).toEqual([
    'plain',
    ...EXPECTED,
    '"lo',
  ])
})

test('an export on one line of several MiB loses nothing', async () => {
  const texts = Array.from({ length: 170 }, (_, at) => `${at}`.padEnd(9999, '.'))
  const lines = texts.map((text, at) => encrypt(10_000 * at, `${text}\n`))
  for (const input of [json(lines.map((log) => ({ log }))), json(lines), lines.join(' ')]) {
    expect(input.length).toBeGreaterThan(2 * MAX_LINE_BYTES)
    expect((await read(input, 65_536)).join() === texts.join()).toBe(true)
  }
})

test('no input is read while the reader waits, or after it has closed the pipe', async () => {
  const events: string[] = []
  function* input(): Generator<string> {
    while (events.push('read') < 100) yield 'line\n'
  }
  const write = async (): Promise<boolean> => {
    await new Promise((resolve) => setImmediate(resolve))
    return events.push('written') < 4
  }
  await pipeLogs(input(), [identity], { write, notice: () => {} })
  expect(events).toEqual(['read', 'written', 'read', 'written'])
})

test('a file of age-encryption opens at each position, and not with a flipped bit', async () => {
  const other = await identityToRecipient(await generateX25519Identity())
  const decrypt = createDecrypter([await generateX25519Identity(), identity])
  for (const recipients of [
    [other, recipient],
    [recipient, other],
  ]) {
    const encrypter = new Encrypter()
    for (const one of recipients) encrypter.addRecipient(one)
    const file = await encrypter.encrypt('text')
    expect(String(decrypt(Buffer.from(file)))).toBe('text')
    for (let at = 0; at < file.length; at += 5) {
      expect(decrypt(Buffer.from(file.with(at, (file[at] ?? 0) ^ 1)))).toBeUndefined()
      expect(decrypt(Buffer.from(file.subarray(0, at)))).toBeUndefined()
    }
  }
})
