import fc from 'fast-check'
import { expect } from 'vitest'
import {
  createInsideTest,
  findMisnested,
  type Links,
  USUAL_LINKS,
} from '../../policy/mount-path.ts'
import { testProperty } from '../kit/property.ts'

const path = fc
  .array(fc.constantFrom('var', 'run', '/var/run', 'a', '.a', '.', ''), { maxLength: 5 })
  .map((steps) => steps.join('/'))
const walked: Links = (steps) => USUAL_LINKS(steps)

testProperty([fc.array(path, { minLength: 2, maxLength: 4 })], { numRuns: 500 })(
  'the short walk through the usual links agrees with the whole walk',
  (paths) => {
    expect(findMisnested(paths, paths)).toEqual(findMisnested(paths, paths, walked))
    expect(paths.map(createInsideTest(paths))).toEqual(paths.map(createInsideTest(paths, walked)))
  },
)
