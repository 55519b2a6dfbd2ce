/** Additions pass; `npm run generate` records them. */
import { expect, test } from 'vitest'
import { interfaceLines } from '../tools/surface/interfaces.ts'
import { readSnapshot, removedFrom } from '../tools/surface/snapshot.ts'

const snapshot = readSnapshot('interfaces')
const current = interfaceLines()

test('no released command, flag, route, setting, metric or error code is removed', () => {
  expect(removedFrom(snapshot, current)).toEqual([])
})

test.each([
  'command eigenx-tee kms serve --config VALUE',
  'route kms /secrets post',
  'setting operator.toml .chain.rpc_urls: array',
  'setting eigenx.toml .app_id: string',
  'metric decisions_total{verdict}',
  'error STORE_CORRUPT 500',
])('the removal of "%s" is reported', (line) => {
  expect(
    removedFrom(
      snapshot,
      current.filter((other) => other !== line),
    ),
  ).toContain(line)
})
