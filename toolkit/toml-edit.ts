/** Changes one value in the text of a TOML file, and keeps its comments and layout. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { parse as parseToml, TomlError } from 'smol-toml'

/** No string may contain `#`, here or in the value that is replaced. */
export type TomlValue = string | number | true | readonly string[] | readonly number[]

type Table = Record<string, unknown>
type Statement = { lines: string[]; header: string }

const COMMENT = /#.*/
const STRING = /["']([^"']+)["']/

/**
 * @param path - `[table, key]`, or `[key]` for a key above the first table.
 * @param value - `undefined` removes the key.
 * @returns `undefined` if the edit would change anything else, as in an inline table.
 */
export function setTomlValue(
  text: string,
  path: readonly [string] | readonly [string, string],
  value: TomlValue | undefined,
): string | undefined {
  const [table, key] = path.length === 1 ? [undefined, path[0]] : path
  const tableOf = (document: Table): Table => (table ? Object(document[table]) : document)
  const before = read(text)
  if (before === undefined) return undefined
  const { [key]: old, ...others } = tableOf(before)
  if (isDeepStrictEqual(old, value)) return text
  const statements = splitStatements(text.trimEnd().split(/\r?\n/))
  const inTable = statements.filter(
    (one) => !isBlank(one) && (table ? table in contentOf(one) : isAboveTables(one)),
  )
  const existing = inTable.find((one) => key in tableOf(contentOf(one)))
  const added = format([`${key} =`], value)
  if (existing !== undefined) existing.lines = format(existing.lines, value)
  else if (inTable.length > 0) inTable.at(-1)?.lines.push(...added)
  else if (table) statements.push({ header: '', lines: ['', `[${table}]`, ...added] })
  else statements.unshift({ header: '', lines: added })
  const end = text.includes('\r\n') ? '\r\n' : '\n'
  const lines = statements.flatMap((one) => one.lines)
  const edited = lines.join(end).trim() + end
  const entries = { ...others, ...(value !== undefined && { [key]: value }) }
  const expected = table ? { ...before, [table]: entries } : entries
  return isDeepStrictEqual(read(edited), expected) ? edited : undefined
}

/** Each is a header, a key with its value, a comment or a blank line. */
function splitStatements(lines: readonly string[]): Statement[] {
  const statements: Statement[] = []
  let [header, open]: [string, string[]] = ['', []]
  for (const line of lines) {
    open.push(line)
    if (read(open.join('\n')) === undefined) continue
    statements.push({ lines: open, header: isHeader(open) ? '' : header })
    if (isHeader(open)) header = line
    open = []
  }
  return statements
}

/** The comment beside an item of a list stays with that item, and goes with it. */
function format(old: readonly string[], value: TomlValue | undefined): string[] {
  const [first = '', ...inner] = old
  const last = inner.pop() ?? first
  const commentOf = (line = ''): string => COMMENT.exec(line)?.[0] ?? ''
  const itemOf = (line: string): string | undefined => STRING.exec(line.replace(COMMENT, ''))?.[1]
  const loose = [...(old.length > 1 ? [first] : []), ...inner.filter((line) => !itemOf(line))]
  const above = loose.map((line) => commentOf(line)).filter(Boolean)
  if (value === undefined) return [...above, commentOf(last)].filter(Boolean)
  const start = `${first.slice(0, first.indexOf('=') + 1)} `
  const withComment = (code: string, line?: string): string =>
    `${code} ${commentOf(line)}`.trimEnd()
  if (value === true || typeof value === 'number')
    return [...above, withComment(`${start}${value}`, last)]
  if (typeof value === 'string') return [...above, withComment(`${start}"${value}"`, last)]
  if (value.every((item) => typeof item === 'number'))
    return [...above, withComment(`${start}[${value.join(', ')}]`, last)]
  const items = value.map((item) =>
    withComment(
      `  "${item}",`,
      inner.find((line) => itemOf(line)?.toLowerCase().endsWith(item)),
    ),
  )
  return [...above, `${start}[`, ...items, withComment(']', last)]
}

const isHeader = ([first = '']: readonly string[]): boolean => first.trimStart().startsWith('[')

const isAboveTables = ({ header, lines }: Statement): boolean => header === '' && !isHeader(lines)

const isBlank = ({ lines }: Statement): boolean => /^\s*(?:#|$)/.test(lines[0] ?? '')

const contentOf = ({ header, lines }: Statement): Table => read([header, ...lines].join('\n')) ?? {}

function read(text: string): Table | undefined {
  try {
    // The copy has plain prototypes.
    return structuredClone(parseToml(text))
  } catch (error) {
    if (error instanceof TomlError) return undefined
    throw error
  }
}
