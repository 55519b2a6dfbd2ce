/**
 * The HTTP-01 responder (RFC 8555, section 8.3). It keeps no state: the response is the token and
 * the account's thumbprint, so any replica can answer for the one that ordered.
 * @module
 */
import { createHash, createPublicKey } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { configInvalid } from '../errors.ts'

const CHALLENGE = /^\/\.well-known\/acme-challenge\/([\w-]{1,128})$/
const MAX_CONNECTIONS = 256
const CONNECTION_MS = 10_000

/** RFC 7638, of an EC key in PEM. */
export function thumbprintOf(accountKey: string): string {
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: 'jwk' })
  return createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url')
}

/**
 * Other requests are redirected to HTTPS.
 * @param thumbprint - Must not reject.
 * @throws EigenxError CONFIG_INVALID if the port cannot be opened
 */
export async function serveChallenges(
  thumbprint: () => Promise<string>,
  { domain, port, signal }: { domain: string; port: number; signal: AbortSignal },
): Promise<void> {
  const server = createServer(async ({ url = '/' }, response) => {
    response.setHeader('connection', 'close')
    const [, token] = CHALLENGE.exec(url) ?? []
    if (token !== undefined) return void response.end(`${token}.${await thumbprint()}`)
    const path = url.startsWith('/') ? url : '/'
    response.writeHead(308, { location: `https://${domain}${path}` }).end()
  })
  server.on('connection', limitConnections())
  signal.throwIfAborted()
  server.listen(port).unref()
  await once(server, 'listening').catch((cause: unknown) => {
    throw configInvalid('port', `port ${port} cannot be opened`, {
      cause,
      hint: 'HTTP-01 challenges arrive at port 80. If you cannot serve it, pass `dns` for DNS-01.',
    })
  })
  if (signal.aborted) server.close()
  else signal.addEventListener('abort', () => server.close(), { once: true })
}

/** The oldest connection gives way, so that slow clients cannot keep the CA out. */
function limitConnections(): (socket: Socket) => void {
  const open = new Set<Socket>()
  const close = (socket: Socket): boolean => open.delete(socket.destroy())
  return (socket) => {
    const [oldest] = open
    if (oldest && open.size >= MAX_CONNECTIONS) close(oldest)
    const deadline = setTimeout(close, CONNECTION_MS, socket).unref()
    open.add(socket)
    socket.on('close', () => {
      clearTimeout(deadline)
      open.delete(socket)
    })
  }
}
