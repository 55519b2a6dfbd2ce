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
  /** Milliseconds of processor time. */
  unitMs: number
  /** Each with the part of the benchmark that measures it. */
  rows: (Row & { part: string })[]
}

export function describeMachine(): string {
  const processors = cpus()
  const memory = Math.round(totalmem() / 2 ** 30)
  return `${processors[0]?.model.trim() ?? 'unknown CPU'}, ${processors.length} cores, ${memory} GiB, Node ${process.version}, ${process.platform} ${process.arch}`
}

/** Markdown: every row, and below what keeps no budget and why. */
export function formatRun({ machine, unitMs, rows }: Run): string {
  const cells = rows.map((row) => [
    row.part,
    row.name,
    `${formatNumber(row.value)} ${row.unit}`,
    row.budget === undefined ? '' : `${row.budget} ${row.unit}`,
    row.budget === undefined ? '' : isMissed(row) ? 'MISSED' : 'ok',
    row.note ?? '',
  ])
  const head = ['part', 'what', 'measured', 'budget', '', 'note']
  const missed = rows.filter(isMissed).map(explain)
  return [
    `${machine}. One unit is ${formatNumber(unitMs)} ms of processor time.\n`,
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

export const isMissed = ({ value, budget }: Row): boolean =>
  budget !== undefined && !(value <= budget)

function explain({ name, value, unit, budget = 0, why }: Row): string {
  const percent = Math.round(100 * (value / budget - 1))
  const figures = `${formatNumber(value)} ${unit}, ${percent} % over ${budget}`
  return `- ${name}: ${figures}${why === undefined ? '' : `. ${why}`}`
}

export function joinCells(head: readonly string[], lines: readonly (readonly string[])[]): string {
  const rule = head.map(() => '---')
  return [head, rule, ...lines].map((line) => `| ${line.join(' | ')} |`).join('\n')
}

/** Three significant digits: the fourth is noise. */
export function formatNumber(value: number): string {
  return value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(3)))
}
