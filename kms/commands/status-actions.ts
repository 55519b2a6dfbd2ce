/** What `kms status` does. Loaded only when it runs. @module */
import { tryJson } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { describeFunding, isBalanceLow } from '../chain/funding.ts'
import { loadKmsConfig } from '../config/load.ts'
import { usage } from '../errors.ts'
import { createNonce } from '../peer/probe.ts'
import { describeBackup, describeOutage, isProblem } from '../telemetry/dependencies.ts'
import { type KeyReport, StatusReport } from '../telemetry/report.ts'
import { describeFindings } from './describe-findings.ts'
import {
  describeGuest,
  describeOperators,
  describeRefusals,
  describeTolerances,
} from './describe-set.ts'
import { readOperator } from './read-operator.ts'

const STATUS_TIMEOUT_MS = 10_000
const MAX_REPORT_BYTES = 262_144
const STALLED = 'STALLED: a reshare is overdue'

export type StatusOptions = { config?: string; url?: string; json: boolean }

/**
 * @returns Text or JSON.
 * @throws EigenxError KEY_NOT_READY if the operator cannot serve keys.
 */
export async function showStatus(input: StatusOptions): Promise<string> {
  const report = await fetchReport(await statusUrl(input))
  const text = input.json ? JSON.stringify(report, null, 2) : describeReport(report)
  const own = report.set?.operators.find(({ operator }) => operator === report.operator)
  const blocked = own?.isBlocked ? own.problem : undefined
  const causes = [...report.reasons, report.refusesAll ?? [], blocked ?? []].flat()
  if (report.status === 'ready' && causes.length === 0) return text
  process.stdout.write(`${text}\n`)
  throw new EigenxError(
    'KEY_NOT_READY',
    `The operator cannot serve keys: ${causes.join('; ')}.`,
    {},
  )
}

export async function statusUrl(input: Omit<StatusOptions, 'json'>): Promise<string> {
  if (input.url !== undefined) return input.url.replace(/(?<!\/)\/+$/, '')
  if (input.config === undefined) throw usage('Give --url or --config.')
  const { listen } = await loadKmsConfig(input.config)
  if (listen.port === 0) throw usage('listen.port is 0 (any free port): give --url.')
  const host = ['0.0.0.0', '::'].includes(listen.host) ? '127.0.0.1' : listen.host
  return `http://${host.includes(':') ? `[${host}]` : host}:${listen.port}`
}

/** @throws EigenxError AGENT_UNREACHABLE, AGENT_PROTOCOL, TIMEOUT */
export async function fetchReport(
  url: string,
  timeoutMs = STATUS_TIMEOUT_MS,
): Promise<StatusReport> {
  const { body } = await readOperator({
    url: `${url}/health/ready?nonce=${createNonce()}`,
    timeoutMs,
    maxBytes: MAX_REPORT_BYTES,
    peer: `The operator at ${url}`,
  })
  const parsed = StatusReport.safeParse(tryJson(body))
  if (parsed.success) return parsed.data
  throw new EigenxError(
    'AGENT_PROTOCOL',
    'The response is not the health report of an operator of this version.',
    { reason: 'health report' },
  )
}

/** Rows without text are omitted. */
type Rows = readonly Row[]
type Row = readonly [name: string, text: string | null | undefined]

/** Listed even when they are healthy, because no other row describes them. */
const LISTED_DEPENDENCIES = ['rpc', 'clock', 'store', 'collateral', 'offsite', 'members']

function describeReport(report: StatusReport): string {
  const { set, protocol, platforms: tenants } = report
  const protocolRows: Rows =
    protocol === null ? [['protocol', 'not started']] : describeProtocol(protocol)
  const rows: Rows = [
    ...describeSetTolerance(report),
    ['status', report.status === 'ready' ? 'ready' : `waiting: ${report.reasons.join('; ')}`],
    ...describeProblems(report),
    ['operator', `${report.operator} on chain ${report.chainId}`],
    ['version', report.version],
    ['policy', report.refusesAll && `REFUSES EVERY POD: ${report.refusesAll}`],
    ['database', describeOutage(report)],
    ['key', describeKey(report)],
    ['backup', describeBackup(report)],
    ['chain', describeFinality(report)],
    ...describeOtherDependencies(report),
    ['dealers', report.dealers.join(' ')],
    ...protocolRows,
    ...tenants.flatMap(describeTenant),
    ...report.expiring.map(
      ({ kind, name, expiresAt }): Row => ['expires', `${kind} ${name}: ${isoTime(expiresAt)}`],
    ),
    ['account', describeAccount(report)],
    ...report.machines.map(describeMachine),
    ['replica', describeReplica(report)],
    ['uptime', `${report.uptimeSeconds} s`],
  ]

  const ownLines = rows.flatMap(([name, text]) => (text ? `${name.padEnd(9)} ${text}` : []))
  const operatorLines = set ? describeOperators(set, describeRefusals(set)) : []
  const sections = [ownLines, operatorLines].filter((lines) => lines.length > 0)
  return sections.map((lines) => lines.join('\n')).join('\n\n')
}

function describeSetTolerance({ set }: StatusReport): Rows {
  if (!set) return [['tolerance', 'not reported by this release: run `eigenx-tee network status`']]
  const tolerances = describeTolerances(set).map((summary): Row => ['tolerance', summary])
  const guests = (set.guests ?? []).map((guest): Row => ['guest', describeGuest(guest)])
  return [...tolerances, ...guests]
}

function describeProblems({ dependencies = [] }: StatusReport): Rows {
  return dependencies
    .filter(isProblem)
    .map(
      ({ state, name, summary, action }): Row => [
        state.toUpperCase(),
        `${name}: ${summary}. ${action}`,
      ],
    )
}

function describeOtherDependencies({ dependencies = [] }: StatusReport): Rows {
  return dependencies
    .filter((dependency) => !isProblem(dependency) && LISTED_DEPENDENCIES.includes(dependency.kind))
    .map(({ state, name, summary }): Row => [state, `${name}: ${summary}`])
}

function describeFinality({ finality }: StatusReport): string {
  if (finality === null) return 'not read yet'
  return `final block ${finality.block}, ${finality.lagSeconds} s old, read ${finality.seenSecondsAgo} s ago`
}

function describeTenant(tenant: StatusReport['platforms'][number]): Rows {
  return [
    ['tenant', `${tenant.contract} on chain ${tenant.chainId}`],
    ['key', describeKey(tenant)],
    ['backup', describeBackup(tenant)],
    ...(tenant.protocol === null ? [] : describeProtocol(tenant.protocol)),
  ]
}

function describeAccount({ money: funding }: StatusReport): string {
  if (!funding) return ''
  return `${describeFunding(funding)}${isBalanceLow(funding) ? ': LOW, add ETH for gas' : ''}`
}

function describeMachine({ operator, shows, isRefused }: StatusReport['machines'][number]): Row {
  const rejection = isRefused ? ': ATTESTATION REJECTED, see epoch.attested' : ''
  return ['machine', `${operator}: ${shows}${rejection}`]
}

function describeReplica({ replica }: StatusReport): string {
  if (!replica) return ''
  return replica.isOurs ? 'leader' : `follows ${replica.leader}`
}

const describeKey = ({ keyVersion, ...key }: KeyReport): string =>
  keyVersion === null
    ? 'none'
    : `version ${keyVersion}, active since ${isoTime(keyVersion)} (epoch ${key.epoch}, ${key.threshold} of ${key.participants}), share ${key.shareHeld ? 'held' : 'MISSING'}`

function describeProtocol(protocol: NonNullable<StatusReport['protocol']>): Rows {
  const { phase, nextEpoch, openSeconds, nextEpochAt, nextActivation } = protocol
  const openSuffix = openSeconds === null ? '' : `, open for ${openSeconds} s`
  const stalledSuffix = protocol.stalled ? `, ${STALLED}` : ''
  const attempt = `${protocol.dealt.length} dealings of at least ${protocol.dealingsNeeded}, ${protocol.signatures} signatures of ${protocol.signaturesNeeded}`
  const missing = `${protocol.membersMissing} MISSING: no epoch before they are registered`
  const listIfAny = (prefix: string, names: readonly string[]) =>
    names.length === 0 ? '' : `${prefix}${names.join(' ')}`
  const { unverifiedEpoch } = protocol
  const unverified = `epoch ${unverifiedEpoch} is NOT VERIFIED: its predecessor's share is kept, and the members repudiate it if nobody dealt it`
  const due = nextEpochAt === null ? '' : `epoch due from ${isoTime(nextEpochAt)}`

  // A row whose text is '' is not shown.
  return [
    ['protocol', `epoch ${nextEpoch} ${phase}${openSuffix}${stalledSuffix}`],
    [
      'registry',
      protocol.registered === false ? 'NOT REGISTERED: run `eigenx-tee kms register`' : '',
    ],
    ...(protocol.failures ?? []).map(
      ({ what, code, count, since }) =>
        ['FAILING', `${what}: ${code}, ${count} times since ${isoTime(since)}`] as const,
    ),
    ['dealer', protocol.barred ? 'BARRED after an invalid dealing, for at most a day' : ''],
    ['recovery', describeRecovery(protocol)],
    ...(protocol.recovery?.offers ?? []).map(
      ({ operator, oldestEpoch, newestEpoch }) =>
        ['offer', `${operator}: epochs ${oldestEpoch} to ${newestEpoch}`] as const,
    ),
    ['attempt', protocol.dealingsNeeded > 0 ? attempt : ''],
    ['log', unverifiedEpoch === undefined ? '' : unverified],
    [
      'old share',
      listIfAny('kept until these confirm their new share: ', protocol.unconfirmed ?? []),
    ],
    ...describeFindings(protocol),
    ['late', protocol.late.join(' ')],
    ['leaving', protocol.leaving.join(' ')],
    ['newcomers', protocol.newcomers.join(' ')],
    ['waiting', listIfAny('until there are fewer newcomers: ', protocol.waiting)],
    ['members', protocol.membersMissing > 0 ? missing : ''],
    ['removals', describeRemovals(protocol)],
    ['unlisted', listIfAny('NO EPOCH with them, see epoch.members: ', protocol.unnamed)],
    nextActivation === null
      ? ['next', due]
      : ['next key', `active from ${isoTime(nextActivation)}`],
  ]
}

/** The rows of the status that say why there is no reshare, for `kms doctor`. */
export function findReshareProblems(protocol: NonNullable<StatusReport['protocol']>): string[] {
  const { stalled, late, removals, recovery } = protocol
  const names = [
    'FAILING',
    'members',
    'unlisted',
    'log',
    ...(stalled ? ['proved', 'observed', 'claimed', 'cause'] : []),
    ...(removals?.waiting ? ['removals'] : []),
    ...(recovery ? ['recovery'] : []),
  ]
  const rows = describeProtocol(protocol).filter(([name, text]) => text && names.includes(name))
  return [
    ...(stalled ? [`${STALLED}; late: ${late.join(' ') || 'nobody'}`] : []),
    ...rows.map((row) => row.join(' ')),
  ]
}

export function describeRemovals({
  removals,
}: Pick<NonNullable<StatusReport['protocol']>, 'removals'>): string {
  if (removals === undefined) return ''
  const { established, removable, waiting } = removals
  if (waiting === undefined)
    return `${removable} of ${established.length} established members may be removed now`
  const { operators, reason, until } = waiting
  const names = operators.join(' ')
  const time = until === null ? '' : `${isoTime(until)} or `
  if (reason === 'unknown')
    return `WAITING for ${names}: this operator started from a checkpoint and may not know all recent removals. It deals from ${time}once half of the established members have dealt`
  return `BLOCKED for ${names}: only a third of the established members may be removed in seven days. No reshare until ${time}${operators.length - removable} of these register again`
}

export function describeRecovery({ recovery, latest }: NonNullable<KeyReport['protocol']>): string {
  if (recovery === undefined) return ''
  const { fromEpoch, offers, offersNeeded } = recovery
  if (fromEpoch !== null) return `resharing from the backups of epoch ${fromEpoch}`
  if (offers.length === 0)
    return latest === undefined
      ? 'reading the epoch log'
      : `waiting for epoch ${latest.epoch} to settle`
  return `waiting for at least ${offersNeeded} offers with a common epoch; ${offers.length} members have run \`kms recover\``
}

const isoTime = (unixSeconds: number): string => {
  const date = new Date(1000 * unixSeconds)
  return Number.isNaN(date.getTime()) ? `${unixSeconds}` : date.toISOString()
}
