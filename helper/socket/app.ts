/**
 * The helper's API for the app: JSON over HTTP, on a Unix socket in the pod or on a loopback port.
 *
 *   curl --unix-socket /run/eigenx/eigenx.sock -H 'eigenx-request: true' -d '{"count":2}'
 *   http://pod/GetAddresses
 *
 * Any process that can connect gets the app's keys; the socket's file mode is the access control.
 * An SSRF bug in the app can connect too, since some HTTP clients accept a socket path in a URL. So
 * keys require a POST with a custom header, which a URL alone cannot produce. A web page could send
 * both through DNS rebinding, so on the loopback port `Host` must name loopback. `deprecated.ts`
 * has the exception for older clients of the Unix socket. An app whose users choose headers, such as
 * for a webhook, needs more: with `helper_access`, the port serves only `/health`.
 * @module
 */
import { randomUUID } from 'node:crypto'
import { bytesToHex, parseHex, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import { HELPER_SOCKET, REQUEST_HEADER } from '../../sdk/client/endpoint.ts'
import type { DoctorReport, InfoAnswer, VersionAnswer } from '../../sdk/client/types.ts'
import { EigenxError, inputTooLarge, isEigenxError, requestInvalid } from '../../sdk/errors.ts'
import { isLoopbackHost } from '../../sdk/loopback.ts'
import { memoize } from '../../sdk/memoize.ts'
import type { CdhRefusal } from '../broker/app.ts'
import { type App, type AppRequest, type AppResponse, json } from '../http.ts'
import type { IdentityCache } from '../identity/cache.ts'
import { generationsOf, withGeneration } from '../identity/generations.ts'
import type { AppIdentity } from '../identity/identity.ts'
import type { Attester } from '../keys/attest.ts'
import { createKeyring, type Keyring, originOf } from '../keys/keyring.ts'
import type { RsaKeys } from '../keys/rsa-keys.ts'
import { type Endpoint, type EndpointRequest, requests } from '../schemas.ts'
import type { VolumeStatus } from '../volume/status.ts'
import { rewriteDeprecated } from './deprecated.ts'
import { STATUSES } from './statuses.ts'

export type HelperAppDeps = {
  identity: IdentityCache
  rsa: Pick<RsaKeys, 'make'>
  attest: Attester
  /** See `requestSession` of `identity/obtain.ts`. */
  requestSession: (publicPem: Uint8Array) => Promise<string>
  doctor: () => Promise<DoctorReport>
  /** Serve the deprecated request forms on the Unix socket. @default true */
  allowSocketGet?: boolean | undefined
  /** The package version. */
  version: string
  /** Where the API listens. Only a pod with `helper_access` has `pod-socket` and `health-port`. */
  carrier: 'socket' | 'loopback' | 'pod-socket' | 'health-port'
  /** The CDH's most recently refused requests, for `/health`. */
  hubRefusals: readonly CdhRefusal[]
  /** For `/health`, if the pod has a volume. */
  volumeStatus?: (() => VolumeStatus) | undefined
  /** One line for each failed request: code and path, no content. */
  log: (event: string, fields: Readonly<Record<string, string | number>>) => void
}

/** A client that needs a newer API fails with VERSION_UNSUPPORTED. */
const API_VERSION = 1
const HELPER_NAME = 'eigenx-tee helper'

const MAX_BODY_BYTES = 16 * 1024
const HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }

type AppKeys = { identity: AppIdentity; keyring: Keyring }

/** By path. */
type Endpoints = Map<string, (request: AppRequest) => Promise<object>>

export function createHelperApp(deps: HelperAppDeps): App {
  const endpoints = createEndpoints(deps)
  return {
    maxBodyBytes: MAX_BODY_BYTES,
    handle: async (request) => {
      const response = await dispatch(deps, endpoints, request).catch((error: unknown) =>
        problemResponse(deps, request, error),
      )
      return { ...response, headers: { ...response.headers, ...HEADERS } }
    },
  }
}

async function dispatch(
  deps: HelperAppDeps,
  endpoints: Endpoints,
  received: AppRequest,
): Promise<AppResponse> {
  if (deps.carrier === 'health-port') requireHealthRequest(received)
  if (deps.carrier === 'loopback' || deps.carrier === 'health-port') refuseForeignHost(received)
  if (received.body === undefined) {
    const message = `the request is larger than ${MAX_BODY_BYTES} bytes`
    throw inputTooLarge('request', 'body', MAX_BODY_BYTES, message)
  }
  const request = servesDeprecated(deps, received) ? rewriteDeprecated(received) : received
  const { method, path } = request
  if (method === 'GET' && path === '/health') return serveHealth(deps)
  if (method === 'GET' && path === '/openapi.json')
    // Loaded on demand, because the response schemas take memory and only describe.
    return json((await import('./api.ts')).describeHelperApi(deps.version))
  const endpoint = endpoints.get(path)
  if (endpoint === undefined) {
    const hint = '/openapi.json lists the endpoints.'
    const error = requestInvalid(path.slice(0, 128), 'no such endpoint', { hint })
    return problemResponse(deps, request, error, 404)
  }
  if (method !== 'POST')
    return problemResponse(deps, request, requestInvalid(path, 'an endpoint takes POST'), 405)
  requireRequestHeader(request)
  return json(await endpoint(request))
}

/** The SDK of the first release sends a POST without the header, also in a container of `helper_access`. */
const servesDeprecated = (
  { carrier, allowSocketGet }: HelperAppDeps,
  { method }: AppRequest,
): boolean =>
  allowSocketGet !== false &&
  (carrier === 'socket' || (carrier === 'pod-socket' && method === 'POST'))

function serveHealth({ identity, hubRefusals, volumeStatus }: HelperAppDeps): AppResponse {
  const state = identity.state()
  const health = { ...state, hubRefusals, volume: volumeStatus?.() }
  return json(health, state.status === 'ready' ? 200 : 503)
}

function createEndpoints(deps: HelperAppDeps): Endpoints {
  const endpoints: Endpoints = new Map()
  const version: VersionAnswer = { name: HELPER_NAME, version: deps.version, api: API_VERSION }

  addKeyRoutes(endpoints, deps)

  addRoute(endpoints, 'RequestSession', async ({ publicKey }) => ({
    request: await deps.requestSession(utf8ToBytes(publicKey)),
  }))
  addRoute(endpoints, 'Doctor', deps.doctor)
  addRoute(endpoints, 'Refresh', async () =>
    describeIdentity(await deps.identity.refresh(), deps.version),
  )
  addRoute(endpoints, 'Version', async () => version)
  return endpoints
}

function addRoute<E extends Endpoint>(
  endpoints: Endpoints,
  name: E,
  handle: (request: EndpointRequest<E>, http: AppRequest) => Promise<object>,
): void {
  endpoints.set(`/${name}`, (http) => handle(parseRequest(name, parseBody(http)), http))
}

/** Adds the routes that wait for the app key. */
function addKeyRoutes(endpoints: Endpoints, deps: HelperAppDeps): void {
  const waitForKeys = createWaitForKeys(deps)
  const addKeyRoute = <E extends Endpoint>(
    name: E,
    handle: (keys: AppKeys, request: EndpointRequest<E>) => object | Promise<object>,
    usesWallet: (request: EndpointRequest<E>) => boolean = () => false,
  ): void =>
    addRoute(endpoints, name, async (request, http) => {
      const keys = await waitForKeys(preferredWaitMs(http), request)
      const body = await handle(keys, request)
      return usesWallet(request) ? { ...body, walletId: keys.keyring.walletId() } : body
    })

  // The last argument says which requests use the app's mnemonic. Their responses carry `walletId`,
  // by which a client notices that a restarted helper has another wallet.
  const always = (): boolean => true
  addKeyRoute(
    'GetMnemonic',
    ({ keyring }, request) => keyring.mnemonic(request),
    ({ scope }) => scope === 'app',
  )
  addKeyRoute('GetAddresses', ({ keyring }, request) => keyring.addresses(request), always)
  addKeyRoute(
    'ProveKey',
    ({ keyring }, request) => keyring.proof(request),
    ({ algorithm }) => ['evm', 'solana', 'tls'].includes(algorithm),
  )
  addKeyRoute('GetTlsKey', ({ keyring }, request) => keyring.tlsKey(request), always)
  addKeyRoute(
    'GetStorageKey',
    ({ keyring }, request) => keyring.storageKey(request),
    ({ name }) => name === undefined,
  )

  // These responses carry no `walletId`.
  addKeyRoute('GetKey', ({ keyring }, request) => keyring.key(request))
  // The request's schema has checked that `data` is hex.
  addKeyRoute('Attest', ({ identity }, { data }) =>
    deps.attest(identity, parseHex(data) ?? new Uint8Array()),
  )
  addKeyRoute('GetSecret', ({ keyring }, request) => keyring.secret(request))
  addKeyRoute('Info', ({ identity }) => describeIdentity(identity, deps.version))
}

/** From `Prefer: wait=SECONDS` (RFC 7240). */
function preferredWaitMs({ header }: AppRequest): number | undefined {
  const seconds = /\bwait=(\d{1,6})\b/.exec(header('prefer') ?? '')?.[1]
  return seconds === undefined ? undefined : 1000 * Number(seconds)
}

/** An empty body selects the defaults; anything else must be one JSON object. */
function parseBody({ body }: AppRequest): unknown {
  const value = body ? tryJson(body) : {}
  if (value === undefined) throw invalidRequest('', 'the body is not JSON')
  return value
}

function parseRequest<E extends Endpoint>(name: E, value: unknown): EndpointRequest<E>
function parseRequest(name: Endpoint, value: unknown): unknown {
  const parsed = requests[name].safeParse(value)
  if (parsed.success) return parsed.data
  const issue = parsed.error.issues[0]
  const path = issue?.path.map(String).join('.').slice(0, 64) ?? ''
  throw invalidRequest(path, issue?.message.slice(0, 200) ?? 'does not fit the contract')
}

/**
 * The returned function waits for the identity, and returns the keys of the requested generation.
 * It caches one keyring per identity and generation, so a refreshed identity gets new ones.
 */
function createWaitForKeys({
  identity: identityCache,
  rsa,
}: HelperAppDeps): (
  waitMs: number | undefined,
  request: object & { generation?: number | undefined },
) => Promise<AppKeys> {
  const keyringsOf = memoize((_: AppIdentity) => new Map<number, AppKeys>())
  return async (waitMs, request) => {
    const active = await identityCache.get(waitMs)
    const generation = request.generation ?? active.generation ?? 0
    const identity = withGeneration(active, generation)

    const keyrings = keyringsOf(active)
    const keys = keyrings.get(generation) ?? { identity, keyring: createKeyring(identity, rsa) }
    keyrings.set(generation, keys)
    return keys
  }
}

function describeIdentity(identity: AppIdentity, version: string): InfoAnswer {
  return {
    version,
    origin: originOf(identity),
    generations: generationsOf(identity),
    initdataSha384: bytesToHex(identity.initdataSha384),
    environmentSha256: identity.environmentSha256,
    reportDataVersion: identity.reportDataVersion,
    quorum: identity.used,
    refusals: identity.refusals,
    marks: identity.marks,
  }
}

function requireRequestHeader({ header }: AppRequest): void {
  if (header(REQUEST_HEADER) === 'true') return
  throw new EigenxError(
    'METHOD_DISABLED',
    `a request needs the header ${REQUEST_HEADER}: true`,
    { method: 'header' },
    { hint: 'The header protects the keys from SSRF.' },
  )
}

function requireHealthRequest({ method, path }: AppRequest): void {
  if (method === 'GET' && path === '/health') return
  throw new EigenxError(
    'METHOD_DISABLED',
    'the release sets helper_access, so the helper’s port serves only /health',
    { method: 'port' },
    {
      hint: `List this container in helper_access, under [prepare] in eigenx.release.toml. A listed container has the socket ${HELPER_SOCKET}, which the SDK finds by itself.`,
    },
  )
}

function refuseForeignHost({ header }: AppRequest): void {
  const host = header('host')?.replace(/:[0-9]+$/, '')
  if (host !== undefined && isLoopbackHost(host.toLowerCase())) return
  throw new EigenxError(
    'METHOD_DISABLED',
    'the Host header must name localhost or a loopback address',
    { method: 'host' },
  )
}

function problemResponse(
  { log }: HelperAppDeps,
  { path }: AppRequest,
  thrown: unknown,
  status?: 404 | 405,
): AppResponse {
  const requestId = randomUUID()
  const error = isEigenxError(thrown)
    ? thrown
    : new EigenxError('INTERNAL', 'the helper failed on this request', {}, { cause: thrown })
  const httpStatus = status ?? STATUSES[error.code] ?? 500
  log('request-refused', { requestId, path: path.slice(0, 128), code: error.code })
  const problem = {
    type: 'about:blank',
    title: error.shortMessage,
    status: httpStatus,
    ...error.toJSON(),
    requestId,
  }
  return json(problem, httpStatus, {
    'content-type': 'application/problem+json',
    ...(status === 405 && { allow: 'POST' }),
  })
}

function invalidRequest(path: string, problem: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid(path, path === '' ? problem : `${path}: ${problem}`)
}
