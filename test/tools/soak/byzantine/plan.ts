/**
 * The plans of the family `byzantine`. Up to n − t members repeat a few random steps from the first
 * output until the run ends, also after their removal. Each slot has one event, and lasts until a
 * reshare has dealt with that event.
 */
import type { Role } from '../../../kms/epoch/byzantine/steps/attack.ts'
import { drawSteps, pickWith, type Step } from '../../../kms/epoch/byzantine/steps/step.ts'
import { diceOf, type Plan } from '../plan.ts'
import type { Pace } from './pace.ts'

export type SlotEvent = {
  kind: 'refresh' | 'outage' | 'lost disk' | 'leave' | 'join' | 'replacement'
  /** Seconds from the slot's start. */
  after: number
  /** An honest member, modulo their number. */
  who: number
}

export type Campaign = {
  attackers: readonly { place: number; role: Role }[]
  steps: readonly Step[]
  events: readonly SlotEvent[]
  /** In every epoch, these honest members restart so many seconds after the last output is active. */
  restarts: readonly { who: number; after: number }[]
  hasExactLists: boolean
  attemptSeconds: number
  postSeconds: number
  /** Absent: nodes compute in no time, messages arrive at once, and finality follows each block. */
  pace?: Pace
}

export type ByzantinePlan = Plan & { campaign: Campaign }

export const isByzantinePlan = (plan: Plan): plan is ByzantinePlan => 'campaign' in plan

/** Many short runs try more combinations of steps than a few long ones. */
const MAX_SLOTS = 4

export function byzantinePlanOf(seed: number, slots = MAX_SLOTS): ByzantinePlan {
  const dice = diceOf(seed, 'byzantine')
  const pick = pickWith(dice)
  const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make)
  const n = pick([4, 4, 4, 5, 5, 5, 7, 7])
  const first = dice.below(n)
  const places = n === 7 && dice.chance(0.6) ? [first, (first + 1 + dice.below(6)) % n] : [first]
  const areThieves = dice.chance(0.2)
  const roleOf = (place: number): Role =>
    areThieves || (place !== first && dice.chance(0.15))
      ? 'thief'
      : pick(['silent member', 'silent member', 'active member'])
  const pool = n + places.length
  const steps = drawSteps(dice, pool, areThieves)
  const event = (...kinds: SlotEvent['kind'][]): SlotEvent => ({
    kind: pick(kinds),
    after: dice.below(30),
    who: dice.below(1000),
  })
  const events = [
    event('refresh', 'refresh', 'leave', 'lost disk'),
    event('leave', 'lost disk', 'lost disk', 'outage'),
    // A stolen key needs some epochs to go out of use.
    ...times(areThieves ? 3 : 0, () => event('refresh')),
    event('replacement'),
    event('refresh', 'lost disk'),
  ].slice(0, slots < MAX_SLOTS ? slots : undefined)
  return {
    seed,
    family: 'byzantine',
    n,
    pool,
    slots: events.length,
    depth: pick([1, 2, 2, 5]),
    graceSeconds: 10,
    keyRotationSeconds: areThieves ? 40 : pick([0, 40, 150]),
    faults: [],
    campaign: {
      attackers: places.map((place) => ({ place, role: roleOf(place) })),
      steps,
      events,
      restarts: times(pick([0, 0, 1, 2]), () => ({ who: dice.below(1000), after: dice.below(40) })),
      hasExactLists: dice.chance(0.4),
      attemptSeconds: pick([10, 10, 20]),
      postSeconds: pick([8, 8, 8, 40]),
    },
  }
}

/** The plan with one thing less, in every way. */
export function simplerPlans(plan: ByzantinePlan): ByzantinePlan[] {
  const { attackers, steps, events, restarts, hasExactLists } = plan.campaign
  const changes: Partial<Campaign>[] = [
    ...steps.map((_, i) => ({ steps: steps.toSpliced(i, 1) })),
    ...events.map((_, i) => ({ events: events.toSpliced(i, 1) })),
    ...restarts.map((_, i) => ({ restarts: restarts.toSpliced(i, 1) })),
    ...attackers.map((_, i) => ({ attackers: attackers.toSpliced(i, 1) })),
    ...steps.flatMap(({ otherwise, ...step }, i) =>
      otherwise ? { steps: steps.with(i, step) } : [],
    ),
    ...(hasExactLists ? [{ hasExactLists: false }] : []),
  ]
  return [
    ...changes.map((change) => ({ ...plan, campaign: { ...plan.campaign, ...change } })),
    ...(plan.keyRotationSeconds > 0 ? [{ ...plan, keyRotationSeconds: 0 }] : []),
  ]
}
