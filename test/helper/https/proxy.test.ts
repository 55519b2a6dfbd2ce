/** The proxy of the HTTPS sidecar. acme.long.test.ts and examples.long.test.ts run the whole sidecar. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { createProxy } from '../../../helper/https/proxy.ts'
import { listen } from '../../kit/listen.ts'

const WEBSOCKET = 'connection: upgrade\r\nupgrade: websocket'

async function start(domain = 'app.test') {
  const lines: string[] = []
  const app = createServer((request, response) => {
    response.setHeader('seen', JSON.stringify(request.headers))
    request.pipe(response)
  }).on('upgrade', (_, socket) => {
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${WEBSOCKET}\r\n\r\n`)
    socket.once('data', (frame) => socket.end(`echo ${frame}`))
  })
  const proxy = createProxy(`${await listen(app)}`, domain, (line) => lines.push(line))
  const port = await listen(createServer(proxy.forward).on('upgrade', proxy.forwardWebSocket))
  const send = async (target: string, headers: string, body = '') => {
    const socket = connect(port, '127.0.0.1')
    socket.write(`${target} HTTP/1.1\r\n${headers}\r\nconnection: close\r\n\r\n${body}`)
    return (await socket.toArray()).join('')
  }
  return { app, proxy, send, lines }
}

test('the proxy forwards a body, and replaces a forged client address', async () => {
  const { send } = await start()
  const headers = 'host: a\r\ncontent-length: 5\r\nx-forwarded-for: forged\r\nx_real_ip: forged'
  const response = await send('POST /', headers, 'hello')
  expect(response).toMatch(/^HTTP\/1.1 200.*"x-forwarded-for":"127.0.0.1".*hello/s)
  expect(response).not.toContain('forged')
})

test('the proxy forwards a WebSocket in both directions', async () => {
  const { send } = await start()
  expect(await send('GET /', `host: a\r\n${WEBSOCKET}`, 'ping')).toMatch(/ 101 .*echo ping$/s)
})

test('no URL, Host header or CONNECT request reaches another port', async () => {
  const { send } = await start()
  let connections = 0
  const other = `127.0.0.1:${await listen(createServer().on('connection', () => connections++))}`
  const statusOf = async (target: string, headers = '') =>
    (await send(target, `host: ${other}${headers}`)).split(' ')[1]
  expect(await statusOf('GET /')).toBe('200')
  expect(await statusOf(`GET //${other}/`)).toBe('200')
  expect(await statusOf(`GET http://${other}/`)).toBe('400')
  expect(await statusOf(`GET http://${other}/`, `\r\n${WEBSOCKET}`)).toBe('400')
  expect(await statusOf('GET /', '\r\nconnection: upgrade\r\nupgrade: h2c')).toBe('400')
  expect(await statusOf(`CONNECT ${other}`)).toBeUndefined()
  expect(connections).toBe(0)
})

test('a Trailer header in a request does not crash the proxy', async () => {
  const { send } = await start()
  expect(await send('GET /', 'host: a\r\ntrailer: x')).toContain(' 200 ')
  expect(await send('GET /', `host: a\r\ntrailer: x\r\n${WEBSOCKET}`, 'ping')).toContain(' 101 ')
})

test.each([
  ['200 OK', 'trailer: x', /^HTTP\/1.1 200.*ok$/s],
  ['200 OK', 'content-disposition: attachment; filename="日本.txt"', /^HTTP\/1.1 200.*日本.*ok$/s],
  ['099 Invalid', 'a: b', /^$/],
])('the response %s with %s does not crash the proxy', async (status, header, expected) => {
  const { app, send } = await start()
  app.removeAllListeners('request').on('request', ({ socket }) => {
    socket.end(`HTTP/1.1 ${status}\r\ncontent-length: 2\r\n${header}\r\n\r\nok`)
  })
  expect(await send('GET /', 'host: a')).toMatch(expected)
})

test('the proxy responds with 503 once the app has stopped', async () => {
  const { app, proxy, send, lines } = await start()
  expect(await proxy.isAppListening()).toBe(true)
  await once(app.close(), 'close')
  expect(await proxy.isAppListening()).toBe(false)
  expect(await send('GET /', 'host: a')).toContain(' 503 ')
  expect(await send('GET /', `host: a\r\n${WEBSOCKET}`)).toMatch(/ 503 .*strict-transport/s)
  expect(lines).toEqual([expect.stringContaining('nothing listens on 127.0.0.1:')])
})

test.each(['8006', '8009', '8010', '0x1f4a', '73546', '', undefined])(
  'APP_PORT=%s is refused',
  (port) => expect(() => createProxy(port)).toThrow('APP_PORT'),
)

test.each([
  'forwarded',
  'x-forwarded-host',
  'x_forwarded_proto',
  'x.forwarded.for',
  'x-original-forwarded-for',
  'x-client-ip',
  'true-client-ip',
  'cf-connecting-ip',
  'x-original-url',
  'x-scheme',
  'content_length',
  'transfer_encoding',
  'proxy',
])('a client cannot set %s, also for a WebSocket', async (name) => {
  const { app, send } = await start()
  const seen = once(app, 'upgrade')
  expect(await send('GET /', `host: a\r\n${name}: forged`)).toMatch(/^HTTP\/1.1 200(?!.*forged)/s)
  await send('GET /', `host: a\r\n${name}: forged\r\n${WEBSOCKET}`, 'ping')
  expect(JSON.stringify((await seen)[0].headers)).not.toContain('forged')
})

test('no character of Content-Disposition becomes a line break', async () => {
  const { app, send } = await start()
  const seen = once(app, 'request')
  // The low bytes of these two characters are CR and LF.
  const value = 'a\u010d\u010ax-real-ip: forged'
  await send('POST /', `host: a\r\ncontent-length: 2\r\ncontent-disposition: ${value}`, 'ok')
  const [{ headers }] = await seen
  expect(headers['x-real-ip']).toBeUndefined()
  expect(Buffer.from(headers['content-disposition'], 'latin1').toString()).toBe(value)
  expect(headers['content-length']).toBe('2')
})

test('Expect is dropped, and other headers keep their bytes', async () => {
  const { app, send } = await start()
  const seen = once(app, 'request')
  await send('PUT /', 'host: a\r\nexpect: 100-continue\r\nname: 日本\r\ncontent-length: 2', 'ok')
  const [{ headers }] = await seen
  expect(headers.expect).toBeUndefined()
  expect(Buffer.from(headers.name, 'latin1').toString()).toBe('日本')
})

test('Connection cannot remove the forwarded headers', async () => {
  const { send } = await start()
  expect(await send('GET /', 'host: a\r\nconnection: x-forwarded-for')).toContain('"127.0.0.1"')
})

test.each([
  ['app.test', 'app.test'],
  ['app.test:8443', 'app.test:8443'],
  ['localhost', 'app.test'],
  ['app.test:1@localhost', 'app.test'],
])('the app sees the Host %s as %s', async (host, seen) => {
  const { send } = await start()
  expect(await send('GET /', `host: ${host}`)).toContain(`"host":"${seen}"`)
})

test.each([
  ['an unknown transfer coding', 'transfer-encoding: gzip, chunked', '0\r\n\r\n'],
  ['two lengths', 'transfer-encoding: chunked\r\ncontent-length: 5', '0\r\n\r\n'],
  ['a WebSocket with a body', `content-length: 4\r\n${WEBSOCKET}`, 'ping'],
])('%s is refused', async (_, headers, body) => {
  const { send } = await start()
  expect(await send('GET /', `host: a\r\n${headers}`, body)).toMatch(/^HTTP\/1.1 400/)
})

test('only requests without a body or an effect share a connection to the app', async () => {
  const { app, send } = await start()
  let connections = 0
  app.on('connection', () => connections++)
  for (const _ of [1, 2]) await send('GET /', 'host: a')
  expect(connections).toBe(1)
  await send('GET /', 'host: a\r\ntransfer-encoding: chunked', '1\r\na\r\n0\r\n\r\n')
  await send('DELETE /', 'host: a')
  expect(connections).toBe(3)
})

test('a request is repeated if the app closes the shared connection', async () => {
  const { app, send } = await start()
  await send('GET /', 'host: a')
  app.prependOnceListener('request', ({ socket }) => socket.destroy())
  expect(await send('GET /', 'host: a')).toContain(' 200 ')
})

/** @returns What a visitor gets, and the log, if the app responds with these bytes. */
async function relay(reply: string, host = 'app.test') {
  const { app, send, lines } = await start(host.split(':')[0])
  app.removeAllListeners('request').on('request', ({ socket }) => {
    socket.end(reply.replace('APP_PORT', `${socket.localPort}`))
  })
  return { response: await send('GET /?token=private', `host: ${host}`), lines }
}

const withHeader = (header: string) => `HTTP/1.1 301 Moved\r\n${header}\r\n\r\n`

test('responses have HSTS, unless the app sends its own or the domain is localhost', async () => {
  const hstsOf = (response: string) => response.match(/(?<=strict-transport-security: ).*/gi)
  const { app, send } = await start()
  const year = ['max-age=31536000']
  expect(hstsOf(await send('GET /', 'host: a'))).toEqual(year)
  expect(hstsOf(await send('GET /', `host: a\r\n${WEBSOCKET}`, 'ping'))).toEqual(year)
  await once(app.close(), 'close')
  expect(hstsOf(await send('GET /', 'host: a'))).toEqual(year)
  const own = await relay(withHeader('Strict-Transport-Security: max-age=0'))
  expect(hstsOf(own.response)).toEqual(['max-age=0'])
  expect(hstsOf((await relay(withHeader('a: b'), 'localhost')).response)).toBeNull()
})

test.each([
  ['http://app.test/docs/?next=http://app.test/', 'https://app.test/docs/?next=http://app.test/'],
  ['HTTP://App.Test.:80?a', 'https://app.test?a'],
  ['http://app.test:443/日本/../%2f', 'https://app.test/日本/../%2f'],
  ['http://app.test:APP_PORT/a', 'https://app.test/a'],
  ['http:\\\\user:word@app.test#a', 'https://user:word@app.test#a'],
  ['http://app.test:900/', 'https://app.test:900/'],
  ['http://app.test/', 'https://app.test:844/', 'app.test:844'],
  ['http://localhost:844/', 'https://localhost:844/', 'localhost:844'],
  ['http://localhost:900/', 'http://localhost:900/', 'localhost:844'],
  ...[
    'http://app.test.other.test/',
    'http://app.test@other.test/',
    'http://a.app.test/',
    'http:[',
    '/a',
  ].map((same) => [same, same]),
])('the Location %s reaches the visitor as %s', async (...[sent, expected, host]) => {
  const { response } = await relay(withHeader(`location: ${sent}`), host)
  expect(response).toContain(`location: ${expected}\r\n`)
})

test.each([
  ['closed the connection', ''],
  ['no valid HTTP/1.1 response', 'private bytes'],
  ['exceed 64 KiB', withHeader(`private: ${'a'.repeat(66_000)}`)],
])('a 503 is logged with its cause, and without content: %s', async (cause, reply) => {
  const { response, lines } = await relay(reply)
  expect(response).toContain(' 503 ')
  expect(lines).toEqual([expect.stringContaining(cause)])
  expect(lines.join()).not.toContain('private')
})

test('a response may have 60 KB of headers', async () => {
  expect((await relay(withHeader(`a: ${'a'.repeat(60_000)}`))).response).toContain(' 301 ')
})
