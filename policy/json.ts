/**
 * Strict JSON, for text whose other readers are a Rego engine and a Rust agent: whatever two
 * parsers could read differently is refused.
 *
 * Beyond the grammar: no duplicate keys, no lone surrogates, no NUL, no number that a double cannot
 * hold exactly, a bounded depth and number of values, only white space after the value.
 * @module
 */
import { type JsonBuilder, JsonFault, objectOf, parseJson } from '../sdk/json.ts'

export type JsonObject = { readonly [key: string]: JsonValue }
export type JsonValue = null | boolean | number | string | readonly JsonValue[] | JsonObject

export type JsonRead =
  { ok: true; value: JsonValue } | { ok: false; offset: number; reason: string }

const LIMITS = { maxDepth: 31, maxValues: 100_000, maxEscapes: Number.POSITIVE_INFINITY }

const STRICT: JsonBuilder<JsonValue> = {
  word: (value) => value,
  number: (literal, at) => {
    const value = Number(literal)
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value
    throw new JsonFault('syntax', at, 'number out of range')
  },
  string: requireValidText,
  array: (items) => items,
  object: (entries) => {
    for (const { key, at } of entries) requireValidText(key, at)
    return objectOf(entries)
  },
}

function requireValidText(text: string, at: number): string {
  if (!text.isWellFormed()) throw new JsonFault('syntax', at, 'string with a lone surrogate')
  if (text.includes('\0')) throw new JsonFault('syntax', at, 'string with a NUL')
  return text
}

/**
 * Parses the whole text as one value. Never throws: invalid input yields a reason and an offset.
 */
export function readStrictJson(text: string): JsonRead {
  try {
    return { ok: true, value: parseJson(text, LIMITS, STRICT) }
  } catch (error) {
    if (!(error instanceof JsonFault)) throw error
    return { ok: false, offset: error.at, reason: error.message }
  }
}

export function isJsonObject(value: JsonValue | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function isJsonArray(value: JsonValue | undefined): value is readonly JsonValue[] {
  return Array.isArray(value)
}
