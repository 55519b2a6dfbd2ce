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

export function minifyRego(source: string): string {
  const tokens = [...source.matchAll(TOKEN)].flatMap(([token, unknown]) => {
    if (unknown !== undefined) throw new Error(`unexpected ${unknown} in the rules`)
    return token.startsWith('#') ? [] : [token]
  })
  const isOwn = (token: string, at: number): boolean =>
    /^[A-Za-z]/.test(token) && tokens[at - 1] !== '.' && !KEPT.has(token) && !REQUEST.test(token)
  const names = shortNames(tokens.filter(isOwn))
  const renamed = tokens.map((token, at) => (isOwn(token, at) && names.get(token)) || token)
  return join(renamed)
}

/** The most frequent names get one letter. */
function shortNames(uses: readonly string[]): ReadonlyMap<string, string> {
  const counts = new Map<string, number>()
  for (const name of uses) counts.set(name, (counts.get(name) ?? 0) + 1)
  const free = ['', 'x', 'y', 'z'].flatMap((first) => LETTERS.map((last) => first + last))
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
