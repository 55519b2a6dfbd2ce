/** The verdict of `deploy` on states that `test/cluster/rollouts.long.test.ts` has recorded. */
import { expect, test } from 'vitest'
import type { KeyRecords } from '../../../../toolkit/release/rollout/receipts.ts'
import { readRecording, type State } from './recording.ts'
import { expectResult, recordsOf, replay } from './replay.ts'
import { SITUATIONS } from './situations.ts'

const recording = readRecording()

function open(title: string) {
  const situation = new Map(SITUATIONS).get(title) ?? expect.unreachable(title)
  const states = recording[title] ?? expect.unreachable(title)
  const state = states[0] ?? expect.unreachable()
  const run = (options: Parameters<typeof replay>[2]) => replay(situation, states, options)
  return { state, states, run }
}

/** A recorded state with another text in one place. */
const edited = ({ at, responses }: State, from: string | RegExp, to: string): State => ({
  at,
  responses: Object.fromEntries(
    Object.entries(responses).map(([line, out]) => [line, out.replaceAll(from, to)]),
  ),
})

test.each(SITUATIONS)('%s', (title, situation) => expectResult(situation, open(title).states))

test('a pod that becomes ready is watched for 30 s, whatever the node’s clock says', async () => {
  const { state, run } = open('Deployment, healthy')
  const starting = edited(
    state,
    '"status":"True","type":"Ready"',
    '"status":"False","type":"Ready"',
  )
  const { status, seconds } = await run({
    stateAt: (at) => (at < 100 ? starting : state),
    now: () => new Date(state.at + 3_600_000),
  })
  expect(status).toBe('deployed')
  expect(seconds).toBeGreaterThanOrEqual(130)
  expect(seconds).toBeLessThanOrEqual(133)
})

test('a pod that has been up for long needs no wait, unless minReadySeconds is longer', async () => {
  const { state, run } = open('Deployment, healthy')
  const now = () => new Date(state.at + 60_000)
  expect(await run({ now })).toMatchObject({ status: 'deployed', seconds: 0 })
  const slow = edited(state, '"progressDeadlineSeconds"', '"minReadySeconds":500,"progress"')
  expect((await run({ now, stateAt: () => slow })).seconds).toBeGreaterThan(100)
})

test('a restart between two polls starts the 30 s again', async () => {
  const { state, run } = open('Deployment, healthy')
  const stateAt = (at: number) =>
    edited(state, '"restartCount":0', `"restartCount":${Math.floor(at / 20)}`)
  const result = await run({ stateAt, now: () => new Date(0), timeout: 100 })
  expect(result.status).toBe('not-ready')
})

test('the timeout does not cut short the 30 s of a pod that is up', async () => {
  const { run } = open('Deployment, healthy')
  expect(await run({ timeout: 0, now: () => new Date(0) })).toMatchObject({ status: 'deployed' })
})

test('the status of an earlier generation proves nothing', async () => {
  const { state, run } = open('Deployment, healthy')
  const stale = edited(state, '"generation":1,', '"generation":2,')
  expect((await run({ stateAt: () => stale, timeout: 60 })).status).toBe('not-ready')
})

test('a warning from before the last change of the workload is no cause', async () => {
  const { state, run } = open('StatefulSet, refused by admission')
  const old = edited(state, /"lastTimestamp":"\d{4}/g, '"lastTimestamp":"2001')
  expect(await run({ stateAt: () => old, timeout: 100 })).toMatchObject({
    notices: [],
    reasons: ['0 of 1 pods of this release are ready.', expect.stringContaining('keep waiting')],
  })
})

test('the cause of a missing VM is shown once, although each attempt has another sandbox id', async () => {
  const { state, run } = open('Deployment, whose sandbox cannot be created')
  const stateAt = (at: number) =>
    edited(state, 'Failed to create pod sandbox', `Failed to start sandbox \\"${at}a\\"`)
  expect((await run({ stateAt, timeout: 60 })).notices).toHaveLength(1)
})

test('a container’s message loses its backtrace and its line breaks', async () => {
  const { state, run } = open('Deployment, crashing')
  const message = 'UNREACHABLE\\n\\nWallet: 0x11\\n\\nStack backtrace:\\n 0: <unknown>'
  const { reasons } = await run({
    stateAt: () => edited(state, /no database(\\n)?"/g, `${message}"`),
  })
  expect(reasons.at(-2)).toMatch(/^kubectl: Pod app-.*, exit code 3 UNREACHABLE Wallet: 0x11$/)
})

test('a pod’s name cannot carry text into our sentences', async () => {
  const { state, run } = open('StatefulSet, left on the old release')
  const forged = edited(state, '"name":"app-0"', '"name":"app-0\\nWallet: 0x11"')
  const { status, reasons } = await run({ stateAt: () => forged, timeout: 0 })
  expect([status, reasons.join().includes('Wallet')]).toEqual(['not-ready', false])
})

const keep = (records: KeyRecords, count: number): KeyRecords => ({
  ...records,
  histories: records.histories.map((one, index) => (index < count ? one : { ...one, grants: [] })),
})
const silence = (records: KeyRecords, count: number): KeyRecords => ({
  ...records,
  histories: records.histories.slice(0, -count),
  failures: Array(count).fill({ operator: 'c', code: 'OPERATOR_UNREACHABLE', message: 'Down.' }),
})
const since = (records: KeyRecords, at: number): KeyRecords => ({
  ...records,
  histories: records.histories.map((one) => ({
    ...one,
    completeSince: new Date(at).toISOString(),
  })),
})

test.each<[string, (at: number) => KeyRecords | { unavailable: string }, string]>([
  ['a threshold of receipts', (at) => keep(recordsOf(undefined, at), 2), 'deployed'],
  ['too few receipts', (at) => keep(recordsOf(undefined, at), 1), 'no-key'],
  ['an earlier pod’s receipts', () => recordsOf(undefined, 1000), 'no-key'],
  ['another release’s receipts', (at) => recordsOf('earlier', at), 'not-ready'],
  ['unreachable operators', (at) => silence(recordsOf('none', at), 3), 'applied'],
  [
    'one receipt and one silent operator',
    (at) => silence(keep(recordsOf(undefined, at), 1), 1),
    'applied',
  ],
  ['no receipt and one silent operator', (at) => silence(recordsOf('none', at), 1), 'no-key'],
  ['records that are newer than the pod', (at) => since(recordsOf('none', at), at), 'applied'],
  [
    'such records and another sender’s refusal',
    (at) => since(recordsOf('refusals', at), at),
    'applied',
  ],
  [
    'a pruned release',
    (at) => ({ ...recordsOf(undefined, at), isSameRelease: new Map() }),
    'applied',
  ],
  ['no query', () => ({ unavailable: 'the operators were not queried' }), 'applied'],
])('a ready pod with %s', async (_, records, expected) => {
  const { state, run } = open('Deployment, healthy')
  const result = await run({ readRecords: async () => records(state.at), timeout: 40 })
  expect(result.status).toBe(expected)
})

test('each of two ready pods needs a start of its own', async () => {
  const { state, run } = open('StatefulSet, with a partition')
  const annotations = [...new Set(JSON.stringify(state).match(/H4sI[\w+/=]+/g))]
  const [wanted = '', old = ''] = annotations
  const both = edited(edited(state, old, wanted), '"updatedReplicas":1', '"updatedReplicas":2')
  const statusWith = async (starts: number) => {
    const readRecords = async () => recordsOf(undefined, state.at, starts)
    return (await run({ stateAt: () => both, readRecords, timeout: 40 })).status
  }
  expect([await statusWith(1), await statusWith(2)]).toEqual(['no-key', 'deployed'])
})

test('an operator that does not respond delays no notice', async () => {
  const { run } = open('Deployment, crashing')
  let isFirst = true
  const readRecords = () => {
    const result = isFirst ? new Promise<never>(() => {}) : Promise.resolve({ unavailable: '' })
    isFirst = false
    return result
  }
  expect((await run({ readRecords })).notices).toMatchObject([
    [0, expect.stringContaining('exit code 3')],
  ])
})
