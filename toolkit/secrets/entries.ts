/**
 * Names and values of secrets, and the entries that they become in the sealed environment:
 * `eigenx/env/NAME` (base64) for a container variable, `NAME` (text) for the app, and
 * `REPOSITORY/TYPE/TAG` (base64) for a CDH resource.
 * @module
 */

import { KEY_RESOURCE, VARIABLES } from '../../helper/broker/resources.ts'
import { isMnemonicName } from '../../policy/guard-table.ts'
import { parseUtf8, toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import { isMnemonic } from '../../sdk/crypto/mnemonic.ts'
import { UsageError } from '../io.ts'

export { isMnemonicName }

/** Replaces the derived mnemonic. */
export const MNEMONIC = 'MNEMONIC'

const MAX_NAME = 192
const VARIABLE = /^[A-Za-z_][A-Za-z0-9_]{0,127}$/
const RESOURCE = /^[A-Za-z0-9_-][A-Za-z0-9._-]*(\/[A-Za-z0-9_-][A-Za-z0-9._-]*){2}$/

/** The CDH provider that opens a sealed reference. */
export type Provider = 'kbs' | 'eigenx'
export type Delivery = Provider | 'app-only' | 'resource'

export const isVariableName = (name: string): boolean => VARIABLE.test(name) && name !== '__proto__'

export const nameOfEntry = (entry: string): string =>
  entry.startsWith(VARIABLES) ? entry.slice(VARIABLES.length) : entry

export const entryOf = (name: string, delivery: Delivery): string =>
  delivery === 'kbs' ? `${VARIABLES}${name}` : name

/** @throws UsageError */
export function checkName(name: string): void {
  if (name.includes('='))
    throw new UsageError('expected a name without =: pass the value on standard input or in a file')
  if (name.length > MAX_NAME || (!isVariableName(name) && !RESOURCE.test(name)))
    throw new UsageError(`${name}: expected a variable name or REPOSITORY/TYPE/TAG`)
  if (name.replace(/-[0-9a-f]{16}$/, '') === KEY_RESOURCE)
    throw new UsageError(`${name} is reserved for the verification key`)
}

/**
 * A variable's value from a file. What editors and `echo` add is dropped: a byte order mark, and
 * the line end of a single line. Several lines, such as a PEM key, stay as they are.
 * @throws UsageError
 */
export function cleanValue(name: string, bytes: Uint8Array): Uint8Array {
  const mark = 256 * (bytes[0] ?? 0) + (bytes[1] ?? 0)
  const encoding = mark === 0xfffe ? 'utf-16le' : mark === 0xfeff ? 'utf-16be' : 'utf-8'
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return utf8ToBytes(text.replace(/^([^\r\n]*)\r?\n$/, '$1'))
  } catch {
    throw notText(name)
  }
}

/** @throws UsageError for a value that no pod could use */
export function encodeValue(name: string, delivery: Delivery, bytes: Uint8Array): string {
  if (delivery === 'resource') return toBase64(bytes)
  const text = parseUtf8(bytes)
  if (text === undefined || text.includes('\0')) throw notText(name)
  if (isMnemonicName(name)) normaliseMnemonic(text)
  return delivery === 'kbs' ? toBase64(bytes) : text
}

/** As the helper reads it. @throws UsageError, which quotes no word */
export function normaliseMnemonic(text: string): string {
  const words = text.trim().split(/\s+/)
  if (isMnemonic(words.join(' '))) return words.join(' ')
  const cause = [12, 15, 18, 21, 24].includes(words.length)
    ? 'a word is not in the lower-case English list, or the checksum is wrong'
    : `expected 12, 15, 18, 21 or 24 words, found ${words.length}`
  throw new UsageError(`${MNEMONIC} is not a BIP-39 mnemonic: ${cause}`)
}

const notText = (name: string): Error =>
  new UsageError(
    `${name}: a variable holds UTF-8 text without NUL bytes; encode binary data as base64, or store it as REPOSITORY/TYPE/TAG`,
  )

/** Key of `references` in a vault. */
export const referenceKey = (name: string, provider: Provider): string =>
  provider === 'kbs' ? name : `${provider}:${name}`
