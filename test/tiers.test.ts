import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { selectVariants } from './kit/variants.ts'
import {
  LONG_TESTS,
  listTestFiles,
  MAIN_SIMULATIONS,
  selectedTiers,
  selectTestFiles,
  tierOf,
} from './tiers.ts'

const long = listTestFiles().filter((path) => tierOf(path) !== 'unit')
const matching = (pattern: RegExp) =>
  long.filter((path) => pattern.test(readFileSync(new URL(path, import.meta.url), 'utf8')))

test('every entry of a tier names a long test', () => {
  const entries = [...Object.values(LONG_TESTS).flat(), ...MAIN_SIMULATIONS]
  expect(entries.filter((start) => !long.some((path) => path.startsWith(start)))).toEqual([])
})

test('a long test that needs a system program is in a tier that installs it', () => {
  const needy = matching(
    /\/(kit\/browser|laptop|system-programs|swtpm|promtool|qemu)\.ts'|runsCluster/,
  )
  expect(needy.filter((path) => !['system', 'extended'].includes(tierOf(path)))).toEqual([])
})

test('.ci/run runs every test that SECURITY.md or a page of the threat model links', () => {
  const folder = new URL('../docs/security/', import.meta.url)
  const linked = ['../../SECURITY.md', ...readdirSync(folder)].flatMap(
    (page) =>
      readFileSync(new URL(page, folder), 'utf8').match(/(?<=[(/]test\/)[\w./-]{1,200}(?=\))/g) ??
      [],
  )
  const run = selectTestFiles(['unit', 'simulation', 'devnet', 'system'])
  expect(linked).toContain('kms/epoch/reshare-crash.long.twin.test.ts')
  expect(linked.filter((path) => !run.includes(path))).toEqual([])
  expect(selectTestFiles(['extended']).filter((path) => linked.includes(path))).toEqual([])
})

test('the extended tier runs the variants that a file’s own tier leaves out', () => {
  const isMain = (one: number) => one === 2
  expect(selectVariants([1, 2, 3], isMain, ['devnet'])).toEqual([2])
  expect(selectVariants([1, 2, 3], isMain, ['extended'])).toEqual([1, 3])
  expect(selectVariants([1, 2, 3], isMain, ['devnet', 'extended'])).toEqual([1, 2, 3])
  expect(() => selectVariants([1, 3], isMain)).toThrow('no case')
  for (const tier of ['devnet', 'extended'] as const)
    expect(selectTestFiles([tier])).toContain('upgrade/rolling.long.test.ts')
})

test('a misspelled tier is an error, not an empty run', () => {
  expect(() => selectedTiers('unit,devnett')).toThrow('no tier "devnett"')
})
