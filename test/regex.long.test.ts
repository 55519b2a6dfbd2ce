/**
 * No regular expression literal of the product may take super-linear time, because most of them read
 * outside input. scslre, the analysis behind eslint-plugin-regexp, finds those that a run of one
 * character stalls. `rescansInput` finds the common form that a repeated word stalls. Patterns that
 * are built with `new RegExp` are not checked.
 *
 * Remedies: `/(?<!x)x+$/` for `/x+$/`, `/^[ \t]*a/m` for `/^\s*a/m`, and an upper bound for `.*`.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type AST, parseRegExpLiteral } from '@eslint-community/regexpp'
import { analyse } from 'scslre'
import { expect, test } from 'vitest'
import { parseAst } from 'vitest/node'
import { ROOT } from './kit/child.ts'

const FOLDERS = ['certs', 'helper', 'kms', 'policy', 'sdk', 'toolkit']

/** Reported, but harmless. Each entry is a file and the start of a pattern. */
const REVIEWED = [
  // The loop may also end at the end of the text, so it never fails.
  ['sdk/node/text.ts', '"""(?:'],
  // Only the last occurrence of each of the two names can fail.
  ['toolkit/manager/app.ts', '"(ephemeralPubKey'],
] as const

function literalsIn(file: string): RegExp[] {
  const found: RegExp[] = []
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return
    const { type, regex } = Object(node)
    if (type === 'Literal' && regex) found.push(new RegExp(regex.pattern, regex.flags))
    else for (const child of Object.values(node)) visit(child)
  }
  visit(parseAst(readFileSync(join(ROOT, file), 'utf8'), { lang: 'ts' }))
  return found
}

/** As `/begin.*end/`: the loop can run over its own prefix, and is retried from each occurrence. */
function rescansInput(regex: RegExp): boolean {
  if (regex.sticky) return false
  const matcher = (node: AST.Node) => new RegExp(`^${node.raw}$`, regex.flags.replace(/[gm]/g, ''))
  return parseRegExpLiteral(regex).pattern.alternatives.some(({ elements }) =>
    elements.slice(0, -1).some((loop, at) => {
      if (loop.type !== 'Quantifier' || loop.max !== Number.POSITIVE_INFINITY) return false
      const prefix = elements.slice(0, at).map(sampleOf)
      if (at === 0 || prefix.includes(undefined) || elements.slice(at + 1).every(isOptional))
        return false
      return prefix.join('') !== '' && matcher(loop).test(prefix.join(''))
    }),
  )
}

const isOptional = (node: AST.Element): boolean => node.type === 'Quantifier' && node.min === 0

/** A text that the element matches; `undefined` for an anchor, and where none is found. */
function sampleOf(node: AST.Element): string | undefined {
  switch (node.type) {
    case 'Character':
      return String.fromCodePoint(node.value)
    case 'CharacterClass':
    case 'CharacterSet':
      return [...'a0 '].find((char) => new RegExp(node.raw).test(char))
    case 'Quantifier':
      return node.min === 0 ? '' : sampleOf(node.element)?.repeat(node.min)
    case 'Group':
    case 'CapturingGroup': {
      const parts = node.alternatives[0]?.elements.map(sampleOf) ?? []
      return parts.includes(undefined) ? undefined : parts.join('')
    }
    default:
      return node.type === 'Assertion' && node.kind === 'word' ? '' : undefined
  }
}

const isSuperLinear = (regex: RegExp): boolean =>
  analyse(regex).reports.length > 0 || rescansInput(regex)

test.each([/\n+$/, /\s*\n/, /^\s*a/m, /^(a+)+$/, /begin.*end/, /x|\b(a|b)c[^/]*$/])(
  '%s counts as super-linear',
  (regex) => expect(isSuperLinear(regex)).toBe(true),
)

test.each(FOLDERS)('no regular expression in %s is super-linear', (folder) => {
  const literals = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .flatMap((name) =>
      literalsIn(join(folder, name)).map((regex) => ({ file: join(folder, name), regex })),
    )
  expect(literals.length).toBeGreaterThan(10)
  const unreviewed = literals.filter(
    ({ file, regex }) =>
      !REVIEWED.some(([at, start]) => at === file && regex.source.startsWith(start)),
  )
  expect(unreviewed.filter(({ regex }) => isSuperLinear(regex))).toEqual([])
})
