import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { createBackoff } from '../../../sdk/chain/backoff.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'

const CALL = { to: '0x01', data: '0x', block: { hash: '0x02' } } as const
const rpcError = (code: number, message: string): string =>
  JSON.stringify({ error: { code, message } })

async function limitedProvider(
  rejections: number,
  reject: (response: ServerResponse) => unknown,
): Promise<{ reader: ChainReader; requests(): number }> {
  let requests = 0
  const server = createServer((_, response) => {
    if (requests++ < rejections) reject(response)
    else response.end('{"result":"0x01"}')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const rpcUrls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]
  return { reader: createChainReader({ rpcUrls, quorum: 1, chainId: 1 }), requests: () => requests }
}

it.each([
  [429, 'no', 2],
  [429, rpcError(-32000, 'slow down'), 1],
  [200, rpcError(-32005, 'project ID request rate exceeded'), 1],
])('retries after status %i with the body %s', async (status, body, rejections) => {
  const { reader } = await limitedProvider(rejections, (out) => out.writeHead(status).end(body))
  expect(await reader.call(CALL)).toEqual({ kind: 'value', value: '0x01' })
})

it('names the rate limit, and sends nothing before Retry-After', async () => {
  const { reader, requests } = await limitedProvider(1, (out) =>
    out.writeHead(429, { 'retry-after': '30' }).end(rpcError(429, 'no')),
  )
  await expect(reader.call(CALL)).rejects.toThrow('1 rate limited: status 429')
  await expect(reader.latestBlock()).rejects.toThrow('1 rate limited: status 429')
  expect(requests()).toBe(1)
})

it('doubles the pause once per burst of rejections, caps it, and resets it on success', () => {
  let now = 0
  const backoff = createBackoff(
    () => now,
    () => 0,
  )
  const burst = (retryAfter?: number): number => {
    now += backoff.remainingMs()
    backoff.limited(undefined)
    backoff.limited(retryAfter)
    return backoff.remainingMs()
  }
  expect(Array.from({ length: 6 }, () => burst())).toEqual([250, 500, 1000, 2000, 4000, 4000])
  backoff.succeeded()
  expect([burst(), burst(7), burst(86_400)]).toEqual([250, 7000, 30_000])
})
