/**
 * The helper's HTTP servers, directly on node:http. Web frameworks use Node's `Request` and
 * `Response`, which take 3 to 5 MiB of the guest's memory as soon as they are loaded.
 * @module
 */
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { Http2Server } from 'node:http2'
import type { Readable } from 'node:stream'

const MAX_CONNECTIONS = 256

export type AppRequest = {
  /** GET for HEAD too; node:http drops the response's body. */
  method: string
  /** Without dot segments, and percent-decoded except for reserved characters and `%25`. */
  path: string
  query: URLSearchParams
  /** @param name - In lower case. */
  header(name: string): string | undefined
  /** `undefined` if it is larger than the app's limit. */
  body: string | undefined
}

export type AppResponse = { status: number; headers: Record<string, string>; body: string }

export type App = { maxBodyBytes: number; handle(request: AppRequest): Promise<AppResponse> }

type Incoming = Readable & Pick<IncomingMessage, 'method' | 'url' | 'headers'>

export function json(value: unknown, status = 200, headers?: AppResponse['headers']): AppResponse {
  const body = JSON.stringify(value)
  return { status, headers: { 'content-type': 'application/json', ...headers }, body }
}

export function createAppServer(app: App): Server {
  const server = createServer((incoming, outgoing) => {
    respond(app, incoming)
      .then(({ status, headers, body }) => {
        outgoing.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) })
        outgoing.end(body)
      })
      // Apps turn their own errors into responses, so the client has left in mid-request.
      .catch(() => outgoing.destroy())
  })
  return asHttpServer(server)
}

/** Sets the timeouts and the connection limit. Hono's adaptor is typed for HTTP/2 as well. */
export function asHttpServer(server: Server | Http2Server): Server {
  if (!('requestTimeout' in server)) throw new TypeError('expected an HTTP/1.1 server')
  server.requestTimeout = 10_000
  server.headersTimeout = 5_000
  server.maxConnections = MAX_CONNECTIONS
  return server
}

export async function respond(app: App, incoming: Incoming): Promise<AppResponse> {
  const { method = 'GET', url: target = '', headers } = incoming
  // Not as a relative URL, in which the first segment of `//a/b` would be a host.
  const absolute = target.startsWith('/') ? `http://localhost${target}` : target
  if (!URL.canParse(absolute)) return { status: 400, headers: {}, body: '' }
  const { pathname, searchParams } = new URL(absolute)
  return await app.handle({
    method: method === 'HEAD' ? 'GET' : method,
    path: decodePath(pathname),
    query: searchParams,
    header: (name) => headers[name]?.toString(),
    body: await readBody(incoming, app.maxBodyBytes),
  })
}

function decodePath(path: string): string {
  try {
    return decodeURI(path.replaceAll('%25', '%2525'))
  } catch {
    return path
  }
}

/**
 * The rest of a body that is too large is discarded, at most until `requestTimeout`. Closing the
 * connection instead could lose the response.
 */
function readBody(incoming: Incoming, maxBytes: number): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let size = 0
    if (Number(incoming.headers['content-length']) > maxBytes) resolve(undefined)
    incoming.on('data', (chunk: Buffer) => {
      size += chunk.length
      if (size > maxBytes) resolve(undefined)
      else chunks.push(chunk)
    })
    incoming.on('end', () => resolve(new TextDecoder().decode(Buffer.concat(chunks))))
    incoming.on('error', reject)
  })
}
