/**
 * Routes of the audit log. An app's admins may read its grants, and anyone may read the heads that
 * operators have signed.
 * @module
 */
import * as z from 'zod'
import { lowerHex, parseHex, toBase64, toHex, tryJson } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { grantsStatement } from '../../sdk/protocol/audit.ts'
import { recoverSigner, statementDigest } from '../../sdk/protocol/digest.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import type { AuditLog } from '../audit/audit-log.ts'
import { ADMIN_HINT } from '../authorize/admins.ts'
import type { ChainQueries } from '../authorize/types.ts'
import type { RouteHandler } from './guard.ts'
import { json } from './responses.ts'

/** An EIP-1271 signature may hold the signatures of many owners. */
export const MAX_GRANTS_BODY = 8 * 1024
/**
 * Long, because the owners of a multisig sign one after another. The signature names one operator,
 * and replaying it there shows only what that operator already knows.
 */
const REQUEST_VALID_SECONDS = 86_400
/** Admins whose EIP-1271 signature is tried. Each costs an `eth_call`, and the route is public. */
const MAX_CONTRACT_ADMINS = 8

export type AuditRouteDeps = {
  operator: Address
  domain: Domain
  audit: AuditLog
  chain: Pick<ChainQueries, 'adminsOf' | 'isSignedByContract'>
  /** Unix milliseconds. */
  now: () => number
}

const hex = (bytes: number) => z.string().regex(new RegExp(`^0x[0-9a-fA-F]{${2 * bytes}}$`))
export const GrantsRequest = z.strictObject({
  app: hex(20),
  askedAt: z.int().min(0).describe('Unix seconds; valid for a day.'),
  signature: z
    .string()
    .regex(/^0x([0-9a-fA-F]{2})*$/)
    .describe(
      'Over EIP-712 `Grants(address app,address operator,uint64 askedAt)`: r, s and v of an admin, or what one of the first eight admins accepts as a contract (EIP-1271).',
    ),
})

/** The newest grants of an app, for one of its current admins. */
export function grantsHandler(deps: AuditRouteDeps): RouteHandler {
  const { operator, domain, audit, chain, now } = deps
  return async (c, { body }) => {
    const request = GrantsRequest.safeParse(tryJson(body)).data
    if (request === undefined)
      throw requestInvalid(
        'body',
        'The body must have exactly the fields app, askedAt and signature.',
      )
    const { askedAt } = request
    if (Math.abs(now() / 1000 - askedAt) > REQUEST_VALID_SECONDS)
      throw requestInvalid('askedAt', 'askedAt differs from the current time by more than a day.')
    const app = lowerHex(request.app as Address)
    const digest = statementDigest(grantsStatement(domain, { app, operator, askedAt }))
    const signature = parseHex(request.signature) ?? new Uint8Array()
    if (!(await isSignedByAdmin(chain, app, digest, signature)))
      throw new EigenxError(
        'NOT_APP_CREATOR',
        'The request is not signed by an admin of the app.',
        { appId: app },
        { hint: ADMIN_HINT },
      )
    if (c.req.query('details') !== '1')
      return json(c, `{"receipts":[${(await audit.grantsOf(app)).join(',')}]}`)
    const { receipts, ...details } = await audit.historyOf(app)
    return json(c, JSON.stringify({ receipts: receipts.map((text) => tryJson(text)), ...details }))
  }
}

async function isSignedByAdmin(
  chain: AuditRouteDeps['chain'],
  app: Address,
  digest: Uint8Array,
  signature: Uint8Array,
): Promise<boolean> {
  const admins = await chain.adminsOf(app)
  const signer = recoverSigner(digest, signature)
  if (signer !== undefined && admins.includes(signer)) return true
  for (const admin of admins.slice(0, MAX_CONTRACT_ADMINS))
    if (await chain.isSignedByContract(admin, toHex(digest), toHex(signature))) return true
  return false
}

/** The signed audit log heads received from the operator in the path, oldest first. */
export function auditHeadsHandler({ audit }: Pick<AuditRouteDeps, 'audit'>): RouteHandler {
  return async (c) => {
    const operator = c.req.param('operator') ?? ''
    if (!hex(20).safeParse(operator).success)
      throw requestInvalid('operator', 'Expected an operator address: 0x and 40 hex digits.')
    const list = c.req.query('older') === '1' ? audit.olderHeadsOf : audit.headsOf
    return json(c, JSON.stringify({ heads: (await list(operator)).map(toBase64) }))
  }
}
