/** The terminal's plan has every edit. plan-complete.long.test.ts tries more pairs. */
import { expect, test } from 'vitest'
import { describeDifferences } from '../../../toolkit/release/plan/other-settings.ts'
import { listDifferences } from '../../../toolkit/release/plan/pod-settings.ts'
import { testProperty } from '../../kit/property.ts'
import { EDITS, expectInPlan, folderOf, planOf, twoEdits } from './plan-edits.ts'

testProperty([twoEdits], { numRuns: 3 })('the plan has both of two edits', expectInPlan)

test('the plan has an edit of every field at once', () =>
  expectInPlan([...new Map(EDITS.map((one) => [one.field, one])).values()]))

test('a new order of the containers changes no mount', async () => {
  expect(await planOf({}, { isReversed: true })).not.toMatch(/mounted|folder|becomes/)
})

test('the plan keeps a pin whose further hash changes', async () => {
  const plan = await planOf(
    { otherHash: '11'.repeat(48) },
    { otherHash: '22'.repeat(48), port: 22 },
  )
  expect(plan).toMatch(/~ pin .*22222222/)
})

test('the plan says when it lacks the current release’s initdata', async () => {
  expect(await planOf({}, { isReversed: true }, false)).toMatch(/\? pod .*release diff/)
})

test.each([
  ['policy.rego', '"cwd":', '"future": 1, $&', 'signer: future (none) -> 1'],
  ['policy.rego', '"destination": "/tmp"', '"future": 1, $&', 'signer: /tmp future (none) -> 1'],
  ['policy.rego', '"LEVEL=level-0"', '"LEVEL=horse", $&', 'signer: variable changes'],
  ['eigenx.toml', '[container_guard]', '$&\nfuture = 1', 'guard future (none) -> 1'],
  ['eigenx.toml', '[chain]', '[future]\n$&', 'eigenx.toml: future changes'],
  [
    'eigenx.toml',
    '[chain]',
    '$&\nrpc_urls = ["http://127.0.0.1/horse"]',
    'eigenx.toml: chain.rpc_urls changes',
  ],
  ['cdh.toml', '', 'future = "horse"\n', 'file cdh.toml changes'],
])('an unknown or private value in %s at %s gets a line', async (file, old, next, line) => {
  const { initdata } = await folderOf()
  const data = { ...initdata.data, [file]: (initdata.data[file] ?? '').replace(old, next) }
  expect(describeDifferences(listDifferences(initdata, { ...initdata, data }, []))).toEqual([line])
})
