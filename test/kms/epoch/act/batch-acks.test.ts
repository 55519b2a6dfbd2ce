import { expect, it } from 'vitest'
import { createAckBatcher } from '../../../../kms/epoch/act/batch-acks.ts'
import type { DealingRecord } from '../../../../kms/epoch/rules/state.ts'
import { A, attemptOf, B, C, D, OPTIONS, recordOf } from '../rules/kit.ts'

const good = [A, B, C].map((dealer) => recordOf(dealer))

function countAt(now: number, ...more: DealingRecord[]): number {
  const attempt = attemptOf('first', { openedAt: 0, dealings: [...good, ...more] })
  const acks = { type: 'sendAcks' as const, attemptId: attempt.attemptId, dealings: good }
  return createAckBatcher(OPTIONS)([acks], [attempt], now).length
}

it('incomplete acknowledgements wait for a late dealer for a short time', () => {
  expect([countAt(OPTIONS.patienceMs / 2 - 1), countAt(OPTIONS.patienceMs / 2)]).toEqual([0, 1])
})

it('incomplete acknowledgements wait for one timeout while a dealing is being verified', () => {
  const times = [OPTIONS.attemptMs - 1, OPTIONS.attemptMs]
  expect(times.map((now) => countAt(now, recordOf(D, 'unchecked')))).toEqual([0, 1])
  expect(countAt(OPTIONS.patienceMs, recordOf(D, 'bad'))).toBe(1)
})
