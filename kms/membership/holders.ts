/**
 * Queries the operators to find who holds a share. An output also lists members that were
 * unreachable during its reshare or have lost their store, so only the running processes know.
 * Their responses are unsigned: use them for advice only.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import type { Address, OperatorInfo, OperatorSet } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { isAbsent } from '../../sdk/protocol/terms.ts'
import type { Domain, Output } from '../../sdk/protocol/types.ts'
import { agreedActiveOutput, reportedOutputs } from './active-output.ts'
import type { DelegationKey, MembershipDeps, OperatorReport } from './deps.ts'

export type Quorum = { threshold: number; holders: readonly Address[] }

/** Who holds shares of one threshold key. */
export type KeyHolders = {
  domain: Domain
  /** The active output. */
  output: Output
  /** Pods need a threshold of these. */
  active: Quorum
  /** The next reshare needs a threshold of these. Differs while an output waits for activation. */
  latest: Quorum
  /** Members that were dealt a share of the active output and do not respond. */
  unreachable: readonly Address[]
  /** Of the operators that respond and follow this key. */
  reports: ReadonlyMap<Address, OperatorReport>
}

/** @returns How many of these operators report that they can serve and reshare from `epoch` on. */
export async function countHolders(
  deps: MembershipDeps,
  members: readonly string[],
  epoch: number,
): Promise<number> {
  const { operators } = await deps.membership.current()
  const queried = operators.filter(({ address }) => members.includes(lowerHex(address)))
  const reports = await fetchReports(deps, queried)
  return [...reports.values()].filter((report) => holdsLatest(report, epoch)).length
}

/**
 * The holders of the master key, and of each delegation key.
 * @returns `keys` lacks those that have no active output; `responding` counts operators.
 * @throws EigenxError OPERATORS_DISAGREE
 */
export async function surveyHolders(
  deps: MembershipDeps,
  set: OperatorSet,
): Promise<{ keys: KeyHolders[]; responding: number }> {
  const reports = await fetchReports(deps, set.operators)
  const keys = [await holdersOf(deps, set, reports)]
  for (const key of delegationKeys(deps, [...reports.values()]))
    keys.push(await holdersOf(key, set, await fetchReports(key, set.operators)))
  return { keys: keys.flatMap((key) => key ?? []), responding: reports.size }
}

/** Those in the configuration, and those that two operators report: one could invent any. */
function delegationKeys(
  deps: MembershipDeps,
  reports: readonly OperatorReport[],
): MembershipDeps[] {
  const idOf = (key: DelegationKey | undefined): string => `${key?.chainId}/${key?.contract}`
  const keys = new Map(deps.tenants?.map((key) => [idOf(key.domain.delegation), key]))
  const seen = new Set<string>()
  for (const { platforms = [] } of reports)
    for (const [id, reported] of new Map(platforms.map((key) => [idOf(key), key]))) {
      const key = seen.has(id) && !keys.has(id) ? deps.forDelegation?.(reported) : undefined
      if (key !== undefined) keys.set(id, key)
      seen.add(id)
    }
  return [...keys.values()]
}

export function keyName({ delegation }: Domain): string {
  return delegation === undefined ? 'the master key' : `delegation key ${delegation.contract}`
}

/** Whether this operator may hold a share that the set relies on. */
export function mayHold({ active, latest, unreachable }: KeyHolders, operator: Address): boolean {
  return [...active.holders, ...latest.holders, ...unreachable].includes(operator)
}

async function holdersOf(
  deps: MembershipDeps,
  set: OperatorSet,
  responses: ReadonlyMap<Address, OperatorReport>,
): Promise<KeyHolders | undefined> {
  const output = await activeOutput(deps, set)
  if (output === undefined) return undefined
  const reports = new Map([...responses].filter(([, report]) => isFollowing(report)))
  const those = (holds: (report: OperatorReport) => boolean): Address[] =>
    [...reports].filter(([, report]) => holds(report)).map(([operator]) => operator)
  const dealt = output.members.filter((member) => !isAbsent(member)).map(({ address }) => address)
  const thresholds = [...reports.values()].flatMap((one) => one.protocol?.latest?.threshold ?? [])
  return {
    domain: deps.domain,
    output,
    active: {
      threshold: output.threshold,
      holders: those((report) => holdsActive(report, output.epoch)).filter((one) =>
        dealt.includes(one),
      ),
    },
    latest: {
      threshold: median(thresholds) ?? output.threshold,
      holders: those((report) => holdsLatest(report, output.epoch)),
    },
    unreachable: dealt.filter((member) => !responses.has(member)),
    reports,
  }
}

/** With many operators down no threshold reports an output, but the key still exists. */
async function activeOutput(deps: MembershipDeps, set: OperatorSet): Promise<Output | undefined> {
  const agreed = await agreedActiveOutput(deps, set)
  if (agreed !== undefined) return agreed.output
  const reported = await reportedOutputs(deps, set)
  const votes = (hash: string): number => reported.filter((other) => other.hash === hash).length
  return reported.toSorted((a, b) => votes(b.hash) - votes(a.hash))[0]?.output
}

async function fetchReports(
  deps: MembershipDeps,
  operators: readonly OperatorInfo[],
): Promise<Map<Address, OperatorReport>> {
  const entries = await Promise.all(
    operators
      .filter(({ socket }) => socket !== '')
      .map(async (operator) => {
        const report = await deps.fetchReport(operator).catch(refusalAsNothing())
        return report === undefined ? [] : [[lowerHex(operator.address), report] as const]
      }),
  )
  return new Map(entries.flat())
}

function isFollowing({ outputHash, protocol }: OperatorReport): boolean {
  return outputHash !== null || protocol !== null
}

/** Operators activate an epoch at slightly different moments. */
function holdsActive(report: OperatorReport, epoch: number): boolean {
  const latest = report.protocol?.latest
  return (
    (report.shareHeld && (report.epoch ?? epoch) >= epoch) ||
    (latest?.shareHeld === true && latest.epoch === epoch)
  )
}

function holdsLatest(report: OperatorReport, epoch: number): boolean {
  // Earlier versions report only the active epoch.
  const latest = report.protocol?.latest ?? report
  return latest.shareHeld && (latest.epoch ?? epoch) >= epoch
}

/** The upper median. A minority of operators cannot choose it. */
function median(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]
}
