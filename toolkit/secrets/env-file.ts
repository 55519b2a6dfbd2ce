/**
 * `.env` files. dotenv decides every value, but skips what it does not understand. So the file is
 * cut into statements, and dotenv must read each as exactly one assignment.
 * @module
 */
import dotenv from 'dotenv'
import { configInvalid } from '../../sdk/errors.ts'
import { type NameRating, rateEmptyName } from './empty-names.ts'
import { isVariableName } from './entries.ts'
import { findEncryption } from './review.ts'

export const ENV_FILE = { field: 'a .env file', maxBytes: 1024 * 1024 }

const ASSIGNMENT = /^(?:export[ \t]+)?([\w.-]+)[ \t]*=[ \t]*/
const QUOTED = /^["'`]/
const BLANK_OR_COMMENT = /^\s*(?:#|$)/
/** `${NAME}`, `${NAME:-default}` or `$NAME`. Inside a word, as in a password hash, `$` is data. */
const REFERENCE = /\$\{\w+[-:?+}]|(?<![\w$])\$[A-Za-z_]\w*(?![\w$])/
/** No value, but perhaps more padding, or what follows a key in a list, a connection string or a URL. */
const NO_VALUE = /^(?:$|[#=,;&@]|\\$)/
/** Such text may follow a key too, but also begins ordinary values, as in `ADDRESS=:80` and `NAME= value`. */
const MAYBE_NO_VALUE = /^[^=]*[^\s=]=(?:[\]:)}|>]|[ \t]+[^\s"'`])/
const MAYBE_KEY =
  'this line looks like base64, and would become a public name; write each value on one line after NAME=, and an empty value as NAME=""'

/** Reports on one line of the file. */
type Reporter = { warn: (cause: string) => void; refusal: (cause: string) => Error }

/**
 * Parses a `.env` file into its variables, and refuses any statement that is not one assignment.
 * @param warn - Called where dotenv may parse a line differently than intended. Never gets a value.
 * @param known - Names that the app has already. They are never mistaken for base64.
 * @throws EigenxError CONFIG_INVALID with the file, the line and the cause, never the content
 */
export function parseEnvFile(
  text: string,
  path: string,
  warn: (message: string) => void = () => {},
  known: ReadonlySet<string> = new Set(),
): Record<string, string> {
  const tool = findEncryption(text)
  if (tool !== undefined)
    throw configInvalid(path, `${path} is still encrypted with ${tool}: decrypt it first`)

  const lines = text.split(/\r\n?|\n/)
  const values = new Map<string, string>()
  for (let index = 0; index < lines.length; index++) {
    const line = (lines[index] ?? '').trimStart()
    if (BLANK_OR_COMMENT.test(line)) continue
    const place = `${path}, line ${index + 1}`
    const report: Reporter = {
      warn: (cause) => warn(`${place}: ${cause}`),
      refusal: (cause) => configInvalid(path, `${place}: ${cause}`),
    }

    const { name, valueStart } = splitAssignment(line, report)
    // The last line of a base64 secret, such as `dGhpcw==`, looks like an assignment, and names are public.
    if (!known.has(name)) checkNameIsNotBase64({ name, valueStart }, lines, index, report)
    checkNameSyntax(name, report)

    const valueLines = readValueLines(valueStart, lines, index, report)
    index += valueLines.length - 1 // A quoted value may span several lines.
    const written = valueLines.join('\n')
    const value = parseValue(written, report)

    warnOfMisreading({ line, name, written, value }, report)
    if (values.has(name) && values.get(name) !== value)
      report.warn(`${name} overrides an earlier line`)
    values.set(name, value)
  }
  return Object.fromEntries(values)
}

/** `valueStart` is the part of the value that is on the name's line. */
type Assignment = { name: string; valueStart: string }

/** Splits `NAME=value` or `export NAME=value`, and refuses any other line. */
function splitAssignment(line: string, { refusal }: Reporter): Assignment {
  const [head = '', name] = ASSIGNMENT.exec(line) ?? []
  if (name === undefined) throw refusal('expected NAME=value')
  return { name, valueStart: line.slice(head.length).trimStart() }
}

/** Refuses a name that looks like the end of a base64 key, and warns if it may be one. */
function checkNameIsNotBase64(
  { name, valueStart }: Assignment,
  lines: readonly string[],
  index: number,
  { warn, refusal }: Reporter,
): void {
  const rating = rateAssignment(name, valueStart, lines, index)
  if (rating === 'key') throw refusal(MAYBE_KEY)
  if (rating === 'unsure') warn(MAYBE_KEY)
}

function checkNameSyntax(name: string, { refusal }: Reporter): void {
  if (/[.-]/.test(name))
    throw refusal(
      'a secret’s name has only letters, digits and _; rename it, and give the variable its name in pod.yaml',
    )
  if (!isVariableName(name)) throw refusal('expected NAME=value')
}

function readValueLines(
  valueStart: string,
  lines: readonly string[],
  index: number,
  { refusal }: Reporter,
): string[] {
  if (!QUOTED.test(valueStart)) return [valueStart]
  const valueLines = quotedLines(valueStart, lines, index)
  if (valueLines === undefined) throw refusal('the quote is not closed at the end of the value')
  return valueLines
}

function parseValue(written: string, { refusal }: Reporter): string {
  if (/[\u2028\u2029]/.test(written)) throw refusal('a Unicode line separator in the value')
  // Parsed under the stand-in name `value`. Any other name means that dotenv saw a second assignment.
  const { value, ...others } = dotenv.parse(`value=${written}`)
  if (value === undefined || Object.keys(others).length > 0) throw refusal('expected NAME=value')
  return value
}

/** `line` is the statement's first line. `written` is the value as the file has it, with its quotes. */
type Statement = { line: string; name: string; written: string; value: string }

function warnOfMisreading({ line, name, written, value }: Statement, { warn }: Reporter): void {
  // As in `PASSWORD=abc#def`, but not in `PORT=80 # web`.
  const hasHashWithoutSpace = /^(?:[^#]*[^\s#])?#/.test(line.slice(line.indexOf('=') + 1))
  if (!QUOTED.test(written) && hasHashWithoutSpace)
    warn(`# starts a comment; quote the value of ${name} if it contains #`)
  if (!written.startsWith("'") && REFERENCE.test(value))
    warn(`variables in the value of ${name} are not expanded`)
  if (hasAmbiguousEscape(written, value))
    warn(
      `a backslash stays in the value of ${name}, where Python, Go or a shell may read an escape; write the value in single quotes without escapes, or use "secrets set ${name}"`,
    )
}

/**
 * Whether the line at `index` is a variable (`name`), looks like a pasted key (`key`), or may be
 * either (`unsure`).
 * @param rest - What follows `name=`.
 */
export function rateAssignment(
  name: string,
  rest: string,
  lines: readonly string[],
  index: number,
): NameRating {
  if (NO_VALUE.test(rest)) return rateEmptyName(name, rest, lineAbove(lines, index))
  if (!MAYBE_NO_VALUE.test(lines[index] ?? '')) return 'name'
  return rateEmptyName(name, rest, lineAbove(lines, index)) === 'name' ? 'name' : 'unsure'
}

function lineAbove(lines: readonly string[], index: number): string {
  let above = index - 1
  while (lines[above]?.trim() === '') above--
  return lines[above]?.trimEnd() ?? ''
}

/**
 * dotenv replaces only `\n` and `\r`, and only in double quotes. Other readers replace more there,
 * `\\` and `\'` in single quotes too, and `\n` or an escaped symbol without quotes.
 */
function hasAmbiguousEscape(written: string, value: string): boolean {
  if (written.startsWith('"')) return value.includes('\\')
  return (written.startsWith("'") ? /\\[\\']/ : /\\[n\W]/).test(value)
}

/** The lines of a quoted value; `undefined` if it never ends, or text follows the closing quote. */
function quotedLines(start: string, lines: readonly string[], first: number): string[] | undefined {
  const unescapedQuote = new RegExp(`(?<!\\\\)${start[0]}`)
  for (let last = first; last < lines.length; last++) {
    const line = last === first ? start.slice(1) : (lines[last] ?? '')
    const end = line.search(unescapedQuote)
    if (end < 0) continue
    if (BLANK_OR_COMMENT.test(line.slice(end + 1)))
      return [start, ...lines.slice(first + 1, last + 1)]
    // Text follows the quote. On a later line, that quote may open another variable's value.
    if (last === first) return undefined
    break
  }
  // As in 'C:\data\': without another closing quote, dotenv takes the backslash literally.
  return start.trimEnd().endsWith(`\\${start[0]}`) ? [start] : undefined
}
