/** Shell syntax: the words of a command, and the places in a script that can read a variable. @module */
import { posix } from 'node:path'
import { MARK } from './secrets.ts'

const SHELL = /^(?:a|ba|da|k|z)?sh$/
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t' }

/**
 * Splits a command as Compose does, which runs no shell. Source: mattn/go-shellwords.
 * @returns `rest` is what Compose drops, from the first operator on. `undefined` if it refuses the text.
 */
export function splitWords(text: string): { words: string[]; rest: string } | undefined {
  const words: string[] = []
  let word: string | undefined
  let quote = ''
  let at = 0
  for (; at < text.length; at++) {
    const character = text.charAt(at)
    if (character === '\\' && quote !== "'") {
      if (++at === text.length) return undefined
      word = (word ?? '') + (ESCAPES[text.charAt(at)] ?? text.charAt(at))
    } else if (character === quote) {
      if (quote === '`' || quote === ')') word += character
      quote = ''
    } else if (quote !== '') word += character
    else if (/[ \t\r\n]/.test(character)) {
      if (word !== undefined) words.push(word)
      word = undefined
    } else if (character === '"' || character === "'") [quote, word] = [character, word ?? '']
    else if (character === '`') [quote, word] = [character, `${word ?? ''}\``]
    else if (character === '(' && word?.endsWith('$')) [quote, word] = [')', `${word}(`]
    else if (character === '(' || character === ')') return undefined
    else if (/[;&|<>]/.test(character)) {
      // A file descriptor, as in 2>&1.
      if (character === '>' && /^\d/.test(word ?? '')) word = undefined
      break
    } else word = (word ?? '') + character
  }
  if (word !== undefined) words.push(word)
  return quote === '' ? { words, rest: text.slice(at) } : undefined
}

/** The index of the word that a shell runs, as in `tini -- bash -o pipefail -ec SCRIPT`, or -1. */
export function findScript(words: readonly string[]): number {
  const shell = words.findIndex((word) => SHELL.test(posix.basename(word)))
  let hasScript = false
  for (let at = shell + 1; shell >= 0 && at < words.length; at++) {
    const word = words[at] ?? ''
    if (!/^[-+][-a-zA-Z]*$/.test(word)) return hasScript ? at : -1
    if (word.startsWith('--')) continue
    if (word.includes('c')) hasScript = true
    if (word.endsWith('o')) at++
  }
  return -1
}

/** `name` holds the secret. `isOneWord`: Compose's pasted value would be one word without quotes. */
type Reference = { name: string; isOneWord: boolean }
type HereDocument = { end: string; isQuoted: boolean }

const HERE_DOCUMENT = /^<<-?[ \t]*(["'\\]?)([\w.-]+)["']?/
const MAX_DELIMITER = 128

/**
 * Replaces each marker in a script with a reference to a variable, quoted for its place.
 * @returns `undefined` if a marker stands where the shell expands nothing.
 */
export function referToVariables(
  script: string,
  referenceOf: (marker: string) => Reference,
): string | undefined {
  /** What is open: quotes, `(`, a comment as `#`, or a here-document as `<`, or `=` if it is quoted. */
  const open: string[] = []
  const waiting: HereDocument[] = []
  let result = ''
  for (let at = 0; at < script.length; ) {
    const inside = open.at(-1) ?? ''
    if (script[at] === MARK) {
      const end = script.indexOf(MARK, at + 1) + 1
      const { name, isOneWord } = referenceOf(script.slice(at, end))
      if (inside === '=' || (inside !== "'" && /[\\$]/.test(script.charAt(at - 1))))
        return undefined
      const [bare, quoted] = [`\${${name}}`, `"\${${name}}"`]
      const isBare = inside === '"' || inside === '<' || !isOneWord
      result += inside === "'" ? `'${quoted}'` : isBare ? bare : quoted
      at = end
    } else {
      const length = scan(script, at, open, waiting)
      result += script.slice(at, at + length)
      at += length
    }
  }
  return result
}

/** Updates `open` and `waiting` for the token at `at`. @returns The token's length. */
function scan(script: string, at: number, open: string[], waiting: HereDocument[]): number {
  const [character, inside] = [script.charAt(at), open.at(-1) ?? '']
  const isInDocument = inside === '<' || inside === '='
  const isInText = isInDocument || inside === '"'
  if (character === '\n' && inside !== "'" && inside !== '"') {
    if (inside === '#') open.pop()
    const [document] = waiting
    if (document === undefined) return 1
    if (!isInDocument) open.push(document.isQuoted ? '=' : '<')
    const [line = ''] = script.slice(at + 1, at + MAX_DELIMITER).split('\n')
    if (line.trim() !== document.end) return 1
    open.pop()
    waiting.shift()
    return 1 + line.length
  }
  if (inside === '#' || inside === '=') return 1
  if (character === (inside === '(' ? ')' : inside) && !isInDocument) open.pop()
  else if (inside === "'") return 1
  else if (character === '\\') return script[at + 1] === MARK ? 1 : 2
  else if (character === '`' || (character === '(' && (!isInText || script[at - 1] === '$')))
    open.push(character)
  else if (isInText) return 1
  else if (/["']/.test(character) || (character === '#' && !/\S/.test(script.charAt(at - 1))))
    open.push(character)
  else if (character === '<') {
    if (script.startsWith('<<<', at)) return 3
    const [found, quote, end] = HERE_DOCUMENT.exec(script.slice(at, at + MAX_DELIMITER)) ?? []
    if (end !== undefined) waiting.push({ end, isQuoted: quote !== '' })
    return found?.length ?? 1
  }
  return 1
}
