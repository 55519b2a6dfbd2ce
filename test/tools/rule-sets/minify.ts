/**
 * Minifies our rule set, so that initdata fits EC2's user data: no comments, no optional white
 * space, and short names. It knows only the Rego that `rules.rego` uses, and throws on other tokens.
 * Line breaks stay: they separate statements, and regorus before 0.9 takes 1,024 columns.
 * @module
 */

const TOKEN = /#[^\n]*|"(?:[^"\\\n]|\\.)*"|\w+|[ \n]+|:=|[=!<>]=|[-+*/|&<>.,:;()[\]{}]|(.)/gs

/** Of the language, and what the agent, policy_data and the tests refer to. */
const KEPT = new Set([
  ...['package', 'import', 'future', 'default', 'if', 'in', 'some', 'every', 'not', 'else'],
  ...['true', 'false', 'null', 'input', 'data', '_', 'array', 'json', 'object', 'regex', 'strings'],
  ...['concat', 'contains', 'count', 'endswith', 'print', 'set', 'sort', 'split', 'startswith'],
  ...['substring', 'trim_prefix', 'trim_suffix', 'agent_policy', 'policy_data', 'reason'],
])
const REQUEST = /^[A-Z][A-Za-z]*[a-z]$/
const LETTERS = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ']
const VARIABLES = LETTERS.slice(0, 8)

export function minifyRego(source: string): string {
  const tokens = [...source.matchAll(TOKEN)].flatMap(([token, unknown]) => {
    if (unknown !== undefined) throw new Error(`unexpected ${unknown} in the rules`)
    return token.startsWith('#') ? [] : [token]
  })
  const isOwn = (token: string, at: number): boolean =>
    /^[A-Za-z]/.test(token) && tokens[at - 1] !== '.' && !KEPT.has(token) && !REQUEST.test(token)
  const startsRule = (at: number): boolean =>
    /^\w/.test(tokens[at] ?? '') && (tokens[at - 1] ?? '\n').endsWith('\n')
  const ruleNames = new Set(
    tokens.filter(
      (_, at) => startsRule(at) || (startsRule(at - 2) && tokens[at - 2] === 'default'),
    ),
  )
  const rules = shortNames(tokens.filter((token, at) => isOwn(token, at) && ruleNames.has(token)))
  // Each rule names its variables from "a" on, so that similar rules compress well.
  let variables: string[] = []
  const renamed = tokens.map((token, at) => {
    if (startsRule(at)) variables = []
    if (!isOwn(token, at)) return token
    if (ruleNames.has(token)) return rules.get(token) ?? token
    if (!variables.includes(token)) variables.push(token)
    const name = VARIABLES[variables.indexOf(token)]
    if (name === undefined) throw new Error(`too many variables in the rule with ${token}`)
    return name
  })
  return join(renamed)
}

/** The most frequent names get one letter. */
function shortNames(uses: readonly string[]): ReadonlyMap<string, string> {
  const counts = new Map<string, number>()
  for (const name of uses) counts.set(name, (counts.get(name) ?? 0) + 1)
  const free = ['', 'x', 'y', 'z']
    .flatMap((first) => LETTERS.map((last) => first + last))
    .slice(VARIABLES.length)
  const ranked = [...counts].sort(([, a], [, b]) => b - a)
  return new Map(ranked.map(([name], rank) => [name, free[rank] ?? name]))
}

function join(tokens: readonly string[]): string {
  let text = ''
  let gap = ''
  let previous = ''
  for (const token of tokens) {
    if (token.trim() === '') gap += token
    else {
      text += (previous && gap && separator(previous, gap, token)) + token
      previous = token
      gap = ''
    }
  }
  return text
}

function separator(before: string, gap: string, after: string): string {
  if (gap.includes('\n')) return /^[{[(,|]$/.test(before) || /^[}\])]$/.test(after) ? '' : '\n'
  // `in [` would be an index, and `if (` a call.
  return /^\w/.test(before) && /^[\w[(]/.test(after) ? ' ' : ''
}
