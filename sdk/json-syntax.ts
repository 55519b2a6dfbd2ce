/** Says where and why a text is not JSON. It never quotes the text, which may hold a key. @module */
import { type JsonBuilder, JsonFault, parseJson } from './json.ts'

const discard = (): undefined => undefined
const SYNTAX_ONLY: JsonBuilder<undefined> = {
  word: discard,
  number: discard,
  string: discard,
  array: discard,
  object: discard,
}

/** By the text from the fault on. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/^$/, 'the text ends too early'],
  [/^(?:\/[/*]|#)/, 'a comment'],
  [/^['\u2018\u201c\u201d]/, 'a quotation mark other than "'],
  [/^[\u00a0\u200b\ufeff]/, 'an invisible character'],
  [/^</, 'HTML or XML'],
]

/** @returns Such as "line 3, column 1: a trailing comma"; `undefined` if the text is JSON. */
export function findJsonSyntaxError(text: string): string | undefined {
  try {
    return parseJson(text, { maxDepth: 256 }, SYNTAX_ONLY)
  } catch (error) {
    if (!(error instanceof JsonFault)) throw error
    if (text.trim() === '') return 'it is empty'
    const before = text.slice(0, error.at)
    const rest = text.slice(error.at)
    const hasTrailingComma = /^[\]}]/.test(rest) && before.trimEnd().endsWith(',')
    const cause = hasTrailingComma
      ? 'a trailing comma'
      : (CAUSES.find(([pattern]) => pattern.test(rest))?.[1] ??
        (error.message.startsWith('invalid character') ? 'a syntax error' : error.message))
    const column = error.at - before.lastIndexOf('\n')
    return `line ${before.split('\n').length}, column ${column}: ${cause}`
  }
}
