/**
 * Response formats: Go's JSON and plain text on the compatible routes, and RFC 9457 problem JSON on
 * our own routes and for clients that accept it explicitly.
 * @module
 */
import type { HttpBindings } from '@hono/node-server'
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response'
import type { Context } from 'hono'
import type { Check } from '../../certs/evidence/types.ts'
import { finding } from '../../policy/findings.ts'
import type { Finding } from '../../policy/types.ts'
import { type EigenxError, ERRORS } from '../../sdk/errors.ts'
import type { PlainResponse } from './go-responses.ts'

/** Limits on the findings in one response, and on the characters of each of their texts. */
const MAX_FINDINGS = 256
const MAX_FINDING_TEXT = 512

const PROBLEM_TYPE = 'application/problem+json'

export type Env = { Bindings: Partial<HttpBindings>; Variables: { requestId: string } }

/** The part of Hono's context that a response depends on. Worker threads get a copy of it. */
export type RequestContext = {
  get(name: 'requestId'): string
  req: { path: string; header(name: string): string | undefined }
}

export type RouteResponse = {
  status: number
  headers: Record<string, string>
  body: string | Uint8Array<ArrayBuffer>
}

/**
 * The response to a POST or to a peer's poll is written directly to the socket, because the streams
 * of a `Response` cost as much CPU as a signature. Others go back through Hono, so that middleware
 * can add CORS headers.
 */
export function send(c: Context<Env>, response: RouteResponse): Response {
  const { outgoing } = c.env ?? {}
  if (outgoing === undefined || !(c.req.method === 'POST' || isPeerPoll(c)))
    return new Response(response.body, response)
  const { status, headers, body } = response
  outgoing.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) })
  outgoing.end(body)
  return RESPONSE_ALREADY_SENT
}

function isPeerPoll({ req }: Context<Env>): boolean {
  const isProbe = req.path === '/health/ready' && req.query('brief') !== undefined
  return req.raw.method === 'GET' && (isProbe || req.path.startsWith('/v2/peer/'))
}

/** The checks and findings behind a refusal, which problem JSON includes. */
export type RefusalDetails = { checks: readonly Check[]; findings: readonly Finding[] }

/** True only if the client names the media type. A wildcard gets what Go would send. */
function wantsProblem(c: RequestContext): boolean {
  return (c.req.header('accept') ?? '')
    .split(',')
    .some((item) => item.split(';')[0]?.trim().toLowerCase() === PROBLEM_TYPE)
}

/** Go's http.Error: text, a line feed, and no content sniffing. */
export function plain(c: RequestContext, status: number, text: string): RouteResponse {
  return {
    status,
    headers: {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
      'x-request-id': c.get('requestId'),
    },
    body: `${text}\n`,
  }
}

/** A JSON text that is already encoded, ended by Go's line feed. */
export function json(c: RequestContext, text: string, status = 200): RouteResponse {
  return {
    status,
    headers: {
      'content-type': 'application/json',
      'cache-control': 'no-store',
      'x-request-id': c.get('requestId'),
    },
    body: text.endsWith('\n') ? text : `${text}\n`,
  }
}

/**
 * A refusal as RFC 9457 problem JSON. An EigenxError holds no secrets, and its cause is omitted.
 */
function problem(
  c: RequestContext,
  error: EigenxError,
  status: number,
  refusal?: RefusalDetails,
): RouteResponse {
  const body = {
    type: `urn:eigenx-tee:error:${error.code}`,
    title: error.code.toLowerCase().replaceAll('_', ' '),
    status,
    detail: error.shortMessage,
    code: error.code,
    stage: error.stage,
    ...(error.hint === undefined ? {} : { hint: error.hint }),
    requestId: c.get('requestId'),
    details: error.details,
    ...(refusal === undefined
      ? {}
      : { checks: refusal.checks, findings: shorten(refusal.findings) }),
  }
  return {
    status,
    headers: {
      'content-type': PROBLEM_TYPE,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      'x-request-id': c.get('requestId'),
      ...retryAfter(error),
    },
    body: `${JSON.stringify(body)}\n`,
  }
}

/**
 * Bounds the findings, which quote the client's own initdata. Those that cause the refusal are
 * dropped last.
 */
function shorten(findings: readonly Finding[]): readonly Finding[] {
  const more = findings.length - MAX_FINDINGS
  const refusals = findings.filter(({ severity }) => severity === 'refuse')
  const others = findings.filter(({ severity }) => severity !== 'refuse')
  const ordered = more > 0 ? [...refusals, ...others] : findings
  const listed = ordered.slice(0, MAX_FINDINGS).map((finding) => ({
    ...finding,
    path: finding.path.slice(0, MAX_FINDING_TEXT),
    message: finding.message.slice(0, MAX_FINDING_TEXT),
  }))
  if (more <= 0) return listed
  return [...listed, finding('MORE_FINDINGS', '', more)]
}

/** A refusal on a compatible route: Go's text, or the same refusal as problem JSON. */
export function refuseAsGo(
  c: RequestContext,
  error: EigenxError,
  as: PlainResponse,
  refusal?: RefusalDetails,
): RouteResponse {
  if (wantsProblem(c)) return problem(c, error, as.status, refusal)
  const response = plain(c, as.status, as.text)
  return { ...response, headers: { ...response.headers, ...retryAfter(error) } }
}

/** A refusal on our own routes. */
export function refuse(c: RequestContext, error: EigenxError): RouteResponse {
  return problem(c, error, ERRORS[error.code][1])
}

function retryAfter(error: EigenxError): Record<string, string> {
  return 'retryAfterSeconds' in error.details
    ? { 'retry-after': String(error.details.retryAfterSeconds) }
    : {}
}
