import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { formatFigures, formatHeadlines, replaceFigures } from '../bench/page.ts'
import type { Run } from '../bench/table.ts'

const runOf = (...rows: Run['rows']): Run => ({
  version: '9.9.9',
  command: 'npm run bench -- inspect',
  machine: 'a test machine',
  failed: ['podvm'],
  rows,
})
const INSPECT = {
  part: 'inspect',
  name: 'inspect, 100 disclosed releases',
  value: 2.345,
  unit: 's',
  node: '26.1.0',
  budget: { limit: 3, need: 'Nobody waits' },
}

test('the figures name their run, and what it did not measure', () => {
  const text = formatFigures(runOf(INSPECT))
  expect(text).toMatch(/9\.9\.9.*npm run bench -- inspect.*a test machine, with Node 26\.1\.0/)
  expect(text).toMatch(/`inspect` .* 2\.35 s \| 3: Nobody waits \|/)
  expect(text).toMatch(/`boot` .* not measured/)
  expect(text).toContain('failed: podvm')
  expect(formatHeadlines(runOf(INSPECT)).match(/not measured/g)).toHaveLength(2)
})

test('every missed budget is shown once, also that of a row which the page does not choose', () => {
  const other = (name: string, value: number) => ({ ...INSPECT, name, value })
  const text = formatFigures(runOf({ ...INSPECT, value: 4 }, other('slow', 5), other('quick', 1)))
  expect(text.match(/\*\*\d s\*\*/g)).toEqual(['**4 s**', '**5 s**'])
  expect(text).not.toContain('quick')
})

test('a paired ratio misses its budget only if its lower quartile does', () => {
  const ratio = (lower: number) => runOf({ ...INSPECT, value: 4, quartiles: [lower, 5] })
  expect(formatFigures(ratio(3))).toContain('| 4 s (3 to 5) |')
  expect(formatFigures(ratio(3.1))).toContain('| **4 s (3.1 to 5)** |')
})

test('a renamed or an ambiguous row stops the generator', () => {
  expect(() => formatFigures(runOf({ ...INSPECT, name: 'renamed' }))).toThrow('0 rows')
  expect(() => formatFigures(runOf(INSPECT, INSPECT))).toThrow('2 rows')
})

test.each(['README.md', 'docs/reference/performance.md'])(
  'new figures replace the old ones of %s',
  (path) => {
    const page = readFileSync(new URL(`../${path}`, import.meta.url), 'utf8')
    const first = replaceFigures(page, 'FIRST RUN')
    expect(first).toContain('FIRST RUN')
    expect(first).not.toMatch(/Version \d/)
    expect(replaceFigures(first, 'SECOND RUN')).toBe(first.replace('FIRST RUN', 'SECOND RUN'))
  },
)
