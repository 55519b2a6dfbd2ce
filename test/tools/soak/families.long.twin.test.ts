import { expect, it } from 'vitest'
import { type Family, planOfFamily } from './families.ts'
import { live } from './life.ts'
import type { FaultKind } from './plan.ts'
import { describeFailure } from './summary.ts'

it.each<[Family, FaultKind, seed: number, slots: number]>([
  ['mainnet', 'proposes mutants', 108, 2],
  ['disasters', 'outage beyond the tolerance', 11, 3],
  ['disasters', 'recovery after a forged output', 3, 4],
])(
  'a plan of the family %s holds every invariant under: %s',
  async (family, kind, seed, slots) => {
    const report = await live(planOfFamily(family, seed, slots))
    expect(report.failure === undefined ? '' : describeFailure(report)).toBe('')
    expect([...report.faults.keys()]).toContain(kind)
    expect(report.served).toBeGreaterThan(0)
  },
  300_000,
)
