/** The results of an assessment. Pure. @module */
import { createHash } from 'node:crypto'
import type { Line } from './labels.ts'

export type Result = 'passed' | 'failed' | 'unknown'
export type Detail = readonly [label: string, value: string]

export type Verdict = {
  result: Result
  /** Continues "Release 3 …". */
  reason: string
  /** It is unknown only because a review has not been accepted. */
  needsReview?: true
  /** It has failed only because of a program that a newer version may know. */
  needsNewerVersion?: true
}

/** Something that no provenance covers. A user who has read it accepts it by its hash. */
export type Review = {
  /** The same settings have the same hash in every release. */
  hash: string
  /** What the reader has to decide. */
  question: string
  lines: readonly Line[]
}

export const passed = (reason: string): Verdict => ({ result: 'passed', reason })
export const failed = (reason: string): Verdict => ({ result: 'failed', reason })
export const unknown = (reason: string): Verdict => ({ result: 'unknown', reason })
export const toReview = (reason: string): Verdict => ({ ...unknown(reason), needsReview: true })

export const worstOf = (results: readonly Result[]): Result =>
  (['failed', 'unknown'] as const).find((result) => results.includes(result)) ?? 'passed'

export const rankOf = ({ result, needsReview, needsNewerVersion }: Verdict): number =>
  ({ passed: 0, unknown: needsReview ? 1 : 2, failed: needsNewerVersion ? 3 : 4 })[result]

/** The first of the worst verdicts. A review ranks above an unknown, which no flag can accept. */
export const worstVerdict = (first: Verdict, ...others: (Verdict | undefined)[]): Verdict =>
  others.reduce<Verdict>((worst, one) => (one && rankOf(one) > rankOf(worst) ? one : worst), first)

export function reviewOf(question: string, lines: readonly Line[]): Review {
  const hash = createHash('sha256').update(JSON.stringify(lines)).digest('hex')
  return { hash, question, lines }
}

export const uniqueLines = <T extends Detail>(lines: readonly T[]): T[] => [
  ...new Map(lines.map((line) => [String(line), line])).values(),
]

export function withoutLines<T extends Detail>(
  lines: readonly T[],
  others: readonly Detail[],
): T[] {
  const known = new Set(others.map(String))
  return lines.filter((line) => !known.has(String(line)))
}
