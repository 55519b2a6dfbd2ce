/** An operator's routes, as one Hono app. `server.ts` puts it on a socket. @module */
import { Hono } from 'hono'
import { cors } from 'hono/cors'
import { getPath } from 'hono/utils/url'
import { RELEASES_PATH } from '../../sdk/chain/release-copies.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { DELEGATE_PATH, SESSION_PATH } from '../../sdk/wire/delegation.ts'
import { VIEW_PATH } from '../../sdk/wire/view.ts'
import type { AuditLog } from '../audit/audit-log.ts'
import { createDelegations, type DelegationTenant } from '../authorize/delegation.ts'
import type { DecisionDeps } from '../authorize/types.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { POLICY_PATH, type PublishedPolicy } from '../config/published-policy.ts'
import type { Foreground } from '../epoch/foreground.ts'
import type { KeyService } from '../epoch/key-versions.ts'
import { MAX_MESSAGE_BYTES, type PeerHandler } from '../epoch/ports.ts'
import { asEigenxError } from '../errors.ts'
import { PEER_PATHS } from '../peer/transport.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import type { Metrics, RouteClass } from '../telemetry/metrics.ts'
import type { StatusReport } from '../telemetry/report.ts'
import { type AdmissionLimit, withBestEffort } from './admission.ts'
import { appSignHandler, MAX_APP_SIGN_BODY } from './app-sign.ts'
import { auditHeadsHandler, grantsHandler, MAX_GRANTS_BODY } from './audit.ts'
import { delegateHandler, MAX_DELEGATE_BODY, sessionHandler } from './delegate.ts'
import { createConcurrencyQuota } from './gate.ts'
import {
  createForwardedWarning,
  createGuard,
  type Guard,
  guardRoute,
  type RouteHandler,
  refuseMethod,
  requestId,
} from './guard.ts'
import { healthHandler } from './health.ts'
import { createProxies } from './limits.ts'
import { withProbes } from './probe.ts'
import { pubkeyHandler } from './pubkey.ts'
import { releaseHandler, releaseListHandler, type StoredReleases } from './releases.ts'
import { type Env, json, plain, type RequestContext, refuse, send } from './responses.ts'
import { MAX_SECRETS_BODY, type SecretsDeps, secretsHandler } from './secrets.ts'
import {
  blobHandler,
  checkpointHandler,
  encryptionKeyHandler,
  evidenceHandler,
  infoHandler,
  type KeyRoutes,
  messageHandler,
  outputHandler,
  policyHandler,
  routeByKey,
  type V2Deps,
} from './v2.ts'
import { type ViewDeps, viewHandler } from './view.ts'

export type KmsAppDeps = {
  operator: Address
  config: Pick<KmsConfig, 'listen' | 'limits' | 'routes'>
  decision: DecisionDeps & { keys: KeyService }
  log: Log
  audit: AuditLog
  /** Unix milliseconds. */
  now: () => number
  status: (isBrief?: boolean) => StatusReport
  policy?: PublishedPolicy
  /** Absent until the epoch driver has started. */
  peers: () => PeerHandler | undefined
  operatorSet?: ViewDeps['operatorSet']
  evidence?: V2Deps['evidence']
  releases?: StoredReleases
  /** The delegation tenants of whose keys this operator holds shares. */
  tenants?: readonly (DelegationTenant & KeyRoutes)[]
  metrics?: Metrics | undefined
  /** Makes the epoch protocol yield the CPU to key requests. */
  foreground?: Pick<Foreground, 'run'>
  /** Replaces the handler of `/secrets`, to spread it over worker threads. */
  createSecretsHandler?: (deps: SecretsDeps) => RouteHandler<RequestContext>
}

export type KmsApp = Hono<Env>

type Guards = ReturnType<typeof createGuards>

// `style` is the format of refusals: eigenx-kms-go's plain text, or our own problem JSON.
const GO_GET = { method: 'GET', maxBody: 0, style: 'go' } as const
const OWN_GET = { method: 'GET', maxBody: 0, style: 'own' } as const
const ownPost = (maxBody: number) => ({ method: 'POST', maxBody, style: 'own' }) as const

export function createKmsApp(deps: KmsAppDeps): KmsApp {
  const guards = createGuards(deps)
  // Authorization applies two limits itself: slots per app and machine, and extra rate-limit charges.
  const decision: DecisionDeps = {
    quota: createConcurrencyQuota(deps.config.limits.secrets.concurrent),
    charge: (caller, requests) => guards.secrets.admission.charge(caller, requests),
    ...deps.decision,
  }
  const masterKey = masterKeyDepsOf(deps)
  const allKeys = [masterKey, ...(deps.tenants ?? [])]

  // Clients append `/secrets` to a registered URL that may end with a slash: accept `//secrets`.
  const app = new Hono<Env>({ getPath: (request) => getPath(request).replace(/^\/+/, '/') })
  app.use(requestId)
  // Public data: web pages of any origin may encrypt to the key and verify it.
  for (const path of ['/pubkey', '/v2/info', '/v2/output', POLICY_PATH])
    app.use(path, cors({ allowMethods: ['GET'] }))

  // Routes are added with `app.all`, because each refuses a wrong method itself.
  addPubkeyAndSignRoutes(app, guards, deps)
  addHealthRoutes(app, guards, deps)
  addDiscoveryRoutes(app, guards, deps, masterKey)
  addEpochRoutes(app, guards, deps, allKeys)
  addReleaseRoutes(app, guards, deps)
  addAuditRoutes(app, guards, deps)
  addSecretsRoute(app, guards, deps, decision)
  addDelegationRoutes(app, guards, deps, decision)

  app.notFound((c) => send(c, plain(c, 404, '404 page not found')))
  app.onError((thrown, c) => {
    deps.log.error({ path: c.req.path, ...errorFields(thrown) }, 'unexpected error')
    return send(c, refuse(c, asEigenxError(thrown)))
  })
  return app
}

/** Routes that share a guard share its rate limit and its slots. */
function createGuards({ config, log, now, metrics }: KmsAppDeps) {
  const { limits } = config
  const onForwarded = createForwardedWarning(log)
  const proxies = createProxies(config.listen.trustedProxies)
  const guardOf = (route: RouteClass, limit: AdmissionLimit) =>
    createGuard(
      {
        limits,
        proxies,
        log,
        now,
        onRefused: (code) => metrics?.refusedEarly(route, code),
        onForwarded,
      },
      limit,
    )

  // A pod reads the view before it requests its key, so the view allows the same burst.
  const viewBurst = Math.max(limits.read.burst, limits.secrets.burst)
  return {
    read: guardOf('read', limits.read),
    peer: guardOf('peer', limits.peer),
    secrets: guardOf('secrets', withBestEffort(limits.secrets)),
    view: guardOf('read', { ...limits.read, burst: viewBurst, queuedBurst: limits.read.burst }),
    appSign: guardOf('app_sign', limits.appSign),
    delegate: guardOf('delegate', limits.delegate),
    // A separate limit: a peer that copies many releases must still get dealings and checkpoints.
    copies: guardOf('read', limits.read),
    // A low limit, since even an unauthenticated request causes RPC calls.
    owners: guardOf('read', { perSecond: 1, burst: 20, concurrent: 8 }),
  }
}

function masterKeyDepsOf({ operator, config, decision, peers, evidence }: KmsAppDeps): V2Deps {
  const { keys, settings } = decision
  return {
    operator,
    keys,
    peers,
    evidence,
    domain: settings.domain,
    methods: settings.methods,
    reportDataVersions: settings.acceptReportDataV1 ? [1, 2] : [2],
    servesAppSign: config.routes.appSign,
    publicUrl: config.listen.publicUrl,
  }
}

/** The epoch protocol yields the CPU while this handler runs. */
function withPriority<C>({ foreground }: KmsAppDeps, handle: RouteHandler<C>): RouteHandler<C> {
  if (foreground === undefined) return handle
  return (c, admitted) => foreground.run(() => handle(c, admitted))
}

function addPubkeyAndSignRoutes(app: KmsApp, { read, appSign }: Guards, deps: KmsAppDeps): void {
  const { operator, config, audit, now, metrics } = deps
  const { keys, settings } = deps.decision
  app.all('/pubkey', guardRoute(read, GO_GET, pubkeyHandler({ operator, keys })))

  const sign = appSignHandler({
    operator,
    keys,
    audit,
    now,
    metrics,
    enabled: config.routes.appSign,
    allowedApps: settings.allowedApps,
  })
  const options = { method: 'POST', maxBody: MAX_APP_SIGN_BODY, style: 'go' } as const
  app.all('/app/sign', guardRoute(appSign, options, withPriority(deps, sign)))
}

function addHealthRoutes(app: KmsApp, { read }: Guards, { status, config }: KmsAppDeps): void {
  // Not rate limited: an overloaded operator must still pass its liveness probe.
  app.all('/health/live', (c) =>
    send(
      c,
      ['GET', 'HEAD'].includes(c.req.raw.method) ? plain(c, 200, 'live') : refuseMethod(c, 'GET'),
    ),
  )

  const health = healthHandler({ status, listen: config.listen, proxies: read.proxies })
  // `/health` is the deprecated name.
  for (const path of ['/health/ready', '/health']) app.all(path, guardRoute(read, OWN_GET, health))
}

function addDiscoveryRoutes(
  app: KmsApp,
  { read, view }: Guards,
  deps: KmsAppDeps,
  masterKey: V2Deps,
): void {
  const { operator, policy, operatorSet } = deps
  const { keys } = deps.decision

  app.all(
    '/openapi.json',
    guardRoute(read, OWN_GET, async (c) => json(c, (await import('./api.ts')).OPENAPI_TEXT)),
  )
  app.all('/v2/info', guardRoute(read, OWN_GET, infoHandler(masterKey)))
  if (policy !== undefined)
    app.all(POLICY_PATH, guardRoute(read, OWN_GET, policyHandler(operator, policy)))
  app.all(VIEW_PATH, guardRoute(view, OWN_GET, viewHandler({ keys, operatorSet })))
}

/** Each of these routes serves the master key and every tenant's key. */
function addEpochRoutes(
  app: KmsApp,
  { read, peer }: Guards,
  { config, now }: KmsAppDeps,
  keys: readonly KeyRoutes[],
): void {
  const addGet = (path: string, guard: Guard, handlerOf: (key: KeyRoutes) => RouteHandler) =>
    app.all(path, guardRoute(guard, OWN_GET, routeByKey(keys, handlerOf)))

  addGet('/v2/output', read, outputHandler)
  addGet(`${PEER_PATHS.blob}/:hash`, read, blobHandler)
  addGet(PEER_PATHS.checkpoint, read, checkpointHandler)
  addGet(PEER_PATHS.encryptionKey, peer, encryptionKeyHandler)
  addGet(`${PEER_PATHS.evidence}/:operator`, peer, evidenceHandler)

  const receive = routeByKey(keys, (key) => messageHandler(key, config.limits.callers, now))
  app.all(PEER_PATHS.messages, guardRoute(peer, ownPost(MAX_MESSAGE_BYTES), receive))
}

function addReleaseRoutes(app: KmsApp, { copies }: Guards, { releases }: KmsAppDeps): void {
  app.all(RELEASES_PATH, guardRoute(copies, OWN_GET, releaseListHandler(releases)))
  app.all(`${RELEASES_PATH}/:app/:block`, guardRoute(copies, OWN_GET, releaseHandler(releases)))
}

function addAuditRoutes(app: KmsApp, { read, owners }: Guards, deps: KmsAppDeps): void {
  const { operator, audit, now } = deps
  const { settings, chain } = deps.decision
  const auditDeps = { operator, domain: settings.domain, audit, chain, now }

  app.all('/v2/audit-heads/:operator', guardRoute(read, OWN_GET, auditHeadsHandler(auditDeps)))
  app.all('/v2/grants', guardRoute(owners, ownPost(MAX_GRANTS_BODY), grantsHandler(auditDeps)))
}

function addSecretsRoute(
  app: KmsApp,
  guards: Guards,
  deps: KmsAppDeps,
  decision: DecisionDeps,
): void {
  const { operator, config, log, now, metrics, createSecretsHandler = secretsHandler } = deps
  const secretsDeps: SecretsDeps = {
    operator,
    decision,
    log,
    now,
    clock: () => performance.now(),
    requestTimeoutMs: config.limits.requestTimeoutMs,
    record: (decided, steps, details) => {
      metrics?.secretsDecided(decided, steps)
      return deps.audit.append(decided, details)
    },
    onRefused: (code) => metrics?.refusedEarly('secrets', code),
  }

  const decide = withPriority(deps, createSecretsHandler(secretsDeps))
  app.all(
    '/secrets',
    guardRoute(
      guards.secrets,
      { method: 'POST', maxBody: MAX_SECRETS_BODY, style: 'go', backpressure: true },
      withProbes(operator, decide, decision.settings.allowedApps),
    ),
  )
}

function addDelegationRoutes(
  app: KmsApp,
  guards: Guards,
  deps: KmsAppDeps,
  decision: DecisionDeps,
): void {
  const { operator, audit, now, metrics, tenants = [] } = deps
  const { callers } = deps.config.limits
  const delegations = createDelegations({ operator, tenants, decision, now })

  const delegate = withPriority(
    deps,
    delegateHandler({ callers, delegations, audit, metrics, now }),
  )
  const delegatePost = { ...ownPost(MAX_DELEGATE_BODY), backpressure: true } as const
  app.all(DELEGATE_PATH, guardRoute(guards.delegate, delegatePost, withProbes(operator, delegate)))

  // Opening a session verifies evidence, so it shares the limits of `/secrets`.
  const openSession = withPriority(deps, sessionHandler({ delegations }))
  const sessionPost = { ...ownPost(MAX_SECRETS_BODY), backpressure: true } as const
  app.all(SESSION_PATH, guardRoute(guards.secrets, sessionPost, openSession))
}
