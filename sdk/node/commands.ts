/** Shared parts of command declarations. @module */
import type { AddHelpTextContext } from '@commander-js/extra-typings'

export const JSON_OPTION = ['--json', 'print one JSON value on standard output', false] as const

/**
 * Text for `addHelpText`. Paragraphs are wrapped to the terminal. Lines that start with `$` follow
 * as examples and, like indented lines, are never wrapped, so they can be copied.
 */
export function help(...lines: readonly string[]): (context: AddHelpTextContext) => string {
  const prose = lines.filter((line) => !line.startsWith('$'))
  const examples = lines.filter((line) => line.startsWith('$')).map((line) => `  ${line}`)
  if (examples.length > 0) examples.unshift(examples.length === 1 ? 'Example:' : 'Examples:')
  return ({ command }) => {
    const width = command.configureOutput().getOutHelpWidth?.() ?? 80
    const layout = command.createHelp()
    const wrapped = prose.map((line) => (line.startsWith(' ') ? line : layout.boxWrap(line, width)))
    return [wrapped, examples]
      .filter((block) => block.length > 0)
      .map((block) => `\n${block.join('\n')}`)
      .join('\n')
  }
}
