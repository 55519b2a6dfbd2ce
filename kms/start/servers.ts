/** The operator's two listeners: the API, and metrics with the console. @module */
import type { AuditLog } from '../audit/audit-log.ts'
import { createChainQueries } from '../authorize/chain.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { publishPolicy } from '../config/published-policy.ts'
import { createKmsApp, type KmsApp } from '../http/app.ts'
import { type Listener, listen } from '../http/server.ts'
import type { ReleaseKeeper } from '../releases/keeper.ts'
import { chainProblemOf } from '../telemetry/report.ts'
import type { Chain } from './chain.ts'
import type { Context } from './context.ts'
import type { Keys } from './keys.ts'
import { listenForMetrics } from './metrics.ts'
import type { Monitor } from './monitor.ts'
import type { TokenService } from './tokens.ts'
import type { Verifier } from './verifier.ts'

export type Parts = {
  chain: Chain
  verifier: Verifier
  keys: Keys
  tokens: TokenService | undefined
  audit: AuditLog
  monitor: Monitor
  releases: ReleaseKeeper
}

export type Servers = {
  /** The caller closes it, before anything that requests use. */
  api: Listener
  metricsUrl: string | undefined
  /** Requests in progress finish under the configuration that they began with. */
  reload: (config: KmsConfig) => void
}

/** @throws EigenxError CONFIG_INVALID when an address cannot be bound */
export async function startServers(context: Context, parts: Parts): Promise<Servers> {
  const { config, metrics, cleanup } = context
  let app = appOf(context, parts, config)
  const metricsListener = await listenForMetrics({
    config,
    metrics,
    report: parts.monitor.report,
    node: parts.keys.apps.node,
    tokens: parts.tokens,
    expiries: parts.monitor.expiries,
    anchors: parts.verifier.anchors,
  })
  cleanup.add(() => metricsListener?.close())
  const newest: Pick<KmsApp, 'fetch'> = { fetch: (...request) => app.fetch(...request) }
  return {
    api: await listen(newest, { ...config.listen, limits: config.limits }),
    metricsUrl: metricsListener?.url,
    reload: (config) => {
      app = appOf(context, parts, config)
    },
  }
}

function appOf(context: Context, parts: Parts, config: KmsConfig): KmsApp {
  const { log, now, metrics } = context
  const { chain, verifier, tokens, audit } = parts
  const { apps, tenants, foreground } = parts.keys
  return createKmsApp({
    audit,
    operator: config.operator.address,
    config,
    decision: {
      ...verifier.depsOf(config),
      keys: apps.keys,
      ...(tokens === undefined ? {} : { tokens: tokens.deps }),
      chain: createChainQueries({
        reader: parts.releases.withStored,
        appController: config.contracts.appController,
        freshnessSeconds: config.attestation.freshnessSeconds,
        serveStopped: config.policy.serveStoppedApps,
        maxLagSeconds: config.chain.maxLagSeconds,
        now,
      }),
    },
    log,
    now,
    status: parts.monitor.report,
    policy: publishPolicy(config),
    operatorSet: () =>
      chainProblemOf(chain.status, config.chain.maxLagSeconds, now()) === undefined
        ? chain.membership.lastRead()
        : undefined,
    peers: apps.peerHandler,
    evidence: apps.evidence,
    releases: parts.releases.store,
    tenants,
    metrics,
    foreground,
    createSecretsHandler: verifier.threads().handler,
  })
}
