/** Finds out, without the CA, whether an HTTP-01 challenge for the domain would reach this app. @module */
import { createHash, createPublicKey, randomUUID } from 'node:crypto'
import { get } from 'node:http'

const TIMEOUT_MS = 5000
const MAX_BYTES = 256

export type Route = 'unresolved' | 'elsewhere' | 'here'

/**
 * Requests a challenge of its own. It follows no redirect, and shows the response to nobody.
 * @param accountKey - The key of the app's ACME account, in PEM.
 * @returns `elsewhere` also if the pod cannot reach its own load balancer.
 */
export function findRoute(domain: string, accountKey: string, port = 80): Promise<Route> {
  // RFC 7638, and RFC 8555, section 8.1.
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: 'jwk' })
  const thumbprint = createHash('sha256').update(JSON.stringify({ crv, kty, x, y }))
  const token = randomUUID()
  const expected = `${token}.${thumbprint.digest('base64url')}`
  const path = `/.well-known/acme-challenge/${token}`
  return new Promise((resolve) => {
    let [body, isResolved] = ['', false]
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const request = get({ host: domain, port, path, signal, agent: false }, (response) =>
      response.on('data', (chunk) => {
        body += chunk
        if (body.length > MAX_BYTES) request.destroy()
      }),
    )
    request.on('socket', (socket) => socket.on('lookup', (error) => (isResolved ||= !error)))
    request.on('error', () => undefined)
    request.on('close', () =>
      resolve(body === expected ? 'here' : isResolved ? 'elsewhere' : 'unresolved'),
    )
  })
}
