/** Every history of two steps. The long test and `npm run histories` go deeper. */
import { expect, test } from 'vitest'
import { decideRelease } from '../../../toolkit/release/plan/decide.ts'
import { createRules } from '../../tools/histories/rules.ts'
import { search } from '../../tools/histories/search.ts'
import { OWNERS } from '../../tools/histories/steps.ts'

test.each(OWNERS)('no history of an app with a %s has a fault', (owner) => {
  const { faults, steps } = search(createRules('0.8'), owner, 2)
  expect(faults).toEqual({})
  expect(steps).toBeGreaterThan(100)
})

test('the search finds rules that never move the base', () => {
  const forgetful = createRules('0.8', (facts, intent) => {
    const { base, ...decision } = decideRelease(facts, intent)
    return facts.releases.current ? decision : { ...decision, ...(base && { base }) }
  })
  expect(Object.keys(search(forgetful, 'key', 2).faults)).toContain('stale')
})

test('the search finds records that do not say which options came from flags', () => {
  const silent = createRules('0.8', (facts, intent) =>
    decideRelease(
      facts,
      intent.kind === 'publish'
        ? { ...intent, folder: { ...intent.folder, overridden: undefined } }
        : intent,
    ),
  )
  expect(search(silent, 'key', 2).faults.stale?.history).toEqual(
    Array(2).fill('A switches an option and pushes, and the job deploys'),
  )
})
