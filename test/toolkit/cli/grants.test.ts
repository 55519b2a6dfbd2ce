import { expect, test } from 'vitest'
import {
  completeSinceOfSet,
  describeCoverage,
  describeRefusals,
  mergeGrants,
  mergeRefusals,
} from '../../../toolkit/release/grants/history.ts'

const release = { image: 'sha256:11', block: '5' }
const grant = {
  ...{
    place: 1,
    previous: '',
    app: '',
    method: 'eigenx-snp',
    verdict: 'granted' as const,
    release,
  },
  ...{
    time: '2026-01-02T00:00:00Z',
    operator: 'a',
    caller: '10.0.0.1',
    marks: ['unvouched-image'],
  },
  ...{ recipient: '0x01', machine: 'mine' },
}
const rowsOf = (...grants: (typeof grant)[]) =>
  mergeGrants(grants).map(({ machine, caller, marks, operators, news }) =>
    [machine, caller, ...marks, ...operators, ...news].join(' '),
  )

test('matching grants from several operators are merged into one row', () => {
  const other = { ...grant, operator: 'b', time: '2026-01-02T00:00:01Z' }
  expect(rowsOf(other, grant)).toEqual([
    'mine 10.0.0.1 unvouched-image a b new machine new release',
  ])
})

test('a Byzantine operator’s record cannot hide a grant that another operator reports', () => {
  const first = { ...grant, time: '2026-01-01T00:00:00Z', recipient: '0x00' }
  const theft = { ...grant, machine: 'another', caller: '192.0.2.1' }
  const lie = { ...grant, operator: 'liar', time: '2026-01-01T23:59:59Z' }
  expect(rowsOf(first, theft, lie)).toContainEqual(
    'another 192.0.2.1 unvouched-image a new machine',
  )
})

const day = (n: number) => `2026-01-0${n}T00:00:00.000Z`

test('the list is complete from the time when enough operators have a complete record', () => {
  const since = (operator: string, n: number) => ({ operator, grants: [], completeSince: day(n) })
  const restored = [since('a', 1), since('b', 5), since('c', 3)]
  expect(completeSinceOfSet(restored, 2)).toBe(day(3))
  expect(completeSinceOfSet(restored.slice(0, 1), 2)).toBeUndefined()
})

test('the record of an operator of an earlier release is complete only since its oldest grant', () => {
  const [empty, used] = [[], [grant]].map((grants) => ({ operator: 'old', grants }))
  expect(
    completeSinceOfSet(
      [empty, used].flatMap((one) => one ?? []),
      1,
    ),
  ).toBe(grant.time)
  expect(describeCoverage([{ operator: 'old', grants: [] }], 1, 2)).toEqual([
    'old: no grants, for an unknown time (an earlier version, which lists no refusals)',
    '1 of 2 operators answered. Grants may be missing: that can be ruled out only with complete records from 1 operator.',
  ])
})

test('an unauthenticated client’s refusal does not hide a pod’s, and prints no control characters', () => {
  const pods = {
    time: day(1),
    code: 'X',
    count: 2,
    reason: 'Stopped.',
    findings: [],
    method: 'eigenx-snp',
    caller: 'c',
    machine: 'mine',
  }
  const strangers = {
    ...pods,
    time: day(2),
    machine: undefined,
    method: '\u001b[2J',
    reason: 'a\nb',
  }
  const merged = mergeRefusals([
    { operator: 'a', grants: [], refusals: [pods, strangers] },
    { operator: 'b', grants: [], refusals: [{ ...pods, count: 1 }] },
  ])
  expect(merged).toMatchObject([
    { machine: 'mine', count: 2, operators: ['a', 'b'] },
    { operators: ['a'] },
  ])
  expect(describeRefusals(merged).join('')).not.toMatch(/\p{Cc}/u)
})

test('a wrong initdata is the only finding that its refusal shows', () => {
  const show = (...codes: string[]) => {
    const findings = codes.map((code) => ({ code, path: 'p' }))
    const refusal = { time: day(1), code: 'X', count: 1, reason: 'No', method: 'm', caller: 'c' }
    return describeRefusals([{ ...refusal, findings, operators: ['a'] }]).at(-1)
  }
  expect(show('INITDATA_NOT_PINNED', 'LOG_RECIPIENT')).toBe('  No; INITDATA_NOT_PINNED at p')
  expect(show('LOG_RECIPIENT')).toBe('  No; LOG_RECIPIENT at p')
})
