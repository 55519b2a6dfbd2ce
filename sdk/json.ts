/**
 * The JSON reader of the package, for texts that others read, too: a Go operator, a Rego engine, a
 * Rust agent.
 *
 * `JSON.parse` throws away what its callers must check: repeated keys, the literal text of numbers,
 * where the first value ends. Here a `JsonBuilder` gets all of it and makes the value that its
 * caller needs. Syntax is RFC 8259. Bounded by depth and by the number of values and escapes: each
 * of these costs far more than the bytes it takes. It looks at every character once.
 * @module
 */

/** Makes a value of each part. `at` is the offset of the part in the text, for a `JsonFault`. */
export type JsonBuilder<T> = {
  word: (value: boolean | null) => T
  /** The literal as written: 1, 1.0 and 1e0 differ. */
  number: (literal: string, at: number) => T
  /** May hold lone surrogates. */
  string: (text: string, at: number) => T
  array: (items: readonly T[]) => T
  /** In document order, repeated keys included. */
  object: (entries: readonly JsonEntry<T>[]) => T
}

export type JsonEntry<T> = { key: string; at: number; value: T }

/** `maxDepth`: how many arrays and objects may enclose another one. */
export type JsonLimits = { maxDepth: number; maxValues?: number; maxEscapes?: number }

/** Why a text is not read. Syntax errors are worded as Go's encoding/json does. */
export class JsonFault extends Error {
  readonly kind: 'syntax' | 'size' | 'depth' | 'repeated'
  readonly at: number

  constructor(kind: JsonFault['kind'], at: number, message: string) {
    super(message)
    this.kind = kind
    this.at = at
  }
}

type Cursor = { readonly text: string; at: number; values: number; escapes: number }
type Reader<T> = Cursor & { readonly build: JsonBuilder<T>; readonly maxDepth: number }

const NUMBER = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?/y
const SPACE = /[ \t\r\n]*/y
/** A run of characters that need no care, up to the closing quote or an escape. */
const PLAIN = /[ !#-[\]-\uffff]*/y
const [QUOTE, BACKSLASH] = [0x22, 0x5c]
/** By character code: whether the character may follow a backslash by itself. */
const IS_ESCAPE = Array.from({ length: 128 }, (_, code) =>
  '"\\/bfnrt'.includes(String.fromCharCode(code)),
)
const HEX_DIGITS = /[0-9a-fA-F]{0,4}/y

/** Reads the whole text as one value. @throws JsonFault */
export function parseJson<T>(text: string, limits: JsonLimits, build: JsonBuilder<T>): T {
  const { value, end } = readFirst(text, limits, build)
  if (end < text.length) throw new JsonFault('syntax', end, 'text behind the JSON value')
  return value
}

/** Reads the first value, whatever follows it. @throws JsonFault */
export function parseFirstJson<T>(text: string, limits: JsonLimits, build: JsonBuilder<T>): T {
  return readFirst(text, limits, build).value
}

/** A lossless syntax tree. */
export type JsonTree =
  | { type: 'null' }
  | { type: 'bool'; value: boolean }
  | { type: 'number'; literal: string }
  | { type: 'string'; value: string }
  | { type: 'array'; items: readonly JsonTree[] }
  | { type: 'object'; entries: readonly { key: string; value: JsonTree }[] }

export const JSON_TREE: JsonBuilder<JsonTree> = {
  word: (value) => (value === null ? { type: 'null' } : { type: 'bool', value }),
  number: (literal) => ({ type: 'number', literal }),
  string: (value) => ({ type: 'string', value }),
  array: (items) => ({ type: 'array', items }),
  object: (entries) => ({ type: 'object', entries }),
}

/**
 * Makes the values that `JSON.parse` makes, with numbers of the caller's choice; refuses repeated
 * keys.
 */
export function plainJson<N>(number: JsonBuilder<N>['number']): JsonBuilder<unknown> {
  return {
    word: (value) => value,
    number,
    string: (text) => text,
    array: (items) => items,
    object: objectOf,
  }
}

/**
 * Without a prototype, so that a key named `__proto__` or `constructor` is a key like any other.
 * @throws JsonFault
 */
export function objectOf<T>(entries: readonly JsonEntry<T>[]): { readonly [key: string]: T } {
  const out: { [key: string]: T } = Object.create(null)
  for (const { key, at, value } of entries) {
    if (Object.hasOwn(out, key)) throw new JsonFault('repeated', at, 'duplicate key')
    out[key] = value
  }
  return out
}

function readFirst<T>(
  text: string,
  { maxDepth, maxValues = Number.POSITIVE_INFINITY, maxEscapes = maxValues }: JsonLimits,
  build: JsonBuilder<T>,
): { value: T; end: number } {
  const reader = { text, build, maxDepth, at: 0, values: maxValues, escapes: maxEscapes }
  skipSpace(reader)
  if (reader.at === text.length) throw new JsonFault('syntax', reader.at, 'EOF')
  const value = readValue(reader, 0)
  skipSpace(reader)
  return { value, end: reader.at }
}

function readValue<T>(cursor: Reader<T>, depth: number): T {
  const { at, build } = cursor
  if (cursor.values-- === 0) throw new JsonFault('size', at, 'too many values')
  const char = cursor.text[at]
  if ((char === '{' || char === '[') && depth > cursor.maxDepth)
    throw new JsonFault('depth', at, 'exceeded max depth')
  if (char === '{') return build.object(readObject(cursor, depth))
  if (char === '[') return build.array(readArray(cursor, depth))
  if (char === '"') return build.string(readString(cursor), at)
  if (char === 't') return build.word(readWord(cursor, 'true', true))
  if (char === 'f') return build.word(readWord(cursor, 'false', false))
  if (char === 'n') return build.word(readWord(cursor, 'null', null))
  if (char !== undefined && /[-0-9]/.test(char)) return build.number(readNumber(cursor), at)
  throw unexpected(cursor, 'looking for beginning of value')
}

function readObject<T>(cursor: Reader<T>, depth: number): JsonEntry<T>[] {
  const entries: JsonEntry<T>[] = []
  cursor.at++
  skipSpace(cursor)
  if (take(cursor, '}')) return entries
  for (;;) {
    skipSpace(cursor)
    const { at } = cursor
    if (cursor.text[at] !== '"')
      throw unexpected(cursor, 'looking for beginning of object key string')
    const key = readString(cursor)
    skipSpace(cursor)
    if (!take(cursor, ':')) throw unexpected(cursor, 'after object key')
    skipSpace(cursor)
    entries.push({ key, at, value: readValue(cursor, depth + 1) })
    skipSpace(cursor)
    if (take(cursor, '}')) return entries
    if (!take(cursor, ',')) throw unexpected(cursor, 'after object key:value pair')
  }
}

function readArray<T>(cursor: Reader<T>, depth: number): T[] {
  const items: T[] = []
  cursor.at++
  skipSpace(cursor)
  if (take(cursor, ']')) return items
  for (;;) {
    skipSpace(cursor)
    items.push(readValue(cursor, depth + 1))
    skipSpace(cursor)
    if (take(cursor, ']')) return items
    if (!take(cursor, ',')) throw unexpected(cursor, 'after array element')
  }
}

function readString(cursor: Cursor): string {
  const { text } = cursor
  const start = cursor.at++
  const plain = match(cursor, PLAIN)
  if (take(cursor, '"')) return plain
  for (let code = text.charCodeAt(cursor.at); code !== QUOTE; code = text.charCodeAt(cursor.at)) {
    if (!(code >= 0x20)) throw unexpected(cursor, 'in string literal')
    cursor.at++
    if (code === BACKSLASH) skipEscape(cursor)
  }
  cursor.at++
  // The literal is valid. The engine decodes it without making a string of each escape.
  return JSON.parse(text.slice(start, cursor.at))
}

function skipEscape(cursor: Cursor): void {
  if (cursor.escapes-- === 0) throw new JsonFault('size', cursor.at, 'too many escapes')
  if (IS_ESCAPE[cursor.text.charCodeAt(cursor.at)]) cursor.at++
  else if (!take(cursor, 'u')) throw unexpected(cursor, 'in string escape code')
  else if (match(cursor, HEX_DIGITS).length < 4)
    throw unexpected(cursor, 'in \\u hexadecimal character escape')
}

function readNumber(cursor: Cursor): string {
  const literal = match(cursor, NUMBER)
  const next = cursor.text[cursor.at] ?? ''
  // A digit, dot or exponent that the grammar did not take makes the number itself malformed.
  if (literal === '' || /[.eE]/.test(next)) {
    cursor.at++
    throw unexpected(cursor, 'in numeric literal')
  }
  return literal
}

function readWord<W>(cursor: Cursor, word: string, value: W): W {
  for (const expected of word)
    if (!take(cursor, expected))
      throw unexpected(cursor, `in literal ${word} (expecting '${expected}')`)
  return value
}

function skipSpace(cursor: Cursor): void {
  if (cursor.text.charCodeAt(cursor.at) <= 0x20) match(cursor, SPACE)
}

function take(cursor: Cursor, char: string): boolean {
  if (cursor.text[cursor.at] !== char) return false
  cursor.at++
  return true
}

function match(cursor: Cursor, pattern: RegExp): string {
  const { text, at } = cursor
  pattern.lastIndex = at
  if (pattern.test(text)) cursor.at = pattern.lastIndex
  return text.slice(at, cursor.at)
}

function unexpected({ text, at }: Cursor, where: string): JsonFault {
  const char = text[at]
  const message =
    char === undefined
      ? 'unexpected EOF'
      : `invalid character ${char === "'" ? `'\\''` : `'${printable(char)}'`} ${where}`
  return new JsonFault('syntax', at, message)
}

/** One character of the caller's own text, made harmless. */
function printable(char: string): string {
  return /[\u0020-\u007e]/.test(char)
    ? char
    : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
}

/**
 * The text under which a JSON value is hashed and signed: keys sorted, no white space (RFC 8785 for
 * values without fractions). Fields that are undefined are left out.
 */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const fields = Object.entries(value)
    .filter(([, item]) => item !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, item]) => `${JSON.stringify(key)}:${canonicalJson(item)}`)
  return `{${fields.join(',')}}`
}
