/** Which replaced shares a node keeps, at the bound of each rule. */
import { describe, expect, it } from 'vitest'
import {
  hasOverdueShare,
  NO_CONFIRMATIONS,
  retainedWinners,
  servedWinners,
} from '../../../../kms/epoch/rules/erasure.ts'
import type { Confirmations, NodeState } from '../../../../kms/epoch/rules/state.ts'
import type { Winner } from '../../../../sdk/protocol/log.ts'
import { A, OPTIONS, signedBy, stateOf, winnerOf } from './kit.ts'

const DAY = 86_400
const upTo = (last: number) => Array.from({ length: last + 1 }, (_, epoch) => epoch)
const genuine = (last: number) => upTo(last).map((epoch) => winnerOf(epoch))
const forgedAt = (epoch: number, last: number): Winner[] =>
  genuine(last).with(epoch, { ...winnerOf(epoch), certificate: { signatures: signedBy(A) } })

const sharesOf = (winners: readonly Winner[]): NodeState['shares'] =>
  winners.map(({ hash, output }) => ({ output: hash, epoch: output.epoch, status: 'held' }))

function retained(
  winners: readonly Winner[],
  seconds: number,
  confirmations: Partial<Confirmations> = {},
  change: Partial<NodeState> = {},
  operator = A,
): number[] {
  const state = stateOf(winners, { finalTime: seconds, shares: sharesOf(winners), ...change })
  const all = { ...NO_CONFIRMATIONS, ...confirmations }
  return retainedWinners(OPTIONS, state, all, seconds * 1000, { operator }).map(
    ({ output }) => output.epoch,
  )
}

describe('a replaced share', () => {
  it('is kept until every member has confirmed a later one', () => {
    expect(retained(genuine(2), 9_000)).toEqual([0, 1, 2])
    expect(retained(genuine(2), 9_000, { confirmedEpoch: 1 })).toEqual([1, 2])
    expect(retained(genuine(2), 9_000, { confirmedEpoch: 2 })).toEqual([2])
  })

  it('is not served after its grace period', () => {
    const served = servedWinners(OPTIONS, stateOf(genuine(2), { finalTime: 9_000 }), 9_000_000)
    expect(served.map(({ output }) => output.epoch)).toEqual([2])
  })

  it('is not kept in the place of one that this node never held', () => {
    const [first, second] = genuine(2).map(({ hash, output }) => ({
      output: hash,
      epoch: output.epoch,
    }))
    const shares = [
      { ...first, status: 'missing' },
      { ...second, status: 'held' },
    ] as NodeState['shares']
    expect(retained(genuine(2), 9_000, {}, { shares })).toEqual([1, 2])
  })

  it('is not served across a gap, however recent the output after it is', () => {
    const served = servedWinners(OPTIONS, stateOf([winnerOf(0), winnerOf(2)]), 221_000)
    expect(served.map(({ output }) => output.epoch)).toEqual([2])
  })

  it('is still served if only the local clock is past its grace period', () => {
    expect(servedWinners(OPTIONS, stateOf(genuine(1), { finalTime: 131 }), 9_000_000)).toHaveLength(
      2,
    )
  })

  it('at most eight replaced shares are retained', () => {
    expect(retained(genuine(9), 9_000)).toEqual(upTo(9).slice(1))
  })

  const end = 130 + OPTIONS.graceSeconds + DAY
  const renewed = (activateAt: number) => [...genuine(1), winnerOf(2, { activateAt })]
  it('expires only through an output that activates a day after its grace period', () => {
    expect(retained(genuine(1), 9 * DAY)).toEqual([0, 1])
    expect(retained(renewed(end - 1), 9 * DAY)).toEqual([0, 1, 2])
    expect(retained(renewed(end), end - 1)).toEqual([0, 1, 2])
    expect(retained(renewed(end), 9 * DAY)).toEqual([1, 2])
  })

  it('expires at the same time on an operator that is no longer a member', () => {
    const removed = `0x${'ee'.repeat(20)}` as const
    const shares = sharesOf(genuine(0))
    const later = (activateAt: number) => [...genuine(2), winnerOf(3, { activateAt })]
    expect(retained(later(end - 1), 9 * DAY, {}, { shares }, removed)).toEqual([0, 1, 3])
    expect(retained(later(end), 9 * DAY, {}, { shares }, removed)).toEqual([3])
  })

  it('is neither expired nor evicted by outputs of which a member holds no share', () => {
    const winners = [...genuine(19), winnerOf(20, { activateAt: end + DAY })]
    const shares = sharesOf(genuine(1))
    expect(retained(winners, 9 * DAY, {}, { shares })).toEqual([0, 1, 2, 20])
    const healed = [...shares, ...sharesOf(winners.slice(-1))]
    expect(retained(winners, 9 * DAY, {}, { shares: healed })).toEqual([20])
  })

  it('a replaced share is overdue from the end of its retention period until a new output activates', () => {
    const isOverdue = (winners: readonly Winner[], seconds: number, shares = sharesOf(winners)) =>
      hasOverdueShare(OPTIONS, stateOf(winners, { shares }), seconds * 1000)
    expect([end - 1, end].map((at) => isOverdue(genuine(1), at))).toEqual([false, true])
    expect(isOverdue(renewed(end), end + 1)).toBe(false)
    expect(isOverdue(genuine(1), end, [])).toBe(false)
  })
})

describe('a doubtful output', () => {
  /** The active output, and the eight before it. */
  const KEPT = upTo(20).slice(12)

  it('is retained with its predecessor until it is verified, whatever follows', () => {
    const after = (verifiedEpoch: number) =>
      retained(forgedAt(2, 20), 9 * DAY, { verifiedEpoch, confirmedEpoch: 1 })
    expect([-1, 1, 2].map(after)).toEqual([[1, 2, ...KEPT], [1, 2, ...KEPT], KEPT])
  })

  it('is retained with its predecessor on a node that holds neither share', () => {
    expect(retained(forgedAt(2, 20), 9 * DAY, {}, { shares: [] })).toEqual([1, 2, 20])
  })

  it('a doubtful output and its successors neither evict nor expire shares that await a confirmation', () => {
    expect(retained(forgedAt(2, 20), 9_000)).toContain(0)
    expect(retained(forgedAt(2, 20), 9 * DAY)).toEqual([0, 1, 2, ...KEPT])
    const late = {
      ...winnerOf(2, { activateAt: 8 * DAY }),
      certificate: { signatures: signedBy(A) },
    }
    expect(retained([...genuine(1), late], 9 * DAY)).toEqual([0, 1, 2])
  })
})
