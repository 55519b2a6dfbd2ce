/** Escapes the lines of a review, so that different lines never look alike. Pure. @module */
import { LABELS } from '../assessment/labels.ts'
import type { Detail } from '../assessment/verdict.ts'
import { UNSORTED_LABELS } from './review-text.ts'

/** The labels of a review's lines, with those that `review-text.ts` adds. */
const SHOWN_LABELS = [...LABELS, 'release', 'exact name', 'image variable', '[-+]'].join('|')
/** How the unchanged lines of a difference begin. They have no label of their own. */
const CONTEXT = `(?:${SHOWN_LABELS}): /|(?:${UNSORTED_LABELS.join('|')}): `
/** Where a terminal wraps a long value at this space, the rest would look like a line of its own. */
const BEFORE_LABEL = new RegExp(`(?<= ) (?=(?:${SHOWN_LABELS})(?:  |$)|${CONTEXT})`, 'g')

export const escapeCharacter = (character: string): string =>
  `\\u{${character.codePointAt(0)?.toString(16)}}`

/**
 * Keeps only printable ASCII, and of the spaces only those that a reader can tell from the layout.
 * A backslash is escaped only where the text would read as an escape.
 */
export function escapeLine([label, value]: Detail): Detail {
  const shown = value
    .replace(/[^ -~]|\\(?=u\{)|^ /gu, escapeCharacter)
    .replace(BEFORE_LABEL, escapeCharacter)
  return [label, isEmptyLineOfFile(label, value) ? shown : shown.replace(/ $/, escapeCharacter)]
}

/** The last space of such a line is ours: it follows the line's number. */
function isEmptyLineOfFile(label: string, value: string): boolean {
  const isInDiff = ['+', '-', ''].includes(label) && value.startsWith('content: ')
  return (label === 'content' || isInDiff) && /:\d+: (.?)/s.exec(value)?.[1] === ''
}
