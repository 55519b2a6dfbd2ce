/**
 * Pulls from one repository. Sources: OCI distribution specification 1.1, and the token protocol of
 * the distribution project (`distribution/docs/content/spec/auth/token.md`).
 * @module
 */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import * as z from 'zod'
import type { ImageReference } from '../../policy/image.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { configInvalid, EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { HttpRequest, HttpResponse } from '../../sdk/http/node-http.ts'
import { requestWithRetry } from '../../sdk/http/retry.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { DOCKER_REGISTRY, findAccount, hostOf, TOKEN_USER } from './accounts.ts'

const JSON_LIMITS = { timeoutMs: 10_000, maxBytes: 4 * 1024 ** 2 }
const LAYER_LIMITS = { timeoutMs: 600_000, maxBytes: 64 * 1024 ** 3 }
const MAX_REDIRECTS = 10
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308]
const HEADERS = {
  'user-agent': 'eigenx-tee',
  accept: [
    'application/vnd.oci.image.index.v1+json',
    'application/vnd.docker.distribution.manifest.list.v2+json',
    'application/vnd.oci.image.manifest.v1+json',
    'application/vnd.docker.distribution.manifest.v2+json',
    '*/*',
  ].join(', '),
}
const CAUSES: Readonly<Record<number, string>> = {
  401: 'the login is missing or wrong',
  403: 'access is denied, or the login has expired (with ECR after 12 hours)',
  404: 'it has no such image',
  429: 'its rate limit is reached',
}
/** A registry's ways to say that an image is private, or absent. */
const DENIALS: readonly number[] = [401, 403, 404]
/** OpenSSL's codes for a certificate chain that ends at no trusted root. */
const UNKNOWN_CA = /^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED/
const CA_HINT = 'If your company has its own CA, set NODE_EXTRA_CA_CERTS to the CA’s PEM file.'
const LOGIN_HINT =
  'Check the reference and `docker login`, or give the configuration with --image-config.'
const token = z
  .string()
  .regex(/^[!-~]*$/)
  .nullish()
const Tokens = z.looseObject({ token, access_token: token })

export type Registry = {
  /** Of the image, for messages. */
  name: string
  json(path: string): Promise<{ digest: string; value: unknown }>
  /** Writes a blob to a file and verifies it. */
  save(digest: string, file: string): Promise<void>
  refusal(reason: string, cause?: EigenxError): Error
  hasResponded(): boolean
  hasUsedLogin(): boolean
  hasDenied(): boolean
}

type Endpoint = Pick<Registry, 'refusal'> & {
  host: string
  repository: string
  /** How the message of a network error names the registry. */
  peer: string
  isAnonymous: boolean
  observed: Observed
}
/** What has happened in the requests so far. Each request updates it. */
type Observed = {
  hasResponded: boolean
  hasUsedLogin: boolean
  hasDenied: boolean
  /** Why configured logins could not be used. */
  loginFaults: Set<string>
}
type Transfer = Pick<HttpRequest, 'timeoutMs' | 'maxBytes' | 'consume'>
/** Gets the body of a resource of the repository. */
type Get = (resource: string, transfer: Transfer) => Promise<Uint8Array>

export function openRegistry(
  { domain, path }: ImageReference,
  { isAnonymous = false } = {},
): Registry {
  const host = hostOf(domain ?? DOCKER_REGISTRY)
  // Docker Hub keeps official images under library/: `nginx` is `library/nginx`.
  const repository = host === DOCKER_REGISTRY && !path.includes('/') ? `library/${path}` : path
  const name = [domain, path].filter(Boolean).join('/')

  const refusal: Registry['refusal'] = (reason, cause) =>
    configInvalid(name, `cannot read the image ${name} from its registry: ${reason}`, {
      hint: cause?.hint === CA_HINT ? CA_HINT : LOGIN_HINT,
      cause,
    })
  const observed: Observed = {
    hasResponded: false,
    hasUsedLogin: false,
    hasDenied: false,
    loginFaults: new Set(),
  }
  const peer = `the registry ${host}`
  const endpoint = { host, repository, peer, refusal, isAnonymous, observed }
  const get = createAuthorizedGet(endpoint)

  return {
    name,
    refusal,
    hasResponded: () => observed.hasResponded,
    hasUsedLogin: () => observed.hasUsedLogin,
    hasDenied: () => observed.hasDenied,
    json: (resource) => readJson(endpoint, get, resource),
    save: (digest, file) => saveBlob(endpoint, get, digest, file),
  }
}

/** Logs in when the registry asks for it, and keeps the authorization for later requests. */
function createAuthorizedGet(endpoint: Endpoint): Get {
  const { host, repository, refusal } = endpoint
  // As with Docker, a registry on this machine needs no TLS.
  const scheme = /^(?:localhost|127\.[0-9.]+)(?::|$)/.test(host) ? 'http' : 'https'
  let authorization: string | undefined

  return async (resource, transfer) => {
    const url = `${scheme}://${host}/v2/${repository}/${resource}`
    if (!URL.canParse(url)) throw refusal('its address is invalid')
    let response = await getFollowingRedirects(endpoint, new URL(url), authorization, transfer)
    endpoint.observed.hasResponded = true

    // A token can expire between layers. Only a challenge from the registry's origin gets the
    // login.
    if (response.status === 401 && response.origin === new URL(url).origin) {
      const challenge = String(response.headers?.['www-authenticate'] ?? '')
      authorization = await authorize(endpoint, challenge)
      response = await getFollowingRedirects(endpoint, new URL(url), authorization, transfer)
    }
    return bodyOrThrow(endpoint, response)
  }
}

async function readJson(
  { refusal }: Endpoint,
  get: Get,
  resource: string,
): Promise<{ digest: string; value: unknown }> {
  const bytes = await get(resource, JSON_LIMITS)
  const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`

  // The digest in a request for referrers names their subject, not the response.
  const isRequestedByDigest = /^(?!referrers\/).*sha256:/.test(resource)
  if (isRequestedByDigest && !resource.endsWith(digest))
    throw refusal('what it sends has another digest')
  return { digest, value: tryJson(bytes) }
}

async function saveBlob(
  { refusal }: Endpoint,
  get: Get,
  digest: string,
  file: string,
): Promise<void> {
  await get(`blobs/${digest}`, { ...LAYER_LIMITS, consume: (body) => writeFile(file, body) })

  const hash = createHash('sha256')
  for await (const chunk of createReadStream(file)) hash.update(chunk)
  if (`sha256:${hash.digest('hex')}` !== digest) throw refusal('a layer has another digest')
}

async function send(request: HttpRequest): Promise<HttpResponse> {
  try {
    return await requestWithRetry(request)
  } catch (error) {
    if (!isEigenxError(error, 'AGENT_UNREACHABLE')) throw error
    const { code, shortMessage, details, cause } = error
    const lacksCa = UNKNOWN_CA.test(errorCode(cause) ?? '')
    throw lacksCa ? new EigenxError(code, shortMessage, details, { hint: CA_HINT, cause }) : error
  }
}

/** Credentials stay with the first origin: layers are often redirected to presigned storage URLs. */
async function getFollowingRedirects(
  { peer, refusal }: Endpoint,
  first: URL,
  authorization: string | undefined,
  transfer: Transfer,
): Promise<HttpResponse & { origin: string }> {
  let url = first
  for (let hop = 0; hop <= MAX_REDIRECTS; hop++) {
    const headers = {
      ...HEADERS,
      ...(authorization && url.origin === first.origin && { authorization }),
    }
    const response = await send({
      method: 'GET',
      url: url.href,
      headers,
      peer,
      ...transfer,
    })
    const location = response.headers?.location?.toString()
    if (!REDIRECTS.includes(response.status) || !location)
      return { ...response, origin: url.origin }
    const next = URL.canParse(location, url.href) ? new URL(location, url) : undefined
    if (next === undefined || !/^https?:$/.test(next.protocol))
      throw refusal('a redirect is invalid')
    if (!isSecureUrl(next.href)) throw refusal('it redirects to a server without TLS')
    url = next
  }
  throw refusal(`it redirects more than ${MAX_REDIRECTS} times`)
}

function bodyOrThrow({ refusal, observed }: Endpoint, { status, body }: HttpResponse): Uint8Array {
  if (status === 200) return body
  const cause = `${CAUSES[status] ?? 'the request failed'} (HTTP ${status})`
  observed.hasDenied = DENIALS.includes(status)
  throw refusal([cause, ...(observed.hasDenied ? observed.loginFaults : [])].join('; '))
}

/** The HTTP status with which a registry, its token server or its storage refused a request. */
export function statusOf(error: unknown): number | undefined {
  if (!isEigenxError(error, 'CONFIG_INVALID')) return undefined
  const status = /\(HTTP (\d{3})\)/.exec(error.shortMessage)?.[1]
  return status === undefined ? undefined : Number(status)
}

export const isDenial = (error: unknown): boolean => DENIALS.includes(statusOf(error) ?? 0)

/** No response arrived, or only a part of one. */
export const isNetworkFailure = (error: unknown): error is EigenxError =>
  isEigenxError(error, 'AGENT_UNREACHABLE') || isEigenxError(error, 'TIMEOUT')

/** Such a failure says nothing about the image, and a later request may succeed. */
export function isOutage(error: unknown): boolean {
  const status = statusOf(error) ?? 0
  const isBusy = status === 408 || status === 429 || status >= 500
  return isBusy || isNetworkFailure(error) || isNetworkFailure(Object(error).cause)
}

/** @throws The error itself, unless it is a registry's refusal or a network failure. */
export function faultOf(error: unknown): string {
  if (!isEigenxError(error)) throw error
  const { shortMessage, hint } = error
  const text = hint === CA_HINT ? `${shortMessage}. ${hint}` : shortMessage
  return text.replace(/\.$/, '')
}

/** @param challenge - `Bearer realm="…",service="…",scope="…"`, or `Basic …`. */
async function authorize(endpoint: Endpoint, challenge: string): Promise<string | undefined> {
  const account = endpoint.isAnonymous
    ? undefined
    : await findAccount(endpoint, (cause) => endpoint.observed.loginFaults.add(cause))
  endpoint.observed.hasUsedLogin ||= account !== undefined
  const basic =
    account && `Basic ${Buffer.from(`${account.user}:${account.secret}`).toString('base64')}`

  const bearer = /(?:^|,)\s*bearer (.*)/i.exec(challenge)?.[1]
  if (bearer === undefined) return basic
  const field = (name: string): string | undefined =>
    new RegExp(`\\b${name}=(?:"([^"]*)"|([^\\s,]+))`, 'i').exec(bearer)?.slice(1).join('')
  // The registry names the server that gets the password.
  const realm = field('realm') ?? ''
  if (!URL.canParse(realm) || !isSecureUrl(realm))
    throw endpoint.refusal('it wants the password sent to a server without TLS')

  const wanted = {
    service: field('service') ?? '',
    scope: field('scope') ?? `repository:${endpoint.repository}:pull`,
  }
  const url = new URL(realm)
  for (const [key, value] of Object.entries(wanted)) url.searchParams.set(key, value)
  const grant = { grant_type: 'refresh_token', client_id: 'eigenx-tee', ...wanted }
  // An identity token is exchanged with an OAuth 2 POST. A password, or no login, uses GET.
  const response = await (account?.user === TOKEN_USER
    ? send({
        ...JSON_LIMITS,
        method: 'POST',
        url: realm,
        peer: endpoint.peer,
        headers: { ...HEADERS, 'content-type': 'application/x-www-form-urlencoded' },
        body: String(new URLSearchParams({ ...grant, refresh_token: account.secret })),
      })
    : getFollowingRedirects(endpoint, url, basic, JSON_LIMITS))
  const { data } = Tokens.safeParse(tryJson(bodyOrThrow(endpoint, response)))
  if (data === undefined) throw endpoint.refusal('its token server returned no token')
  return `Bearer ${data.token || data.access_token || ''}`
}
