import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { createIdentityCache, type IdentityState } from '../../../helper/identity/cache.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { responseSchemas } from '../../../helper/socket/api.ts'
import type { HelperAppDeps } from '../../../helper/socket/app.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { countRuns } from '../../kit/variants.ts'
import { APP_ID, identityOf, makeCluster, makeHelper } from '../kit.ts'

const cluster = makeCluster(3)
const SECRET = 'hunter2'
const RSA_PAIR = { privateKey: Uint8Array.of(0x30, 0, 1), publicKey: Uint8Array.of(0x30, 2) }

const makeIdentity = (): AppIdentity =>
  identityOf({
    appKey: cluster.appKey.slice(),
    masterPublicKey: cluster.masterPublicKey,
    environment: new Map([['DB', { value: SECRET, sealed: true }]]),
  })

const makeApp = (deps: Partial<HelperAppDeps> = {}) =>
  makeHelper(makeIdentity(), { rsa: { make: async () => RSA_PAIR }, ...deps })

const post = (body = '', headers = {}) => ({
  method: 'POST',
  body,
  headers: { 'eigenx-request': 'true', ...headers },
})

async function refusal(
  response: Response,
): Promise<{ status: number; code: unknown; path: unknown }> {
  expect(response.headers.get('content-type')).toBe('application/problem+json')
  const problem = await response.json()
  expect(problem).toMatchObject({ status: response.status, title: problem.message })
  expect(problem.requestId).toMatch(/^[0-9a-f-]{36}$/)
  return { status: response.status, code: problem.code, path: problem.details.path }
}

describe('requests', () => {
  test('requests without a body use the defaults', async () => {
    const { app } = makeApp()
    const response = await app.request('/GetMnemonic', post())
    expect(response.headers.get('cache-control')).toBe('no-store')
    expect(responseSchemas.GetMnemonic.parse(await response.json()).words).toBe(24)
    expect((await (await app.request('/GetMnemonic', post('{"words":12}'))).json()).words).toBe(12)
  })

  test.each(['socket', 'loopback'] as const)(
    'SSRF requests get no key from the %s (the socket with allow_socket_get = false)',
    async (carrier) => {
      const { app } = makeApp({ carrier, allowSocketGet: carrier !== 'socket' })
      const headers = { host: 'localhost' }
      expect(await refusal(await app.request('/GetMnemonic', { headers }))).toMatchObject({
        status: 405,
      })
      for (const value of ['', 'false'])
        expect(
          await refusal(
            await app.request('/GetMnemonic', post('', { ...headers, 'eigenx-request': value })),
          ),
        ).toMatchObject({ status: 403, code: 'METHOD_DISABLED' })
      expect((await app.request('/GetMnemonic', post('', headers))).status).toBe(200)
    },
  )

  test('requests in the deprecated forms get the same response on the socket', async () => {
    const { app } = makeApp()
    const expected = await (await app.request('/GetAddresses', post('{"count":2}'))).json()
    expect(await (await app.request('/GetAddresses?count=2')).json()).toEqual(expected)
    const headerless = { method: 'POST', body: '{"count":"2"}' }
    expect(await (await app.request('/GetAddresses', headerless)).json()).toEqual(expected)
    expect(await (await app.request('/GetKey?path=7')).json()).toMatchObject({ path: '7' })
    for (const query of ['count=1&count=2', 'count=1e1', 'other=1'])
      expect(await refusal(await app.request(`/GetAddresses?${query}`))).toMatchObject({
        status: 400,
      })
    expect((await app.request('/Attest?data=00')).status).toBe(405)
  })

  test('requests to every endpoint get a response that matches its schema', async () => {
    const { app } = makeApp()
    const paths = {
      GetMnemonic: {},
      GetAddresses: { count: 2, start: 1 },
      GetKey: { path: 'wallet/hot', algorithm: 'ed25519', scope: 'instance:7' },
      ProveKey: { path: "m/44'/60'/0'/0/0", algorithm: 'evm' },
      Attest: { data: 'c0ffee' },
      GetTlsKey: { domain: 'a.example', version: 3 },
      GetStorageKey: { name: 'db' },
      GetSecret: { name: 'DB' },
      Info: {},
      Refresh: {},
      Doctor: {},
      Version: {},
    } as const
    for (const [name, request] of Object.entries(paths)) {
      const response = await app.request(`/${name}`, post(JSON.stringify(request)))
      expect(response.status, name).toBe(200)
      const schema = responseSchemas[name as keyof typeof paths]
      expect(schema.safeParse(await response.json()).success, name).toBe(true)
    }
  })

  test('requests for an RSA key get DER, or OVERLOADED when the queue is full', async () => {
    const seeds: Uint8Array[] = []
    const made = makeApp({
      rsa: {
        make: async ({ seed, bits }) => {
          expect(bits).toBe(3072)
          seeds.push(seed)
          return RSA_PAIR
        },
      },
    })
    for (const path of ['a', 'b', 'a']) {
      const request = JSON.stringify({ path, algorithm: 'rsa-3072' })
      const answer = await made.app.request('/GetKey', post(request))
      expect(responseSchemas.GetKey.parse(await answer.json())).toMatchObject({
        algorithm: 'rsa-3072',
        path,
        privateKey: '300001',
        publicKey: '3002',
      })
    }
    expect(seeds.map((seed) => seed.length)).toEqual([32, 32, 32])
    expect(seeds[0]).toEqual(seeds[2])
    expect(seeds[0]).not.toEqual(seeds[1])
    expect(seeds[0]).not.toEqual(cluster.appKey.slice(0, 32))
    const overloaded = new EigenxError(
      'OVERLOADED',
      'm',
      { limit: 16, retryAfterSeconds: 10 },
      { stage: 'key' },
    )
    const full = makeApp({ rsa: { make: () => Promise.reject(overloaded) } })
    const refused = await full.app.request('/GetKey', post('{"path":"a","algorithm":"rsa-2048"}'))
    expect(await refusal(refused)).toMatchObject({ status: 503, code: 'OVERLOADED' })
  })

  test.each([
    ['not JSON', '/GetKey', '{', 400, ''],
    ['a list', '/GetKey', '[]', 400, ''],
    ['a missing field', '/GetKey', '{}', 400, 'path'],
    ['an unknown field', '/GetKey', '{"path":"a","purpose":"b"}', 400, ''],
    ['an unknown algorithm', '/GetKey', '{"path":"a","algorithm":"rsa"}', 400, 'algorithm'],
    ['a scope of no kind', '/GetKey', '{"path":"a","scope":"operator"}', 400, 'scope'],
    ['a scope with blanks', '/GetKey', '{"path":"a","scope":"instance: x"}', 400, 'scope'],
    ['a path with a line break', '/GetKey', '{"path":"a\\nb"}', 400, 'path'],
    ['13 words', '/GetMnemonic', '{"words":13}', 400, 'words'],
    ['too many addresses', '/GetAddresses', '{"count":1000}', 400, 'count'],
    ['half an address', '/GetAddresses', '{"count":1.5}', 400, 'count'],
    ['a domain with a slash', '/GetTlsKey', '{"domain":"a/b"}', 400, 'domain'],
    ['a domain of dots', '/GetTlsKey', '{"domain":".."}', 400, 'domain'],
    ['a field where none fits', '/Info', '{"a":1}', 400, ''],
  ])('requests with %s are refused, naming the field', async (_, path, body, status, field) => {
    const { app } = makeApp()
    expect(await refusal(await app.request(path, post(body)))).toEqual({
      status,
      code: 'REQUEST_INVALID',
      path: field,
    })
  })

  test('an oversized body, an unknown route and a wrong HTTP method are refused', async () => {
    const { app } = makeApp()
    const large = await app.request('/GetKey', post(JSON.stringify({ path: 'x'.repeat(20_000) })))
    expect(await refusal(large)).toMatchObject({ status: 413, code: 'INPUT_TOO_LARGE' })
    expect(await refusal(await app.request('/GetAppKey', post()))).toMatchObject({ status: 404 })
    const wrongMethod = await app.request('/GetKey', { method: 'DELETE' })
    expect(wrongMethod.headers.get('allow')).toBe('POST')
    expect(await refusal(wrongMethod)).toEqual({
      status: 405,
      code: 'REQUEST_INVALID',
      path: '/GetKey',
    })
  })

  test('a prototype property as a secret name or route gets 404', async () => {
    const { app } = makeApp()
    expect(
      await refusal(await app.request('/GetSecret', post('{"name":"__proto__"}'))),
    ).toMatchObject({
      status: 404,
      code: 'SECRET_NOT_FOUND',
    })
    expect(await refusal(await app.request('/constructor', post()))).toMatchObject({ status: 404 })
  })
})

describe('web pages', () => {
  test('web pages cannot reach the loopback port through DNS rebinding', async () => {
    const { app } = makeApp({ carrier: 'loopback' })
    const ask = (host: string) => app.request('/GetMnemonic', post('', { host }))
    for (const host of ['127.0.0.1:8007', 'localhost', '[::1]:8007'])
      expect((await ask(host)).status).toBe(200)
    for (const host of ['evil.example', '127.0.0.1.evil.example', ''])
      expect(await refusal(await ask(host))).toMatchObject({ status: 403 })
  })

  test('web pages fail the CORS preflight for the request header', async () => {
    const { app } = makeApp({ carrier: 'loopback' })
    const headers = { host: 'localhost', origin: 'http://evil.example' }
    const preflight = await app.request('/GetMnemonic', { method: 'OPTIONS', headers })
    expect(preflight.status).toBe(405)
    expect([...preflight.headers.keys()].filter((name) => name.includes('allow-'))).toEqual([])
  })

  test('the Unix socket accepts any host name, because web pages cannot reach it', async () => {
    const { app } = makeApp()
    expect((await app.request('/Version', post('', { host: 'eigenx' }))).status).toBe(200)
  })
})

describe('refusals', () => {
  const quorum = new EigenxError('QUORUM_NOT_REACHED', '1 of 2', {
    needed: 2,
    got: 1,
    refusals: [{ operator: '0x1', code: 'RELEASE_MISMATCH', message: 'm' }],
  })

  test('the operators’ refusals reach the app with every reason', async () => {
    const { app } = makeApp({
      identity: {
        get: () => Promise.reject(quorum),
        refresh: () => Promise.reject(quorum),
        state: () => ({ status: 'retrying', attempts: 1, code: quorum.code, message: 'm' }),
        stop: () => {},
      },
    })
    const response = await app.request('/GetMnemonic', post())
    expect(response.status).toBe(503)
    expect((await response.json()).details).toEqual(quorum.details)
    const health = await app.request('/health')
    expect([health.status, (await health.json()).code]).toEqual([503, 'QUORUM_NOT_REACHED'])
    expect((await app.request('/Version', post())).status).toBe(200)
  })

  test.each([
    ['CONTRACT_UNEXPECTED', { contract: 'AllocationManager', call: 'getMembers' }],
    ['OPERATOR_SET_INVALID', { reason: 'empty' }],
  ] as const)('the chain error %s gets status 502', async (code, details) => {
    const reason = new EigenxError(code, 'm', details)
    const { app } = makeApp({
      identity: {
        get: () => Promise.reject(reason),
        refresh: () => Promise.reject(reason),
        state: () => ({ status: 'retrying', attempts: 1, code, message: 'm' }),
        stop: () => {},
      },
    })
    expect(await refusal(await app.request('/GetMnemonic', post()))).toMatchObject({
      status: 502,
      code,
    })
  })

  test('an internal error reveals no details in the response or the log', async () => {
    const { app, logged } = makeApp({
      identity: {
        get: () => Promise.reject(new Error(SECRET)),
        refresh: () => Promise.reject(new Error(SECRET)),
        state: () => ({ status: 'starting', attempts: 0 }),
        stop: () => {},
      },
    })
    const text = await (await app.request('/GetMnemonic', post())).text()
    expect(JSON.parse(text).code).toBe('INTERNAL')
    expect(text + logged.join()).not.toContain(SECRET)
  })

  test('a refusal is logged by its code, without request or response content', async () => {
    const { app, logged } = makeApp()
    await app.request('/GetSecret', post('{"name":"DB"}'))
    await app.request('/GetSecret', post(`{"name":"${SECRET}"}`))
    expect(logged).toHaveLength(1)
    expect(logged[0]).toContain('SECRET_NOT_FOUND')
    expect(logged[0]).not.toContain(SECRET)
  })
})

test('no garbage request on loopback gets a secret or status 500', async () => {
  const { app } = makeApp({ carrier: 'loopback' })
  const pieces = [
    '/',
    'GetSecret',
    '..',
    '%',
    '%2F',
    '%ff',
    '?',
    '#',
    'name=DB',
    '\\',
    'http://',
    'é',
  ]
  const target = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 6 })
  const body = fc.oneof(fc.string({ unit: 'binary' }), fc.json(), fc.constant('{"name":"DB"}'))
  const method = fc.constantFrom('GET', 'HEAD', 'POST', 'PUT')
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom('', '/', '/GetSecret'),
      target,
      method,
      body,
      async (start, rest, method, body) => {
        const response = await app.request(start + rest, {
          method,
          body,
          headers: { host: 'localhost' },
        })
        expect([400, 403, 404, 405]).toContain(response.status)
        expect(await response.text()).not.toContain(SECRET)
      },
    ),
    { numRuns: countRuns(500) },
  )
})

test('openapi.json names every endpoint', async () => {
  const { app } = makeApp()
  const document = await (await app.request('/openapi.json')).json()
  expect(document.openapi).toBe('3.1.0')
  expect(document.servers).toEqual([{ url: 'http://127.0.0.1:8010' }])
  // The guest's port serves no deprecated route, and generators skip a header with a `const` schema.
  expect(Object.keys(document.paths['/GetMnemonic'])).toEqual(['post'])
  expect(document.paths['/GetMnemonic'].post.parameters[0].schema).not.toHaveProperty('const')
  expect(Object.keys(document.paths)).toHaveLength(14)
  expect(Object.keys(document.paths['/health'].get.responses)).toEqual(['200', '503', 'default'])
  expect(
    document.paths['/GetTlsKey'].post.requestBody.content['application/json'].schema.properties
      .version.maximum,
  ).toBe(2 ** 24 - 1)
  expect(
    document.paths['/GetKey'].post.requestBody.content['application/json'].schema.required,
  ).toEqual(['path'])
})

describe('the identity', () => {
  test('the identity is obtained once for all waiting requests', async () => {
    let attempts = 0
    const cache = createIdentityCache({
      obtain: async () => {
        attempts++
        return makeIdentity()
      },
    })
    const [a, b] = await Promise.all([cache.get(), cache.get()])
    expect(a).toBe(b)
    expect(attempts).toBe(1)
    cache.stop()
    expect(a.appKey.every((byte) => byte === 0)).toBe(true)
  })

  test('obtaining the identity is retried with backoff, and the last error is reported meanwhile', async () => {
    const states: IdentityState[] = []
    let attempts = 0
    const cache = createIdentityCache({
      obtain: async () => {
        if (++attempts < 3) throw new Error('operators are starting')
        return makeIdentity()
      },
      onAttempt: (state) => states.push(state),
      firstPauseMs: 5,
      longestPauseMs: 10,
    })
    await expect(cache.get()).rejects.toThrow()
    await expect.poll(() => cache.state().status).toBe('ready')
    expect((await cache.get()).appId).toBe(APP_ID)
    expect(states.map(({ status }) => status)).toEqual(['retrying', 'retrying', 'ready'])
    cache.stop()
  })

  test('a refresh updates the environment, keeps the key, and merges concurrent calls', async () => {
    const found = [makeIdentity()]
    let attempts = 0
    const cache = createIdentityCache({
      obtain: async () => {
        const next = { ...makeIdentity(), environmentSha256: String(attempts++) }
        found.push(next)
        return next
      },
      freshMs: 0,
    })
    const first = await cache.get()
    const [a, b] = await Promise.all([cache.refresh(), cache.refresh()])
    expect([a, await cache.get()]).toEqual([b, b])
    expect([first.environmentSha256, a.environmentSha256]).toEqual(['0', '1'])
    expect(a.appKey).toBe(first.appKey)
    expect(a.appKey).toEqual(cluster.appKey)
    expect(found.at(-1)?.appKey.every((byte) => byte === 0)).toBe(true)
    cache.stop()
    expect(first.appKey.every((byte) => byte === 0)).toBe(true)
  })

  test('the identity is unchanged if a refresh is refused or comes too soon', async () => {
    const answers = [async () => makeIdentity(), () => Promise.reject(new Error('refused'))]
    const obtain = () => answers.shift()?.() ?? Promise.reject(new Error('asked too often'))
    const cache = createIdentityCache({ obtain, freshMs: 0 })
    const first = await cache.get()
    await expect(cache.refresh()).rejects.toThrow('refused')
    expect(await cache.get()).toBe(first)
    expect(first.appKey).toEqual(cluster.appKey)
    expect(cache.state().status).toBe('ready')
    cache.stop()
    const patient = createIdentityCache({ obtain: async () => makeIdentity() })
    expect(await patient.refresh()).toBe(await patient.get())
    patient.stop()
  })

  test('an identity that arrives after shutdown is wiped', async () => {
    const identity = makeIdentity()
    let deliver: (identity: AppIdentity) => void = () => {}
    const cache = createIdentityCache({
      obtain: () => new Promise((resolve) => (deliver = resolve)),
    })
    const waiting = cache.get()
    cache.stop()
    deliver(identity)
    await expect(waiting).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
    expect(identity.appKey.every((byte) => byte === 0)).toBe(true)
  })
})
