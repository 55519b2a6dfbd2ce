import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { LONG_TESTS, listTestFiles, selectedTiers, selectTestFiles, tierOf } from './tiers.ts'

const long = listTestFiles().filter((path) => tierOf(path) !== 'unit')
const matching = (pattern: RegExp) =>
  long.filter((path) => pattern.test(readFileSync(new URL(path, import.meta.url), 'utf8')))

test('every entry of a tier names a long test', () => {
  const entries = Object.values(LONG_TESTS).flat()
  expect(entries.filter((start) => !long.some((path) => path.startsWith(start)))).toEqual([])
})

test('a long test that needs a system program is in a tier that installs it', () => {
  const needy = matching(/\/(kit\/browser|system-programs|swtpm|promtool|qemu)\.ts'|runsCluster/)
  expect(needy.filter((path) => !['system', 'extended'].includes(tierOf(path)))).toEqual([])
})

const isProtocolSimulation = (path: string) => /^(kms\/epoch|tools\/soak)\/.*\.long\./.test(path)
const sampleOf = (seed: string) =>
  selectTestFiles(['simulation'], seed).filter(isProtocolSimulation)

test('the simulation tier runs four long protocol simulations, which the seed chooses', () => {
  expect(sampleOf('1')).toHaveLength(4)
  expect(sampleOf('1')).toEqual(sampleOf('1'))
  expect(sampleOf('2')).not.toEqual(sampleOf('1'))
})

test('the extended tier runs every long protocol simulation, and npm test runs none', () => {
  const all = long.filter(isProtocolSimulation)
  expect(selectTestFiles(['extended']).filter(isProtocolSimulation)).toEqual(all)
  expect(selectTestFiles(['unit']).filter(isProtocolSimulation)).toEqual([])
})

test('a misspelled tier is an error, not an empty run', () => {
  expect(() => selectedTiers('unit,devnett')).toThrow('no tier "devnett"')
})

test('npm run test:long selects every file that npm test leaves out', () => {
  const filters = manifest.scripts['test:long'].split(' ').filter((word) => word.startsWith('.'))
  expect(long.filter((path) => !filters.some((filter) => path.includes(filter)))).toEqual([])
})
