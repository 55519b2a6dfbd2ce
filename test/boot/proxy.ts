/** A forward proxy, through which alone the operators are reachable under a name. @module */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { VIEW_PATH } from '../../sdk/wire/view.ts'
import { listen } from '../helper/kit.ts'

/** The helper sends no request for a loopback address to a proxy. */
export const PROXIED_HOST = 'operators.test'

/** @param ports - The operators' loopback ports. It forwards to no other. */
export function startProxy(ports: readonly number[]) {
  async function forward(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { hostname, port, pathname, search } = new URL(request.url ?? '')
    if (hostname !== PROXIED_HOST || !ports.includes(Number(port))) throw new Error('unknown host')
    const { method = 'GET', headers } = request
    const reply = await fetch(`http://127.0.0.1:${port}${pathname}${search}`, {
      method,
      headers: { 'content-type': headers['content-type'] ?? '' },
      body: method === 'POST' ? new Uint8Array(await buffer(request)) : null,
    })
    const text = await reply.text()
    response.writeHead(reply.status, { 'content-type': reply.headers.get('content-type') ?? '' })
    response.end(pathname === VIEW_PATH ? text.replaceAll('127.0.0.1', PROXIED_HOST) : text)
  }
  return listen((request, response) => {
    forward(request, response).catch(() => response.writeHead(502).end())
  })
}
