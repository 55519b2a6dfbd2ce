/**
 * Edits the `env` list of the container that `init --image` wrote. A comment in the file permits the
 * edit. Formatters move comments, so the parsed document decides where the entries go. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { isCollection, isNode, isPair } from 'yaml'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { asRecord, readResources } from '../../../policy/prepare/resources.ts'
import type { YamlTree } from '../../../policy/yaml/tree.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import {
  canBeVariable,
  END_OF_VARIABLES,
  formatVariable,
  listAllNames,
  SET_AND_RM,
} from '../prepare/deployment.ts'
import {
  editManifest,
  follow,
  itemsOf,
  listContainers,
  nameAt,
  type ParsedText,
  type TextEdit,
  type YamlPosition,
} from '../prepare/manifest-edit.ts'

export type Addition = {
  text: string
  added: readonly string[]
  /** Why a manifest that permits the edit did not get it. */
  obstacle?: string
}

type MarkedList = ParsedText & {
  container: YamlPosition
  /** Where the comment's line starts, if the comment is in the container's list. */
  mark: number | undefined
}

/** The name that `init` gives the container. */
const APP = 'app'

/** Adds the variables that the list does not have yet. A manifest without the comment stays as it is. */
export function addVariables(text: string, variables: readonly string[]): Addition {
  const list = findList(text)
  if (list === undefined) return { text, added: [] }
  if (typeof list === 'string') return { text, added: [], obstacle: list }
  const { container } = list
  const named = listWrittenNames(list)
  const added = variables.filter((name) => canBeVariable(name) && !named.has(name))
  if (added.length === 0) return { text, added }
  const env = follow(container, 'env')
  const entries = [...itemsOf(env).map(({ tree }) => tree.value), ...added.map(entryOf)]
  const intended = new Map<YamlTree, unknown>([
    env
      ? [env.tree, entries]
      : [container.tree, { ...asRecord(container.tree.value), env: entries }],
  ])
  for (const edits of proposeEdits(list, added.map(formatVariable))) {
    const edited = editManifest(list, edits, intended)
    if (edited !== undefined) return { text: edited, added }
  }
  return { text, added: [], obstacle: 'the container’s env cannot be extended in place' }
}

/** Removes the entry that `addVariables` wrote, however it is spaced. An entry in another form stays. */
export function removeVariable(text: string, name: string): string {
  const list = findList(text)
  const env = typeof list === 'object' ? ownList(list.container) : undefined
  if (typeof list !== 'object' || env === undefined) return text
  const items = itemsOf(env)
  for (const [at, item] of items.entries()) {
    if (!isFlow(item) || !isDeepStrictEqual(item.tree.value, entryOf(name))) continue
    const [start, end] = isFlow(env) ? withComma(text, item) : linesOf(text, item)
    if (text.slice(start, end).includes('#')) continue
    const kept = items.toSpliced(at, 1).map(({ tree }) => tree.value)
    const intended = new Map([[env.tree, kept.length > 0 || isFlow(env) ? kept : null]])
    const edited = editManifest(list, [{ start, end, text: '' }], intended)
    if (edited !== undefined) return removeVariable(edited, name)
  }
  return text
}

const entryOf = (name: string): object => ({ name, value: `sealed.${name}` })

/** @returns `undefined` without the comment, and a text if the list cannot be found. */
function findList(text: string): MarkedList | string | undefined {
  const lines = text.split('\n')
  const line = lines.findIndex((one) => one.trim() === END_OF_VARIABLES)
  if (line < 0) return undefined
  const file = unlessRefused(() => parseManifestFile(text))
  if (file === undefined) return 'it is not valid YAML'
  const mark = lines.slice(0, line).reduce((sum, one) => sum + one.length + 1, 0)
  const containers = file.workloads.flatMap(({ object: { document }, path }) =>
    listContainers(file, { document, path }),
  )
  const holding = (at: number): YamlPosition[] =>
    containers.filter((one) => {
      const [start, end] = blockOfEnv(text, one)
      return start <= at && at < end
    })
  const isBelowHeader = (one: YamlPosition): boolean =>
    ownList(one) !== undefined &&
    text.slice(0, blockOfEnv(text, one)[0]).trimEnd().endsWith(SET_AND_RM)
  const [marked] = holding(mark)
  if (marked !== undefined) return { text, file, container: marked, mark }
  const [container] =
    [
      containers.filter(isBelowHeader),
      containers.filter((one) => nameAt(one) === APP),
      containers,
    ].find(({ length }) => length === 1) ?? []
  if (container === undefined)
    return 'its comment "…adds new variables above this line" is in no container’s env'
  return { text, file, container, mark: undefined }
}

/** The container's `env`, unless an alias or a merge key takes that list from elsewhere. */
function ownList(container: YamlPosition): YamlPosition | undefined {
  const [key, env] = [keyOfEnv(container), follow(container, 'env')]
  if (key === undefined || env === undefined) return undefined
  return startOf(container) <= startOf(key) && startOf(key) <= startOf(env) ? env : undefined
}

function keyOfEnv({ tree, offset }: YamlPosition): YamlPosition | undefined {
  const key = tree.entries?.get('env')?.key
  return key && { tree: key, offset }
}

/** The line `env:` and the lines below it, with the comments that are indented at least as far. */
function blockOfEnv(text: string, container: YamlPosition): [start: number, end: number] {
  const [key, env] = [keyOfEnv(container), ownList(container)]
  if (key === undefined || env === undefined) return [0, 0]
  const column = columnAt(text, startOf(key))
  let end = lineEnd(text, Math.max(startOf(key), lastCharacter(text, env)))
  while (end < text.length) {
    const line = text.slice(end, lineEnd(text, end))
    const indent = line.search(/\S/)
    if (indent >= 0 && (line[indent] !== '#' || indent < column)) break
    end += line.length
  }
  return [lineStart(text, startOf(key)), end]
}

/** A name in a comment counts, because the user has switched that variable off. So does a secret from `envFrom`. */
function listWrittenNames({ text, file, container, mark }: MarkedList): Set<string> {
  const [start, end] = blockOfEnv(text, container)
  const comments = text.slice(start, Math.max(end, mark ?? 0)).match(/(?<!\S)#.*/g) ?? []
  const values = file.documents.map(({ value }) => value)
  const resources = unlessRefused(() => readResources(values, undefined))
  const inherited = itemsOf(follow(container, 'envFrom')).flatMap(({ tree }) => {
    const { prefix = '', configMapRef, secretRef } = asRecord(tree.value)
    const source = configMapRef ? resources?.configMaps : resources?.secrets
    const data = source?.get(String(asRecord(configMapRef ?? secretRef).name)) ?? {}
    return Object.entries(data).flatMap(([key, value]) =>
      value === `sealed.${prefix}${key}` ? `${prefix}${key}` : [],
    )
  })
  const written = itemsOf(follow(container, 'env')).map(nameAt)
  return new Set([...written, ...inherited, ...listAllNames(comments.join('\n'))])
}

/** The ways to write the entries, in the list's own style. The first that verifies is taken. */
function proposeEdits({ text, container, mark }: MarkedList, entries: string[]): TextEdit[][] {
  const insert = (at: number, added: string): TextEdit => ({ start: at, end: at, text: added })
  const lines = (at: number, column: number): TextEdit => {
    const added = entries.map((entry) => `${' '.repeat(column)}- ${entry}\n`).join('')
    return insert(at, text[at - 1] === '\n' ? added : `\n${added}`)
  }
  const inline = entries.join(', ')
  const [key, env] = [keyOfEnv(container), ownList(container)]
  if (key === undefined) {
    const [start, last] = [startOf(container), lastCharacter(text, container)]
    if (isFlow(container)) return [[insert(start + 1, ` env: [${inline}],`)]]
    const [column, end] = [columnAt(text, start), lineEnd(text, last)]
    const head = `${' '.repeat(column)}env:\n`
    const below = lines(end, column + 2)
    return [[{ ...below, text: below.text.replace(/^\n?/, `$&${head}`) }]]
  }
  if (env === undefined) return []
  const last = itemsOf(env).at(-1)
  if (last !== undefined && isFlow(env)) {
    const inside = text.slice(0, endOf(env) - 1).trimEnd()
    return [
      [insert(endOf(last), `, ${inline}`)],
      [insert(inside.length, `${inside.endsWith(',') ? '' : ','} ${inline}`)],
    ]
  }
  const emptied = { start: startOf(env), end: endOf(env), text: '' }
  if (last === undefined && (isFlow(env) || isFlow(container)))
    return [[{ ...emptied, text: `${text[emptied.start - 1] === ':' ? ' ' : ''}[${inline}]` }]]
  const end = lineEnd(text, Math.max(startOf(key), lastCharacter(text, env)))
  const places = mark === undefined ? [end] : [mark, end]
  if (last !== undefined) return places.map((at) => [lines(at, columnAt(text, startOf(env)))])
  const column =
    mark === undefined ? columnAt(text, startOf(key)) + 2 : text.indexOf('#', mark) - mark
  return places.map((at) => [emptied, lines(at, column)])
}

const isFlow = ({ tree: { node } }: YamlPosition): boolean =>
  isCollection(node) && node.flow === true

const startOf = ({ tree, offset }: YamlPosition): number => offset + (tree.node?.range[0] ?? 0)

const endOf = ({ tree, offset }: YamlPosition): number => offset + (tree.node?.range[1] ?? 0)

/** The range of a block ends after its line end, and may hold the comments below it. */
function lastCharacter(text: string, { tree, offset }: YamlPosition): number {
  let node: unknown = tree.node
  while (isPair(node) || (isCollection(node) && node.flow !== true))
    node = isPair(node) ? (node.value ?? node.key) : node.items.at(-1)
  const end = offset + ((isNode(node) && node.range?.[1]) || 0)
  return text.slice(0, end).trimEnd().length - 1
}

/** An item of a flow list, with the comma before it or else the one after it. */
function withComma(text: string, item: YamlPosition): [start: number, end: number] {
  const before = text.slice(0, startOf(item)).trimEnd()
  if (before.endsWith(',')) return [before.length - 1, endOf(item)]
  return [startOf(item), endOf(item) + (/^, */.exec(text.slice(endOf(item)))?.[0].length ?? 0)]
}

const linesOf = (text: string, place: YamlPosition): [start: number, end: number] => [
  lineStart(text, startOf(place)),
  lineEnd(text, lastCharacter(text, place)),
]

const lineStart = (text: string, at: number): number => text.lastIndexOf('\n', at - 1) + 1

/** After the line's end. */
const lineEnd = (text: string, at: number): number => text.indexOf('\n', at) + 1 || text.length

const columnAt = (text: string, at: number): number => at - lineStart(text, at)
