/**
 * `POST /v2/delegate` and `POST /v2/delegate/session`: partial decryptions of a tenant's data, for
 * the readers that its gateway authorizes.
 * @module
 */
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { requestInvalid } from '../../sdk/errors.ts'
import { type DelegateRequest, MAX_DELEGATIONS } from '../../sdk/wire/delegation.ts'
import { parseSecretsRequest } from '../../sdk/wire/secrets.ts'
import type { AuditedDecision, AuditLog } from '../audit/audit-log.ts'
import type { Delegations } from '../authorize/delegation.ts'
import { createRateLimiter, rateLimited } from '../rate-limiter.ts'
import type { Metrics } from '../telemetry/metrics.ts'
import type { RouteHandler } from './guard.ts'
import { json, type RequestContext } from './responses.ts'

export const MAX_DELEGATE_BODY = 128 * 1024

const hex = (bytes: number) =>
  z.templateLiteral(['0x', z.string()]).check(z.regex(new RegExp(`^0x[0-9a-fA-F]{${2 * bytes}}$`)))
export const DelegateRequestSchema = z.strictObject({
  contract: hex(20).describe('The tenant.'),
  chainId: z.int().min(1),
  version: z.int().min(1).optional().describe('Key version; absent: the active one.'),
  session: z
    .string()
    .max(64)
    .optional()
    .describe('A manager’s session; absent: each result is encrypted to the reader.'),
  requests: z
    .array(
      z.strictObject({
        ephemeralPubKey: z
          .string()
          .max(68)
          .describe('Of the ciphertext, as the gateway signed it.'),
        targetPubKey: z
          .string()
          .max(4096)
          .describe(
            'The reader’s RSA key, as signed. With the prefix `partials:` the result is encrypted to the reader in a session, too.',
          ),
        authorization: hex(65).describe('The gateway’s signature.'),
      }),
    )
    .min(1)
    .max(MAX_DELEGATIONS),
}) satisfies z.ZodType<DelegateRequest>

/** Invalid authorizations from one address may take a tenth of the CPU time, at up to 3 ms each. */
const UNAUTHORIZED_LIMIT = { burstMs: 10_000, eachMs: 30 }

export type DelegateDeps = {
  /** How many clients the rate limiter tracks. */
  callers: number
  delegations: Delegations
  audit: Pick<AuditLog, 'write'>
  metrics?: Pick<Metrics, 'decided'> | undefined
  /** Unix milliseconds. */
  now: () => number
}

export function delegateHandler(deps: DelegateDeps): RouteHandler<RequestContext> {
  const { delegations, audit, now, metrics } = deps
  const limiter = createRateLimiter(UNAUTHORIZED_LIMIT.burstMs, deps.callers)
  return async (c, { body, caller, arrivedMs }) => {
    const waitMs = limiter.wait(caller, now())
    if (waitMs > 0) throw rateLimited(waitMs)
    const request = DelegateRequestSchema.safeParse(tryJson(body)).data
    if (request === undefined)
      throw requestInvalid(
        'body',
        `The body must name a contract and 1 to ${MAX_DELEGATIONS} requests.`,
      )
    const { response, audited, manager, isGranted } = await delegations.respond(request, body)
    // Without a session, no tenant pays for an item that fails, even if its gateway signed it.
    const unauthorized = audited.filter(({ code }) =>
      manager === undefined
        ? code !== undefined && code !== 'RATE_LIMITED'
        : code === 'DELEGATION_REFUSED',
    )
    limiter.take(caller, unauthorized.length * UNAUTHORIZED_LIMIT.eachMs, now())
    const decision: AuditedDecision = {
      requestId: c.get('requestId'),
      caller,
      route: 'delegate',
      app: request.contract,
      method: manager ?? 'sealed',
      verdict: isGranted ? 'granted' : 'refused',
      status: 200,
      keyVersion: response.version,
      delegations: audited,
      marks: [],
      checks: [],
      findings: [],
      durationMs: now() - arrivedMs,
    }
    metrics?.decided(decision)
    audit.write(decision)
    return json(c, JSON.stringify(response))
  }
}

export function sessionHandler({
  delegations,
}: Pick<DelegateDeps, 'delegations'>): RouteHandler<RequestContext> {
  return async (c, { body, caller }) =>
    json(c, JSON.stringify(await delegations.openSession(parseSecretsRequest(body), caller)))
}
