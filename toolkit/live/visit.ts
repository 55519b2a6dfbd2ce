/** Requests a running app's attestation. The server is not trusted. @module */
import { randomBytes } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { isEigenxError } from '../../sdk/errors.ts'
import { type HttpRequest, requestBytes } from '../../sdk/http/node-http.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { isLoopbackUrl } from '../../sdk/loopback.ts'
import { WELL_KNOWN_PATH } from '../../sdk/well-known.ts'
import { parseWellKnown, type Visit } from './response.ts'

const MAX_RESPONSE_BYTES = 2 * 1024 * 1024
const TIMEOUT_MS = 10_000
/** The handler attests once a second, so one more attempt gets past another user's inspection. */
const RETRY_MS = 1100
/** The app's key proof authenticates the server. What a CA says is reported beside it. */
const TLS = { rejectUnauthorized: false }

type VisitOptions = {
  /** The name for SNI and the Host header, if the URL has only the server's address. */
  domain?: string
  timeoutMs?: number | undefined
  signal?: AbortSignal
}

/** @returns The reason instead, if there is no usable response. */
export async function visitApp(
  url: URL,
  { domain, timeoutMs = TIMEOUT_MS, signal }: VisitOptions = {},
): Promise<Visit | string> {
  if (url.protocol !== 'https:') return 'The URL is plain HTTP, so anybody could have responded.'
  const nonce = randomBytes(32).toString('hex')
  let peer: Pick<Visit, 'spki' | 'certificateProblem'> | undefined
  const request: HttpRequest = {
    method: 'GET',
    url: `${url.origin}${WELL_KNOWN_PATH}?nonce=${nonce}`,
    peer: url.host,
    headers: domain ? { host: domain } : {},
    timeoutMs,
    signal,
    maxBytes: MAX_RESPONSE_BYTES,
    tls: TLS,
    onSocket: (socket) => {
      peer = describePeer(socket, url)
    },
  }
  try {
    let response = await requestBytes(request)
    if (response.status === 429) response = await sleep(RETRY_MS).then(() => requestBytes(request))
    const { status, body } = response
    if (status !== 200)
      return `${WELL_KNOWN_PATH} responded with HTTP ${status}${explainStatus(status)}.`
    const document = parseWellKnown(body)
    if (document === undefined) return `The response of ${WELL_KNOWN_PATH} has an unknown format.`
    if (peer === undefined) return 'The server has no usable certificate.'
    return { nonce, document, host: domain ?? url.hostname.replace(/\.$/, ''), ...peer }
  } catch (error) {
    if (!isEigenxError(error)) throw error
    return `${error.shortMessage}.`
  }
}

function describePeer(
  socket: unknown,
  url: URL,
): Pick<Visit, 'spki' | 'certificateProblem'> | undefined {
  if (!(socket instanceof TLSSocket)) return undefined
  const key = socket.getPeerX509Certificate()?.publicKey
  const isValid = socket.authorized || isLoopbackUrl(url.href)
  const certificateProblem = isValid ? undefined : String(socket.authorizationError)
  return key && { spki: key.export({ type: 'spki', format: 'der' }), certificateProblem }
}

function explainStatus(status: number): string {
  if (status >= 300 && status < 400) return ', a redirect, which is not followed'
  if (status === 404) return ': the app does not mount the wellKnown handler'
  if (status === 503) return ': the app is not listening yet, or cannot attest'
  return status === 429 ? ': it is busy, try again' : ''
}
