/** Forwards HTTP requests and WebSockets to one port on 127.0.0.1. No request can choose another. @module */
import { once } from 'node:events'
import {
  Agent,
  type ClientRequest,
  type IncomingMessage,
  type ServerResponse,
  request as sendRequest,
} from 'node:http'
import { connect, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { joinChunks, oneWriteAtATime } from './chunks.ts'
import { type App, HSTS, hasBody, headersForApp, headersForVisitor, hstsHeader } from './headers.ts'
import { type Log, log, throttle } from './log.ts'

const HOST = '127.0.0.1'
/** The guest serves attestation evidence, secrets and keys on these ports. */
const GUEST_PORTS = [8006, 8009, 8010]
/** Shorter than the time after which common servers close an idle connection. */
const IDLE_MS = 1500
const RESPONSE_HEADER_BYTES = 64 * 1024
/** A response of this size has too few pieces to be worth joining. */
const SMALL_BYTES = 2048

export type AppProxy = {
  isAppListening(): Promise<boolean>
  forward(request: IncomingMessage, response: ServerResponse): void
  forwardWebSocket(request: IncomingMessage, client: Duplex, head: Buffer): void
}

type Target = App & { report(error: unknown): void }

export function createProxy(
  portText: string | undefined,
  domain?: string,
  write: Log = log,
): AppProxy {
  const port = Number(portText)
  if (!Number.isInteger(port) || port < 1 || port > 65535)
    throw new Error('APP_PORT must be the port on which the app listens')
  if (GUEST_PORTS.includes(port))
    throw new Error(`APP_PORT cannot be ${port}: that port would publish the app's keys`)
  const pool = new Agent({ keepAlive: true, timeout: IDLE_MS, maxFreeSockets: 64 })
  const logOnce = throttle(write)
  const report = (error: unknown) => logOnce(`Status 503: ${explain(error, port)}`)
  const app = { port, domain, report }
  return {
    async isAppListening() {
      const socket = connect(port, HOST)
      const connected = await once(socket, 'connect').catch(report)
      socket.destroy()
      return connected !== undefined
    },
    forward(request, response) {
      const { url, method, headers } = request
      const coding = headers['transfer-encoding']?.toLowerCase() ?? 'chunked'
      if (!isPath(url) || coding !== 'chunked')
        return void response.writeHead(400, hstsHeader(domain)).end()
      // Only requests without a body share a connection. So an app that misreads a body's length cannot
      // give one client's bytes to another, and no request with an effect is ever sent twice.
      const mayShare = (method === 'GET' || method === 'HEAD') && !hasBody(request)
      exchange(app, request, response, mayShare && pool)
    },
    forwardWebSocket: (request, client, head) => tunnel(app, request, client, head),
  }
}

/** Only the error's code, because a message could quote a request or a response. */
function explain(error: unknown, port: number): string {
  const { code = 'no error code' } = Object(error)
  if (code === 'ECONNREFUSED')
    return `nothing listens on ${HOST}:${port}. If the app runs, let it listen on ${HOST} or 0.0.0.0, and check the port.`
  if (code === 'ECONNRESET') return 'the app closed the connection without a response (ECONNRESET).'
  if (code === 'HPE_HEADER_OVERFLOW')
    return `the headers of the app's response exceed ${RESPONSE_HEADER_BYTES / 1024} KiB.`
  return `no valid HTTP/1.1 response came from ${HOST}:${port} (${code}).`
}

function open(app: App, request: IncomingMessage, agent: Agent | false, added = {}): ClientRequest {
  return sendRequest({
    host: HOST,
    port: app.port,
    method: request.method,
    path: request.url,
    headers: Object.assign(headersForApp(request, app), added),
    agent,
    maxHeaderSize: RESPONSE_HEADER_BYTES,
  })
}

function exchange(
  app: Target,
  request: IncomingMessage,
  response: ServerResponse,
  agent: Agent | false,
): void {
  const upstream = open(app, request, agent)
  let failure: unknown
  upstream.on('response', (reply) => relay(app, reply, response))
  upstream.on('error', (error) => (failure = error))
  upstream.on('close', () => {
    if (response.headersSent || response.destroyed) return
    // The app closed the idle connection just as it was reused.
    if (upstream.reusedSocket) return exchange(app, request, response, false)
    app.report(failure)
    response.writeHead(503, hstsHeader(app.domain)).end()
  })
  response.on('close', () => {
    upstream.destroy()
    // The app may respond before it has read the body.
    request.unpipe().resume()
  })
  if (hasBody(request)) request.pipe(oneWriteAtATime(upstream.on('socket', ignoreWriteErrors)))
  else upstream.end()
}

/**
 * An app that refuses an upload responds and closes. On the next failed write, Node.js would close the
 * socket with that response unread. The reading side still reports the end of the connection.
 */
function ignoreWriteErrors(socket: Socket): void {
  const { _write, _writev } = socket
  socket._write = (chunk, encoding, done) => _write.call(socket, chunk, encoding, () => done())
  socket._writev = (chunks, done) => _writev?.call(socket, chunks, () => done())
}

function relay(app: App, reply: IncomingMessage, response: ServerResponse): void {
  try {
    response.writeHead(reply.statusCode ?? 0, headersForVisitor(reply, response.req, app))
  } catch {
    return void response.destroy()
  }
  reply.on('error', () => response.destroy())
  const length = reply.headers['content-length']
  // A stream of events may send nothing for a long time. `flushHeaders` would garble non-ASCII headers.
  if (length === undefined) response.write(Buffer.alloc(0))
  if (Number(length) <= SMALL_BYTES) reply.pipe(response)
  else joinChunks(reply).pipe(oneWriteAtATime(response))
}

function tunnel(app: Target, request: IncomingMessage, client: Duplex, head: Buffer): void {
  const hsts = Object.entries(hstsHeader(app.domain)).flat()
  const close = () => client.destroy()
  const refuse = (status?: number): void =>
    void client.end(formatHead(`${status} Refused`, ['connection', 'close', ...hsts]), close)
  client.on('error', close)
  const isWebSocket = request.headers.upgrade?.toLowerCase() === 'websocket'
  if (!isPath(request.url) || !isWebSocket || hasBody(request)) return void refuse(400)
  joinChunks(client)
  const upstream = open(app, request, false, { connection: 'upgrade', upgrade: 'websocket' })
  upstream.on('upgrade', ({ headers, rawHeaders }, socket, appHead) => {
    const fields = headers[HSTS] ? rawHeaders : [...rawHeaders, ...hsts]
    client.write(formatHead('101 Switching Protocols', fields))
    client.write(appHead)
    socket.on('error', close).write(head)
    client.on('close', () => socket.destroy()).pipe(oneWriteAtATime(socket))
    joinChunks(socket).pipe(oneWriteAtATime(client)).on('finish', close)
  })
  upstream.on('response', ({ statusCode }) => refuse(statusCode))
  upstream.on('error', (error) => {
    if (!client.writable) return
    app.report(error)
    refuse(503)
  })
  client.on('close', () => upstream.destroy())
  upstream.end()
}

/** @param fields - Names and values in turn. */
function formatHead(status: string, fields: readonly string[]): Buffer {
  const lines = fields.map((text, index) => text + (index % 2 ? '\r\n' : ': '))
  return Buffer.from(`HTTP/1.1 ${status}\r\n${lines.join('')}\r\n`, 'latin1')
}

const isPath = (url = ''): boolean => /^\/[!-\xff]*$/.test(url)
