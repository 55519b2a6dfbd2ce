import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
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
  const needy = matching(/\/(kit\/browser|system-programs|swtpm|promtool|qemu)\.ts'|runsCluster/)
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
})

test('a misspelled tier is an error, not an empty run', () => {
  expect(() => selectedTiers('unit,devnett')).toThrow('no tier "devnett"')
})
