/** The SDK reference: the exports of every entry point, with their declarations and doc comments. @module */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  isClassDeclaration,
  isFunctionDeclaration,
  isVariableDeclaration,
  type Node,
} from 'typescript/ast'
import { type Symbol as Name, SymbolFlags } from 'typescript/sync'
import { startCompiler } from '../../kit/compiler.ts'

type Entry = { name: string; file: string }
type Export = {
  name: string
  isValue: boolean
  isDeprecated: boolean
  comment: string
  code: string
}

/** Longer constants, such as ABIs, are shown by name alone. */
const MAX_CONSTANT_LENGTH = 400

/** The types of these entry points mirror evidence and policy formats, and are shown by name alone. */
const WITHOUT_TYPES: readonly string[] = ['eigenx-tee/verify', 'eigenx-tee/policy']

const DEPRECATED =
  '[Deprecated exports](../how-to/upgrade.md#deprecated-names) are not listed here.'

/** @returns Markdown: a section for each entry point. */
export function describeSdk(root: string): string[] {
  const entries = readEntries(root)
  const exports = readExports(root, entries)
  const shown = new Set<string>()
  return entries.flatMap(({ name, file }, index) => {
    const all = exports[index] ?? []
    const deprecated = all.filter(({ isDeprecated }) => isDeprecated)
    const current = all.filter(({ isDeprecated }) => !isDeprecated)
    const types = WITHOUT_TYPES.includes(name) ? current.filter(({ isValue }) => !isValue) : []
    const rest = current.filter((one) => !types.includes(one))
    const repeated = rest.filter(({ code }) => shown.has(code))
    const own = rest.filter(({ code }) => !shown.has(code))
    for (const { code } of own) shown.add(code)
    return [
      `## ${name}`,
      prose(summaryOf(readFileSync(file, 'utf8'))),
      ...listNames('Described above', repeated),
      ...listNames('Types, documented in the package’s declarations', types),
      ...(deprecated.length === 0 ? [] : [DEPRECATED]),
      ...own.flatMap((one) => [`### ${one.name}`, ...describeExport(one)]),
    ]
  })
}

function listNames(label: string, list: readonly Export[]): string[] {
  const names = list.map(({ name }) => `\`${name}\``)
  return names.length === 0 ? [] : [`${label}: ${names.join(', ')}.`]
}

/** Those of the package `eigenx-tee-sdk` first. */
function readEntries(root: string): Entry[] {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const entries = Object.entries<{ default?: string }>(manifest.exports).flatMap(([path, to]) => {
    const source = /^\.\/dist\/(.+)\.js$/.exec(to.default ?? '')?.[1]
    if (source === undefined) return []
    const owner = source.startsWith('sdk/') ? 'eigenx-tee-sdk' : 'eigenx-tee'
    return { name: `${owner}${path.slice(1)}`, file: join(root, `${source}.ts`) }
  })
  const isSdk = ({ name }: Entry): number => Number(name.startsWith('eigenx-tee-sdk'))
  return entries.toSorted((a, b) => isSdk(b) - isSdk(a))
}

/** Declarations are quoted, not checked, so the compiler reads no library. */
function readExports(root: string, entries: readonly Entry[]): Export[][] {
  const path = join(root, 'tsconfig.reference.json')
  const config = JSON.stringify({
    compilerOptions: { noLib: true, types: [], module: 'nodenext' },
    files: entries.map(({ file }) => file),
  })
  const isLibrary = (file: string): boolean => file.includes('/node_modules')
  const compiler = startCompiler(root, { path, text: config }, isLibrary)
  try {
    const [project] = compiler.createSnapshot({ openProjects: [path] }).getProjects()
    if (project === undefined) throw new Error('no project')
    const { program, checker } = project
    const resolve = (name: Name): Name =>
      name.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(name) : name
    return entries.map(({ file }) => {
      const source = program.getSourceFile(file)
      const module = source && checker.getSymbolAtLocation(source)
      if (module === undefined) throw new Error(`no module ${file}`)
      return checker
        .getExportsOfModule(module)
        .map((name) => ({
          ...readExport(name.name, resolve(name)),
          isDeprecated: isDeprecatedExport(name),
        }))
        .toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1))
    })
  } finally {
    compiler.close()
  }
}

/** What every app uses comes first, then the other values, then the types. */
function rankOf({ name, isValue }: Export): number {
  const first = ['createClient', 'Client']
  return first.includes(name) ? first.indexOf(name) : first.length + Number(!isValue)
}

/** Whether the entry point takes this name from a folder `deprecated`. */
function isDeprecatedExport({ declarations }: Name): boolean {
  return declarations.some((one) =>
    one.resolve()?.getSourceFile().fileName.includes('/deprecated/'),
  )
}

function readExport(name: string, symbol: Name): Omit<Export, 'isDeprecated'> {
  const all = symbol.declarations.flatMap((declaration) => declaration.resolve() ?? [])
  // The implementation of an overloaded function is not part of its type.
  const nodes = all.length > 1 && all.every(isFunctionDeclaration) ? all.slice(0, -1) : all
  const [first] = nodes
  if (first === undefined) throw new Error(`${name} has no declaration`)
  const code = nodes
    .map((node) => declarationOf(node).replace(/^export (async )?/, ''))
    .map((text) => text.replace(symbol.name, name))
    .join('\n')
  const statement = isVariableDeclaration(first) ? first.parent.parent : first
  const leading = statement.getFullText().slice(0, statement.getStart() - statement.pos)
  const last = leading.match(/\/\*\*[\s\S]*?\*\//g)?.at(-1) ?? ''
  const comment = last.includes('@module') ? '' : uncomment(last)
  const isValue = (symbol.flags & SymbolFlags.Value) !== 0

  return { name, isValue, comment, code }
}

function declarationOf(node: Node): string {
  if (isClassDeclaration(node)) {
    const header = node.getText().split('\n')[0]
    const members = node.members
      .filter((member) => !/^(#|private )/.test(member.getText()))
      .filter((member, index, list) => !implementsOverloads(member, list[index - 1]))
      .map((member) => withoutBody(member, member.getFullText()).replace('declare ', ''))
    return `${header}${members.join('')}\n}`
  }
  if (!isVariableDeclaration(node)) return withoutBody(node, node.getText())
  const text = withoutBody(node.initializer ?? node, node.getText()).replace(/=>$/, '=> …')
  if (node.type !== undefined) return `const ${node.name.getText()}: ${node.type.getText()}`
  return `const ${text.length <= MAX_CONSTANT_LENGTH ? text : node.name.getText()}`
}

const bodyOf = (node: Node): Node | undefined => (node as Node & { body?: Node }).body

function withoutBody(node: Node, text: string): string {
  const body = bodyOf(node)
  return body === undefined ? text : text.slice(0, body.pos - node.end).trimEnd()
}

function implementsOverloads(member: Node, previous: Node | undefined): boolean {
  const isSameKind = previous !== undefined && previous.kind === member.kind
  return isSameKind && bodyOf(member) !== undefined && bodyOf(previous) === undefined
}

function uncomment(comment: string): string {
  return comment
    .replace(/^\/\*\*|\*\/$/g, '')
    .replace(/^ *\* ?/gm, '')
    .trim()
}

/** The module's comment from where it names its entry point. */
function summaryOf(source: string): string {
  const comment = uncomment(/\/\*\*[\s\S]*?\*\//.exec(source)?.[0] ?? '').replace(/\s*@module/, '')
  const text = comment.replace(/^[\s\S]*?`eigenx-tee[^`]*`: /, '').replace('@example', 'Example:\n')
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}

function describeExport({ comment, code }: Export): string[] {
  const [text = '', ...tags] = comment.split(
    /(?:^|\s)@(?=(?:param|returns|throws|example|deprecated)\b)/,
  )
  const notes = tags.filter((tag) => !tag.startsWith('example')).map(describeTag)
  const examples = tags.flatMap((tag) => /^example\s+(.*)$/s.exec(tag.trim())?.[1] ?? [])
  return [
    `\`\`\`ts\n${code}\n\`\`\``,
    prose(text),
    notes.join('\n'),
    ...examples.map((example) => `Example:\n\n${example}`),
  ].filter((part) => part !== '')
}

function describeTag(tag: string): string {
  const [, name = '', text = ''] = /^(\w+) ?(.*)$/.exec(tag.replace(/\s+/g, ' ').trim()) ?? []
  if (name === 'param') return `- ${prose(text.replace(/^(\S+)( -)? /, '`$1`: '))}`
  return `- **${name.charAt(0).toUpperCase()}${name.slice(1)}:** ${prose(text)}`
}

/** Outside code, `<` would open an HTML element. */
function prose(text: string): string {
  return text.trim().replace(/(`+)[\s\S]*?\1|</g, (found) => (found === '<' ? '&lt;' : found))
}
