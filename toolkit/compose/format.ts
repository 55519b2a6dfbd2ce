/** Writes Kubernetes objects as YAML for people to edit: short collections take one line. @module */
import { NEEDS_ESCAPE, resolvePlain } from '../../policy/yaml/scalar.ts'

const WIDTH = 120
const PLAIN = /^[A-Za-z/_][\w./@-]*(?::[\w./@-]+)?$/
/** `deploy` pins an image by editing its line, and the entries of these lists are edited by hand. */
const ALWAYS_BLOCK = /^(?:spec|containers|initContainers|env|data|binaryData|template)$/
/** Each item of these lists is a block, however short. */
const BLOCK_ITEMS = /^(?:containers|initContainers)$/
/** Each item of these lists takes one line, however long. */
const INLINE_ITEMS = /^(?:env|volumeMounts|items)$/
/** The keys of these maps are the user's file names, which get no comment. */
const FILE_MAPS = /^(?:data|binaryData)$/

/** `parent` is the key of the map or list that is being written. */
type Place = { indent: string; parent: string }
/** By key, the comments that have not been written yet. */
type PendingComments = Map<string, string>

/** @param comments - By key, the comment above the first entry with that key. */
export function formatObjects(
  objects: readonly object[],
  comments: Readonly<Record<string, string>>,
): string {
  const pending = new Map(Object.entries(comments))
  const documents = objects.map((object) =>
    formatBlock(object, { indent: '', parent: '' }, pending),
  )
  return documents.map((lines) => `${lines.join('\n')}\n`).join('---\n')
}

/** The lines of a map or list in which each member begins a line. */
function formatBlock(collection: object, place: Place, pending: PendingComments): string[] {
  const members = membersOf(collection)
  if (Array.isArray(collection))
    return members.flatMap(([, item]) => formatItem(item, place, pending))

  return members.flatMap(([key, value]) => [
    ...takeComment(key, place, pending),
    ...formatEntry(key, value, place, pending),
  ])
}

function takeComment(key: string, { indent, parent }: Place, pending: PendingComments): string[] {
  if (FILE_MAPS.test(parent) || !pending.has(key)) return []
  const line = `${indent}# ${pending.get(key)}`
  pending.delete(key)
  return [line]
}

/** `key: value` */
function formatEntry(
  key: string,
  value: unknown,
  { indent }: Place,
  pending: PendingComments,
): string[] {
  const head = `${indent}${formatScalar(key)}:`
  const line = `${head} ${formatInline(value)}`
  const deeper = `${indent}  `
  if (!isCollection(value)) return formatLiteralBlock(head, value, deeper) ?? [line]

  const beginsWithComment = pending.has(Object.keys(value)[0] ?? '')
  const needsBlock = ALWAYS_BLOCK.test(key) || beginsWithComment || line.length > WIDTH
  if (!needsBlock) return [line]

  const [first = '', ...rest] = formatBlock(value, { indent: deeper, parent: key }, pending)
  return [head, first, ...rest]
}

/** `- item` */
function formatItem(item: unknown, { indent, parent }: Place, pending: PendingComments): string[] {
  const head = `${indent}-`
  const line = `${head} ${formatInline(item)}`
  const deeper = `${indent}  `
  if (!isCollection(item)) return formatLiteralBlock(head, item, deeper) ?? [line]

  const fits = line.length <= WIDTH || INLINE_ITEMS.test(parent)
  if (fits && !BLOCK_ITEMS.test(parent)) return [line]

  // The block begins on the line of the dash.
  const [first = '', ...rest] = formatBlock(item, { indent: deeper, parent: '' }, pending)
  return [`${head} ${first.trimStart()}`, ...rest]
}

const isCollection = (value: unknown): value is object =>
  typeof value === 'object' && value !== null

const membersOf = (value: object): [string, unknown][] =>
  Object.entries(value).filter(([, member]) => member !== undefined)

function formatInline(value: unknown): string {
  if (typeof value === 'string') return formatScalar(value)
  if (Array.isArray(value)) return `[${value.map(formatInline).join(', ')}]`
  if (!isCollection(value)) return String(value)

  const entries = membersOf(value).map(([key, member]) => {
    // People read a file's mode in octal.
    const text = key === 'mode' ? `0${Number(member).toString(8)}` : formatInline(member)
    return `${formatScalar(key)}: ${text}`
  })
  return `{ ${entries.join(', ')} }`
}

function formatScalar(text: string): string {
  // Without quotes, YAML would read a word such as `true` or `null` as another type.
  if (PLAIN.test(text) && resolvePlain(text) === text) return text
  const asEscape = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(text).replace(NEEDS_ESCAPE, asEscape)
}

/** A text of several lines as a `|` block. @returns `undefined` for a value that does not suit one. */
function formatLiteralBlock(head: string, value: unknown, indent: string): string[] | undefined {
  if (typeof value !== 'string' || !value.includes('\n') || value.search(NEEDS_ESCAPE) >= 0)
    return undefined
  // Not every parser and editor keeps white space at the start, at the end, or before a line break.
  const hasFragileSpace = /^\s|\n\n$|[ \t]\n|[ \t]$/.test(value)
  if (hasFragileSpace) return undefined

  const lines = value.replace(/\n$/, '').split('\n')
  return [
    `${head} ${value.endsWith('\n') ? '|' : '|-'}`,
    ...lines.map((line) => line && indent + line),
  ]
}
