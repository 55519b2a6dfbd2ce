/** The guarantee of liveness, on a few plans of `npm run soak -- --family byzantine`. */
import { expect, it } from 'vitest'
import { planOfFamily } from './families.ts'
import { live } from './life.ts'
import { describeFailure } from './summary.ts'

async function survive(seed: number, slots = 3) {
  const report = await live(planOfFamily('byzantine', seed, slots))
  expect(report.failure && describeFailure(report)).toBeUndefined()
  expect(report.waits?.has('replacement')).toBe(true)
  return report
}

it.each([
  ['proposes terms', 1],
  ['says a leave', 14],
  ['serves a key', 17],
])(
  'reshares and the replacement finish in time while a member repeats the step "%s"',
  async (step, seed) => {
    expect((await survive(seed)).faults.get(step)).toBeGreaterThan(1)
  },
  600_000,
)

it('a thief of a signing key neither stops the reshares nor keeps a stolen key in use', async () => {
  expect((await survive(46, 4)).uselessCopies).toBeGreaterThan(0)
}, 600_000)
