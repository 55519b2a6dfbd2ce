/**
 * Turns an operator's error response, or a transport failure, into a refusal with a code and a
 * message. Our operators send problem JSON (RFC 9457). Go operators send plain text, which is
 * recognised by its prefix or its headers. Any other response is a proxy's, and no decision.
 *
 * Two codes are not in `sdk/errors.ts`: `OPERATOR_UNREACHABLE` for a failed connection or a proxy's
 * response, and `OPERATOR_PROTOCOL` for a response that violates the wire protocol.
 * @module
 */
import { parseUtf8, tryJson } from '../../sdk/bytes.ts'
import { ERRORS, isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import type { HttpResponse } from '../../sdk/http/node-http.ts'

const MAX_MESSAGE = 300
const OWN_PROBLEM = 'urn:eigenx-tee:error:'
const NO_DECISION = 'is no decision of the operator; check its proxy'
/** All that a proxy in Go says with these statuses. A Go operator always gives a reason. */
const STATUS_PHRASE = /^(?:Bad Request|Unauthorized|Forbidden|Internal Server Error)$/
const REMEDIES: Readonly<Record<number, string>> = {
  404: ', its URL and its version',
  413: ', which must accept bodies of 2 MiB',
}

/** Prefixes of a Go operator's plain-text errors, and their codes. */
const GO_ERRORS: readonly (readonly [RegExp, string])[] = [
  [/^Invalid attestation/, 'EVIDENCE_INVALID'],
  [/^attestation token already used/, 'EVIDENCE_STALE'],
  [/^App ID mismatch/, 'APP_ID_MISMATCH'],
  [/^app not allowed/, 'APP_UNKNOWN'],
  [/^Release not found/, 'RELEASE_NOT_FOUND'],
  [/^no deployed release/, 'RELEASE_NOT_FOUND'],
  [/^(Image digest|Registry|Container policy) mismatch/, 'RELEASE_MISMATCH'],
  [/^image digest not authorized/, 'RELEASE_MISMATCH'],
  [/^ecdsa signer is not the app creator/, 'NOT_APP_CREATOR'],
  [/^No key version found/, 'KEY_VERSION_NOT_FOUND'],
  [/^No valid key share/, 'KEY_SHARE_MISSING'],
  [/^too many requests/, 'RATE_LIMITED'],
  [/^(service unavailable|platform (unavailable|request timed out|RPC URL))/, 'OVERLOADED'],
]

/** The codes of a Go operator's other errors. Every 404 and 503 of its `/secrets` is in the list above. */
const GO_STATUSES: Readonly<Record<number, string>> = {
  400: 'REQUEST_INVALID',
  401: 'EVIDENCE_INVALID',
  403: 'EVIDENCE_NOT_ALLOWED',
  500: 'INTERNAL',
}

/** For a response whose status is not 200. */
export function explainRefusal(operator: string, response: HttpResponse): OperatorRefusal {
  const { status } = response
  if (status >= 300 && status < 400)
    return protocolRefusal(operator, `redirected with status ${status}; not followed`)
  // Parse the whole body: a refusal of TDX evidence carries about 20 kB of checks.
  const text = parseUtf8(response.body)
  const problem = text === undefined ? undefined : parseProblem(text)
  if (problem !== undefined) return { operator, ...problem }
  const line = printable(text?.split('\n', 1)[0] ?? '')
  const code =
    GO_ERRORS.find(([pattern]) => pattern.test(line))?.[1] ?? codeOfStatus(response, line)
  if (code !== undefined)
    return { operator, code, message: line || `responded with status ${status}` }
  const message = `status ${status} ${NO_DECISION}${REMEDIES[status] ?? ''}`
  return { operator, code: 'OPERATOR_UNREACHABLE', message }
}

/** For a request that timed out, failed to connect or got an unreadable response. */
export function explainFailure(operator: string, error: unknown): OperatorRefusal {
  if (isEigenxError(error, 'TIMEOUT'))
    return {
      operator,
      code: 'TIMEOUT',
      message: `did not respond within ${error.details.afterMs} ms`,
    }
  if (isEigenxError(error, 'INPUT_TOO_LARGE'))
    return {
      operator,
      code: 'INPUT_TOO_LARGE',
      message: `responded with more than ${error.details.limit} bytes`,
    }
  if (isEigenxError(error, 'AGENT_UNREACHABLE'))
    return { operator, code: 'OPERATOR_UNREACHABLE', message: 'cannot be reached' }
  return protocolRefusal(operator, 'sent a malformed response')
}

export function protocolRefusal(operator: string, message: string): OperatorRefusal {
  return { operator, code: 'OPERATOR_PROTOCOL', message }
}

/** Counts the refusals by code, e.g. `TIMEOUT (2), OVERLOADED (1)`, and names a proxy's response. */
export function summariseRefusals(refusals: readonly OperatorRefusal[]): string {
  const counts = new Map<string, number>()
  for (const { code } of refusals) counts.set(code, (counts.get(code) ?? 0) + 1)
  const summary = [...counts].map(([code, count]) => `${code} (${count})`).join(', ')
  const ofProxy = refusals.find(({ message }) => message.includes(NO_DECISION))
  return ofProxy === undefined ? summary : `${summary}; ${ofProxy.message}`
}

/** The text is untrusted: the code must be well-formed, and the message is made printable. */
function parseProblem(text: string): { code: string; message: string } | undefined {
  const value = tryJson(text)
  if (typeof value !== 'object' || value === null) return undefined
  const code = 'code' in value ? value.code : undefined
  if (typeof code !== 'string' || !/^[A-Z][A-Z0-9_]{1,63}$/.test(code)) return undefined
  // API gateways send JSON with codes of their own. A later operator's new code has our type.
  const isOwn = 'type' in value && value.type === OWN_PROBLEM + code
  if (!isOwn && !Object.hasOwn(ERRORS, code)) return undefined
  const message = [
    'message' in value ? value.message : undefined,
    'detail' in value ? value.detail : undefined,
    'title' in value ? value.title : undefined,
  ].find((candidate) => typeof candidate === 'string')
  const hint = 'hint' in value && typeof value.hint === 'string' ? ` Hint: ${value.hint}` : ''
  return { code, message: printable(`${message ?? 'refused'}${hint}`) }
}

/** @returns `undefined` for a proxy's response, unless it tells the client to slow down. */
function codeOfStatus(
  { status, headers = {}, retryAfter }: HttpResponse,
  line: string,
): string | undefined {
  if (status === 429) return 'RATE_LIMITED'
  if (status === 503 && retryAfter !== undefined) return 'OVERLOADED'
  // The headers of Go's `http.Error`. A proxy may repeat `nosniff`.
  const isFromGo =
    headers['content-type'] === 'text/plain; charset=utf-8' &&
    String(headers['x-content-type-options']).includes('nosniff')
  return isFromGo && !STATUS_PHRASE.test(line) ? GO_STATUSES[status] : undefined
}

/** Keeps a peer's control characters out of terminals and logs. */
function printable(text: string): string {
  return text
    .replace(/[^\x20-\x7e]/g, ' ')
    .trim()
    .slice(0, MAX_MESSAGE)
}
