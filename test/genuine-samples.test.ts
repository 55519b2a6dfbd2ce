import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PARTS, sharedVectors } from './kit/shared-vectors.ts'

const rows = readFileSync(new URL('genuine-samples.tsv', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .slice(1)
  .map((line) => line.split('\t'))

test('every genuine sample has an origin, a revision and a licence', () => {
  const incomplete = rows.filter(
    (row) => row.length !== 7 || (row[2] !== 'derived' && row.slice(0, 6).includes('-')),
  )
  expect(incomplete).toEqual([])
})

for (const part of PARTS) {
  const folder = sharedVectors(part)
  test.skipIf(folder === undefined)(`the samples in ${part} have the listed hashes`, () => {
    const listed = rows.filter(([file]) => file?.startsWith(`${part}/`))
    const changed = listed.filter(
      ([file = '', sha256]) =>
        hash('sha256', readFileSync(join(`${folder}`, '..', file))) !== sha256,
    )
    expect(listed).not.toEqual([])
    expect(changed).toEqual([])
  })
}
