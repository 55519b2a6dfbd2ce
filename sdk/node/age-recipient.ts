/** age recipients as users paste them. No function here quotes the text: it may be a private key. @module */
import { bech32 } from '@scure/base'

/** What users pass in place of an identity or a recipient. The first match counts. */
const OTHER_KEYS: readonly (readonly [RegExp, string])[] = [
  [/AGE-SECRET-KEY-/i, 'a private key, which must not be shared'],
  [
    /^[ \t]*(?:AGE-PLUGIN-|age1(?!pq1|tag1|tagpq1)[a-z][a-z0-9-]{0,31}1[a-z0-9]{40}|age1yubikey1)/m,
    'a key of an age plugin, which is not supported',
  ],
  [/^(?:ssh-|-----BEGIN (?:OPENSSH|RSA) PRIVATE)/m, 'an SSH key, which is not supported'],
  [/^(?:-----BEGIN AGE ENCRYPTED|age-encryption\.org)/, 'an encrypted file: decrypt it with age'],
  [/^age1[a-z0-9]+[\s,]+age1/, 'several public keys'],
]

const OTHER_RECIPIENTS: readonly (readonly [RegExp, string])[] = [
  [/^$/, 'no key'],
  [/^\{/, 'JSON, such as a secrets key file, which must not be shared'],
  [/^age1(?:pq1|tagpq1)/, 'a post-quantum recipient'],
  [/^age1tag1/, 'a recipient for a hardware key'],
  [/^AGE1/, 'upper-case letters'],
  [/^age1/, 'a recipient that is incomplete or mistyped'],
  [/^["'\u2018\u201c]/, 'quotation marks'],
  [/^[^\s/.]*[/.]\S+$/, 'a file name: pass the content of the file'],
]

/** Drops comment lines, surrounding white space, and the label that age-keygen prints. */
export function cleanRecipient(given: string): string {
  const lines = given.split(/[\r\n]/).flatMap((line) => line.trim() || [])
  // Beside other lines, "# public key: …" is a comment like any other.
  const kept =
    lines.length > 1 ? lines : lines.map((line) => line.replace(/^# (?=public key:)/, ''))
  return kept
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.replace(/^public key: */i, ''))
    .join('\n')
}

/** Recipients separated by commas or white space. A text without any gives one empty recipient. */
export function splitRecipients(given: string): string[] {
  return cleanRecipient(given).match(/[^\s,]+/g) ?? ['']
}

/** The checksum catches a typing mistake, with which nobody could decrypt. */
export function isX25519Recipient(text: string): boolean {
  return /^age1[02-9a-z]{58}$/.test(text) && typeof bech32.decodeUnsafe(text) === 'object'
}

/** @returns The end of a refusal, such as ", but found an SSH key"; empty for an unknown kind of text. */
export function describeWrongKey(text: string): string {
  return describe(OTHER_KEYS, text)
}

/** As `describeWrongKey`, for a cleaned text that was refused as a recipient. */
export function describeWrongRecipient(text: string): string {
  return describe([...OTHER_KEYS, ...OTHER_RECIPIENTS], text)
}

function describe(kinds: typeof OTHER_KEYS, text: string): string {
  const found = kinds.find(([pattern]) => pattern.test(text))
  return found === undefined ? '' : `, but found ${found[1]}`
}
