/**
 * `.env` and `env_file` as Compose reads them. Unlike Node's dotenv, Compose expands variables and
 * escapes, and keeps a `#` that follows no space. Source: compose-go, `dotenv/parser.go`.
 * @module
 */
import { rateAssignment } from '../secrets/env-file.ts'
import { interpolate, MAX_INTERPOLATED } from './interpolation.ts'
import { SyntaxFault } from './yaml.ts'

const NAME = /^[\p{L}\p{N}_.[\]-]+$/u
const MAYBE_KEY =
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
  /** Given if the names become public. Then a key as a name is refused, and a doubtful line reported. */
  onDoubtfulName?: (line: number) => void
  /** A `$NAME` in this line becomes empty. The name may be the end of a password. */
  onUnset?: (line: number) => void
}

/** `NAME=value` or `NAME: value`. A line with only a name has no `separator`. */
type Statement = { name: string; separator: string | undefined; afterSeparator: string }

/** @throws SyntaxFault */
export function parseDotenv(text: string, options: DotenvOptions): Map<string, string> {
  const { outer, isRaw = false, onDoubtfulName } = options
  const values = new Map<string, string>()
  const lines = text.split('\n')
  let room = 2 * MAX_INTERPOLATED

  for (let index = 0; index < lines.length; index++) {
    const line = (lines[index] ?? '').trimStart().replace(/^export\s+/, '')
    if (line === '' || line.startsWith('#')) continue

    const { name, separator, afterSeparator } = splitStatement(line, isRaw)
    const written = afterSeparator.trimStart()
    if (!NAME.test(name)) fail(index, 'Expected NAME=value.')
    if (onDoubtfulName && separator === '=') {
      const rating = rateAssignment(name.replaceAll('.', '_'), written.trimEnd(), lines, index)
      if (rating === 'unknown') fail(index, MAYBE_KEY)
      if (rating === 'unsure') onDoubtfulName(index + 1)
    }

    const expand = (part: string): string => expandVariables(part, index, values, options)
    const isQuoted = /^["']/.test(written)
    let value: string | undefined
    if (separator === undefined) value = outer?.(name)
    else if (isRaw) value = afterSeparator
    else if (!isQuoted) value = expand(withoutComment(written))
    else {
      const quoted = readQuoted(written, lines, index) ?? fail(index, 'The quote is not closed.')
      value = written.startsWith('"') ? expand(replaceEscapes(quoted.value)) : quoted.value
      // What follows the closing quote is the next statement, so the loop visits that line again.
      lines[quoted.last] = quoted.rest
      index = quoted.last - 1
    }

    room -= value?.length ?? 0
    if (room < 0) fail(index, `The values grow beyond ${2 * MAX_INTERPOLATED} characters.`)
    if (value !== undefined) values.set(name, value)
  }
  return values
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

const withoutComment = (written: string): string => (written.split(' #')[0] ?? '').trimEnd()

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

function readQuoted(
  start: string,
  lines: readonly string[],
  first: number,
): { value: string; last: number; rest: string } | undefined {
  const [quote] = start
  let value = ''
  for (let last = first; last < lines.length; last++) {
    const line = last === first ? start.slice(1) : (lines[last] ?? '')
    for (let at = 0; at < line.length; at++) {
      if (line[at] === quote) return { value, last, rest: line.slice(at + 1) }
      if (line[at] !== '\\') value += line[at]
      else value += line[++at] === quote ? quote : line.slice(at - 1, at + 1)
    }
    value += '\n'
  }
  return undefined
}

const replaceEscapes = (text: string): string =>
  text.replace(/\\(?:0([01][0-7]{2})|([abfnrtv$"\\]))/g, (_, octal?: string, letter = '') =>
    octal === undefined ? (ESCAPES[letter] ?? '') : String.fromCharCode(Number.parseInt(octal, 8)),
  )
