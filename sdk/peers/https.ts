/** An HTTPS server and agent that verify each peer with a given function. @module */
import type { IncomingMessage, RequestListener } from 'node:http'
import { Agent, createServer, type Server } from 'node:https'
import type { Socket } from 'node:net'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'

export type Credentials = {
  key: Buffer
  cert: string
  requestCert: true
  rejectUnauthorized: false
}

/** Throws to refuse the peer. */
export type Verify = (socket: Socket) => unknown

/**
 * Verifies the peer after the handshake, and again for every event that carries a request. The
 * second check holds on a runtime that never emits `secureConnection`.
 */
export function createVerifyingServer(
  credentials: Credentials,
  verify: Verify,
  listener: RequestListener,
): Server {
  const admits = (socket: Socket): boolean => {
    const isAdmitted = refusalOf(() => verify(socket)) === undefined
    if (!isAdmitted) socket.destroy()
    return isAdmitted
  }
  const server = createServer(credentials, listener)
  const emit: (event: string, ...values: unknown[]) => boolean = server.emit.bind(server)
  server.emit = (event: string, ...values: unknown[]): boolean =>
    values.filter(isRequest).every(({ socket }) => admits(socket)) ? emit(event, ...values) : true
  // Before the server's own listener, which begins to read requests.
  return server.prependListener('secureConnection', admits)
}

const isRequest = (value: unknown): value is IncomingMessage => 'httpVersion' in Object(value)

/**
 * The request gets its socket at once, so `timeout` and `signal` cover the handshake. What it writes
 * is held back until the handshake has ended, and is discarded if the socket is destroyed in
 * `secureConnect`: Node enforces `rejectUnauthorized` in the same way. `self-test.ts` checks that
 * another runtime does so too.
 */
export function createVerifyingAgent(credentials: Credentials, verify: Verify): Agent {
  // A resumed session does not always carry the peer's certificate.
  const agent = new Agent({ keepAlive: true, maxCachedSessions: 0 })
  const createConnection = (target: ConnectionOptions): TLSSocket => {
    const socket = connect({ ...target, ...credentials }, () => {
      const refusal = refusalOf(() => verify(socket))
      if (refusal !== undefined) socket.destroy(refusal)
    })
    return socket
  }
  return Object.assign(agent, { createConnection })
}

function refusalOf(check: () => void): Error | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error))
  }
}
