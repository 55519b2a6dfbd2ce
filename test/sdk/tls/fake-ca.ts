/** An ACME server that checks only nonces and the order of steps, and fails on request. */
import { createServer, type OutgoingHttpHeaders } from 'node:http'
import { text } from 'node:stream/consumers'
import { listen } from '../../kit/listen.ts'

/** `lost`: the CA takes the step, but its response does not arrive. */
export type Fault = { status: number; retryAfter?: string } | 'lost'

/** @param pem - The certificate that every order yields. */
export async function startFakeCa(pem: string) {
  const server = createServer()
  const url = `http://127.0.0.1:${await listen(server)}`
  const faults: Record<string, Fault[]> = {}
  const requests: string[] = []
  const nonces = new Set<string>()
  const taken = new Set<string>()

  function respond(path: string, isStep: boolean): [number, unknown, OutgoingHttpHeaders?] {
    if (isStep && taken.has(path)) return [403, { detail: 'this step was taken already' }]
    if (isStep) taken.add(path)
    const status = taken.has('/challenge') ? 'valid' : 'pending'
    const challenge = { type: 'http-01', url: `${url}/challenge`, token: 'token', status }
    const order = {
      status: taken.has('/finalize') ? 'valid' : 'pending',
      authorizations: [`${url}/authz`],
      finalize: `${url}/finalize`,
      certificate: `${url}/cert`,
    }
    if (path === '/dir')
      return [
        200,
        { newNonce: `${url}/nonce`, newAccount: `${url}/account`, newOrder: `${url}/new-order` },
      ]
    if (path === '/new-order') return [201, order, { location: `${url}/order` }]
    if (path === '/authz') return [200, { status, identifier: {}, challenges: [challenge] }]
    if (path === '/challenge') return [200, challenge]
    if (path === '/finalize' || path === '/order') return [200, order]
    if (path === '/cert') return [200, pem]
    return [200, { status: 'valid' }, { location: `${url}/account/1` }]
  }

  server.on('request', async (request, response) => {
    const path = request.url ?? ''
    const fresh = `nonce-${requests.push(path)}`
    nonces.add(fresh)
    const send = (status: number, body: unknown, headers: OutgoingHttpHeaders = {}) =>
      response
        .writeHead(status, { 'replay-nonce': fresh, ...headers })
        .end(typeof body === 'string' ? body : JSON.stringify(body))
    const signed = JSON.parse((await text(request)) || 'null')
    if (signed && !nonces.delete(JSON.parse(`${Buffer.from(signed.protected, 'base64url')}`).nonce))
      return send(400, { detail: 'a spent nonce' })
    const fault = faults[path]?.shift()
    if (typeof fault === 'object')
      return send(
        fault.status,
        { detail: 'the CA’s reason' },
        { 'retry-after': fault.retryAfter ?? '' },
      )
    const result = respond(
      path,
      ['/challenge', '/finalize'].includes(path) && signed.payload !== '',
    )
    return fault === 'lost' ? response.destroy() : send(...result)
  })
  return {
    server,
    pem,
    faults,
    requests,
    directoryUrl: `${url}/dir`,
    accountUrl: `${url}/account/1`,
  }
}
