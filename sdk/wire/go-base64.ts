/**
 * Standard base64 as Go's encoding/base64 reads it: padding required, CR and LF skipped anywhere,
 * stray bits of the last digit dropped. Source: Go 1.25 documentation of encoding/base64.
 * @module
 */
import { parseBase64 } from '../bytes.ts'

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'

/** @returns The bytes, or the offset that Go names in its refusal. */
export function decodeGoBase64(text: string): Uint8Array | number {
  const bytes = parseBase64(text)
  if (bytes !== undefined) return bytes
  const packed = text.replace(/[\r\n]/g, '')
  return parseBase64(tidy(packed)) ?? refusedOffset(text, packed)
}

/** Clears the stray bits of the last digit. */
function tidy(packed: string): string {
  const padding = packed.endsWith('==') ? 2 : packed.endsWith('=') ? 1 : 0
  const at = packed.length - padding - 1
  const last = DIGITS.indexOf(packed.charAt(at))
  if (at < 0 || last < 0) return packed
  const cleared = DIGITS.charAt(last - (last % 4 ** padding))
  return `${packed.slice(0, at)}${cleared}${packed.slice(at + 1)}`
}

/**
 * Of the first byte that cannot stand where it does, or of the group that the text leaves
 * unfinished.
 */
function refusedOffset(text: string, packed: string): number {
  const at = `${text}=`.search(/[^A-Za-z0-9+/\r\n]/)
  const inGroup = `${packed}=`.search(/[^A-Za-z0-9+/]/) % 4
  if (at === text.length) return at - inGroup
  if (text.charAt(at) !== '=' || inGroup < 2) return at
  if (inGroup === 3) return skipBreaks(text, at + 1)
  const second = skipBreaks(text, at + 1)
  if (second === text.length) return second
  return text.charAt(second) === '=' ? skipBreaks(text, second + 1) : second - 1
}

function skipBreaks(text: string, from: number): number {
  let at = from
  while (isBreak(text.charAt(at))) at++
  return at
}

function isBreak(char: string): boolean {
  return char === '\r' || char === '\n'
}
