/**
 * An operator's public status report, for `/health/ready` and `kms status`. Logs and metrics, in
 * the other files of this folder, are private.
 * @module
 */
import * as z from 'zod'
import type { Address } from '../../sdk/chain/types.ts'
import type { Funding } from '../chain/funding.ts'
import type { TenantConfig } from '../config/operator-toml.ts'
import type { BackupFacts } from '../custody/auto-backup.ts'
import { BACKUP_STATES, backupStateOf } from '../custody/backup-status.ts'
import type { KeyService } from '../epoch/key-versions.ts'
import { type EpochStatus, PHASES } from '../epoch/rules/status.ts'
import type { Lease } from '../store/store.ts'
import { Dependency, line, operator } from './fields.ts'
import { SetView } from './set-view.ts'

const MAX_EXPIRING = 64
/**
 * Providers fail briefly, so the operator becomes unready only after the chain was unreadable this
 * long.
 */
const CHAIN_FAILURE_GRACE_MS = 30_000

/** The operator's mutable status, which `start/` updates. */
export type NodeStatus = {
  startedAtMs: number
  /** The result of the last successful poll of the chain. */
  chain?: {
    finalizedBlock: bigint
    finalizedAtSeconds: number
    newestAtSeconds: number
    seenAtMs: number
  }
  /** Why the chain cannot be read, and since when. */
  chainFailure?: { reason: string; sinceMs: number } | undefined
  /** The transaction account's last known balance, and its costs in a set of that size. */
  money?: (members: number) => Funding
  /** False once shutdown has begun. */
  accepting: boolean
}

const operators = z.array(operator).readonly()

const Expiries = z.array(z.object({ kind: line, name: line, expiresAt: z.number() })).readonly()

/** The progress of the epoch protocol. */
const Protocol = z.object({
  phase: z.enum(PHASES),
  /** The pending or next epoch. */
  nextEpoch: z.number(),
  /** Since this operator saw that epoch open; `null` while none is. */
  openSeconds: z.number().nullable(),
  stalled: z.boolean(),
  /**
   * Unix seconds from which the next epoch is due; `null` when only a change of members brings one.
   */
  nextEpochAt: z.number().nullable(),
  /** Unix seconds at which the pending output in the log activates; `null` if there is none. */
  nextActivation: z.number().nullable(),
  /** The dealers whose dealings for the newest attempt have arrived. */
  dealt: z.array(operator).readonly(),
  dealingsNeeded: z.number(),
  signatures: z.number(),
  signaturesNeeded: z.number(),
  /** Operators whose dealing or signature is missing. */
  late: z.array(operator).readonly(),
  /** Registered operators that have announced a leave. */
  leaving: z.array(operator).readonly(),
  /** Those of them that stay members, because their leave would permit no committee. */
  waitingLeaves: operators.optional(),
  /** Members that a complaint in the log has convicted. This and the next three: see `Findings`. */
  barredDealers: operators.optional(),
  newSigningKeys: operators.optional(),
  failedProposers: operators.optional(),
  disputes: z
    .array(z.object({ member: operator, claimants: operators, isEstablished: z.boolean() }))
    .readonly()
    .optional(),
  /** Members that joined recently. */
  newcomers: z.array(operator).readonly(),
  /** Registered operators that are not members yet, because of the limit on newcomers. */
  waiting: z.array(operator).readonly(),
  /** Members that the next epoch lacks. */
  membersMissing: z.number(),
  /** Operators that `epoch.members` does not list, to which this operator does not deal. */
  unnamed: z.array(operator).readonly(),
  /** How the next epoch's members differ from `epoch.exact_members`, if that is set. */
  listDifference: z
    .object({ unlisted: operators, missing: operators, otherKey: operators })
    .optional(),
  /** The latest output in the log, which may not be final or active yet. */
  latest: z
    .object({ epoch: z.number(), shareHeld: z.boolean(), threshold: z.number().optional() })
    .optional(),
  /** The oldest output in the log that may be forged. */
  unverifiedEpoch: z.number().optional(),
  /** Members that have not confirmed their share, so that this operator keeps an older one. */
  unconfirmed: z.array(operator).readonly().optional(),
  /** The removal limit; see `RemovalStatus`. */
  removals: z
    .object({
      established: z.array(operator).readonly(),
      removable: z.number(),
      waiting: z
        .object({
          operators: z.array(operator).readonly(),
          reason: z.enum(['over-limit', 'unknown']),
          until: z.number().nullable(),
        })
        .optional(),
    })
    .optional(),
  registered: z.boolean().optional(),
  /** Whether a conviction keeps this operator from dealing in the next epoch. */
  barred: z.boolean().optional(),
  /** Steps that keep failing, other than for the network. `since` is in Unix seconds. */
  failures: z
    .array(z.object({ what: line, code: line, count: z.number(), since: z.number() }))
    .readonly()
    .optional(),
  recovery: z
    .object({
      requested: z.boolean(),
      offers: z.array(z.object({ operator, oldestEpoch: z.number(), newestEpoch: z.number() })),
      offersNeeded: z.number(),
      fromEpoch: z.number().nullable(),
    })
    .optional(),
})

/** This operator's status for one key. */
const Key = z.object({
  /** The activation time of the active key version in Unix seconds, if there is one. */
  keyVersion: z.number().nullable(),
  epoch: z.number().nullable(),
  outputHash: z.string().nullable(),
  threshold: z.number().nullable(),
  participants: z.number().nullable(),
  shareHeld: z.boolean(),
  /** The members of the active epoch; empty in reports of older operators. */
  members: z.array(operator).readonly().default([]),
  /** The dealers of the active epoch. */
  dealers: z.array(operator).readonly(),
  protocol: Protocol.nullable(),
  /** The newest backup, and the error code if automatic backups fail. */
  backup: z
    .object({
      state: z.enum(BACKUP_STATES),
      epoch: z.number().nullable(),
      automatic: z.boolean(),
      error: line.nullable(),
    })
    .optional(),
})
export type KeyReport = z.output<typeof Key>

export const StatusReport = z.object({
  status: z.enum(['ready', 'waiting']),
  /** Why the operator is not ready; empty when it is. */
  reasons: z.array(line),
  operator,
  chainId: z.number(),
  /** The apps' key. */
  ...Key.shape,
  /** The delegation tenants' keys, which do not affect readiness. */
  platforms: z
    .array(Key.extend({ chainId: z.number(), contract: operator }))
    .readonly()
    .default([]),
  finality: z
    .object({ block: z.number(), lagSeconds: z.number(), seenSecondsAgo: z.number() })
    .nullable(),
  /** What has expired or expires within `collateral.warn_days`, earliest first. */
  expiring: Expiries.default([]),
  /** In ETH: the account's balance, and the cost of a year of epochs at the current gas price. */
  money: z.object({ balance: z.number(), year: z.number() }).nullable().default(null),
  /** What operators' evidence proves about the machines that hold their encryption keys. */
  machines: z
    .array(z.object({ operator, shows: line, isRefused: z.boolean() }))
    .readonly()
    .default([]),
  /** The replica that runs the epoch protocol, if this operator has replicas. */
  replica: z.object({ leader: line, isOurs: z.boolean() }).nullable().default(null),
  /** The operator serves from memory meanwhile, so it stays ready. */
  databaseOutage: z.object({ code: line, seconds: z.number() }).optional(),
  /** Why the configuration makes the operator refuse every pod. */
  refusesAll: line.optional(),
  uptimeSeconds: z.number(),
  /** Of eigenx-tee. This and the following are absent in reports of earlier versions. */
  version: line.optional(),
  /** SHA-256 of what `/v2/policy` publishes. */
  policyHash: line.optional(),
  /** SHA-256 of `epoch.exact_members`, if that is set. */
  memberListHash: line.optional(),
  /** The contract from which the operator reads releases. */
  appController: operator.optional(),
  /** The vendors' roots, CRLs and DCAP collateral that are loaded. */
  collateral: Expiries.optional(),
  /** The whole set, as this operator's probes found it. It has no influence on `status`. */
  set: SetView.optional(),
  dependencies: z.array(Dependency).readonly().optional(),
  /** Set if the request for this report counted as a proxy's. It holds only for a request to the public URL. */
  proxy: Dependency.optional(),
})
export type StatusReport = z.output<typeof StatusReport>
type ProtocolReport = z.output<typeof Protocol>
/**
 * A root, collateral, guest or TCB grace period, and its expiry in Unix seconds. `kind` and `name` come from code and
 * configuration, never from a request.
 */
export type Expiry = StatusReport['expiring'][number]

type KeyFacts = {
  keys: Pick<KeyService, 'activeOutput'> & { active(): object | undefined }
  epoch: EpochStatus | undefined
  backups?: () => BackupFacts
}

type OperatorFacts = KeyFacts & {
  operator: Address
  chainId: number
  node: NodeStatus
  platforms?: readonly (KeyFacts & Pick<TenantConfig, 'chainId' | 'contract'>)[]
  /** How old the newest block may be for a grant; 0: any. */
  maxLagSeconds?: number
  expiries?: readonly Expiry[]
  machines?: StatusReport['machines']
  replica?: Pick<Lease, 'leader' | 'isOurs' | 'outage'> | undefined
  refusesAll?: string | undefined
  wrongSigningKey?: string | undefined
  /** How many days ahead an expiry is reported. */
  warnDays?: number
}

/** @param nowMs - Unix milliseconds. */
export function reportStatus(facts: OperatorFacts, nowMs: number): StatusReport {
  const { node, platforms: tenants = [] } = facts
  const masterKey = reportKey(facts, nowMs)
  const outage = facts.replica?.outage
  const reasons = whyNotReady(facts, masterKey, nowMs)

  return {
    status: reasons.length === 0 ? 'ready' : 'waiting',
    reasons,
    operator: facts.operator,
    chainId: facts.chainId,
    ...masterKey,
    platforms: tenants.map((tenant) => {
      const { chainId, contract } = tenant
      return { chainId, contract, ...reportKey(tenant, nowMs) }
    }),
    finality: finalityOf(node, nowMs),
    machines: facts.machines ?? [],
    expiring: expiringOf(facts.expiries ?? [], facts.warnDays ?? 0, nowMs),
    // Gas costs depend on the set's size. Before the first epoch, assume one member.
    money: node.money?.(masterKey.participants ?? 1) ?? null,
    replica: facts.replica ? { leader: facts.replica.leader, isOurs: facts.replica.isOurs } : null,
    databaseOutage: outage && {
      code: outage.code,
      seconds: Math.floor((nowMs - outage.sinceMs) / 1000),
    },
    refusesAll: facts.refusesAll,
    uptimeSeconds: Math.floor((nowMs - node.startedAtMs) / 1000),
  }
}

function whyNotReady(facts: OperatorFacts, key: KeyReport, nowMs: number): string[] {
  const { node } = facts
  const reasons: string[] = []
  if (!node.accepting) reasons.push('the operator is shutting down')
  if (facts.wrongSigningKey !== undefined) reasons.push(facts.wrongSigningKey)

  if (key.keyVersion === null) reasons.push('no key version is active yet')
  else if (!key.shareHeld) reasons.push('this operator holds no share of the active key version')

  const chainProblem = chainProblemOf(node, facts.maxLagSeconds ?? 0, nowMs)
  if (chainProblem !== undefined) reasons.push(chainProblem)
  return reasons
}

function finalityOf({ chain }: NodeStatus, nowMs: number): StatusReport['finality'] {
  if (chain === undefined) return null
  return {
    block: Number(chain.finalizedBlock),
    lagSeconds: Math.max(0, Math.floor(nowMs / 1000) - chain.finalizedAtSeconds),
    seenSecondsAgo: Math.max(0, Math.floor((nowMs - chain.seenAtMs) / 1000)),
  }
}

/** The part of a report about a tenant's key, or without a tenant about the master key. */
export function findKeyReport(
  report: StatusReport,
  tenant: { chainId: number; contract: string } | undefined,
): KeyReport | undefined {
  if (tenant === undefined) return report
  return report.platforms.find(
    ({ chainId, contract }) => chainId === tenant.chainId && contract === tenant.contract,
  )
}

function reportKey({ keys, epoch, backups }: KeyFacts, nowMs: number): KeyReport {
  const backup = backups?.()
  const { output, hash } = keys.activeOutput() ?? {}
  return {
    keyVersion: output?.activateAt ?? null,
    epoch: output?.epoch ?? null,
    outputHash: hash ?? null,
    threshold: output?.threshold ?? null,
    participants: output?.members.length ?? null,
    shareHeld: keys.active() !== undefined,
    members: output?.members.map(({ address }) => address) ?? [],
    dealers: output?.dealings.map(({ dealer }) => dealer) ?? [],
    protocol: epoch === undefined ? null : protocolOf(epoch, nowMs),
    backup: backup && {
      state: backupStateOf(backup.newest, output),
      epoch: backup.newest?.epoch ?? null,
      automatic: backup.automatic,
      error: backup.error ?? null,
    },
  }
}

export const CHAIN_UNREADABLE = 'the chain cannot be read'

/** Why the chain view makes every grant fail now, if it does. */
export function chainProblemOf(
  { chain, chainFailure }: NodeStatus,
  maxLagSeconds: number,
  nowMs: number,
): string | undefined {
  // The grace period applies only once the chain has been read.
  const isUnreadable =
    chainFailure !== undefined &&
    (chain === undefined || nowMs - chainFailure.sinceMs >= CHAIN_FAILURE_GRACE_MS)
  if (isUnreadable) return `${CHAIN_UNREADABLE}: ${chainFailure.reason}`
  if (chain === undefined) return undefined

  const lagSeconds = Math.floor(nowMs / 1000) - chain.newestAtSeconds
  return maxLagSeconds > 0 && lagSeconds > maxLagSeconds
    ? `the newest block of the chain is ${lagSeconds} seconds old, and ${maxLagSeconds} are allowed`
    : undefined
}

/** Parsing drops the fields that the report does not publish. */
function protocolOf(epoch: EpochStatus, nowMs: number): ProtocolReport {
  const { openedAt, nextEpochAt = null, nextActivation = null, signed } = epoch
  const openSeconds =
    openedAt === undefined ? null : Math.max(0, Math.floor((nowMs - openedAt) / 1000))
  const signatures = signed.length
  return Protocol.parse({ ...epoch, openSeconds, nextEpochAt, nextActivation, signatures })
}

function expiringOf(expiries: readonly Expiry[], days: number, nowMs: number): Expiry[] {
  const before = nowMs / 1000 + days * 86_400
  return expiries
    .filter(({ expiresAt }) => expiresAt < before)
    .sort((a, b) => a.expiresAt - b.expiresAt)
    .slice(0, MAX_EXPIRING)
}
