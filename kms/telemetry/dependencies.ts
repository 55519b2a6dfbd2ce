/**
 * The state of everything that an operator depends on. Status, doctor, console, metrics and alerts
 * all show these results, and apply no thresholds of their own. Pure.
 * @module
 */
import type { ProviderStatus } from '../../sdk/chain/provider-health.ts'
import { describeFunding, ether, type Funding, isBalanceLow } from '../chain/funding.ts'
import { describeGap, type History, USE_ARCHIVE } from '../chain/history.ts'
import { type Dependency, describeSeconds, type Severity, toLine } from './fields.ts'
import type { OutputHealth } from './output.ts'
import type { Expiry, KeyReport, StatusReport } from './report.ts'

/** Block timestamps and HTTP dates are exact to a few seconds. */
const CLOCK_SECONDS = { warning: 30, critical: 300 }
/** Ethereum finalizes in 13 to 19 minutes. */
export const MAX_FINALITY_LAG_SECONDS = 1800
const MIN_UNREAD_SECONDS = 120
const MAX_OFFSITE_AGE_SECONDS = 600
const MIN_FREE_BYTES = 64 * 2 ** 20

const NAMES = {
  chain: 'chain',
  rpc: 'RPC provider',
  history: 'log history',
  clock: 'clock',
  store: 'store',
  gas: 'gas',
  collateral: 'collateral',
  backup: 'backup',
  offsite: 'off-site backup',
  members: 'member list',
  configuration: 'configuration',
  guests: 'guests',
  proxy: 'proxy',
  url: 'registered URL',
  audit: 'audit log',
  encryption: 'encryption key',
} as const
type Subject = { kind: keyof typeof NAMES; position?: number; platform?: string | undefined }

export function stateOf(
  subject: Subject,
  state: Severity,
  summary: string,
  action = '',
): Dependency {
  const { kind, position, platform } = subject
  const name = [NAMES[kind], position, platform && `of ${platform}`].filter(Boolean).join(' ')
  return { ...subject, name, state, summary: toLine(summary), action }
}

export const isProblem = ({ state }: Pick<Dependency, 'state'>): boolean =>
  state === 'warning' || state === 'critical'

export function assessProviders(
  providers: readonly ProviderStatus[],
  quorum: number,
  platform?: string,
): Dependency[] {
  const working = providers.filter(({ problem }) => problem === undefined).length
  const setting = platform === undefined ? 'chain.rpc_urls' : 'delegation.rpc_urls'
  return providers.map(({ isKnown, problem }, index) => {
    const subject = { kind: 'rpc', position: index + 1, platform } as const
    if (problem === undefined)
      return isKnown
        ? stateOf(subject, 'ok', 'responds')
        : stateOf(subject, 'unknown', 'not asked yet')
    return stateOf(
      subject,
      working < quorum ? 'critical' : 'warning',
      `${problem}; ${working} of ${providers.length} providers work, ${quorum} needed`,
      `Repair or replace entry ${index + 1} of ${setting}.`,
    )
  })
}

const CHECK_PROVIDERS = 'Check the RPC providers against a block explorer, and the local clock.'

/** @param problem - Why every grant fails now, if it does. */
export function assessChain(
  finality: StatusReport['finality'],
  problem: string | undefined,
  pollMs: number,
): Dependency {
  const subject = { kind: 'chain' } as const
  if (problem !== undefined) return stateOf(subject, 'critical', problem, CHECK_PROVIDERS)
  if (finality === null) return stateOf(subject, 'unknown', 'not read yet')
  const { block, lagSeconds, seenSecondsAgo } = finality
  const summary = `final block ${block}, ${lagSeconds} s old, read ${seenSecondsAgo} s ago`
  if (seenSecondsAgo > Math.max(MIN_UNREAD_SECONDS, (3 * pollMs) / 1000))
    return stateOf(subject, 'critical', summary, CHECK_PROVIDERS)
  return lagSeconds > MAX_FINALITY_LAG_SECONDS
    ? stateOf(subject, 'warning', `finality is late: ${summary}`, CHECK_PROVIDERS)
    : stateOf(subject, 'ok', summary)
}

export function assessHistory(history: History | undefined): Dependency {
  const subject = { kind: 'history' } as const
  if (history === undefined) return stateOf(subject, 'unknown', 'not read yet')
  if (history === 'complete')
    return stateOf(subject, 'ok', 'the RPC providers have the start of the EpochLog')
  const summary = `${describeGap(history)}: a restore of the set needs archive providers`
  return stateOf(subject, 'warning', summary, USE_ARCHIVE)
}

/** @param problem - `null` before the first read. */
export function assessTenantChain(
  platform: string,
  problem: string | undefined | null,
): Dependency {
  const subject = { kind: 'chain', platform } as const
  if (problem === null) return stateOf(subject, 'unknown', 'not read yet')
  return problem === undefined
    ? stateOf(subject, 'ok', 'can be read')
    : stateOf(subject, 'critical', problem, CHECK_PROVIDERS)
}

/**
 * A block from the future shows that the clock is behind. An old block may also mean that the chain
 * or the providers stall, so the clock is called ahead only if most peers' clocks say so too.
 * @param blockAgeSeconds - Of the newest block, by the local clock.
 * @param peerOffsets - Seconds by which the local clock is ahead of each peer's.
 */
export function assessClock(
  blockAgeSeconds: number | undefined,
  peerOffsets: readonly number[],
): Dependency {
  const subject = { kind: 'clock' } as const
  if (blockAgeSeconds === undefined) return stateOf(subject, 'unknown', 'no block to compare with')
  const ofMost = peerOffsets.toSorted((a, b) => a - b)[(peerOffsets.length - 1) >> 1] ?? 0
  const isBehind = blockAgeSeconds < 0
  const seconds = isBehind ? -blockAgeSeconds : Math.min(blockAgeSeconds, ofMost)
  if (seconds < CLOCK_SECONDS.warning) return stateOf(subject, 'ok', 'no skew detected')
  const amount = describeSeconds(seconds)
  return stateOf(
    subject,
    seconds < CLOCK_SECONDS.critical ? 'warning' : 'critical',
    isBehind
      ? `the clock is ${amount} behind: the newest block lies in the future`
      : `the clock is ${amount} ahead of the chain and of the other operators`,
    'Synchronize this machine’s clock (NTP). Epochs activate by it.',
  )
}

export type StoreFacts = {
  /** Of PostgreSQL. */
  outage?: StatusReport['databaseOutage']
  /** The error code, if the store could not be opened or written. */
  error?: string | undefined
  /** On the volume of a file store. */
  freeBytes?: number | undefined
}

export function assessStore(facts: StoreFacts, platform?: string): Dependency {
  const subject = { kind: 'store', platform } as const
  const { outage, error, freeBytes } = facts
  if (outage !== undefined) {
    const action = 'Bring the database back before the next epoch activates.'
    return stateOf(subject, 'critical', describeOutage({ databaseOutage: outage }), action)
  }
  if (error !== undefined) {
    const action = 'Check the volume and permissions of the store before the next reshare.'
    return stateOf(subject, 'critical', `cannot be written (${error})`, action)
  }
  if (freeBytes === undefined) return stateOf(subject, 'ok', 'available')
  const free =
    freeBytes < 2 ** 30
      ? `${Math.floor(freeBytes / 2 ** 20)} MiB free`
      : `${(freeBytes / 2 ** 30).toFixed(1)} GiB free`
  return freeBytes < MIN_FREE_BYTES
    ? stateOf(subject, 'warning', `only ${free}`, 'Free or add space on the volume of store.path.')
    : stateOf(subject, 'ok', `writable, ${free}`)
}

export function describeOutage({
  databaseOutage: outage,
}: Pick<StatusReport, 'databaseOutage'>): string {
  if (outage === undefined) return ''
  return `PostgreSQL UNAVAILABLE for ${outage.seconds} s (${outage.code}): shares in memory serve until the next epoch activates`
}

export function assessGas(money: Funding | null): Dependency {
  const subject = { kind: 'gas' } as const
  if (money === null) return stateOf(subject, 'unknown', 'balance not read yet')
  if (!isBalanceLow(money)) return stateOf(subject, 'ok', describeFunding(money))
  const action = `Send it ${ether(money.year - money.balance)} for a year of epochs.`
  return stateOf(subject, 'warning', `${describeFunding(money)}: LOW, add ETH for gas`, action)
}

export type CollateralNeed = {
  kind: 'tdx-collateral' | 'amd-crl'
  what: string
  /** The setting below `attestation` that names its folder. */
  setting: string
  done: boolean
  /** Another enabled method can do without. */
  optional: boolean
}

/** @param expiries - Of everything that is loaded. */
export function assessCollateral(
  facts: { needs: readonly CollateralNeed[]; expiries: readonly Expiry[]; warnDays: number },
  nowSeconds: number,
): Dependency {
  const subject = { kind: 'collateral' } as const
  const { needs, expiries, warnDays } = facts
  const fetch = 'Run `eigenx-tee kms collateral fetch`, and set collateral.refresh_hours.'
  const byDate = expiries.toSorted((a, b) => a.expiresAt - b.expiresAt)
  const describe = ({ kind, name, expiresAt }: Expiry): string =>
    expiresAt <= nowSeconds
      ? `${kind} ${name} EXPIRED ${describeSeconds(nowSeconds - expiresAt)} ago`
      : `${kind} ${name} expires in ${describeSeconds(expiresAt - nowSeconds)}`
  const expired = byDate.find(
    ({ kind, expiresAt }) => expiresAt <= nowSeconds && needs.some((need) => need.kind === kind),
  )
  if (expired !== undefined) return stateOf(subject, 'critical', describe(expired), fetch)
  const missing = needs.find(({ done }) => !done)
  if (missing !== undefined) {
    const summary = `attestation.${missing.setting} lacks ${missing.what}`
    return stateOf(subject, missing.optional ? 'warning' : 'critical', summary, fetch)
  }
  const [first] = byDate
  if (first === undefined) return stateOf(subject, 'ok', 'none is loaded or required')
  if (first.expiresAt - nowSeconds >= warnDays * 86_400)
    return stateOf(subject, 'ok', `valid; ${describe(first)}`)
  const isRoot = !['tdx-collateral', 'amd-crl'].includes(first.kind)
  const action = isRoot ? 'Update eigenx-tee, which ships the vendors’ roots.' : fetch
  return stateOf(subject, 'warning', describe(first), action)
}

export function assessBackup(key: KeyReport, platform?: string): Dependency {
  const subject = { kind: 'backup', platform } as const
  const { backup, shareHeld } = key
  const repair = 'Check that backup.path is writable and has free space.'
  if (backup === undefined) return stateOf(subject, 'unknown', 'not reported')
  const summary = describeBackup(key)
  if (backup.error !== null) return stateOf(subject, 'critical', summary, repair)
  if (backup.state === 'current') return stateOf(subject, 'ok', summary)
  const action = backup.automatic ? repair : 'Configure [backup] in operator.toml.'
  return stateOf(subject, shareHeld ? 'warning' : 'unknown', summary, action)
}

export function describeBackup({ backup }: KeyReport): string {
  if (backup === undefined) return ''
  const state = {
    current: `current (epoch ${backup.epoch})`,
    stale: `STALE (epoch ${backup.epoch}): recovery needs other members' backups of that epoch`,
    unusable: `UNUSABLE (epoch ${backup.epoch}): too few members of that epoch remain`,
    none: 'NONE',
  }[backup.state]
  if (backup.error !== null) return `${state}; automatic backups FAIL with ${backup.error}`
  return backup.automatic ? state : `${state}; automatic backups are off`
}

/** @param copiedAtMs - `undefined` if no copy job reports to this operator; in 1970 before its first success. */
export function assessOffsiteCopy(copiedAtMs: number | undefined, nowMs: number): Dependency[] {
  if (copiedAtMs === undefined) return []
  const subject = { kind: 'offsite' } as const
  const seconds = Math.abs(nowMs - copiedAtMs) / 1000
  const age =
    new Date(copiedAtMs).getUTCFullYear() <= 1970
      ? 'never copied'
      : `copied ${describeSeconds(seconds)} ago`
  if (seconds <= MAX_OFFSITE_AGE_SECONDS) return [stateOf(subject, 'ok', age)]
  const action = 'Read the log of the copy job. With the chart, that is the container `offsite`.'
  return [stateOf(subject, 'warning', `STALE, ${age}`, action)]
}

/** @param difference - `undefined` without an exact member list. */
export function assessMemberList(
  difference: NonNullable<KeyReport['protocol']>['listDifference'],
  platform?: string,
): Dependency[] {
  if (difference === undefined) return []
  const subject = { kind: 'members', platform } as const
  const { otherKey, unlisted, missing } = difference
  const name = (text: string, operators: readonly string[]): string[] =>
    operators.length === 0 ? [] : [`${text}: ${operators.join(' ')}`]
  const parts = [
    ...name('registered with ANOTHER SIGNING KEY', otherKey),
    ...name('registered, but not listed', unlisted),
    ...name('listed, but unregistered, leaving or not yet admitted', missing),
  ]
  if (parts.length === 0) return [stateOf(subject, 'ok', 'matches the registry')]
  const action =
    'If those operators confirm the change, adopt a new list with `eigenx-tee kms apply`. Otherwise have the registry corrected.'
  return [
    stateOf(
      subject,
      otherKey.length > 0 ? 'critical' : 'warning',
      `NO RESHARE; ${parts.join('; ')}`,
      action,
    ),
  ]
}

/** A new key may wait an hour for its reshare, whose output must then become final. */
const MAX_KEY_OVERDUE_SECONDS = 7200

/** @returns Nothing unless the operator's new encryption key has waited too long for a share. */
export function assessEncryptionKey(overdueSeconds = 0, platform?: string): Dependency[] {
  if (overdueSeconds <= MAX_KEY_OVERDUE_SECONDS) return []
  const summary = `NOT REPLACED: the new key has waited ${describeSeconds(overdueSeconds)} for a reshare`
  const action =
    "Check that peers reach this operator's URL and that reshares succeed. If no outage explains the wait, treat this operator's keys as stolen: docs/how-to/alert-runbook.md#encryptionkeynotreplaced."
  return [stateOf({ kind: 'encryption', platform }, 'warning', summary, action)]
}

/** @param failedStep - What the audit log last failed to do, apart from writing to the output. */
export function assessAuditLog(
  { failure, recentlyLost }: OutputHealth,
  failedStep: 'stored' | 'signed' | undefined,
): Dependency {
  const subject = { kind: 'audit' } as const
  const repair =
    'Repair the program or the disk that takes the operator’s output. After EPIPE, restart the operator.'
  if (failure !== undefined)
    return stateOf(subject, 'critical', `standard output CANNOT BE WRITTEN (${failure})`, repair)
  if (recentlyLost > 0)
    return stateOf(subject, 'warning', `${recentlyLost} lines of output were recently LOST`, repair)
  if (failedStep === undefined) return stateOf(subject, 'ok', 'is being written')
  const action = 'Check the store and the signer. The log has the error.'
  return stateOf(subject, 'warning', `cannot be ${failedStep}`, action)
}

const PROXY_FAULTS = {
  unlisted: [
    'all clients share one rate limit, because a proxy is not in listen.trusted_proxies',
    'List the addresses of every proxy there, and send the operator SIGHUP.',
  ],
  'no-address': [
    'all clients share one rate limit, because the proxy does not pass on their addresses',
    'Let the proxy append the client’s address to X-Forwarded-For.',
  ],
  unknown: [
    'all clients share one rate limit, unless the proxy connects from their own addresses',
    'Let the proxy append to X-Forwarded-For, and list it in listen.trusted_proxies.',
  ],
} as const
export type ProxyFault = keyof typeof PROXY_FAULTS

export function assessProxy(fault: ProxyFault): Dependency {
  const [summary, action] = PROXY_FAULTS[fault]
  return stateOf({ kind: 'proxy' }, 'warning', summary, action)
}

/** Why the running configuration is not the file's. */
export type ReloadProblem =
  | { kind: 'failed'; field: string }
  | { kind: 'held' }
  | { kind: 'restart'; needRestart: readonly string[] }

/** The report is public, so it names settings, but neither values nor paths. */
export function assessConfiguration(problem: ReloadProblem | undefined): Dependency {
  const subject = { kind: 'configuration' } as const
  if (problem === undefined) return stateOf(subject, 'ok', 'loaded')
  if (problem.kind === 'restart') {
    const summary = `a change of ${problem.needRestart.join(', ')} needs a restart`
    return stateOf(subject, 'warning', summary, 'Restart the operator while the set can spare it.')
  }
  if (problem.kind === 'held') {
    const summary = 'the changed file was not reloaded, because it may be incomplete'
    return stateOf(subject, 'warning', summary, 'If it is complete, send the operator SIGHUP.')
  }
  const where = /^[\w.]{1,60}$/.test(problem.field) ? ` at ${problem.field}` : ''
  return stateOf(
    subject,
    'critical',
    `the last reload failed${where}, so the previous settings stay active`,
    'Correct operator.toml before the next restart. The log has the error.',
  )
}

/** @param dates - The coming ends of guests and of TCB grace periods, earliest first. */
export function assessGuestDates(
  dates: readonly Expiry[],
  warnDays: number,
  nowSeconds: number,
): Dependency {
  const subject = { kind: 'guests' } as const
  const [first] = dates
  if (first === undefined) return stateOf(subject, 'ok', 'no end date is coming')
  const left = first.expiresAt - nowSeconds
  const summary = `${first.kind} ${first.name} ends in ${describeSeconds(left)}`
  if (left >= warnDays * 86_400) return stateOf(subject, 'ok', summary)
  const action =
    first.kind === 'guest'
      ? 'Its pods get no key after that. Check that they have moved to another guest.'
      : 'Hosts below that floor are refused after that. Look for grants with the mark tcb-grace.'
  return stateOf(subject, 'warning', summary, action)
}
