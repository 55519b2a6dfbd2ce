/**
 * The limit of G12 on slow machines. A node verifies all candidates at once, so an attacker's
 * candidates can take so much of its core that the honest ones expire.
 */
import { expect, it } from 'vitest'
import { MAX_WORK_SECONDS_WITH_CANDIDATES, slowDown } from '../../tools/soak/byzantine/pace.ts'
import { byzantinePlanOf, type Campaign } from '../../tools/soak/byzantine/plan.ts'
import { liveUnderAttack, worldOf } from '../../tools/soak/byzantine/run.ts'
import type { Step } from './byzantine/steps/step.ts'

const SLOW_SECONDS = 50
const STALL = 'stalled: the entry takes more than 2880 s'

const CANDIDATE = { kind: 'proposes a candidate', dealings: 'all' } as const
const KEY = {
  kind: 'serves a key',
  key: 'new at each request',
  number: 'constant',
  isSlow: false,
} as const
const STEP = { by: 'all', periodSeconds: 4, isEarly: true, to: [0, 1, 2, 3, 4], victim: 0 } as const

type Flood = { steps: readonly Step[]; keyRotationSeconds: number }

/** The shrunk plan of the soak's seed 60084. */
const WITH_DISPUTE: Flood = {
  keyRotationSeconds: 150,
  steps: [
    { ...STEP, when: 'a proposal is in transit', isEarly: false, move: KEY },
    {
      ...STEP,
      when: 'the candidates run out',
      to: [2, 3],
      move: { ...CANDIDATE, window: 0.5, isDifferentForEach: false },
    },
    {
      ...STEP,
      when: 'the receiver has proposed',
      to: [0, 2],
      move: { ...KEY, number: 'falling', isSlow: true },
      otherwise: { ...KEY, key: 'new' },
    },
  ],
}

const WITHOUT_DISPUTE: Flood = {
  keyRotationSeconds: 0,
  steps: [
    {
      ...STEP,
      when: 'periodically',
      move: { ...CANDIDATE, window: 0.1, isDifferentForEach: true },
    },
  ],
}

async function runFlood({ steps, keyRotationSeconds }: Flood, workSeconds: number) {
  const base = byzantinePlanOf(60_084, 1)
  const campaign: Campaign = {
    ...base.campaign,
    attackers: [{ place: 1, role: 'silent member' }],
    steps,
    events: [{ kind: 'refresh', after: 0, who: 0 }],
    restarts: [],
    hasExactLists: true,
  }
  const pace = { workSeconds, delayMs: 0, finalityStep: 1 }
  const plan = slowDown({ ...base, n: 4, pool: 5, depth: 1, keyRotationSeconds, campaign }, pace)

  const world = worldOf(plan)
  const { failure, faults } = await liveUnderAttack(plan, false, world)
  const rounds = world.nodes.flatMap(({ node }) => node?.cache?.round ?? [])
  const isContested = rounds.some((round) => round.disputes.size > 0 || round.hasLeaveConflict)
  return { failure: failure?.message, isContested, faults }
}

it.each([
  ['with a disputed key', WITH_DISPUTE],
  ['without a dispute', WITHOUT_DISPUTE],
])(
  'the slowest set that G12 covers reshares in a flood of candidates %s',
  async (_, flood) => {
    const { failure, faults } = await runFlood(flood, MAX_WORK_SECONDS_WITH_CANDIDATES)
    expect(failure).toBeUndefined()
    expect(faults.get(CANDIDATE.kind)).toBeGreaterThan(0)
  },
  600_000,
)

it('known limit: a flood of candidates stalls a slower set', async () => {
  expect(await runFlood(WITH_DISPUTE, SLOW_SECONDS)).toMatchObject({
    failure: STALL,
    isContested: true,
  })
}, 900_000)

it('known limit: that stall needs no dispute, and so no early turn', async () => {
  expect(await runFlood(WITHOUT_DISPUTE, SLOW_SECONDS)).toMatchObject({
    failure: STALL,
    isContested: false,
  })
}, 600_000)
