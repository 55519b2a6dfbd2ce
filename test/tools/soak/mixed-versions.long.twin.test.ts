/** Simulated sets in which some operators run an earlier version. */
import { beforeAll, describe, expect, it } from 'vitest'
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Driver } from '../../kms/epoch/world.ts'
import { floodPlan } from './byzantine/flood.ts'
import { loadOldDriver } from './byzantine/old-driver.ts'
import { type ByzantinePlan, byzantinePlanOf } from './byzantine/plan.ts'
import { liveUnderAttack, worldOf } from './byzantine/run.ts'
import { describeFailure } from './summary.ts'

const VERSIONS = ['0.10.0', '0.11.0'] as const
type Version = (typeof VERSIONS)[number]

let drivers: Record<Version, Driver>
beforeAll(async () => {
  drivers = { '0.10.0': await loadOldDriver('e65680c7'), '0.11.0': await loadOldDriver('6726618d') }
}, 120_000)

async function liveMixed(version: Version, plan: ByzantinePlan, isOld: (place: number) => boolean) {
  const world = worldOf(plan)
  for (const [place, sim] of world.nodes.entries()) if (isOld(place)) sim.driver = drivers[version]
  return { world, report: await liveUnderAttack(plan, false, world) }
}

const EVENTS = ['refresh', 'outage', 'lost disk', 'join', 'leave', 'refresh'] as const

describe.each(VERSIONS)('with %s', (version) => {
  it.each([
    { n: 4, places: [0], who: 0, hasExactLists: false },
    { n: 4, places: [1, 2, 3, 4], who: 0, hasExactLists: false },
    { n: 4, places: [0, 2], who: 1, hasExactLists: true },
    { n: 7, places: [1, 3, 5, 7], who: 3, hasExactLists: true },
  ])(
    'a set of $n with that version at $places rotates its keys, and reshares after every event',
    async ({ n, places, who, hasExactLists }) => {
      const events = EVENTS.map((kind, slot) => ({ kind, who, after: 3 * slot }))
      const windows = { attemptSeconds: 20, postSeconds: 8 }
      const campaign = { attackers: [], steps: [], restarts: [], events, hasExactLists, ...windows }
      const plan = { ...byzantinePlanOf(1), n, pool: n + 1, keyRotationSeconds: 60, campaign }
      const { world, report } = await liveMixed(version, plan, (place) => places.includes(place))
      expect(report.failure && describeFailure(report)).toBeUndefined()
      expect(new Set(report.faults.keys())).toEqual(new Set(EVENTS))
      const [first = [], last = []] = [0, -1].map(
        (i) => world.witness.history.at(i)?.output.members,
      )
      expect(last).toHaveLength(n)
      for (const { encryptionKey } of first)
        expect(last.some((member) => equalBytes(member.encryptionKey, encryptionKey))).toBe(false)
    },
    600_000,
  )

  it.each([1, 5, 6, 7, 12, 13])(
    'the attackers of seed %i can stall a mixed set at most',
    async (seed) => {
      const { report } = await liveMixed(
        version,
        byzantinePlanOf(seed),
        (place) => (place + seed) % 2 === 0,
      )
      const isSafe = report.failure?.message.startsWith('stalled:') ?? true
      expect(isSafe ? '' : describeFailure(report)).toBe('')
      expect(report.plan).toSatisfy(({ campaign }: ByzantinePlan) =>
        campaign.steps.some(({ move }) => report.faults.has(move.kind)),
      )
    },
    600_000,
  )
})

it('the family detects that a leave stalls a listed set of 0.10.0', async () => {
  const { report } = await liveMixed('0.10.0', byzantinePlanOf(14), () => true)
  expect(report.failure?.message).toMatch(/^stalled: the entry/)
}, 600_000)

it('the family detects that a thief floods a slow set of 0.11.0', async () => {
  const { report } = await liveMixed('0.11.0', floodPlan(), () => true)
  expect(report.failure?.message).toMatch(/^stalled: the entry/)
}, 600_000)
