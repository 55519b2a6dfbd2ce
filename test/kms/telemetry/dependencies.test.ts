import { expect, it } from 'vitest'
import { collateralNeeds } from '../../../kms/collateral/needs.ts'
import { createActivity } from '../../../kms/telemetry/activity.ts'
import {
  assessChain,
  assessClock,
  assessCollateral,
  assessOffsiteCopy,
  assessStore,
} from '../../../kms/telemetry/dependencies.ts'

it.each<[string, number | undefined, number[], string, RegExp]>([
  ['no block yet', undefined, [], 'unknown', /no block/],
  ['a block a few seconds in the future', -5, [], 'ok', /no skew/],
  ['a block a minute in the future', -60, [], 'warning', /60 s behind/],
  ['a block two hours in the future', -7200, [], 'critical', /2 h behind/],
  ['an old block, and peers that are as late', 612, [600, 601, 0], 'critical', /10 min ahead/],
  ['a halted chain', 3600, [0, 1, 0], 'ok', /no skew/],
  ['a halted chain, and half of the peers wrong', 3600, [0, 900], 'ok', /no skew/],
  ['a current block, and a wrong peer', 3, [900], 'ok', /no skew/],
])('assesses the clock with %s', (_, blockAge, offsets, state, summary) => {
  expect(assessClock(blockAge, offsets)).toMatchObject({
    state,
    summary: expect.stringMatching(summary),
  })
})

it.each([
  [1100, 6, 'ok'],
  [1801, 6, 'warning'],
  [1100, 121, 'critical'],
])(
  'assesses a chain whose final block is %i s old, read %i s ago, as %s',
  (lagSeconds, seenSecondsAgo, state) => {
    expect(assessChain({ block: 1, lagSeconds, seenSecondsAgo }, undefined, 6000).state).toBe(state)
  },
)

it('warns before the store’s volume is full', () => {
  const states = [63, 64].map((mib) => assessStore({ freeBytes: mib * 2 ** 20 }).state)
  expect(states).toEqual(['warning', 'ok'])
})

it.each([
  [8, true, 'ok'],
  [6, true, 'warning'],
  [-1, true, 'critical'],
  [-1, false, 'warning'],
])('assesses a CRL with %i days left (required: %s) as %s', (days, requireCrl, state) => {
  const attestation = { methods: ['eigenx-snp'], requireCrl }
  const needs = collateralNeeds({ attestation } as never, () => true)
  const expiries = [90, days].map((left) => ({
    kind: 'amd-crl',
    name: 'n',
    expiresAt: left * 86_400,
  }))
  expect(assessCollateral({ needs, expiries, warnDays: 7 }, 0).state).toBe(state)
})

it('counts decisions by minute, for one hour', () => {
  let minute = 0
  const activity = createActivity(() => 60_000 * minute)
  activity.count('granted', undefined)
  minute = 59
  activity.count('refused', 'CHAIN_UNAVAILABLE')
  activity.count('refused', 'EVIDENCE_STALE')
  expect(activity.minutes()[0]).toEqual({ granted: 1, refused: 0, ownFault: 0 })
  minute = 60
  expect(activity.minutes().some(({ granted }) => granted > 0)).toBe(false)
  expect(activity.minutes()[58]).toEqual({ granted: 0, refused: 2, ownFault: 1 })
})

const NOW_MS = Date.UTC(2027, 0)

it.each([
  ['ten minutes ago', NOW_MS - 600_000, 'ok', 'copied 10 min ago'],
  ['eleven minutes ago', NOW_MS - 660_000, 'warning', 'STALE, copied 11 min ago'],
  ['1970', 86_400_000, 'warning', 'STALE, never copied'],
])('assesses an off-site stamp of %s', (_, copiedAtMs, state, summary) => {
  expect(assessOffsiteCopy(copiedAtMs, NOW_MS)).toMatchObject([{ state, summary }])
})
