/**
 * From the syntax of a YAML document to the JSON value that Kubernetes makes of it: aliases and
 * merges expanded, and the last of two equal keys taken (go.yaml.in/yaml/v2, decode.go).
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { isAlias, isMap, isScalar, isSeq, type ParsedNode, type Scalar, type YAMLMap } from 'yaml'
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
  const { refuse, onOverride, budget } = context
  const malformed = (node: ParsedNode | null, cause: string): Error =>
    refuse('malformed', node?.range[0] ?? 0, cause)
  /** `undefined` while the anchored value is being read. */
  const anchors = new Map<string, YamlTree | undefined>()

  const build = (node: ParsedNode | null): YamlTree => {
    if (node === null) return { value: null, node, size: 1, depth: 0 }
    if (isAlias(node)) {
      if (!anchors.has(node.source))
        throw malformed(node, 'No anchor has that name; quote text that starts with *')
      const target = anchors.get(node.source)
      budget.expansion -= target?.size ?? 0
      if (target === undefined || budget.expansion < 0) throw refuse('anchors', node.range[0])
      return target
    }
    const { anchor } = node
    if (anchor !== undefined) {
      if (/[^\w-]/.test(anchor)) throw malformed(node, 'Quote text that starts with &')
      anchors.set(anchor, undefined)
    }
    const tree = isMap(node) ? buildMap(node) : isSeq(node) ? buildList(node) : buildScalar(node)
    if (tree.depth >= MAX_YAML_DEPTH) throw refuse('nested', node.range[0])
    if (anchor !== undefined && anchors.get(anchor) === undefined) anchors.set(anchor, tree)
    return tree
  }

  const buildScalar = (node: Scalar.Parsed): YamlTree => {
    const value = resolveScalar(node, document)
    if (value === undefined) throw malformed(node, 'The value does not fit its tag')
    if (typeof value === 'number' && !Number.isFinite(value))
      throw malformed(node, 'Kubernetes takes neither infinity nor NaN; quote the value')
    return { value, node, size: 1 + String(value).length, depth: 0 }
  }

  const buildList = (node: ParsedNode & { items: unknown[] }): YamlTree => {
    const items = (node.items as ParsedNode[]).map(build)
    return { value: items.map(({ value }) => value), node, items, ...measure(items) }
  }

  const buildMap = (node: YAMLMap.Parsed): YamlTree => {
    const entries = new Map<string, YamlEntry>()
    const own = new Set<string>()
    const put = (name: string, entry: YamlEntry): void => {
      if (typeof (entries.get(name) ?? entry).key.value !== typeof entry.key.value)
        throw malformed(entry.key.node, 'The key is there twice, once as text and once not')
      entries.set(name, entry)
    }
    for (const pair of node.items) {
      const [key, tree] = [build(pair.key), build(pair.value)]
      if (isScalar(pair.key) && pair.key.type === 'PLAIN' && key.value === '<<' && !pair.key.tag) {
        const sources = isSeq(pair.value) ? (tree.items ?? []) : [tree]
        for (const { entries: merged } of sources.toReversed()) {
          if (merged === undefined) throw malformed(pair.key, '<< takes a map or a list of maps')
          for (const [name, entry] of merged) put(name, entry)
        }
        continue
      }
      if (!isScalar(key.node) || key.value === null)
        throw malformed(pair.key ?? node, 'A key must be text; render {{ templates }} first')
      if (typeof key.value === 'number' && key.value >= 2 ** 63)
        throw malformed(pair.key, 'A key that is so large a number needs quotes')
      const name =
        typeof key.value === 'number' ? nameOfNumber(key.node.source, key.value) : String(key.value)
      if (own.has(name) && !isDeepStrictEqual(entries.get(name)?.tree.value, tree.value))
        onOverride(name, pair.key.range[0])
      own.add(name)
      put(name, { key, tree })
    }
    const value = Object.fromEntries([...entries].map(([name, { tree }]) => [name, tree.value]))
    const parts = [...entries.values()].flatMap(({ key, tree }) => [key, tree])
    return { value, node, entries, ...measure(parts) }
  }

  return build(root)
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
