/**
 * The faults of one simulated run, as data. The same seed gives the same plan. A plan stays valid
 * when faults are removed, which is how a failure is shrunk.
 *
 * A run is a sequence of slots. Faults begin and end within a slot, and then every member must
 * reach the newest output, which takes one epoch or more. A slot's mode combines only faults that
 * the protocol promises to tolerate together:
 *
 * - `calm`: membership changes and lost disks, even all of them.
 * - `chaos`: crashes, partitions, full disks and bad clocks at any number of members, and a chain
 *   that reorganises or stalls.
 * - `lies`: up to n - t members are Byzantine, unreachable or without their shares, on a moderately
 *   lossy network.
 *
 * `chaos` never follows `lies`, because an invalid share must be detected within the veto window.
 */

import { fromUintBE } from '../../../sdk/bytes.ts'
import { ATTACK_NAMES, type AttackName } from '../../kms/epoch/byzantine/attacks.ts'
import { seededRng } from '../../kms/epoch/sim-ports.ts'

export const CHAOS_KINDS = [
  'messages lost',
  'messages slow and overtaking',
  'messages repeated',
  'partition',
  'one-way link loss',
  'reorganisation',
  'transactions stuck',
  'finality stalled',
  'crash at a point',
  'crash of all at one point',
  'off for a while',
  'rolling restart',
  'hung peer',
  'provider behind',
  'provider down',
  'transactions refused',
  'disk full',
  'clock off',
  'clock stopped',
] as const
export const LOSS_KINDS = [
  'disk lost',
  'disk damaged',
  'only keys kept',
  'old disk copy',
  'away for slots',
] as const
export const MEMBER_KINDS = [
  'join',
  'join of two',
  'announced leave',
  'deregistration',
  'replacement',
  'new socket',
] as const
/** What the registrar does, each alone in a calm slot. */
export const REGISTRAR_KINDS = [
  'removal by command',
  'removal by command while a replacement is down',
  'removals over the limit',
  'forged output',
] as const
/** Faulty responses to checkpoint requests. They accompany losses and membership changes. */
export const CHECKPOINT_KINDS = [
  'checkpoints withheld',
  'checkpoints stale',
  'checkpoints forged',
] as const

export type CheckpointKind = (typeof CHECKPOINT_KINDS)[number]
export type ChaosKind = (typeof CHAOS_KINDS)[number]
export type LossKind = (typeof LOSS_KINDS)[number]
export type MemberKind = (typeof MEMBER_KINDS)[number]
export type RegistrarKind = (typeof REGISTRAR_KINDS)[number]
export type FaultKind =
  | RegistrarKind
  | ChaosKind
  | LossKind
  | MemberKind
  | AttackName
  | CheckpointKind
  | 'every disk lost'
  | 'every volume restored'
  | 'recovery after a forged output'
  | 'outage beyond the tolerance'
  | 'proposes mutants'
  | 'disk copied'
  | 'quick restart'

export type Fault = {
  slot: number
  kind: FaultKind
  /** Virtual seconds from the slot's start to the fault's, and how long it lasts. */
  after: number
  span: number
  /** The node and the fault's size, each taken modulo its range. */
  who: number
  amount: number
  /** The slot's mode, which determines what other faults may occur. */
  mode: 'calm' | 'chaos' | 'lies'
}

export type Plan = {
  seed: number
  /** See `families.ts`. Absent: `mixed`. */
  family?: 'proposers' | 'mainnet' | 'disasters' | 'lists' | 'thief' | 'byzantine'
  /** Members at genesis, and operators in all. */
  n: number
  pool: number
  slots: number
  /** Blocks that are not final. */
  depth: number
  graceSeconds: number
  keyRotationSeconds: number
  /** The period of the newcomer and removal limits; absent: neither applies. */
  newcomerSeconds?: number
  /** The peer timeout is a thirtieth of the veto window, as in production. Absent: a third. */
  hasProductionRatio?: boolean
  /** By node, how late it adopts a new exact member list. Absent: no node has a list. */
  listLagSeconds?: readonly number[]
  faults: readonly Fault[]
}

/** Most sets are small: they show the bugs that depend on n, and the cost grows with n squared. */
const SIZES: readonly number[] = [1, 2, 2, ...Array(12).fill(3), ...Array(10).fill(4), 5, 5, 6, 7]
const LARGE = { n: 10, chance: 0.01 }

type Dice = { below(limit: number): number; chance(p: number): boolean }

/** About three epochs. */
const NEWCOMER_SECONDS = 120

export function diceOf(seed: number, name = 'plan'): Dice {
  const rng = seededRng(seed, name)
  const below = (limit: number) => Number(fromUintBE(rng(6)) % BigInt(limit))
  return { below, chance: (p) => below(1_000_000) < p * 1_000_000 }
}

/** @param slots - Roughly the number of epochs; chaos adds some. */
export function planOf(seed: number, slots: number): Plan {
  const dice = diceOf(seed)
  const pick = <T>(items: readonly T[]): T => items[dice.below(items.length)] as T
  const n = dice.chance(LARGE.chance) ? LARGE.n : pick(SIZES)
  const faults: Fault[] = []
  let mode = 'calm' as Fault['mode']
  for (let slot = 0; slot < slots; slot++) {
    const wish = pick(['calm', 'chaos', 'chaos', 'lies', 'lies'] as const)
    mode = wish === 'chaos' && mode === 'lies' ? 'calm' : wish
    const make = (kind: FaultKind): Fault => ({
      slot,
      kind,
      mode,
      after: dice.chance(0.6) ? dice.below(8) : dice.below(30),
      span: 1 + dice.below(dice.chance(0.85) ? 12 : 80),
      who: dice.below(1000),
      amount: dice.below(1000),
    })
    if (mode === 'chaos')
      for (let i = dice.below(4); i >= 0; i--) faults.push(make(pick(CHAOS_KINDS)))
    if (mode === 'lies')
      for (let i = dice.below(3); i >= 0; i--)
        faults.push(make(dice.chance(0.7) ? pick(ATTACK_NAMES) : pick(CHAOS_KINDS)))
    if (dice.chance(0.15)) faults.push(make(pick(LOSS_KINDS)))
    if (dice.chance(0.15)) faults.push(make(pick(MEMBER_KINDS)))
    if (slot % 7 !== 3 && slot > 3 && faults.at(-1)?.slot !== slot)
      faults.push({ slot, kind: 'every disk lost', mode, after: 0, span: 1, who: 0, amount: 0 })
  }
  const registrar = diceOf(seed, 'registrar')
  const isLimited = n >= 4 && registrar.chance(0.5)
  return {
    seed,
    n,
    pool: n + 3,
    slots,
    depth: pick([1, 2, 2, 5]),
    graceSeconds: pick([10, 40]),
    keyRotationSeconds: pick([0, 0, 200]),
    ...(isLimited && { newcomerSeconds: NEWCOMER_SECONDS }),
    hasProductionRatio: diceOf(seed, 'timeout').chance(0.5),
    faults: faults
      .map((fault) => (n >= 4 ? orRegistrarFault(fault, registrar) : fault))
      .flatMap(withCheckpointFault),
  }
}

/** The loss of every disk has a slot to itself, which the registrar takes two times in three. */
function orRegistrarFault(fault: Fault, dice: Dice): Fault {
  const kind = REGISTRAR_KINDS[dice.below(REGISTRAR_KINDS.length - 1)]
  if (fault.kind !== 'every disk lost' || kind === undefined || dice.chance(1 / 3)) return fault
  const [span, who] = [10 + dice.below(70), dice.below(1000)]
  // Every other breach of the limit comes with a forged output.
  const isForged = kind === 'removals over the limit' && who % 2 === 0
  return { ...fault, kind: isForged ? 'forged output' : kind, span, who }
}

export function isRegistrarFault(fault: Fault): fault is Fault & { kind: RegistrarKind } {
  return REGISTRAR_KINDS.some((kind) => kind === fault.kind)
}

/** Half of the nodes that have to catch up get no honest checkpoint. */
function withCheckpointFault(fault: Fault): Fault[] {
  const kind = CHECKPOINT_KINDS[(fault.who + fault.amount) % (2 * CHECKPOINT_KINDS.length)]
  if (kind === undefined || !(isLoss(fault) || isMemberChange(fault))) return [fault]
  return [fault, { ...fault, kind, span: fault.span + 6 }]
}

export function isLoss(fault: Fault): fault is Fault & { kind: LossKind } {
  return LOSS_KINDS.some((kind) => kind === fault.kind)
}

export function isMemberChange(fault: Fault): fault is Fault & { kind: MemberKind } {
  return MEMBER_KINDS.some((kind) => kind === fault.kind)
}
