/**
 * An operator's Prometheus metrics.
 *
 * Names carry their unit. Every label has a small, closed set of values, so no client can increase
 * the number of series. App ids, client addresses, provider URLs and keys never appear.
 * docs/reference/metrics.md lists the metrics and their alerts.
 * @module
 */
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client'
import type { CacheCount } from '../../certs/x509/verification-cache.ts'
import type { Address } from '../../sdk/chain/types.ts'
import type { ErrorCode } from '../../sdk/errors.ts'
import { KNOWN_METHODS } from '../config/attestation.ts'
import type { Step } from '../decision.ts'
import { PHASES } from '../epoch/rules/status.ts'
import { createActivity } from './activity.ts'
import { tenantName } from './fields.ts'
import { METRICS, type MetricRow } from './metric-table.ts'
import type { Expiry, KeyReport, StatusReport } from './report.ts'
import { isCounted, MASTER_KEY } from './set-view.ts'

/** Read at each scrape. */
export type MetricsSources = {
  report: () => StatusReport
  /** Unix seconds at which the newest settled output becomes active, or became. */
  newestActivation: () => number | undefined
  /** For each token issuer, the age of the last successful JWKS poll. */
  jwksAges: () => readonly { method: string; ageSeconds: number | undefined }[]
  /** Absent where no token method is enabled. */
  usedTokens?: (() => Promise<number | undefined>) | undefined
  /** The expiries of roots and collateral. */
  expiries: () => readonly Expiry[]
  /** Entries in the caches of verified certificates, chains and collateral. */
  cacheSizes: () => readonly CacheCount[]
}

export type DecisionOutcome = {
  route: 'secrets' | 'app_sign' | 'delegate'
  method: string
  verdict: 'granted' | 'refused'
  code?: ErrorCode | undefined
  marks: readonly string[]
  /** From the operator's own list. */
  guest?: string | undefined
}

export type StepTime = { step: Step; ms: number }

export type RouteClass = 'read' | 'peer' | 'secrets' | 'app_sign' | 'delegate'
export type PeerCall = 'push' | 'blob' | 'encryption_key'
export type PeerResult = 'accepted' | 'later' | 'refused' | 'found' | 'absent' | 'failed'

export type Metrics = ReturnType<typeof createMetrics>

const PREFIX = 'eigenx_tee_'
const SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]
const MAX_OPERATORS = 256
const MAX_EXPIRIES = 96
const STATE_VALUES = { ok: 0, warning: 1, critical: 2, unknown: undefined }

export function createMetrics() {
  const registry = new Registry()
  // Of the process: memory, event loop, garbage collection.
  collectDefaultMetrics({ register: registry })
  const events = createEvents(registry)
  const operators = new Set<string>()
  const operatorLabel = (operator: Address) => {
    if (operators.has(operator)) return operator
    if (operators.size >= MAX_OPERATORS) return 'other'
    operators.add(operator)
    return operator
  }
  const activity = createActivity(() => performance.now())
  const decided = ({ route, method, verdict, code, marks, guest }: DecisionOutcome) => {
    events.decisions.inc({ route, method: methodLabel(method), verdict, code: code ?? 'none' })
    activity.count(verdict, code)
    if (verdict === 'granted') for (const mark of marks) events.marks.inc({ mark })
    if (verdict === 'granted' && guest !== undefined) events.guests.inc({ guest })
  }
  return {
    decided,
    activity: activity.minutes,
    /** One decision of `/secrets`, with the duration of each step. */
    secretsDecided: (outcome: DecisionOutcome, steps: readonly StepTime[]) => {
      for (const { step, ms } of steps) events.stages.observe({ stage: step }, ms / 1000)
      const { verdict } = outcome
      events.durations.observe({ verdict }, steps.reduce((sum, { ms }) => sum + ms, 0) / 1000)
      decided(outcome)
    },
    /** Refused before a decision began: limits, bodies that do not parse. */
    refusedEarly: (route: RouteClass, code: ErrorCode) => events.refusedEarly.inc({ route, code }),
    peerCalled: (operator: Address, call: PeerCall, result: PeerResult) =>
      events.peerCalls.inc({ operator: operatorLabel(operator), call, result }),
    chainAlarm: (kind: string) => events.chainAlarms.inc({ kind }),
    jwksPolled: (method: string, result: string) => events.jwksPolls.inc({ method, result }),
    collateralUpdated: (vendor: string, result: string) =>
      events.collateral.inc({ vendor, result }),
    /** The text format, with the sources read now. */
    render: async (sources: MetricsSources) =>
      Registry.merge([registry, readState(sources, await sources.usedTokens?.())]).metrics(),
    contentType: registry.contentType,
  }
}

/** The method is client input, so unknown ones share a label. */
function methodLabel(method: string): string {
  return method === 'none' || KNOWN_METHODS.some((known) => known === method) ? method : 'other'
}

function described(name: string, [help, ...labelNames]: MetricRow, to: Registry) {
  return { name: `${PREFIX}${name}`, help, labelNames, registers: [to] }
}

function createEvents(registry: Registry) {
  const counter = (name: keyof typeof METRICS.counters) =>
    new Counter(described(name, METRICS.counters[name], registry))
  const histogram = (name: keyof typeof METRICS.histograms) =>
    new Histogram({ ...described(name, METRICS.histograms[name], registry), buckets: SECONDS })
  return {
    decisions: counter('decisions_total'),
    marks: counter('grant_marks_total'),
    guests: counter('guest_grants_total'),
    refusedEarly: counter('requests_refused_total'),
    durations: histogram('secrets_duration_seconds'),
    stages: histogram('secrets_stage_duration_seconds'),
    peerCalls: counter('peer_calls_total'),
    chainAlarms: counter('chain_alarms_total'),
    collateral: counter('collateral_updates_total'),
    jwksPolls: counter('jwks_looks_total'),
  }
}

/** Reads the sources into gauges that exist for one scrape. */
function readState(sources: MetricsSources, usedTokens: Value): Registry {
  const registry = new Registry()
  for (const [name, values] of Object.entries(valuesOf(sources, usedTokens))) {
    const gauge = new Gauge(described(name, METRICS.gauges[name as GaugeName], registry))
    // An unknown value is absent and not zero, so that it fires no alert.
    const series: Series[] = Array.isArray(values) ? values : [[values]]
    for (const [value, labels = {}] of series)
      if (value === null || value === undefined) gauge.remove(labels)
      else gauge.set(labels, value)
  }
  return registry
}

type GaugeName = keyof typeof METRICS.gauges
type Value = number | null | undefined
type Series = [value: Value, labels?: Record<string, string>]

/** A value for each gauge, or those of its series with their labels. */
function valuesOf(sources: MetricsSources, usedTokens: Value): Record<GaugeName, Value | Series[]> {
  const report = sources.report()
  const { finality, protocol, money } = report
  const attempt = protocol !== null && protocol.dealingsNeeded > 0 ? protocol : undefined
  const phases = protocol === null ? [] : PHASES
  const late = protocol?.late.slice(0, MAX_OPERATORS) ?? []
  const expiries = sources.expiries().slice(0, MAX_EXPIRIES)
  /** The apps' key has no label. */
  const ofKeys = (value: (key: KeyReport) => Value): Series[] => [
    [value(report)],
    ...report.platforms.map((key): Series => [value(key), { platform: tenantName(key) }]),
  ]

  return {
    ready: Number(report.status === 'ready'),
    build_info: report.version === undefined ? [] : [[1, { version: report.version }]],
    ...healthValuesOf(report),
    uptime_seconds: report.uptimeSeconds,

    key_version_timestamp_seconds: ofKeys((key) => key.keyVersion),
    key_epoch: ofKeys((key) => key.epoch),
    key_newest_activation_timestamp_seconds: sources.newestActivation(),
    key_share_held: ofKeys((key) => Number(key.shareHeld)),
    key_threshold: ofKeys((key) => key.threshold),
    key_participants: ofKeys((key) => key.participants),

    backup_current: ofKeys(
      ({ backup }) => backup && Number(backup.state === 'current' && backup.error === null),
    ),
    database_up: report.replica && Number(report.databaseOutage === undefined),
    leads: report.replica && Number(report.replica.isOurs),

    protocol_next_epoch: ofKeys(({ protocol }) => protocol?.nextEpoch),
    protocol_phase: phases.map((phase) => [Number(phase === protocol?.phase), { phase }]),
    protocol_epoch_open_seconds: protocol?.openSeconds,
    protocol_stalled: ofKeys(({ protocol }) => protocol && Number(protocol.stalled)),
    protocol_removals_waiting: ofKeys(
      ({ protocol }) => protocol && Number(protocol.removals?.waiting !== undefined),
    ),
    protocol_epoch_due_timestamp_seconds: protocol?.nextEpochAt,
    protocol_dealings: attempt?.dealt.length,
    protocol_dealings_needed: attempt?.dealingsNeeded,
    protocol_signatures: attempt?.signatures,
    protocol_signatures_needed: attempt?.signaturesNeeded,
    account_ether: money?.balance,
    account_year_ether: money?.year,
    protocol_late: late.map((operator) => [1, { operator }]),

    chain_finalized_block: finality?.block,
    chain_finality_lag_seconds: finality?.lagSeconds,
    chain_last_read_age_seconds: finality?.seenSecondsAgo,

    used_tokens: usedTokens,
    jwks_age_seconds: sources.jwksAges().map(({ method, ageSeconds }) => [ageSeconds, { method }]),
    remembered_entries: sources.cacheSizes().map(({ kind, entries }) => [entries, { kind }]),
    trust_expiry_timestamp_seconds: expiries.map(({ kind, name, expiresAt }) => [
      expiresAt,
      { kind, name },
    ]),
  }
}

function healthValuesOf({ set, dependencies = [] }: StatusReport) {
  const { keys = [], operators = [], guests = [] } = set ?? {}
  const labelsOf = (key: string | undefined): Record<string, string> =>
    key === undefined || key === MASTER_KEY ? {} : { platform: key }
  return {
    failure_tolerance: keys.map(({ key, tolerance }): Series => [tolerance, labelsOf(key)]),
    guest_failure_tolerance: guests.map(({ guest, tolerance }): Series => [tolerance, { guest }]),
    key_holders_serving: keys.map(({ key, serving }): Series => [serving, labelsOf(key)]),
    peer_serving: operators.flatMap(({ operator, shares }) =>
      Object.entries(shares)
        .filter(([, state]) => state !== 'not-member')
        .map(([key, state]): Series => [Number(isCounted(state)), { operator, ...labelsOf(key) }]),
    ),
    peer_last_contact_age_seconds: operators.map(
      ({ operator, lastContactSeconds }): Series => [lastContactSeconds, { operator }],
    ),
    dependency_state: dependencies.map(
      ({ kind, position, platform, state }): Series => [
        STATE_VALUES[state],
        {
          dependency: kind,
          ...(position && { position: String(position) }),
          ...labelsOf(platform),
        },
      ],
    ),
  }
}
