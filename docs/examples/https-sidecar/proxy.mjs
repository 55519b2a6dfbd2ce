/** Forwards HTTP requests and WebSockets to one port on 127.0.0.1. No request can choose another. */
import { once } from 'node:events'
import { Agent, request as sendRequest } from 'node:http'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'

/** @import { ClientRequest, IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http' */
/** @import { Duplex } from 'node:stream' */

const HOST = '127.0.0.1'
/** The guest serves attestation evidence, secrets and keys on these ports. */
const GUEST_PORTS = [8006, 8009, 8010]
/** The last two are other spellings of the headers that frame a body. */
const HOP_HEADERS =
  /^(connection|keep-alive|te|trailer|upgrade|proxy.*|content[^-]length|transfer[^-]encoding)$/
/** An app trusts these because a proxy sets them. Many servers read `_` and `.` as `-`. */
const PROXY_HEADERS =
  /forwarded|(real|client|connecting|remote).(ip|addr)|^x.(original|rewrite|envoy).|^x.(url.)?scheme$|^front.end.https$/
/** Shorter than the time after which common servers close an idle connection. */
const IDLE_MS = 1500

/**
 * @param {string | undefined} portText
 * @param {string} [domain] The only name that the app sees in `Host`.
 */
export function createProxy(portText, domain) {
  const port = Number(portText)
  if (!Number.isInteger(port) || port < 1 || port > 65535)
    throw new Error('APP_PORT must be the port on which the app listens')
  if (GUEST_PORTS.includes(port))
    throw new Error(`APP_PORT cannot be ${port}: that port would publish the app's keys`)
  const pool = new Agent({ keepAlive: true, timeout: IDLE_MS, maxFreeSockets: 64 })

  /**
   * @param {IncomingMessage} request
   * @param {Agent | false} agent
   * @param {OutgoingHttpHeaders} [headers]
   * @returns {ClientRequest}
   */
  function open({ method, url: path, headers: received, socket }, agent, headers = {}) {
    const { 'content-length': length, ...fields } = received
    for (const name in fields)
      if (!HOP_HEADERS.test(name) && !PROXY_HEADERS.test(name)) headers[name] = fields[name]
    // Node.js garbles a Content-Disposition that comes after Content-Length, even into line breaks.
    if (length !== undefined) headers['content-length'] = length
    // Every request comes from loopback, so `Host: localhost` could pass for a local one.
    if (domain && received.host?.replace(/:\d{1,5}$/, '') !== domain) headers.host = domain
    headers['x-forwarded-for'] = socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '') ?? ''
    headers['x-forwarded-proto'] = 'https'
    return sendRequest({ host: HOST, port, method, path, headers, agent })
  }

  /**
   * Only requests without a body share a connection. So an app that misreads a body's length cannot
   * give one client's bytes to another, and no request with an effect is ever sent twice.
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   * @param {boolean} mayShare
   */
  function exchange(request, response, mayShare) {
    const upstream = open(request, mayShare && pool)
    upstream.on('response', (reply) => relay(reply, response))
    upstream.on('error', ignore)
    upstream.on('close', () => {
      if (response.headersSent || response.destroyed) return
      // The app closed the idle connection just as it was reused.
      if (upstream.reusedSocket) exchange(request, response, false)
      else response.writeHead(503).end()
    })
    response.on('close', () => {
      upstream.destroy()
      // The app may respond before it has read the body.
      request.unpipe().resume()
    })
    if (hasBody(request)) request.pipe(upstream)
    else upstream.end()
  }

  return {
    /** @returns {Promise<boolean>} */
    async isAppListening() {
      const socket = connect(port, HOST)
      const connected = await once(socket, 'connect').catch(() => undefined)
      socket.destroy()
      return connected !== undefined
    },

    /**
     * @param {IncomingMessage} request
     * @param {ServerResponse} response
     */
    forward(request, response) {
      const { url, method, headers } = request
      const coding = headers['transfer-encoding']?.toLowerCase() ?? 'chunked'
      if (!isPath(url) || coding !== 'chunked') return void response.writeHead(400).end()
      exchange(request, response, (method === 'GET' || method === 'HEAD') && !hasBody(request))
    },

    /**
     * @param {IncomingMessage} request
     * @param {Duplex} client
     * @param {Buffer} head
     */
    forwardWebSocket(request, client, head) {
      /** @param {number | undefined} status */
      const refuse = (status) =>
        void client.end(`HTTP/1.1 ${status} Refused\r\nconnection: close\r\n\r\n`, () =>
          client.destroy(),
        )
      client.on('error', ignore)
      const isWebSocket = request.headers.upgrade?.toLowerCase() === 'websocket'
      if (!isPath(request.url) || !isWebSocket || hasBody(request)) return refuse(400)
      const upstream = open(request, false, { connection: 'upgrade', upgrade: 'websocket' })
      upstream.on('upgrade', ({ rawHeaders }, app, appHead) => {
        const fields = rawHeaders.map((text, index) => text + (index % 2 ? '\r\n' : ': '))
        client.write(`HTTP/1.1 101 Switching Protocols\r\n${fields.join('')}\r\n`, 'latin1')
        client.write(appHead)
        app.write(head)
        pipeline(client, app, client, ignore)
      })
      upstream.on('response', ({ statusCode }) => refuse(statusCode))
      upstream.on('error', () => refuse(503))
      client.on('close', () => upstream.destroy())
      upstream.end()
    },
  }
}

/**
 * @param {IncomingMessage} reply
 * @param {ServerResponse} response
 */
function relay(reply, response) {
  const { connection, 'keep-alive': idle, trailer, ...fields } = reply.headers
  // Node.js garbles a non-ASCII Content-Disposition that comes after Content-Length.
  const { 'transfer-encoding': coding, 'content-length': length, ...headers } = fields
  if (length !== undefined) headers['content-length'] = length
  try {
    response.writeHead(reply.statusCode ?? 0, headers)
  } catch {
    return void response.destroy()
  }
  // A stream of events may send nothing for a long time.
  if (length === undefined) response.flushHeaders()
  reply.on('error', () => response.destroy()).pipe(response)
}

/** @param {IncomingMessage} request */
const hasBody = ({ headers }) =>
  headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0'

/** @param {string} [url] */
const isPath = (url = '') => /^\/[!-\xff]*$/.test(url)
const ignore = () => undefined
