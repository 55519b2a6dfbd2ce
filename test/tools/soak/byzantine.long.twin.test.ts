/** The guarantee of liveness, on a few plans of `npm run soak -- --family byzantine`. */
import { expect, it } from 'vitest'
import type { ByzantinePlan } from './byzantine/plan.ts'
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

/** The shrunk plan of seed 70151. Each change of its signing key restarts the attacker. */
const RESTART_AT_EVERY_BLOCK: ByzantinePlan = {
  seed: 70151,
  family: 'byzantine',
  n: 7,
  pool: 8,
  slots: 2,
  depth: 1,
  graceSeconds: 10,
  keyRotationSeconds: 0,
  faults: [],
  campaign: {
    attackers: [{ place: 1, role: 'silent member' }],
    steps: [
      {
        by: 'the last',
        when: 'the candidates run out',
        periodSeconds: 33,
        isEarly: false,
        to: [0, 1, 2, 3, 4, 5, 6, 7],
        move: { kind: 'registers', what: 'another signing key' },
        victim: 5,
      },
      {
        by: 'all',
        when: 'a proposal is in transit',
        periodSeconds: 26,
        isEarly: false,
        to: [2, 4, 5, 6],
        move: { kind: 'serves a key', key: 'new for each', number: 'falling', isSlow: true },
        victim: 4,
      },
    ],
    events: [
      { kind: 'lost disk', after: 29, who: 347 },
      { kind: 'replacement', after: 21, who: 132 },
    ],
    restarts: [],
    hasExactLists: false,
    attemptSeconds: 10,
    postSeconds: 8,
  },
}

it('a member may keep a replaced share while it restarts too often to collect confirmations', async () => {
  const report = await live(RESTART_AT_EVERY_BLOCK)

  expect(report.failure && describeFailure(report)).toBeUndefined()
  expect(report.faults.get('registers')).toBeGreaterThan(10)
}, 600_000)
