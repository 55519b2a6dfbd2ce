/** Merges and describes what operators report to `release grants`. @module */
import { printable } from '../../../sdk/node/printable.ts'
import type { AuditRecord } from '../../../sdk/node/receipt.ts'
import { layoutColumns } from '../../../sdk/node/terminal.ts'
import type { ListedRefusal } from '../../../sdk/wire/grants.ts'

export type OperatorHistory = {
  operator: string
  grants: readonly AuditRecord[]
  /** Absent: an operator of an earlier version. */
  completeSince?: string | undefined
  refusals?: readonly ListedRefusal[] | undefined
}

const byTime = (a: string, b: string): number => Date.parse(a) - Date.parse(b)

/** An operator that reports no start time is assumed complete since its oldest grant. */
export function completeSinceOf({ completeSince, grants }: OperatorHistory): string | undefined {
  return completeSince ?? grants.map(({ time }) => time).sort(byTime)[0]
}

/** @returns The earliest time from which `needed` operators have a complete record. */
export function completeSinceOfSet(
  histories: readonly OperatorHistory[],
  needed: number,
): string | undefined {
  return histories.flatMap((history) => completeSinceOf(history) ?? []).sort(byTime)[needed - 1]
}

/** The latest refusal of a code, with the largest count of any operator. */
export type MergedRefusal = ListedRefusal & { operators: readonly string[] }

/** Oldest first. Refusals with verified evidence stay apart from those that anyone can cause. */
export function mergeRefusals(histories: readonly OperatorHistory[]): readonly MergedRefusal[] {
  const merged = new Map<string, MergedRefusal>()
  const all = histories.flatMap(({ operator, refusals = [] }) =>
    refusals.map((refusal) => ({ operator, refusal })),
  )
  for (const { operator, refusal } of all.sort((a, b) => byTime(a.refusal.time, b.refusal.time))) {
    const name = `${refusal.code}/${refusal.machine === undefined}`
    const known = merged.get(name)
    const operators = [...new Set([...(known?.operators ?? []), operator])]
    merged.delete(name)
    merged.set(name, { ...refusal, count: Math.max(refusal.count, known?.count ?? 0), operators })
  }
  return [...merged.values()]
}

export const countOperators = (count: number): string =>
  `${count} operator${count === 1 ? '' : 's'}`

/** Beside a wrong initdata, earlier operators also list settings that a pinned initdata may have. */
function listCauses(findings: ListedRefusal['findings']): ListedRefusal['findings'] {
  const unpinned = findings.filter(({ code }) => code === 'INITDATA_NOT_PINNED')
  return unpinned.length > 0 ? unpinned : findings
}

export const describeReason = ({ reason, findings }: ListedRefusal): string =>
  printable(
    [reason, ...listCauses(findings).map(({ code, path }) => `${code} at ${path}`)].join('; '),
  )

export function describeRefusals(refusals: readonly MergedRefusal[]): string[] {
  if (refusals.length === 0) return []
  const rows = refusals.map(({ time, operators, code, count, method, machine, caller }) =>
    [
      time.slice(0, 19),
      countOperators(operators.length),
      `${code}, ${count === 1 ? 'once' : `${count} times`}`,
      `${method} ${machine?.slice(0, 16) ?? '(sender not verified)'}`,
      `from ${caller}`,
    ].map(printable),
  )
  const reasons = refusals.map(describeReason)
  return [
    'Recent refusals, the latest of each code:',
    ...layoutColumns(rows).flatMap((line, i) => [line, `  ${reasons[i]}`]),
  ]
}

/** @param total - The number of operators that were queried. */
export function describeCoverage(
  histories: readonly OperatorHistory[],
  needed: number,
  total: number,
): string[] {
  const each = histories.map((history) => {
    const since = completeSinceOf(history)
    const record =
      since === undefined ? 'no grants, for an unknown time' : `complete since ${since}`
    const old =
      history.refusals === undefined ? ' (an earlier version, which lists no refusals)' : ''
    return `${history.operator}: ${record}${old}`
  })
  const since = completeSinceOfSet(histories, needed)
  const verdict =
    since === undefined
      ? `Grants may be missing: that can be ruled out only with complete records from ${countOperators(needed)}.`
      : `The list of grants is complete since ${since}; earlier grants may be missing.`
  return [...each, `${histories.length} of ${total} operators answered. ${verdict}`]
}

/**
 * The grants of one pod start. `news` says whether its machine or release is seen for the first
 * time.
 */
export type PodStart = AuditRecord & { operators: readonly string[]; news: readonly string[] }

/**
 * Oldest first. Operators share a row only if their records of a start agree, so that a Byzantine
 * operator cannot hide what the others recorded.
 */
export function mergeGrants(grants: readonly AuditRecord[]): readonly PodStart[] {
  const starts = new Map<string, PodStart>()
  const seen = new Set<string | undefined>()
  for (const grant of grants.toSorted((a, b) => a.time.localeCompare(b.time))) {
    const { operator, machine = grant.method, release, recipient = grant.time } = grant
    const recordKey = [recipient, machine, release?.block, grant.caller, ...grant.marks].join()
    const known = starts.get(recordKey)
    const news = [
      ...(seen.has(machine) ? [] : ['new machine']),
      ...(seen.has(release?.block) ? [] : ['new release']),
    ]
    seen.add(machine).add(release?.block)
    const operators = [...(known?.operators ?? []), operator]
    starts.set(recordKey, { ...(known ?? { ...grant, news }), operators })
  }
  return [...starts.values()]
}
