/**
 * The syntax of one YAML document, by the `yaml` library, adjusted where Go's scanner differs.
 * Limits are checked before the library recurses, because deep nesting could crash the process.
 * @module
 */
import { Composer, CST, type Document, type ErrorCode, Lexer, Parser } from 'yaml'
import { LruMap } from '../../sdk/lru.ts'
import { NEEDS_ESCAPE } from './scalar.ts'
import { MAX_YAML_DEPTH, type TreeContext } from './tree.ts'

const QUOTE_IT = 'Check the indentation, and quote text that contains ": "'
/** The library's own messages may quote the file. */
const CAUSES: Readonly<Partial<Record<ErrorCode, string>>> = {
  BAD_DQ_ESCAPE: 'An unknown escape; write \\\\ for a backslash, or use single quotes',
  BAD_INDENT: 'The indentation is wrong, or a bracket is not closed',
  BAD_SCALAR_START: 'Text that starts with this character needs quotes',
  BLOCK_AS_IMPLICIT_KEY: QUOTE_IT,
  BLOCK_IN_FLOW: 'A comma or a closing bracket is missing',
  KEY_OVER_1024_CHARS: 'A key has more than 1024 characters',
  MISSING_CHAR: 'A quote, bracket, comma, colon or space is missing, or the indentation is wrong',
  MULTILINE_IMPLICIT_KEY: QUOTE_IT,
  TAB_AS_INDENT: 'Indent with spaces, not tabs',
}
const UNEXPECTED = 'Unexpected text; check the indentation, or quote the value'
/** Between other characters in quotes, U+2028 and U+2029 are kept. */
const KEPT_IN_QUOTES = /(?<=[^\s\\])[\u2028\u2029](?=\S)/g
const FLOW_DELIMITER = /[,[\]{}]/

type SyntaxContext = Pick<TreeContext, 'refuse'> & { countToken: () => void }

/** One `deploy` reads the same documents dozens of times. The limits bound the cache's memory. */
const cache = new LruMap<string, { document: Document.Parsed; tokens: number }>(16)
const MAX_CACHED = { characters: 64 * 1024, tokens: 4096 }

/**
 * @param text - One document without `---`, with LF line ends.
 * @returns Syntax that other callers share, and that must not be changed.
 */
export function parseDocument(text: string, context: SyntaxContext): Document.Parsed {
  const cached = cache.get(text)
  if (cached !== undefined) {
    for (let count = 0; count < cached.tokens; count++) context.countToken()
    return cached.document
  }
  let tokens = 0
  const countToken = (): void => {
    tokens++
    context.countToken()
  }
  const document = compose(text, { ...context, countToken })
  if (text.length <= MAX_CACHED.characters && tokens <= MAX_CACHED.tokens)
    cache.set(text, { document, tokens })
  return document
}

function compose(text: string, context: SyntaxContext): Document.Parsed {
  const { refuse } = context
  let first: Error | undefined
  const composer = new Composer({
    schema: 'failsafe',
    keepSourceTokens: true,
    // The library would compare every key with every other.
    uniqueKeys: false,
    logLevel: 'error', // a warning would quote the file on stderr
  })
  // Stop at the first error: collecting thousands takes longer than parsing the text.
  Object.assign(composer, {
    onError: (source: unknown, code: ErrorCode, message: string, isWarning = false) => {
      // Go takes a comment right after a quote or bracket, and the escape \'.
      if (isWarning || /^Comments must be separated|sequence \\'$/.test(message)) return
      // The library catches what is thrown inside a collection, and reports it again.
      first ??= refuse('malformed', offsetOf(source), CAUSES[code] ?? UNEXPECTED)
      throw first
    },
  })
  const [document, second] = composer.compose(parseTokens(text, context), true)
  if (document !== undefined && second === undefined) return document
  throw refuse(
    'malformed',
    second?.range[0] ?? 0,
    'Kubernetes ignores what follows "..."; write "---"',
  )
}

/** The library gives the source of an error as an offset, a range or a token. */
function offsetOf(source: unknown): number {
  const [first] = [source].flat()
  return Number(Object(first).offset ?? first)
}

/** Feeds the parser lexeme by lexeme, to check limits and refuse what Go would read differently. */
function* parseTokens(text: string, { refuse, countToken }: SyntaxContext): Generator<CST.Token> {
  const parser = new Parser()
  const isInBrackets = () => parser.stack.some(({ type }) => type === 'flow-collection')
  let previous = ''
  for (const lexeme of new GoLexer().lex(text)) {
    const { offset } = parser
    // Marks are the lexer's own signals, and are not in the file. CST.SCALAR announces that the next
    // lexeme is unquoted text: a plain or block scalar.
    const isUnquotedText = previous === CST.SCALAR
    const isMark = !isUnquotedText && [CST.SCALAR, CST.DOCUMENT, CST.FLOW_END].includes(lexeme)
    if (!isMark) {
      countToken()
      const index = findUnescaped(lexeme, isUnquotedText)
      if (index >= 0) throw refuse('malformed', offset + index, describeCharacter(lexeme, index))
    }

    // To Go, `[a:, b]` holds the text "a:", `[!a, b]` one item, and `[?a]` a map.
    const isBeforeDelimiter =
      !isUnquotedText && FLOW_DELIMITER.test(text.charAt(offset + lexeme.length))
    const differsInBrackets = isUnquotedText
      ? lexeme.startsWith('?')
      : isBeforeDelimiter && isTagOrPlainColon(lexeme, text.charAt(offset - 1))
    if (differsInBrackets && isInBrackets())
      throw refuse('malformed', offset, 'In brackets, quote this text or add a space')

    // The dash of `[cat, -]` is text, so it gets the mark of a scalar.
    const markTokens = isBeforeDelimiter && lexeme === '-' ? parser.next(CST.SCALAR) : []
    for (const token of [...markTokens, ...parser.next(lexeme)]) {
      if (token.type === 'error') throw refuse('malformed', token.offset, UNEXPECTED)
      yield token
    }

    if (parser.stack.length > MAX_YAML_DEPTH) throw refuse('nested', offset)
    previous = lexeme
  }
  yield* parser.end()
}

/** @returns The index of the first character that needs an escape, or -1. */
function findUnescaped(lexeme: string, isUnquotedText: boolean): number {
  const isQuoted = !isUnquotedText && /^["']/.test(lexeme)
  const checked = isQuoted ? lexeme.replace(KEPT_IN_QUOTES, ' ') : lexeme
  return checked.search(NEEDS_ESCAPE)
}

/** A plain colon follows neither a quote nor a closing bracket. */
function isTagOrPlainColon(lexeme: string, characterBefore: string): boolean {
  if (lexeme === ':') return /[^"'\]}]/.test(characterBefore)
  return lexeme.startsWith('!')
}

/** Go ignores indentation in brackets and quotes; the library has no option for that. */
class GoLexer extends Lexer {}
for (const method of ['parseFlowCollection', 'parseQuotedScalar']) {
  const strict = Object(Lexer.prototype)[method]
  Object(GoLexer.prototype)[method] = function* () {
    const { indentNext, indentValue } = this
    this.indentNext = 0
    const next: unknown = yield* strict.call(this)
    Object.assign(this, { indentNext, indentValue })
    return next
  }
}

function describeCharacter(text: string, at: number): string {
  const code = text.charCodeAt(at).toString(16).toUpperCase().padStart(4, '0')
  return `Remove the character U+${code}, or write it as \\u${code} in double quotes`
}
