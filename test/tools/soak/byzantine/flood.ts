/** A plan in which a thief of one signing key keeps giving a slow set new terms to propose. */
import type { Move, Step, Trigger } from '../../../kms/epoch/byzantine/steps/step.ts'
import { ETHEREUM_FINALITY_STEP, slowDown } from './pace.ts'
import { type ByzantinePlan, byzantinePlanOf } from './plan.ts'

function toAll(when: Trigger, move: Move): Step {
  return { by: 'all', when, move, to: [0, 1, 2, 3, 4], isEarly: true, periodSeconds: 0, victim: 0 }
}

const LEAVE = { kind: 'says a leave', says: 'leave', seconds: 604_800 } as const

const STEPS = [
  toAll('an epoch opens', LEAVE),
  // Terms that ignore the leave make the epoch contested.
  toAll('its attempt times out', {
    kind: 'proposes terms',
    block: 'another for each',
    owners: 'nobody',
    key: 'genuine',
    number: 'as signed',
    leaves: 'none',
    isServed: false,
  }),
  toAll('a proposal is in transit', { ...LEAVE, says: 'both in turn' }),
]

export function floodPlan(): ByzantinePlan {
  const base = byzantinePlanOf(1)
  const campaign = {
    ...base.campaign,
    attackers: [{ place: 0, role: 'thief' }],
    steps: STEPS,
    events: [{ kind: 'refresh', after: 0, who: 0 }],
    restarts: [],
    hasExactLists: false,
  } as const
  const plan = { ...base, n: 5, pool: 6, depth: 2, keyRotationSeconds: 0, campaign }
  return slowDown(plan, { workSeconds: 55, delayMs: 0, finalityStep: ETHEREUM_FINALITY_STEP })
}
