/** How `deploy` and `release prepare` print findings: each once, and a known limit only by its code. @module */
import type { Finding } from '../../policy/types.ts'
import type { Change } from '../chain/changes.ts'
import type { Io } from '../io.ts'
import { result, tellUser, warnUser } from '../notices.ts'
import { isLineOf } from '../release/folder/host-access.ts'
import type { PlanLine } from '../release/publish/outcome-text.ts'
import { createPaint, describeFindings } from '../terminal.ts'

/**
 * Limits that come with a feature that the user has chosen, so there is nothing to correct. A release
 * records each, and its plan therefore has a line when one begins to apply.
 */
const LIMITS: readonly string[] = [
  'PERSISTENT_VOLUME',
  'BLANK_VOLUME',
  'EXEC_ALLOWED',
  'LOG_RECIPIENT',
]

export const isLimit = ({ code, severity, failsInspection }: Finding): boolean =>
  LIMITS.includes(code) && severity !== 'refuse' && !failsInspection

const listCodes = (findings: readonly Finding[]): string =>
  [...new Set(findings.map(({ code }) => code))].join(', ')

/** A plan's line that states a finding gets that finding's code. A warning then only points to the line. */
export function mergeIntoPlan(
  findings: readonly Finding[],
  changes: readonly Change[],
): { findings: Finding[]; changes: PlanLine[] } {
  return {
    changes: changes.map((change) => ({
      ...change,
      code: findings.find((one) => isLineOf(one, change))?.code,
    })),
    findings: findings.flatMap((one) => {
      if (!changes.some((change) => isLineOf(one, change))) return one
      if (isLimit(one) || one.severity === 'info') return []
      return { ...one, message: 'Check the plan’s line with this code.' }
    }),
  }
}

/** Warnings come last, where the eye is. @param known - Only their codes are printed. */
export function printFindings(io: Io, news: readonly Finding[], known: readonly Finding[]): void {
  const isWarning = (one: Finding): boolean => one.severity === 'warn' && !isLimit(one)
  const limits = listCodes(known.filter((one) => !isWarning(one)))
  const unresolved = listCodes(known.filter(isWarning))
  if (limits)
    tellUser(io, result(`Still applies: ${limits} (known limits, see docs/reference/findings.md).`))
  if (unresolved) warnUser(io, `still unresolved: ${unresolved}. --verbose shows what to do.`)
  const isNotice = ({ severity }: Finding): boolean => io.isBrief === true && severity !== 'refuse'
  const notices = news
    .filter(isNotice)
    .toSorted((a, b) => Number(isWarning(a)) - Number(isWarning(b)))
  for (const one of joinPaths(notices)) {
    const text = `${one.path ? `${one.path}: ` : ''}${one.message} (${one.code})`
    tellUser(io, { level: isWarning(one) ? 'warning' : 'note', text })
  }
  const others = news.filter((one) => !isNotice(one))
  for (const line of describeFindings(others, createPaint(io.color), io.columns)) io.err(line)
}

/** One finding for all places that have the same code and message. */
function joinPaths(findings: readonly Finding[]): Finding[] {
  const joined = new Map<string, Finding>()
  for (const one of findings) {
    const key = `${one.code} ${one.message}`
    const earlier = joined.get(key)
    joined.set(key, earlier ? { ...one, path: `${earlier.path}, ${one.path}` } : one)
  }
  return [...joined.values()]
}
