/** What an operator tells of an epoch, phase by phase. */
import { describe, expect, it } from 'vitest'
import type { Attempt, NodeState, View } from '../../../../kms/epoch/rules/state.ts'
import { epochStatus, isBarredNext, PHASES } from '../../../../kms/epoch/rules/status.ts'
import { hashOf } from '../../../sdk/protocol/kit.ts'
import {
  A,
  attemptOf,
  B,
  C,
  candidateOf,
  D,
  type MEMBERS,
  NON_MEMBER,
  OPTIONS,
  recordOf,
  signedBy,
  stateOf,
  viewOf,
  winnerOf,
} from './kit.ts'

const opened = { epoch: 1, prev: winnerOf(0).hash, at: 40_000 }
const statusOf = (
  change: Partial<NodeState> = {},
  view: Partial<View> = {},
  options: Partial<typeof OPTIONS> = {},
  now = 50_000,
) => {
  const state = stateOf([winnerOf(0)], change)
  return epochStatus(state, viewOf(state, view), { ...OPTIONS, ...options }, now)
}
const IDLE = {
  epoch: 0,
  activateAt: 30,
  phase: 'idle',
  nextEpoch: 1,
  finalTime: 21,
  openedAt: undefined,
  stalled: false,
  nextEpochAt: undefined,
  nextActivation: undefined,
  attempts: [],
  dealt: [],
  dealingsNeeded: 0,
  signed: [],
  signaturesNeeded: 0,
  late: [],
  leaving: [],
  newcomers: [],
  waiting: [],
  membersMissing: 0,
  unnamed: [],
}

describe('the status', () => {
  const dealings = [recordOf(A), recordOf(B, 'unchecked'), recordOf(C, 'bad')]
  const candidates = [
    candidateOf('1', { signatures: signedBy(A) }),
    candidateOf('2', { signatures: signedBy(A, B) }),
  ]
  const under = (phase: string, attempt: Partial<Attempt>, signatures: number) => ({
    ...IDLE,
    phase,
    openedAt: 40_000,
    attempts: [{ attemptId: hashOf('x'), dealings: 3, good: 1, signatures }],
    dealt: [A, B],
    dealingsNeeded: 3,
    signaturesNeeded: 3,
    ...attempt,
  })
  const at = (attempt: Partial<Attempt>) => ({
    opened,
    attempts: [attemptOf('x', { dealings, ...attempt })],
  })
  const certified = [...candidates, candidateOf('3', { signatures: signedBy(A, B, C) })]
  const pending = stateOf([winnerOf(0), winnerOf(1)]).log

  it.each<[(typeof PHASES)[number], Partial<NodeState>, Partial<View>, object]>([
    ['idle', {}, {}, IDLE],
    ['opening', { opened }, {}, { ...IDLE, phase: 'opening', openedAt: 40_000 }],
    ['dealing', at({}), {}, under('dealing', {}, 0)],
    ['certifying', at({ candidates }), {}, under('certifying', {}, 2)],
    ['posting', at({ candidates: certified }), {}, under('posting', {}, 3)],
    [
      'settling',
      { opened },
      { pending },
      { ...IDLE, phase: 'settling', openedAt: 40_000, nextActivation: 130 },
    ],
  ])(
    'reports the phase %s, with the signers and the late members',
    (phase, state, view, expected) => {
      const late = phase === 'dealing' ? [C, D] : phase === 'certifying' ? [C, D] : []
      const signed = phase === 'certifying' ? [A, B] : phase === 'posting' ? [A, B, C] : []
      expect(statusOf(state, view)).toEqual({ ...expected, late, signed })
      expect(PHASES).toContain(phase)
    },
  )

  it('between epochs names the eligible dealers that did not deal the newest output', () => {
    const missed = (change: Parameters<typeof winnerOf>[1], before = {}) => {
      const state = stateOf([winnerOf(0, before), winnerOf(1, change)])
      return epochStatus(state, viewOf(state), OPTIONS, 0).late
    }
    const { dealings, members } = winnerOf(1).output
    const without = { dealings: dealings.filter(({ dealer }) => dealer !== D) }
    expect(missed({})).toEqual([])
    expect(missed(without)).toEqual([D])
    const three = { members: members.filter(({ address }) => address !== D) }
    // It left, or had no share to deal yet.
    expect(missed({ ...without, ...three })).toEqual([])
    expect(missed(without, three)).toEqual([])
    const first = stateOf([winnerOf(0, without)])
    expect(epochStatus(first, viewOf(first), OPTIONS, 0).late).toEqual([D])
  })

  it('is settling until no complaint can void the last output', () => {
    const { vetoBy } = winnerOf(0).output
    expect(statusOf({ finalTime: vetoBy })).toMatchObject({ phase: 'settling', epoch: undefined })
    expect(statusOf({ finalTime: vetoBy + 1 })).toMatchObject({ phase: 'idle', epoch: 0 })
  })

  it('names the next epoch and the next activation while they are ahead', () => {
    expect(statusOf({}, {}, { reshareSeconds: 60 }).nextEpochAt).toBe(90)
    const empty = stateOf([])
    const fresh = epochStatus(empty, viewOf(empty), { ...OPTIONS, reshareSeconds: 60 }, 0)
    expect(fresh).toMatchObject({ phase: 'idle', epoch: undefined, nextEpochAt: undefined })
    expect(statusOf({}, {}, {}, 29_999).nextActivation).toBe(30)
    expect(statusOf({}, {}, {}, 30_000).nextActivation).toBeUndefined()
  })

  it('is stalled after five attempts without a post', () => {
    const limit = opened.at + 5 * OPTIONS.attemptMs
    const isStalled = (now: number, change = {}, view = {}) =>
      statusOf({ opened, ...change }, view, {}, now).stalled
    expect([isStalled(limit), isStalled(limit + 1)]).toEqual([false, true])
    expect(isStalled(limit + 1, {}, { pending })).toBe(false)
    expect(isStalled(limit + 1, { opened: { ...opened, epoch: 0 } })).toBe(false)
    expect(statusOf({ ...at({}), opened: { ...opened, epoch: 0 } }).openedAt).toBeUndefined()
  })
})

describe('the members', () => {
  const operators = viewOf(stateOf([])).operators
  const rules = { leastMembers: 4, newcomerSeconds: 100 }
  /** The config block is of the second 1,000; the last member came later than the others. */
  const statusWith = (since: number, view: Partial<View> = {}, named?: typeof MEMBERS) => {
    const winner = winnerOf(0, { admission: rules })
    const tenures = new Map([...winner.tenures, [D, since] as const])
    const state = stateOf([{ ...winner, tenures }])
    return epochStatus(state, viewOf(state, view), { ...OPTIONS, named }, 0)
  }

  it('are newcomers for the newcomer period', () => {
    expect(statusWith(901).newcomers).toEqual([D])
    expect(statusWith(900).newcomers).toEqual([])
  })

  it('are classified as leaving, waiting, missing or not on the allowlist', () => {
    const leave = { operator: A, saidAt: 0, notAfter: 9_000, signature: new Uint8Array(65) }
    expect(statusWith(0, { leaves: [leave] }, [B, C])).toMatchObject({
      leaving: [A],
      membersMissing: 1,
      unnamed: [D],
    })
    const strangers = [NON_MEMBER, `0x${'ff'.repeat(20)}` as const, `0x${'fe'.repeat(20)}` as const]
    const more = strangers.map((address) => ({
      address,
      socket: '',
      signingKey: { curve: 'ecdsa' as const, address },
    }))
    const crowd = operators && { ...operators, operators: [...operators.operators, ...more] }
    const { waiting, membersMissing } = statusWith(0, { operators: crowd })
    expect(waiting).toEqual([`0x${'ff'.repeat(20)}`])
    expect(membersMissing).toBe(0)
    expect(statusWith(0, { operators: undefined }).membersMissing).toBe(0)
  })
})

it('shows a convicted dealer as barred until the conviction expires', () => {
  const view = viewOf(stateOf([winnerOf(0)]))
  const now = view.operators?.block.timestamp ?? 0
  const convicted = (at: number) => {
    const convictions = new Map([[A, { epoch: 0, at }]])
    return { ...view, pending: { ...view.pending, convictions } }
  }
  expect([A, B].map((operator) => isBarredNext(operator, convicted(now)))).toEqual([true, false])
  expect(isBarredNext(A, convicted(now - 86_401))).toBe(false)
})
