/** Compose's `${NAME:-default}` and its relatives. Source: compose-go, `template`. @module */
import { PLACEHOLDER_START } from '../../policy/placeholders.ts'

export const MAX_INTERPOLATED = 1024 * 1024
const MAX_NESTING = 16
const HEAD = /\$(?:(\$)|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(\}|:?[-+?])|\{)/g

export type Variables = {
  /** @returns `text` takes the variable's place. `undefined` for a variable that is not set. */
  get: (name: string) => { text: string; isEmpty: boolean } | undefined
  /** Called for a variable that becomes empty because it has no value and no default. */
  onUnset: (name: string) => void
  /** Called for `${NAME:-operand}` and its relatives, with the operand as it is written. */
  onOperand?: (name: string, operand: string) => void
  /** Called for what Compose refuses. The message quotes no value. */
  onFault: (message: string) => void
}

export function interpolate(text: string, variables: Variables, depth = 0): string {
  const fail = (message: string): string => {
    variables.onFault(message)
    return ''
  }
  if (depth > MAX_NESTING) return fail(`Defaults nest more than ${MAX_NESTING} levels.`)
  const heads = new RegExp(HEAD)
  let [result, done] = ['', 0]
  for (let head = heads.exec(text); head !== null; head = heads.exec(text)) {
    const [, dollar, bare, name = bare, operator = '}'] = head
    const start = heads.lastIndex
    const end = operator === '}' ? start - 1 : findClosingBrace(text, start)
    if (text.startsWith(PLACEHOLDER_START, head.index))
      return fail(`Compose cannot read \${sealed.NAME}. Put NAME into .env, and write \${NAME}.`)
    if (dollar === undefined && (name === undefined || end < 0))
      return fail(`A \${…} is malformed. Write $$ for a dollar sign.`)
    const operand = (): string => interpolate(text.slice(start, end), variables, depth + 1)
    if (name !== undefined && operator !== '}') variables.onOperand?.(name, text.slice(start, end))
    result += text.slice(done, head.index)
    result += name === undefined ? '$' : substitute(name, operator, operand, variables)
    if (result.length > MAX_INTERPOLATED)
      return fail(`A value grows beyond ${MAX_INTERPOLATED} characters.`)
    done = end + 1
    heads.lastIndex = done
  }
  return result + text.slice(done)
}

function substitute(
  name: string,
  operator: string,
  operand: () => string,
  { get, onUnset, onFault }: Variables,
): string {
  const value = get(name)
  const isSet = value !== undefined && !(operator.startsWith(':') && value.isEmpty)
  if (operator.endsWith('+')) return isSet ? operand() : ''
  if (isSet) return value.text
  if (operator.endsWith('-')) return operand()
  if (operator.endsWith('?')) onFault(`${name} is required. Give it a value in .env.`)
  else onUnset(name)
  return ''
}

/** An operand ends with its line. If its braces do not balance, Compose takes the line's last one. */
function findClosingBrace(text: string, start: number): number {
  let [open, last] = [1, -1]
  for (let at = start; at < text.length && text[at] !== '\n'; at++) {
    if (text[at] === '{') open++
    if (text[at] !== '}') continue
    if (--open === 0) return at
    last = at
  }
  return last
}
