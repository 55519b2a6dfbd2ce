/** An HTTPS server that bounds what a client can hold: connections, time and memory. */
import { createServer } from 'node:https'

/** @import { IncomingMessage, ServerResponse } from 'node:http' */
/** @import { Server, ServerOptions } from 'node:https' */
/** @import { Socket } from 'node:net' */
/** @import { Duplex } from 'node:stream' */

export const LIMITS = {
  connections: 2000,
  headerBytes: 16 * 1024,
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

/**
 * @typedef {object} Connection
 * @property {Socket} socket The TLS socket, once there is one.
 * @property {number} active Its open requests. A WebSocket is one that never ends.
 * @property {IncomingMessage | undefined} [request] The newest of them.
 * @property {number | undefined} [moved] Its bytes at the last check, if the client had to act then.
 */

/**
 * @param {ServerOptions} tls
 * @param {(request: IncomingMessage, response: ServerResponse) => void} onRequest
 * @param {(request: IncomingMessage, client: Duplex, head: Buffer) => void} onUpgrade
 * @param {typeof LIMITS} limits
 * @returns {Server}
 */
export function createLimitedServer(tls, onRequest, onUpgrade, limits = LIMITS) {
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
  })
  /** @type {Map<string, Connection>} By TCP's addresses, which both sockets report. Oldest first. */
  const connections = new Map()

  server.on('connection', (/** @type {Socket} */ socket) => {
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

  /** @param {IncomingMessage} request */
  function admit(request) {
    const connection = connections.get(keyOf(request.socket))
    if (connection && ++connection.active <= limits.pipelined) return connection
    return void request.socket.destroy()
  }
  server.on('request', (request, response) => {
    const connection = admit(request)
    if (connection === undefined) return
    connection.request = request
    // Node.js never closes a queued response whose client has gone, so the app must not work on it yet.
    const start = () => onRequest(request, response)
    response.on('close', () => {
      connection.active--
      if (connection.request === request && request.complete) connection.request = undefined
    })
    if (response.socket) start()
    else response.once('socket', () => process.nextTick(start))
  })
  server.on('upgrade', (request, client, head) => {
    const connection = admit(request)
    if (connection?.active === 1) onUpgrade(request, client, head)
    else client.destroy()
  })

  const sweep = setInterval(() => {
    for (const connection of connections.values()) closeIfStalled(connection, limits.stallBytes)
  }, limits.stallMs).unref()
  return server.on('close', () => clearInterval(sweep))
}

/** @param {Socket} socket */
const keyOf = (socket) => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`

/**
 * Closes the oldest connection that has no request, so that silent clients cannot keep others out.
 * @param {Map<string, Connection>} connections
 */
function evictIdle(connections) {
  for (const [key, { socket, active }] of connections) {
    if (active > 0) continue
    socket.destroy()
    return connections.delete(key)
  }
  return false
}

/**
 * The time in which the app is slow or silent does not count.
 * @param {Connection} connection
 * @param {number} minBytes
 */
function closeIfStalled(connection, minBytes) {
  const { socket, request, moved: before } = connection
  const owesBody = request !== undefined && !request.complete && !request.isPaused()
  const isAwaited = owesBody || socket.writableLength > 0
  const moved = (owesBody ? socket.bytesRead : 0) + socket.bytesWritten - socket.writableLength
  if (isAwaited && before !== undefined && Math.abs(moved - before) < minBytes) socket.destroy()
  connection.moved = isAwaited ? moved : undefined
}
