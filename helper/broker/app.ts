/**
 * A key broker (KBS) on loopback, for guests with an unmodified Attestation Agent and Confidential
 * Data Hub (CDH). They fetch each resource with three requests, and get the app's secrets:
 *
 *   POST /kbs/v0/auth      a nonce
 *   POST /kbs/v0/attest    a token
 *   GET  /kbs/v0/…         the resource, encrypted to the key sent to `attest`
 *
 * The guest attests to the operators, not to this broker: any client of this port is already inside
 * the guest. So the evidence in `attest` is ignored. The broker is stateless: the token carries
 * what the resource request needs.
 *
 * The Attestation Agent hides the reason for a failed `auth` or `attest`, and retries for seconds.
 * The CDH reports a failed resource request and does not retry it. So refusals are deferred to that
 * request.
 *
 * Protocol: guest-components, KBS protocol 0.4.0 and 0.2.0, which put the key in different fields.
 * @module
 */
import { randomBytes } from 'node:crypto'
import * as z from 'zod'
import { parseAnyBase64, parseUtf8, toBase64Url, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { isLoopbackHost } from '../../sdk/loopback.ts'
import { within } from '../../sdk/within.ts'
import { type App, type AppRequest, type AppResponse, json } from '../http.ts'
import { CDH_WAIT_MS } from '../identity/cache.ts'
import type { AppIdentity } from '../identity/identity.ts'
import { encryptForCdh, importCdhKey } from './jwe.ts'
import { findResource } from './resources.ts'

export type BrokerDeps = {
  /** Resolves once the helper has the app key. */
  identity: () => Promise<Pick<AppIdentity, 'appId' | 'environment'>>
  /** How long to wait for the identity; the CDH gives up after 50 s. @default 46000 */
  timeoutMs?: number
  onRefusal: (refusal: CdhRefusal) => void
}

/** A refused CDH request. It is recorded because the CDH does not pass the reason on to the app. */
export type CdhRefusal = { path: string; reason: string }

const VERSIONS: readonly string[] = ['0.4.0', '0.2.0']
const COOKIE = 'kbs-session-id'
/** Large enough for the evidence of a guest with devices, which is discarded. */
const MAX_BODY_BYTES = 4 * 1024 * 1024

const coordinate = z.string().regex(/^[A-Za-z0-9_-]{40,90}$/)
const key = z.object({
  kty: z.literal('EC'),
  crv: z.enum(['P-256', 'P-521']),
  x: coordinate,
  y: coordinate,
})
const auth = z.object({ version: z.string().regex(/^[0-9.]{1,16}$/) })
const attest = z.union([
  z.object({ 'runtime-data': z.object({ 'tee-pubkey': z.unknown() }) }),
  z.object({ 'tee-pubkey': z.unknown() }),
])
const token = z.object({ key: key.optional(), refusal: z.string().optional() })

export function createBrokerApp(deps: BrokerDeps): App {
  return {
    maxBodyBytes: MAX_BODY_BYTES,
    handle: (request) =>
      dispatch(request, deps).catch(() => errorResponse(500, 'Internal', 'unexpected failure')),
  }
}

async function dispatch(request: AppRequest, deps: BrokerDeps): Promise<AppResponse> {
  const { method, path, header, body } = request
  if (!isLoopbackHost((header('host') ?? '').replace(/:\d+$/, '')))
    return errorResponse(403, 'Forbidden', 'this key broker serves only loopback')
  if (body === undefined) return errorResponse(413, 'TooLarge', 'the request is too large')
  if (method === 'POST' && path === '/kbs/v0/auth') return serveNonce(body)
  if (method === 'POST' && path === '/kbs/v0/attest') return serveToken(body, header('cookie'))
  if (method === 'GET' && path.startsWith('/kbs/v0/')) return await serveResource(request, deps)
  return errorResponse(404, 'NotFound', 'not a path of the KBS protocol')
}

function serveNonce(body: string): AppResponse {
  const { data } = auth.safeParse(tryJson(body))
  if (data === undefined) return errorResponse(400, 'BadRequest', 'not a valid KBS request')
  // An empty string keeps the default hash, SHA-384, and is the only form that 0.2.0 clients parse.
  const challenge = { nonce: randomBytes(32).toString('base64'), 'extra-params': '' }
  return json(challenge, 200, { 'set-cookie': `${COOKIE}=${data.version}` })
}

function serveToken(body: string, cookies = ''): AppResponse {
  const { data } = attest.safeParse(tryJson(body))
  if (data === undefined) return errorResponse(400, 'BadRequest', 'not a valid KBS request')
  const publicKey = ('runtime-data' in data ? data['runtime-data'] : data)['tee-pubkey']
  const version = new RegExp(`${COOKIE}=([0-9.]+)`).exec(cookies)?.[1]
  return json({ token: writeToken(checkClient(version ?? 'unknown', publicKey)) })
}

type Token = z.infer<typeof token>

function checkClient(version: string, publicKey: unknown): Token {
  if (!VERSIONS.includes(version))
    return {
      refusal: `KBS protocol ${version} is not supported, only ${VERSIONS.join(' and ')}: use guest components 0.12 or newer`,
    }
  const parsed = key.safeParse(publicKey)
  if (!parsed.success)
    return {
      refusal: 'the key is not an EC key on P-256 or P-521: take tee_key_algorithm out of aa.toml',
    }
  if (importCdhKey(parsed.data) === undefined)
    return { refusal: 'the key is not a point on its curve' }
  return { key: parsed.data }
}

/**
 * Shaped like a JWT, because the agent and the CDH parse it for its dates. It is unsigned: it
 * grants nothing that a loopback client could not get anyway.
 */
function writeToken(content: Token): string {
  return `e30.${toBase64Url(utf8ToBytes(JSON.stringify(content)))}.e30`
}

function readToken({ header }: AppRequest): Token | undefined {
  const payload = /^Bearer e30\.([A-Za-z0-9_-]+)\.e30$/.exec(header('authorization') ?? '')?.[1]
  const text = parseUtf8(parseAnyBase64(payload ?? '') ?? new Uint8Array()) ?? ''
  return token.safeParse(tryJson(text)).data
}

async function serveResource(request: AppRequest, deps: BrokerDeps): Promise<AppResponse> {
  const path = request.path.slice('/kbs/v0/'.length)
  const presented = readToken(request)
  const cdhKey = presented?.key && importCdhKey(presented.key)
  if (cdhKey === undefined) {
    const reason = presented?.refusal
    if (reason === undefined) return errorResponse(401, 'Unauthorized', 'request a token first')
    deps.onRefusal({ path, reason })
    return errorResponse(403, 'Refused', reason)
  }
  try {
    const { appId, environment } = await within(deps.identity(), {
      afterMs: deps.timeoutMs ?? CDH_WAIT_MS + 1000,
      what: 'the app key',
      message: 'the operators have not responded yet',
      stage: 'quorum',
      hint: '`client.doctor()` in the app, or `eigenx-tee helper doctor`, tells what is missing.',
    })
    return json(encryptForCdh(cdhKey, findResource(environment, appId, path)))
  } catch (error) {
    if (!isEigenxError(error)) throw error
    const { code, shortMessage, hint } = error
    deps.onRefusal({ path, reason: `${code}: ${shortMessage}` })
    const detail = `${code}: ${shortMessage}${hint === undefined ? '' : `. ${hint}`}`
    return errorResponse(code === 'SECRET_NOT_FOUND' ? 404 : 500, code, detail)
  }
}

/** The KBS error format. Clients show the reason only for errors in this format. */
function errorResponse(
  status: 400 | 401 | 403 | 404 | 413 | 500,
  name: string,
  detail: string,
): AppResponse {
  const type = `https://github.com/confidential-containers/kbs/errors/${name}`
  return json({ type, detail }, status)
}
