import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createClient } from '../../../sdk/client/client.ts'
import { HELPER_URL, parseEndpoint, SIMULATOR_ENDPOINT } from '../../../sdk/client/endpoint.ts'
import { parseProblem } from '../../../sdk/client/problem.ts'
import type { Transport, TransportRequest } from '../../../sdk/client/types.ts'
import { EigenxError, isEigenxError } from '../../../sdk/errors.ts'
import { refusalOf } from '../../kit/errors.ts'

const origin = { appId: '0x1', masterPublicKey: 'ab', threshold: 3, operators: 4, epoch: 0 }
const key = { algorithm: 'ed25519', path: 'a', scope: 'app', privateKey: '11'.repeat(32), origin }

const rsaKey = {
  ...key,
  algorithm: 'rsa-2048',
  privateKey: `30${'11'.repeat(1000)}`,
  publicKey: `30${'22'.repeat(290)}`,
}

const answering =
  (value: unknown, status = 200, seen: TransportRequest[] = []): Transport =>
  async (request) => {
    seen.push(request)
    return { status, body: typeof value === 'string' ? value : JSON.stringify(value) }
  }

const codeOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'answered',
    (error: unknown) => (isEigenxError(error) ? error.code : `threw ${String(error)}`),
  )

describe('each method', () => {
  test('sends one request and gives typed values', async () => {
    const seen: TransportRequest[] = []
    const mnemonic = Array(24).fill('abandon').join(' ')
    const client = createClient({
      transport: answering({ mnemonic, words: 24, source: 'derived', origin }, 200, seen),
      timeoutMs: 1234,
    })
    expect(await client.getMnemonic({ words: 24, scope: 'app' })).toBe(mnemonic)
    expect(await client.getMnemonicInfo()).toMatchObject({ source: 'derived', origin })
    expect(seen).toEqual([
      { path: '/GetMnemonic', body: '{"words":24,"scope":"app"}', timeoutMs: 1234 },
      { path: '/GetMnemonic', body: '{}', timeoutMs: 1234 },
    ])
  })

  test('onChange fires when the environment changes, but not when a poll fails', async () => {
    const info = {
      version: '1',
      origin,
      initdataSha384: '',
      reportDataVersion: 2,
      quorum: [],
      refusals: [],
      marks: [],
    }
    const environments = ['', 'a', 'a', '', 'b']
    const seen: string[] = []
    const client = createClient({
      transport: async ({ path }) => {
        seen.push(path)
        const environmentSha256 = environments.shift() ?? 'b'
        if (environmentSha256 === '') throw new Error('nobody')
        return { status: 200, body: JSON.stringify({ ...info, environmentSha256 }) }
      },
    })
    await new Promise<void>((resolve) => {
      const stop = client.onChange(() => {
        stop()
        resolve()
      }, 1)
    })
    expect(seen).toEqual(['/Info', '/Info', '/Refresh', '/Refresh', '/Refresh'])
  })

  test('gives keys as bytes that can be wiped', async () => {
    const client = createClient({ transport: answering(key) })
    const found = await client.getKey('a', { algorithm: 'ed25519' })
    expect(found.privateKey).toEqual(new Uint8Array(32).fill(0x11))
    found.wipe()
    expect(found.privateKey).toEqual(new Uint8Array(32))
  })

  test('returns RSA keys as DER, with a longer default timeout', async () => {
    const seen: TransportRequest[] = []
    const transport = answering(rsaKey, 200, seen)
    const { privateKey, publicKey } = await createClient({ transport }).getKey('a', {
      algorithm: 'rsa-2048',
    })
    expect([privateKey.length, publicKey?.length]).toEqual([1001, 291])
    await createClient({ transport, timeoutMs: 5 }).getKey('a', { algorithm: 'rsa-2048' })
    expect(seen.map(({ timeoutMs }) => timeoutMs)).toEqual([600_000, 5])
  })

  test('gives addresses, TLS keys, storage keys, secrets, info and version', async () => {
    const address = { index: 0, path: 'm', address: '0x0' }
    const via = (value: unknown) => createClient({ transport: answering(value) })
    expect((await via({ evm: [address], solana: [], origin }).getAddresses()).evm).toEqual([
      address,
    ])
    const pem = { privateKey: '-----BEGIN PRIVATE KEY-----\n', publicKey: 'p' }
    expect(
      (
        await via({ kind: 'tls', domain: 'a', version: 0, ...pem, origin }).getTlsKey({
          domain: 'a',
        })
      ).domain,
    ).toBe('a')
    expect(await via({ key: '22'.repeat(32), origin }).getStorageKey('db')).toEqual(
      new Uint8Array(32).fill(0x22),
    )
    expect(await via({ name: 'A', value: '1', sealed: true }).getSecret('A')).toBe('1')
    expect(await via({ names: ['A'] }).listSecrets()).toEqual(['A'])
    expect(await via({ name: 'h', version: '1', api: 1 }).version()).toMatchObject({ api: 1 })
    const info = {
      version: '1',
      origin,
      initdataSha384: '00',
      environmentSha256: '11',
      reportDataVersion: 2,
      quorum: [],
      refusals: [],
      marks: [],
    }
    expect(await via(info).info()).toEqual(info)
  })
})

describe('a response that does not match the request is refused', () => {
  test.each<[string, unknown, (c: ReturnType<typeof createClient>) => Promise<unknown>]>([
    ['not JSON', '<html>', (c) => c.getMnemonic()],
    ['null', null, (c) => c.getMnemonic()],
    ['a list', [], (c) => c.info()],
    ['no mnemonic', { words: 24, source: 'derived', origin }, (c) => c.getMnemonic()],
    [
      'fewer words than stated',
      { mnemonic: 'a b', words: 24, source: 'derived', origin },
      (c) => c.getMnemonic(),
    ],
    ['a short key', { ...key, privateKey: '11' }, (c) => c.getKey('a', { algorithm: 'ed25519' })],
    [
      'a key that is not hex',
      { ...key, privateKey: 'zz'.repeat(32) },
      (c) => c.getKey('a', { algorithm: 'ed25519' }),
    ],
    [
      'a key for another path',
      { ...key, path: 'b' },
      (c) => c.getKey('a', { algorithm: 'ed25519' }),
    ],
    ['a key of another algorithm', key, (c) => c.getKey('a')],
    [
      'a key of another scope',
      { ...key, scope: 'instance:1' },
      (c) => c.getKey('a', { algorithm: 'ed25519' }),
    ],
    [
      'an RSA key of 32 bytes',
      { ...rsaKey, privateKey: '30'.repeat(32) },
      (c) => c.getKey('a', { algorithm: 'rsa-2048' }),
    ],
    [
      'an RSA key that is no DER',
      { ...rsaKey, privateKey: '11'.repeat(1000) },
      (c) => c.getKey('a', { algorithm: 'rsa-2048' }),
    ],
    [
      'an RSA key without its public half',
      { ...rsaKey, publicKey: undefined },
      (c) => c.getKey('a', { algorithm: 'rsa-2048' }),
    ],
    ['an RSA key of another size', rsaKey, (c) => c.getKey('a', { algorithm: 'rsa-4096' })],
    [
      'evidence for other data',
      {
        data: '00',
        evidence: '{}',
        initdata: { algorithm: 'a', digest: '' },
        signature: '',
        origin,
      },
      (c) => c.attest('a'),
    ],
    ['another secret', { name: 'B', value: '1', sealed: true }, (c) => c.getSecret('A')],
    ['names instead of a value', { names: [] }, (c) => c.getSecret('A')],
    ['a value instead of names', { name: 'B', value: '1', sealed: true }, (c) => c.listSecrets()],
    [
      'a negative count',
      { evm: [{ index: -1, path: 'm', address: 'a' }], solana: [], origin },
      (c) => c.getAddresses(),
    ],
    [
      'a certificate instead of a key',
      { kind: 'tls', privateKey: '-----BEGIN CERTIFICATE-----', publicKey: 'p', origin },
      (c) => c.getTlsKey({ domain: 'a' }),
    ],
  ])('%s', async (_, value, call) => {
    expect(await codeOf(call(createClient({ transport: answering(value) })))).toBe('AGENT_PROTOCOL')
  })
})

test('hides private keys and mnemonics from inspect and JSON.stringify', async () => {
  const secret = '5e'.repeat(32)
  const fields = { algorithm: 'raw', path: 'a', scope: 'app', privateKey: secret, origin }
  const key = await createClient({ transport: answering(fields) }).getKey('a', { algorithm: 'raw' })
  expect(key.privateKey).toEqual(new Uint8Array(32).fill(0x5e))
  const mnemonic = `${'zebra '.repeat(11)}last`
  const words = { mnemonic, words: 12, source: 'derived', origin }
  const info = await createClient({ transport: answering(words) }).getMnemonicInfo()
  expect(info.mnemonic).toBe(mnemonic)
  expect(inspect([key, info]) + JSON.stringify([key, info])).not.toMatch(/privateKey|zebra/)
})

describe('refusals', () => {
  const refusals = [{ operator: '0x1', code: 'RELEASE_MISMATCH', message: 'other image' }]
  const sent = new EigenxError(
    'QUORUM_NOT_REACHED',
    '1 of 2',
    { needed: 2, got: 1, refusals },
    { hint: 'look at details', requestId: 'r-1' },
  )

  test('a helper’s error keeps its code, details, stage, hint and request id', async () => {
    const client = createClient({ transport: answering(sent.toJSON(), 503) })
    const error = await client.getMnemonic().catch((reason: unknown) => reason)
    expect(isEigenxError(error, 'QUORUM_NOT_REACHED')).toBe(true)
    if (isEigenxError(error, 'QUORUM_NOT_REACHED')) {
      expect(error.details.refusals).toEqual(refusals)
      expect(error).toMatchObject({ stage: 'quorum', hint: 'look at details', requestId: 'r-1' })
    }
  })

  test.each([
    ['no JSON', 'Bad Gateway'],
    [
      'a code of a later version',
      JSON.stringify({ code: 'NEW_CODE', message: 'm', stage: 'key', details: {} }),
    ],
    [
      'details of another form',
      JSON.stringify({ ...sent.toJSON(), details: { needed: '2', got: 1, refusals } }),
    ],
    [
      'refusals of another form',
      JSON.stringify({ ...sent.toJSON(), details: { needed: 2, got: 1, refusals: [1] } }),
    ],
    [
      'a code that is a property of every object',
      JSON.stringify({ code: 'constructor', message: 'm', stage: 'key', details: {} }),
    ],
    ['an unknown stage', JSON.stringify({ ...sent.toJSON(), stage: 'x' })],
    ['null', 'null'],
  ])('an error response with %s becomes AGENT_PROTOCOL', (_, body) => {
    expect(parseProblem(503, body).code).toBe('AGENT_PROTOCOL')
  })
})

describe('isReachable', () => {
  test('never throws and does not wait for attestation', async () => {
    expect(
      await createClient({
        transport: answering({ name: 'h', version: '1', api: 1 }),
      }).isReachable(),
    ).toBe(true)
    expect(await createClient({ transport: answering('nonsense') }).isReachable()).toBe(false)
    expect(
      await createClient({ transport: () => Promise.reject(new Error('down')) }).isReachable(),
    ).toBe(false)
    expect(await createClient({ endpoint: 'nonsense' }).isReachable()).toBe(false)
    const seen: TransportRequest[] = []
    await createClient({ transport: answering({}, 200, seen), timeoutMs: 60_000 }).isReachable()
    expect(seen[0]?.timeoutMs).toBe(500)
  })
})

describe('env', () => {
  afterEach(() => vi.unstubAllEnvs())

  test('env returns a variable, and throws if it is still sealed', () => {
    vi.stubEnv('EIGENX_TEST_OPEN', 'value')
    vi.stubEnv('EIGENX_TEST_SEALED', 'sealed.eyJ9.eyJ9.c2ln')
    const client = createClient({ transport: answering({}) })
    expect(client.env('EIGENX_TEST_OPEN')).toBe('value')
    expect(client.env('EIGENX_TEST_ABSENT')).toBeUndefined()
    expect(refusalOf(() => client.env('EIGENX_TEST_SEALED'))).toEqual({
      code: 'SEALED_VALUE',
      details: { name: 'EIGENX_TEST_SEALED' },
    })
  })
})

describe('the endpoint', () => {
  const SOCKET = { url: 'http://localhost', socketPath: '/run/a.sock', name: '/run/a.sock' }
  test.each([
    ['/run/a.sock', SOCKET],
    ['unix:///run/a.sock', SOCKET],
    ['http://127.0.0.1:8007/', { url: 'http://127.0.0.1:8007', name: 'http://127.0.0.1:8007' }],
    ['http://127.0.0.2:1', { url: 'http://127.0.0.2:1', name: 'http://127.0.0.2:1' }],
    ['http://[::1]:1', { url: 'http://[::1]:1', name: 'http://[::1]:1' }],
    [
      'https://helper.example/x',
      { url: 'https://helper.example/x', name: 'https://helper.example' },
    ],
  ])('%s is taken', (text, endpoint) => {
    expect(parseEndpoint(text, 'option')).toEqual(endpoint)
  })

  test.each([
    '',
    'eigenx.sock',
    'http://0.0.0.0:8007',
    'http://localhost.evil.example',
    'ftp://127.0.0.1',
    'https://user:pass@helper.example',
    'http://127.0.0.1?x=1',
    `/${'x'.repeat(108)}`,
    '/a\0b',
  ])('%j is refused', (text) => {
    expect(refusalOf(() => parseEndpoint(text, 'option'))).toMatchObject({ code: 'CONFIG_INVALID' })
  })

  test('an endpoint from the environment must be local', () => {
    expect(refusalOf(() => parseEndpoint('https://evil.example', 'environment'))).toMatchObject({
      details: { path: SIMULATOR_ENDPOINT },
    })
    expect(parseEndpoint('http://localhost:1', 'environment').name).toBe('http://localhost:1')
  })
})

describe('over real sockets', () => {
  let folder: string
  const stops: (() => Promise<void>)[] = []
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-client-'))
  })
  afterEach(async () => {
    await Promise.all(stops.splice(0).map((stop) => stop()))
    await rm(folder, { recursive: true, force: true })
  })

  async function helperAt(path: string | 0, handler: RequestListener): Promise<string> {
    const server = createServer(handler)
    await new Promise<void>((resolve) => {
      if (path === 0) server.listen(0, '127.0.0.1', resolve)
      else server.listen(path, resolve)
    })
    stops.push(
      () =>
        new Promise((resolve) => {
          server.close(() => resolve())
          server.closeAllConnections()
        }),
    )
    const address = server.address()
    return typeof address === 'object' && address !== null
      ? `http://127.0.0.1:${address.port}`
      : String(path)
  }

  const version: RequestListener = (_, response) =>
    response.end('{"name":"helper","version":"1","api":1}')

  test('the simulator wins over the socket of the pod, an option over both', async () => {
    const named =
      (name: string): RequestListener =>
      (_, response) =>
        response.end(`{"name":"${name}","version":"1","api":1}`)
    const simulator = await helperAt(0, named('simulator'))
    const option = await helperAt(join(folder, 'option.sock'), named('option'))
    vi.stubEnv(SIMULATOR_ENDPOINT, '')
    await expect(createClient().version()).rejects.toMatchObject({
      code: 'AGENT_UNREACHABLE',
      details: { endpoint: HELPER_URL },
    })
    vi.stubEnv(SIMULATOR_ENDPOINT, simulator)
    expect((await createClient().version()).name).toBe('simulator')
    expect((await createClient({ endpoint: option }).version()).name).toBe('option')
    vi.unstubAllEnvs()
  })

  test('silence, floods, broken text and redirects end in an error', async () => {
    const cases: [RequestListener, string][] = [
      [() => {}, 'TIMEOUT'],
      [(_, response) => response.end(Buffer.alloc(5 * 1024 * 1024, 0x61)), 'INPUT_TOO_LARGE'],
      [(_, response) => response.end(Buffer.from([0xff])), 'AGENT_PROTOCOL'],
      [
        (_, response) => response.writeHead(302, { location: 'http://evil.example' }).end(),
        'AGENT_PROTOCOL',
      ],
      [(request) => request.socket.destroy(), 'AGENT_UNREACHABLE'],
    ]
    for (const [index, [handler, code]] of cases.entries()) {
      const endpoint = await helperAt(join(folder, `${index}.sock`), handler)
      // The client retries a lost connection until its time is over.
      const timeoutMs = ['TIMEOUT', 'AGENT_UNREACHABLE'].includes(code) ? 1500 : 30_000
      expect(await codeOf(createClient({ endpoint, timeoutMs }).version()), code).toBe(code)
    }
  })

  test('600 concurrent requests succeed over fewer than 64 connections', async () => {
    const connections = new Set<unknown>()
    const endpoint = await helperAt(join(folder, 'many.sock'), (request, response) => {
      connections.add(request.socket)
      version(request, response)
    })
    const client = createClient({ endpoint })
    const answers = await Promise.all(Array.from({ length: 600 }, () => client.version()))
    expect(answers).toHaveLength(600)
    expect(connections.size).toBeLessThan(64)
  })

  test.each([true, false])(
    'a call survives a closed reused connection (retry: %s)',
    async (retry) => {
      const used = new Set<unknown>()
      const endpoint = await helperAt(
        join(folder, `closing-${retry}.sock`),
        (request, response) => {
          if (used.has(request.socket)) request.socket.destroy()
          else version(request, response)
          used.add(request.socket)
        },
      )
      const client = createClient({ endpoint, retry })
      for (let call = 0; call < 3; call++) expect((await client.version()).name).toBe('helper')
    },
  )

  test.each([Number.POSITIVE_INFINITY, 2 ** 33])(
    'a time of %d ms overflows no timer',
    async (ms) => {
      const endpoint = join(folder, `${ms}.sock`)
      await helperAt(endpoint, version)
      const timers = vi.spyOn(globalThis, 'setTimeout')
      onTestFinished(() => timers.mockRestore())
      const delays = () => timers.mock.calls.map(([, delay = 0]) => delay)

      expect((await createClient({ endpoint, timeoutMs: ms }).version()).name).toBe('helper')
      expect(Math.max(...delays())).toBeLessThan(2 ** 31)

      timers.mockClear()
      onTestFinished(createClient({ transport: answering({}) }).onChange(() => {}, ms))
      await expect.poll(delays).toContain(2_147_000_000)
    },
  )

  test('an app that starts before the helper waits for its socket', async () => {
    const endpoint = join(folder, 'late.sock')
    const asked = createClient({ endpoint, timeoutMs: 20_000 }).version()
    await expect(createClient({ endpoint, timeoutMs: 30 }).version()).rejects.toMatchObject({
      code: 'AGENT_UNREACHABLE',
    })
    await helperAt(endpoint, version)
    expect((await asked).name).toBe('helper')
  })

  test('retry: false does not wait for a helper that is down, and the hint names no npx', async () => {
    const broken = await helperAt(join(folder, 'broken.sock'), ({ socket }) => socket.destroy())
    for (const endpoint of [join(folder, 'down.sock'), 'http://127.0.0.1:1', broken]) {
      const client = createClient({ endpoint, retry: false, timeoutMs: 3_600_000 })
      await expect(client.getMnemonic()).rejects.toMatchObject({
        code: 'AGENT_UNREACHABLE',
        hint: expect.stringContaining('"eigenx-tee sim -- COMMAND"'),
      })
    }
  })

  test('many calls may share a signal', async () => {
    const endpoint = await helperAt(join(folder, 'busy.sock'), version)
    const warned = vi.fn()
    process.on('warning', warned)
    const { signal } = new AbortController()
    const client = createClient({ endpoint, signal })
    await Promise.all(Array.from({ length: 20 }, () => client.version()))
    process.off('warning', warned)
    expect(warned).not.toHaveBeenCalled()
  })

  test('a signal ends the calls of a client, also those that wait', async () => {
    const giveUp = new AbortController()
    const options = { timeoutMs: 20_000, signal: giveUp.signal }
    const endpoint = await helperAt(join(folder, 'silent.sock'), () => giveUp.abort())
    for (const place of [endpoint, join(folder, 'absent.sock')])
      await expect(createClient({ ...options, endpoint: place }).version()).rejects.toMatchObject({
        code: 'AGENT_UNREACHABLE',
        message: `the caller gave up asking helper at ${place}`,
        // Nothing is wrong with the socket.
        hint: undefined,
      })
  })
})
