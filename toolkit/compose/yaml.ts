/**
 * A Compose file as a tree with line numbers. Compose reads YAML 1.2, in which `yes` and `on` are
 * text, and prints a variable's number or date as Go does. Source: compose-go, `loader`.
 * @module
 */
import { type Alias, isAlias, isMap, isSeq, type ParsedNode, type Scalar, type YAMLMap } from 'yaml'
import { resolveBlock, resolvePlain, resolveQuoted } from '../../policy/yaml/scalar.ts'
import { parseDocument } from '../../policy/yaml/syntax.ts'
import { MAX_ALIAS_EXPANSION, MAX_YAML_DEPTH } from '../../policy/yaml/tree.ts'

export const MAX_COMPOSE_BYTES = 1024 * 1024
const MAX_COMPOSE_TOKENS = 65_536
export const MERGE_FIRST =
  'Run "docker compose config --no-interpolate > merged.yaml", and pass merged.yaml to --compose.'

/** A null has neither `text`, `items` nor `entries`. */
export type Node = {
  /** The key that the value, or its list, stands under. */
  key: string
  line: number
  text?: string
  /** A scalar as it is written: `0440`, whose `text` is 288. */
  source?: string
  items?: readonly Node[]
  entries?: ReadonlyMap<string, Node>
}

/** `size` counts values and characters, with aliases expanded. */
type Sized = Node & { size: number; depth: number }

/** A text that Compose would not read either. The message never quotes the text. */
export class SyntaxFault extends Error {
  readonly line: number
  constructor(line: number, message: string) {
    super(message)
    this.line = line
  }
}

const TOO_DEEP = `The file nests more than ${MAX_YAML_DEPTH} levels.`

/** @param given - With LF line ends. @throws SyntaxFault */
export function parseYaml(given: string): Node {
  const text = given.endsWith('\n') ? given : `${given}\n`
  const lineOf = createLineFinder(text)
  const fault = (offset: number, message: string): Error => new SyntaxFault(lineOf(offset), message)

  let tokens = 0
  const { contents } = parseDocument(text.replace(/\n---\s*$/, '\n'), {
    countToken: () => {
      if (++tokens > MAX_COMPOSE_TOKENS)
        throw fault(0, `The file has more than ${MAX_COMPOSE_TOKENS} YAML tokens.`)
    },
    refuse: (why, offset, cause = 'Check the syntax') => {
      if (why === 'nested') return fault(offset, TOO_DEEP)
      if (/^(?:---|\.\.\.)/.test(text.slice(offset)) || cause.startsWith('Kubernetes'))
        return fault(offset, `The file has several YAML documents. ${MERGE_FIRST}`)
      const line = text.split('\n')[lineOf(offset) - 1] ?? ''
      const named = line.includes('\u00a0') ? 'The line has a no-break space' : cause
      return fault(offset, `This is not valid YAML. ${named}.`)
    },
  })

  return buildNode(contents, { text, lineOf, anchors: new Map(), aliasRoom: MAX_ALIAS_EXPANSION })
}

/** The file whose tree is being built. */
type YamlFile = {
  text: string
  lineOf: (offset: number) => number
  /** `undefined` while the anchored value is being read. */
  anchors: Map<string, Sized | undefined>
  /** The size that aliases may still add. */
  aliasRoom: number
}

/** Leaves `key` empty: `buildEntries` sets it for the values of a map. */
function buildNode(node: ParsedNode | null, file: YamlFile): Sized {
  const line = file.lineOf(node?.range[0] ?? 0)
  // Compose's `!reset` tag clears a value.
  const isNull = node === null || node.tag === '!reset'
  if (isNull) return { key: '', line, size: 1, depth: 0 }
  if (isAlias(node)) return expandAlias(node, line, file)

  // An alias inside its own anchor must not find an earlier anchor of that name.
  if (node.anchor !== undefined) file.anchors.set(node.anchor, undefined)

  let tree: Sized
  if (isSeq(node)) {
    const items = node.items.map((item) => buildNode(item, file))
    tree = { key: '', line, items, ...measure(items) }
  } else if (isMap(node)) {
    const entries = buildEntries(node, file)
    tree = { key: '', line, entries, ...measure([...entries.values()]) }
  } else {
    const scalar = readScalar(node, file.text)
    tree = { key: '', line, ...scalar, size: scalar.text?.length || 1, depth: 1 }
  }
  if (tree.depth > MAX_YAML_DEPTH) throw new SyntaxFault(line, TOO_DEEP)

  if (node.anchor !== undefined) file.anchors.set(node.anchor, tree)
  return tree
}

const measure = (children: readonly Sized[]): Pick<Sized, 'size' | 'depth'> => ({
  size: children.reduce((sum, child) => sum + child.size + child.key.length, 1),
  depth: 1 + children.reduce((most, { depth }) => Math.max(most, depth), 0),
})

function expandAlias(alias: Alias, line: number, file: YamlFile): Sized {
  const target = file.anchors.get(alias.source)
  if (target === undefined)
    throw new SyntaxFault(line, 'No earlier anchor has that name. Quote text that starts with *.')

  file.aliasRoom -= target.size
  if (file.aliasRoom < 0)
    throw new SyntaxFault(
      line,
      `The aliases expand to more than ${MAX_ALIAS_EXPANSION} characters.`,
    )
  return target
}

/** A map's own entries win over those that it merges with `<<`. */
function buildEntries({ items }: YAMLMap.Parsed, file: YamlFile): Map<string, Sized> {
  const own = new Map<string, Sized>()
  const merged = new Map<string, Sized>()
  for (const pair of items) {
    // A key counts as it is written. Only a scalar has a `source`.
    const { source: key, line } = buildNode(pair.key, file)
    const value = buildNode(pair.value, file)
    if (key === undefined)
      throw new SyntaxFault(line, 'A key must be text. Render {{ templates }} first.')
    if (own.has(key)) throw new SyntaxFault(line, 'The key is there twice.')

    // `<<: *a` merges one map, and `<<: [*a, *b]` several.
    if (key === '<<') mergeMaps(merged, value.items ?? [value], line)
    else own.set(key, { ...value, key, line })
  }
  return new Map([...merged, ...own])
}

/** The first map that has a key wins. */
function mergeMaps(merged: Map<string, Sized>, maps: readonly Node[], line: number): void {
  for (const { entries } of maps) {
    if (entries === undefined) throw new SyntaxFault(line, '<< takes a map or a list of maps.')
    for (const [name, entry] of entries) if (!merged.has(name)) merged.set(name, entry as Sized)
  }
}

function createLineFinder(text: string): (offset: number) => number {
  const starts = [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)]
  return (offset) => {
    let [low, high] = [0, starts.length - 1]
    while (high - low > 1) {
      const middle = (low + high) >> 1
      if ((starts[middle] ?? 0) <= offset) low = middle
      else high = middle
    }
    return low + 1
  }
}

/** `source` is the scalar without its quotes or block syntax, and `text` is what Compose makes of it. */
function readScalar(node: Scalar.Parsed, document: string): Pick<Node, 'text' | 'source'> {
  const { srcToken: token, range, tag, type } = node
  let { source } = node
  if (token?.type === 'double-quoted-scalar') source = resolveQuoted(token.source)
  if (token?.type === 'block-scalar') {
    // The header is such as `|` or `>-`. With `|+`, the blank lines after the block belong to it.
    const header = Object(token.props[0]).source
    const blanks = /^[ \n]*/.exec(document.slice(range[1]))?.[0] ?? ''
    source = resolveBlock(header, token.source + blanks, token.indent)
  }
  const isAlwaysText = type !== 'PLAIN' || tag === 'tag:yaml.org,2002:str'
  if (isAlwaysText) return { source, text: source }

  const value = resolvePlain(source)
  if (value === null) return {}
  if (typeof value === 'number') return { source, text: formatNumber(source, value) }
  // `resolvePlain` also takes `yes` and `on` for booleans, which Compose does not.
  const isBoolean = typeof value === 'boolean' && /^(?:true|false)$/i.test(source)
  return { source, text: isBoolean ? String(value) : formatIfDate(source) }
}

/** Go's `%v`: `0x10` becomes `16`, and `1500000.0` becomes `1.5e+06`. */
function formatNumber(source: string, value: number): string {
  if (Number.isNaN(value)) return 'NaN'
  if (!Number.isFinite(value)) return value > 0 ? '+Inf' : '-Inf'

  // Go keeps all 64 bits of an integer, which `value` may have rounded.
  const digits = source.replaceAll('_', '').replace(/^\+/, '')
  if (/^(?:-?[1-9]\d*|0x[\da-f]+)$/i.test(digits) && Math.abs(value) < 2 ** 64)
    return String(BigInt(digits))

  const isPrefixedInteger = /^-?0(?:[box].*|[0-7]*)$/i.test(digits)
  const size = Math.abs(value)
  if (isPrefixedInteger || size === 0 || (size >= 1e-4 && size < 1e6)) return String(value)
  return value.toExponential().replace(/e([-+])(\d)$/, 'e$10$2')
}

function formatIfDate(source: string): string {
  const [, day, time = '00:00:00'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d:\d\d)Z?)?$/.exec(source) ?? []
  // A time is written as `2024-01-02T03:04:05Z`, or with neither the T nor the Z.
  const isDate = day !== undefined && source.includes('T') === source.endsWith('Z')
  return isDate && !Number.isNaN(Date.parse(day)) ? `${day} ${time} +0000 UTC` : source
}
