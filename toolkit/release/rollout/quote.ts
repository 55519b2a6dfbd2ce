/**
 * The cluster's administrator chooses the cluster's text, which must not pass for a line of ours, such
 * as `Wallet:`. So every line of that text begins with its author, also where a terminal would wrap. Pure.
 * @module
 */
import { printable } from '../../../sdk/node/printable.ts'

const AUTHOR = 'kubectl: '
const MAX_QUOTED_CHARACTERS = 2048
/** No pattern runs over more of a message, and no more of kubectl's output is shown. */
const MAX_READ_CHARACTERS = 65_536
const MIN_COLUMNS = 20

/** kata-agent appends a backtrace to each of its errors. */
const dropBacktrace = (text: string): string => text.split('Stack backtrace:', 1)[0] ?? ''

/** Keeps both ends, because the innermost cause is at the end of a Go error. */
export const cutMiddle = (text: string, limit = MAX_READ_CHARACTERS): string =>
  text.length <= limit ? text : `${text.slice(0, limit / 2)} … ${text.slice(-limit / 2)}`

/** A message of the cluster as one line of limited length. */
export function quote(text: string): string {
  const line = printable(cutMiddle(dropBacktrace(text)).replace(/\s+/g, ' ').trim())
  return AUTHOR + cutMiddle(line, MAX_QUOTED_CHARACTERS)
}

/** kubectl's output, without its empty lines. */
export const quoteLines = (text: string): string[] =>
  cutMiddle(text)
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map(quote)

/**
 * Breaks a quoted line before the terminal does. Our own lines stay whole, so that a command in them can be copied.
 * @param columns - `undefined` if the output is no terminal.
 */
export function fold(line: string, columns: number | undefined): string {
  if (!columns || !line.trimStart().startsWith(AUTHOR)) return line
  const start = line.slice(0, line.indexOf(AUTHOR) + AUTHOR.length)
  const limit = Math.max(columns, start.length + MIN_COLUMNS)
  // No character is wider than two columns.
  const widthOf = (text: string): number => text.replace(/[^ -~]/gu, '..').length
  const rows: string[] = []
  let row = ''
  for (const word of line.split(/(?= )/))
    for (const part of widthOf(start + word) <= limit ? [word] : word)
      if (widthOf(row + part) <= limit) row += part
      else {
        rows.push(row)
        row = start + part.trimStart()
      }
  return [...rows, row].join('\n')
}
