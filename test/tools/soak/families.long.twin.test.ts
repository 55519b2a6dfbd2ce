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

it('copied disks become useless to the thief', async () => {
  const report = await live(planOfFamily('thief', 1, 6))
  expect(report.failure === undefined ? '' : describeFailure(report)).toBe('')
  expect(report.uselessCopies).toBeGreaterThan(1)
}, 300_000)

it('a plan without faults checks every output for service', async () => {
  const { failure, served, epochs } = await live({ ...planOfFamily('mainnet', 108, 1), faults: [] })
  expect([failure, served]).toEqual([undefined, epochs])
}, 60_000)

it('a set keeps its key after every volume is restored from an old snapshot', async () => {
  const kind = 'every volume restored'
  const fault = { slot: 1, kind, mode: 'calm', after: 0, span: 1, who: 0, amount: 0 } as const
  const { failure, faults } = await live({ ...planOfFamily('disasters', 3, 2), faults: [fault] })
  expect([failure, [...faults.keys()]]).toEqual([undefined, [kind]])
}, 300_000)

it('a replacement waits until the members have adopted the new list', async () => {
  const kind = 'replacement'
  const fault = { slot: 1, kind, mode: 'calm', after: 0, span: 1, who: 0, amount: 0 } as const
  const { failure, faults, virtualSeconds } = await live({
    ...planOfFamily('lists', 3, 2),
    ...{ n: 4, pool: 5, listLagSeconds: [0, 30, 300, 320, 340], faults: [fault] },
  })
  expect([failure, [...faults.keys()]]).toEqual([undefined, [kind]])
  expect(virtualSeconds).toBeGreaterThan(300)
}, 300_000)
