/** The proxy of docs/examples/https-sidecar. acme.long.test.ts and examples.long.test.ts run the whole sidecar. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../kit/child.ts'

const { createProxy } = await import(`${ROOT}docs/examples/https-sidecar/proxy.mjs`)
const WEBSOCKET = 'connection: upgrade\r\nupgrade: websocket'

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

async function start() {
  const app = createServer((request, response) => {
    response.setHeader('seen', JSON.stringify(request.headers))
    request.pipe(response)
  }).on('upgrade', (_, socket) => {
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${WEBSOCKET}\r\n\r\n`)
    socket.once('data', (frame) => socket.end(`echo ${frame}`))
  })
  const proxy = createProxy(await listen(app))
  const port = await listen(createServer(proxy.forward).on('upgrade', proxy.forwardWebSocket))
  const send = async (target: string, headers: string, body = '') => {
    const socket = connect(port, '127.0.0.1')
    socket.write(`${target} HTTP/1.1\r\n${headers}\r\nconnection: close\r\n\r\n${body}`)
    return (await socket.toArray()).join('')
  }
  return { app, proxy, send }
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
  const { app, proxy, send } = await start()
  expect(await proxy.isAppListening()).toBe(true)
  await once(app.close(), 'close')
  expect(await proxy.isAppListening()).toBe(false)
  expect(await send('GET /', 'host: a')).toContain(' 503 ')
  expect(await send('GET /', `host: a\r\n${WEBSOCKET}`)).toContain(' 503 ')
})

test.each(['8006', '8009', '8010', '0x1f4a', '73546', '', undefined])(
  'APP_PORT=%s is refused',
  (port) => expect(() => createProxy(port)).toThrow('APP_PORT'),
)
