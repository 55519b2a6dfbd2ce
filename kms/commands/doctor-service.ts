/** The checks of `kms doctor` that say whether pods get keys, and will after a disk loss. @module */
import { refusalAsNothing } from '../../sdk/errors.ts'
import { warnOfTdxMember } from '../config/attested-warnings.ts'
import { whyAllRequestsAreRefused } from '../config/guest-images.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { hashPolicy, publishPolicy } from '../config/published-policy.ts'
import type { MembershipDeps } from '../membership/deps.ts'
import { countHolders } from '../membership/holders.ts'
import type { ChecklistItem } from '../membership/membership.ts'
import { assessBackup, describeOutage } from '../telemetry/dependencies.ts'
import { findKeyReport, type KeyReport, type StatusReport } from '../telemetry/report.ts'
import { checkTolerance } from './doctor-health.ts'
import { describeRecovery, fetchReport, findReshareProblems } from './status-actions.ts'

const TRAILING_SLASHES = /(?<!\/)\/+$/

type ServiceChecks = {
  /** Whether the database is up, and enough members hold a share of each key. */
  keyAvailability: ChecklistItem[]
  /** The policy, the process, reshares, backups and peers. */
  operation: ChecklistItem[]
  /** The status of the running process, if it responds. */
  report?: StatusReport
}

export async function checkService(
  deps: MembershipDeps,
  config: KmsConfig,
): Promise<ServiceChecks> {
  const { publicUrl } = config.listen
  const report =
    publicUrl === undefined
      ? undefined
      : await fetchReport(publicUrl.replace(TRAILING_SLASHES, '')).catch(refusalAsNothing())
  const policy = checkPolicy(config, report)
  if (report === undefined) return { keyAvailability: [], operation: policy }

  const operation = [...policy, ...checkProcess(config, report)]
  const keyAvailability = checkDatabase(report)

  // `deps` itself is for the master key. Each tenant has a delegation key.
  for (const keyDeps of [deps, ...(deps.tenants ?? [])]) {
    const { delegation } = keyDeps.domain
    const name = delegation === undefined ? 'master key' : `delegation key ${delegation.contract}`
    const key = findKeyReport(report, delegation)
    if (key === undefined) continue

    operation.push(...checkReshares(name, key))
    // Without an active epoch there are no shares to count or back up.
    if (key.epoch === null) continue
    keyAvailability.push(
      checkHolders(name, key, await countHolders(keyDeps, key.members, key.epoch)),
    )
    operation.push(...checkBackup(name, key))
  }

  for (const { operator, shows: attested, isRefused } of report.machines)
    if (isRefused) operation.push(warn(`operator ${operator}: ${attested}: ATTESTATION REJECTED`))
  operation.push(...(await checkTolerance(deps, config, report)))
  return { keyAvailability, operation, report }
}

function checkPolicy(config: KmsConfig, report: StatusReport | undefined): ChecklistItem[] {
  const refusal = whyAllRequestsAreRefused(config, Date.now() / 1000) ?? report?.refusesAll
  const allowed: ChecklistItem = {
    done: refusal === undefined,
    text: 'the attestation policy admits a guest image',
    next: `Every pod is refused, because ${refusal}. \`eigenx-tee kms apply\` adopts the guests of a network file.`,
  }

  const tdxMembers = report?.machines.flatMap((machine) => warnOfTdxMember(machine) ?? []) ?? []
  const warnings = [...(config.warnings ?? []), ...tdxMembers].map((text) => warn(text))
  return [allowed, ...warnings]
}

function checkProcess(config: KmsConfig, report: StatusReport): ChecklistItem[] {
  const fileHash = hashPolicy(publishPolicy(config))
  const ready: ChecklistItem = {
    done: report.status === 'ready',
    text: 'the process is ready',
    next: `It reports: ${report.reasons.join('; ')}.`,
  }
  // Earlier versions report no hash.
  if (report.policyHash === undefined || report.policyHash === fileHash) return [ready]

  const outdated = warn(
    'the running process has another attestation policy than this configuration file',
  )
  return [ready, { ...outdated, next: 'Send it SIGHUP, or check which file it reads.' }]
}

function checkDatabase(report: StatusReport): ChecklistItem[] {
  const outage = describeOutage(report)
  // Only an operator with replicas has a database server.
  if (report.replica === null) return []
  return [{ done: outage === '', text: 'the database is available', next: outage }]
}

function checkReshares(name: string, { protocol }: KeyReport): ChecklistItem[] {
  const problems = protocol ? findReshareProblems(protocol) : []
  return problems.map((problem) => warn(`reshares of the ${name}: ${problem}`))
}

function checkBackup(name: string, key: KeyReport): ChecklistItem[] {
  const { state, summary, action } = assessBackup(key)
  if (key.backup === undefined) return []
  const text = `backup of the ${name}: ${summary}`
  return [{ done: state === 'ok', optional: !key.backup.automatic, text, next: action }]
}

const warn = (text: string): ChecklistItem => ({ done: false, optional: true, text, next: '' })

function checkHolders(name: string, key: KeyReport, holders: number): ChecklistItem {
  return {
    done: holders >= (key.threshold ?? 1),
    text: `the ${name} is available: ${holders} members report a share, ${key.threshold} are needed`,
    next: key.protocol?.recovery?.requested
      ? `Recovery: ${describeRecovery(key.protocol)}.`
      : `No reshare is possible. Bring unreachable members back. If their shares are lost, at least ${key.threshold} members must run \`eigenx-tee kms recover\` with backups of a common epoch; without those the key is lost.`,
  }
}
