/**
 * Every row of docs/security/parties.md has a test with that party's powers. The line above such a
 * test is a comment that begins with "Threat model:" and lists the rows' ids.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')

const rowIds = read('../docs/security/parties.md')
  .split('\n\n')
  .filter((block) => block.startsWith('|'))
  .flatMap((table) => table.trim().split('\n').slice(2))
  .map((row) => row.split(' ')[1])

const scenarios = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .flatMap((file) =>
    [...read(file).matchAll(/^ *\/\/ Threat model: (.+)\n(.*)/gm)].map(
      ([, ids = '', nextLine = '']) => ({ file, ids: ids.split(', '), nextLine }),
    ),
  )

it('every party of the threat model has a unique id and a test, and tests cite only known ids', () => {
  const testedIds = new Set(scenarios.flatMap(({ ids }) => ids))
  expect(rowIds).toContain('P1')
  expect([...testedIds].toSorted()).toEqual(rowIds.toSorted())
})

it('every scenario is a test that runs', () => {
  const runs = (line: string) =>
    /^ *(it|test|describe)\b/.test(line) && !/\.(skip|todo)\b/.test(line)
  expect(scenarios.filter(({ nextLine }) => !runs(nextLine))).toEqual([])
})
