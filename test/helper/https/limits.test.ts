/** The limits of the HTTPS sidecar, with its proxy behind them. */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { request } from 'node:https'
import { connect as connectTcp, type Socket } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { createLimitedServer, LIMITS } from '../../../helper/https/limits.ts'
import { createProxy } from '../../../helper/https/proxy.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { serveChallenges } from '../../../sdk/tls/http-01.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { listen } from '../../kit/listen.ts'

const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
const key = privateKey.export({ type: 'pkcs8', format: 'pem' })
const cert = await selfSign(privateKey, { type: 'dns', value: 'localhost' })
const GET = 'GET / HTTP/1.1\r\nhost: a\r\n\r\n'

function watch<T extends Socket>(socket: T): T & { ended: Promise<unknown> } {
  onTestFinished(() => void socket.destroy())
  const ended = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))
  return Object.assign(socket, { ended })
}

async function start(limits = {}, respond: RequestListener = (_, response) => response.end('ok')) {
  const app = createServer(respond)
  const { forward, forwardWebSocket } = createProxy(`${await listen(app)}`, undefined, () => {})
  const server = createLimitedServer({ key, cert }, forward, forwardWebSocket, {
    ...LIMITS,
    ...limits,
  })
  const target = {
    host: '127.0.0.1',
    port: await listen(server),
    servername: 'localhost',
    ca: cert,
  }
  const open = async (sent = '') => {
    const socket = watch(connect(target))
    await once(socket, 'secureConnect')
    socket.write(sent)
    return socket
  }
  return { app, server, target, open }
}

const firstChunk = async (socket: Socket) => String(await once(socket, 'data'))

function trickle(socket: Socket): void {
  const timer = setInterval(() => socket.write('a'), 20)
  socket.on('close', () => clearInterval(timer))
}

test('headers above 16 KiB get status 431', async () => {
  const { open } = await start()
  const withHeader = (bytes: number) => GET.replace('host', `a: ${'a'.repeat(bytes)}\r\nhost`)
  expect(await firstChunk(await open(withHeader(16_000)))).toContain(' 200 ')
  expect(await firstChunk(await open(withHeader(16_400)))).toContain(' 431 ')
})

test.each([
  [200, 200, 'content-length: 2\r\n\r\nok'],
  [201, 431, 'content-length: 2\r\n\r\nok'],
  [1100, 431, 'transfer-encoding: chunked\r\n\r\n1\r\na\r\n'],
  [1100, 431, 'connection: upgrade\r\nupgrade: websocket\r\n\r\n'],
])('a request with %i headers gets status %i (%j)', async (count, status, rest) => {
  const { open } = await start()
  const socket = await open(`POST / HTTP/1.1\r\nhost: a\r\n${'a: b\r\n'.repeat(count - 2)}${rest}`)
  expect(await firstChunk(socket)).toContain(` ${status} `)
})

test.each([
  [400, 'GET / HTTP/1.1\r\n\r\n'],
  [417, GET.replace('host', 'expect: other\r\nhost')],
])('requests that get status %i count as pipelined', async (status, sent) => {
  const { open } = await start({}, () => {})
  expect(await firstChunk(await open(sent))).toContain(` ${status} `)
  expect(await text(await open(GET + sent.repeat(LIMITS.pipelined)))).toBe('')
})

test('a closing server waits for open requests, and for no other connection', async () => {
  const never = 3_600_000
  const { app, server, target, open } = await start({ headerMs: never, idleMs: never }, () => {})
  const others = [watch(connectTcp(target)), await open(), await open('GET / HT')]
  const [busy, [, response]] = await Promise.all([open(GET), once(app, 'request')])
  const closed = once(server.close(), 'close')
  await Promise.all(others.map((one) => one.resume().ended))
  response.end('finished')
  expect(await text(busy)).toMatch(/finished$/)
  await closed
})

test('a client that pipelines cannot keep a closing server open', async () => {
  const { app, server, open } = await start({}, () => {})
  const [busy, [, first]] = await Promise.all([open(GET), once(app, 'request')])
  server.close()
  busy.write(GET.repeat(3))
  await once(server, 'request')
  app.on('request', (_, response) => response.end())
  first.end()
  expect((await text(busy)).match(/ 200 /g)).toHaveLength(2)
})

test('a handshake that trickles is ended', async () => {
  const { target } = await start({ headerMs: 100 })
  const socket = watch(connectTcp(target)).resume()
  socket.write(Buffer.from([22, 3, 1, 0x3f, 0xff]))
  trickle(socket)
  await socket.ended
  expect(socket.bytesRead).toBe(0)
})

test.each([
  ['never begin', ''],
  ['trickle', 'GET / HTTP/1.1\r\na: '],
])('headers that %s get status 408', async (_, sent) => {
  const socket = await (await start({ headerMs: 1000 })).open(sent)
  if (sent) trickle(socket)
  expect(await firstChunk(socket)).toContain(' 408 ')
})

test.each([
  ['waits for it', () => {}],
  ['has responded', (_, response) => response.end()],
] as [string, RequestListener][])('a body that trickles is ended if the app %s', async (_, app) => {
  const { open } = await start({ stallMs: 100 }, app)
  const socket = (
    await open('POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 99999\r\n\r\n')
  ).resume()
  trickle(socket)
  await socket.ended
  expect(socket.bytesWritten).toBeLessThan(99_999)
})

test('a client that does not read loses its connection to the app', async () => {
  const { app, open } = await start({ stallMs: 100 }, (_, response) =>
    Readable.from(Array(1024).fill(Buffer.alloc(65_536))).pipe(response),
  )
  const requested = once(app, 'request')
  await open(GET)
  const [, response] = await requested
  await once(response, 'close')
  expect(response.writableFinished).toBe(false)
})

test('a silent stream outlasts the limit for stalled clients', async () => {
  const { app, open } = await start({ stallMs: 50 }, () => {})
  const requested = once(app, 'request')
  const stream = await open(GET)
  const [, response] = await requested
  response.flushHeaders()
  expect(await firstChunk(stream)).toContain(' 200 ')
  await (await open('POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\n')).resume().ended
  response.write('an event')
  expect(await firstChunk(stream)).toContain('an event')
})

test('a large upload arrives whole', async () => {
  const { target } = await start({}, async (upload, response) => {
    const hash = createHash('sha256')
    for await (const chunk of upload) hash.update(chunk)
    response.end(hash.digest('hex'))
  })
  const body = Buffer.alloc(16 << 20, 'upload')
  const [response] = await once(request({ ...target, method: 'PUT' }).end(body), 'response')
  expect(await text(response)).toBe(createHash('sha256').update(body).digest('hex'))
})

test('at the limit, an idle connection gives way, and a busy one does not', async () => {
  const { app, target, open } = await start({ connections: 2 }, () => {})
  const openBusy = async () => (await Promise.all([open(GET), once(app, 'request')]))[0]
  const busy = await openBusy()
  const idle = (await open()).resume()
  await openBusy()
  await idle.ended
  await watch(connectTcp(target)).resume().ended
  expect(busy.destroyed).toBe(false)
})

test('pipelined requests reach the app in turn, and a flood of them is ended', async () => {
  let [active, most, served] = [0, 0, 0]
  const { open } = await start({}, (_, response) => {
    most = Math.max(most, ++active)
    setTimeout(() => response.end(`${++served} ${--active}`), 5)
  })
  const last = GET.replace('host', 'connection: close\r\nhost')
  expect(await text(await open(GET.repeat(7) + last))).toMatch(/8 0$/)
  expect(most).toBe(1)
  await (await open(GET.repeat(100))).resume().ended
  expect(served).toBeLessThanOrEqual(9)
})

test('silent clients of port 80 cannot keep the CA out', async () => {
  const [port = 0] = await findFreePorts(1)
  const over = new AbortController()
  onTestFinished(() => over.abort())
  await serveChallenges(async () => 'print', { domain: 'a.test', port, signal: over.signal })
  const silent = []
  for (let count = 0; count < 256; count++) {
    silent.push(watch(connectTcp(port, '127.0.0.1')).resume())
    await once(silent[count] as Socket, 'connect')
  }
  const response = await fetch(`http://127.0.0.1:${port}/.well-known/acme-challenge/token`)
  expect(await response.text()).toBe('token.print')
  await silent[0]?.ended
  expect(silent.at(-1)?.destroyed).toBe(false)
})

const TINY = `transfer-encoding: chunked\r\n\r\n${'1\r\na\r\n'.repeat(5000)}0\r\n\r\n`

test.each([
  ['an upload', ''],
  ['a pipelined upload', GET],
])('the one-byte chunks of %s are joined', async (_, before) => {
  const chunks: Buffer[] = []
  const { open } = await start({}, (upload, response) =>
    upload.on('data', (chunk) => chunks.push(chunk)).on('end', () => response.end()),
  )
  await text(await open(`${before}POST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n${TINY}`))
  expect(chunks.join('')).toBe('a'.repeat(5000))
  expect(chunks.length).toBeLessThan(50)
})

test('the one-byte chunks of a response are joined', async () => {
  const { target } = await start({}, ({ socket }) => socket.end(`HTTP/1.1 200 OK\r\n${TINY}`))
  const [response] = await once(request(target).end(), 'response')
  const { socket } = response
  expect(await text(response)).toBe('a'.repeat(5000))
  expect(socket.bytesRead).toBeLessThan(6000)
})

test.each([
  ['keep-alive', 'content-length: 9\r\n'],
  ['close', 'content-length: 9\r\n'],
  ['close', ''],
])(
  'an early 413 reaches a client that first sends its whole body (%s, %j)',
  async (mode, length) => {
    const { open } = await start({}, ({ socket }) =>
      socket.write(`HTTP/1.1 413 Refused\r\n${length}\r\ntoo large`, () => socket.destroy()),
    )
    const body = Buffer.alloc(8 << 20)
    const socket = await open(
      `PUT / HTTP/1.1\r\nhost: a\r\nconnection: ${mode}\r\ncontent-length: ${body.length}\r\n\r\n`,
    )
    expect(await new Promise((resolve) => socket.write(body, resolve))).toBeFalsy()
    const response = await (mode === 'close' ? text(socket) : firstChunk(socket))
    expect(response).toMatch(/^HTTP\/1.1 413.*too large/s)
  },
)
