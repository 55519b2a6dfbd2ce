/** Every history of three steps. `npm run histories` goes deeper. */
import { expect, test } from 'vitest'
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
