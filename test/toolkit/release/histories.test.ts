/** Every history of three steps. `npm run histories` goes deeper. */
import { expect, test } from 'vitest'
import { decideRelease } from '../../../toolkit/release/plan/decide.ts'
import { createRules } from '../../tools/histories/rules.ts'
import { search } from '../../tools/histories/search.ts'
import { OWNERS } from '../../tools/histories/steps.ts'

const rules = createRules('0.8')

test.each(OWNERS)(
  'no history of an app with a %s has a fault',
  (owner) => {
    const { faults, steps } = search(rules, owner, 3)
    expect(faults).toEqual({})
    expect(steps).toBeGreaterThan(1000)
  },
  120_000,
)

test('the search finds what strict = "0.7" only warns of', () => {
  expect(search(createRules('0.7'), 'safe', 3).faults.public?.history).toHaveLength(3)
}, 120_000)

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
