import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { requestBytes } from '../../../sdk/http/node-http.ts'

test('a Retry-After counts only as a date or whole seconds of a sane length, a ticket only as a short word', async () => {
  const server = createServer((request, response) => {
    const told = decodeURIComponent(request.url?.slice(1) ?? '')
    response.writeHead(503, { 'retry-after': told, 'eigenx-ticket': told }).end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const ask = async (told: string) => {
    const url = `http://127.0.0.1:${port}/${encodeURIComponent(told)}`
    const limits = { timeoutMs: 5000, maxBytes: 100, peer: 'operator' }
    return await requestBytes({ method: 'GET', url, headers: {}, ...limits })
  }
  try {
    expect(await ask('30')).toMatchObject({ retryAfter: 30, ticket: '30' })
    for (const lie of ['-30', '1e9', '0.001', '9'.repeat(400), 'Fri, soon', ''])
      expect((await ask(lie)).retryAfter).toBeUndefined()
    for (const lie of ['9'.repeat(65), 'two words', 'a,b', ''])
      expect((await ask(lie)).ticket).toBeUndefined()
  } finally {
    server.close()
  }
})

const CHUNKED = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
const EMPTY = 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'
const TOO_MUCH_FRAMING = { code: 'INPUT_TOO_LARGE', message: expect.stringContaining('framing') }
const inChunks = (count: number, size: number, line = size.toString(16)): string =>
  `${CHUNKED}${`${line}\r\n${'a'.repeat(size)}\r\n`.repeat(count)}0\r\n\r\n`

async function serveRaw(respond: (socket: Socket) => unknown) {
  const sockets: Socket[] = []
  const server = createTcpServer({ noDelay: true }, (socket) => {
    sockets.push(socket.on('error', () => undefined).on('data', () => respond(socket)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const request = {
    method: 'GET',
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    timeoutMs: 100_000,
    maxBytes: 2 ** 22,
    peer: 'operator',
    keepAlive: true,
  } as const
  return { request, sockets }
}

test.each([
  ['one-byte chunks', inChunks(200_000, 1)],
  ['interim responses', 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(5000) + EMPTY],
  ['chunk extensions', inChunks(100, 100, `64;${'x'.repeat(1000)}`)],
  ['zeros before a chunk size', inChunks(1, 1, '1'.padStart(100_000, '0'))],
  ['empty lines', '\r\n'.repeat(50_000) + EMPTY],
])('a response is refused for too many %s', async (_, response) => {
  const { request } = await serveRaw((socket) => socket.write(response))
  await expect(requestBytes(request)).rejects.toMatchObject(TOO_MUCH_FRAMING)
})

test('a long body that arrives one byte at a time is refused', async () => {
  const { request } = await serveRaw(async (socket) => {
    socket.write('HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n')
    while (socket.writable) await nextTurn(socket.write('a'))
  })
  await expect(requestBytes(request)).rejects.toMatchObject(TOO_MUCH_FRAMING)
})

test.each([
  [5000, 1],
  [10_000, 64],
  [1024, 4096],
])(
  '%i chunks of %i bytes arrive whole, also for a slow consumer on a reused connection',
  async (count, size) => {
    const { request, sockets } = await serveRaw((socket) => socket.write(inChunks(count, size)))
    expect((await requestBytes(request)).body.length).toBe(count * size)
    let streamed = 0
    const consume = async (body: AsyncIterable<Uint8Array>) => {
      for await (const { length } of body) streamed += await nextTurn(length)
    }
    await requestBytes({ ...request, consume })
    expect([streamed, sockets.length]).toEqual([count * size, 1])
  },
)

test('requests that queue for a shared connection all get their responses', async () => {
  const { request } = await serveRaw((socket) => socket.write(inChunks(1, 1)))
  const responses = await Promise.all(Array.from({ length: 70 }, () => requestBytes(request)))
  expect(responses.map(({ body }) => body.length)).toEqual(Array(70).fill(1))
})

test('bytes after the response close the idle connection', async () => {
  const { request, sockets } = await serveRaw((socket) => socket.write(EMPTY))
  await requestBytes(request)
  sockets[0]?.write('more')
  await expect.poll(() => sockets[0]?.destroyed).toBe(true)
})
