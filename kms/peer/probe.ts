/**
 * One health probe of an operator: `GET /health/ready?brief`, then a malformed request to each
 * route that hands out keys, because a proxy may block those alone.
 *
 * The brief report is a subset of the full one, whose size grows with the set. Earlier versions
 * ignore the query and send the full report, of which the same fields are read.
 * @module
 */

import { randomBytes } from 'node:crypto'
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { type HttpExchange, type HttpResponse, requestBytes } from '../../sdk/http/node-http.ts'
import { DELEGATE_PATH } from '../../sdk/wire/delegation.ts'
import { operator, tenantName } from '../telemetry/fields.ts'
import type { KeyReport, StatusReport } from '../telemetry/report.ts'
import { MASTER_KEY, type PeerKey, type PeerReport } from '../telemetry/set-view.ts'
import { readPeerJson } from './json.ts'

const TIMEOUT_MS = 5_000
export const MAX_REPORT_BYTES = 262_144
const MAX_REPORT_VALUES = 4096
const MAX_LISTED = 16
const MAX_REFUSAL_BYTES = 65_536
const PROBE_HEADERS = { accept: 'application/problem+json', 'content-type': 'application/json' }

/** No release can parse it as a request, so it causes no decision and no audit record. */
export const ROUTE_PROBE = '["probe"]'

/** A request with an app id and no key. Operators before 0.6.0 record their refusal of it. */
export const APP_PROBE = /^\{"probe":true,"app_id":"(0x[0-9a-fA-F]{40})"\}/
/** Below the size of a key request, and above the 8 KiB at which some firewalls block a body. */
const APP_PROBE_BYTES = 10_240

/** Makes a URL that no cache has seen. */
export const createNonce = (): string => randomBytes(8).toString('hex')

const count = z.int().nonnegative().nullable()
const Key = z.object({
  epoch: count,
  outputHash: z.string().max(66).nullable(),
  threshold: count,
  participants: count,
  shareHeld: z.boolean(),
  /** Why it cannot serve with this key. */
  reasons: z.array(z.string()).max(MAX_LISTED).default([]),
})
const BriefReport = Key.extend({
  operator,
  status: z.string(),
  version: z
    .string()
    .regex(/^[\w.+-]{1,32}$/)
    .optional()
    .catch(undefined),
  refusesAll: z.string().optional(),
  /** Releases that report it also echo the request's nonce. */
  policyHash: z.string().max(66).optional(),
  nonce: z.string().max(64).optional(),
  platforms: z
    .array(Key.extend({ chainId: z.number(), contract: operator }))
    .max(MAX_LISTED)
    .default([]),
})
export type BriefReport = z.output<typeof BriefReport>

export type ProbeResult =
  /** `dateMs`: the peer's clock, from the Date header. */
  | { kind: 'report'; report: PeerReport; dateMs: number | undefined; blocked?: BlockedRoutes }
  /** `busy`: it is up, but rate limits or sheds load. `cached`: the response is not its own. */
  | { kind: 'failed' | 'busy' | 'cached'; problem: string }

/** Why requests for the master key, or for delegation keys, do not reach the operator. */
export type BlockedRoutes = { master?: string | undefined; delegation?: string | undefined }

export type Peer = { address: string; socket: string }

export function briefOf(report: StatusReport): BriefReport {
  const { operator, status, version, reasons, refusesAll, policyHash, dependencies = [] } = report
  const keyOf = ({ epoch, outputHash, threshold, participants, shareHeld }: KeyReport) => ({
    epoch,
    outputHash,
    threshold,
    participants,
    shareHeld,
  })
  const platforms = report.platforms.map((key) => ({
    chainId: key.chainId,
    contract: key.contract,
    ...keyOf(key),
    reasons: dependencies
      .filter(({ kind, state }) => kind === 'chain' && state === 'critical')
      .filter(({ platform }) => platform === tenantName(key))
      .map(({ summary }) => summary),
  }))
  return { operator, status, version, reasons, refusesAll, policyHash, ...keyOf(report), platforms }
}

export function readBrief(brief: BriefReport): PeerReport {
  const keyOf = (key: z.output<typeof Key>, whyNot: string | undefined): PeerKey => {
    const { epoch, outputHash, threshold, participants, shareHeld } = key
    return { epoch, outputHash, threshold, participants, shareHeld, whyNot }
  }
  const whyNot =
    brief.status === 'ready'
      ? brief.refusesAll && `refuses every pod: ${brief.refusesAll}`
      : brief.reasons.join('; ') || 'is not ready'
  return {
    version: brief.version ?? null,
    policyHash: brief.policyHash,
    keys: new Map([
      [MASTER_KEY, keyOf(brief, whyNot)],
      ...brief.platforms.map((key) => [tenantName(key), keyOf(key, key.reasons[0])] as const),
    ]),
  }
}

/** Never throws because of the peer's behaviour. */
export async function probePeer(
  { address, socket }: Peer,
  { signal, withRoutes }: { signal?: AbortSignal; withRoutes: boolean },
  exchange: HttpExchange = requestBytes,
): Promise<ProbeResult> {
  const nonce = createNonce()
  const common = { timeoutMs: TIMEOUT_MS, peer: 'it', keepAlive: true, signal }
  const get = (path: string): Promise<HttpResponse> =>
    exchange({
      ...common,
      method: 'GET',
      url: `${socket}${path}?brief&nonce=${nonce}`,
      maxBytes: MAX_REPORT_BYTES,
    })
  const probeRoute = (path: string): Promise<string | undefined> =>
    exchange({
      ...common,
      method: 'POST',
      url: `${socket}${path}`,
      headers: PROBE_HEADERS,
      body: ROUTE_PROBE,
      maxBytes: MAX_REFUSAL_BYTES,
    })
      .then((response) => whyNotOwnRefusal(address, response), describeFailure)
      .then((why) => why && `POST ${path} does not reach it: ${why}`)
  try {
    const ready = await get('/health/ready')
    // The first version has only this route.
    const result = readResponse(address, nonce, ready.status === 404 ? await get('/health') : ready)
    if (result.kind !== 'report' || !withRoutes) return result
    const master = await probeRoute('/secrets')
    const delegation = result.report.keys.size > 1 ? await probeRoute(DELEGATE_PATH) : undefined
    return (master ?? delegation) ? { ...result, blocked: { master, delegation } } : result
  } catch (error) {
    return { kind: 'failed', problem: describeFailure(error) }
  }
}

export type AppProbe =
  { kind: 'allowed' | 'not-allowed' | 'busy' } | { kind: 'failed'; problem: string }

/** Whether a key request of this app reaches the operator, and passes its `policy.allowed_apps`. */
export async function probeApp({ address, socket }: Peer, appId: string): Promise<AppProbe> {
  try {
    const response = await requestBytes({
      method: 'POST',
      url: `${socket}/secrets`,
      headers: PROBE_HEADERS,
      body: JSON.stringify({ probe: true, app_id: appId }).padEnd(APP_PROBE_BYTES),
      timeoutMs: TIMEOUT_MS,
      maxBytes: MAX_REFUSAL_BYTES,
      peer: 'it',
    })
    const problem = whyNotOwnRefusal(address, response)
    if (problem !== undefined) return { kind: 'failed', problem }
    const { code } = Object(tryJson(response.body))
    if (code === 'METHOD_DISABLED') return { kind: 'not-allowed' }
    return { kind: code === 'REQUEST_INVALID' ? 'allowed' : 'busy' }
  } catch (error) {
    return { kind: 'failed', problem: describeFailure(error) }
  }
}

/** Only an operator's own refusal has its type of problem, also when it sheds load. */
function whyNotOwnRefusal(address: string, { status, body }: HttpResponse): string | undefined {
  const { type, detail } = Object(tryJson(body))
  if (typeof type !== 'string' || !type.startsWith('urn:eigenx-tee:error:'))
    return `status ${status}`
  const reached = typeof detail === 'string' ? /0x[0-9a-f]{40}/.exec(detail)?.[0] : undefined
  return (reached ?? address) === address ? undefined : `it leads to operator ${reached}`
}

function describeFailure(error: unknown): string {
  if (!isEigenxError(error)) throw error
  const { code, cause, shortMessage } = error
  if (code === 'TIMEOUT') return `no response within ${TIMEOUT_MS / 1000} s`
  const text = shortMessage.replace(/^it /, '')
  const systemCode = errorCode(cause) ?? ''
  return text.includes(systemCode) ? text : `${text} (${systemCode})`
}

function readResponse(
  address: string,
  nonce: string,
  { status, retryAfter, headers, body }: HttpResponse,
): ProbeResult {
  if (status === 429 || (status === 503 && retryAfter !== undefined))
    return { kind: 'busy', problem: `rate limited or overloaded (status ${status})` }
  const json = [200, 503].includes(status) ? readPeerJson(body, MAX_REPORT_VALUES) : undefined
  // Unlike `safeParse`, `validate` stops at the first value of a wrong type.
  if (!z.validate(BriefReport, json))
    return { kind: 'failed', problem: `its URL returns no health report (status ${status})` }
  const data = BriefReport.parse(json)
  if (data.operator !== address)
    return { kind: 'failed', problem: `its URL leads to operator ${data.operator}` }
  if (Number(headers?.age) > 0 || (data.policyHash !== undefined && data.nonce !== nonce))
    return { kind: 'cached', problem: 'its URL returns a cached health report' }
  const dateMs = Date.parse(String(headers?.date)) || undefined
  return { kind: 'report', report: readBrief(data), dateMs }
}
