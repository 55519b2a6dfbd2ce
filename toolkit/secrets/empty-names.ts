/**
 * Decides whether `TEXT=` in a `.env` file is an empty variable. Padding gives the same form to a key
 * that stands on a line of its own, and to the end of a wrapped key. A secret's name is public, so only
 * text that is written like a name passes. Pure.
 * @module
 */

/** `unsure`: the text is written like a name, but a key could end with the same text. */
export type NameRating = 'name' | 'unsure' | 'key'

const MAX_WORD_LENGTH = 32
/** As in `OAUTH2` and `B2B2C`. */
const MAX_NUMBERS_IN_WORD = 2
/** A name in camel case may have two words, and one more for this many characters. Random text has more. */
const CHARACTERS_PER_WORD = 5
const CAMEL_WORD = /[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+/g
/** Before a single `=`, the unused bits of base64 and base32 are zero (RFC 4648, 3.5). */
const LAST_BEFORE_PADDING = /[AEIMQUYcgkosw048]$|^[a-z2-7]*[aiqy]$/
/** Frequent endings of names, among those that `LAST_BEFORE_PADDING` matches. */
const COMMON_ENDING = /_(?:KEY|API|URI|[A-Z]*NAME|FILE|MODE|TYPE|SIZE|DATABASE|PROXY|FROM)$/
/** 8 and 20 bytes in base64, without the padding. */
const SHORT_KEY_LENGTH = 11
const KEY_LENGTH = 27
const MAX_READ_ABOVE = 64

/**
 * @param rest - What follows the first `=`: nothing, more padding, or the rest of a list or URL.
 * @param above - The last line before the name that is not blank.
 */
export function rateEmptyName(name: string, rest: string, above: string): NameRating {
  // In `PASSWORD==x7k`, the value begins with `=`. Padding ends a key.
  if (/^=+[A-Za-z\d]/.test(rest)) return 'name'
  if (rest.startsWith('=') || !isWords(name)) return 'key'
  if (!LAST_BEFORE_PADDING.test(name) || COMMON_ENDING.test(name)) return 'name'
  const isOneWord = !name.includes('_')
  if (isOneWord && name.length >= KEY_LENGTH) return 'key'
  const before = lastRunOf(above)
  if (!isWords(before)) return isMixedCase(name) ? 'key' : 'unsure'
  if (mayBeginKey(before, isOneWord)) return 'unsure'
  const isSnakeCase = !isOneWord && !isMixedCase(name)
  return isSnakeCase || name.length < SHORT_KEY_LENGTH ? 'name' : 'unsure'
}

const isMixedCase = (text: string): boolean => /[a-z]/.test(text) && /[A-Z]/.test(text)

/** Such as `S3_BUCKET`, `http_proxy`, `luisAPIKey` or `ConnectionStrings__Postgres`. */
const isWords = (text: string): boolean => text.split(/[_/-]/).every(isWord)

function isWord(word: string): boolean {
  if (word.includes('+') || (word.match(/\d+/g) ?? []).length > MAX_NUMBERS_IN_WORD) return false
  if (!isMixedCase(word)) return word.length <= MAX_WORD_LENGTH
  return (word.match(CAMEL_WORD) ?? []).length <= 2 + word.length / CHARACTERS_PER_WORD
}

/** The characters of base64 at the end of a line. Hex does not count, because hex has no padding. */
function lastRunOf(line: string): string {
  const end = line.replace(/\\$/, '').trimEnd().slice(-MAX_READ_ABOVE)
  const run = end.split(/[^\w+/-]/).at(-1) ?? ''
  return /^(?:0x)?[\da-f-]*$/i.test(run) ? '' : run
}

/** A short part of base64 may look like camel case, and a part of base32 like one long word. */
function mayBeginKey(run: string, isNameOneWord: boolean): boolean {
  const words = run.split(/[_/-]/)
  const isLong = (words.at(-1) ?? '').length >= SHORT_KEY_LENGTH
  return words.some((word) => isMixedCase(word.slice(1))) || (isNameOneWord && isLong)
}
