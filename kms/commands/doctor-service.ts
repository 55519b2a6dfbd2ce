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

/**
 * @returns `quorum`: whether the database is up and enough members hold each key. The checklist
 * shows these before this operator's own share, which depends on them. `service`: all other checks.
 * `report`: the status of the running process, if it responds.
 */
export async function checkService(
  deps: MembershipDeps,
  config: KmsConfig,
): Promise<{ quorum: ChecklistItem[]; service: ChecklistItem[]; report?: StatusReport }> {
  const { publicUrl } = config.listen
  const report =
    publicUrl === undefined
      ? undefined
      : await fetchReport(publicUrl.replace(TRAILING_SLASHES, '')).catch(refusalAsNothing())
  const policy = checkPolicy(config, report)
  if (report === undefined) return { quorum: [], service: policy }

  const service = [...policy, ...checkProcess(config, report)]
  const quorum = checkDatabase(report)

  for (const keyDeps of [deps, ...(deps.tenants ?? [])]) {
    const { delegation } = keyDeps.domain
    const name = delegation === undefined ? 'master key' : `delegation key ${delegation.contract}`
    const key = findKeyReport(report, delegation)
    if (key === undefined) continue

    service.push(...checkReshares(name, key))
    // Without an active epoch there are no shares to count or back up.
    if (key.epoch === null) continue
    quorum.push(checkQuorum(name, key, await countHolders(keyDeps, key.members, key.epoch)))
    service.push(...checkBackup(name, key))
  }

  for (const { operator, shows: attested, isRefused } of report.machines)
    if (isRefused) service.push(warn(`operator ${operator}: ${attested}: ATTESTATION REJECTED`))
  service.push(...(await checkTolerance(deps, config, report)))
  return { quorum, service, report }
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

function checkQuorum(name: string, key: KeyReport, holders: number): ChecklistItem {
  return {
    done: holders >= (key.threshold ?? 1),
    text: `the ${name} is available: ${holders} members report a share, ${key.threshold} are needed`,
    next: key.protocol?.recovery?.requested
      ? `Recovery: ${describeRecovery(key.protocol)}.`
      : `No reshare is possible. Bring unreachable members back. If their shares are lost, at least ${key.threshold} members must run \`eigenx-tee kms recover\` with backups of a common epoch; without those the key is lost.`,
  }
}
