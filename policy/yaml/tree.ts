/**
 * From the syntax of a YAML document to the JSON value that Kubernetes makes of it: aliases and
 * merges expanded, and the last of two equal keys taken (go.yaml.in/yaml/v2, decode.go).
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import {
  type Alias,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type ParsedNode,
  type Scalar,
  type YAMLMap,
} from 'yaml'
import {
  nameOfNumber,
  resolveBlock,
  resolvePlain,
  resolveQuoted,
  type ScalarValue,
} from './scalar.ts'

/** Nesting depth. A pod that uses all fields has 12 levels. */
export const MAX_YAML_DEPTH = 64
/** The total of values and characters that the aliases of a file may expand to. */
export const MAX_ALIAS_EXPANSION = 1024 * 1024

const CORE_TAG = /^tag:yaml\.org,2002:(bool|int|float|null|binary)$/
const TAG_TYPES: Readonly<Record<string, string>> = { bool: 'boolean', null: 'object' }

/** A value with the syntax that it came from. */
export type YamlTree = {
  value: unknown
  node: ParsedNode | null
  entries?: ReadonlyMap<string, YamlEntry>
  items?: readonly YamlTree[]
  /** Values and characters in it, with aliases expanded. */
  size: number
  depth: number
}

type YamlEntry = { key: YamlTree; tree: YamlTree }

/** Why a text is rejected. */
export type YamlRefusal = 'malformed' | 'nested' | 'anchors'

export type TreeContext = {
  refuse: (why: YamlRefusal, offset: number, cause?: string) => Error
  /** Called for a duplicate key whose value differs from the earlier one. */
  onOverride: (name: string, offset: number) => void
  /** Shared by the documents of a file. */
  budget: { expansion: number }
}

/** @param root - Composed from `document` with the failsafe schema and source tokens. */
export function buildTree(
  root: ParsedNode | null,
  document: string,
  context: TreeContext,
): YamlTree {
  return build({ ...context, document, anchors: new Map() }, root)
}

type Builder = TreeContext & {
  document: string
  /** An anchor is 'unfinished' while its value is being read, so an alias to it is circular. */
  anchors: Map<string, YamlTree | 'unfinished'>
}

function build(builder: Builder, node: ParsedNode | null): YamlTree {
  if (node === null) return { value: null, node, size: 1, depth: 0 }
  if (isAlias(node)) return resolveAlias(builder, node)

  const { anchors, refuse } = builder
  const { anchor } = node
  if (anchor !== undefined) {
    if (/[^\w-]/.test(anchor)) throw malformed(builder, node, 'Quote text that starts with &')
    anchors.set(anchor, 'unfinished')
  }

  let tree: YamlTree
  if (isMap(node)) tree = buildMap(builder, node)
  else if (isSeq(node)) tree = buildList(builder, node)
  else tree = buildScalar(builder, node)
  if (tree.depth >= MAX_YAML_DEPTH) throw refuse('nested', node.range[0])

  // In `&a [&a 1]`, the inner anchor has finished by now. It comes later in the text, so it stays.
  if (anchor !== undefined && anchors.get(anchor) === 'unfinished') anchors.set(anchor, tree)
  return tree
}

function resolveAlias(builder: Builder, node: Alias.Parsed): YamlTree {
  const { anchors, budget, refuse } = builder
  const target = anchors.get(node.source)
  if (target === undefined)
    throw malformed(builder, node, 'No anchor has that name; quote text that starts with *')
  if (target === 'unfinished') throw refuse('anchors', node.range[0])

  budget.expansion -= target.size
  if (budget.expansion < 0) throw refuse('anchors', node.range[0])
  return target
}

function buildScalar(builder: Builder, node: Scalar.Parsed): YamlTree {
  const value = resolveScalar(node, builder.document)
  if (value === undefined) throw malformed(builder, node, 'The value does not fit its tag')
  if (typeof value === 'number' && !Number.isFinite(value))
    throw malformed(builder, node, 'Kubernetes takes neither infinity nor NaN; quote the value')
  return { value, node, size: 1 + String(value).length, depth: 0 }
}

function buildList(builder: Builder, node: ParsedNode & { items: unknown[] }): YamlTree {
  const items = (node.items as ParsedNode[]).map((item) => build(builder, item))
  return { value: items.map(({ value }) => value), node, items, ...measure(items) }
}

function buildMap(builder: Builder, node: YAMLMap.Parsed): YamlTree {
  const entries = new Map<string, YamlEntry>()
  // Only a key that is written twice is reported. Replacing a key that `<<` merged in is normal.
  const writtenNames = new Set<string>()

  for (const pair of node.items) {
    const key = build(builder, pair.key)
    const tree = build(builder, pair.value)

    if (isMergeKey(pair.key, key.value)) {
      const sources = isSeq(pair.value) ? (tree.items ?? []) : [tree]
      mergeIntoEntries(builder, entries, sources, pair.key)
      continue
    }

    const name = nameOfKey(builder, key, pair.key ?? node)
    const isOverride =
      writtenNames.has(name) && !isDeepStrictEqual(entries.get(name)?.tree.value, tree.value)
    if (isOverride) builder.onOverride(name, pair.key.range[0])
    writtenNames.add(name)
    putEntry(builder, entries, name, { key, tree })
  }

  const value = Object.fromEntries([...entries].map(([name, { tree }]) => [name, tree.value]))
  const parts = [...entries.values()].flatMap(({ key, tree }) => [key, tree])
  return { value, node, entries, ...measure(parts) }
}

/** `<<: *base` or `<<: [*a, *b]` copies other maps' entries. A quoted or tagged `<<` is a normal key. */
function isMergeKey(node: ParsedNode, value: unknown): boolean {
  return isScalar(node) && node.type === 'PLAIN' && value === '<<' && !node.tag
}

/** The first of the sources wins, so it is merged last. */
function mergeIntoEntries(
  builder: Builder,
  entries: Map<string, YamlEntry>,
  sources: readonly YamlTree[],
  mergeKey: ParsedNode,
): void {
  for (const source of sources.toReversed()) {
    if (source.entries === undefined)
      throw malformed(builder, mergeKey, '<< takes a map or a list of maps')
    for (const [name, entry] of source.entries) putEntry(builder, entries, name, entry)
  }
}

/** @param place - Where an error points. */
function nameOfKey(builder: Builder, { node, value }: YamlTree, place: ParsedNode): string {
  if (!isScalar(node) || value === null)
    throw malformed(builder, place, 'A key must be text; render {{ templates }} first')
  if (typeof value !== 'number') return String(value)

  // Beyond Go's int64.
  if (value >= 2 ** 63)
    throw malformed(builder, place, 'A key that is so large a number needs quotes')
  return nameOfNumber(node.source, value)
}

function putEntry(
  builder: Builder,
  entries: Map<string, YamlEntry>,
  name: string,
  entry: YamlEntry,
): void {
  const earlier = entries.get(name)
  // `1` and `"1"` are two keys in YAML, but one in JSON.
  if (earlier !== undefined && typeof earlier.key.value !== typeof entry.key.value)
    throw malformed(builder, entry.key.node, 'The key is there twice, once as text and once not')
  entries.set(name, entry)
}

function malformed({ refuse }: Builder, node: ParsedNode | null, cause: string): Error {
  return refuse('malformed', node?.range[0] ?? 0, cause)
}

/** @returns `undefined` if the text contradicts its tag. */
function resolveScalar(node: Scalar.Parsed, document: string): ScalarValue | undefined {
  const { tag, type } = node
  const text = textOf(node, document)
  if (tag === undefined) return type === 'PLAIN' ? resolvePlain(text) : text
  const [, kind] = CORE_TAG.exec(tag) ?? []
  if (kind === undefined) return text
  if (kind === 'binary') return Buffer.from(text, 'base64').toString()
  const value = resolvePlain(text)
  return typeof value === (TAG_TYPES[kind] ?? 'number') ? value : undefined
}

function textOf({ source, srcToken, range }: Scalar.Parsed, document: string): string {
  if (srcToken?.type === 'double-quoted-scalar') return resolveQuoted(srcToken.source)
  if (srcToken?.type !== 'block-scalar') return source
  // The token may end before the last lines of blanks.
  const blanks = /^[ \n]*/.exec(document.slice(range[1]))?.[0] ?? ''
  return resolveBlock(Object(srcToken.props[0]).source, srcToken.source + blanks, srcToken.indent)
}

function measure(parts: readonly YamlTree[]): Pick<YamlTree, 'size' | 'depth'> {
  return {
    size: parts.reduce((sum, { size }) => sum + size, 1),
    depth: 1 + parts.reduce((most, { depth }) => Math.max(most, depth), 0),
  }
}
