/** What a node still needs, at the bound of each rule, and what it erases with the rest. */
import { describe, expect, it } from 'vitest'
import { dropOldWinners, prune } from '../../../../kms/epoch/rules/retention.ts'
import type { NodeState } from '../../../../kms/epoch/rules/state.ts'
import { MAX_LEAVE_SECONDS } from '../../../../sdk/protocol/leave.ts'
import { MAX_CONFIG_AGE_SECONDS } from '../../../../sdk/protocol/log.ts'
import { hashOf } from '../../../sdk/protocol/kit.ts'
import { A, attemptOf, candidateOf, OPTIONS, recordOf, stateOf, TERMS, winnerOf } from './kit.ts'

const WINNERS = [0, 1, 2].map((epoch) => winnerOf(epoch))
const epochsOf = ({ winners }: NodeState['log']) => winners.map(({ output }) => output.epoch)
const hasHash = (name: string) => ({ hash: hashOf(name) })

describe('a superseded output', () => {
  /** The second replaced the first for the whole grace time in that second. */
  const over = 130 + OPTIONS.graceSeconds
  it.each<[string, now: number, finalTime: number, kept: number[]]>([
    ['is kept for the grace time', over - 1, 9_000, [0, 1, 2]],
    ['and no longer', over, 9_000, [1, 2]],
    ['also when only the clock says so', 9_000, over - 1, [0, 1, 2]],
    ['all go but the last one', 9_000, 9_000, [2]],
  ])('%s', (_name, now, finalTime, kept) => {
    const state = stateOf(WINNERS, { finalTime })
    const pruned = prune(OPTIONS, state, now * 1000)
    expect(epochsOf(pruned.state.log)).toEqual(kept)
    expect(pruned.dropped).toBe(kept.length < 3)
    const gone = WINNERS.slice(0, 3 - kept.length).flatMap(({ blob, output }) => [
      blob,
      ...output.dealings.map(({ hash }) => hash),
    ])
    expect(pruned.writes).toEqual(gone.map((hash) => ({ type: 'deleteBlob', hash })))
    // While the log is read, a complaint further on can still void the last one.
    expect(epochsOf(dropOldWinners(OPTIONS, state, now * 1000))).toEqual(
      kept.length === 1 ? [1, 2] : kept,
    )
  })

  it('is kept while its successor can be voided', () => {
    const vetoed = winnerOf(1, { vetoBy: 500 })
    const state = stateOf([WINNERS[0] ?? vetoed, vetoed], { finalTime: 500 })
    expect(epochsOf(prune(OPTIONS, state, 9_000_000).state.log)).toEqual([0, 1])
  })

  it.each([0, 1])('is never dropped from a log of %i winners', (count) => {
    const state = stateOf(WINNERS.slice(0, count), { finalTime: 9_000 })
    expect(dropOldWinners(OPTIONS, state, 9_000_000)).toEqual(state.log)
  })
})

describe('the node state', () => {
  const terms = { ...TERMS, epoch: 3, prev: hashOf('output 2') }
  const share = (name: string, epoch: number, status: 'held' | 'missing' = 'held') => {
    return { output: hashOf(name), epoch, status }
  }
  const complaint = (name: string, epoch: number) => {
    const blob = hashOf(`complaint ${name}`)
    return { epoch, dealing: hashOf(name), dealer: A, recipient: A, blob }
  }
  const abandoned = (name: string, epoch: number, postBy: number) => {
    const { hash, blob, proposer, dealings } = candidateOf(name, { dealings: [] })
    return { epoch, hash, blob, proposer, dealings, postBy }
  }
  const leave = (saidAt: number) => {
    return { operator: A, saidAt, notAfter: 9_000_000, signature: new Uint8Array(65) }
  }
  const blob = (name: string) => ({ type: 'deleteBlob', ...hasHash(name) })
  const secret = (kind: string, epoch: number, id: string) => {
    return { type: 'eraseSecret', name: { kind, epoch, id } }
  }
  const finalTime = MAX_LEAVE_SECONDS + MAX_CONFIG_AGE_SECONDS + 500
  const kept: Partial<NodeState> = {
    attempts: [
      attemptOf('now', { terms, candidates: [candidateOf('live', { postBy: finalTime })] }),
    ],
    abandoned: [abandoned('signed', 3, finalTime)],
    complaints: [complaint('now', 3), complaint('last', 2)],
    shares: [share('coming', 3), share('output 2', 2)],
    leaves: [leave(500)],
  }
  const last = winnerOf(2, { vetoBy: finalTime })
  const KEPT = stateOf([last], { finalTime, ...kept })
  const pruned = (change: Partial<NodeState>) => prune(OPTIONS, { ...KEPT, ...change }, 0)

  it('is retained while it can still matter', () => {
    expect(pruned({})).toEqual({ state: KEPT, writes: [], dropped: false })
  })

  const closed = attemptOf('closed', {
    terms: { ...TERMS, epoch: 2 },
    dealings: [recordOf(A)],
    candidates: [candidateOf('closed')],
  })
  it.each<[string, Partial<NodeState>, unknown[]]>([
    [
      'attempts at a decided epoch, with their seed',
      { attempts: [closed, closed, ...KEPT.attempts] },
      [
        secret('dealer-seed', 2, ''),
        blob('closed proposal'),
        { type: 'deleteBlob', hash: recordOf(A).hash },
        blob('closed body'),
      ],
    ],
    [
      'candidates signed in a decided epoch',
      { abandoned: [abandoned('old', 2, finalTime), ...KEPT.abandoned] },
      [blob('old body')],
    ],
    [
      'candidates that did not win in time',
      { abandoned: [abandoned('old', 3, finalTime - 1), ...KEPT.abandoned] },
      [blob('old body')],
    ],
    [
      'complaints about older epochs',
      { complaints: [complaint('old', 1), ...KEPT.complaints] },
      [blob('complaint old')],
    ],
    [
      'shares of what lost',
      { shares: [share('old', 2), share('none', 2, 'missing'), ...KEPT.shares] },
      [secret('share', 2, hashOf('old'))],
    ],
    ['expired leaves', { leaves: [leave(499), ...KEPT.leaves] }, []],
  ])('%s are dropped', (_name, change, writes) => {
    expect(pruned(change)).toEqual({ state: KEPT, writes, dropped: true })
  })

  it('drops complaints about the last output once it is settled', () => {
    const settled = { ...KEPT.log, winners: [winnerOf(2, { vetoBy: finalTime - 1 })] }
    expect(pruned({ log: settled }).state.complaints).toEqual([complaint('now', 3)])
    expect(pruned({ log: { ...KEPT.log, winners: [] } }).state.complaints).toEqual([
      complaint('now', 3),
    ])
  })

  it('drops an expired candidate of an open attempt, and its share', () => {
    const candidates = [candidateOf('late', { postBy: finalTime - 1 })]
    const attempts = [attemptOf('now', { terms, candidates })]
    const { state, writes } = pruned({ attempts, shares: [share('late', 3)] })
    expect(state.attempts[0]).toMatchObject({ candidates: [], failed: true })
    expect(state.shares).toEqual([])
    expect(writes).toEqual([secret('share', 3, hashOf('late')), blob('late body')])
  })
})
