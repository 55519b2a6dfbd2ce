/**
 * The single steps of an attacker, as data. A step is one move, its receivers, and a trigger at
 * which the attacker repeats the move. No step is an attack by itself.
 */
import type { Dice } from '../../world.ts'

/** By kind of move, the values of each parameter. A repeated value is drawn more often. */
const MOVES = {
  'serves a key': {
    key: ['new', 'new', 'new for each', 'new at each request', 'genuine', 'last', 'first', 'none'],
    number: ['rising', 'rising', 'rising', 'constant', 'falling', 'highest'],
    /** It responds just before the request times out. */
    isSlow: [false, false, true],
  },
  'pushes a record': {
    owners: ['itself', 'the receiver', 'all'],
    key: ['new', 'genuine', 'last', 'first'],
    number: ['as signed', 'rising', 'highest'],
  },
  'proposes terms': {
    block: ['newest', 'another for each', 'another for each', 'oldest', 'before a registry change'],
    owners: ['nobody', 'nobody', 'itself', 'itself', 'one member', 'all but the receiver', 'all'],
    key: ['new', 'new for each', 'genuine', 'last', 'last', 'first', 'none'],
    number: ['as signed', 'as signed', 'rising', 'highest'],
    leaves: ['known', 'known', 'known', 'none', 'last', 'also its own', 'only its own', 'replayed'],
    isServed: [true, true, true, false],
  },
  deals: {
    shares: ['valid', 'others for each', 'its own invalid', 'its own invalid', 'one invalid'],
  },
  acknowledges: { attempts: ['all', 'its own'] },
  complains: { where: ['on chain', 'on chain', 'to the receiver'] },
  'proposes a candidate': {
    dealings: ['all', 'all', 'all', 'fewest', 'one unavailable'],
    /** Its posting window, as a multiple of the honest one. */
    window: [0.1, 0.25, 0.3, 0.5, 0.5, 1, 3],
    isDifferentForEach: [false, false, true],
  },
  signs: { attempts: ['all', 'its own'] },
  posts: { attempts: ['all', 'its own'] },
  'says a leave': {
    says: ['leave', 'leave', 'cancellation', 'both in turn'],
    seconds: [8, 45, 604_800, 604_800],
  },
  registers: { what: ['another URL', 'a dead URL', 'another signing key', 'out and in'] },
  'drops messages': { of: ['every kind', 'proposal', 'dealing', 'acks', 'candidate', 'signature'] },
  'impairs its URL': { how: ['hangs', 'isSlow', 'withholds'] },
} as const

type Kind = keyof typeof MOVES
type Choice<Values> = Values extends readonly (infer Value)[] ? Value : never
export type MoveOf<K extends Kind> = { kind: K } & {
  [Name in keyof (typeof MOVES)[K]]: Choice<(typeof MOVES)[K][Name]>
}
export type Move = { [K in Kind]: MoveOf<K> }[Kind]

const TRIGGERS = [
  'once',
  'periodically',
  'an epoch opens',
  'an attempt opens',
  'the receiver has proposed',
  'its attempt times out',
  'the newest attempt times out',
  'an attempt makes progress',
  'the candidates run out',
  'an entry is posted',
  'the veto window closes',
  'the receiver restarts',
  'a proposal is in transit',
  'a candidate is in transit',
] as const
export type Trigger = (typeof TRIGGERS)[number]

/** How often each kind is drawn, and the triggers at which a receiver can make use of the move. */
const DRAWS: Record<Kind, readonly [weight: number, ...timely: Trigger[]]> = {
  'serves a key': [4, 'an attempt opens', 'the receiver has proposed', 'a proposal is in transit'],
  'pushes a record': [1, 'periodically'],
  'proposes terms': [6, 'its attempt times out'],
  deals: [3, 'an attempt opens'],
  acknowledges: [1, 'an attempt makes progress'],
  complains: [2, 'an entry is posted', 'the veto window closes'],
  'proposes a candidate': [3, 'the candidates run out'],
  signs: [1, 'an attempt makes progress'],
  posts: [1, 'the candidates run out'],
  'says a leave': [3, 'once', 'an epoch opens', 'a proposal is in transit'],
  registers: [2, 'once', 'an epoch opens'],
  'drops messages': [1, 'once'],
  'impairs its URL': [1, 'once'],
}

export type Step = {
  /** Which of the attackers makes the move. */
  by: 'the first' | 'the last' | 'all' | 'each in turn'
  when: Trigger
  periodSeconds: number
  /** Whether the move comes before the nodes act on their timers, or after. */
  isEarly: boolean
  /** The places of the nodes that get `move`. The other nodes get `otherwise`, if there is one. */
  to: readonly number[]
  move: Move
  otherwise?: Move | undefined
  /** The member that a move singles out, modulo the size of the committee. */
  victim: number
}

export const pickWith =
  (dice: Dice) =>
  <const T>(items: readonly T[]): T =>
    items[dice.below(items.length)] as T

/** A thief of signing keys has no process, no URL and no account in the registry. */
export const isOpenToThief = (kind: Kind): boolean =>
  !['serves a key', 'registers', 'drops messages', 'impairs its URL'].includes(kind)

/** Moves in one phase of an epoch build on each other, so most steps of a plan share a phase. */
const PHASES: readonly (readonly Kind[])[] = [
  ['serves a key', 'pushes a record', 'registers', 'impairs its URL'],
  ['serves a key', 'proposes terms'],
  ['says a leave', 'registers', 'proposes terms'],
  ['deals', 'acknowledges', 'complains'],
  ['proposes a candidate', 'signs', 'posts'],
]

/** @param pool - The number of nodes. */
export function drawSteps(dice: Dice, pool: number, isThief: boolean): Step[] {
  const phase = pickWith(dice)(PHASES)
  return Array.from({ length: 2 + dice.below(5) }, () => {
    const kinds = dice.chance(0.6) ? phase : (Object.keys(MOVES) as Kind[])
    return drawStep(dice, pool, isThief ? kinds.filter(isOpenToThief) : kinds)
  })
}

function drawStep(dice: Dice, pool: number, kinds: readonly Kind[]): Step {
  const pick = pickWith(dice)
  const kind = pick(kinds.flatMap((one) => Array<Kind>(DRAWS[one][0]).fill(one)))
  const [, ...timely] = DRAWS[kind]
  const drawMove = (): Move => {
    const parameters = Object.entries<readonly unknown[]>(MOVES[kind])
    return {
      kind,
      ...Object.fromEntries(parameters.map(([name, all]) => [name, pick(all)])),
    } as Move
  }
  const part = pick([1, 1, 0.5, 0.3])
  return {
    by: pick(['the first', 'the last', 'all', 'all', 'each in turn', 'each in turn']),
    when: pick(dice.chance(0.7) ? timely : TRIGGERS),
    periodSeconds: 4 + dice.below(40),
    isEarly: dice.chance(0.7),
    to: [...Array(pool).keys()].filter(() => dice.chance(part)),
    move: drawMove(),
    ...(part < 1 && dice.chance(0.5) && { otherwise: drawMove() }),
    victim: dice.below(pool),
  }
}
