/** What a node makes of each fact, and all that is due, with every rule at its bound. */
import { describe, expect, it } from 'vitest'
import { due, type NodeEvent, type NodeIdentity, step } from '../../../../kms/epoch/rules/epoch.ts'
import type { Attempt, NodeState, View } from '../../../../kms/epoch/rules/state.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import type { Leave } from '../../../../sdk/protocol/types.ts'
import { hashOf, INFOS } from '../../../sdk/protocol/kit.ts'
import {
  A,
  attemptOf,
  B,
  C,
  candidateOf,
  D,
  dealingOf,
  NON_MEMBER,
  OPTIONS,
  recordOf,
  selfOf,
  signedBy,
  stateOf,
  TERMS,
  termsWithout,
  viewOf,
  winnerOf,
} from './kit.ts'

const FRESH = stateOf([])
const FOLLOWED = stateOf([winnerOf(0)])
const ACTIVE = winnerOf(0).output.activateAt
const leaveOf = (operator: Address, saidAt = 0): Leave => ({
  operator,
  saidAt,
  notAfter: 9_000,
  signature: new Uint8Array(65),
})
const complaintOf = (dealing: string, recipient: Address = C) => ({
  epoch: 0,
  dealing: hashOf(dealing),
  dealer: D,
  recipient,
  blob: hashOf(`complaint about ${dealing}`),
})

/** What becomes of the state; a reason where nothing does. */
function stepped(state: NodeState, event: NodeEvent, now = 0, self = selfOf()): NodeState | string {
  const moved = step(self, state, event, now)
  return moved.verdict === 'valid' ? moved.state : moved.reason
}

describe('an epoch opens', () => {
  const opens = (
    { self = selfOf(), ...change }: Partial<View> & { self?: NodeIdentity },
    state = FOLLOWED,
    now = ACTIVE * 1000,
  ) => {
    const view = viewOf(state, change)
    const moved = stepped(state, { type: 'tick', view }, now, self)
    return typeof moved !== 'string' && moved.opened !== undefined
  }
  const chain = viewOf(FOLLOWED).operators
  const left = { operators: chain && { ...chain, operators: INFOS.slice(1) } }
  const named = (...addresses: Address[]) => ({ self: selfOf(A, { named: addresses }) })
  const imported = { ...selfOf(A, { genesis: false }), root: hashOf('imported') }
  const every100 = { self: selfOf(A, { reshareSeconds: 100 }) }
  const least = (leastMembers: number) => ({
    self: selfOf(A, { admission: { leastMembers, newcomerSeconds: 0 } }),
  })

  it.each<[string, () => boolean, boolean]>([
    ['for a first key', () => opens({}, FRESH), true],
    ['not before the first poll', () => opens({ operators: undefined }, FRESH), false],
    ['not where that is off', () => opens({ self: selfOf(A, { genesis: false }) }, FRESH), false],
    ['where an imported key takes its place', () => opens({ self: imported }, FRESH), true],
    ['with as many as a key needs', () => opens(least(4), FRESH), true],
    ['not with fewer', () => opens(least(5), FRESH), false],
    ['with those that this operator names', () => opens(named(A, B, C, D), FRESH), true],
    ['not with others among them', () => opens(named(A, B, C), FRESH), false],
    ['when a member is gone, from the activation on', () => opens(left), true],
    ['not before', () => opens(left, FOLLOWED, ACTIVE * 1000 - 1), false],
    [
      'not while a complaint can void the last output',
      () => opens(left, { ...FOLLOWED, finalTime: winnerOf(0).output.vetoBy }),
      false,
    ],
    [
      'not while an entry is pending',
      () => opens({ ...left, pending: stateOf([winnerOf(0), winnerOf(1)]).log }),
      false,
    ],
    ['not without a reason', () => opens({}), false],
    ['before the interval is over', () => opens(every100, FOLLOWED, ACTIVE * 1000 + 99_999), false],
    ['when it is', () => opens(every100, FOLLOWED, ACTIVE * 1000 + 100_000), true],
  ])('%s', (_name, given, expected) => {
    expect(given()).toBe(expected)
  })

  it('a due epoch opens once, and reopens if its number or predecessor changes', () => {
    const tick = (state: NodeState, now: number) =>
      stepped(state, { type: 'tick', view: viewOf(state) }, now)
    const opened = { epoch: 0, prev: NO_OUTPUT, at: 5 }
    expect(tick(FRESH, 5)).toEqual({ ...FRESH, opened })
    expect(tick({ ...FRESH, opened }, 9)).toBe('nothing to do')
    for (const other of [{ epoch: 3 }, { prev: hashOf('voided') }])
      expect(tick({ ...FRESH, opened: { ...opened, ...other } }, 9)).toEqual({
        ...FRESH,
        opened: { ...opened, at: 9 },
      })
  })
})

it.each<[string, (at: number) => Partial<NodeState>]>([
  ['the epoch', (at) => ({ opened: { epoch: 0, prev: NO_OUTPUT, at } })],
  ['an attempt', (at) => ({ attempts: [attemptOf('x', { openedAt: at })] })],
  ['its first dealings', (at) => ({ attempts: [attemptOf('x', { usableAt: at })] })],
  [
    'a candidate',
    (at) => ({ attempts: [attemptOf('x', { candidates: [candidateOf('c', { arrivedAt: at })] })] }),
  ],
  [
    'its certificate',
    (at) => ({
      attempts: [attemptOf('x', { candidates: [candidateOf('c', { certifiedAt: at })] })],
    }),
  ],
])(
  '%s with a future start time, from a clock that was ahead, is clamped to now',
  (_name, begun) => {
    const state = (at: number) => stateOf([], { ...begun(at), finalTime: 1 })
    const tick = (at: number) =>
      stepped(
        state(at),
        { type: 'tick', view: viewOf(FRESH) },
        5_000,
        selfOf(A, { genesis: false }),
      )
    expect(tick(9_000)).toEqual(state(5_000))
    expect(tick(5_000)).toBe('nothing to do')
  },
)

describe('an event', () => {
  const share = (name: string) => ({ output: hashOf(name), epoch: 0, status: 'held' as const })
  const attempt = attemptOf('x', { dealings: [recordOf(A)] })
  const KNOWN = [complaintOf('0'), complaintOf('1')]
  const STATE: NodeState = {
    ...FRESH,
    through: 7n,
    attempts: [attemptOf('other'), attempt],
    shares: [share('1')],
    leaves: [leaveOf(A, 5), leaveOf(B, 5)],
    complaints: KNOWN,
  }
  const convicted = { ...attempt, dealings: [recordOf(A), recordOf(D, 'convicted', '2')] }

  it.each<[string, NodeEvent, Partial<NodeState> | string]>([
    ['adds a share', { type: 'share', share: share('2') }, { shares: [share('1'), share('2')] }],
    ['not one that is known', { type: 'share', share: share('1') }, 'known share'],
    [
      'records an operator’s newer leave',
      { type: 'leave', leave: leaveOf(A, 6) },
      { leaves: [leaveOf(B, 5), leaveOf(A, 6)] },
    ],
    [
      'records an operator’s first leave',
      { type: 'leave', leave: leaveOf(C, 1) },
      { leaves: [leaveOf(A, 5), leaveOf(B, 5), leaveOf(C, 1)] },
    ],
    ['not an older one', { type: 'leave', leave: leaveOf(B, 5) }, 'a newer leave is known'],
    [
      'adds a complaint and convicts',
      { type: 'complaint', attemptId: attempt.attemptId, complaint: complaintOf('2') },
      {
        complaints: [...KNOWN, complaintOf('2')],
        attempts: [attemptOf('other'), convicted],
      },
    ],
    [
      'adds a complaint about an attempt that has ended',
      { type: 'complaint', attemptId: hashOf('over'), complaint: complaintOf('2') },
      { complaints: [...KNOWN, complaintOf('2')] },
    ],
    [
      'not one that is known there',
      { type: 'complaint', attemptId: hashOf('over'), complaint: complaintOf('1') },
      'known complaint',
    ],
    [
      'says nothing about an unknown attempt',
      {
        type: 'attempt',
        attemptId: hashOf('over'),
        event: { type: 'dealing', dealing: dealingOf(A) },
      },
      'unknown attempt',
    ],
    [
      'of the log counts once',
      { type: 'log', log: FRESH.log, through: 7n, finalTime: 1 },
      'nothing new is final',
    ],
  ])('%s', (_name, event, expected) => {
    const state = typeof expected === 'string' ? expected : { ...STATE, ...expected }
    expect(stepped(STATE, event)).toEqual(state)
  })

  it('a log event stores the blobs of new winners only', () => {
    const { log } = stateOf([winnerOf(0), winnerOf(1)])
    const moved = step(selfOf(), FOLLOWED, { type: 'log', log, through: 1n, finalTime: 21 }, 0)
    expect(moved).toMatchObject({ writes: [{ type: 'putBlob', bytes: winnerOf(1).body }] })
  })

  it('a proposal opens an attempt at the next epoch, one per proposer at a time', () => {
    const next = { ...TERMS, epoch: 1, prev: winnerOf(0).hash, members: TERMS.members.slice(1) }
    const propose = (terms = next, state = FOLLOWED, name = 'x', now = 5) => {
      const proposal = hashOf(`${name} proposal`)
      const event = { type: 'proposal', attemptId: hashOf(name), terms, proposer: A, proposal }
      return stepped(state, event as NodeEvent, now)
    }
    const first = propose() as NodeState
    expect(first).toEqual({
      ...FOLLOWED,
      attempts: [attemptOf('x', { terms: next, openedAt: 5 })],
    })
    expect(propose({ ...next, epoch: 0 })).toBe('another epoch')
    expect(propose({ ...next, prev: NO_OUTPUT })).toBe('another epoch')
    expect(propose(next, first, 'x', 90_000)).toBe('known attempt')
    expect(propose(next, first, 'y', OPTIONS.attemptMs + 4)).toContain('has an open attempt')
    expect(propose(next, first, 'y', OPTIONS.attemptMs + 5)).toHaveProperty('attempts.length', 2)
  })
})

describe('due effects', () => {
  /** Without what is always due. */
  const does = (state: NodeState, change: Partial<View> = {}, now = 0, self = selfOf()) =>
    due(self, state, viewOf(state, change), now).filter(({ type }) => type !== 'learnKeys')

  it('fetching the peers’ encryption keys is due on a fresh node', () => {
    expect(due(selfOf(), FRESH, viewOf(FRESH), 0)).toEqual([{ type: 'learnKeys' }])
  })

  it('an operator sends only its own leave', () => {
    const state = { ...FRESH, leaves: [leaveOf(B), leaveOf(A)] }
    expect(does(state)).toEqual([{ type: 'sendLeave', leave: leaveOf(A) }])
  })

  describe('a share', () => {
    const adopted = (state: NodeState, change: Partial<View> = {}, operator: Address = A) =>
      does(state, change, 0, selfOf(operator)).flatMap((effect) =>
        effect.type === 'adopt' ? effect.winner.output.epoch : [],
      )
    const [first, second] = [winnerOf(0), winnerOf(1)]
    const pending = stateOf([first, second]).log
    it.each<[string, () => number[], number[]]>([
      [
        'of every output, also of one that is not final',
        () => adopted(FOLLOWED, { pending }),
        [0, 1],
      ],
      ['not before the peers are known', () => adopted(FOLLOWED, { operators: undefined }), []],
      ['not for a non-member', () => adopted(FOLLOWED, {}, NON_MEMBER), []],
      [
        'not for a member without a key',
        () => adopted(stateOf([winnerOf(0, { members: termsWithout(A).members })])),
        [],
      ],
      [
        'not twice',
        () => {
          const shares = [{ output: first.hash, epoch: 0, status: 'missing' as const }]
          return adopted({ ...FOLLOWED, shares }, { pending })
        },
        [1],
      ],
    ])('%s', (_name, given, expected) => {
      expect(given()).toEqual(expected)
    })
  })

  describe('posting a certificate', () => {
    const candidates = [candidateOf('c', { signatures: signedBy(A, B, C), certifiedAt: 0 })]
    const terms = { ...TERMS, epoch: 1, prev: winnerOf(0).hash }
    const state = { ...FOLLOWED, attempts: [attemptOf('x', { terms, candidates })] }
    const posts = (pending = state.log) =>
      does(state, { pending })
        .map(({ type }) => type)
        .includes('post')
    it.each<[string, NodeState['log'], boolean]>([
      ['while nothing decides its epoch', state.log, true],
      ['not once an entry won', stateOf([winnerOf(0), winnerOf(1)]).log, false],
      ['not once one was voided', { ...state.log, nextEpoch: 2 }, false],
      ['not once the output before it was voided', { ...state.log, winners: [] }, false],
    ])('%s', (_name, pending, expected) => {
      expect(posts(pending)).toBe(expected)
    })

    it('is the only effect of the attempt that depends on pending entries', () => {
      const { log: pending } = stateOf([winnerOf(0), winnerOf(1)])
      expect(does(state, { pending }).map(({ type }) => type)).toContain('sendCandidate')
    })
  })

  it('dealing is due unless this dealer was convicted', () => {
    const state = { ...FRESH, attempts: [attemptOf('x')] }
    const convictions = new Map([[A, { epoch: 0, at: 0 }]])
    const types = (given: NodeState) => does(given).map(({ type }) => type)
    expect(types(state)).toContain('deal')
    expect(types({ ...state, log: { ...state.log, convictions } })).not.toContain('deal')
  })

  describe('forwarding a complaint', () => {
    const shows = (recipient: Address, attempts: Attempt[], now = 0) =>
      does({ ...FRESH, complaints: [complaintOf('d', recipient)], attempts }, {}, now).filter(
        ({ type }) => type === 'sendComplaint',
      )
    const naming = (...names: string[]) =>
      candidateOf(names.join(), { dealings: names.map((name) => dealingOf(D, name)), postBy: 9 })
    const attempts = [
      attemptOf('x'),
      attemptOf('y', { candidates: [naming('e'), naming('d', 'e')] }),
    ]
    const { blob } = complaintOf('d')
    const shown = [{ type: 'sendComplaint', blob, epoch: 0 }]
    it.each<[string, () => unknown[], unknown[]]>([
      ['of its own', () => shows(A, []), shown],
      ["of another's that is why it signs nothing", () => shows(C, attempts, 9_000), shown],
      ['not once that candidate has expired', () => shows(C, attempts, 9_001), []],
      ['nor about what no candidate names', () => shows(C, attempts.slice(0, 1)), []],
      [
        'nor where they name another',
        () => shows(C, [attemptOf('y', { candidates: [naming('e')] })]),
        [],
      ],
    ])('%s', (_name, given, expected) => {
      expect(given()).toEqual(expected)
    })
  })

  describe('posting a complaint', () => {
    const used = winnerOf(0, { dealings: [dealingOf(C, 'c'), dealingOf(D, 'd')] })
    const accuses = (recipient: Address, now: number, change: Partial<View> = {}, name = 'd') =>
      does({ ...stateOf([used]), complaints: [complaintOf(name, recipient)] }, change, now).flatMap(
        (effect) => (effect.type === 'postComplaint' ? effect : []),
      )
    const accused = [{ type: 'postComplaint', blob: complaintOf('d').blob, epoch: 0 }]
    const { vetoBy } = used.output
    it.each<[string, () => unknown[], unknown[]]>([
      ['by its recipient at once', () => accuses(A, 0), accused],
      ['not by others before their turn', () => accuses(C, 999), []],
      ['by others in their turn', () => accuses(C, 1_000), accused],
      ['not in the last second', () => accuses(A, 0, { latestTime: vetoBy }), []],
      ['up to the one before', () => accuses(A, 0, { latestTime: vetoBy - 1 }), accused],
      ['not about a dealing that is not used', () => accuses(A, 0, {}, 'x'), []],
      ['not without an output', () => accuses(A, 0, { pending: FRESH.log }), []],
    ])('%s', (_name, given, expected) => {
      expect(given()).toEqual(expected)
    })
  })

  describe('a new attempt', () => {
    const opened = { epoch: 0, prev: NO_OUTPUT, at: 1_000 }
    const proposes = (
      now: number,
      change: Partial<NodeState> = {},
      self = selfOf(),
      view: Partial<View> = {},
    ) =>
      does({ ...FRESH, opened, ...change }, view, now, self).some(
        ({ type }) => type === 'proposeTerms',
      )
    const earlier = (...times: number[]) => ({
      attempts: times.map((openedAt) => attemptOf(`${openedAt}`, { openedAt })),
    })
    const { attemptMs } = OPTIONS
    it.each<[string, (now: number) => boolean, number]>([
      ['from the opening on in the first turn', (now) => proposes(now), 1_000],
      ['a slot later in the second', (now) => proposes(now, {}, selfOf(B)), 2_000],
      ['when the last one had its time', (now) => proposes(now, earlier(1_000)), 1_000 + attemptMs],
      [
        'which is as long as all before it took',
        (now) => proposes(now, earlier(1_000, 101_000)),
        201_000,
      ],
      [
        'but sixteen times the usual at most',
        (now) => proposes(now, earlier(10_000_000)),
        10_000_000 + 16 * attemptMs,
      ],
    ])('%s', (_name, given, from) => {
      expect([given(from - 1), given(from)]).toEqual([false, true])
    })

    it('waits for the others while this member has lost its share', () => {
      const output = winnerOf(0)
      const at = { epoch: 1, prev: output.hash, at: 0 }
      const share = (name: string, status: 'held' | 'missing') => {
        return { output: name === '' ? output.hash : hashOf(name), epoch: 0, status }
      }
      const proposesWith = (shares: NodeState['shares'], operator: Address = A) => {
        const state = { ...FOLLOWED, opened: at, shares }
        const self = selfOf(operator, { reshareSeconds: 1 })
        return does(state, {}, 900_000, self).some(({ type }) => type === 'proposeTerms')
      }
      expect(proposesWith([share('old', 'missing'), share('', 'held')])).toBe(true)
      expect(proposesWith([share('old', 'held'), share('', 'missing')])).toBe(false)
      const silent = stateOf([winnerOf(0, { members: termsWithout(A).members })], { opened: at })
      const keyless = does(silent, {}, 900_000, selfOf(A, { reshareSeconds: 1 }))
      expect(keyless.map(({ type }) => type)).toContain('proposeTerms')
    })

    it.each<[string, () => boolean]>([
      ['before the epoch opened', () => proposes(9_000, { opened: undefined })],
      ['at another epoch', () => proposes(9_000, { opened: { ...opened, epoch: 1 } })],
      ['after another output', () => proposes(9_000, { opened: { ...opened, prev: hashOf('x') } })],
      ['by a non-member', () => proposes(9_000, {}, selfOf(NON_MEMBER))],
      ['when the reason is gone', () => proposes(9_000, {}, selfOf(A, { genesis: false }))],
      ['while an entry is pending', () => proposes(9_000, {}, selfOf(), { pending: FOLLOWED.log })],
    ])('is not due %s', (_name, given) => {
      expect(given()).toBe(false)
    })
  })
})
