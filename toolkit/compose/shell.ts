/** Shell syntax: the words of a command, and the places in a script that can read a variable. @module */
import { posix } from 'node:path'
import { MARK } from './secrets.ts'

const SHELL = /^(?:a|ba|da|k|z)?sh$/
const QUOTE = /["']/
const BLANK = /[ \t\r\n]/
const OPERATOR = /[;&|<>]/
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t' }

/**
 * Splits a command as Compose does, which runs no shell. Source: mattn/go-shellwords.
 * @returns `rest` is what Compose drops, from the first operator on. `undefined` if Compose
 * refuses the text: for an unclosed quote, a bare parenthesis, or a backslash at the end.
 */
export function splitWords(text: string): { words: string[]; rest: string } | undefined {
  const words: string[] = []
  /** `undefined` between words. An empty word is written `""`. */
  let word: string | undefined
  /** The character that closes the open quote or command substitution. Empty if none is open. */
  let closer = ''
  const append = (part: string): void => {
    word = (word ?? '') + part
  }
  const endWord = (): void => {
    if (word !== undefined) words.push(word)
    word = undefined
  }

  let at = 0
  for (; at < text.length; at++) {
    const character = text.charAt(at)
    const isInSingleQuotes = closer === "'"
    if (character === '\\' && !isInSingleQuotes) {
      at++
      if (at === text.length) return undefined
      append(ESCAPES[text.charAt(at)] ?? text.charAt(at))
      continue
    }

    // Quotes are dropped, but a command substitution stays in the word as it is written.
    if (closer !== '') {
      const isClosingQuote = character === closer && QUOTE.test(closer)
      if (!isClosingQuote) append(character)
      if (character === closer) closer = ''
      continue
    }

    if (OPERATOR.test(character)) {
      // As the 2 in 2>&1, which belongs to the operator.
      const isFileDescriptor = character === '>' && /^\d/.test(word ?? '')
      if (isFileDescriptor) word = undefined
      break
    }

    const opensSubstitution = character === '`' || (character === '(' && word?.endsWith('$'))
    if (opensSubstitution) {
      closer = character === '(' ? ')' : '`'
      append(character)
    } else if (QUOTE.test(character)) {
      closer = character
      word ??= ''
    } else if (character === '(' || character === ')') return undefined
    else if (BLANK.test(character)) endWord()
    else append(character)
  }

  endWord()
  const isUnclosed = closer !== ''
  return isUnclosed ? undefined : { words, rest: text.slice(at) }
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
/** `<<'EOF'` is quoted, and its `end` is `EOF`. */
type HereDocument = { end: string; isQuoted: boolean }
/** What a place of a script is inside of. The shell expands nothing in a quoted here-document. */
type Context = "'" | '"' | '`' | '(' | 'comment' | 'document' | 'quoted-document'

const CLOSERS: Partial<Record<Context, string>> = { "'": "'", '"': '"', '`': '`', '(': ')' }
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
  const open: Context[] = []
  const waiting: HereDocument[] = []
  let result = ''
  for (let at = 0; at < script.length; ) {
    const inside = open.at(-1)
    if (script[at] === MARK) {
      const end = script.indexOf(MARK, at + 1) + 1
      const { name, isOneWord } = referenceOf(script.slice(at, end))
      if (inside === 'quoted-document' || (inside !== "'" && /[\\$]/.test(script.charAt(at - 1))))
        return undefined
      result += formatReference({ name, isOneWord }, inside)
      at = end
    } else {
      const length = scan(script, at, open, waiting)
      result += script.slice(at, at + length)
      at += length
    }
  }
  return result
}

function formatReference({ name, isOneWord }: Reference, inside: Context | undefined): string {
  const variable = `\${${name}}`
  if (inside === "'") return `'"${variable}"'`
  const isBare = inside === '"' || inside === 'document' || !isOneWord
  return isBare ? variable : `"${variable}"`
}

/**
 * Reads the token at `at`, and updates both lists.
 * @param open - The contexts around the token, the innermost last.
 * @param waiting - The here-documents that have been announced by `<<`, and have not ended.
 * @returns The token's length.
 */
function scan(script: string, at: number, open: Context[], waiting: HereDocument[]): number {
  const character = script.charAt(at)
  const previous = script.charAt(at - 1)
  const inside = open.at(-1)

  // What ends a context.
  const isInQuotes = inside === "'" || inside === '"'
  if (character === '\n' && !isInQuotes) return scanLineEnd(script, at, open, waiting)
  if (inside !== undefined && character === CLOSERS[inside]) {
    open.pop()
    return 1
  }

  const isLiteral = inside === "'" || inside === 'comment' || inside === 'quoted-document'
  if (isLiteral) return 1

  // A backslash takes the next character along, except a secret's marker, which the caller must see.
  if (character === '\\') return script[at + 1] === MARK ? 1 : 2

  // In text, only a backtick or `$(` begins a command. In code, a bare `(` does too.
  const isInText = inside === '"' || inside === 'document'
  if (character === '`' || (character === '(' && (!isInText || previous === '$'))) {
    open.push(character)
    return 1
  }
  if (isInText) return 1

  // Here-documents, quotes and comments begin only in code.
  if (character === '<') return scanRedirection(script, at, waiting)
  const beginsWord = previous === '' || /\s/.test(previous)
  if (character === '"' || character === "'") open.push(character)
  else if (character === '#' && beginsWord) open.push('comment')
  return 1
}

/** A line end closes a comment, and begins a waiting here-document. The next line may end that document. */
function scanLineEnd(script: string, at: number, open: Context[], waiting: HereDocument[]): number {
  const inside = open.at(-1)
  if (inside === 'comment') open.pop()

  const [document] = waiting
  if (document === undefined) return 1
  const isInDocument = inside === 'document' || inside === 'quoted-document'
  if (!isInDocument) open.push(document.isQuoted ? 'quoted-document' : 'document')

  const [nextLine = ''] = script.slice(at + 1, at + MAX_DELIMITER).split('\n')
  if (nextLine.trim() !== document.end) return 1
  open.pop()
  waiting.shift()
  return 1 + nextLine.length
}

/** Of `<`, `<<END` and `<<<`, only the second announces a here-document. */
function scanRedirection(script: string, at: number, waiting: HereDocument[]): number {
  if (script.startsWith('<<<', at)) return 3
  const [found, quote, end] = HERE_DOCUMENT.exec(script.slice(at, at + MAX_DELIMITER)) ?? []
  if (end !== undefined) waiting.push({ end, isQuoted: quote !== '' })
  return found?.length ?? 1
}
