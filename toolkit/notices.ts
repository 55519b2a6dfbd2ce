/**
 * The one writer of the toolkit's warnings and notes. It escapes users' text, wraps at a terminal,
 * and says each thing once in a command.
 * @module
 */
import { printableLines } from '../sdk/node/printable.ts'
import type { Io } from './io.ts'
import { createPaint, wrap } from './terminal.ts'

export type Notice = {
  /**
   * A warning means that this user should act. A note says what the user may not expect.
   * A result says what the command made, and has no prefix. A detail is a result that brief output omits.
   */
  level: 'warning' | 'note' | 'result' | 'detail'
  /** It may quote users' text as it is. An indented line is for copying, and is never wrapped. */
  text: string
}

type Output = Pick<Io, 'err'> & Partial<Pick<Io, 'color' | 'columns' | 'held' | 'isBrief' | 'told'>>

const PREFIXES = { warning: 'warning: ', note: 'note: ', result: '', detail: '' } as const

export const warning = (text: string): Notice => ({ level: 'warning', text })
export const note = (text: string): Notice => ({ level: 'note', text })
export const result = (text: string): Notice => ({ level: 'result', text })

/** Every further line is indented, so that a line break in a file's name cannot begin a line of ours. */
export function formatNotice({ level, text }: Notice, columns?: number): string {
  const [first, ...others] = printableLines(text).split('\n')
  return [
    wrap(PREFIXES[level] + first, columns),
    ...others.map((line) => (line.startsWith(' ') ? line : wrap(`  ${line}`, columns))),
  ].join('\n')
}

export function tellUser(io: Output, notice: Notice): void {
  const { level } = notice
  if (level === 'detail' && io.isBrief) return
  const text = formatNotice(notice, io.columns)
  if (io.told?.has(text)) return
  io.told?.add(text)
  const paint = createPaint(io.color === true && io.columns !== undefined)
  const line = level === 'warning' ? paint('yellow', text) : text
  if (io.held && (level === 'note' || level === 'warning')) io.held[level].push(line)
  else io.err(line)
}

/** Prints the results of `work` first, then its notes, then its warnings. A question or an error loses none. */
export async function withNoticesLast<T>(io: Io, work: (io: Io) => Promise<T>): Promise<T> {
  const held: Io['held'] = { note: [], warning: [] }
  const flush = (): void => {
    for (const line of [...held.note.splice(0), ...held.warning.splice(0)]) io.err(line)
  }
  const ask: Io['ask'] = async (question) => {
    flush()
    return io.ask?.(question)
  }
  return work({ ...io, held, ...(io.ask && { ask }) }).finally(flush)
}

export const warnUser = (io: Output, text: string): void => tellUser(io, warning(text))
export const noteUser = (io: Output, text: string): void => tellUser(io, note(text))
