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

export function createKmsApp(deps: KmsAppDeps): KmsApp {
  const { operator, log, now, config, tenants = [] } = deps
  const decision = {
    quota: createConcurrencyQuota(config.limits.secrets.concurrent),
    charge: (caller: string, requests: number): void => secrets.admission.charge(caller, requests),
    ...deps.decision,
  }
  const { metrics, createSecretsHandler = secretsHandler } = deps
  const { run } = deps.foreground ?? { run: (work) => work() }
  const withPriority =
    <C>(handle: RouteHandler<C>): RouteHandler<C> =>
    (c, admitted) =>
      run(() => handle(c, admitted))
  const onForwarded = createForwardedWarning(log)
  const proxies = createProxies(config.listen.trustedProxies)
  const guardOf = (route: RouteClass, limit: AdmissionLimit) =>
    createGuard(
      {
        limits: config.limits,
        proxies,
        log,
        now,
        onRefused: (code) => metrics?.refusedEarly(route, code),
        onForwarded,
      },
      limit,
    )
  const read = guardOf('read', config.limits.read)
  const peer = guardOf('peer', config.limits.peer)
  const secrets = guardOf('secrets', withBestEffort(config.limits.secrets))
  // A pod reads the view before it requests its key, so the view allows the same burst.
  const burst = Math.max(config.limits.read.burst, config.limits.secrets.burst)
  const view = guardOf('read', {
    ...config.limits.read,
    burst,
    queuedBurst: config.limits.read.burst,
  })
  const appSign = guardOf('app_sign', config.limits.appSign)
  const delegate = guardOf('delegate', config.limits.delegate)
  const { keys, settings } = decision
  const { peers, evidence } = deps
  const v2 = {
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
  const allKeys = [v2, ...tenants]

  const GO_GET = { method: 'GET', maxBody: 0, style: 'go' } as const
  const OWN_GET = { method: 'GET', maxBody: 0, style: 'own' } as const
  const ownPost = (maxBody: number) => ({ method: 'POST', maxBody, style: 'own' }) as const
  // Clients append `/secrets` to a registered URL that may end with a slash.
  const app = new Hono<Env>({ getPath: (request) => getPath(request).replace(/^\/+/, '/') })
  app.use(requestId)
  // Public data: web pages of any origin may encrypt to the key and verify it.
  for (const path of ['/pubkey', '/v2/info', '/v2/output', POLICY_PATH])
    app.use(path, cors({ allowMethods: ['GET'] }))
  app.all('/pubkey', guardRoute(read, GO_GET, pubkeyHandler({ operator, keys })))
  app.all(
    '/app/sign',
    guardRoute(
      appSign,
      { method: 'POST', maxBody: MAX_APP_SIGN_BODY, style: 'go' },
      withPriority(
        appSignHandler({
          operator,
          keys,
          audit: deps.audit,
          now,
          metrics,
          enabled: config.routes.appSign,
          allowedApps: settings.allowedApps,
        }),
      ),
    ),
  )
  // Not rate limited: an overloaded operator must still pass its liveness probe.
  app.all('/health/live', (c) =>
    send(
      c,
      ['GET', 'HEAD'].includes(c.req.raw.method) ? plain(c, 200, 'live') : refuseMethod(c, 'GET'),
    ),
  )
  const health = healthHandler({ status: deps.status, listen: config.listen, proxies })
  // `/health` is the deprecated name.
  for (const path of ['/health/ready', '/health']) app.all(path, guardRoute(read, OWN_GET, health))
  app.all(
    '/openapi.json',
    guardRoute(read, OWN_GET, async (c) => json(c, (await import('./api.ts')).OPENAPI_TEXT)),
  )
  app.all('/v2/info', guardRoute(read, OWN_GET, infoHandler(v2)))
  if (deps.policy !== undefined)
    app.all(POLICY_PATH, guardRoute(read, OWN_GET, policyHandler(operator, deps.policy)))
  app.all(
    VIEW_PATH,
    guardRoute(view, OWN_GET, viewHandler({ keys, operatorSet: deps.operatorSet })),
  )
  app.all('/v2/output', guardRoute(read, OWN_GET, routeByKey(allKeys, outputHandler)))
  app.all(`${PEER_PATHS.blob}/:hash`, guardRoute(read, OWN_GET, routeByKey(allKeys, blobHandler)))
  app.all(PEER_PATHS.checkpoint, guardRoute(read, OWN_GET, routeByKey(allKeys, checkpointHandler)))
  app.all(
    PEER_PATHS.encryptionKey,
    guardRoute(peer, OWN_GET, routeByKey(allKeys, encryptionKeyHandler)),
  )
  app.all(
    `${PEER_PATHS.evidence}/:operator`,
    guardRoute(peer, OWN_GET, routeByKey(allKeys, evidenceHandler)),
  )
  app.all(
    PEER_PATHS.messages,
    guardRoute(
      peer,
      ownPost(MAX_MESSAGE_BYTES),
      routeByKey(allKeys, (key) => messageHandler(key, config.limits.callers, now)),
    ),
  )
  // A separate limit: a peer that copies many releases must still get dealings and checkpoints.
  const copies = guardOf('read', config.limits.read)
  app.all(RELEASES_PATH, guardRoute(copies, OWN_GET, releaseListHandler(deps.releases)))
  app.all(
    `${RELEASES_PATH}/:app/:block`,
    guardRoute(copies, OWN_GET, releaseHandler(deps.releases)),
  )
  const audited = {
    operator,
    domain: settings.domain,
    audit: deps.audit,
    chain: decision.chain,
    now,
  }
  app.all('/v2/audit-heads/:operator', guardRoute(read, OWN_GET, auditHeadsHandler(audited)))
  // A low limit, since even an unauthenticated request causes RPC calls.
  const owners = guardOf('read', { perSecond: 1, burst: 20, concurrent: 8 })
  app.all('/v2/grants', guardRoute(owners, ownPost(MAX_GRANTS_BODY), grantsHandler(audited)))
  const delegations = createDelegations({ operator, tenants, decision, now })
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
  app.all(
    '/secrets',
    guardRoute(
      secrets,
      { method: 'POST', maxBody: MAX_SECRETS_BODY, style: 'go', backpressure: true },
      withProbes(operator, withPriority(createSecretsHandler(secretsDeps)), settings.allowedApps),
    ),
  )
  app.all(
    DELEGATE_PATH,
    guardRoute(
      delegate,
      { ...ownPost(MAX_DELEGATE_BODY), backpressure: true },
      withProbes(
        operator,
        withPriority(delegateHandler({ ...audited, ...config.limits, delegations, metrics })),
      ),
    ),
  )
  app.all(
    SESSION_PATH,
    guardRoute(
      secrets,
      { ...ownPost(MAX_SECRETS_BODY), backpressure: true },
      withPriority(sessionHandler({ delegations })),
    ),
  )
  app.notFound((c) => send(c, plain(c, 404, '404 page not found')))
  app.onError((thrown, c) => {
    log.error({ path: c.req.path, ...errorFields(thrown) }, 'unexpected error')
    return send(c, refuse(c, asEigenxError(thrown)))
  })
  return app
}
