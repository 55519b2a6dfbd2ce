/** Finds placeholders, such as Compose's `${NAME}`, where nothing expands them. Pure. @module */
import { basename } from 'node:path'
import { makeFinding } from '../../../policy/findings.ts'
import type { Finding } from '../../../policy/types.ts'
import { variableName } from '../../../policy/variable.ts'

type Container = {
  name: string
  args: readonly string[]
  exec: readonly (readonly string[])[]
  /** `NAME=value`. */
  env: readonly string[]
  /** Names whose values the host sets. */
  open_env: readonly string[]
}

const PLACEHOLDER = /\$\{([A-Za-z_]\w{0,127})(\}|:?[-=+?])|\$([A-Z_][A-Z\d_]{0,127})(?![\w$])/g
const SHELL = /^(?:a|ba|da|k|z)?sh$/
/** The shell, the container runtime or Kubernetes sets these. */
const BUILT_IN =
  /^(?:HOME|HOSTNAME|PWD|OLDPWD|PPID|RANDOM|SECONDS|IFS|E?UID|LINENO|_)$|^(?:BASH|KUBERNETES)_/

/** @returns The first `$NAME` or `${NAME}` that is wanted. `before` is the character before its `$`. */
export function findShellReference(
  text: string,
  isWanted: (name: string, before: string | undefined) => boolean,
): string | undefined {
  for (const { 1: name = '', index } of text.matchAll(/\$\{?(?!sealed\.)([A-Za-z_]\w*)/g))
    if (isWanted(name, text[index - 1])) return name
  return undefined
}

/** @param ofImages - The words of the images' own commands, which the developer did not write. */
export function checkCommandPlaceholders(
  { name: container, args, exec, env, open_env: open }: Container,
  ofImages: readonly string[],
): Finding[] {
  const variables = new Set([...env, ...open].map(variableName))
  return [args, ...exec].flatMap((words) => {
    const subject = words === args ? 'The command' : 'A probe or hook'
    const script = findScript(words)
    const messages = words.flatMap((word, at) => {
      if (ofImages.includes(word)) return []
      const names = at === script ? listUnset(word, variables) : listPlaceholders(word)
      const [first] = names
      if (first === undefined) return []
      const listed = [...new Set(names)]
        .slice(0, 8)
        .map((name) => `\${${name}}`)
        .join(', ')
      return at === script
        ? `${subject} uses ${listed}, which the shell leaves empty because the container has no such variable. For a secret, add { name: ${first}, value: sealed.${first} } to the container’s env.`
        : `${subject} holds the public text ${listed}, which Kubernetes does not expand. Give the container that variable, and let a shell read it: [sh, -c, 'exec PROGRAM "$${first}"'].`
    })
    return [...new Set(messages)].map((message) =>
      makeFinding('warn', 'VARIABLE_PLACEHOLDER', `${container}.command`, message),
    )
  })
}

/** The index of the word that a shell runs, as in `tini -- sh -ec SCRIPT`, or -1. */
function findScript(words: readonly string[]): number {
  const shell = words.findIndex((word) => SHELL.test(basename(word)))
  const flag = words.findIndex(
    (word, at) => shell >= 0 && at > shell && /^-[a-z]+$/.test(word) && word.includes('c'),
  )
  return words.findIndex((word, at) => flag >= 0 && at > flag && !word.startsWith('-'))
}

const listPlaceholders = (word: string): string[] =>
  [...word.matchAll(PLACEHOLDER)].map(([, braced, , bare]) => braced ?? bare ?? '')

/** A name with a default is no mistake, nor is one that the script sets itself. */
function listUnset(script: string, variables: ReadonlySet<string>): string[] {
  const setters = /\b(\w{1,128})=(?!"?\$\{?\1\b)|\b(?:for|read(?: -r)?) (\w+)/g
  const own = new Set([...script.matchAll(setters)].map(([, one, other]) => one ?? other))
  return [...script.matchAll(PLACEHOLDER)]
    .flatMap(([, braced, end = '', bare]) => (/[-=+]/.test(end) ? [] : (braced ?? bare ?? '')))
    .filter((name) => !variables.has(name) && !own.has(name) && !BUILT_IN.test(name))
}
