import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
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

test('a response of 200,000 one-byte chunks arrives whole', async () => {
  const chunks = `${'1\r\na\r\n1\r\nb\r\n'.repeat(100_000)}0\r\n\r\n`
  const server = createTcpServer((socket) =>
    socket.once('data', () =>
      socket.end(`HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${chunks}`),
    ),
  )
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const limits = { timeoutMs: 100_000, maxBytes: 256 * 1024, peer: 'operator' }
  const { body } = await requestBytes({ method: 'GET', url, headers: {}, ...limits })
  expect(Buffer.from(body).toString()).toBe('ab'.repeat(100_000))
})
