/** Additions pass; `npm run generate` records them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { exportLines } from '../tools/surface/exports.ts'
import { ROOT, readSnapshot, removedFrom } from '../tools/surface/snapshot.ts'

test('no released export, property, parameter or union member is removed', () => {
  const snapshot = readSnapshot('exports')
  expect(
    removedFrom(
      snapshot,
      exportLines(ROOT, (line) => snapshot.has(line)),
    ),
  ).toEqual([])
}, 180_000)

const BEFORE = `type Options = { mode?: 'a' | 'b' }
export declare function open(options: Options): Promise<{ size: number }>`

test.each([
  ['a new export', 'type', 'export type', []],
  ['a new option', '{ mode', '{ fast?: boolean; mode', []],
  ['a new optional parameter', ')', ', more?: string)', []],
  ['a new required parameter', ')', ', more: string)', ['value . open takes 1']],
  ['an option made required', '?', '', ['value . open(0).mode: undefined']],
  ['a narrowed union', " | 'b'", '', ['value . open(0).mode: "b"']],
  ['a changed result', 'number', 'bigint', ['value . open()<>.size: number']],
])('the snapshot classifies %s', (_what, from, to, removed) => {
  const root = mkdtempSync(join(tmpdir(), 'eigenx-surface-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const write = (name: string, text: string): void => writeFileSync(join(root, name), text)
  write('package.json', JSON.stringify({ exports: { '.': { default: './dist/index.js' } } }))
  write('tsconfig.json', JSON.stringify({ compilerOptions: { strict: true, lib: ['es5'] } }))
  write('index.ts', BEFORE)
  const snapshot = new Set(exportLines(root, () => true))
  write('index.ts', BEFORE.replace(from, to))
  expect(
    removedFrom(
      snapshot,
      exportLines(root, (line) => snapshot.has(line)),
    ),
  ).toEqual(removed)
})
