/**
 * Colours and layout for terminal output. With colours off, the text is the same.
 * @module
 */
import { homedir } from 'node:os'
import { sep } from 'node:path'
import type { Finding } from '../policy/types.ts'
import { printable } from '../sdk/node/printable.ts'

const CODES = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33, cyan: 36 } as const

export type Style = keyof typeof CODES

export type Paint = (style: Style, text: string) => string

/** ANSI SGR sequences (ECMA-48), or none. */
export function createPaint(color: boolean): Paint {
  return (style, text) => (color ? `\u001b[${CODES[style]}m${text}\u001b[0m` : text)
}

/** Whether brief output shows the finding: a refusal, a warning, or a note that asks for an action. */
export function needsAttention({ severity, code, failsInspection }: Finding): boolean {
  if (severity !== 'info' || failsInspection) return true
  return [
    'SECRET_UNUSED',
    'OPTIONS_NOT_SAVED',
    'OPEN_PORTS',
    'PORT_CLOSED',
    'SHORT_INITDATA',
  ].includes(code)
}

const MIN_COLUMNS = 40
/** A word with the spaces before it. Text in double quotes is one word, so that a command can be copied. */
const WORD = / *(?:"[^"]{0,200}"|[^ ])[^ ]*/gy

/**
 * Breaks one line at its spaces. A word that is wider than the terminal stays whole.
 * @param columns - `undefined` for a pipe, which gets the line as it is.
 * @param indent - The number of spaces before each further row.
 */
export function wrap(line: string, columns: number | undefined, indent = 2): string {
  if (columns === undefined) return line
  const rows: string[] = []
  let row = ''
  for (const [word] of line.trimEnd().matchAll(WORD))
    if (row.length <= indent || row.length + word.length <= Math.max(columns, MIN_COLUMNS))
      row += word
    else {
      rows.push(row)
      row = ' '.repeat(indent) + word.trimStart()
    }
  return [...rows, row].join('\n')
}

/** Two lines for each. */
export function describeFindings(
  findings: readonly Finding[],
  paint: Paint,
  columns?: number,
): string[] {
  return findings.flatMap(({ severity, code, path, message }) => {
    const style = severity === 'refuse' ? 'red' : severity === 'warn' ? 'yellow' : 'dim'
    const what = `${paint(style, severity.padEnd(6))} ${code}  ${printable(path)}`
    return [what, wrap(`       ${printable(message)}`, columns, 7)]
  })
}

/** Keeps both ends of a long hex string, which is what people compare. */
export function shorten(text: string, keep = 10): string {
  return text.length <= 2 * keep + 1 ? text : `${text.slice(0, keep)}…${text.slice(-keep)}`
}

/** A path inside the working directory or the home folder, as a user would type it. */
export function shortenPath(path: string): string {
  const [here, home] = [process.cwd() + sep, homedir() + sep]
  if (path.startsWith(here)) return path.slice(here.length)
  return path.startsWith(home) ? `~${sep}${path.slice(home.length)}` : path
}
