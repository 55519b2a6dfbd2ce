/**
 * Initdata: the TOML document that a pod is booted with, as Confidential Containers defines it
 * (trustee `kbs/docs/initdata.md`): `version`, `algorithm` and a flat `[data]` table of file name
 * -> text.
 *
 * It arrives as raw TOML or as base64(gzip(TOML)), the value of the annotation
 * `io.katacontainers.config.hypervisor.cc_init_data`. The guest has its own parsers, in Go and
 * Rust. It does not apply initdata that they reject, and if they read it differently, it enforces
 * another policy than operators verify. So `version` and `algorithm` must match exactly, and these
 * are rejected: duplicate keys, extra top-level keys (Go matches `Data` for `data`), syntax newer
 * than TOML 1.0, a byte order mark, NUL, a second gzip member, and trailing bytes. One difference
 * remains: in a multi-line string, Rust reads CRLF as LF. Rules with CRLF match no known hash, and in
 * JSON and TOML both end a line.
 * @module
 */

import { createHash } from 'node:crypto'
import { crc32, gzipSync, inflateRawSync } from 'node:zlib'
import {
  parse as parseToml,
  stringify as stringifyToml,
  type TomlTable,
  type TomlValue,
} from 'smol-toml'
import { parseUtf8, toBase64 } from '../../sdk/bytes.ts'
import { EigenxError, inputTooLarge } from '../../sdk/errors.ts'
import { memoize } from '../../sdk/memoize.ts'
import { type Initdata, type InitdataAlgorithm, MAX_INITDATA_DECODED } from '../types.ts'
import { decodeBasicString } from './basic-string.ts'
import { isTable, measureToml } from './toml-structure.ts'

/** The annotation under which a pod carries its initdata. */
export const INITDATA_ANNOTATION = 'io.katacontainers.config.hypervisor.cc_init_data'

export const MAX_INITDATA_ENCODED = 1024 * 1024
const MAX_FILES = 64
/** Four lines of header, and one for each file. */
const MAX_OWN_LINES = MAX_FILES + 4
const MAX_FILE_NAME = 128
/** The only version that the guest's readers know (kata-agent, `src/agent/src/initdata.rs`). */
const INITDATA_VERSION = '0.1.0'
export const ALGORITHMS = ['sha256', 'sha384', 'sha512'] as const
/** A policy has thousands of lines, but the TOML around it has only a few keys. */
const MAX_LINES = 200_000
const MAX_SEPARATORS = 8192
const MAX_BARE = 200_000
/** Of a document in another form than that of `stringifyInitdata`. Each costs the parser a string. */
const MAX_ESCAPES = 200_000
/** smol-toml drops a string's own last quotes after a line-ending backslash. The guest keeps them. */
const QUOTES_AFTER_BACKSLASH = /\\[ \t]*\r?\n[ \t\r\n]*"{4}/

/** Initdata that is decompressed and hashed, but not parsed. */
export type DecodedInitdata = Pick<Initdata, 'encoding' | 'received' | 'toml' | 'sha384'>

/** Raw TOML or base64(gzip(TOML)). @throws EigenxError INITDATA_INVALID, INPUT_TOO_LARGE */
export function parseInitdata(received: Uint8Array): Initdata {
  return parseDecoded(decodeInitdata(received))
}

/** The cheap half of `parseInitdata`. @throws as `parseInitdata` */
export function decodeInitdata(received: Uint8Array): DecodedInitdata {
  if (received.length > MAX_INITDATA_ENCODED) throw tooLarge('initdata', MAX_INITDATA_ENCODED)
  const copy = received.slice()
  const encoding = looksEncoded(copy) ? 'base64-gzip' : 'toml'
  const toml = encoding === 'toml' ? copy : gunzipOne(decodeBase64(copy))
  return { encoding, received: copy, toml, sha384: digestOf('sha384', toml) }
}

/** @throws EigenxError INITDATA_INVALID */
export function parseDecoded(decoded: DecodedInitdata): Initdata {
  const { algorithm, data } = parseDocument(decoded.toml)
  const { encoding, received, toml, sha384 } = decoded
  return { algorithm, data, encoding, received, toml, sha384, digest: digestBy(algorithm, decoded) }
}

export function digestBy(algorithm: InitdataAlgorithm, decoded: DecodedInitdata): Uint8Array {
  const known = digestsOf(decoded)
  known[algorithm] ??= digestOf(algorithm, decoded.toml)
  return known[algorithm].slice()
}

const digestsOf = memoize(
  ({ sha384 }: DecodedInitdata): { [name in InitdataAlgorithm]?: Uint8Array } => ({ sha384 }),
)

/** Serialises initdata, with its files sorted by name. */
export function stringifyInitdata(document: {
  algorithm: InitdataAlgorithm
  data: Readonly<Record<string, string>>
}): string {
  const names = Object.keys(document.data).sort()
  const data = Object.fromEntries(names.map((name) => [name, document.data[name] ?? '']))
  return stringifyToml({ version: INITDATA_VERSION, algorithm: document.algorithm, data })
}

/**
 * The annotation's value: standard base64 of one gzip member. Deterministic for one build of zlib;
 * nothing may rely on that, since digests are taken over the decoded document.
 */
export function encodeInitdata(toml: Uint8Array): string {
  if (toml.length > MAX_INITDATA_DECODED) throw tooLarge('initdata (decoded)', MAX_INITDATA_DECODED)
  const packed = new Uint8Array(gzipSync(toml, { level: 9 }))
  // Byte 9 names the operating system; 255 is "unknown" and the same everywhere.
  packed[9] = 255
  const text = toBase64(packed)
  if (text.length > MAX_INITDATA_ENCODED) throw tooLarge('initdata', MAX_INITDATA_ENCODED)
  return text
}

/**
 * Detects the base64 of gzip's magic and method, in either alphabet. Raw TOML cannot start with it.
 */
export function looksEncoded(bytes: Uint8Array): boolean {
  return String.fromCharCode(...bytes.subarray(0, 4)) === 'H4sI'
}

/**
 * Either alphabet, any padding, line breaks ignored: published documents carry annotations with too
 * few `=`, and Go's decoder ignores CR and LF. Any other foreign character, or a mixture of the
 * alphabets, is refused.
 */
function decodeBase64(received: Uint8Array): Uint8Array {
  const text = parseUtf8(received)?.replace(/[\r\n]/g, '')
  if (text === undefined || !/^(?:[A-Za-z0-9+/]*|[A-Za-z0-9_-]*)={0,3} *$/.test(text))
    throw invalid('neither TOML nor base64')
  const digits = text.replace(/[= ]/g, '')
  if (digits.length % 4 === 1) throw invalid('base64 is cut off')
  return new Uint8Array(Buffer.from(digits, 'base64'))
}

/**
 * Accepts exactly one gzip member (RFC 1952) without trailing bytes, and stops inflating at the
 * limit.
 */
function gunzipOne(bytes: Uint8Array): Uint8Array {
  const start = gzipHeaderLength(bytes)
  const body = bytes.subarray(start)
  const inflated = inflateBounded(body)
  const trailer = body.subarray(inflated.consumed)
  if (trailer.length < 8) throw invalid('gzip is cut off')
  if (trailer.length > 8) throw invalid('trailing bytes after the gzip member')
  const view = new DataView(trailer.buffer, trailer.byteOffset, 8)
  if (view.getUint32(0, true) !== crc32(inflated.bytes))
    throw invalid('gzip checksum does not match')
  if (view.getUint32(4, true) !== inflated.bytes.length) throw invalid('gzip size does not match')
  return inflated.bytes
}

const FHCRC = 0x02
const FEXTRA = 0x04
const FNAME = 0x08
const FCOMMENT = 0x10
const RESERVED = 0xe0

function gzipHeaderLength(bytes: Uint8Array): number {
  const flags = bytes[3] ?? 0
  if ((flags & RESERVED) !== 0) throw invalid('gzip with reserved flags')
  let at = 10
  if ((flags & FEXTRA) !== 0) at += 2 + (bytes[at] ?? 0) + 256 * (bytes[at + 1] ?? 0)
  // An unterminated field cannot precede a valid trailer, because the size's highest byte is zero.
  for (const flag of [FNAME, FCOMMENT]) if ((flags & flag) !== 0) at = bytes.indexOf(0, at) + 1
  if ((flags & FHCRC) !== 0) {
    const stated = (bytes[at] ?? 0) + 256 * (bytes[at + 1] ?? 0)
    if (stated !== (crc32(bytes.subarray(0, at)) & 0xffff))
      throw invalid('gzip header checksum does not match')
    at += 2
  }
  return at
}

function inflateBounded(body: Uint8Array): { bytes: Uint8Array; consumed: number } {
  try {
    // One chunk of the size in the trailer saves two copies. The caller verifies that size.
    const stated = body.length < 4 ? 0 : Buffer.from(body.subarray(-4)).readUInt32LE()
    const chunkSize = Math.max(16 * 1024, Math.min(stated, MAX_INITDATA_DECODED) + 1)
    const options = { info: true, maxOutputLength: MAX_INITDATA_DECODED, chunkSize }
    // With `info`, Node also returns the engine, which counts the input it used; @types/node leaves
    // that out.
    const { buffer, engine } = inflateRawSync(body, options) as unknown as {
      buffer: Uint8Array
      engine: { bytesWritten: number }
    }
    const bytes =
      buffer.length + 1 === chunkSize
        ? new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length)
        : new Uint8Array(buffer)
    return { bytes, consumed: engine.bytesWritten }
  } catch (cause) {
    if (cause instanceof RangeError) throw tooLarge('initdata (decoded)', MAX_INITDATA_DECODED)
    throw invalid('gzip does not inflate', cause)
  }
}

type Document = Pick<Initdata, 'algorithm' | 'data'>

function parseDocument(toml: Uint8Array): Document {
  const own = parseOwnForm(toml)
  if (own !== undefined) return own
  const text = parseUtf8(toml)
  if (text === undefined) throw invalid('not UTF-8')
  if (text.startsWith('\ufeff')) throw invalid('begins with a byte order mark')
  if (text.includes('\0')) throw invalid('contains NUL')
  const { lines, separators, bare, escapes, isNewer } = measureToml(
    text,
    Math.max(MAX_LINES, MAX_ESCAPES),
  )
  if (lines > MAX_LINES || separators > MAX_SEPARATORS) throw invalid('too many lines or keys')
  if (bare > MAX_BARE) throw invalid(`more than ${MAX_BARE} characters outside strings`)
  if (escapes > MAX_ESCAPES) throw invalid(`more than ${MAX_ESCAPES} escapes`)
  if (isNewer) throw invalid('an inline table, or an escape that TOML 1.0 does not have')
  if (QUOTES_AFTER_BACKSLASH.test(text)) throw invalid('four quotes after a line-ending backslash')
  const table = parseTable(text)
  const extra = Object.keys(table).find((key) => !['version', 'algorithm', 'data'].includes(key))
  if (extra !== undefined) throw invalid(`unknown top-level key ${quoteKey(extra)}`)
  if (table.version !== INITDATA_VERSION) throw invalid(`version is not "${INITDATA_VERSION}"`)
  const algorithm = ALGORITHMS.find((name) => name === table.algorithm)
  if (algorithm === undefined) throw invalid(`algorithm is none of ${ALGORITHMS.join(', ')}`)
  return { algorithm, data: parseData(table.data) }
}

/**
 * Reads the form that `stringifyInitdata` writes, in which each file is a basic string on one line.
 * @returns `undefined` unless the text around the strings is exactly that of `stringifyInitdata`.
 */
function parseOwnForm(toml: Uint8Array): Document | undefined {
  const bytes = Buffer.from(toml.buffer, toml.byteOffset, toml.length)
  const literals = new Map<string, Uint8Array>()
  const emptied: string[] = []
  for (let at = 0; at < bytes.length; ) {
    const end = bytes.indexOf('\n', at)
    if (end < 0 || emptied.length === MAX_OWN_LINES) return undefined
    // A line without a file is short in this form, so cutting a line cannot make it match.
    const head = bytes.toString('latin1', at, Math.min(end, at + 2 * MAX_FILE_NAME))
    const [start = '', name] = /^"([\w.-]{1,128})" = /.exec(head) ?? []
    if (name !== undefined) literals.set(name, toml.subarray(at + start.length, end))
    emptied.push(name === undefined ? `${head}\n` : `${start}""\n`)
    at = end + 1
  }
  const algorithm = ALGORITHMS.find((name) => emptied[1] === `algorithm = "${name}"\n`)
  const data: Record<string, string> = Object.create(null)
  for (const name of literals.keys()) data[name] = ''
  if (algorithm === undefined || emptied.join('') !== stringifyInitdata({ algorithm, data }))
    return undefined
  for (const [name, literal] of literals) {
    const content = decodeBasicString(literal)
    if (content === undefined) return undefined
    data[name] = content
  }
  return { algorithm, data }
}

function parseTable(text: string): TomlTable {
  try {
    return parseToml(text, { maxDepth: 16 })
  } catch (cause) {
    // The parser's message quotes the document: it stays in `cause`.
    throw invalid('not one TOML document', cause)
  }
}

function parseData(value: TomlValue | undefined): Readonly<Record<string, string>> {
  if (!isTable(value)) throw invalid('[data] is missing or no table')
  const entries = Object.entries(value)
  if (entries.length > MAX_FILES) throw invalid(`[data] has more than ${MAX_FILES} entries`)
  // No prototype, so that a lookup of "constructor" finds nothing.
  const data: Record<string, string> = Object.create(null)
  for (const [name, content] of entries) {
    if (name === '' || name.length > MAX_FILE_NAME)
      throw invalid('[data] has an unusable file name')
    if (typeof content !== 'string') throw invalid(`[data] ${quoteKey(name)} is not a string`)
    data[name] = copyThroughBytes(content)
  }
  return data
}

/**
 * The parser joins a piece for each escape, and the pieces take 20 times the text's memory. A string
 * that is decoded from bytes cannot refer to them. JSON keeps a lone surrogate, which UTF-8 would replace.
 */
function copyThroughBytes(text: string): string {
  return JSON.parse(Buffer.from(JSON.stringify(text)).toString())
}

function digestOf(algorithm: InitdataAlgorithm, bytes: Uint8Array): Uint8Array {
  return new Uint8Array(createHash(algorithm).update(bytes).digest())
}

function quoteKey(key: string): string {
  return JSON.stringify(key.slice(0, 40))
}

function invalid(reason: string, cause?: unknown): EigenxError<'INITDATA_INVALID'> {
  return new EigenxError(
    'INITDATA_INVALID',
    `the initdata is not one well-formed document: ${reason}`,
    { reason },
    { cause },
  )
}

function tooLarge(field: string, limit: number): EigenxError<'INPUT_TOO_LARGE'> {
  return inputTooLarge('initdata', field, limit, `the ${field} is larger than ${limit} bytes`)
}
