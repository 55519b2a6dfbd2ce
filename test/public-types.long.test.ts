/** What an entry's functions take and return has a name that the same entry exports. */

import { fileURLToPath } from 'node:url'
import {
  isFunctionDeclaration,
  isTypeAliasDeclaration,
  isTypeReferenceNode,
  type Node,
} from 'typescript/ast'
import { type Symbol as Name, type Project, SymbolFlags } from 'typescript/sync'
import { afterAll, expect, test } from 'vitest'
import { startCompiler } from './kit/compiler.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const ENTRIES = [
  ...['index', 'browser', 'delegation', 'peers', 'pkcs12', 'storage', 'tls', 'viem', 'solana'].map(
    (name) => `sdk/${name}.ts`,
  ),
  'certs/index.ts',
  'policy/index.ts',
  'toolkit/sim/testing.ts',
]
/** Of the root entry, where whoever calls an adapter gets it from. */
const ELSEWHERE = ['Client']

/** Our own files alone: no library has to be read to follow our names. */
const CONFIG = `${ROOT}tsconfig.entries.json`
const config = {
  compilerOptions: { noLib: true, types: [], module: 'nodenext', allowImportingTsExtensions: true },
  files: ENTRIES,
}
const isLibrary = (path: string) => path.includes('/node_modules')
const compiler = startCompiler(ROOT, { path: CONFIG, text: JSON.stringify(config) }, isLibrary)
afterAll(() => compiler.close())

function typesMissing({ program, checker }: Project, entry: string): string[] {
  const source = program.getSourceFile(entry)
  const module = source && checker.getSymbolAtLocation(source)
  if (module === undefined) throw new Error(`no module ${entry}`)
  const meaning = (name: Name) =>
    name.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(name) : name
  const exported = new Set(checker.getExportsOfModule(module).map(meaning))
  const declarationsOf = (name: Name) => name.declarations.map((declared) => declared.resolve())
  const named = (node: Node): Name[] => {
    const found = isTypeReferenceNode(node) ? checker.getSymbolAtLocation(node.typeName) : undefined
    const names = found === undefined ? [] : [meaning(found)]
    node.forEachChild((child) => void names.push(...named(child)))
    return names
  }
  return [...exported]
    .flatMap(declarationsOf)
    .filter((node) => node !== undefined && isFunctionDeclaration(node))
    .flatMap(({ parameters, type }) => [...parameters.map((parameter) => parameter.type), type])
    .flatMap((type) => (type === undefined ? [] : named(type)))
    .filter((name) => !exported.has(name) && !ELSEWHERE.includes(name.name))
    .filter((name) => declarationsOf(name).some((node) => node && isTypeAliasDeclaration(node)))
    .map(({ name }) => name)
}

test('every type of a public signature is exported beside it', () => {
  const [project] = compiler.createSnapshot({ openProjects: [CONFIG] }).getProjects()
  if (project === undefined) throw new Error('no project')
  expect(ENTRIES.flatMap((entry) => typesMissing(project, `${ROOT}${entry}`))).toEqual([])
})
