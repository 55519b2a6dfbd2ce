/** What a run of the benchmarks prints, keeps as JSON, and compares with another run. @module */
import { cpus, totalmem } from 'node:os'
import type { Row } from './row.ts'

export type Run = {
  /** Of eigenx-tee. */
  version: string
  command: string
  /** The parts that ended with an error, and so have no rows. */
  failed: string[]
  machine: string
  /** Each with the part of the benchmark that measures it, and that part's version of Node. */
  rows: (Row & { part: string; node: string })[]
}

export function describeMachine(): string {
  const processors = cpus()
  const memory = Math.round(totalmem() / 2 ** 30)
  return `${processors[0]?.model.trim() ?? 'unknown CPU'}, ${processors.length} cores, ${memory} GiB, ${process.platform} ${process.arch}`
}

/** Markdown: every row, and below what keeps no budget and why. */
export function formatRun({ machine, rows }: Run): string {
  const cells = rows.map((row) => [
    row.part,
    row.node,
    row.name,
    formatMeasured(row),
    formatBudget(row),
    row.budget === undefined ? '' : isMissed(row) ? 'MISSED' : 'ok',
    row.note ?? '',
  ])
  const head = ['part', 'Node', 'what', 'measured', 'budget', '', 'note']
  const missed = rows.filter(isMissed).map(explain)
  return [
    `${machine}.\n`,
    joinCells(head, cells),
    missed.length > 0 ? `\nMissed:\n${missed.join('\n')}` : '\nEvery budget measured is kept.',
  ].join('\n')
}

/** Markdown: the rows that both runs have, by how much each changed. */
export function compareRuns(before: Run, after: Run): string {
  const old = new Map(before.rows.map((row) => [`${row.name} ${row.unit}`, row.value]))
  const cells = after.rows.flatMap(({ name, unit, value }) => {
    const was = old.get(`${name} ${unit}`)
    if (was === undefined) return []
    const percent = Math.round(100 * (value / was - 1))
    const change = `${percent > 0 ? '+' : ''}${percent} %`
    return [[name, `${formatNumber(was)} ${unit}`, `${formatNumber(value)} ${unit}`, change]]
  })
  return joinCells(['what', 'before', 'after', 'change'], cells)
}

/** A value that could not be measured misses its budget too. */
export function isMissed({ value, quartiles, budget }: Row): boolean {
  if (budget === undefined) return false
  const decisive = quartiles === undefined ? value : quartiles[0]
  return !Number.isFinite(decisive) || decisive > budget.limit
}

export function formatMeasured({ value, unit, quartiles }: Row): string {
  const spread = quartiles === undefined ? '' : ` (${quartiles.map(formatNumber).join(' to ')})`
  return `${formatNumber(value)} ${unit}${spread}`
}

export const formatBudget = ({ budget }: Row): string =>
  budget === undefined ? '' : `${budget.limit}: ${budget.need}`

function explain(row: Row): string {
  return `- ${row.name}: ${formatMeasured(row)}. The budget is ${formatBudget(row)}. ${row.why ?? ''}`
}

export function joinCells(head: readonly string[], lines: readonly (readonly string[])[]): string {
  const rule = head.map(() => '---')
  return [head, rule, ...lines].map((line) => `| ${line.join(' | ')} |`).join('\n')
}

/** Three significant digits: the fourth is noise. */
function formatNumber(value: number): string {
  return value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(3)))
}
