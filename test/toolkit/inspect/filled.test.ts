// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { isNamedLikeAddress, listHostPlaceholders } from '../../../toolkit/assessment/addresses.ts'
import { DISCLOSED_FILES } from '../../../toolkit/chain/release-info.ts'
import { listCaveats } from '../../../toolkit/inspect/report.ts'
import { inspect, releaseOfPod, variables } from './apps.ts'
import type { Env } from './kit.ts'
import { imageOf } from './workloads.ts'

const URL = 'postgres://app:${sealed.PASSWORD}@localhost/app'

function guarded(container: object, file?: string, field = 'data'): Env {
  const head = { apiVersion: 'v1', metadata: { name: 'app' } }
  const volumeMounts = file === undefined ? [] : [{ name: 'v', mountPath: '/conf' }]
  const spec = {
    containers: [{ name: 'app', image: imageOf(1), volumeMounts, ...container }],
    volumes: [{ name: 'v', configMap: { name: 'app' } }],
  }
  const a = Buffer.from(file ?? '').toString(field === 'data' ? 'utf8' : 'base64')
  const podYaml = [
    { ...head, kind: 'Pod', spec },
    { ...head, kind: 'ConfigMap', [field]: { a } },
  ]
    .map((one) => JSON.stringify(one, null, 1))
    .join('\n---\n')
  const files = file !== undefined &&
    !file.startsWith('sealed.') && {
      [DISCLOSED_FILES]: gzipSync(JSON.stringify([file])).toString('base64'),
    }
  return { ...releaseOfPod({}, { podYaml, guardedStart: true }), ...files }
}

describe.each([false, true])('with strict = %s', (strict) => {
  const run = (release: Env, accepted: readonly string[] = []) =>
    inspect([release], { strict, encryptedEnv: 'ab', accepted })

  test.each([
    'NODE_OPTIONS',
    'LD_PRELOAD',
    'PATH',
    'PIP_INDEX_URL',
    'MODE',
    'PLUGIN_DIR',
    'DATABASE_URL',
  ])('a filled %s has the verdict of a sealed one', async (name) => {
    const [filled, sealed] = await Promise.all(
      ['/a${sealed.X}', 'sealed.X'].map((value) => run(guarded(variables({ [name]: value })))),
    )
    expect(filled?.title).toBe(sealed?.title)
  })

  test('a filled file fails if it is run as code, like a sealed one', async () => {
    const command = { command: ['sh', '/conf/a'] }
    expect((await run(guarded(command, 'echo a'))).title).toBe('Needs review')
    for (const file of ['echo ${sealed.X}', 'sealed.X'])
      expect((await run(guarded(command, file))).title).toBe('Verification failed')
  })

  test('a filled file is shown with its placeholder, and needs another review than the same literal text', async () => {
    const literal = await run(guarded({}, URL, 'binaryData'))
    expect(literal.shown).not.toContain('with secrets')
    const { title, shown, hashes } = await run(guarded({}, URL), literal.hashes)
    expect([title, shown]).toEqual(['Needs review', expect.stringContaining(`/conf/a:1: ${URL}`)])
    expect(shown).toContain('file with secrets /conf/a')
    expect((await run(guarded({}, URL), hashes)).title).toBe('Verified')
  })
})

test('the strict review covers the text around a placeholder, and that the guard fills it', async () => {
  const run = (value: string, accepted: readonly string[] = []) =>
    inspect([guarded(variables({ DATABASE_URL: value }))], { strict: true, accepted })
  const { shown, hashes } = await run(URL)
  expect(shown).toContain(`variable with secrets DATABASE_URL=${URL}`)
  expect((await run(URL, hashes)).title).toBe('Verified')
  for (const other of [URL.replace('localhost', 'other'), URL.replace('$', '$$$$')])
    expect((await run(other, hashes)).title).toBe('Needs review')
})

test('the hash of a review with filled texts stays', async () => {
  const release = guarded(variables({ DATABASE_URL: URL }), URL)
  expect((await inspect([release], { strict: true })).hashes).toMatchInlineSnapshot(`
    [
      "e109b7068c5b3af0a337dacbda7ac789ada016d0fcc0f67bc8932501e3556839",
    ]
  `)
})

test('addresses that secrets choose are named beside "Verified"', async () => {
  const env = {
    PRICE_API_URL: 'sealed.A',
    TOKEN: 'sealed.B',
    DATABASE_URL: URL,
    API: 'https://${sealed.REGION}.example.com',
  }
  const release = guarded(variables(env), 'upstream = db${sealed.SHARD}:5432')
  const { hashes: accepted } = await inspect([release], { strict: true })
  const { title, report } = await inspect([release], { strict: true, accepted })
  expect([title, report.exitCode]).toEqual(['Verified', 0])
  expect(listCaveats(report)).toContain(
    'Secrets choose these addresses, so the owner can change them without a new review: PRICE_API_URL, ${sealed.REGION} in API, ${sealed.SHARD} in /conf/a.',
  )
})

test('a name is that of an address by its words', () => {
  const addresses =
    'PRICE_API_URL RPC_URL_MAINNET rpcUrl db.host PGHOST SENTRY_DSN OPENAI_API_BASE S3_ENDPOINT HTTPS_PROXY PAYOUT_ADDRESS MONGO_URI'.split(
      ' ',
    )
  const others = 'TOKEN SSH_HOST_KEY WEBHOOK_SECRET GHOST CURL SERVER_PASSWORD ZIP'.split(' ')
  expect([...addresses, ...others].filter(isNamedLikeAddress)).toEqual(addresses)
})

test.each([
  ['https://§', true],
  ['https://api.example.com§/v1', true],
  ['https://api.example.com:§', true],
  ['https://user:pass@§/app', true],
  ['https://§\\@example.com', true],
  ['mongodb://a.example.com,§/app', true],
  ['§://example.com', true],
  ['§.example.com', true],
  ['a example.§', true],
  ['app:pass@tcp(§)/app', true],
  ['reverse_proxy §', true],
  ['User=app;Host=§', true],
  ['{"baseUrl": "§"}', true],
  ['postgres://app:§@localhost/app', false],
  ['https://example.com/v2/§', false],
  ['https://example.com?key=§', false],
  ['Host=db.example.com;Password=§', false],
  ['Bearer §', false],
])('the placeholder of %j is in or beside a host: %s', (text, isAtHost) => {
  const found = listHostPlaceholders(text.replace('§', '${sealed.X}'), 'file', '/a')
  expect(found).toEqual(isAtHost ? ['${sealed.X} in /a'] : [])
})
