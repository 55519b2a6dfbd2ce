/**
 * Opens an HTTP request: directly, as an absolute-form request to a proxy (http URLs), or through a
 * CONNECT tunnel with end-to-end TLS (https URLs). Source: RFC 9110 9.3.6, RFC 9112 3.2.2.
 *
 * Proxy agent libraries import Node built-ins, which browser bundles of the SDK must not contain,
 * and Node 20 has no proxy support of its own.
 * @module
 */
import { toBase64, utf8ToBytes } from '../bytes.ts'
import { portOf } from './proxy.ts'
import { type SecureContext, trustedContext } from './trust.ts'

/** A helper accepts 256 connections from all containers of its pod together. */
const SHARED_CONNECTIONS = 32

type Http = typeof import('node:http')
type Agent = InstanceType<Http['Agent']>
export type ClientRequest = InstanceType<Http['ClientRequest']>
type Headers = Readonly<Record<string, string>>

export type Route = {
  url: URL
  method: string
  headers?: Headers
  socketPath?: string
  keepAlive?: boolean
  /** PEM: CAs in place of the system's, and a client certificate. */
  tls?:
    | {
        ca?: string
        cert?: string
        key?: string
        secureContext?: SecureContext
        /** `false` only for a caller that verifies the server's key itself. */
        rejectUnauthorized?: boolean
      }
    | undefined
}

/** Receives a CONNECT request, which must be destroyed if the caller gives up. */
type OnTunnel = (tunnel: ClientRequest) => void

export class ProxyRefusal extends Error {
  override readonly name = 'ProxyRefusal'
  readonly status: number

  constructor(status: number) {
    super(`the proxy answered with status ${status}`)
    this.status = status
  }
}

const agents = new Map<string, Agent>()

export function openDirect(route: Route): ClientRequest {
  const { url, method, headers, socketPath, keepAlive, tls } = route
  const local =
    socketPath === undefined ? {} : { socketPath, protocol: 'http:', hostname: 'localhost' }
  const protocol = local.protocol ?? url.protocol
  // A fragment may pin CAs, and then needs connections and TLS sessions of its own.
  const agent = agentFor(protocol, keepAlive, protocol + url.hash)
  return moduleFor(protocol).request(url, { ...tls, method, headers, agent, ...local })
}

export function openViaProxy(proxy: URL, route: Route, onTunnel: OnTunnel): ClientRequest {
  const { url, method, headers, keepAlive, tls } = route
  if (url.protocol === 'https:') {
    const agent = agentFor(url.protocol, keepAlive, proxy.href + url.hash)
    Object.assign(agent, { createConnection: openTunnel.bind(undefined, proxy) })
    const options = { ...tls, method, headers, agent, onTunnel, tls }
    return moduleFor(url.protocol).request(url, options)
  }
  return requestProxy(proxy, {
    method,
    path: `${url.origin}${url.pathname}${url.search}`,
    headers: { host: url.host, ...basicAuth('authorization', url), ...headers },
    agent: agentFor(proxy.protocol, keepAlive),
  })
}

function moduleFor(protocol: string): Pick<Http, 'Agent' | 'request'> {
  return protocol === 'https:'
    ? globalThis.process.getBuiltinModule('node:https')
    : globalThis.process.getBuiltinModule('node:http')
}

function agentFor(protocol: string, keepAlive: boolean | undefined, key = protocol): Agent {
  const shared = keepAlive ? agents.get(key) : undefined
  if (shared !== undefined) return shared
  const { Agent } = moduleFor(protocol)
  const agent = new Agent(keepAlive ? { keepAlive, maxSockets: SHARED_CONNECTIONS } : {})
  if (keepAlive) agents.set(key, agent)
  return agent
}

/** An agent's `createConnection`, which receives the options of the request. */
function openTunnel(
  proxy: URL,
  target: Pick<Route, 'tls'> & {
    onTunnel: OnTunnel
    host: string
    port: number
    servername: string
  },
  done: (error: Error | null, socket?: NodeJS.Socket) => void,
): void {
  const { host, port, servername } = target
  const path = `${host.includes(':') ? `[${host}]` : host}:${port}`
  const headers = { host: path, connection: 'keep-alive' }
  const tunnel = requestProxy(proxy, { method: 'CONNECT', path, headers, agent: false })
  target.onTunnel(tunnel)
  tunnel.on('error', done).once('connect', ({ statusCode = 0 }, socket) => {
    if (statusCode >= 200 && statusCode < 300)
      return done(
        null,
        globalThis.process
          .getBuiltinModule('node:tls')
          .connect({ ...target.tls, socket, host, servername }),
      )
    socket.destroy()
    done(new ProxyRefusal(statusCode))
  })
  tunnel.end()
}

function requestProxy(
  proxy: URL,
  request: { method: string; path: string; headers: Headers; agent: Agent | false },
): ClientRequest {
  const hostname = proxy.hostname.replace(/^\[|\]$/g, '')
  const options = {
    ...request,
    hostname,
    port: portOf(proxy),
    // Node would verify an https proxy against the Host header, which names the target.
    servername:
      globalThis.process.getBuiltinModule('node:net').isIP(hostname) === 0 ? hostname : '',
    ...(proxy.protocol === 'https:' && { secureContext: trustedContext() }),
    headers: { ...request.headers, ...basicAuth('proxy-authorization', proxy) },
  }
  return moduleFor(proxy.protocol).request(options)
}

function basicAuth(header: string, { username, password }: URL): Headers {
  if (username === '' && password === '') return {}
  const credentials = globalThis.process
    .getBuiltinModule('node:querystring')
    .unescape(`${username}:${password}`)
  return { [header]: `Basic ${toBase64(utf8ToBytes(credentials))}` }
}
