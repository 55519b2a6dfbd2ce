/** Forwards HTTP requests and WebSockets to one port on 127.0.0.1. No request can choose another. */
import { once } from 'node:events'
import { request as sendRequest } from 'node:http'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'

const HOST = '127.0.0.1'
/** The guest serves attestation evidence, secrets and keys on these ports. */
const GUEST_PORTS = [8006, 8009, 8010]
/** Headers that describe one connection, or that an app trusts because a proxy sets them. */
const OWN_HEADERS =
  /^(connection|keep-alive|trailer|upgrade|forwarded|x.real.ip|x.forwarded.*|proxy.*)$/

export function createProxy(portText) {
  const port = Number(portText)
  if (!Number.isInteger(port) || port < 1 || port > 65535)
    throw new Error('APP_PORT must be the port on which the app listens')
  if (GUEST_PORTS.includes(port))
    throw new Error(`APP_PORT cannot be ${port}: that port would publish the app's keys`)

  function open({ method, url: path, headers: received, socket }, added) {
    const kept = Object.entries(received).filter(([name]) => !OWN_HEADERS.test(name))
    const headers = {
      ...Object.fromEntries(kept),
      'x-forwarded-for': socket.remoteAddress ?? '',
      'x-forwarded-proto': 'https',
      ...added,
    }
    return sendRequest({ host: HOST, port, method, path, headers, agent: false })
  }

  return {
    async isAppListening() {
      const socket = connect(port, HOST)
      const connected = await once(socket, 'connect').catch(() => undefined)
      socket.destroy()
      return connected !== undefined
    },

    forward(request, response) {
      if (!isPath(request.url)) return response.writeHead(400).end()
      const upstream = open(request)
      upstream.on('response', (reply) => {
        const { connection, trailer, 'transfer-encoding': encoding, ...headers } = reply.headers
        // Node.js garbles a non-ASCII Content-Disposition that comes after Content-Length.
        const { 'content-length': length, ...others } = headers
        try {
          response.writeHead(reply.statusCode, { ...others, ...headers })
        } catch {
          return response.destroy()
        }
        pipeline(reply, response, ignore)
      })
      upstream.on('error', () =>
        response.headersSent ? response.destroy() : response.writeHead(503).end(),
      )
      response.on('close', () => upstream.destroy())
      request.pipe(upstream)
    },

    forwardWebSocket(request, client, head) {
      const refuse = (status) =>
        client.end(`HTTP/1.1 ${status} Refused\r\nconnection: close\r\n\r\n`, () =>
          client.destroy(),
        )
      client.on('error', ignore)
      if (!isPath(request.url) || request.headers.upgrade?.toLowerCase() !== 'websocket')
        return refuse(400)
      const upstream = open(request, { connection: 'upgrade', upgrade: 'websocket' })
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

const isPath = (url) => /^\/[!-\xff]*$/.test(url)
const ignore = () => undefined
