/**
 * Measures the structure of a TOML text in one pass, before it is parsed. Keys, tables and list
 * items cost the parser far more than their size in bytes, and for an error it splits the whole
 * text into lines.
 *
 * The pass only distinguishes strings and comments from the rest (TOML 1.0). A quote outside both
 * always starts a string, so it agrees with the parser up to the parser's first error.
 * @module
 */
import type { TomlTable, TomlValue } from 'smol-toml'

export type TomlStructure = {
  /** All line breaks, including those in strings. */
  lines: number
  /** Characters outside strings and comments that separate keys, values and tables. */
  separators: number
  /** The other characters outside strings and comments: bare keys, numbers and spaces. */
  bare: number
  /** Escapes in strings. */
  escapes: number
  /**
   * The text has syntax that TOML 1.1 parsers accept and 1.0 parsers may reject: an inline table
   * (1.1 allows line breaks and a trailing comma in it), or the escape `\e` or `\x`.
   */
  isNewer: boolean
}

const PLAIN = /[^"'#\n.=[{,]*/y
const COMMENT = /#[^\n]*/y
/** What starts an escape or ends a basic string, by the string's quotes. */
const BASIC_STOPS = { '"': /[\\"\n]/g, '"""': /\\|"""/g }
const LITERAL = /'[^'\n]*'?/y

/** @param limit - Counting stops once a count exceeds this limit. */
export function measureToml(text: string, limit: number = Number.POSITIVE_INFINITY): TomlStructure {
  const found: TomlStructure = { lines: 0, separators: 0, bare: 0, escapes: 0, isNewer: false }
  for (
    let at = text.indexOf('\n');
    at >= 0 && found.lines <= limit;
    at = text.indexOf('\n', at + 1)
  )
    found.lines++
  let parts = 0
  const skipBare = (from: number): number => {
    const end = skip(PLAIN, text, from)
    found.bare += end - from
    return end
  }
  for (let at = skipBare(0); at < text.length; at = skipBare(at)) {
    // Valid TOML has a separator after each string and comment. Other text counts as if it had.
    found.separators = Math.max(found.separators, parts++ >> 2)
    if (found.separators > limit || found.escapes > limit) break
    const char = text[at]
    if (char === '#') at = skip(COMMENT, text, at)
    else if (text.startsWith('"""', at)) at = endOfBasic(text, at + 3, '"""', found, limit)
    else if (text.startsWith("'''", at)) at = endAfter(text, "'''", at + 3)
    else if (char === '"') at = endOfBasic(text, at + 1, '"', found, limit)
    else if (char === "'") at = skip(LITERAL, text, at)
    else {
      if (char === '{') found.isNewer = true
      found.separators++
      at++
    }
  }
  return found
}

/** @returns Where the match of a sticky pattern ends. */
function skip(pattern: RegExp, text: string, from: number): number {
  pattern.lastIndex = from
  return from + (pattern.exec(text)?.[0].length ?? 0)
}

/**
 * The offset after the closing quotes. An unterminated string ends with its line, or with the text.
 */
function endOfBasic(
  text: string,
  from: number,
  quotes: '"' | '"""',
  found: TomlStructure,
  limit: number,
): number {
  const stop = BASIC_STOPS[quotes]
  stop.lastIndex = from
  while (found.escapes <= limit && stop.test(text)) {
    const after = stop.lastIndex
    if (text[after - 1] === '\n') return after - 1
    if (text[after - 1] === '"') return after
    found.escapes++
    if (text[after] === 'e' || text[after] === 'x') found.isNewer = true
    stop.lastIndex++
  }
  return text.length
}

function endAfter(text: string, mark: string, from: number): number {
  const at = text.indexOf(mark, from)
  return at < 0 ? text.length : at + mark.length
}

export function isTable(value: TomlValue | undefined): value is TomlTable {
  return typeof value === 'object' && !Array.isArray(value) && !(value instanceof Date)
}
