/** Writes Kubernetes objects as YAML for people to edit: short collections take one line. @module */
import { NEEDS_ESCAPE, resolvePlain } from '../../policy/yaml/scalar.ts'

const WIDTH = 120
const PLAIN = /^[A-Za-z/_][\w./@-]*(?::[\w./@-]+)?$/
/** `deploy` pins an image by editing its line, and the entries of these lists are edited by hand. */
const ALWAYS_BLOCK = /^(?:spec|containers|initContainers|env|data|binaryData|template)$/
const ALWAYS_INLINE = /^(?:env|volumeMounts|items)$/

/** @param comments - By key, the comment above the first entry with that key. */
export function formatObjects(
  objects: readonly object[],
  comments: Readonly<Record<string, string>>,
): string {
  const pending = new Map(Object.entries(comments))
  const block = (value: object, indent: string, parent: string): string[] =>
    membersOf(value).flatMap(([key, member]) => {
      const isItem = Array.isArray(value)
      const head = `${indent}${isItem ? '-' : `${scalar(key)}:`}`
      const isComment = !isItem && !/^(?:data|binaryData)$/.test(parent) && pending.has(key)
      const above = isComment ? [`${indent}# ${pending.get(key)}`] : []
      if (isComment) pending.delete(key)
      const line = `${head} ${inline(member)}`
      if (typeof member !== 'object' || member === null)
        return [...above, ...(literal(head, member, `${indent}  `) ?? [line])]
      const isBlock = isItem
        ? /ontainers$/.test(parent)
        : ALWAYS_BLOCK.test(key) || pending.has(Object.keys(member)[0] ?? '')
      const fits = line.length <= WIDTH || (isItem && ALWAYS_INLINE.test(parent))
      if (!isBlock && fits) return [...above, line]
      const [first = '', ...rest] = block(member, `${indent}  `, isItem ? '' : key)
      return isItem ? [`${head} ${first.trimStart()}`, ...rest] : [...above, head, first, ...rest]
    })
  return objects.map((object) => `${block(object, '', '').join('\n')}\n`).join('---\n')
}

const membersOf = (value: object): [string, unknown][] =>
  Object.entries(value).filter(([, member]) => member !== undefined)

function inline(value: unknown): string {
  if (typeof value === 'string') return scalar(value)
  if (Array.isArray(value)) return `[${value.map(inline).join(', ')}]`
  if (typeof value !== 'object' || value === null) return String(value)
  return `{ ${membersOf(value)
    .map(
      ([key, member]) =>
        `${scalar(key)}: ${key === 'mode' ? `0${Number(member).toString(8)}` : inline(member)}`,
    )
    .join(', ')} }`
}

function scalar(text: string): string {
  if (PLAIN.test(text) && resolvePlain(text) === text) return text
  const asEscape = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(text).replace(NEEDS_ESCAPE, asEscape)
}

/** Several lines, if every parser and editor keeps their white space. */
function literal(head: string, value: unknown, indent: string): string[] | undefined {
  if (typeof value !== 'string' || !value.includes('\n') || value.search(NEEDS_ESCAPE) >= 0)
    return undefined
  if (/^\s|\n\n$|[ \t]\n|[ \t]$/.test(value)) return undefined
  const lines = value.replace(/\n$/, '').split('\n')
  return [
    `${head} ${value.endsWith('\n') ? '|' : '|-'}`,
    ...lines.map((line) => line && indent + line),
  ]
}
