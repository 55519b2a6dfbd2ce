/** Finds shell syntax that bash and an interactive zsh, a Mac's default shell, read differently. @module */

/** How a command begins where nothing else marks it as one: in prose, or in a block without a language. */
const PROGRAM =
  /^\s*(?:eigenx-tee|kms|npm|npx|node|\.ci\/run|kubectl|helm|docker|git|curl|cast|jq|pip|export) /
/** These are meant to match files. Any other pattern is an argument that zsh refuses with "no matches found". */
const FILE_PATTERNS = /eigenx-tee-\*\.tgz|\/\*\.json|\.(?:log|db)\*/g
const HERE_DOCUMENT = /<< ?(['"]?)(\w+)\1([^\w\n].*)?\n([\s\S]*?)\n *\2$/gm
const QUOTED = /\\[\s\S]|'[^']*'|"(?:[^"\\]|\\[\s\S])*"/g
/** `$?`, `$!`, `${NAME}`, and the POSIX operators with an operand of one word. */
const PARAMETER = /\$\?|\$!(?=\s|$)|\$\{\w+(?:(?::[-+]|[#%])[^\s{}]*)?\}/g
const TEST_BRACKET = /(?<=^|\s)[[\]](?=[\s;]|$)/g
/** Outside quotes, everything but the characters that mean the same in both shells. */
const UNKNOWN_SYNTAX = /[^\w\s$%&()+,./:;<=>@{|}~…-]|\$\{|(?<=\s)=\w/
/** zsh applies a modifier in `$IMAGE:latest`, and a subscript in `$NAME[0]`. */
const MODIFIER = /\$\w+(?::[a-zA-Z&]|\[)/
/** Builtins with other options or escapes, and variables that zsh reserves. */
const BUILTIN =
  /\bread (?:-\w+ )*-[rs]*[pan]|\bshopt |\bmapfile |(?:^|[;(&] ?|export |for )(?:path|status)(?:=| in )/m

/** @returns A page's blocks of commands, and the commands in its sentences. */
export function listScripts(page: string): string[] {
  const blocks = [...page.matchAll(/```(\w*)\n([\s\S]*?)```/g)].flatMap(
    ([, language, text = '']) =>
      language === 'sh' || language === 'bash' || (language === '' && PROGRAM.test(text))
        ? text
        : [],
  )
  const prose = page.replace(/```[\s\S]*?```/g, '')
  const spans = [...prose.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
  return [...blocks, ...spans.filter((code) => PROGRAM.test(code))]
}

/** @returns The first piece of the script that the shells read differently. */
export function findUnportable(script: string): string | undefined {
  const commands = script.replace(HERE_DOCUMENT, '$3')
  const documents = [...script.matchAll(HERE_DOCUMENT)].map(([, quote, , , body]) =>
    quote ? '' : body,
  )
  const expanded = commands
    .replace(QUOTED, (text) => (text.startsWith('"') ? text : '_'))
    .replace(PARAMETER, '%')
  const unquoted = [QUOTED, PARAMETER, TEST_BRACKET, FILE_PATTERNS].reduce(
    (text, known) => text.replace(known, '_'),
    commands,
  )

  const historyExpansion = /!\S/.exec(expanded)
  const echoedEscape = /\becho [^|&;\n]*\\[a-z]/.exec(commands)
  const found =
    UNKNOWN_SYNTAX.exec(unquoted) ??
    BUILTIN.exec(unquoted) ??
    MODIFIER.exec([expanded, ...documents].join('\n')) ??
    historyExpansion ??
    echoedEscape
  return found?.[0]
}

/** @returns The variables that hold several words and are used without quotes. Only bash splits them. */
export function listSplitVariables(scripts: readonly string[]): string[] {
  const text = scripts.join('\n').replace(HERE_DOCUMENT, '$3')
  const lists = [...text.matchAll(/\b(\w+)=(?:'[^'\s]* |"[^"\s(]* )/g)].map(([, name]) => name)
  const uses = [...text.replace(QUOTED, '_').matchAll(/\$\{?(\w+)/g)].map(([, name = '']) => name)
  return uses.filter((name) => lists.includes(name))
}
