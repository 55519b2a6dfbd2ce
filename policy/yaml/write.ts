/**
 * Writes a value in the subset of YAML on which versions 1.1 and 1.2 and Go agree. The document that
 * it came from supplies order, comments, quotes and the spelling of numbers. The library's writer
 * is not used: Kubernetes reads some of its block scalars differently, or not at all.
 * @module
 */
import { type Document, isCollection, isScalar } from 'yaml'
import { NEEDS_ESCAPE, resolvePlain } from './scalar.ts'
import type { YamlTree } from './tree.ts'

const STEP = '  '
/** A longer key needs the explicit form `? key`. */
const MAX_SIMPLE_KEY = 1000
const PLAIN_ANYWHERE = /^[A-Za-z/](?:[\w./@:=+-]*[\w./=])?$/
const PLAIN_IN_FLOW = /^-{0,2}[\w./][^,?[\]{}]*(?<!:)$/

type Member = { name?: string; value: unknown; key?: YamlTree; old: YamlTree | undefined }

/** @param value - JSON; members that are `undefined` are left out. */
export function writeYaml(
  value: unknown,
  old: YamlTree,
  document: Pick<Document, 'commentBefore' | 'comment'>,
): string {
  const members = membersOf(value, old)
  const lines = members?.length ? writeBlock(members, old, '') : [writeInline(value, old, false)]
  const before = [document, old.node].flatMap((one) => comments(one?.commentBefore, ''))
  return [...before, ...lines, ...comments(document.comment, ''), ''].join('\n')
}

/** Writes a document that has no original. */
export const writeNewYaml = (value: object): string =>
  `${writeBlock(membersOf(value, undefined) ?? [], undefined, '').join('\n')}\n`

/** In the original order. A null is kept, because it makes `kubectl apply` remove the field. */
function membersOf(value: unknown, old: YamlTree | undefined): Member[] | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  if (Array.isArray(value)) {
    const nameOf = (item: unknown): unknown => Object(item).name
    const named = new Map(old?.items?.map((item) => [nameOf(item.value), item]))
    return value.map((item: unknown, index) => {
      const same = old?.items?.[index]
      const isInPlace = nameOf(same?.value) === nameOf(item)
      return { value: item ?? null, old: isInPlace ? same : named.get(nameOf(item)) }
    })
  }
  const given = new Map(Object.entries(value))
  return [...new Set([...(old?.entries?.keys() ?? []), ...given.keys()])].flatMap((name) => {
    const { key, tree } = old?.entries?.get(name) ?? {}
    const member: unknown = given.get(name)
    if (member === undefined && tree?.value !== null) return []
    return { name, value: member ?? null, old: tree, ...(key && { key }) }
  })
}

function writeBlock(members: Member[], parent: YamlTree | undefined, indent: string): string[] {
  const inner = indent + STEP
  const lines = members.flatMap((member) => {
    const { value, key, old } = member
    const name = writeKey(member, false)
    const before = comments(key?.node?.commentBefore, indent)
    if (name !== undefined && name.length > MAX_SIMPLE_KEY) before.push(`${indent}? ${name}`)
    const mark = name === undefined ? '-' : name.length > MAX_SIMPLE_KEY ? ':' : `${name}:`
    const head = indent + mark
    const children = membersOf(value, old)
    if (children?.length && !staysInline(value, old)) {
      const block = [
        ...comments(old?.node?.commentBefore, inner),
        ...writeBlock(children, old, inner),
      ]
      if (name !== undefined) return [...before, head, ...block]
      // Comments go before the dash and to its column, or they could join a literal above.
      const at = block.findIndex((line) => !/^ *#/.test(line))
      const above = block.slice(0, at).map((line) => indent + line.trimStart())
      return [...above, `${head} ${block[at]?.slice(inner.length)}`, ...block.slice(at + 1)]
    }
    before.unshift(...comments(old?.node?.commentBefore, indent))
    const [first = '', ...rest] = writeLiteral(value, old, inner) ?? [
      writeInline(value, old, false),
    ]
    const [beside, ...below] = comments(old?.node?.comment, '')
    const line = [head, first, beside].filter(Boolean).join(' ')
    return [...before, line, ...rest, ...below.map((comment) => indent + comment)]
  })
  return [...lines, ...comments(parent?.node?.comment, indent)]
}

/** A collection in brackets stays so, unless it changed or took several lines. */
function staysInline(value: unknown, old: YamlTree | undefined): boolean {
  const token = isCollection(old?.node) ? old.node.srcToken : undefined
  if (token?.type !== 'flow-collection') return false
  const isOneLine = token.items.every(({ start }) => start.every(({ type }) => type !== 'newline'))
  return isOneLine && isSame(value, old)
}

function isSame(value: unknown, old: YamlTree | undefined): boolean {
  const members = membersOf(value, old)
  return members ? members.every((one) => isSame(one.value, one.old)) : value === old?.value
}

function writeInline(value: unknown, old: YamlTree | undefined, inFlow: boolean): string {
  const members = membersOf(value, old)?.map((member) => {
    const [name, text] = [writeKey(member, true), writeInline(member.value, member.old, true)]
    if (name === undefined) return text
    return `${name.length > MAX_SIMPLE_KEY ? '? ' : ''}${name}: ${text}`
  })
  if (members === undefined) return writeScalar(value, old, inFlow)
  if (Array.isArray(value)) return `[${members.join(', ')}]`
  return members.length === 0 ? '{}' : `{ ${members.join(', ')} }`
}

function writeKey({ name, key }: Member, inFlow: boolean): string | undefined {
  if (name === undefined) return undefined
  return name === '<<' ? quote(name) : writeScalar(key?.value ?? name, key, inFlow)
}

function writeScalar(value: unknown, old: YamlTree | undefined, inFlow: boolean): string {
  const node = isScalar(old?.node) ? old.node : undefined
  // Also keeps the digits of integers beyond 53 bits.
  const wasPlain = node?.type === 'PLAIN' && old?.value === value
  if (typeof value !== 'string')
    return wasPlain && node.source !== '' ? node.source : JSON.stringify(value)
  const isOneLine = !/[\n\t]/.test(value) && value.search(NEEDS_ESCAPE) < 0
  if (node?.type === 'QUOTE_SINGLE' && isOneLine) return `'${value.replaceAll("'", "''")}'`
  const isPlain = wasPlain
    ? isOneLine &&
      !node.tag &&
      (!inFlow || PLAIN_IN_FLOW.test(value)) &&
      !/^(?:---|\.\.\.|[-?:]$)|:$/.test(value)
    : node?.type !== 'QUOTE_DOUBLE' && PLAIN_ANYWHERE.test(value)
  return isPlain && resolvePlain(value) === value ? value : quote(value)
}

/** A block scalar stays one if its white space is unambiguous to every parser. */
function writeLiteral(
  value: unknown,
  old: YamlTree | undefined,
  indent: string,
): string[] | undefined {
  if (typeof value !== 'string' || old?.node?.srcToken?.type !== 'block-scalar') return undefined
  if (/^\s|^$|\n\n$|[ \t]$/.test(value) || /[ \t]\n/.test(value) || value.search(NEEDS_ESCAPE) >= 0)
    return undefined
  const lines = value.replace(/\n$/, '').split('\n')
  return [value.endsWith('\n') ? '|' : '|-', ...lines.map((line) => line && indent + line)]
}

function quote(text: string): string {
  const asEscape = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(text).replace(NEEDS_ESCAPE, asEscape)
}

function comments(text: string | null | undefined, indent: string): string[] {
  return (text ?? '')
    .split('\n')
    .filter(Boolean)
    .map((line) => `${indent}#${line.trimEnd()}`)
}
