/**
 * `POST /v0/delegate`, compatible with iExec's nox-kms 0.6.0 so that its gateways need no change:
 * the same statuses, and the same error messages up to the colon.
 *
 * It is stricter about four inputs that no gateway sends. It refuses an RSA key below 2048 bits, a
 * point with another tag than 02 or 03, a recovery byte above 28, and an array in place of the
 * body's object.
 * @module
 */
import { Hono } from 'hono'
import type { LocalAccount } from 'viem'
import type * as z from 'zod'
import { type Hex, parseHex, toHex, tryJson } from '../../sdk/bytes.ts'
import { type ErrorCode, isEigenxError } from '../../sdk/errors.ts'
import { collectBounded } from '../../sdk/node/files.ts'
import { toOpenApi } from '../../sdk/openapi.ts'
import { DELEGATE_TYPES, delegateDomain, type SignedDelegation } from '../../sdk/wire/delegation.ts'
import { encryptOaep, parseRsaPublicKeyDer } from '../../sdk/wire/rsa-oaep.ts'
import { within } from '../../sdk/within.ts'
import { DelegateBody, MANAGER_API } from './api.ts'
import type { FailureLog } from './failure-log.ts'
import { RETRY_AFTER_SECONDS } from './queue.ts'
import type { Delegator, Secret } from './round.ts'

/** Gateways have no timeout of their own. */
const RESPONSE_TIMEOUT_MS = 9_000
const MAX_BODY_BYTES = 64 * 1024
/** The operators' own length limits. */
const MAX_POINT_TEXT = 68
const MAX_KEY_TEXT = 4096

export type ManagerDeps = {
  /** By chain id of the tenant's contract. */
  delegators: ReadonlyMap<number, Delegator>
  /** The app's wallet, which signs the responses. */
  account: Pick<LocalAccount, 'signTypedData'>
  logFailure: FailureLog
}

class HttpError extends Error {
  readonly status: number
  readonly isJson: boolean
  constructor(status: number, text: string, isJson = true) {
    super(text)
    this.status = status
    this.isJson = isJson
  }
}
const badQuery = (text: string) => new HttpError(400, `Invalid query parameters: ${text}`)
const unauthorized = (text: string) => new HttpError(401, `Unauthorized: ${text}`)
const cryptographic = (text: string) => new HttpError(400, `Cryptographic error: ${text}`)

export function createManagerApp(deps: ManagerDeps): Hono {
  const app = new Hono()
  app.get('/health', (c) => c.json({ status: 'ok' }))
  app.get('/openapi.json', (c) => c.json(toOpenApi(MANAGER_API, '0')))
  app.post('/v0/delegate', async (c) => {
    const { chain, salt } = parseQuery(new URL(c.req.url).searchParams)
    const delegator = deps.delegators.get(chain)
    // Before the body is read, so that shedding a flood takes little CPU time.
    delegator?.requireRoom()

    const keys = await parseBody(c.req.raw)
    if (delegator === undefined) throw badQuery(`Unknown Chain ID ${chain}`)
    const saltBytes = parseHex(salt, 32)
    if (saltBytes === undefined) throw badQuery('the salt is 32 bytes of hex')
    const request = { ...keys, authorization: parseSignature(c.req.header('authorization')) }
    if (keys.ephemeralPubKey.length > MAX_POINT_TEXT || keys.targetPubKey.length > MAX_KEY_TEXT)
      throw cryptographic('Invalid key size')

    const secret = await within(delegator(request), {
      afterMs: RESPONSE_TIMEOUT_MS,
      what: 'delegation',
      message: 'the operators did not respond in time',
      stage: 'quorum',
    })

    const encryptedSharedSecret = toHex(encryptForReader(request, secret))
    const proof = await deps.account.signTypedData({
      domain: delegateDomain(chain, toHex(saltBytes)),
      types: DELEGATE_TYPES,
      primaryType: 'DelegateResponseProof',
      message: { encryptedSharedSecret },
    })
    return c.json({ encryptedSharedSecret, proof })
  })
  app.all('/v0/delegate', (c) => c.body(null, 405, { allow: 'POST' }))
  app.notFound((c) => c.json({ error: `Route not found ${c.req.path}` }, 404))
  app.onError((thrown) => {
    const { status, message, isJson } = thrown instanceof HttpError ? thrown : toHttpError(thrown)
    if (status >= 500) deps.logFailure('a read', thrown)

    const headers = status === 503 ? { 'retry-after': String(RETRY_AFTER_SECONDS) } : {}
    return isJson
      ? Response.json({ error: message }, { status, headers })
      : new Response(message, { status, headers: { 'content-type': 'text/plain; charset=utf-8' } })
  })
  return app
}

function encryptForReader({ targetPubKey }: SignedDelegation, secret: Secret): Uint8Array {
  if ('sealed' in secret) return secret.sealed
  return encryptOaep(parseRsaPublicKeyDer(parseHex(targetPubKey) ?? new Uint8Array()), secret.x)
}

function parseQuery(query: URLSearchParams): { chain: number; salt: string } {
  const fail = (reason: string) =>
    new HttpError(400, `Failed to deserialize query string: ${reason}`, false)
  const [chain, salt] = ['chain_id', 'salt'].map((name) => {
    const [value, ...more] = query.getAll(name)
    if (value === undefined) throw fail(`missing field \`${name}\``)
    if (more.length > 0) throw fail(`duplicate field \`${name}\``)
    return value
  }) as [string, string]
  if (!/^\d{1,10}$/.test(chain)) throw fail('chain_id: invalid digit found in string')
  return { chain: Number(chain), salt }
}

async function parseBody(request: Request): Promise<z.output<typeof DelegateBody>> {
  const type = request.headers.get('content-type') ?? ''
  if (!/^application\/(json|[\w.-]+\+json)\s*(;|$)/i.test(type))
    throw new HttpError(415, 'Expected request with `Content-Type: application/json`', false)
  const bound = { field: 'body', maxBytes: MAX_BODY_BYTES }
  const bytes = await collectBounded(request.body ?? new Blob().stream(), bound).catch(() => {
    throw new HttpError(413, 'Failed to buffer the request body: length limit exceeded', false)
  })
  const text = new TextDecoder().decode(bytes)
  const value = tryJson(text)
  if (value === undefined)
    throw new HttpError(400, 'Failed to parse the request body as JSON: no JSON text', false)
  const body = DelegateBody.safeParse(value).data
  const hasDuplicateKey = /"(ephemeralPubKey|targetPubKey)"[\s\S]*"\1"/.test(text)
  if (body !== undefined && !hasDuplicateKey) return body
  const problem = 'two texts are expected, ephemeralPubKey and targetPubKey'
  throw new HttpError(
    422,
    `Failed to deserialize the JSON body into the target type: ${problem}`,
    false,
  )
}

function parseSignature(header: string | undefined): Hex {
  if (header === undefined) throw unauthorized('Authorization header is required')
  const bytes = header.startsWith('Bearer 0x') ? parseHex(header.slice(7), 65) : undefined
  if (bytes === undefined) throw unauthorized("Expected 'Bearer 0x<signature>', 65 bytes")
  return toHex(bytes)
}

const PERMANENT_ERRORS: readonly [ErrorCode, (text: string) => HttpError][] = [
  ['DELEGATION_REFUSED', unauthorized],
  ['POINT_INVALID', cryptographic],
  ['RSA_KEY_INVALID', cryptographic],
]

/**
 * Reports a permanent error only if more operators give it than may be Byzantine, so that a
 * minority can neither fake such an error nor hide it.
 */
function toHttpError(thrown: unknown): HttpError {
  if (!isEigenxError(thrown)) return new HttpError(500, 'Storage error: unexpected failure')
  const text = thrown.shortMessage
  if (isEigenxError(thrown, 'QUORUM_NOT_REACHED')) {
    const { needed, got, refusals } = thrown.details
    const maxFaulty = got + refusals.length - needed
    for (const [final, make] of PERMANENT_ERRORS)
      if (refusals.filter(({ code }) => code === final).length > maxFaulty) return make(text)
  }
  return new HttpError(503, `Unavailable: ${text}`)
}
