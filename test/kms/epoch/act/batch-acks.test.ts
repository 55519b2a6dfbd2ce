import { expect, it } from 'vitest'
import { createAckBatcher } from '../../../../kms/epoch/act/batch-acks.ts'
import { A, attemptOf, B, C, D, OPTIONS, recordOf } from '../rules/kit.ts'

const good = [A, B, C].map((dealer) => recordOf(dealer))

it.each([
  ['a dealer is late', [], OPTIONS.patienceMs / 2],
  ['it is still verifying a dealing', [recordOf(D, 'unchecked')], OPTIONS.attemptMs / 2],
])('a node holds back incomplete acknowledgements for a limited time if %s', (_, more, ms) => {
  const attempt = attemptOf('first', { openedAt: 0, dealings: [...good, ...more] })
  const acks = { type: 'sendAcks' as const, attemptId: attempt.attemptId, dealings: good }
  const batch = createAckBatcher(OPTIONS)
  expect([ms - 1, ms].map((now) => batch([acks], [attempt], now))).toEqual([[], [acks]])
})
