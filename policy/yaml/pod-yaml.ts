/**
 * Parses a file of Kubernetes manifests as `kubectl` and Helm do, and writes it back with the
 * unedited parts unchanged.
 * @module
 */
import { getHeapStatistics } from 'node:v8'
import { type EigenxError, inputTooLarge } from '../../sdk/errors.ts'
import { parseDocument } from './syntax.ts'
import {
  buildTree,
  MAX_ALIAS_EXPANSION,
  type TreeContext,
  type YamlRefusal,
  type YamlTree,
} from './tree.ts'
import { writeYaml } from './write.ts'

export const MAX_YAML_CHARACTERS = 8 * 1024 * 1024
/** Indicators, scalars, white space and line ends. A line `key: value` has five. */
export const MAX_YAML_TOKENS = 1024 * 1024
/** Heap use of the costliest tokens, in a command that reads a manifest twice and writes it. */
const BYTES_PER_TOKEN = 2048

/** Kubernetes cuts a file at these lines before it parses (apimachinery, util/yaml/decoder.go). */
const SEPARATOR = /(?<=^|\n)---(?![^ \t\n#])/
/** Characters that replace spaces in text copied from web pages. */
const NO_BREAK_SPACE = /(?:^ *|[:-])\u00a0|\u00a0:/
/** A line that is not blank, a comment, a directive or the end mark `...`. */
const CONTENT_LINE = /^(?!%|\.\.\.\s)[ \t]*[^ \t\n#]/m
const COMMENT_LINES = /^ *#[ -~]*\n/gm
const FOLDED_HEADER = /[ \t]>[-+\d]{0,2}(?:[ \t]|$)/m
/** Server-set fields in the output of `kubectl get`. They make `apply` fail once the object changes. */
const SERVER_FIELDS = ['resourceVersion', 'uid']

/** @param at - The place and, if known, the cause: "line 7, column 3. Indent with spaces". */
type Refuse = (why: YamlRefusal, at?: string) => Error
type Change = readonly [path: readonly string[], value: unknown]

export type YamlDocument = {
  value: unknown
  tree: YamlTree
  /** What to add to a position in `tree` for its place in a text with LF line ends and no byte order mark. */
  offset: number
  /** Duplicate keys with different values. The later one applies. */
  overrides: readonly { key: string; line: number }[]
  /**
   * The line, counted from 1, of the deepest path segment that exists. In a list, a segment is an
   * index or the `name` of an item.
   */
  lineOf: (path: readonly string[]) => number
  /**
   * The document with other values at some paths, and its aliases expanded. Without changes it is
   * returned as it was written.
   */
  write: (changes: readonly Change[]) => string
  /** May hold folded text (`>`), to which Helm 4 adds blank lines. `write` never folds. */
  mayBeFolded: boolean
}

/**
 * @param refuse - Creates the caller's error.
 * @returns The documents in the text that are not empty.
 * @throws INPUT_TOO_LARGE, and the error of `refuse`
 */
export function readYaml(given: string, refuse: Refuse): YamlDocument[] {
  if (given.length > MAX_YAML_CHARACTERS) throw tooLarge('characters', MAX_YAML_CHARACTERS)
  // Drop a byte order mark, and end every line with LF.
  const text = given.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n')
  const limits = { budget: { expansion: MAX_ALIAS_EXPANSION }, countToken: createTokenCounter() }

  const documents: YamlDocument[] = []
  let leadingComments = ''
  for (const part of splitAtSeparators(text)) {
    // Each part costs a token, so that the limit also bounds a file of empty documents.
    limits.countToken()
    if (CONTENT_LINE.test(part.source)) {
      documents.push(readDocument(part, leadingComments, limits, refuse))
      leadingComments = ''
    } else {
      // Comments between two separators go with the next document.
      leadingComments += part.source.match(COMMENT_LINES)?.join('') ?? ''
    }
  }
  return documents
}

/** Shared by the documents of a file. */
type Limits = Pick<TreeContext, 'budget'> & { countToken: () => void }

function createTokenCounter(): () => void {
  let tokens = 0
  const maxForHeap = Math.floor(getHeapStatistics().heap_size_limit / BYTES_PER_TOKEN)
  return (): void => {
    if (++tokens > MAX_YAML_TOKENS) throw tooLarge('tokens', MAX_YAML_TOKENS)
    if (tokens > maxForHeap)
      throw tooLarge('tokens, the limit for this size of heap (--max-old-space-size)', maxForHeap)
  }
}

/** The text between two separators. `firstLine`, `offset` and `length` give its place in the file. */
type Part = { source: string; firstLine: number; offset: number; length: number }

function* splitAtSeparators(text: string): Generator<Part> {
  let firstLine = 1
  let start = 0
  for (const written of text.split(SEPARATOR)) {
    // Joined files may each have a byte order mark. Like Kubernetes, add a missing last line end.
    const source = written.replace(/^(\n?)\ufeff/, '$1').replace(/(?<!\n)$/, '\n')
    const hasByteOrderMark = /^\n?\ufeff/.test(written)
    const offset = hasByteOrderMark ? start + 1 : start
    yield { source, firstLine, offset, length: written.length }

    start += written.length + '---'.length
    firstLine += written.split('\n').length - 1
  }
}

function readDocument(
  part: Part,
  leadingComments: string,
  { budget, countToken }: Limits,
  refuse: Refuse,
): YamlDocument {
  const { source } = part
  const positionOf = createPositions(source, part.firstLine)
  const overrides: { key: string; line: number }[] = []
  const context: TreeContext = {
    budget,
    onOverride: (key, offset) => overrides.push({ key, line: positionOf(offset).line }),
    refuse: (why, offset, givenCause) => {
      // An error at the added line end must not point past the part.
      const { line, column } = positionOf(Math.min(offset, part.length))
      const lineStart = offset - column + 1
      const [lineText = ''] = source.slice(lineStart).split('\n', 1)
      const cause = NO_BREAK_SPACE.test(lineText) ? 'The line has a no-break space' : givenCause
      return refuse(why, [`line ${line}, column ${column}`, cause].filter(Boolean).join('. '))
    },
  }

  const syntax = parseDocument(source, { ...context, countToken })
  const tree = buildTree(syntax.contents, source, context)

  return {
    value: tree.value,
    tree,
    offset: part.offset,
    overrides,
    mayBeFolded: FOLDED_HEADER.test(source),
    lineOf: (path) => positionOf(findOffset(tree, path)).line,
    write: (changes) => {
      const all = [...changes, ...listServerFieldRemovals(tree.value)]
      // Unchanged text loses only a blank first line, such as the rest of the `---` line.
      if (all.length === 0) return leadingComments + source.replace(/^[ \t]*\n/, '')
      const value = all.reduce((changed, [path, to]) => setIn(changed, path, to), tree.value)
      return leadingComments + writeYaml(value, tree, syntax)
    },
  }
}

function createPositions(
  source: string,
  firstLine: number,
): (offset: number) => { line: number; column: number } {
  // Resumes from the previous result, so that ascending offsets cost one pass.
  let [line, start] = [firstLine, 0]
  return (offset) => {
    if (offset < start) [line, start] = [firstLine, 0]
    for (let end = source.indexOf('\n', start); end >= 0 && end < offset; line++) {
      start = end + 1
      end = source.indexOf('\n', start)
    }
    return { line, column: offset - start + 1 }
  }
}

/** @param place - The key or list item that led to `tree`. It is the result if the path ends here. */
function findOffset(tree: YamlTree, [step, ...rest]: readonly string[], place = tree): number {
  const { entries, items } = tree
  const entry = step === undefined ? undefined : entries?.get(step)
  const next =
    entry?.tree ?? items?.[Number(step)] ?? items?.find(({ value }) => Object(value).name === step)
  if (step === undefined || next === undefined) return place.node?.range[0] ?? 0
  return findOffset(next, rest, entry?.key ?? next)
}

/** For the document's own object and, in a List, for each item. */
function listServerFieldRemovals(value: unknown): Change[] {
  const { items } = Object(value)
  const objects: [string[], unknown][] = Array.isArray(items)
    ? items.map((item: unknown, index) => [['items', String(index)], item])
    : []
  return [[[], value] as const, ...objects].flatMap(([path, object]) =>
    SERVER_FIELDS.filter((field) => Object(Object(object).metadata)[field] != null).map(
      (field): Change => [[...path, 'metadata', field], undefined],
    ),
  )
}

/** Copies along the path, since aliases share their values. */
function setIn(value: unknown, [step, ...rest]: readonly string[], to: unknown): unknown {
  if (step === undefined) return to
  const member = setIn(Object(value)[step], rest, to)
  if (Array.isArray(value)) return value.with(Number(step), member)
  return { ...Object(value), [step]: member }
}

function tooLarge(unit: string, limit: number): EigenxError<'INPUT_TOO_LARGE'> {
  const message = `The manifest has more than ${limit} ${unit}.\nPass only the workload and its ConfigMaps, and apply the other resources separately.`
  return inputTooLarge('config', 'pod.yaml', limit, message)
}
