/**
 * The HTTP server under the app: size limits and timeouts that apply before a handler runs, and
 * graceful shutdown.
 * @module
 */
import { createServer, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { getRequestListener } from '@hono/node-server'
import type { Hono } from 'hono'
import { configInvalid, type EigenxError } from '../../sdk/errors.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { BoundedRequest } from './bounded-request.ts'
import { callerKey, createProxies, createSlotPool } from './limits.ts'
import type { Env } from './responses.ts'

/** Connections are counted by TCP peer, since X-Forwarded-For belongs to a request. */
const NO_PROXIES = createProxies([])

/**
 * Longer than load balancers keep an idle connection (at most 600 s), or one could send a request
 * just as the connection closes here. Idle connections are evicted when others need room.
 */
const KEEP_ALIVE_MS = 620_000

export type ListenOptions = {
  host: string
  /** 0 takes any free port. */
  port: number
  limits: KmsConfig['limits']
}

export type Listener = {
  url: string
  /**
   * Stops accepting, waits up to `shutdownMs` for requests in progress, then closes the
   * connections.
   */
  close: () => Promise<void>
}

/** @throws EigenxError CONFIG_INVALID when the address cannot be bound. */
export async function listen(
  app: Pick<Hono<Env>, 'fetch'>,
  options: ListenOptions,
): Promise<Listener> {
  const { limits } = options
  const server = createLimitedServer(app, limits)

  await new Promise<void>((resolve, reject) => {
    server.once('error', () => reject(cannotBind(options)))
    server.listen(options.port, options.host, resolve)
  })

  const bound = server.address()
  // Only a Unix socket or pipe has a string as its address.
  if (bound === null || typeof bound === 'string') throw cannotBind(options)
  const host = bound.family === 'IPv6' ? `[${bound.address}]` : bound.address
  return {
    url: `http://${host}:${bound.port}`,
    close: () => closeGracefully(server, limits.shutdownMs),
  }
}

function createLimitedServer(app: Pick<Hono<Env>, 'fetch'>, limits: KmsConfig['limits']): Server {
  const listener = getRequestListener(app.fetch, {
    overrideGlobalObjects: false,
    // HAProxy's health checks are HTTP/1.0 without a Host header.
    hostname: 'operator',
  })

  const server = createServer(
    {
      IncomingMessage: BoundedRequest,
      headersTimeout: limits.headerTimeoutMs,
      // From the first byte to the last one of the body: a sender that trickles is cut off.
      requestTimeout: limits.bodyTimeoutMs,
      maxHeaderSize: limits.headerBytes,
      keepAliveTimeout: KEEP_ALIVE_MS,
      // Node enforces the header and request timeouts only at this interval.
      connectionsCheckingInterval: Math.max(
        20,
        Math.min(1000, limits.headerTimeoutMs / 4, limits.bodyTimeoutMs / 4),
      ),
    },
    listener,
  )
  // `Expect: 100-continue` is left to guard.ts, so that a request shed under load sends no body.
  server.on('checkContinue', (...exchange) => server.emit('request', ...exchange))

  server.maxConnections = limits.connections
  evictIdleConnections(server, limits.connections)
  server.maxRequestsPerSocket = 1000
  // A client that does not read its response holds a socket no longer than this.
  server.timeout = limits.requestTimeoutMs + limits.bodyTimeoutMs
  return server
}

function closeGracefully(server: Server, shutdownMs: number): Promise<void> {
  return new Promise((resolve) => {
    const deadline = setTimeout(() => server.closeAllConnections(), shutdownMs)
    // A kept-alive connection becomes idle only after its last response has been sent.
    const sweep = setInterval(() => server.closeIdleConnections(), 20)
    server.close(() => {
      clearTimeout(deadline)
      clearInterval(sweep)
      resolve()
    })
    server.closeIdleConnections()
  })
}

/**
 * At most half of the connections may be waiting for a request; beyond that, waiting ones are
 * evicted. Otherwise one address could hold all connections with incomplete headers (Slowloris).
 */
function evictIdleConnections(server: Server, connections: number): void {
  const idleSockets = createSlotPool<Socket>(connections / 2)
  // A full pool evicts the oldest socket of the address that has the most, through this callback.
  const markIdle = (socket: Socket) =>
    idleSockets.enter(socket, callerKey(socket.remoteAddress, undefined, NO_PROXIES), () =>
      socket.destroy(),
    )
  server.on('connection', (socket) => {
    markIdle(socket)
    socket.once('close', () => idleSockets.leave(socket))
  })
  server.on('request', ({ socket }, response) => {
    idleSockets.leave(socket)
    response.once('close', () => {
      if (!socket.destroyed) markIdle(socket)
    })
  })
}

function cannotBind(options: ListenOptions): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('listen', `Cannot listen on ${options.host}:${options.port}.`, {
    hint: 'Is another process using the port?',
  })
}
