/**
 * The exports of the package as one fact a line: every property, parameter, argument count and
 * union member has a line of its own. An addition adds lines; a removal or a narrowing removes one.
 * @module
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isParameterDeclaration } from 'typescript/ast'
import {
  type Checker,
  type Symbol as Name,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/sync'
import { startCompiler } from '../../kit/compiler.ts'

type Export = { label: string; symbol: Name }
type Walk = {
  checker: Checker
  /** Types that are described once, and referred to by name elsewhere. */
  named: Map<Type, string>
  lines: string[]
}

const TYPE = SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class
const MAX_DEPTH = 16

/**
 * @param isKnown - Whether the snapshot has this line. Only known types are referred to by name, so
 * exporting one more type changes no existing line.
 */
export function exportLines(root: string, isKnown: (line: string) => boolean): string[] {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const entries = Object.entries<{ default?: string }>(manifest.exports).flatMap(([entry, to]) =>
    to.default === undefined
      ? []
      : { entry, file: join(root, to.default.replace('dist/', '').replace(/js$/, 'ts')) },
  )
  const path = join(root, 'tsconfig.surface.json')
  const config = { extends: './tsconfig.json', include: [], files: entries.map(({ file }) => file) }
  const compiler = startCompiler(root, { path, text: JSON.stringify(config) })
  try {
    const [project] = compiler.createSnapshot({ openProjects: [path] }).getProjects()
    if (project === undefined) throw new Error('no project')
    const { program, checker } = project
    const exports = entries.flatMap(({ entry, file }): Export[] => {
      const source = program.getSourceFile(file)
      const module = source && checker.getSymbolAtLocation(source)
      if (module === undefined) throw new Error(`no module ${file}`)
      return checker.getExportsOfModule(module).map((name) => ({
        label: `${entry} ${name.name}`,
        symbol: name.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(name) : name,
      }))
    })
    return describeExports(checker, exports, isKnown)
  } finally {
    compiler.close()
  }
}

function describeExports(
  checker: Checker,
  exports: readonly Export[],
  isKnown: (line: string) => boolean,
): string[] {
  const walk: Walk = { checker, named: new Map(), lines: [] }
  const types = exports
    .filter(({ symbol }) => symbol.flags & TYPE)
    .sort((a, b) => (a.label < b.label ? -1 : 1))
    .map(({ label, symbol }) => ({ label, type: checker.getDeclaredTypeOfSymbol(symbol) }))
  for (const { label, type } of types)
    if (isKnown(`type ${label}`) && !type.isIntrinsicType() && !walk.named.has(type))
      walk.named.set(type, label)
  for (const { label, type } of types) {
    walk.lines.push(`type ${label}`)
    const visit = walk.named.get(type) === label ? expand : describe
    visit(walk, `type ${label}`, type, [])
  }
  for (const { label, symbol } of exports.filter(({ symbol }) => symbol.flags & SymbolFlags.Value))
    describe(walk, `value ${label}`, checker.getTypeOfSymbol(symbol), [])
  return walk.lines
}

function describe(walk: Walk, path: string, type: Type | undefined, above: readonly Type[]): void {
  if (type === undefined) return
  const name =
    walk.named.get(type.isTypeReference() ? type.getTarget() : type) ?? walk.named.get(type)
  if (name !== undefined) walk.lines.push(`${path}: ${name.split(' ')[1]}`)
  else if (above.includes(type) || above.length > MAX_DEPTH) walk.lines.push(`${path}: …`)
  else expand(walk, path, type, above)
}

function expand(walk: Walk, path: string, type: Type, above: readonly Type[]): void {
  const { checker, lines } = walk
  const visit: Visit = (step, part) => describe(walk, `${path}${step}`, part, [...above, type])
  const library = libraryName(type)
  if (library !== undefined || checker.isTupleType(type)) {
    const isList = checker.isArrayType(type) || checker.isTupleType(type)
    if (!isList) lines.push(`${path}: ${library}`)
    if (type.isTypeReference() && (isList || /Promise|Map|Set|Iterable/.test(library ?? '')))
      for (const part of checker.getTypeArguments(type)) visit(isList ? '[]' : '<>', part)
  } else if (type.isUnionType()) {
    for (const part of unionParts(walk, type)) visit('', part)
  } else if (type.isObjectType() || type.isIntersectionType()) {
    lines.push(...expandObject(checker, type, visit).map((fact) => `${path}${fact}`))
  } else lines.push(`${path}: ${checker.typeToString(type)}`)
}

type Visit = (step: string, part: Type | undefined) => void

/** `ErrorCode | undefined` stays two parts. */
function unionParts({ checker, named }: Walk, union: Type): readonly Type[] {
  const partsOf = (type: Type): readonly Type[] => (type.isUnionType() ? type.getTypes() : [type])
  const parts = partsOf(union)
  const inner = [...named.keys()].filter(
    (type) =>
      type.isUnionType() &&
      partsOf(type).length < parts.length &&
      partsOf(type).every((part) => parts.includes(part)),
  )
  const rest = parts.filter((part) => !inner.flatMap(partsOf).includes(part))
  const widen = (part: Type): Type =>
    (part.isBooleanLiteralType() && checker.getBaseTypeOfLiteralType(part)) || part
  return [...inner, ...rest.map(widen)]
}

/** @returns The argument counts that its signatures accept. */
function expandObject(checker: Checker, type: Type, visit: Visit): string[] {
  for (const property of checker.getPropertiesOfType(type))
    if (!isFromLibrary(property))
      visit(`.${property.name.replace(/@\d+$/, '')}`, checker.getTypeOfSymbol(property))
  for (const { valueType } of checker.getIndexInfosOfType(type)) visit('[key]', valueType)
  return [SignatureKind.Call, SignatureKind.Construct]
    .flatMap((kind) => checker.getSignaturesOfType(type, kind))
    .flatMap((signature) => {
      for (const [index, parameter] of signature.getParameters().entries())
        visit(`(${index})`, checker.getTypeOfSymbol(parameter))
      visit('()', checker.getReturnTypeOfSignature(signature))
      return argumentCounts(signature).map((count) => ` takes ${count}`)
    })
}

function argumentCounts(signature: Signature): number[] {
  const parameters = signature.getParameters()
  const optional = parameters.flatMap(({ declarations }, index) => {
    const node = declarations[0]?.resolve()
    if (node === undefined || !isParameterDeclaration(node)) return []
    return (node.questionToken ?? node.initializer ?? node.dotDotDotToken) ? [index] : []
  })
  return [...optional, parameters.length]
}

function isFromLibrary({ declarations }: Name): boolean {
  return declarations.some(({ path }) => /node_modules|^bundled:/.test(path))
}

/** The name of a dependency's or a built-in type. Utility types over our own types have none. */
function libraryName(type: Type): string | undefined {
  if (type.isUnionType() && type.getTypes().every((part) => part.isBooleanLiteralType()))
    return 'boolean'
  const symbol = type.getSymbol()
  if (symbol && !symbol.name.startsWith('__') && isFromLibrary(symbol)) return symbol.name
  const alias = type.getAliasSymbol()
  const isUtility = alias?.declarations.some(({ path }) => /\/lib\.es|\/zod\//.test(path))
  return alias && isFromLibrary(alias) && !isUtility ? alias.name : undefined
}
