import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { listenOnLoopback } from '../../../helper/socket/loopback-port.ts'
import { requestDirect } from '../../../sdk/http/node-http.ts'
import { pretendPeer } from '../../kit/peer-address.ts'

/** @param boundTo - The address that the server is made to report. */
async function listen(boundTo?: string) {
  const handler = vi.fn((_request, response) => response.end('a key'))
  const server = createServer(handler)
  onTestFinished(async () => void (await once(server.close(), 'close')))
  const address = server.address.bind(server)
  if (boundTo) server.address = () => ({ ...(address() as AddressInfo), address: boundTo })
  const warn = vi.fn()
  const port = await listenOnLoopback(server, { port: 0 }, warn)
  const askFrom = (peer: string | undefined): Promise<boolean> => {
    pretendPeer(peer)
    const url = `http://127.0.0.1:${port}`
    return requestDirect({ method: 'GET', url, timeoutMs: 20_000, maxBytes: 9, peer: 'it' }).then(
      () => true,
      () => false,
    )
  }
  return { handler, warn, port, askFrom }
}

test('a loopback port serves loopback peers', async () => {
  const { askFrom, warn } = await listen()
  for (const peer of ['127.0.0.1', '127.0.0.6', '::1', '::ffff:127.0.0.1'])
    expect(await askFrom(peer), peer).toBe(true)
  expect(warn).not.toHaveBeenCalled()
})

test.each([undefined, '::1', '::ffff:127.0.0.1'])(
  'a loopback port (%s) closes other connections unread, and logs the first',
  async (boundTo) => {
    const { askFrom, handler, warn, port } = await listen(boundTo)
    for (const peer of [undefined, '10.0.0.1', '::ffff:10.0.0.1', 'fe80::1', '0.0.0.0'])
      expect(await askFrom(peer), peer).toBe(false)
    expect(handler).not.toHaveBeenCalled()
    expect(warn.mock.calls).toEqual([['remote-peer-refused', { peer: '10.0.0.1', port }]])
  },
)

test('a socket that its owner bound to another address serves every peer, with a warning', async () => {
  const { askFrom, warn, port } = await listen('0.0.0.0')
  expect(await askFrom('10.0.0.1')).toBe(true)
  expect(warn.mock.calls).toEqual([['port-not-on-loopback', { address: '0.0.0.0', port }]])
})
