/**
 * The composition root of an operator, with the parts in `start/`. Only these files import from all
 * folders; the others take their dependencies as arguments.
 * @module
 */

import type { Address } from '../sdk/chain/types.ts'
import { startMcl } from '../sdk/crypto/mcl.ts'
import { createCleanup } from '../sdk/node/cleanup.ts'
import { startBn254 } from '../sdk/protocol/bn254-mcl.ts'
import type { KmsConfig } from './config/operator-toml.ts'
import { reloadConfig } from './config/reload.ts'
import { type GivenKeys, type OperatorKeys, readOperatorKeys } from './custody/signer.ts'
import type { ReleaseKeeper } from './releases/keeper.ts'
import { startAudit } from './start/audit.ts'
import { startChain } from './start/chain.ts'
import { type Context, stopDeadlineMs } from './start/context.ts'
import { openKeys, runProtocols } from './start/keys.ts'
import { startMonitor } from './start/monitor.ts'
import { startReleases } from './start/releases.ts'
import { type Parts, type Servers, startServers } from './start/servers.ts'
import { startTokenService } from './start/tokens.ts'
import { startVerifier } from './start/verifier.ts'
import type { ReloadProblem } from './telemetry/dependencies.ts'
import type { Log } from './telemetry/log.ts'

export type RunningOperator = {
  /** The API's address. */
  url: string
  /** The metrics listener's address, if `[metrics]` is configured. */
  metricsUrl?: string
  address: Address
  /** Resolves on a fatal error, after which the process should exit. */
  failed: Promise<unknown>
  /**
   * Applies the settings that need no restart, and reloads collateral. An invalid configuration
   * changes nothing.
   * @throws EigenxError CONFIG_INVALID
   */
  reload: (next: KmsConfig) => void
  /** Shows in the status that a changed file was not loaded, until the next `reload`. */
  reportReload: (problem: ReloadProblem) => void
  /**
   * Finishes requests in progress, then closes everything, even if a part fails to close. Safe to
   * call twice.
   * @throws EigenxError STORE_UNAVAILABLE; TIMEOUT after `limits.shutdown_ms` and 10 more seconds
   */
  stop: () => Promise<void>
}

export type OperatorOptions = {
  /** The operator's process log, from `createLog`. */
  log: Log
  /** The clock, in Unix milliseconds. @default Date.now */
  now?: () => number
}

/** What a reload changes. The parts read it through their context. */
type Settings = { current: KmsConfig; reloadProblem: ReloadProblem | undefined }

/** @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_UNAVAILABLE */
export function startOperator(
  config: KmsConfig,
  options: OperatorOptions,
): Promise<RunningOperator> {
  return startWithKeys(config, options, {})
}

/** As {@link startOperator}, with keys passed in memory. */
export async function startWithKeys(
  config: KmsConfig,
  options: OperatorOptions,
  given: GivenKeys,
): Promise<RunningOperator> {
  await startMcl()
  if (config.operator.signingCurve === 'bn254') await startBn254()
  const operatorKeys = await readOperatorKeys(config.operator, given)

  const settings: Settings = { current: config, reloadProblem: undefined }
  const context = await createContext(settings, options)
  const { log, cleanup } = context

  try {
    const parts = await startParts(context, operatorKeys)
    const servers = await startServers(context, parts)
    const protocols = runProtocols(context, parts.keys, parts.chain)
    const { api, metricsUrl } = servers

    // Reverse order: no new requests, then the protocol, then chain and store.
    cleanup.add(protocols.stop)
    cleanup.add(() => api.close())
    cleanup.add(() => {
      parts.chain.status.accepting = false
    })

    log.info({ event: 'listening', url: api.url, metricsUrl }, 'operator listening')
    return {
      url: api.url,
      ...(metricsUrl === undefined ? {} : { metricsUrl }),
      address: config.operator.address,
      failed: protocols.failed,
      reload: (next) => reload(next, settings, parts, servers, log),
      reportReload: (problem) => {
        settings.reloadProblem = problem
      },
      stop: cleanup.run,
    }
  } catch (error) {
    return await cleanup.fail(error)
  }
}

async function createContext(
  settings: Settings,
  { log, now = () => Date.now() }: OperatorOptions,
): Promise<Context> {
  const config = settings.current
  return {
    config,
    log,
    // Metrics are loaded only if there is a listener to serve them.
    metrics: config.metrics && (await import('./telemetry/metrics.ts')).createMetrics(),
    now,
    cleanup: createCleanup(stopDeadlineMs(config)),
    current: () => settings.current,
    reloadProblem: () => settings.reloadProblem,
  }
}

/** Starts everything that requests use. Each part adds its closer to the context's cleanup. */
async function startParts(
  context: Context,
  { signer, signingKey, account }: OperatorKeys,
): Promise<Parts> {
  const { config, log, metrics, now, cleanup } = context

  const chain = startChain(context, account)
  const verifier = await startVerifier(context, {
    ...chain.reader,
    // `releases` is set below. Worker threads call this only once the servers listen.
    logs: (filter) => releases.withStored.logs(filter),
  })

  const keys = await openKeys(context, { chain, verifier, signer })
  const releases: ReleaseKeeper = await startReleases(context, chain, keys.apps.storeFor('release'))

  const tokens = startTokenService({
    config,
    store: keys.apps.storeFor('used-token'),
    log,
    now,
    onPoll: (provider, result) => metrics?.jwksPolled(provider, result),
  })
  cleanup.add(() => tokens?.stop())

  const audit = await startAudit(context, { chain, keys, signer })
  const monitor = startMonitor(context, { chain, verifier, keys, audit, signingKey })
  return { chain, verifier, keys, tokens, audit, monitor, releases }
}

function reload(
  next: KmsConfig,
  settings: Settings,
  { chain, verifier }: Parts,
  servers: Servers,
  log: Log,
): void {
  if (!chain.status.accepting) return

  const { config: applied, needRestart } = reloadConfig(settings.current, next)
  for (const message of applied.warnings ?? [])
    if (!settings.current.warnings?.includes(message))
      log.warn({ event: 'config-warning' }, message)

  settings.current = applied
  settings.reloadProblem = needRestart.length === 0 ? undefined : { kind: 'restart', needRestart }
  log.level = applied.log.level
  verifier.reload(applied)
  servers.reload(applied)

  const level = needRestart.length === 0 ? 'info' : 'warn'
  log[level]({ event: 'reloaded', needRestart }, 'configuration reloaded')
}
