/**
 * Decodes a TOML basic string in one pass over its bytes. The TOML parser makes a string of each
 * escape, and a policy can have four million.
 * @module
 */
import { parseUtf8 } from '../../sdk/bytes.ts'

const [SPACE, QUOTE, ZERO, BACKSLASH, LETTER_U, DEL] = [0x20, 0x22, 0x30, 0x5c, 0x75, 0x7f]
const UNKNOWN = 0x80

/** Maps the code of each character in `keys` to a value, and every other byte to UNKNOWN. */
function createTable(keys: string, valueAt: (index: number) => number): Uint8Array {
  const table = new Uint8Array(256).fill(UNKNOWN)
  for (let index = 0; index < keys.length; index++) table[keys.charCodeAt(index)] = valueAt(index)
  return table
}

const ESCAPES = createTable('"\\bfnrt', (index) => '"\\\b\f\n\r\t'.charCodeAt(index))
const DIGITS = createTable('0123456789abcdef', (index) => index)

/**
 * @param literal - With its quotes.
 * @returns `undefined` for an invalid string, and for what `stringifyInitdata` never writes: a raw
 *   tab, `\U`, and any `\u` but `\u0000` to `\u007f` in lower case.
 */
export function decodeBasicString(literal: Uint8Array): string | undefined {
  const end = literal.length - 1
  if (end < 1 || literal[0] !== QUOTE || literal[end] !== QUOTE) return undefined
  const decoded = new Uint8Array(end)
  let length = 0
  for (let at = 1; at < end; at++) {
    let byte = literal[at] ?? 0
    if (byte === BACKSLASH) {
      const letter = literal[++at] ?? 0
      byte = letter === LETTER_U ? readCode(literal, at + 1) : (ESCAPES[letter] ?? UNKNOWN)
      if (letter === LETTER_U) at += 4
      if (byte >= UNKNOWN || at >= end) return undefined
    } else if (byte < SPACE || byte === QUOTE || byte === DEL) return undefined
    decoded[length++] = byte
  }
  return parseUtf8(decoded.subarray(0, length))
}

/** @returns At least UNKNOWN unless the four digits at `at` name an ASCII character. */
function readCode(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== ZERO || bytes[at + 1] !== ZERO) return UNKNOWN
  return 16 * (DIGITS[bytes[at + 2] ?? 0] ?? UNKNOWN) + (DIGITS[bytes[at + 3] ?? 0] ?? UNKNOWN)
}
