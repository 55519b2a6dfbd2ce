/**
 * `${sealed.NAME}` inside a variable or a pinned file. A reviewer reads the text around a placeholder,
 * so the secret must not be able to change what that text means. Released pods rely on these rules:
 * never allow less. Pure, and linear in the text.
 *
 * The rules name only ASCII characters, so a file gives the same result as UTF-8 and as Latin-1.
 * @module
 */
import { MAX_PINNED_FILE_BYTES } from './guard-table.ts'

export type TextKind = 'variable' | 'file'

/** A variable or a pinned file with placeholders. `name` is the variable, or the file's path. */
export type Template = { container: string; kind: TextKind; name: string; text: string }

export type PlaceholderSite = {
  secret: string
  start: number
  end: number
  /** `base64` only outside a URL, where the password `443/` would change the host. */
  allows: 'nothing' | 'word' | 'base64'
}

/** Linux refuses a `NAME=value` of more than 128 KiB. */
const MAX_FILLED_VARIABLE = 127 * 1024
export const MAX_FILLED_LENGTH: Readonly<Record<TextKind, number>> = {
  variable: MAX_FILLED_VARIABLE,
  file: MAX_PINNED_FILE_BYTES,
}

export const PLACEHOLDER_START = `\${sealed.`
const PLACEHOLDER = /\$\{sealed\.(\w{1,128})\}/g
const VALUES: Readonly<Record<PlaceholderSite['allows'], RegExp | undefined>> = {
  nothing: undefined,
  word: /^\w[\w-]*$/,
  base64: /^[\w.+/=][\w.+/=-]*$/,
}

/**
 * The secret would finish `\u0022`, `%2F`, `&quot;`, `$HOME` or `${HOME}`, and so write any character.
 * Only `\n`, `\r`, `\t` and a `%` with two digits are known to be finished.
 */
const OPEN_ESCAPE = /(?:\\(?![nrt])\w*(?:\{\w*)?|%(?:\w?|u\w+)|&#?\w*|\$[{(]?\w*)$/
/**
 * The placeholder is a whole value after a key, in quotes or not: `key=`, `"key":"`, `Bearer `, `<key>`.
 * The first word of a line may itself be a key, and `+` or `.` may join two texts.
 */
const VALUE_START = /(?:(?:[\w:=>,([{"'-][ \t]+|[=>,([])["']?|:["'])$/
const VALUE_END = /^["']?(?:$|[\r\n;,)\]}<]|[ \t]+(?![ \t+.]))/
const VALUE_END_WINDOW = 256
/** A URL may contain spaces and quotes, and may lack its scheme, so these count anywhere on the line. */
const URL_SIGN_BEFORE = /[/\\?%&]/
const URL_SIGNS_AFTER = ['@', '\\']
/** A backslash continues a line. */
const LINE_END = /(?<!\\|\\\r)\n/

export const placeholderOf = (secret: string): string => `\${sealed.${secret}}`

export const countPlaceholders = (text: string): number => text.match(PLACEHOLDER)?.length ?? 0

export const withoutPlaceholders = (text: string, instead = ' '): string =>
  text.replace(PLACEHOLDER, instead)

/** The secrets that a text names, each once. */
export const listPlaceholders = (text: string): string[] => [
  ...new Set(Array.from(text.matchAll(PLACEHOLDER), ([, secret = '']) => secret)),
]

/** @param text - As the container would get it without the guard. */
export function findPlaces(text: string, kind: TextKind): PlaceholderSite[] {
  const places: PlaceholderSite[] = []
  let offset = 0
  // URL parsers drop the line ends of a variable.
  for (const line of kind === 'file' ? text.split(LINE_END) : [text]) {
    const isOnlyLine = offset === 0 && line.length + 1 >= text.length
    if (line.includes('{sealed.'))
      for (const place of findPlacesInLine(line, isOnlyLine))
        places.push({ ...place, start: offset + place.start, end: offset + place.end })
    offset += line.length + 1
  }
  // In UTF-16 or a binary format, a value's length would change how the rest is read.
  return text.includes('\0') ? places.map((place) => ({ ...place, allows: 'nothing' })) : places
}

function findPlacesInLine(line: string, isOnlyLine: boolean): PlaceholderSite[] {
  const firstSign = `${line}/`.search(URL_SIGN_BEFORE)
  const lastSign = Math.max(...URL_SIGNS_AFTER.map((sign) => line.lastIndexOf(sign)))
  let end = 0
  return Array.from(line.matchAll(PLACEHOLDER), ({ 0: whole, 1: secret = '', index: start }) => {
    const before = line.slice(end, start)
    end = start + whole.length
    const isValue =
      (isOnlyLine && line.replace(/\r$/, '') === whole) ||
      (VALUE_START.test(before) && VALUE_END.test(line.slice(end, end + VALUE_END_WINDOW)))
    const isOutsideUrl = isValue && firstSign > start && lastSign < start
    const allows = OPEN_ESCAPE.test(before) ? 'nothing' : isOutsideUrl ? 'base64' : 'word'
    return { secret, start, end, allows }
  })
}

export const fitsPlace = ({ allows }: PlaceholderSite, value: string): boolean =>
  VALUES[allows]?.test(value) === true

export type Filled = { text: string } | { misfit: PlaceholderSite } | { isTooLong: true }

/**
 * Replaces each placeholder once. A filled value is never searched again.
 * @param readValue - A secret without a value fits nowhere.
 */
export function fillPlaces(
  template: string,
  kind: TextKind,
  readValue: (secret: string) => string | undefined,
): Filled {
  let [text, done] = ['', 0]
  for (const place of findPlaces(template, kind)) {
    const value = readValue(place.secret)
    if (value === undefined || !fitsPlace(place, value)) return { misfit: place }
    text += template.slice(done, place.start) + value
    done = place.end
    if (text.length > MAX_FILLED_LENGTH[kind]) break
  }
  text += template.slice(done)
  return text.length > MAX_FILLED_LENGTH[kind] ? { isTooLong: true } : { text }
}
