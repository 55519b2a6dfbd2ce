import { expect, it } from 'vitest'
import {
  type EarlyTurn,
  startOfEarlyTurns,
  trackEarlyTurn,
} from '../../../../kms/epoch/rules/early-turn.ts'
import { due } from '../../../../kms/epoch/rules/epoch.ts'
import { A, attemptOf, B, D, OPTIONS, recordOf, selfOf, stateOf, TERMS, viewOf } from './kit.ts'

const { attemptMs, slotMs } = OPTIONS
const LIMIT_MS = 16 * attemptMs
const ATTEMPT = attemptOf('attempt', { proposer: B })

/** When the member proposes, if it has new terms from time 0 and another's attempt is always fresh. */
function timeOfProposal(isVerifyingAt: (now: number) => boolean, member = D): number | undefined {
  let turn: EarlyTurn | undefined
  for (let now = 0; now < 2 * LIMIT_MS; now += slotMs) {
    const dealings = [recordOf(B, isVerifyingAt(now) ? 'unchecked' : 'good', 'dealing')]
    const attempts = [{ ...ATTEMPT, openedAt: now, dealings }]
    turn = trackEarlyTurn(turn, attempts, now)

    const state = stateOf([], { attempts, opened: { epoch: 0, prev: TERMS.prev, at: 0 } })
    const view = viewOf(state, { contest: { earlyFrom: startOfEarlyTurns(turn, OPTIONS) } })
    if (due(selfOf(member), state, view, now).some(({ type }) => type === 'proposeTerms'))
      return now
  }
  return undefined
}

it('an idle member proposes early, after one slot for each member before it', () => {
  expect(timeOfProposal(() => false)).toBe(3 * slotMs)
})

it('the wait for an early turn pauses during verification, and does not start over', () => {
  expect(timeOfProposal((now) => now >= 2 * slotMs && now < 12 * slotMs)).toBe(13 * slotMs)
})

it('the member with the first turn also verifies before it proposes', () => {
  expect(timeOfProposal((now) => now < 10 * slotMs, A)).toBe(10 * slotMs)
})

it('a dealer cannot postpone a member’s turn for ever', () => {
  const latest = LIMIT_MS + 3 * slotMs
  expect(timeOfProposal(() => true)).toBe(latest)
  expect(timeOfProposal((now) => now % (10 * attemptMs) !== 0)).toBe(latest)
  expect(timeOfProposal((now) => now < latest)).toBe(latest)
})

it('a clock that is set back does not postpone an early turn', () => {
  const turn = trackEarlyTurn({ changedAt: 50_000, pausedMs: 9_000, busyAt: 60_000 }, [], 1_000)
  expect(startOfEarlyTurns(turn, OPTIONS)).toBe(1_000)
})
