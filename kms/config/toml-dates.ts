/** Reads TOML's own dates, such as `until = 2027-05-01`, as the text that the schemas expect. Pure. @module */
import { TOML_TEXT } from '../../sdk/node/text.ts'

const DATE_VALUE = /=[ \t]*(\d{4}-\d\d-\d\d)(?=[ \t]*(?:[\r\n,}#]|$))/g

/** Puts each date into quotes before parsing, because the parser would read February 30 as March 2. */
export function quoteDates(toml: string): string {
  const code = toml.replace(TOML_TEXT, (token) => ' '.repeat(token.length))
  return toml.replace(DATE_VALUE, (found, date: string, at: number) =>
    code[at] === '=' ? `= "${date}"` : found,
  )
}
