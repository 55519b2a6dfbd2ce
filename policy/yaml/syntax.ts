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
    const kind = classifyLexeme(lexeme, previous)
    // The lexer also emits control lexemes, which guide the parser and are not in the text.
    if (kind !== 'control') {
      countToken()
      const index = findUnescaped(lexeme, kind)
      if (index >= 0) throw refuse('malformed', offset + index, describeCharacter(lexeme, index))
    }

    const neighbours = {
      before: text.charAt(offset - 1),
      after: text.charAt(offset + lexeme.length),
    }
    if (isAmbiguousInBrackets(lexeme, kind, neighbours) && isInBrackets())
      throw refuse('malformed', offset, 'In brackets, quote this text or add a space')

    for (const token of feedParser(parser, lexeme, kind, neighbours.after)) {
      if (token.type === 'error') throw refuse('malformed', token.offset, UNEXPECTED)
      yield token
    }

    if (parser.stack.length > MAX_YAML_DEPTH) throw refuse('nested', offset)
    previous = lexeme
  }
  yield* parser.end()
}

/** Gives the parser one lexeme, and returns the tokens that this completes. */
function feedParser(
  parser: Parser,
  lexeme: string,
  kind: LexemeKind,
  nextCharacter: string,
): CST.Token[] {
  // Go reads a dash directly before a comma or bracket as text, as in `[cat, -]`. The control
  // lexeme CST.SCALAR makes the parser do the same.
  const isTextDash = kind === 'syntax' && lexeme === '-' && FLOW_DELIMITER.test(nextCharacter)
  if (isTextDash) return [...parser.next(CST.SCALAR), ...parser.next(lexeme)]
  return [...parser.next(lexeme)]
}

type LexemeKind = 'control' | 'unquoted-text' | 'quoted-text' | 'syntax'

function classifyLexeme(lexeme: string, previous: string): LexemeKind {
  // The control lexeme CST.SCALAR announces a plain or block scalar.
  if (previous === CST.SCALAR) return 'unquoted-text'
  if ([CST.SCALAR, CST.DOCUMENT, CST.FLOW_END].includes(lexeme)) return 'control'
  return /^["']/.test(lexeme) ? 'quoted-text' : 'syntax'
}

/** @returns The index of the first character that needs an escape, or -1. */
function findUnescaped(lexeme: string, kind: LexemeKind): number {
  const checked = kind === 'quoted-text' ? lexeme.replace(KEPT_IN_QUOTES, ' ') : lexeme
  return checked.search(NEEDS_ESCAPE)
}

/** Whether Kubernetes' Go parser and our library would read this lexeme differently in brackets. */
function isAmbiguousInBrackets(
  lexeme: string,
  kind: LexemeKind,
  { before, after }: { before: string; after: string },
): boolean {
  // To Go, `[?a]` holds a map.
  if (kind === 'unquoted-text') return lexeme.startsWith('?')
  if (!FLOW_DELIMITER.test(after)) return false
  // To Go, `[a:, b]` holds the text "a:". After a quote or a closing bracket, both see a colon.
  if (lexeme === ':') return /[^"'\]}]/.test(before)
  // To Go, `[!a, b]` holds one item.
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
