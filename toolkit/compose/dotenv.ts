/**
 * `.env` and `env_file` as Compose reads them. Unlike Node's dotenv, Compose expands variables and
 * escapes, and keeps a `#` that follows no space. Source: compose-go, `dotenv/parser.go`.
 * @module
 */
import { rateAssignment } from '../secrets/env-file.ts'
import { interpolate, MAX_INTERPOLATED } from './interpolation.ts'
import { SyntaxFault } from './yaml.ts'

const MAX_TOTAL_CHARACTERS = 2 * MAX_INTERPOLATED
const NAME = /^[\p{L}\p{N}_.[\]-]+$/u
const LOOKS_LIKE_BASE64 =
  'This line looks like base64, and would become a public name. Write each value on one line after NAME=, and an empty value as NAME="".'
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  $: '$$',
  '\\': '\\',
  '"': '"',
}

export type DotenvOptions = {
  /** Variables that win over the file's own in a `${NAME}`. */
  outer?: (name: string) => string | undefined
  /** Variables of earlier files, over which the file's own win. */
  earlier?: Pick<ReadonlyMap<string, string>, 'get'>
  /** `format: raw`, which knows no quotes and no variables. */
  isRaw?: boolean
  /** Given if the names become public. Then a name that looks like base64 is refused, and a doubtful line reported. */
  onDoubtfulName?: (line: number) => void
  /** A `$NAME` in this line becomes empty. The name may be the end of a password. */
  onUnset?: (line: number) => void
}

/** `NAME=value` or `NAME: value`. A line with only a name has no `separator`. */
type Statement = { name: string; separator: string | undefined; afterSeparator: string }
/** The file's lines, and the index of the line in which a statement begins. */
type Position = { lines: string[]; index: number }
/** The rest of the line in which a quote closes. */
type AfterQuote = { lineIndex: number; text: string }

/** @throws SyntaxFault */
export function parseDotenv(text: string, options: DotenvOptions): Map<string, string> {
  const { isRaw = false } = options
  const values = new Map<string, string>()
  const lines = text.split('\n')
  let charactersLeft = MAX_TOTAL_CHARACTERS

  for (let index = 0; index < lines.length; index++) {
    const line = (lines[index] ?? '').trimStart().replace(/^export\s+/, '')
    if (line === '' || line.startsWith('#')) continue

    const statement = splitStatement(line, isRaw)
    checkName(statement, { lines, index }, options)

    const { value, afterQuote } = readValue(statement, { lines, index }, values, options)
    charactersLeft -= value?.length ?? 0
    if (charactersLeft < 0)
      fail(index, `The values grow beyond ${MAX_TOTAL_CHARACTERS} characters.`)
    if (value !== undefined) values.set(statement.name, value)

    if (afterQuote !== undefined) {
      // What follows the closing quote is the next statement, so the loop visits that line again.
      lines[afterQuote.lineIndex] = afterQuote.text
      index = afterQuote.lineIndex - 1
    }
  }
  return values
}

function checkName(
  { name, separator, afterSeparator }: Statement,
  { lines, index }: Position,
  { onDoubtfulName }: DotenvOptions,
): void {
  if (!NAME.test(name)) fail(index, 'Expected NAME=value.')
  if (!onDoubtfulName || separator !== '=') return

  // The last line of a pasted private key, such as `dGhpcw==`, also reads as NAME=value.
  const rating = rateAssignment(name.replaceAll('.', '_'), afterSeparator.trim(), lines, index)
  const looksLikeBase64 = rating === 'key'
  if (looksLikeBase64) fail(index, LOOKS_LIKE_BASE64)
  if (rating === 'unsure') onDoubtfulName(index + 1)
}

function readValue(
  { name, separator, afterSeparator }: Statement,
  { lines, index }: Position,
  valuesAbove: ReadonlyMap<string, string>,
  options: DotenvOptions,
): { value: string | undefined; afterQuote?: AfterQuote } {
  // A name alone passes on the outer variable of that name.
  if (separator === undefined) return { value: options.outer?.(name) }
  if (options.isRaw) return { value: afterSeparator }

  const expand = (part: string): string => expandVariables(part, index, valuesAbove, options)
  const valueText = afterSeparator.trimStart()
  const isQuoted = /^["']/.test(valueText)
  if (!isQuoted) return { value: expand(withoutComment(valueText)) }

  const quoted = readQuoted(valueText, lines, index) ?? fail(index, 'The quote is not closed.')
  const value = valueText.startsWith('"') ? expand(replaceEscapes(quoted.value)) : quoted.value
  return { value, afterQuote: quoted.afterQuote }
}

function fail(lineIndex: number, message: string): never {
  throw new SyntaxFault(lineIndex + 1, message)
}

function splitStatement(line: string, isRaw: boolean): Statement {
  const cut = line.search(isRaw ? /=/ : /[=:]/)
  if (cut < 0) return { name: line.trimEnd(), separator: undefined, afterSeparator: '' }
  return {
    name: line.slice(0, cut).trimEnd(),
    separator: line[cut],
    afterSeparator: line.slice(cut + 1),
  }
}

const withoutComment = (valueText: string): string => (valueText.split(' #')[0] ?? '').trimEnd()

/** @param values - Of the lines above. */
function expandVariables(
  text: string,
  lineIndex: number,
  values: ReadonlyMap<string, string>,
  { outer, earlier, onUnset }: DotenvOptions,
): string {
  return interpolate(text, {
    get: (name) => {
      const found = outer?.(name) ?? values.get(name) ?? earlier?.get(name)
      return found === undefined ? undefined : { text: found, isEmpty: found === '' }
    },
    onUnset: () => onUnset?.(lineIndex + 1),
    onFault: (message) => fail(lineIndex, message),
  })
}

/**
 * Reads up to the closing quote, which may be in a later line.
 * @param start - The first line, from its opening quote on.
 */
function readQuoted(
  start: string,
  lines: readonly string[],
  firstLine: number,
): { value: string; afterQuote: AfterQuote } | undefined {
  const [quote] = start
  let value = ''
  for (let index = firstLine; index < lines.length; index++) {
    const line = index === firstLine ? start.slice(1) : (lines[index] ?? '')
    for (let at = 0; at < line.length; at++) {
      if (line[at] === quote)
        return { value, afterQuote: { lineIndex: index, text: line.slice(at + 1) } }
      if (line[at] === '\\') {
        // Only an escaped quote loses its backslash here.
        at++
        const escaped = line.charAt(at)
        value += escaped === quote ? quote : `\\${escaped}`
      } else value += line[at]
    }
    value += '\n'
  }
  return undefined
}

/** Such as `\n` or the octal `\0101`. `\$` becomes `$$`, which the expansion reads as a plain `$`. */
const replaceEscapes = (text: string): string =>
  text.replace(/\\(?:0([01][0-7]{2})|([abfnrtv$"\\]))/g, (_, octal?: string, letter = '') =>
    octal === undefined ? (ESCAPES[letter] ?? '') : String.fromCharCode(Number.parseInt(octal, 8)),
  )
