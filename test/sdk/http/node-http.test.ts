import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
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
