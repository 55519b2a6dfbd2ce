/**
 * Scalars as Kubernetes resolves them: a dialect of YAML 1.1 in which `0400` is octal, `on` is
 * true, and times and integers beyond 64 bits stay text. Sources: go.yaml.in/yaml/v2 (resolve.go,
 * scannerc.go) and sigs.k8s.io/yaml (yaml.go).
 * @module
 */

export type ScalarValue = string | number | boolean | null

/** Go refuses control characters, and takes U+0085, U+2028 and U+2029 for line ends. */
export const NEEDS_ESCAPE =
  /[^\t\n -~\u00a0-\u2027\u202a-\ud7ff\ue000-\ufefe\uff00-\ufffd\u{10000}-\u{10ffff}]/gu

const spellings = (words: string, value: ScalarValue): [string, ScalarValue][] =>
  words.split(' ').map((word) => [word, value])

const WORDS: ReadonlyMap<string, ScalarValue> = new Map([
  ...spellings('y Y yes Yes YES true True TRUE on On ON', true),
  ...spellings('n N no No NO false False FALSE off Off OFF', false),
  ...spellings(' ~ null Null NULL', null),
  ...spellings('.nan .NaN .NAN', Number.NaN),
  ...spellings('.inf .Inf .INF +.inf +.Inf +.INF', Number.POSITIVE_INFINITY),
  ...spellings('-.inf -.Inf -.INF', Number.NEGATIVE_INFINITY),
])
const INTEGER = /^([-+]?)(0x[\da-f]+|0o?[0-7]+|0b[01]+|[1-9]\d*|0)$/i
const FLOAT = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i
/** Binary digits of 64 bits and a prefix; more cannot fit. */
const MAX_DIGITS = 66

const ESCAPES: Readonly<Record<string, string>> = {
  0: '\0',
  a: '\x07',
  b: '\b',
  t: '\t',
  n: '\n',
  v: '\v',
  f: '\f',
  r: '\r',
  e: '\x1b',
  N: '\x85',
  _: '\xa0',
  L: '\u2028',
  P: '\u2029',
}
const ESCAPE_OR_BLANKS = /\\(?:\n[ \t\n]*|x..|u.{4}|U.{8}|.)|[ \t\n]+/g

/** The value of a scalar without quotes or tag. */
export function resolvePlain(text: string): ScalarValue {
  const word = WORDS.get(text)
  if (word !== undefined) return word
  // After a leading point, Go takes underscores only between digits.
  if (!/^[-+.\d]/.test(text) || (text[0] === '.' && /\D_|_\D|_$/.test(text))) return text
  const digits = text.replaceAll('_', '')
  const integer = parseInteger(digits.replace(/^0b([-+])(?=[01])/, '$10b'))
  if (integer !== undefined) return Number(integer)
  return FLOAT.test(digits) && Number.isFinite(Number(digits)) ? Number(digits) : text
}

/** As Go's ParseInt, or else ParseUint, with base 0 and 64 bits. */
function parseInteger(text: string): bigint | undefined {
  const [, sign, written] = INTEGER.exec(text) ?? []
  if (written === undefined) return undefined
  const digits = written.replace(/^0(?=\d)/, '0o').replace(/^(0[box])0+(?=.)/i, '$1')
  if (digits.length > MAX_DIGITS) return undefined
  const size = BigInt(digits)
  if (sign === '-') return size <= 2n ** 63n ? -size : undefined
  return size < 2n ** (sign === '+' ? 63n : 64n) ? size : undefined
}

/** The name in JSON of a key that is a number. Go prints floats with 32 bits, as `%g`. */
export function nameOfNumber(text: string, value: number): string {
  const integer = parseInteger(text.replaceAll('_', ''))
  if (integer !== undefined) return String(integer)
  const single = Math.fround(value)
  if (!Number.isFinite(single)) return single > 0 ? '.inf' : '-.inf'
  let digits = 1
  while (Math.fround(Number(single.toPrecision(digits))) !== single) digits++
  const shortest = Number(single.toPrecision(digits))
  const size = Math.abs(shortest)
  if (size === 0) return Object.is(single, -0) ? '-0' : '0'
  if (size >= 1e-4 && size < 1e6) return String(shortest)
  return shortest.toExponential().replace(/e([-+])(\d)$/, 'e$10$2')
}

/**
 * The text of a well-formed scalar in double quotes. The library differs from Go on empty lines
 * after an escaped line end.
 */
export function resolveQuoted(source: string): string {
  return source.slice(1, -1).replace(ESCAPE_OR_BLANKS, (found) => {
    const breaks = found.split('\n').length - 1
    if (breaks > 0) return '\n'.repeat(breaks - 1) || (found[0] === '\\' ? '' : ' ')
    if (found[0] !== '\\') return found
    if (found.length > 2) return String.fromCodePoint(Number.parseInt(found.slice(2), 16))
    return ESCAPES[found.slice(1)] ?? found.slice(1)
  })
}

/**
 * The text of a `|` or `>` scalar. The library differs from Go on lines of blanks alone.
 * @param body - The lines below the header.
 * @param parentIndent - Of the collection that holds the scalar.
 */
export function resolveBlock(header: string, body: string, parentIndent: number): string {
  const lines = body.split('\n').slice(0, -1)
  const stated = Number(/\d/.exec(header)?.[0] ?? 0)
  const first = lines.find((line) => /[^ ]/.test(line))
  const indent =
    stated > 0 ? parentIndent + stated : (first?.search(/[^ ]/) ?? Number.POSITIVE_INFINITY)
  let [text, breaks, previous] = ['', '', '']
  for (const line of lines.map((whole) => whole.slice(indent))) {
    if (line === '') breaks += '\n'
    else {
      const folds = header[0] === '>' && /^[^ \t]/.test(previous) && /^[^ \t]/.test(line)
      text += (folds ? breaks.slice(1) || ' ' : breaks) + line
      breaks = '\n'
      previous = line
    }
  }
  if (header.includes('+')) return text + breaks
  return header.includes('-') || text === '' ? text : `${text}\n`
}
