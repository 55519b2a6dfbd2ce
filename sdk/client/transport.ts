/**
 * The default transport: HTTP over the helper's Unix socket or loopback port.
 * @module
 */

import { parseUtf8 } from '../bytes.ts'
import { readEnvironment } from '../environment.ts'
import { errorCode } from '../error-code.ts'
import { EigenxError, isEigenxError } from '../errors.ts'
import { exponentialDelayMs } from '../http/backoff.ts'
import { hasFolder, requestDirect } from '../http/node-http.ts'
import {
  type Endpoint,
  HELPER_SOCKET,
  HELPER_URL,
  parseEndpoint,
  REQUEST_HEADER,
  SIMULATOR_ENDPOINT,
} from './endpoint.ts'
import type { Transport, TransportAnswer, TransportRequest } from './types.ts'

/** A release's environment may be large; keys are not. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

const FIRST_PAUSE_MS = 20
const LONGEST_PAUSE_MS = 500

/**
 * Nothing is read or opened before the first request. Every request only reads, so one whose
 * connection breaks is sent again. An app may start before the helper has its socket: then the
 * first request waits for it, unless `retry` is false.
 * @param endpoint - Takes precedence over the simulator's variable, which takes precedence over the
 *   pod's socket.
 */
export function createHelperTransport(endpoint: string | undefined): Transport {
  return async (request) => {
    const target = findEndpoint(endpoint)
    const deadline = performance.now() + request.timeoutMs
    for (let attempt = 1; ; attempt++) {
      const timeoutMs = Math.max(1, Math.ceil(deadline - performance.now()))
      try {
        return await send(target, { ...request, timeoutMs })
      } catch (error) {
        // Without a cause there are no sockets at all, as in a browser, or the app gave up.
        const mayRetry = isEigenxError(error, 'AGENT_UNREACHABLE') && error.cause !== undefined
        if (!mayRetry) throw error
        const pauseMs = exponentialDelayMs(attempt, FIRST_PAUSE_MS, LONGEST_PAUSE_MS)
        const mayWait =
          request.retry === false
            ? attempt === 1 && isClosedConnection(error.cause)
            : mayStillStart(target, error.cause)
        if (performance.now() + pauseMs > deadline || !mayWait)
          throw helperUnreachable(target, error.cause)
        await new Promise((resolve) => setTimeout(resolve, pauseMs))
      }
    }
  }
}

/** A healthy helper closes an idle connection too, perhaps just as a request reuses it. */
const isClosedConnection = (cause: unknown): boolean =>
  errorCode(cause) === 'ECONNRESET' || errorCode(cause) === 'EPIPE'

/**
 * Whether waiting can help. A permission error is permanent. In a pod, the folder of the socket is
 * there from the start, and a guest with a helper opens the port before its containers.
 */
function mayStillStart(target: Endpoint, cause: unknown): boolean {
  const code = errorCode(cause)
  if (code === 'EACCES' || code === 'EPERM') return false
  if (code === 'ECONNREFUSED' && target.url === HELPER_URL) return false
  return code !== 'ENOENT' || hasFolder(target.socketPath ?? '/')
}

function findEndpoint(option: string | undefined): Endpoint {
  if (option !== undefined) return parseEndpoint(option, 'option')
  const simulator = readEnvironment(SIMULATOR_ENDPOINT)
  return simulator === undefined || simulator === ''
    ? parseEndpoint(hasFolder(HELPER_SOCKET) ? HELPER_SOCKET : HELPER_URL, 'option')
    : parseEndpoint(simulator, 'environment')
}

async function send(target: Endpoint, request: TransportRequest): Promise<TransportAnswer> {
  const { path, retry, ...rest } = request
  const { name, url, ...socket } = target
  const response = await requestDirect({
    ...rest,
    ...socket,
    method: 'POST',
    url: `${url}${path}`,
    headers: {
      accept: 'application/json, application/problem+json',
      'content-type': 'application/json',
      [REQUEST_HEADER]: 'true',
      // RFC 7240. A helper that is still retrying then reports why, before this request times out.
      prefer: `wait=${retry === false ? 0 : Math.floor((0.95 * request.timeoutMs) / 1000)}`,
    },
    maxBytes: MAX_RESPONSE_BYTES,
    peer: `helper at ${name}`,
    keepAlive: true,
  })
  const text = parseUtf8(response.body)
  if (text !== undefined) return { status: response.status, body: text }
  throw new EigenxError('AGENT_PROTOCOL', 'the helper answered something that is not text', {
    reason: 'not UTF-8',
  })
}

function helperUnreachable({ name }: Endpoint, cause: unknown): EigenxError<'AGENT_UNREACHABLE'> {
  const isClosed = errorCode(cause) === 'EACCES'
  return new EigenxError(
    'AGENT_UNREACHABLE',
    isClosed ? `this user may not open ${name}` : `no helper answers at ${name}`,
    { endpoint: name },
    {
      hint: isClosed
        ? 'Run the app as the owner of the socket, or the helper with --socket-mode 660 and a common group.'
        : `In a pod, mount the helper's socket; on a laptop start the app with "eigenx-tee sim -- COMMAND".`,
      cause,
    },
  )
}
