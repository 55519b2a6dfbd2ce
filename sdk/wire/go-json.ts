/**
 * JSON as Go's encoding/json reads and writes it, for the routes that Go clients and operators
 * speak.
 *
 * Reading: keys match in any case, the last duplicate wins, unknown keys and bytes after the first
 * value are ignored, null leaves scalars as they are and empties slices, int64 takes integer
 * literals only, []byte is padded standard base64 (line breaks inside ignored) or an array of
 * numbers. Writing: fields in the given order, no spaces, HTML characters escaped. Source: Go 1.25
 * documentation of encoding/json and encoding/base64; behaviour pinned by known answers.
 * @module
 */
import { parseUtf8, toBase64, utf8ToBytes } from '../bytes.ts'
import { type EigenxError, inputTooLarge, requestInvalid } from '../errors.ts'
import { JSON_TREE, JsonFault, type JsonTree, parseFirstJson } from '../json.ts'
import { decodeGoBase64 } from './go-base64.ts'

/** What the fields of messages are in Go, and what they decode to; absent ones are zero values. */
type Decoded = {
  string: string
  int64: bigint
  '[]uint8': Uint8Array
  '[]string': readonly string[]
}

/** A Go struct: its name as Go prints it in errors, and its fields under their JSON names. */
export type GoStruct = {
  readonly name: string
  readonly fields: Readonly<Record<string, keyof Decoded>>
}

export type DecodedStruct<S extends GoStruct> = {
  readonly [K in keyof S['fields']]: Decoded[S['fields'][K]]
}

type Value = Decoded[keyof Decoded]
/** For error messages. */
type FieldLocation = { struct: string; path: string }

/** `maxTokens` bounds the values, and the escapes in strings. */
export type GoLimits = { maxBytes: number; maxDepth: number; maxTokens: number }

/**
 * As deep as any message of the protocol needs, with room for unknown fields. Bytes travel as
 * base64, so messages have few values; the bound leaves room for writers that escape each slash of
 * it.
 */
const DEFAULT_LIMITS: GoLimits = {
  maxBytes: 4 * 1024 * 1024,
  maxDepth: 32,
  maxTokens: 32_768,
}
/** Of the message itself. A repeated field is decoded each time. */
const MAX_MEMBERS = 1024
const INT64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n }

/**
 * Reads the first value; whatever follows it is ignored, as Go's stream decoder does.
 * Invalid UTF-8 and lone surrogates become U+FFFD.
 * @returns Every field of the struct, with Go's zero value where the document has none.
 * @throws REQUEST_INVALID with the text that Go's decoder would give, or INPUT_TOO_LARGE
 */
export function parseGoJson<const S extends GoStruct>(
  input: Uint8Array | string,
  struct: S,
  limits: Partial<GoLimits> = {},
): DecodedStruct<S> {
  const tree = readTree(input, { ...DEFAULT_LIMITS, ...limits })
  if (tree.type !== 'object' && tree.type !== 'null')
    throw mismatch(tree.type, struct.name, undefined)
  if (tree.type === 'object' && tree.entries.length > MAX_MEMBERS)
    throw tooLarge(`has more than ${MAX_MEMBERS} members`, MAX_MEMBERS)
  const { fields } = struct
  const result = new Map<string, Value>(
    Object.entries(fields).map(([name, type]) => [name, zero(type)]),
  )
  let names: Map<string, string> | undefined
  /** Fast path: nearly all clients send the exact names. */
  const nameOf = (key: string) => {
    if (Object.hasOwn(fields, key)) return key
    // Folding is slow for a long key, and a key that matches keeps its length.
    if (!Object.keys(fields).some((name) => name.length === key.length)) return undefined
    names ??= new Map(Object.keys(fields).map((name) => [foldKey(name), name]))
    return names.get(foldKey(key))
  }
  for (const { key, value } of tree.type === 'object' ? tree.entries : []) {
    const name = nameOf(key)
    const type = name === undefined ? undefined : fields[name]
    if (name === undefined || type === undefined) continue
    const location = { struct: struct.name.slice(struct.name.lastIndexOf('.') + 1), path: name }
    result.set(name, decode(value, type, result.get(name) ?? zero(type), location))
  }
  // The record was built field by field from `struct`; the type system cannot follow the loop.
  return Object.fromEntries(result) as unknown as DecodedStruct<S>
}

function readTree(
  input: Uint8Array | string,
  { maxBytes, maxDepth, maxTokens }: GoLimits,
): JsonTree {
  // A string has at least as many UTF-8 bytes as UTF-16 units, so this bounds both.
  if (input.length > maxBytes) throw tooLarge(`is larger than ${maxBytes} bytes`, maxBytes)
  const text =
    typeof input === 'string' ? input : new TextDecoder('utf-8', { ignoreBOM: true }).decode(input)
  try {
    return parseFirstJson(text, { maxDepth, maxValues: maxTokens }, JSON_TREE)
  } catch (error) {
    if (!(error instanceof JsonFault)) throw error
    if (error.kind !== 'size') throw invalid(error.message, '')
    throw tooLarge(`holds more than ${maxTokens} values and escapes`, maxTokens)
  }
}

function decode(
  tree: JsonTree,
  type: keyof Decoded,
  previous: Value,
  location: FieldLocation,
): Value {
  const isList = type.startsWith('[]')
  if (tree.type === 'null') return isList ? zero(type) : previous
  // Copy the string: V8 would otherwise keep the whole message alive for a substring.
  if (type === 'string' && tree.type === 'string') return parseUtf8(utf8ToBytes(tree.value)) ?? ''
  if (type === 'int64' && tree.type === 'number') return decodeInt64(tree.literal, location)
  if (type === '[]uint8' && tree.type === 'string') return decodeBytes(tree.value, location)
  if (type === '[]uint8' && tree.type === 'array')
    return Uint8Array.from(tree.items, (item) => decodeUint8(item, location))
  if (type === '[]string' && tree.type === 'array')
    return tree.items.map((item) => String(decode(item, 'string', '', location)))
  throw mismatch(tree.type, type, location)
}

function decodeInt64(literal: string, location: FieldLocation): bigint {
  const value = /^-?[0-9]{1,19}$/.test(literal) ? BigInt(literal) : undefined
  if (value === undefined || value < INT64.min || value > INT64.max)
    throw mismatch(`number ${literal}`, 'int64', location)
  return value
}

function decodeUint8(tree: JsonTree, location: FieldLocation): number {
  if (tree.type === 'null') return 0
  if (tree.type !== 'number') throw mismatch(tree.type, 'uint8', location)
  const value = /^[0-9]{1,3}$/.test(tree.literal) ? Number(tree.literal) : 256
  if (value > 255) throw mismatch(`number ${tree.literal}`, 'uint8', location)
  return value
}

function decodeBytes(text: string, location: FieldLocation): Uint8Array {
  const decoded = decodeGoBase64(text)
  if (typeof decoded !== 'number') return decoded
  throw invalid(`illegal base64 data at input byte ${decoded}`, location.path)
}

function zero(type: keyof Decoded): Value {
  if (type === 'string') return ''
  if (type === 'int64') return 0n
  return type === '[]uint8' ? new Uint8Array() : []
}

/** Go folds ASCII letters, and the two other runes that Unicode folds onto ASCII ones. */
function foldKey(key: string): string {
  return key.toLowerCase().replaceAll('\u017f', 's')
}

function mismatch(found: string, wanted: string, location: FieldLocation | undefined): EigenxError {
  const where =
    location === undefined ? 'value' : `struct field ${location.struct}.${location.path}`
  const short = found.length > 64 ? `${found.slice(0, 64)}...` : found
  return invalid(
    `json: cannot unmarshal ${short} into Go ${where} of type ${wanted}`,
    location?.path ?? '',
  )
}

function tooLarge(how: string, limit: number): EigenxError {
  return inputTooLarge('request', 'body', limit, `the body ${how}`)
}

function invalid(message: string, path: string): EigenxError {
  return requestInvalid(path, message)
}

/** What Go would marshal: a record is a struct (fields in order), a Map a Go map (keys sorted). */
export type GoValue =
  | null
  | string
  | boolean
  | number
  | bigint
  | Uint8Array
  | readonly GoValue[]
  | ReadonlyMap<string, GoValue>
  | { readonly [name: string]: GoValue | undefined }

/** As `json.Marshal`: an `undefined` field is one with omitempty that is empty. */
export function marshalGo(value: GoValue): string {
  if (value === null || typeof value === 'boolean') return String(value)
  if (typeof value === 'string') return quote(value)
  if (typeof value === 'bigint') return value.toString()
  if (typeof value === 'number') {
    if (!Number.isSafeInteger(value)) throw new RangeError('only integers have one JSON form here')
    return String(value)
  }
  if (value instanceof Uint8Array) return quote(toBase64(value))
  if (value instanceof Map) {
    const keys = [...value.keys()].sort(compareUtf8)
    return `{${keys.map((key) => `${quote(key)}:${marshalGo(value.get(key) ?? null)}`).join(',')}}`
  }
  if (isList(value)) return `[${value.map(marshalGo).join(',')}]`
  const fields = Object.entries(value).flatMap(([name, field]) =>
    field === undefined ? [] : [`${quote(name)}:${marshalGo(field)}`],
  )
  return `{${fields.join(',')}}`
}

/** As `json.Encoder`, which ends each value with a line break. */
export function encodeGoJson(value: GoValue): string {
  return `${marshalGo(value)}\n`
}

function isList(value: GoValue): value is readonly GoValue[] {
  return Array.isArray(value)
}

function quote(text: string): string {
  const escaped = JSON.stringify(replaceSurrogates(text))
  return escaped.replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

function replaceSurrogates(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd')
}

/** The order of UTF-8 bytes, which is the order of code points. */
function compareUtf8(a: string, b: string): number {
  const [left, right] = [[...a], [...b]]
  for (const [i, char] of left.entries()) {
    const difference = (char.codePointAt(0) ?? 0) - (right[i]?.codePointAt(0) ?? -1)
    if (difference !== 0) return difference
  }
  return left.length - right.length
}
