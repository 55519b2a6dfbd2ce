/** What the operators report about themselves, for `network status`. Pure. @module */
import { type GuestPlatform, isEnabled } from '../../kms/config/guests.ts'
import type { PublishedPolicy } from '../../kms/config/published-policy.ts'
import type { Health } from '../../kms/peer/health.ts'
import { isProblem } from '../../kms/telemetry/dependencies.ts'
import type { Dependency } from '../../kms/telemetry/fields.ts'
import { findOtherRegistry, IS_CERTAIN } from './operator-state.ts'
import { findMissingCollateral } from './served-hosts.ts'

/** Of one operator. */
const MAX_PROBLEMS = 16
const TOPICS = {
  gas: ['gas'],
  backups: ['backup', 'offsite'],
  providers: ['rpc', 'chain', 'history'],
}

export type OperatorReport = {
  dependencies: readonly Dependency[]
  /** Its exact member list, compared with that of the network file. */
  memberList: 'same' | 'other' | 'none'
}

/** By operator; `null` if it sent no report. */
export type OperatorReports = Readonly<Record<string, OperatorReport | null>>

/** @param listHash - Of the network file's exact member list. */
export function toReport(
  health: Health | undefined,
  listHash: string | undefined,
): OperatorReport | null {
  if (health === undefined) return null
  const { dependencies = [], proxy, memberListHash: own } = health
  return {
    dependencies: proxy === undefined ? dependencies : [...dependencies, proxy],
    memberList: own === undefined ? 'none' : own === listHash ? 'same' : 'other',
  }
}

/** Why an operator refuses every pod of the network or of one platform, although it says that it is ready. */
export function whyNoPodIsServed(
  health: Health,
  policy: PublishedPolicy | undefined,
  { appController, nowSeconds }: { appController: string; nowSeconds: number },
  platform?: GuestPlatform,
): string | undefined {
  const missing = policy?.methods
    .filter((method) => (platform ? isEnabled(platform, [method]) : method !== 'ecdsa'))
    .map((method) => findMissingCollateral(policy, health, method, { publicEnv: {}, nowSeconds }))
  const ofAll = missing?.every((one) => one && IS_CERTAIN[one.code]) ? missing[0] : undefined
  return (findOtherRegistry(health, appController) ?? ofAll)?.message
}

/** A label and a line for each topic. @param fileList - The file's member list against the registry. */
export function summariseReports(
  reports: OperatorReports,
  fileList: Dependency | undefined,
): [string, string][] {
  const all = Object.values(reports)
  const topics = Object.entries(TOPICS).map(([topic, kinds]): [string, string] => {
    const states = all.map((report) => stateOf(report, kinds))
    const counts = [...new Set(states)]
      .sort()
      .map((state) => `${state} at ${states.filter((one) => one === state).length}`)
    return [topic, `${counts.join(', ') || 'ok at 0'} of ${all.length} operators`]
  })
  const running = (list: OperatorReport['memberList']): string =>
    `${all.filter((report) => report?.memberList === list).length} of ${all.length} operators run`
  const members = fileList
    ? `${running('same')} the file’s list. That list: ${fileList.summary}`
    : `the file has no exact list, and ${running('other')} one`
  return [['members', members], ...topics]
}

function stateOf(report: OperatorReport | null, kinds: readonly string[]): string {
  const found = report?.dependencies.filter(({ kind }) => kinds.includes(kind)) ?? []
  if (found.some(isProblem)) return 'PROBLEM'
  return found.some(({ state }) => state === 'ok') ? 'ok' : 'unknown'
}

/** The lines below an operator's row. */
export function listProblems(
  report: OperatorReport | null | undefined,
  hasFileList: boolean,
): string[] {
  if (!report) return ['sends no full status report']
  const lines = report.dependencies
    .filter(isProblem)
    .slice(0, MAX_PROBLEMS)
    .map(({ name, summary, action }) => `${name}: ${summary}. ${action}`.trimEnd())
  if (report.memberList === 'other') lines.push('runs a member list that is not the file’s')
  if (report.memberList === 'none' && hasFileList) lines.push('runs NO exact member list')
  return lines
}
