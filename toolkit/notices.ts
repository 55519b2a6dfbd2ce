/** The one writer of the toolkit's warnings and notes. @module */
import { printableLines } from '../sdk/node/printable.ts'
import type { Io } from './io.ts'

export type Notice = {
  /** A warning means that this user should act. A note says what the user would not expect. */
  level: 'warning' | 'note'
  /** Without a prefix. It may quote users' text as it is. */
  text: string
}

type Output = Pick<Io, 'err'>

export function tellUser(io: Output, { level, text }: Notice): void {
  io.err(printableLines(`${level}: ${text}`))
}

export const warnUser = (io: Output, text: string): void => tellUser(io, { level: 'warning', text })
export const noteUser = (io: Output, text: string): void => tellUser(io, { level: 'note', text })
