/**
 * One HTTP exchange over TCP, TLS or a Unix socket, with a limit on total time and response size,
 * and without redirects. It follows the proxy variables (`proxy.ts`); `retry.ts` adds retries.
 *
 * The functions here take Node's modules from the running process and import none. So a browser
 * bundle of the SDK contains no Node built-in. Outside Node they refuse with a clear error.
 * @module
 */

import { createByteCollector } from '../byte-collector.ts'
import { findProcess } from '../environment.ts'
import { errorCode } from '../error-code.ts'
import { EigenxError, inputTooLarge, isEigenxError } from '../errors.ts'
import { TICKET_HEADER } from '../wire/limits.ts'
import { isRetryableStatus, parseRetryAfter } from './backoff.ts'
import { caPinsOf } from './ca-pins.ts'
import {
  type ClientRequest,
  openDirect,
  openViaProxy,
  ProxyRefusal,
  type Route,
} from './connection.ts'
import { limitFraming } from './framing.ts'
import { proxyFor } from './proxy.ts'
import { trustedContext } from './trust.ts'

export type HttpRequest = {
  method: 'GET' | 'POST'
  /** http or https URL; with `socketPath` only its path and query are used. */
  url: string
  socketPath?: string
  headers?: Readonly<Record<string, string>>
  body?: Uint8Array | string
  /** For the whole exchange, in milliseconds. */
  timeoutMs: number
  /** Largest response body, in bytes. `framing.ts` limits the rest of a response. */
  maxBytes: number
  /** Name of the peer for error texts; never a URL with credentials. */
  peer: string
  /** Share a few connections with other calls of this process, and keep them for the next ones. */
  keepAlive?: boolean
  tls?: Route['tls']
  signal?: AbortSignal | undefined
  /**
   * Streams the body of a 200 response instead of buffering it, still within `maxBytes`. Called
   * anew for each attempt. Its own errors are passed on unchanged.
   */
  consume?: (body: AsyncIterable<Uint8Array>) => Promise<void>
  /** Gets the socket on which the response arrives. */
  onSocket?: (socket: unknown) => void
}

export type HttpResponse = {
  status: number
  /** By names in lower case. */
  headers?: Readonly<Record<string, string | string[] | undefined>>
  /** Whole seconds of the header Retry-After, where it has them. */
  retryAfter?: number
  /** The header `eigenx-ticket`, which operators send with Retry-After. */
  ticket?: string
  body: Uint8Array
}

/** The type of `requestBytes`, so that tests can pass a plain function. */
export type HttpExchange = (request: HttpRequest) => Promise<HttpResponse>

/** Whether the folder of a path is there. */
export function hasFolder(path: string): boolean {
  const node = findProcess()
  const folder = path.slice(0, path.lastIndexOf('/')) || '/'
  return node?.getBuiltinModule('node:fs').existsSync(folder) === true
}

function requireProcess(peer: string): NodeJS.Process {
  const node = findProcess()
  if (node === undefined)
    throw new EigenxError(
      'AGENT_UNREACHABLE',
      `${peer} cannot be reached: this runtime has no sockets`,
      { endpoint: peer },
      {
        hint: 'The helper is reached from Node 20.19 or newer; in browsers pass your own transport.',
      },
    )
  return node
}

type Incoming = InstanceType<typeof import('node:http').IncomingMessage>

/** Socket errors after which the same request may well succeed. */
const TRANSIENT_CODES: readonly string[] = ['ECONNRESET', 'EPIPE', 'EAI_AGAIN']

/**
 * A 3xx response is returned as it is and never followed: the address was pinned for a reason.
 * @throws EigenxError AGENT_UNREACHABLE, TIMEOUT, INPUT_TOO_LARGE; CONFIG_INVALID for a malformed
 *   proxy variable
 */
export async function requestBytes(request: HttpRequest): Promise<HttpResponse> {
  const response = await exchangeOutside(request)
  const header = (name: string): string => response.headers?.[name]?.toString() ?? ''
  const retryAfter = parseRetryAfter(
    header('retry-after'),
    Date.parse(header('date')) || Date.now(),
  )
  const ticket = header(TICKET_HEADER)
  return {
    ...response,
    ...(retryAfter === undefined ? {} : { retryAfter }),
    ...(/^[\w.-]{1,64}$/.test(ticket) ? { ticket } : {}),
  }
}

/**
 * For the helper and the Attestation Agent, whose responses must never pass through a proxy.
 * @throws EigenxError AGENT_UNREACHABLE, TIMEOUT, INPUT_TOO_LARGE
 */
export function requestDirect(request: HttpRequest): Promise<HttpResponse> {
  return exchange(request, openDirect)
}

/** Whether a failure of `requestBytes` is worth a retry: a reset, a truncated body, a busy proxy. */
export function isTransientFailure({ code, cause }: EigenxError): boolean {
  if (code !== 'AGENT_UNREACHABLE') return false
  if (cause instanceof ProxyRefusal) return isRetryableStatus(cause.status)
  return TRANSIENT_CODES.includes(codeOf(cause))
}

/** Adds what the SDK's root entry does without: our trust store, proxies, streamed bodies and named causes. */
async function exchangeOutside(request: HttpRequest): Promise<HttpResponse> {
  const { peer, consume } = request
  const node = requireProcess(peer)
  const state: {
    proxy?: URL | undefined
    tunnel?: ClientRequest
    responded?: true
    consumed?: Promise<void>
  } = {}
  const open = (given: Route): ClientRequest => {
    const route = given.url.protocol === 'https:' ? withTrust(given) : given
    if (route.socketPath === undefined) state.proxy = proxyFor(route.url, node.env)
    if (state.proxy === undefined) return openDirect(route)
    return openViaProxy(state.proxy, route, (tunnel) => Object.assign(state, { tunnel }))
  }
  const body = consume && new (node.getBuiltinModule('node:stream').PassThrough)()
  const divert = (incoming: Incoming): boolean => {
    state.responded = true
    request.onSocket?.(incoming.socket)
    if (incoming.statusCode !== 200 || !consume || !body) return false
    state.consumed = consume(incoming.pipe(body.on('error', () => undefined)))
    state.consumed.catch((error: Error) => incoming.destroy(error))
    return true
  }
  try {
    return await exchange(request, open, divert)
  } catch (error) {
    state.tunnel?.destroy()
    if (!isEigenxError(error)) throw error
    const { cause } = error
    const reason = state.responded
      ? 'sent a truncated response'
      : `cannot be reached${explain(cause, state.proxy)}`
    const named = cause === undefined ? error : unreachable(request, `${peer} ${reason}`, cause)
    body?.destroy(named)
    throw named
  } finally {
    // The consumer ends before any retry begins, and its own error takes precedence.
    await state.consumed
  }
}

function withTrust(route: Route): Route {
  const secureContext = trustedContext(route.tls, caPinsOf(route.url))
  return { ...route, tls: { ...route.tls, secureContext } }
}

/**
 * Sends one request. It ends with the first of: the whole response, an error, the timeout, an abort.
 * @param open - Creates Node's request, directly or through a proxy.
 * @param divert - Returns true if it streams the body itself. The body then counts against
 *   `maxBytes`, but the returned one is empty.
 */
async function exchange(
  request: HttpRequest,
  open: (route: Route) => ClientRequest,
  divert?: (incoming: Incoming) => boolean,
): Promise<HttpResponse> {
  const response = new Promise<HttpResponse>((resolve, reject) => {
    const node = requireProcess(request.peer)

    // These three run only after `outgoing`, `onAbort` and `timer` below are set.
    const stopWatching = (): void => {
      clearTimeout(timer)
      request.signal?.removeEventListener('abort', onAbort)
    }
    const succeed = (received: HttpResponse): void => {
      stopWatching()
      resolve(received)
    }
    const fail = (error: unknown): void => {
      stopWatching()
      reject(error)
      outgoing.destroy()
    }

    const outgoing = open({ ...request, url: new URL(request.url) })
    readResponse(request, outgoing, succeed, fail, divert)

    const onAbort = (): void =>
      fail(unreachable(request, `the caller gave up asking ${request.peer}`))
    const timer = setTimeout(() => fail(timedOut(request)), request.timeoutMs)
    if (request.signal !== undefined) {
      // All calls of an app may share one signal. 0 turns off Node's warning at eleven listeners.
      node.getBuiltinModule('node:events').setMaxListeners(0, request.signal)
      request.signal.addEventListener('abort', onAbort, { once: true })
    }

    outgoing.on('error', fail)
    if (request.signal?.aborted === true) onAbort()
    // Node sets Content-Length for a body that is passed to `end` whole.
    else outgoing.end(request.body)
  })

  // Node's own errors, such as ECONNREFUSED, become AGENT_UNREACHABLE.
  return await response.catch((cause: unknown) => {
    if (isEigenxError(cause)) throw cause
    throw unreachable(request, `${request.peer} cannot be reached`, cause)
  })
}

/** Collects the response, within the limits on its body and on its framing. */
function readResponse(
  request: HttpRequest,
  outgoing: ClientRequest,
  succeed: (response: HttpResponse) => void,
  fail: (error: unknown) => void,
  divert?: (incoming: Incoming) => boolean,
): void {
  let bodyBytes = 0
  let bodyStream: Incoming | undefined
  limitFraming(
    outgoing,
    // The body so far: what `data` events have delivered, and what the stream still buffers.
    () => bodyBytes + (bodyStream?.readableLength ?? 0),
    (limit) => fail(tooLarge(request, limit, 'bytes of HTTP framing')),
  )

  outgoing.on('response', (incoming) => {
    bodyStream = incoming
    const isDiverted = divert?.(incoming)
    const body = createByteCollector()
    incoming.on('data', (chunk: Uint8Array) => {
      bodyBytes += chunk.length
      if (bodyBytes > request.maxBytes) fail(tooLarge(request, request.maxBytes, 'bytes'))
      else if (!isDiverted) body.append(chunk)
    })
    incoming.on('error', fail)
    incoming.on('end', () =>
      succeed({
        status: incoming.statusCode ?? 0,
        headers: incoming.headers,
        body: body.bytes(),
      }),
    )
  })
}

/** Names the causes that a user would not guess. Never a URL: it may hold credentials. */
function explain(cause: unknown, proxy: URL | undefined): string {
  if (cause instanceof ProxyRefusal) return `: ${cause.message}`
  const code = codeOf(cause)
  if (/CERT|SIGNATURE/.test(code)) return `: TLS certificate verification failed (${code})`
  return proxy === undefined ? '' : ` through the proxy (${code})`
}

const codeOf = (cause: unknown): string => errorCode(cause) ?? 'unknown'

/** @param cause - If there is one, a retry may help. */
function unreachable({ peer }: HttpRequest, message: string, cause?: unknown): EigenxError {
  return new EigenxError('AGENT_UNREACHABLE', message, { endpoint: peer }, { cause })
}

function tooLarge({ peer }: HttpRequest, limit: number, unit: string): EigenxError {
  return inputTooLarge('agent', 'answer', limit, `${peer} answered with more than ${limit} ${unit}`)
}

function timedOut(request: HttpRequest): EigenxError {
  return new EigenxError(
    'TIMEOUT',
    `${request.peer} did not answer within ${request.timeoutMs} ms`,
    { what: request.peer, afterMs: request.timeoutMs },
  )
}
