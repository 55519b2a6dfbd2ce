/** Which plain values a plan prints. Each is printed or withheld whole, because a mask can hide a harmful edit. Pure. @module */
import type { Change, ShowValue } from '../../chain/changes.ts'

export type Render = NonNullable<Change['render']>

export const WITHHELD = '[looks like a credential]'
export const CREDENTIAL_FLAG = '--allow-plain-credentials'

export const showUnflagged: ShowValue = (value, isFlagged) => (isFlagged ? WITHHELD : value)
const showAll: ShowValue = (value) => value
const showNone: ShowValue = (_, isFlagged) => (isFlagged ? WITHHELD : '[withheld]')

/** Until `showValues` knows the reader, the line suits a log. */
export function withValues(line: Change, render: Render): Change {
  return { ...line, ...render(showUnflagged), render }
}

/** @param missing - The flags that the command lacks. Any value may be a copy of a refused credential. */
export function showValues(changes: Change[], missing: string[], isUnlogged = false): Change[] {
  const show = missing.includes(CREDENTIAL_FLAG) ? showNone : isUnlogged ? showAll : showUnflagged
  return changes.map(({ render, ...change }) => ({ ...change, ...render?.(show) }))
}
