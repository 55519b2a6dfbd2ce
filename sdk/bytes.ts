/**
 * Bytes at the borders: strict hex and base64, concatenation, framing and comparison.
 *
 * Decoders are total and strict: one text form per value, no white space, no other alphabet.
 * Nothing here is Node-specific; it runs in browsers.
 * @module
 */

import * as noble from '@noble/hashes/utils.js'
import { base64, base64nopad, base64url, base64urlnopad } from '@scure/base'

export type Hex = `0x${string}`

// With types of our own: an app that gets ours has no @noble/hashes.
type Bytes = ReturnType<typeof Uint8Array.of>
export const concatBytes: (...parts: Uint8Array[]) => Bytes = noble.concatBytes

const utf8 = new TextEncoder()
export const utf8ToBytes = (text: string): Bytes => utf8.encode(text)

/** Its codecs take a hundredth of the time; browsers have none. */
const node: Pick<typeof globalThis.Buffer, 'from'> | undefined = globalThis.Buffer

export function bytesToHex(bytes: Uint8Array): string {
  // A copy is faster than a view: reading a short array's `buffer` moves it off V8's heap.
  const copy = node?.from(bytes)
  const digits = copy?.toString('hex') ?? noble.bytesToHex(bytes)
  copy?.fill(0)
  return digits
}

function fromDigits(digits: string): Uint8Array {
  return node === undefined ? noble.hexToBytes(digits) : new Uint8Array(node.from(digits, 'hex'))
}

/** Lower-case hex with 0x. */
export function toHex(bytes: Uint8Array): Hex {
  return `0x${bytesToHex(bytes)}`
}

export function lowerHex(hex: Hex): Hex {
  return hex.toLowerCase() as Hex
}

/**
 * @param text - Hex with or without 0x, either case.
 * @param length - Exact length in bytes, where known.
 * @returns The bytes, or `undefined` when the text is not hex of that length.
 */
export function parseHex(text: string, length?: number): Uint8Array | undefined {
  const digits = text.startsWith('0x') ? text.slice(2) : text
  if (digits.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(digits)) return undefined
  if (length !== undefined && digits.length !== 2 * length) return undefined
  return fromDigits(digits)
}

/** @returns The value of a JSON text, or `undefined` when it is none. */
export function tryJson(text: string | Uint8Array): unknown {
  try {
    return JSON.parse(typeof text === 'string' ? text : (parseUtf8(text) ?? ''))
  } catch {
    return undefined
  }
}

/** Whether parsed JSON or TOML is an object. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Standard alphabet, padded. */
export function toBase64(bytes: Uint8Array): string {
  const { buffer, byteOffset, length } = bytes
  return node?.from(buffer, byteOffset, length).toString('base64') ?? base64.encode(bytes)
}

/** Standard alphabet, padded. @returns The bytes, or `undefined` for any other text. */
export function parseBase64(text: string): Bytes | undefined {
  // Node's codec refuses nothing, so what it read is held against the text.
  const bytes = new Uint8Array(node?.from(text, 'base64') ?? parseAnyBase64(text) ?? [])
  return toBase64(bytes) === text ? bytes : undefined
}

/** URL-safe alphabet, unpadded. */
export function toBase64Url(bytes: Uint8Array): string {
  return base64urlnopad.encode(bytes)
}

/**
 * Accepts either alphabet, padded or not, but never a mixture, white space or stray bits.
 * @returns The bytes, or `undefined`.
 */
export function parseAnyBase64(text: string): Uint8Array | undefined {
  const urlSafe = /[-_]/.test(text)
  const padded = text.endsWith('=')
  const codec = urlSafe ? (padded ? base64url : base64urlnopad) : padded ? base64 : base64nopad
  try {
    // A text whose length is a multiple of four needs no padding, so both codecs agree on it.
    return codec.decode(text)
  } catch {
    return undefined
  }
}

/**
 * Big-endian unsigned integer of `length` bytes.
 * @throws RangeError when the value does not fit.
 */
export function uintBE(value: bigint | number, length: number): Uint8Array {
  const digits = BigInt(value)
    .toString(16)
    .padStart(2 * length, '0')
  if (value < 0 || digits.length > 2 * length)
    throw new RangeError(`value does not fit ${length} bytes`)
  return fromDigits(digits)
}

/** Big-endian bytes as an unsigned integer. */
export function fromUintBE(bytes: Uint8Array): bigint {
  return bytes.length === 0 ? 0n : BigInt(toHex(bytes))
}

/**
 * Each field behind its length: the concatenation of two different lists is never equal.
 * @param lengthBytes - Width of the big-endian length prefix; 2 as in the key labels, 4 for larger
 *   fields.
 */
export function frame(fields: readonly Uint8Array[], lengthBytes: 2 | 4 = 2): Uint8Array {
  return concatBytes(...fields.flatMap((field) => [uintBE(field.length, lengthBytes), field]))
}

/** Constant time in the length of `a`; use it wherever one side is secret. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  let difference = 0
  for (let i = 0; i < a.length; i++) difference |= (a[i] as number) ^ (b[i] as number)
  return difference === 0
}

/** Order of the bytes themselves, as operator sets are sorted. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shorter = Math.min(a.length, b.length)
  for (let i = 0; i < shorter; i++) {
    const difference = (a[i] as number) - (b[i] as number)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

export function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0)
}

const fatalUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** @returns The text, or `undefined` when the bytes are not valid UTF-8. */
export function parseUtf8(bytes: Uint8Array): string | undefined {
  try {
    return fatalUtf8.decode(bytes)
  } catch {
    return undefined
  }
}
