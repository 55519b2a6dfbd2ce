/**
 * One operator, put together: store, chain, epoch protocol, key service and HTTP surface. The only
 * place that knows all parts; everything else takes what it needs as arguments.
 * @module
 */

import { hostname } from 'node:os'
import { currentView } from '../sdk/chain/current-view.ts'
import { readPlatform } from '../sdk/chain/nox-compute.ts'
import { type ChainReader, createChainReader } from '../sdk/chain/reader.ts'
import type { Address } from '../sdk/chain/types.ts'
import { startMcl } from '../sdk/crypto/mcl.ts'
import { startSecp256k1 } from '../sdk/crypto/secp256k1-mcl.ts'
import { startBn254 } from '../sdk/protocol/bn254-mcl.ts'
import { openAuditBook } from './audit/book.ts'
import { createChainQuestions } from './authorize/chain.ts'
import { createMembershipPort } from './chain/epoch-log-port.ts'
import { moneyOf } from './chain/money.ts'
import { createPace } from './chain/pace.ts'
import { createPoster, type Poster } from './chain/poster.ts'
import { readAnchors } from './collateral/anchors.ts'
import { startRefresher } from './collateral/refresh.ts'
import { createSeenLists } from './collateral/seen-lists.ts'
import { startSnpService, startTdxService } from './collateral/start.ts'
import { createVcekService } from './collateral/vceks.ts'
import { whyNobodyIsServed } from './config/guest-images.ts'
import { type KmsConfig, majorityOf, type PlatformConfig } from './config/operator-toml.ts'
import { reloadConfig } from './config/reload.ts'
import { decisionSettings } from './config/to-policy.ts'
import { readOperatorKeys } from './custody/signer.ts'
import { runEpochNode } from './epoch/driver.ts'
import { createForeground } from './epoch/foreground.ts'
import type { EpochLogPort } from './epoch/ports.ts'
import { CATCHING_UP } from './epoch/receive/log.ts'
import { asEigenxError } from './errors.ts'
import { createKmsApp, type KmsApp } from './http/app.ts'
import { listen } from './http/server.ts'
import { type KeyDeps, openKey } from './key.ts'
import { listenForMetrics } from './telemetry/listen.ts'
import { errorFields, type Log } from './telemetry/log.ts'
import type { Metrics } from './telemetry/metrics.ts'
import { type NodeStatus, reportStatus, troubleOf } from './telemetry/report.ts'
import { createThreads } from './threads/threads.ts'
import { startTokenService } from './tokens/start.ts'

/** Polls between two reads of the account's balance: ten minutes by default. */
export const BALANCE_POLLS = 100
/** Between two looks at whether the audit log has to be signed, or shown to another operator. */
export const VOUCH_MS = 60_000

export type RunningOperator = {
  /** Where it listens. */
  url: string
  /** Where its metrics are, where the configuration says so. */
  metricsUrl?: string
  address: Address
  /** Resolves when the operator cannot go on: the process should end. */
  failed: Promise<unknown>
  /**
   * Takes over what needs no restart, and looks at collateral anew. Another configuration than a
   * good one changes nothing.
   * @throws EigenxError CONFIG_INVALID
   */
  reload: (next: KmsConfig) => void
  /** Finishes answers in progress, then closes everything. Safe to call twice. */
  stop: () => Promise<void>
}

export type OperatorOptions = {
  log: Log
  /** Unix milliseconds. */
  now?: () => number
}

/** @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_UNAVAILABLE */
export async function startOperator(
  config: KmsConfig,
  options: OperatorOptions,
): Promise<RunningOperator> {
  const { log, now = () => Date.now() } = options
  const { address } = config.operator
  await startMcl()
  if (config.operator.signingCurve === 'bn254') await startBn254()
  const { signer, account } = await readOperatorKeys(config.operator)
  const anchors = await readAnchors(config.development)
  const closers: (() => unknown)[] = []
  const closeAll = async () => {
    for (const close of closers.splice(0).reverse()) await close()
  }
  try {
    // Nobody could read them elsewhere.
    const metrics = config.metrics && (await import('./telemetry/metrics.ts')).createMetrics()
    const reader = createReader(config.chain, log, metrics)
    closers.push(() => reader.close())
    const poster = createPoster({ ...config.chain, account })
    closers.push(() => poster.close())
    const pace = createPace(reader, { ...config.epoch, ...config.chain, now })
    const membership = createMembershipPort(pace.reader, config.contracts)
    const status: NodeStatus = { startedAtMs: now(), accepting: true }
    const seen = createSeenLists((list) => threads.tell(list))
    const threadsOf = (config: KmsConfig) => createThreads({ config, reader, seen, log, now })
    let threads = threadsOf(config)
    closers.push(() => threads.close())
    const snp = await startSnpService({ config, anchors, log, now, seen })
    closers.push(() => snp.stop())
    const tdx = await startTdxService({ config, anchors, log, now, seen })
    closers.push(() => tdx?.stop())
    const lookAtFolders = () => Promise.all([snp.refresh(), tdx?.refresh(), threads.refresh()])
    const refresherOf = (config: KmsConfig) =>
      startRefresher({
        config,
        anchors,
        log,
        now,
        onUpdated: ({ vendor, result }) => metrics?.collateralUpdated(vendor, result),
        onWritten: lookAtFolders,
      })
    let refresher = refresherOf(config)
    closers.push(() => refresher?.stop())
    const expiries = () => [...snp.expiries(), ...(tdx?.expiries() ?? [])]
    const foreground = createForeground(() => performance.now())
    let current = config
    const vceks = createVcekService({
      config: () => current,
      anchors: anchors.snp,
      log,
      now,
      onFetched: (result) => metrics?.collateralUpdated('amd', result),
    })
    closers.push(vceks.stop)
    const verifierOf = (config: KmsConfig) => ({
      settings: decisionSettings(config),
      anchors: anchors.snp,
      findVcek: vceks.find,
      revocation: snp.deps,
      ...(tdx === undefined ? {} : { tdx: tdx.deps }),
    })
    const common: KeyDeps = {
      config,
      log,
      metrics,
      reader,
      pace,
      poster,
      membership,
      signer,
      verifier: () => verifierOf(current),
      pause: foreground.pause,
      now,
      closers,
    }
    const apps = await openKey(common, undefined, (port) =>
      watched(config, port, poster, status, now),
    )
    const { domain, store, shared, keys, node, peers, evidence } = apps
    const tokens = startTokenService({
      config,
      store,
      log,
      now,
      onLook: (provider, result) => metrics?.jwksLooked(provider, result),
    })
    closers.push(() => tokens?.stop())
    const openPlatform = async (platform: PlatformConfig) => {
      await startSecp256k1()
      const { chainId, contract, rpcUrls } = platform
      const chain = { ...config.chain, chainId, rpcUrls, quorum: majorityOf(rpcUrls) }
      const reader = createReader(chain, log, metrics)
      closers.push(() => reader.close())
      const view = () => currentView(reader, { ...current.chain, now })
      return {
        ...platform,
        ...(await openKey(common, platform)),
        read: () => readPlatform(view(), contract),
      }
    }
    // Pods get their keys, whatever has become of a platform's store.
    const opened = config.delegation.map((platform) =>
      openPlatform(platform).catch((error: unknown) => {
        log.error({ ...errorFields(error), platform: platform.contract }, 'a key is out of use')
      }),
    )
    const platforms = (await Promise.all(opened)).filter((platform) => platform !== undefined)
    const statusNow = () =>
      reportStatus(
        {
          operator: address,
          chainId: config.chain.chainId,
          node: status,
          backups: apps.backups,
          refusesAll: whyNobodyIsServed(current, now() / 1000),
          keys,
          epoch: node.status(),
          platforms: platforms.map((platform) => ({
            ...platform,
            epoch: platform.node.status(),
          })),
          maxLagSeconds: current.chain.maxLagSeconds,
          expiries: expiries(),
          warnDays: current.collateral.warnDays,
          machines: apps.machines(),
          replica: node.lease?.(),
        },
        now(),
      )
    const audit = await openAuditBook({
      domain,
      log,
      store,
      signer,
      membership,
      peers: apps.others,
      clock: now,
      replica: shared === undefined ? undefined : hostname(),
    })
    closers.push(audit.close)
    const vouching = setInterval(audit.vouch, VOUCH_MS)
    closers.push(() => clearInterval(vouching))
    await audit.vouch()
    const appOf = (config: KmsConfig) =>
      createKmsApp({
        audit,
        operator: address,
        config,
        decision: {
          ...verifierOf(config),
          keys,
          ...(tokens === undefined ? {} : { tokens: tokens.deps }),
          chain: createChainQuestions({
            reader,
            appController: config.contracts.appController,
            freshnessSeconds: config.attestation.freshnessSeconds,
            serveStopped: config.policy.serveStoppedApps,
            maxLagSeconds: config.chain.maxLagSeconds,
            now,
          }),
        },
        log,
        now,
        status: statusNow,
        operatorSet: () =>
          troubleOf(status, config.chain.maxLagSeconds, now()) === undefined
            ? membership.lastRead()
            : undefined,
        peers,
        evidence,
        platforms,
        metrics,
        foreground,
        answerSecrets: threads.handler,
      })
    let app = appOf(config)
    const metricsListener = await listenForMetrics({
      config,
      metrics,
      report: statusNow,
      node,
      tokens,
      expiries,
      anchors: { snp: anchors.snp, tdx: tdx?.deps.anchors },
    })
    closers.push(() => metricsListener?.close())
    const newest: Pick<KmsApp, 'fetch' | 'front'> = {
      fetch: (...request) => app.fetch(...request),
      front: (...request) => app.front(...request),
    }
    const listener = await listen(newest, { ...config.listen, limits: config.limits })
    let fail: (reason: unknown) => void = () => undefined
    const failed = new Promise<unknown>((resolve) => {
      fail = resolve
    })
    const protocols = [apps, ...platforms].map(({ node, report }) =>
      runEpochNode(node, {
        pollMs: config.epoch.pollMs,
        report,
        giveUp: () => poster.close(),
        onFailure: (reason) => {
          log.error(errorFields(reason), 'the operator cannot go on')
          fail(reason)
        },
      }),
    )
    // Reverse order: no new requests, then the protocol, then chain and store.
    closers.push(
      () => Promise.all(protocols.map((protocol) => protocol.stop())),
      () => listener.close(),
      () => {
        status.accepting = false
      },
    )
    log.info(
      { event: 'listening', url: listener.url, metricsUrl: metricsListener?.url },
      'operator listening',
    )
    return {
      url: listener.url,
      ...(metricsListener === undefined ? {} : { metricsUrl: metricsListener.url }),
      address,
      failed,
      reload: (next) => {
        if (!status.accepting) return
        const { config: taken, left } = reloadConfig(current, next)
        threads.retire()
        threads = threadsOf(taken)
        app = appOf(taken)
        current = taken
        log.level = taken.log.level
        void refresher?.stop()
        refresher = refresherOf(taken)
        void lookAtFolders()
        const level = left.length === 0 ? 'info' : 'warn'
        log[level]({ event: 'reloaded', needRestart: left }, 'configuration taken over')
      },
      stop: closeAll,
    }
  } catch (error) {
    await closeAll()
    throw error
  }
}

function createReader(chain: KmsConfig['chain'], log: Log, metrics?: Metrics): ChainReader {
  return createChainReader({
    ...chain,
    onAlarm: ({ provider, kind, what }) => {
      metrics?.chainAlarm(kind)
      log.warn({ provider, kind, what }, 'a chain provider contradicts the others')
    },
  })
}

/** Notes for /health/ready what the last look at the chain saw, and now and then the money. */
function watched(
  { epoch }: KmsConfig,
  port: EpochLogPort,
  poster: Poster,
  status: NodeStatus,
  now: () => number,
): EpochLogPort {
  let seenAtMs = 0
  const lookAtMoney = async () => {
    if (now() - seenAtMs < BALANCE_POLLS * epoch.pollMs) return
    const wallet = await poster.readMoney()
    status.money = (members) => moneyOf(wallet, epoch, members)
    seenAtMs = now()
  }
  return {
    ...port,
    read: async (fromBlock, mode) => {
      try {
        const snapshot = await port.read(fromBlock, mode)
        status.chain = {
          finalizedBlock: snapshot.finalized.number,
          finalizedAtSeconds: snapshot.finalized.timestamp,
          newestAtSeconds: snapshot.latest.timestamp,
          seenAtMs: now(),
        }
        status.chainFailure = snapshot.partial && {
          reason: CATCHING_UP,
          sinceMs: status.chainFailure?.sinceMs ?? now(),
        }
        // Nothing waits for it; the next look tries again.
        void lookAtMoney().catch(() => undefined)
        return snapshot
      } catch (error) {
        const reason = asEigenxError(error).shortMessage
        status.chainFailure = { reason, sinceMs: status.chainFailure?.sinceMs ?? now() }
        throw error
      }
    },
  }
}
