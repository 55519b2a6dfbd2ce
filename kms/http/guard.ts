/**
 * Admission control, which every request passes before its handler: queue ticket or rate limit,
 * concurrency limit, method, body, deadline.
 *
 * If no concurrency slot is free, the request is shed before its body is read. It takes a slot only
 * once its body has arrived, so slow senders cannot occupy slots.
 * @module
 */
import { randomUUID } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { Context, Handler, MiddlewareHandler } from 'hono'
import { type ErrorCode, isEigenxError } from '../../sdk/errors.ts'
import { TICKET_HEADER } from '../../sdk/wire/limits.ts'
import { within } from '../../sdk/within.ts'
import type { KmsConfig, RouteLimit } from '../config/operator-toml.ts'
import { asEigenxError } from '../errors.ts'
import { rateLimited } from '../rate-limiter.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { type Admission, type AdmissionLimit, createAdmission, type Refusal } from './admission.ts'
import { goResponseOf } from './go-responses.ts'
import {
  type BodyReader,
  bodyTooLarge,
  callerKey,
  createBodyReader,
  createSlotPool,
  isTrusted,
  overloaded,
  type Proxies,
  type SlotPool,
} from './limits.ts'
import {
  type Env,
  plain,
  type RequestContext,
  type RouteResponse,
  refuse,
  refuseAsGo,
  send,
} from './responses.ts'

/** Per route class. It bounds the memory of bodies that are still arriving. */
const MAX_BODIES_IN_FLIGHT = 64
/** Holds the evidence of a pod whose initdata fills its annotations. */
const ORDINARY_BODY_BYTES = 384 * 1024
/**
 * Beyond the ordinary size, each such part of a body counts as one more request of its sender. A
 * cluster's burst of 1,000 requests then holds 19 of the largest bodies, or a second of CPU time.
 */
const BODY_BYTES_PER_REQUEST = 32 * 1024

export type GuardDeps = {
  limits: KmsConfig['limits']
  proxies: Proxies
  log: Log
  /** Unix milliseconds. */
  now: () => number
  /** Called for each refusal that the guard sends, including errors that a handler throws. */
  onRefused?: (code: ErrorCode) => void
  /** Called with a TCP peer that sent X-Forwarded-For but is not a trusted proxy. */
  onForwarded?: (peer: string) => void
}

/** The state of the limits that the routes of one class share. */
export type Guard = GuardDeps & {
  limit: RouteLimit
  admission: Admission
  readBody: BodyReader
  /** Connections on which the body of a shed request is being discarded. */
  discarding: SlotPool<Socket>
}

export function createGuard(deps: GuardDeps, limit: AdmissionLimit): Guard {
  return {
    ...deps,
    limit,
    admission: createAdmission(limit, deps.limits.callers, deps.now),
    readBody: createBodyReader(MAX_BODIES_IN_FLIGHT),
    discarding: createSlotPool(MAX_BODIES_IN_FLIGHT),
  }
}

function identifyCaller(guard: Guard, c: Context<Env>): string {
  const remote = c.env?.incoming?.socket.remoteAddress
  const forwarded = c.req.header('x-forwarded-for')
  const caller = callerKey(remote, forwarded, guard.proxies)
  const isPeer = forwarded !== undefined && caller === callerKey(remote, undefined, guard.proxies)
  if (isPeer && !isTrusted(remote, guard.proxies)) guard.onForwarded?.(remote ?? 'unknown')
  return caller
}

/**
 * Backpressure: stops reading this connection for a while. Its next requests wait in the proxy or
 * the client, where they cost the operator nothing.
 */
function pauseReading(socket: Socket, ms: number): void {
  if (ms < 1) return
  socket.pause()
  setTimeout(() => socket.resume(), ms).unref()
}

export type RouteOptions = {
  method: 'GET' | 'POST'
  /** Largest body in bytes; 0 for routes that take none. */
  maxBody: number
  /** The format of refusals: eigenx-kms-go's plain text, or problem JSON. */
  style: 'go' | 'own'
  /** Slows down connections whose requests are shed. For routes that whole fleets call at once. */
  backpressure?: boolean
}

/** What the guard passes to a handler. */
export type AdmittedRequest = {
  body: Uint8Array
  caller: string
  arrivedMs: number
  /** Whether the client has closed its connection, so that further work would be wasted. */
  isGone: () => boolean
}

/** @typeParam C - The part of the request context that the handler needs. */
export type RouteHandler<C = Context<Env>> = (
  c: C,
  admitted: AdmittedRequest,
) => Promise<RouteResponse>

export function guardRoute(
  guard: Guard,
  options: RouteOptions,
  handle: RouteHandler,
): Handler<Env> {
  return async (c) => send(c, await respond(guard, options, handle, c))
}

/** Never rejects: whatever is thrown becomes a refusal. */
async function respond(
  guard: Guard,
  options: RouteOptions,
  handle: RouteHandler,
  c: Context<Env>,
): Promise<RouteResponse> {
  const arrivedMs = guard.now()
  const { incoming, outgoing } = c.env ?? {}
  const caller = identifyCaller(guard, c)
  const admission = guard.admission.admit(caller, c.req.header(TICKET_HEADER) ?? '')
  if (admission.kind === 'refused') {
    if (incoming !== undefined) await discard(incoming, guard, caller)
    if (options.backpressure && incoming !== undefined)
      outgoing?.once('finish', () =>
        pauseReading(incoming.socket, guard.admission.backpressureMs()),
      )
    return refuseShed(guard, options, c, admission)
  }
  // Load balancers probe our own routes with HEAD. On Go's routes it gets 405, as it does from Go.
  const method = c.req.raw.method === 'HEAD' && options.style === 'own' ? 'GET' : c.req.raw.method
  if (method !== options.method) return refuseMethod(c, options.method)
  try {
    const body = await readBody(guard, options, c, caller)
    const isGone = () => incoming?.socket.writable === false
    if (isGone()) return clientClosed(c)
    const started = admission.start()
    if (started.kind === 'refused') return refuseShed(guard, options, c, started)
    const requests = Math.ceil((body.length - ORDINARY_BODY_BYTES) / BODY_BYTES_PER_REQUEST)
    if (requests > 0) guard.admission.charge(caller, requests)
    // Work that has timed out keeps its slot until it ends, so it cannot pile up.
    const work = handle(c, { body, caller, arrivedMs, isGone }).finally(started.leave)
    return await within(work, {
      afterMs: guard.limits.requestTimeoutMs,
      what: 'request',
      message: 'The request timed out.',
      stage: 'request',
    })
  } catch (thrown) {
    if (incoming?.socket.destroyed === true) return clientClosed(c)
    return refuseThrown(guard, options, c, thrown)
  }
}

/** @throws EigenxError INPUT_TOO_LARGE, OVERLOADED */
async function readBody(
  guard: Guard,
  { maxBody }: RouteOptions,
  c: Context<Env>,
  caller: string,
): Promise<Uint8Array> {
  const { incoming, outgoing } = c.env ?? {}
  if (maxBody > 0 && Number(c.req.header('content-length') ?? 0) > maxBody)
    throw bodyTooLarge(maxBody)
  if (expectsContinue(incoming)) outgoing?.writeContinue()
  if (maxBody === 0) return new Uint8Array()
  // A web stream costs as much CPU as verifying the evidence. Only `app.request` has no socket.
  return guard.readBody(caller, incoming ?? Readable.from(c.req.raw.body ?? []), maxBody)
}

/** 503 with a ticket, or 429 for a client above its rate limit. */
function refuseShed(
  guard: Guard,
  options: RouteOptions,
  c: RequestContext,
  { ticket, retryAfterSeconds }: Refusal,
): RouteResponse {
  if (ticket === undefined)
    return refuseThrown(guard, options, c, rateLimited(1000 * retryAfterSeconds))
  const error = overloaded(guard.limit.concurrent, retryAfterSeconds)
  const response = refuseThrown(guard, options, c, error)
  return { ...response, headers: { ...response.headers, [TICKET_HEADER]: ticket } }
}

/**
 * Reads and drops the body of a shed request. Closing a connection with unread data resets it, and
 * the client would lose the response.
 */
async function discard(incoming: IncomingMessage, { discarding }: Guard, caller: string) {
  if (incoming.complete || expectsContinue(incoming)) return
  const { socket } = incoming
  discarding.enter(socket, caller, () => socket.destroy())
  await new Promise((resolve) => incoming.once('close', resolve).resume())
  discarding.leave(socket)
}

/** Whether the client waits for `100 Continue` before it sends its body (RFC 9110, 10.1.1). */
function expectsContinue(incoming: IncomingMessage | undefined): boolean {
  return incoming?.headers?.expect !== undefined
}

/** nginx's status for a client that closed its connection. */
function clientClosed(c: RequestContext): RouteResponse {
  return plain(c, 499, 'client closed request')
}

/** Adopts a well-formed x-request-id or generates one. Every response carries it. */
export const requestId: MiddlewareHandler<Env> = async (c, next) => {
  c.set('requestId', chooseRequestId(c.req.header('x-request-id')))
  await next()
}

const chooseRequestId = (offered = '') =>
  /^[A-Za-z0-9._-]{8,64}$/.test(offered) ? offered : randomUUID()

function refuseThrown(
  guard: Guard,
  options: RouteOptions,
  c: RequestContext,
  thrown: unknown,
): RouteResponse {
  const error = asEigenxError(thrown)
  guard.onRefused?.(error.code)
  const level = isEigenxError(error, 'INTERNAL') ? 'error' : 'debug'
  guard.log[level](
    { requestId: c.get('requestId'), path: c.req.path, ...errorFields(thrown) },
    'request refused',
  )
  if (options.style === 'own') return refuse(c, error)
  const text = error.code === 'INPUT_TOO_LARGE' ? parseFailure(c, error.shortMessage) : undefined
  const usual = goResponseOf(error, 'limits', '')
  return refuseAsGo(c, error, text === undefined ? usual : { status: 400, text })
}

/** Go names the reason of a parse failure on /secrets only. */
export function parseFailure(c: RequestContext, reason: string): string {
  return c.req.path === '/secrets'
    ? `Failed to parse request: ${reason}`
    : 'Failed to parse request'
}

export function refuseMethod(c: RequestContext, allow: string): RouteResponse {
  const response = plain(c, 405, 'Method not allowed')
  return { ...response, headers: { ...response.headers, allow } }
}

/**
 * Warns about X-Forwarded-For from an untrusted peer, since all clients behind an unlisted proxy
 * count as one. It warns only once, because any client can send that header.
 */
export function createForwardedWarning(log: Log): (peer: string) => void {
  let hasWarned = false
  return (peer) => {
    if (hasWarned) return
    hasWarned = true
    log.warn(
      { event: 'forwarded-not-believed', peer },
      'X-Forwarded-For came from an address that is not in listen.trusted_proxies: if it is your proxy, list it there, or all clients behind it share one rate limit',
    )
  }
}
