/**
 * Probes peers and dependencies in the background, and assembles the status report from the last
 * results. Reading a report causes no I/O.
 * @module
 */
import type { OperatorInfo } from '../../sdk/chain/types.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { VERSION } from '../../sdk/version.ts'
import type { AuditLog } from '../audit/audit-log.ts'
import { collateralNeeds } from '../collateral/needs.ts'
import { whyAllRequestsAreRefused } from '../config/guest-images.ts'
import { hashMemberList } from '../config/member-list.ts'
import { type KmsConfig, majorityOf } from '../config/operator-toml.ts'
import { policyExpiries } from '../config/policy-expiries.ts'
import { hashPolicy, type PublishedPolicy, publishPolicy } from '../config/published-policy.ts'
import { storeFileOf } from '../custody/open-store.ts'
import { findWrongSigningKey } from '../membership/signing-key.ts'
import { fetchPolicy } from '../peer/policy.ts'
import { briefOf, probePeer, readBrief } from '../peer/probe.ts'
import { activeEpochOf, createSurvey, type Survey } from '../peer/survey.ts'
import { probeStoreFile } from '../store/probe.ts'
import {
  assessAuditLog,
  assessBackup,
  assessChain,
  assessClock,
  assessCollateral,
  assessConfiguration,
  assessEncryptionKey,
  assessGas,
  assessGuestDates,
  assessHistory,
  assessMemberList,
  assessOffsiteCopy,
  assessProviders,
  assessStore,
  assessTenantChain,
  isProblem,
  type StoreFacts,
} from '../telemetry/dependencies.ts'
import { type Dependency, tenantName } from '../telemetry/fields.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { standardOutputHealth } from '../telemetry/output.ts'
import {
  chainProblemOf,
  type Expiry,
  reportStatus,
  type StatusReport,
} from '../telemetry/report.ts'
import { MASTER_KEY, type WatchedKey } from '../telemetry/set-view.ts'
import type { Chain } from './chain.ts'
import { type ChainProbes, startChainProbes } from './chain-probes.ts'
import type { Context } from './context.ts'
import type { Keys } from './keys.ts'
import { createUrlWatch, type UrlWatch } from './url-watch.ts'
import type { Verifier } from './verifier.ts'

type Parts = {
  chain: Chain
  verifier: Verifier
  keys: Keys
  audit: Pick<AuditLog, 'failedStep'>
  signingKey: OperatorInfo['signingKey']
}
type Probed = {
  survey: Survey
  chains: ChainProbes
  stores: ReadonlyMap<string, StoreFacts>
  urls: UrlWatch
}

export type Monitor = {
  report: (isBrief?: boolean) => StatusReport
  expiries: () => readonly Expiry[]
}

/** Keeps the status report of an operator with very many guests within its size limit. */
const MAX_REPORTED_GUESTS = 32

type Published = { policy: PublishedPolicy; hash: string }
const published = new WeakMap<KmsConfig, Published>()

function publishedOf(config: KmsConfig): Published {
  const known = published.get(config)
  if (known !== undefined) return known
  const policy = publishPolicy(config)
  const result = { policy, hash: hashPolicy(policy) }
  published.set(config, result)
  return result
}

const expiriesOf = ({ current, now }: Context, { verifier }: Parts): Expiry[] => [
  ...policyExpiries(current(), now() / 1000),
  ...verifier.expiries(),
]

/** The pause between two rounds of probes: two polls, or a second per operator, up to 30 s. */
export function roundPauseMs(pollMs: number, operators: number): number {
  return Math.min(30_000, Math.max(2_000, Math.min(2 * pollMs, 12_000), 1_000 * operators))
}

export function startMonitor(context: Context, parts: Parts): Monitor {
  const { config, log, now, cleanup } = context
  const stopping = new AbortController()
  const { signal } = stopping
  /** @param work - Returns the pause before its next run, in milliseconds. */
  const repeat = async (work: () => Promise<number>): Promise<void> => {
    while (!signal.aborted) {
      const pauseMs = await work().catch((error: unknown) => {
        log.error(errorFields(error), 'a health probe failed unexpectedly')
        return roundPauseMs(config.epoch.pollMs, 0)
      })
      await sleep(pauseMs, signal)
    }
  }
  const survey = createSurvey({
    own: { address: config.operator.address, report: () => readBrief(briefOf(report())) },
    probe: (peer, options) => probePeer(peer, { ...options, signal }),
    readPolicy: (peer) => fetchPolicy(peer, signal),
    reference: () => ({ ...publishedOf(context.current()), isNetworkFile: false }),
    sleep: (ms) => sleep(ms, signal),
    now,
  })
  const stores = new Map<string, StoreFacts>()
  const chains = startChainProbes(context, parts, repeat)
  const urls = createUrlWatch(
    { address: config.operator.address, publicUrl: config.listen.publicUrl },
    () => ({ latest: chains.latestSet(), final: parts.chain.membership.lastRead() }),
    log,
  )
  const report = (isBrief = false): StatusReport =>
    reportOf(context, parts, { survey, chains, stores, urls }, isBrief)
  const logChanges = createChangeLog(log)

  void repeat(async () => {
    const operators = parts.chain.membership.lastRead()?.operators
    if (operators === undefined) return Math.min(config.epoch.pollMs, 1_000)
    await survey.round(operators, () => watchedKeys(context, parts.keys))
    return roundPauseMs(config.epoch.pollMs, operators.length)
  })
  const probingStores = repeat(async () => {
    urls.logChanges()
    const { path } = config.store
    for (const { domain } of path === undefined ? [] : [parts.keys.apps, ...parts.keys.tenants])
      stores.set(
        domain.delegation === undefined ? MASTER_KEY : tenantName(domain.delegation),
        await probeStoreFile(storeFileOf(path ?? '', domain)),
      )
    if (!signal.aborted) logChanges(report())
    return roundPauseMs(config.epoch.pollMs, 0)
  })
  cleanup.add(() => {
    stopping.abort()
    return probingStores
  })
  return { report, expiries: () => expiriesOf(context, parts) }
}

function watchedKeys({ config }: Context, { apps, tenants }: Keys): WatchedKey[] {
  const activeOf = (key: Keys['apps'] | undefined) => {
    const output = key?.keys.activeOutput()
    return output && activeEpochOf(output)
  }
  return [
    { key: MASTER_KEY, active: activeOf(apps) },
    ...config.delegation.map(tenantName).map((key) => ({
      key,
      active: activeOf(tenants.find((tenant) => tenantName(tenant) === key)),
    })),
  ]
}

/** @param isBrief - For a readiness probe, which needs no view of the other operators. */
function reportOf(context: Context, parts: Parts, probed: Probed, isBrief: boolean): StatusReport {
  const config = context.current()
  const own = ownStatusOf(context, parts, config)
  const needsNoDependencies = isBrief && own.status === 'ready' && parts.keys.tenants.length === 0
  if (needsNoDependencies) return own

  const dependencies = dependenciesOf(context, parts, probed, own)
  const reasons = [...causesOfWaiting(own, dependencies), ...own.reasons]
  if (isBrief) return { ...own, reasons, dependencies }

  const view = probed.survey.view()
  const guests = view.guests
    ?.toSorted((a, b) => a.tolerance - b.tolerance)
    .slice(0, MAX_REPORTED_GUESTS)
  const memberListHash = hashMemberList(config.epoch.exactMembers)
  return {
    ...own,
    appController: config.contracts.appController,
    collateral: parts.verifier.expiries(),
    memberListHash,
    reasons,
    set: { ...view, guests },
    dependencies,
  }
}

/** What the operator knows without probing its dependencies or its peers. */
function ownStatusOf(context: Context, parts: Parts, config: Context['config']): StatusReport {
  const { now } = context
  const { chain } = parts
  const { apps, tenants } = parts.keys

  const status = reportStatus(
    {
      operator: config.operator.address,
      chainId: config.chain.chainId,
      node: chain.status,
      backups: apps.backups,
      refusesAll: whyAllRequestsAreRefused(config, now() / 1000),
      wrongSigningKey: findWrongSigningKey(chain.membership.lastRead(), {
        address: config.operator.address,
        signingKey: parts.signingKey,
      }),
      keys: apps.keys,
      epoch: apps.node.status(),
      platforms: tenants.map((tenant) => ({ ...tenant, epoch: tenant.node.status() })),
      maxLagSeconds: config.chain.maxLagSeconds,
      expiries: expiriesOf(context, parts),
      warnDays: config.collateral.warnDays,
      machines: apps.machines(),
      replica: apps.node.lease?.(),
    },
    now(),
  )
  return { ...status, version: VERSION, policyHash: publishedOf(config).hash }
}

/** The problems that explain why an operator waits. They never make a ready one wait. */
function causesOfWaiting(own: StatusReport, dependencies: readonly Dependency[]): string[] {
  if (own.status !== 'waiting') return []
  const kinds = own.keyVersion === null ? ['clock', 'history'] : ['clock']
  return dependencies
    .filter((dependency) => kinds.includes(dependency.kind) && isProblem(dependency))
    .map(({ summary }) => summary)
}

function dependenciesOf(
  { config, current, now, reloadProblem }: Context,
  { chain, verifier, keys, audit }: Parts,
  { survey, chains, stores, urls }: Probed,
  own: StatusReport,
): Dependency[] {
  const nowSeconds = now() / 1000
  const newestAt = chains.newestAtSeconds()
  const expiries = verifier.expiries()
  const needs = collateralNeeds(config, (kind) => expiries.some((expiry) => expiry.kind === kind))
  const problem = chainProblemOf(chain.status, current().chain.maxLagSeconds, now())
  const outage = own.databaseOutage
  const ofTenants = config.delegation.map(tenantName).flatMap((name) => {
    const key = keys.tenants.find((tenant) => tenantName(tenant) === name)
    const report = own.platforms.find((tenant) => tenantName(tenant) === name)
    if (key === undefined || report === undefined)
      return assessStore({ error: 'it failed to open at startup, see the log' }, name)
    return [
      assessTenantChain(name, chains.tenantProblem(name)),
      ...assessProviders(key.reader.providers?.() ?? [], majorityOf(key.rpcUrls), name),
      assessStore({ outage, ...stores.get(name) }, name),
      ...assessEncryptionKey(key.node.status().keyOverdueSeconds, name),
      assessBackup(report, name),
      ...assessMemberList(report.protocol?.listDifference, name),
    ]
  })
  return [
    assessClock(newestAt && nowSeconds - newestAt, survey.clockOffsets()),
    assessChain(own.finality, problem, config.epoch.pollMs),
    ...assessProviders(chain.reader.providers?.() ?? [], config.chain.quorum),
    assessHistory(chains.history()),
    assessStore({ outage, ...stores.get(MASTER_KEY) }),
    ...urls.assess(),
    ...assessEncryptionKey(keys.apps.node.status().keyOverdueSeconds),
    assessAuditLog(standardOutputHealth(), audit.failedStep()),
    assessGas(own.money),
    assessCollateral({ needs, expiries, warnDays: current().collateral.warnDays }, nowSeconds),
    assessBackup(own),
    ...assessOffsiteCopy(keys.apps.backups().copiedAtMs, now()),
    ...assessMemberList(own.protocol?.listDifference),
    assessConfiguration(reloadProblem()),
    assessGuestDates(
      policyExpiries(current(), nowSeconds),
      current().collateral.warnDays,
      nowSeconds,
    ),
    ...ofTenants,
  ]
}

/** Logs one line when a problem begins, changes its severity or ends. */
function createChangeLog(log: Log): (report: StatusReport) => void {
  const logged = new Map<string, string>()
  return ({ set, dependencies = [] }) => {
    const tolerances = (set?.keys ?? []).map((key) => ({ ...key, name: `tolerance of ${key.key}` }))
    for (const { name, state, summary } of [...tolerances, ...dependencies]) {
      if (state === 'unknown' || state === (logged.get(name) ?? 'ok')) continue
      logged.set(name, state)
      const level = state === 'ok' ? 'info' : 'warn'
      log[level]({ event: 'health', subject: name, state }, `${name}: ${summary}`)
    }
  }
}
