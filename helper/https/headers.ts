/** The headers that the app and its visitors get. Pure. @module */
import type { IncomingHttpHeaders, IncomingMessage, OutgoingHttpHeaders } from 'node:http'

/**
 * The server has already responded to `Expect`, with which Node.js would also garble other headers.
 * The last two are other spellings of the headers that frame a body.
 */
const HOP_HEADERS =
  /^(connection|expect|keep-alive|te|trailer|upgrade|proxy.*|content[^-]length|transfer[^-]encoding)$/
/** An app trusts these because a proxy sets them. Many servers read `_` and `.` as `-`. */
const PROXY_HEADERS =
  /forwarded|(real|client|connecting|remote).(ip|addr)|^x.(original|rewrite|envoy).|^x.(url.)?scheme$|^front.end.https$/
const RESPONSE_HOP_HEADERS = /^(connection|keep-alive|trailer|transfer-encoding)$/
/** Browsers read a backslash as a slash, and accept any number of them. */
const HTTP_ORIGIN = /^http:[/\\]*[^/\\?#]+/i

export const HSTS = 'strict-transport-security'

/** `domain` is the only name that the app sees in `Host`. */
export type App = { port: number; domain: string | undefined }

export const hasBody = ({ headers }: IncomingMessage): boolean =>
  headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0'

/** One year, without subdomains, which others may serve. On localhost it would cover a developer's other servers. */
export const hstsHeader = (domain: string | undefined): Record<string, string> =>
  domain === 'localhost' ? {} : { [HSTS]: 'max-age=31536000' }

export function headersForApp(request: IncomingMessage, { domain }: App): OutgoingHttpHeaders {
  const headers = without(
    request.headers,
    (name) => HOP_HEADERS.test(name) || PROXY_HEADERS.test(name),
  )
  if (domain) headers.host = hostOf(request, domain)
  headers['x-forwarded-for'] = request.socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '') ?? ''
  headers['x-forwarded-proto'] = 'https'
  return headers
}

export function headersForVisitor(
  reply: IncomingMessage,
  request: IncomingMessage,
  app: App,
): OutgoingHttpHeaders {
  const headers = without(reply.headers, (name) => RESPONSE_HOP_HEADERS.test(name))
  if (!headers[HSTS]) Object.assign(headers, hstsHeader(app.domain))
  const { location } = reply.headers
  if (location && app.domain) headers.location = toHttps(location, hostOf(request, app.domain), app)
  return headers
}

function without(
  received: IncomingHttpHeaders,
  isDropped: (name: string) => boolean,
): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = {}
  for (const name in received)
    if (name !== 'content-length' && !isDropped(name)) headers[name] = received[name]
  // Node.js garbles a Content-Disposition that comes after Content-Length, even into line breaks.
  if ('content-length' in received) headers['content-length'] = received['content-length']
  return headers
}

/** Every request comes from loopback, so `Host: localhost` could pass for a local one. */
const hostOf = ({ headers: { host } }: IncomingMessage, domain: string): string =>
  host?.replace(/:\d{1,5}$/, '') === domain ? host : domain

/** The app sees plain HTTP, so it redirects to `http:`, and often to its own closed port. The path keeps its bytes. */
function toHttps(location: string, host: string, app: App): string {
  const [origin = ''] = HTTP_ORIGIN.exec(location) ?? []
  if (!URL.canParse(origin)) return location
  const { hostname, port, username, password } = new URL(origin)
  if (hostname.replace(/\.$/, '') !== app.domain) return location
  const isThisSite = ['', '443', `${app.port}`, host.split(':')[1]].includes(port)
  if (!isThisSite && app.domain === 'localhost') return location
  const login = username || password ? `${username}:${password}@` : ''
  // Another port keeps its number, as it does in a browser under HSTS (RFC 6797, section 8.3).
  const authority = isThisSite ? host : `${app.domain}:${port}`
  return `https://${login}${authority}${location.slice(origin.length)}`
}
