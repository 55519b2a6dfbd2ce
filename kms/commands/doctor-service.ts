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
import type { KeyReport, StatusReport } from '../telemetry/report.ts'
import { checkTolerance } from './doctor-health.ts'
import { describeRecovery, fetchReport, findReshareProblems } from './status-actions.ts'

/** `quorum` comes before this operator's own share, which depends on it. */
export async function checkService(
  deps: MembershipDeps,
  config: KmsConfig,
): Promise<{ quorum: ChecklistItem[]; service: ChecklistItem[]; report?: StatusReport }> {
  const { publicUrl } = config.listen
  const report =
    publicUrl === undefined
      ? undefined
      : await fetchReport(publicUrl.replace(/(?<!\/)\/+$/, '')).catch(refusalAsNothing())
  const refusal = whyAllRequestsAreRefused(config, Date.now() / 1000) ?? report?.refusesAll
  const allowed: ChecklistItem = {
    done: refusal === undefined,
    text: 'the attestation policy admits a guest image',
    next: `Every pod is refused, because ${refusal}. \`eigenx-tee kms apply\` adopts the guests of a network file.`,
  }
  const tdxMembers = report?.machines.flatMap((machine) => warnOfTdxMember(machine) ?? []) ?? []
  const warnings = [...(config.warnings ?? []), ...tdxMembers].map((text) => warn(text))
  if (report === undefined) return { quorum: [], service: [allowed, ...warnings] }
  const fileHash = hashPolicy(publishPolicy(config))
  const quorum: ChecklistItem[] = []
  const service: ChecklistItem[] = [
    allowed,
    ...warnings,
    {
      done: report.status === 'ready',
      text: 'the process is ready',
      next: `It reports: ${report.reasons.join('; ')}.`,
    },
  ]
  if ((report.policyHash ?? fileHash) !== fileHash)
    service.push({
      ...warn('the running process has another attestation policy than this configuration file'),
      next: 'Send it SIGHUP, or check which file it reads.',
    })
  const outage = describeOutage(report)
  if (report.replica !== null)
    quorum.push({ done: outage === '', text: 'the database is available', next: outage })
  for (const key of [deps, ...(deps.tenants ?? [])]) {
    const { delegation } = key.domain
    const own =
      delegation === undefined
        ? report
        : report.platforms.find(
            ({ chainId, contract }) =>
              chainId === delegation.chainId && contract === delegation.contract,
          )
    const name = delegation === undefined ? 'master key' : `delegation key ${delegation.contract}`
    for (const problem of own?.protocol ? findReshareProblems(own.protocol) : [])
      service.push(warn(`reshares of the ${name}: ${problem}`))
    if (own === undefined || own.epoch === null) continue
    quorum.push(checkQuorum(name, own, await countHolders(key, own.members, own.epoch)))
    const { state, summary, action } = assessBackup(own)
    if (own.backup !== undefined)
      service.push({
        done: state === 'ok',
        optional: !own.backup.automatic,
        text: `backup of the ${name}: ${summary}`,
        next: action,
      })
  }
  for (const { operator, shows, isRefused } of report.machines)
    if (isRefused) service.push(warn(`operator ${operator}: ${shows}: ATTESTATION REJECTED`))
  return { quorum, service: [...service, ...(await checkTolerance(deps, config, report))], report }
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
