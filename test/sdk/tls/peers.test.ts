/** Pods that talk to each other, and strangers who try. */
import { once } from 'node:events'
import { get, request, type Server } from 'node:https'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { connect, createServer as createTlsServer, TLSSocket } from 'node:tls'
import { inspect } from 'node:util'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Client } from '../../../sdk/client/client.ts'
import { partialSign, publicShareOf, randomScalar } from '../../../sdk/crypto/bls.ts'
import { createPeers, type Peers } from '../../../sdk/peers.ts'
import { clientOf, identityOf, makeHelper } from '../../helper/kit.ts'

const [A, B, C] = ['aa', 'bb', 'cc'].map((byte) => `0x${byte.repeat(20)}`) as [
  string,
  string,
  string,
]
const secret = randomScalar()

/** `claims` is the id that a lying pod writes into its certificate. */
function podOf(appId: string, x = secret, claims = appId): Client {
  const [appKey, masterPublicKey] = [partialSign(x, appId), publicShareOf(secret)]
  return clientOf(makeHelper(identityOf({ appId: claims, appKey, masterPublicKey })))
}

const servers: { close: () => void }[] = []
afterEach(() => {
  for (const server of servers.splice(0)) server.close()
})
async function listen(server: Server | ReturnType<typeof createTlsServer>): Promise<number> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  servers.push(server)
  return (server.address() as AddressInfo).port
}
const ask = (port: number, { agent }: Peers) =>
  new Promise<string>((resolve, reject) => {
    const sent = get({ port, host: '127.0.0.1', agent, path: '/secret' }, (response) => {
      response.setEncoding('utf8').once('data', resolve)
    })
    sent.once('error', reject)
  })

test('pods of mutually allowed apps connect, and the server learns the client’s app id', async () => {
  const a = await createPeers(podOf(A), { appIds: [A, B] })
  const b = await createPeers(podOf(B), { appIds: [A] })
  const server = a.createServer(({ socket }, response) => response.end(a.verifyPeer(socket)))
  const port = await listen(server)
  expect(await ask(port, b)).toBe(B)
  expect(await ask(port, b)).toBe(B)
  expect(await ask(port, a)).toBe(A)
  for (const { agent } of [a, b]) agent.destroy()
})

test.each([
  ['request', {}],
  ['upgrade', { connection: 'upgrade', upgrade: 'websocket' }],
  ['checkContinue', { expect: '100-continue' }],
])('an unverified %s is dropped, also without the handshake hook', async (event, headers) => {
  const server = (await createPeers(podOf(A))).createServer(() => undefined)
  server.off('secureConnection', server.listeners('secureConnection')[0] as () => void)
  let seen = 0
  server.on(event, ({ socket }) => socket.end(String(++seen)))
  const port = await listen(server)
  await once(get({ port, host: '127.0.0.1', headers, rejectUnauthorized: false }), 'error')
  expect(seen).toBe(0)
})

test('drops an unauthorized client before the app sees the request', async () => {
  let seen = 0
  const a = await createPeers(podOf(A))
  const port = await listen(a.createServer((_, response) => response.end(String(++seen))))
  const strangers = [
    podOf(B),
    // Of another set of operators, under the right name.
    podOf(A, randomScalar()),
    // Another app under the right name.
    podOf(B, secret, A),
    // A user, for whom the app made a key and proved it.
    {
      getKey: () => podOf(A).getKey('users/alice', { algorithm: 'ed25519' }),
      proveKey: () => podOf(A).proveKey('users/alice', { algorithm: 'ed25519' }),
    },
  ]
  for (const stranger of strangers)
    await expect(ask(port, await createPeers(stranger, { appIds: [A] }))).rejects.toThrow()
  const bare = connect({ port, host: '127.0.0.1', rejectUnauthorized: false }, () =>
    bare.write('GET / HTTP/1.1\r\nhost: a\r\n\r\n'),
  )
  bare.on('error', () => {})
  await once(bare, 'close')
  expect(seen).toBe(0)
})

test('a request does not reach a server of another app', async () => {
  const a = await createPeers(podOf(A), { appIds: [C] })
  for (const impostor of [podOf(B), podOf(B, secret, C)]) {
    const received: string[] = []
    const { options } = await createPeers(impostor)
    const port = await listen(
      createTlsServer(options, (socket) => {
        socket.on('data', (data) => received.push(String(data))).on('error', () => {})
      }),
    )
    await expect(ask(port, a)).rejects.toMatchObject({ code: 'APP_ID_MISMATCH' })
    expect(received).toEqual([])
  }
})

test('a server that speaks no TLS is an error', async () => {
  const plain = createTcpServer((socket) => socket.end('hello'))
  plain.listen(0, '127.0.0.1')
  await once(plain, 'listening')
  servers.push(plain)
  const a = await createPeers(podOf(A))
  await expect(ask((plain.address() as AddressInfo).port, a)).rejects.toThrow()
})

test('the private key is not printed', async () => {
  const { options } = await createPeers(podOf(A))
  expect(options.key.toString()).toContain('PRIVATE KEY')
  const copy = { ...options }
  expect(inspect(copy)).toContain('[private key]')
  expect(JSON.parse(JSON.stringify(copy))).not.toHaveProperty('key')
})

test('a client can call verifyPeer repeatedly to get the server’s app id', async () => {
  const a = await createPeers(podOf(A))
  const port = await listen(a.createServer((_, response) => response.end()))
  const [{ socket }] = await once(get({ port, host: '127.0.0.1', agent: a.agent }), 'response')
  expect([a.verifyPeer(socket), a.verifyPeer(socket)]).toEqual([A, A])
  a.agent.destroy()
})

test('timeout and signal end a request to a server that says nothing', async () => {
  const { agent } = await createPeers(podOf(A))
  const silent = createTcpServer((socket) => socket.on('error', () => {}).resume())
  const target = { port: await listen(silent as Server), host: '127.0.0.1', agent }
  const slow = get({ ...target, timeout: 20 }).on('error', () => {})
  await once(slow, 'timeout')
  slow.destroy()
  const aborted = get({ ...target, signal: AbortSignal.timeout(20) })
  expect(await once(aborted, 'error')).toMatchObject([{ name: 'AbortError' }])
})

test('a request that names its app reaches no other, also over a kept connection', async () => {
  const a = await createPeers(podOf(A), { appIds: [B, C] })
  const b = await createPeers(podOf(B), { appIds: [A] })
  let seen = 0
  const port = await listen(b.createServer((_, response) => response.end(String(++seen))))
  expect(await ask(port, { ...a, agent: a.agentFor(B) })).toBe('1')
  await expect(ask(port, { ...a, agent: a.agentFor(C) })).rejects.toMatchObject({
    code: 'APP_ID_MISMATCH',
    details: { appId: B },
  })
  expect(seen).toBe(1)
  expect(a.agentFor(B)).toBe(a.agentFor(B))
  expect(() => a.agentFor(A)).toThrow('appIds')
  a.agentFor(B).destroy()
})

test.each(['TLSv1.2', 'TLSv1.3'] as const)(
  'with %s no byte of a body written early reaches another app',
  async (maxVersion) => {
    const { agent } = await createPeers(podOf(A))
    const { options } = await createPeers(podOf(B))
    let received = 0
    const server = createTlsServer({ ...options, maxVersion }, (socket) =>
      socket.on('error', () => {}).on('data', (data) => (received += data.length)),
    )
    const closed = once(server, 'connection').then(
      ([socket]) => new Promise((resolve) => socket.once('close', resolve)),
    )
    const post = request({ port: await listen(server), host: '127.0.0.1', agent, method: 'POST' })
    post.flushHeaders()
    post.end(Buffer.alloc(200_000))
    expect(await once(post, 'error')).toMatchObject([{ code: 'APP_ID_MISMATCH' }])
    await closed
    expect(received).toBe(0)
  },
)

test('a client without a certificate is dropped before it sends a request', async () => {
  const server = (await createPeers(podOf(A))).createServer(() => undefined)
  const client = connect({
    port: await listen(server),
    host: '127.0.0.1',
    rejectUnauthorized: false,
  }).on('error', () => {})
  const [{ destroyed }] = await once(server, 'secureConnection')
  client.destroy()
  expect(destroyed).toBe(true)
})

describe('on another runtime than Node', () => {
  beforeEach(() => void vi.stubGlobal('navigator', { userAgent: 'Other' }))
  afterEach(() => {
    vi.unstubAllGlobals()
    vi.restoreAllMocks()
  })

  test('the self-test passes if refused connections end', async () => {
    await expect(createPeers(podOf(A))).resolves.toHaveProperty('agent')
  })

  test('the self-test fails if a client sends its request to a server that it refused', async () => {
    const { destroy } = TLSSocket.prototype
    vi.spyOn(TLSSocket.prototype, 'destroy').mockImplementation(function (this: TLSSocket, error) {
      return error?.message.includes('self-test') ? this : destroy.call(this, error)
    })
    await expect(createPeers(podOf(A))).rejects.toMatchObject({ code: 'VERSION_UNSUPPORTED' })
  })
})
