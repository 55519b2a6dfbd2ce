/**
 * The families of plans that the soak takes in turn. All but the first inject one or two long
 * faults at a time, so that most outputs have t members without a fault, as I19 requires.
 */
import { ATTACK_NAMES } from '../../kms/epoch/byzantine/attacks.ts'
import { MAINNET_DEPTH } from '../../kms/epoch/mainnet.ts'
import { slowDown } from './byzantine/pace.ts'
import { byzantinePlanOf } from './byzantine/plan.ts'
import { diceOf, type Fault, type FaultKind, LOSS_KINDS, type Plan, planOf } from './plan.ts'

export const FAMILIES = [
  'mixed',
  'proposers',
  'mainnet',
  'disasters',
  'lists',
  'thief',
  'byzantine',
] as const
export type Family = (typeof FAMILIES)[number]

export function familyOf(seed: number): Family {
  return FAMILIES[seed % FAMILIES.length] ?? 'mixed'
}

export function planOfFamily(family: Family, seed: number, slots: number): Plan {
  if (family === 'mixed') return planOf(seed, slots)
  if (family === 'byzantine') {
    const plan = byzantinePlanOf(seed, slots)
    return seed % 3 === 0 ? slowDown(plan) : plan
  }
  const dice = diceOf(seed, family)
  const pick = <T>(items: readonly T[]): T => items[dice.below(items.length)] as T
  const isMainnet = family === 'mainnet'
  const epochSeconds = isMainnet ? 2_200 : 40
  const make = (slot: number, kind: FaultKind, change: Partial<Fault> = {}): Fault => ({
    slot,
    kind,
    mode: 'lies',
    after: dice.below(epochSeconds),
    span: 1 + dice.below(3 * epochSeconds),
    who: dice.below(1000),
    amount: dice.below(1000),
    ...change,
  })

  const withinTolerance = (slot: number): Fault[] => {
    // A leave of this attack is too short for mainnet's finality.
    const attack = pick(ATTACK_NAMES.filter((name) => name !== 'leaves and returns'))
    const accident = pick([...LOSS_KINDS, 'off for a while', 'provider down', 'clock off'] as const)
    const span = epochSeconds + dice.below(6 * epochSeconds)
    const faults = [
      dice.chance(0.5)
        ? make(slot, 'proposes mutants', { span })
        : make(slot, pick([attack, accident])),
    ]
    if (dice.chance(0.3)) faults.push(make(slot, pick(['proposes mutants', accident] as const)))
    if (family === 'lists' || dice.chance(0.3))
      faults.push(make(slot, pick(['join', 'deregistration', 'replacement'] as const)))
    return faults
  }

  /** Pods may stop, but the key must stay secret and recoverable. */
  const beyondTolerance = (slot: number): Fault[] => {
    const kind = pick([
      'outage beyond the tolerance',
      'outage beyond the tolerance',
      'every disk lost',
      'every volume restored',
      'recovery after a forged output',
      'join',
    ] as const)
    if (kind !== 'outage beyond the tolerance')
      return [make(slot, kind, { mode: 'calm', after: 0, span: 1 })]
    // No running member can prove these. A conviction would leave too few dealers for a day.
    const attack = dice.chance(0.5)
      ? 'deals wrong shares to the absent'
      : pick(['proposes mutants', 'withholds bodies', 'says nothing'] as const)
    // Long enough for a grace period to end, and too short for the limit of kept shares.
    const span = 2 * epochSeconds + dice.below(2 * epochSeconds)
    return [
      make(slot, attack, { after: 0, span }),
      make(slot, kind, { after: 0, span: span + 2 * epochSeconds }),
    ]
  }

  /** I20 needs members that reach each other, and no Byzantine member that helps the thief. */
  const thefts = (slot: number): Fault[] => {
    const other = pick([
      'quick restart',
      'quick restart',
      'messages repeated',
      'messages slow and overtaking',
      'reorganisation',
      'provider behind',
      'join',
    ] as const)
    return [make(slot, 'disk copied'), make(slot, other)]
  }

  const isDisaster = family === 'disasters'
  const n = pick([4, 4, 4, 4, 4, 5, 5, 6, 7])
  return {
    seed,
    family,
    n,
    pool: n + 2,
    slots,
    depth: isMainnet ? MAINNET_DEPTH : pick([1, 2, 5]),
    graceSeconds: isMainnet ? 600 : pick([10, 40]),
    // On mainnet that is more than the hour after which a new key triggers a reshare.
    keyRotationSeconds: 2 * epochSeconds + dice.below(epochSeconds),
    ...((isDisaster || dice.chance(0.3)) && { newcomerSeconds: 6 * epochSeconds }),
    ...(family === 'lists' && {
      listLagSeconds: Array.from({ length: n + 2 }, () => dice.below(3 * epochSeconds)),
    }),
    hasProductionRatio: true,
    faults: Array.from({ length: slots - 1 }, (_, i) => i + 1).flatMap(
      isDisaster ? beyondTolerance : family === 'thief' ? thefts : withinTolerance,
    ),
  }
}
