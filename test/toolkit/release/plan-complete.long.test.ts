import { test } from 'vitest'
import { testProperty } from '../../kit/property.ts'
import { countRuns, selectVariants } from '../../kit/variants.ts'
import { EDITS, expectInPlan, twoEdits } from './plan-edits.ts'

testProperty([twoEdits], { numRuns: countRuns(200) })(
  'the plan has both of two edits',
  expectInPlan,
)

test.each(selectVariants(EDITS, ({ field }) => field === 'image'))(
  'the plan has $field: $title',
  (edit) => expectInPlan([edit]),
)
