import { expect, it } from 'vitest'
import { createFailures } from '../../../kms/epoch/failures.ts'
import type { EpochReport } from '../../../kms/epoch/ports.ts'
import { EigenxError } from '../../../sdk/errors.ts'

function begin() {
  const time = { now: 1_000_000 }
  const reports: EpochReport[] = []
  const failures = createFailures({ clock: () => time.now, report: (one) => reports.push(one) })
  const fail = (times: number, error: unknown) => {
    for (let i = 0; i < times; i++) failures.noteError('deal', error)
  }
  return { time, failures, fail, warnings: () => reports.filter(({ level }) => level === 'warn') }
}

it('the fifth failure of a step is one warning, and is listed until the step succeeds', () => {
  const { failures, fail, warnings } = begin()
  fail(4, new Error('a bug'))
  expect([failures.list(), warnings()]).toEqual([[], []])
  fail(3, new Error('a bug'))
  failures.clear('sign')
  expect(failures.list()).toEqual([{ what: 'deal', code: 'INTERNAL', count: 7, since: 1000 }])
  expect(warnings()).toMatchObject([{ detail: { what: 'deal', code: 'INTERNAL' } }])
  failures.clear('deal')
  expect(failures.list()).toEqual([])
})

it('a failure that has not recurred for ten minutes is no longer listed', () => {
  const { time, failures, fail } = begin()
  fail(5, new Error('a bug'))
  time.now += 599_999
  expect(failures.list()).toHaveLength(1)
  time.now += 1
  expect(failures.list()).toEqual([])
})

it('network failures are no warning, however often they repeat', () => {
  const { failures, fail, warnings } = begin()
  fail(50, new EigenxError('CHAIN_UNAVAILABLE', 'down', { needed: 1, got: 0 }))
  expect([failures.list(), warnings()]).toEqual([[], []])
})
