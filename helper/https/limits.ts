/** An HTTPS server that bounds what a client can hold: connections, time and memory. @module */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server, type ServerOptions } from 'node:https'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { joinChunks } from './chunks.ts'
import { hasBody } from './headers.ts'

export const LIMITS = {
  connections: 2000,
  headerBytes: 16 * 1024,
  /** Each header costs far more memory than its bytes. */
  headers: 200,
  /** For the TLS handshake, and again for the headers of each request. */
  headerMs: 10_000,
  /** Between requests. */
  idleMs: 60_000,
  /** A client that the sidecar waits for must move `stallBytes` in this time. */
  stallMs: 60_000,
  stallBytes: 1024,
  /** Requests that a client has sent on one connection, and that have no response yet. */
  pipelined: 8,
}

const TOO_MANY_HEADERS = 'HTTP/1.1 431 Request Header Fields Too Large\r\nConnection: close\r\n\r\n'

type Connection = {
  /** The TLS socket, once there is one. */
  socket: Socket
  /** Its open requests. A WebSocket is one that never ends. */
  active: number
  /** The newest of them. */
  request?: IncomingMessage | undefined
  /** Its bytes at the last check, if the client had to act then. */
  moved?: number | undefined
}

/** After `close`, each connection ends with its last open request. */
export function createLimitedServer(
  tls: ServerOptions,
  onRequest: (request: IncomingMessage, response: ServerResponse) => void,
  onUpgrade: (request: IncomingMessage, client: Duplex, head: Buffer) => void,
  limits = LIMITS,
): Server {
  const server = createServer({
    ...tls,
    maxHeaderSize: limits.headerBytes,
    handshakeTimeout: limits.headerMs,
    headersTimeout: limits.headerMs,
    connectionsCheckingInterval: limits.headerMs / 10,
    keepAliveTimeout: limits.idleMs,
    // A large upload may take any time, as long as it does not stall.
    requestTimeout: 0,
    // TCP then finds the clients of silent streams and WebSockets that have gone.
    keepAlive: true,
    keepAliveInitialDelay: limits.idleMs,
    // A request that Node.js refuses by itself would escape the limits below.
    requireHostHeader: false,
  })
  // Node.js hides further headers, but still obeys those that announce a body.
  server.maxHeadersCount = limits.headers + 1
  /** By TCP's addresses, which both sockets report. Oldest first. */
  const connections = new Map<string, Connection>()

  server.on('connection', (socket: Socket) => {
    if (connections.size >= limits.connections && !evictIdle(connections)) return socket.destroy()
    const [key, connection] = [keyOf(socket), { socket, active: 0 }]
    connections.set(key, connection)
    // Node.js restarts its own limit with every byte of the handshake.
    const deadline = setTimeout(
      () => connection.socket === socket && socket.destroy(),
      limits.headerMs,
    )
    return socket.on('close', () => {
      clearTimeout(deadline)
      if (connections.get(key) === connection) connections.delete(key)
    })
  })
  server.on('secureConnection', (socket) => {
    socket.disableRenegotiation()
    const connection = connections.get(keyOf(socket))
    if (connection) connection.socket = socket
  })

  function admit(request: IncomingMessage): Connection | undefined {
    const connection = connections.get(keyOf(request.socket))
    if (request.rawHeaders.length > 2 * limits.headers) {
      if (connection?.active === 0) request.socket.write(TOO_MANY_HEADERS)
    } else if (connection && ++connection.active <= limits.pipelined) return connection
    request.socket.destroy()
    // This discards the pieces of the body that the parser has yet to push.
    return void request.destroy()
  }
  function accept(request: IncomingMessage, response: ServerResponse, refusal?: number): void {
    const connection = admit(request)
    if (connection === undefined) return
    connection.request = request
    if (!server.listening) response.shouldKeepAlive = false
    if (hasBody(request)) {
      joinChunks(request)
      closeAfterBody(request)
    }
    // Node.js never closes a queued response whose client has gone, so the app must not work on it yet.
    const start = () => (refusal ? response.writeHead(refusal).end() : onRequest(request, response))
    response.on('close', () => {
      connection.active--
      if (connection.request === request && request.complete) connection.request = undefined
      if (!server.listening && connection.active === 0) connection.socket.destroySoon()
    })
    if (response.socket) start()
    else response.once('socket', () => process.nextTick(start))
  }
  server.on('request', (request, response) => {
    const lacksHost = request.httpVersion === '1.1' && request.headers.host === undefined
    accept(request, response, lacksHost ? 400 : undefined)
  })
  server.on('checkExpectation', (request, response) => accept(request, response, 417))
  server.on('upgrade', (request, client, head) => {
    const connection = admit(request)
    if (connection?.active === 1) onUpgrade(request, client, head)
    else client.destroy()
  })

  // `close` calls this. Node's own method spares a client that has not sent a whole request.
  server.closeIdleConnections = () => {
    for (const { socket, active } of connections.values()) if (active === 0) socket.destroy()
  }

  const sweep = setInterval(() => {
    for (const connection of connections.values()) closeIfStalled(connection, limits.stallBytes)
  }, limits.stallMs).unref()
  return server.on('close', () => clearInterval(sweep))
}

const keyOf = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`

/**
 * After a connection's last response, Node.js closes the socket. If the client still sends its body, the
 * kernel then resets the connection, and the client loses the response (RFC 9112, section 9.6).
 */
function closeAfterBody(request: IncomingMessage): void {
  const { socket } = request
  socket.destroySoon = () => {
    if (request.complete) Socket.prototype.destroySoon.call(socket)
    else request.once('end', () => socket.destroySoon())
  }
}

/** Closes the oldest connection that has no request, so that silent clients cannot keep others out. */
function evictIdle(connections: Map<string, Connection>): boolean {
  for (const [key, { socket, active }] of connections) {
    if (active > 0) continue
    socket.destroy()
    return connections.delete(key)
  }
  return false
}

/** The time in which the app is slow or silent does not count. */
function closeIfStalled(connection: Connection, minBytes: number): void {
  const { socket, request, moved: before } = connection
  const owesBody = request !== undefined && !request.complete && !request.isPaused()
  const isAwaited = owesBody || socket.writableLength > 0
  const moved = (owesBody ? socket.bytesRead : 0) + socket.bytesWritten - socket.writableLength
  if (isAwaited && before !== undefined && Math.abs(moved - before) < minBytes) socket.destroy()
  connection.moved = isAwaited ? moved : undefined
}
