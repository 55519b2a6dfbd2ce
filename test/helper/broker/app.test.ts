import { createPrivateKey, type KeyObject } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { FlattenedEncrypt } from 'jose'
import { describe, expect, it, test } from 'vitest'
import { type BrokerDeps, createBrokerApp } from '../../../helper/broker/app.ts'
import type { FlattenedJwe } from '../../../helper/broker/jwe.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { decryptResponse } from '../../../toolkit/sim/cdh.ts'
import { inProcess } from '../socket/in-process.ts'

type Recorded = { from: string; line: string; headers: readonly string[]; body?: string }
type Vectors = {
  requests: readonly Recorded[]
  answers: readonly { teeKeypairPem: string; response: FlattenedJwe; plaintext: string }[]
}

const vectors: Vectors = JSON.parse(
  readFileSync(new URL('../../vectors/broker/requests.json', import.meta.url), 'utf8'),
)
const { privateKey, publicKey } = createKeyPair('ec', { namedCurve: 'P-256' })

const PASSWORD = 'correct horse battery staple'
const SECRETS: Readonly<Record<string, string>> = {
  'eigenx/env/DB_PASSWORD': Buffer.from(PASSWORD).toString('base64'),
  MNEMONIC: 'test test test',
  APP_SECRET: Buffer.from('for the app alone').toString('base64'),
  'eigenx/keys/release': Buffer.from('{"kty":"EC"}').toString('base64'),
  'default/credential/test': Buffer.from('{"auths":{}}').toString('base64'),
  'default/layer/key': Buffer.alloc(32, 0xff).toString('base64'),
  'default/text/plain': 'no base64!',
  'default/size/large': Buffer.alloc(4_000_001).toString('base64'),
}

const identity: BrokerDeps['identity'] = async () => ({
  appId: '0x1234',
  environment: new Map(
    Object.entries(SECRETS).map(([name, value]) => [name, { value, sealed: true }]),
  ),
})

function start(changes: Partial<BrokerDeps> = {}) {
  const refused: string[] = []
  const onRefusal: BrokerDeps['onRefusal'] = ({ path, reason }) =>
    void refused.push(`${path} ${reason}`)
  return { app: inProcess(createBrokerApp({ identity, onRefusal, ...changes })), refused }
}

type App = ReturnType<typeof inProcess>

/** Sends a recorded request; `key` takes the place of the one that the agent made. */
async function send(app: App, recorded: Recorded, extra: Record<string, string>, key?: KeyObject) {
  const [method = '', path = ''] = recorded.line.split(' ')
  const headers = Object.fromEntries(recorded.headers.map((line) => line.split(': ')))
  const body = recorded.body === undefined ? undefined : JSON.parse(recorded.body)
  if (body?.['runtime-data'] !== undefined && key !== undefined)
    body['runtime-data']['tee-pubkey'] = {
      ...key.export({ format: 'jwk' }),
      alg: 'ECDH-ES+A256KW',
    }
  return await app.request(`http://127.0.0.1${path}`, {
    method,
    headers: { ...headers, ...extra },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  })
}

const recorded = (line: RegExp, from = /./) => {
  const found = vectors.requests.find((one) => line.test(one.line) && from.test(one.from))
  if (found === undefined) throw new Error(`no recorded request ${line}`)
  return found
}

/** The three requests that a guest makes for one resource. */
async function ask(app: App, path: string, attest = recorded(/attest/), key = publicKey) {
  const challenge = await send(app, recorded(/auth/), {})
  expect(await challenge.json()).toMatchObject({ nonce: expect.any(String), 'extra-params': '' })
  const cookie = challenge.headers.get('set-cookie') ?? ''
  const attested = await send(
    app,
    attest,
    { cookie },
    attest.from.startsWith('rsa') ? undefined : key,
  )
  expect(attested.status).toBe(200)
  const { token } = (await attested.json()) as { token: string }
  const resource = { ...recorded(/^GET/), line: `GET /kbs/v0/${path} HTTP/1.1` }
  return await send(app, resource, { authorization: `Bearer ${token}` })
}

const opened = async (response: Response, key = privateKey) =>
  decryptResponse(key, (await response.json()) as FlattenedJwe).toString('latin1')

describe('the CDH model of these tests', () => {
  it.each(vectors.answers)('decrypts what a genuine CDH decrypted', (answer) => {
    const key = createPrivateKey(answer.teeKeypairPem)
    expect(decryptResponse(key, answer.response).toString()).toBe(answer.plaintext)
  })

  it('rejects a header in the member order of JWE libraries, as a genuine CDH does', async () => {
    const jwe = await new FlattenedEncrypt(Buffer.from('x'))
      .setProtectedHeader({ alg: 'ECDH-ES+A256KW', enc: 'A256GCM' })
      .encrypt(publicKey)
    expect(() => decryptResponse(privateKey, jwe as unknown as FlattenedJwe)).toThrow()
  })
})

test.each([
  ['resource/eigenx/env/DB_PASSWORD', 'correct horse battery staple'],
  ['eigenx/DB_PASSWORD', 'correct horse battery staple'],
  ['resource/eigenx/keys/release', '{"kty":"EC"}'],
  ['resource/default/credential/test', '{"auths":{}}'],
  ['resource/default/layer/key', '\u00ff'.repeat(32)],
])('a guest gets %s', async (path, value) => {
  expect(await opened(await ask(start().app, path))).toBe(value)
})

test('the broker serves each kind of recorded request', async () => {
  const { app } = start()
  for (const from of [/^denied/, /^initdata/])
    expect((await ask(app, 'eigenx/DB_PASSWORD', recorded(/attest/, from))).status).toBe(200)
  const large = createKeyPair('ec', { namedCurve: 'P-521' })
  const answer = await ask(app, 'eigenx/DB_PASSWORD', recorded(/attest/, /^p521/), large.publicKey)
  expect(await opened(answer, large.privateKey)).toBe(PASSWORD)
  for (const { line } of vectors.requests.filter((one) => one.line.startsWith('GET'))) {
    const [, path = ''] = /\/kbs\/v0\/(\S+)/.exec(line) ?? []
    expect([200, 404], path).toContain((await ask(app, path)).status)
  }
})

test('KBS protocol 0.2.0 has the key at the top level', async () => {
  const { app } = start()
  const auth = { ...recorded(/auth/), body: '{"version":"0.2.0","tee":"snp","extra-params":""}' }
  const cookie = (await send(app, auth, {})).headers.get('set-cookie') ?? ''
  const key = { ...publicKey.export({ format: 'jwk' }), alg: 'ECDH-ES+A256KW' }
  const body = JSON.stringify({ 'tee-pubkey': key, 'tee-evidence': '{}' })
  const attested = await app.request('http://127.0.0.1/kbs/v0/attest', {
    ...{ method: 'POST', body, headers: { cookie, host: '127.0.0.1:1' } },
  })
  const { token } = (await attested.json()) as { token: string }
  const answer = await send(
    app,
    { ...recorded(/^GET/), line: 'GET /kbs/v0/eigenx/DB_PASSWORD HTTP/1.1' },
    { authorization: `Bearer ${token}` },
  )
  expect(await opened(answer)).toBe(PASSWORD)
})

describe('a refusal is deferred to the resource request, in the format that the CDH parses', () => {
  const REFUSALS: readonly [path: string, status: number, detail: RegExp][] = [
    // Entries with a plain name are for the app alone, however a hub asks for them.
    ['resource/eigenx/env/MNEMONIC', 404, /no secret/],
    ['eigenx/MNEMONIC', 404, /no secret/],
    ['resource/eigenx/env/APP_SECRET', 404, /no secret/],
    ['eigenx/APP_SECRET', 404, /no secret/],
    ['resource/APP_SECRET', 404, /REPOSITORY/],
    ['APP_SECRET', 404, /REPOSITORY/],
    ['resource/eigenx/env/ABSENT', 404, /no secret eigenx.env.ABSENT/],
    ['resource/a/b', 404, /REPOSITORY/],
    ['resource/a/b/c/d', 404, /REPOSITORY/],
    ['resource/default/text/plain', 500, /not base64/],
    ['resource/default/size/large', 500, /too large/],
  ]
  it.each(REFUSALS)('%s', async (path, status, detail) => {
    const { app, refused } = start()
    const answer = await ask(app, path)
    expect(answer.status).toBe(status)
    expect(await answer.json()).toEqual({
      type: expect.stringMatching(/^https:\/\/github.com\/confidential-containers\/kbs\/errors\//),
      detail: expect.stringMatching(detail),
    })
    expect(refused).toHaveLength(1)
  })

  it('an RSA TEE key gets 403', async () => {
    const answer = await ask(start().app, 'eigenx/DB_PASSWORD', recorded(/attest/, /^rsa/))
    expect(answer.status).toBe(403)
    expect(await answer.text()).toMatch(/tee_key_algorithm/)
  })

  it('an unsupported protocol version gets 403', async () => {
    const { app } = start()
    const headers = { cookie: 'kbs-session-id=0.1.1', host: 'localhost:1' }
    const post = { method: 'POST', body: '{"tee-pubkey":{}}', headers }
    const { token } = (await (await app.request('/kbs/v0/attest', post)).json()) as {
      token: string
    }
    const answer = await app.request('/kbs/v0/eigenx/DB_PASSWORD', {
      headers: { host: 'localhost:1', authorization: `Bearer ${token}` },
    })
    expect([answer.status, await answer.text()]).toEqual([403, expect.stringContaining('0.1.1')])
  })

  it('a failed quorum gets 500 with the reason', async () => {
    const reason = new EigenxError('QUORUM_NOT_REACHED', '1 of 3 partial keys', {
      needed: 3,
      got: 1,
      refusals: [],
    })
    const answer = await ask(start({ identity: () => Promise.reject(reason) }).app, 'eigenx/A')
    expect([answer.status, await answer.text()]).toEqual([500, expect.stringContaining('1 of 3')])
  })

  it('slow operators cause a 500 with TIMEOUT', async () => {
    const { app } = start({ identity: () => new Promise(() => {}), timeoutMs: 1 })
    const answer = await ask(app, 'eigenx/A')
    expect([answer.status, await answer.text()]).toEqual([500, expect.stringContaining('TIMEOUT')])
  })
})

describe('the broker refuses what no unmodified client sends', () => {
  const CASES: readonly [name: string, path: string, init: RequestInit, status: number][] = [
    ['no JSON', 'auth', { method: 'POST', body: 'x' }, 400],
    ['another document', 'attest', { method: 'POST', body: '[]' }, 400],
    ['too much', 'attest', { method: 'POST', body: 'x'.repeat(4 * 1024 * 1024 + 1) }, 413],
    ['no token', 'eigenx/A', {}, 401],
    ['a token of others', 'eigenx/A', { headers: { authorization: 'Bearer a.b.c' } }, 401],
    ['another path', '../../etc/passwd', {}, 404],
  ]
  it.each(CASES)('%s', async (_, path, init, status) => {
    const headers = { host: '127.0.0.1:1', ...(init.headers as Record<string, string>) }
    const answer = await start().app.request(`http://127.0.0.1/kbs/v0/${path}`, {
      ...init,
      headers,
    })
    expect(answer.status).toBe(status)
  })

  it('a foreign Host header gets 403', async () => {
    const headers = { host: 'attacker.example:8006' }
    const answer = await start().app.request('/kbs/v0/auth', {
      method: 'POST',
      headers,
      body: '{}',
    })
    expect(answer.status).toBe(403)
  })

  it('a key that is not on its curve gets 401', async () => {
    const coordinate = 'A'.repeat(43)
    const key = { kty: 'EC', crv: 'P-256', x: coordinate, y: coordinate }
    const token = `e30.${Buffer.from(JSON.stringify({ key })).toString('base64url')}.e30`
    const headers = { host: '127.0.0.1:1', authorization: `Bearer ${token}` }
    expect((await start().app.request('/kbs/v0/eigenx/A', { headers })).status).toBe(401)
  })
})
