/**
 * Since when an operator's receipts cover all grants of an app.
 *
 * The store lists *coverage marks*: when it began to record, and each time that a grant could not be
 * recorded. Backups hold neither marks nor receipts, so a restored store starts again.
 * @module
 */
import { tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { SettledOutputs } from '../epoch/key-versions.ts'
import { MAX_LISTED, type Write } from '../store/store.ts'

export const COVERAGE_LIST = 'grant-coverage'

/** `at`: Unix milliseconds. */
type Mark = { kind: 'start' | 'gap'; at: number }

export function coverageMark(kind: Mark['kind'], at: number): Write {
  return { type: 'append', list: COVERAGE_LIST, bytes: utf8ToBytes(JSON.stringify({ kind, at })) }
}

/**
 * @param receipts - The app's stored receipts, oldest first.
 * @returns Unix milliseconds.
 */
export function recordedSince(
  storedMarks: readonly Uint8Array[],
  receipts: readonly string[],
  now: number,
): number {
  const marks = storedMarks.map((bytes) => tryJson(bytes) as Mark)
  const timesOf = (kind: Mark['kind']): number[] =>
    marks.filter((mark) => mark.kind === kind).map(({ at }) => at)
  const [first] = receipts
  const oldest = first === undefined ? now : Date.parse(JSON.parse(JSON.parse(first).record).time)
  // A store of an earlier version has receipts from before its first mark.
  const start = receipts.length >= MAX_LISTED ? oldest : Math.min(oldest, ...timesOf('start'))
  return Math.max(start, ...timesOf('gap'))
}

/**
 * Before an operator held a share, pods got their keys without it, however old its store is.
 * @param operator - In lower case.
 * @returns Unix milliseconds; 0 for a member of the first epoch, `now` for a non-member.
 */
export function servingSince(
  { outputs }: { outputs: SettledOutputs },
  operator: `0x${string}`,
  now: number,
): number {
  const latest = outputs.at(-1)
  const admitted = latest?.tenures?.get(operator)
  if (latest === undefined || admitted === undefined) return now
  if (admitted === 0) return 0
  // The output that admitted it became active about as long after its entry as this one.
  const { activateAt, configBlock } = latest.output
  return Math.min(now, 1000 * (admitted + activateAt - configBlock.timestamp))
}
