/** When `deploy` may apply a manifest, and when it may say that the pod has its key. */
import { expect, test } from 'vitest'
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import { findObstacle } from '../../../toolkit/release/deploy/deploy.ts'
import { type PodState, parsePods } from '../../../toolkit/release/deploy/pods.ts'
import {
  decideRollout,
  type KeyRecords,
  type RolloutFacts,
} from '../../../toolkit/release/deploy/rollout.ts'
import { SECRETS_ANNOTATION } from '../../../toolkit/release/folder/sources.ts'
import type { OperatorHistory } from '../../../toolkit/release/grants/history.ts'

const at = (seconds: number) => new Date(1000 * seconds).toISOString()
const POD: PodState = {
  name: 'app',
  createdAt: 100_000,
  isReady: true,
  isGuarded: false,
  isFailing: false,
  problems: [],
}

/** Of three operators with threshold two, `count` have granted the key at `time`. */
function records(count: number, time = 101, rest: Partial<OperatorHistory> = {}): KeyRecords {
  const histories = ['a', 'b', 'c'].map((operator, index) => {
    const grant = {
      ...{
        operator,
        caller: operator,
        time: at(time),
        recipient: 'rsa',
        release: { image: '', block: '7' },
      },
      ...{ place: 1, previous: '', app: '', method: '', verdict: 'granted' as const, marks: [] },
    }
    return { operator, completeSince: at(0), grants: index < count ? [grant] : [], ...rest }
  })
  return { threshold: 2, histories, failures: [], outdated: [] }
}
const refused = (time: number) => ({
  refusals: [
    {
      time: at(time),
      code: 'TCB_TOO_OLD',
      reason: 'Old firmware.',
      count: 1,
      findings: [],
      method: '',
      caller: '',
    },
  ],
})
const decide = (facts: Partial<RolloutFacts>) =>
  decideRollout({
    isRolledOut: true,
    pods: [POD],
    startsWithKey: false,
    records: records(2),
    ...facts,
  })

test.each<[string, Partial<RolloutFacts>, string]>([
  ['a threshold of receipts', {}, 'deployed done'],
  [
    'receipts beside another sender’s refusals',
    { records: records(2, 101, refused(101)) },
    'deployed done',
  ],
  ['too few receipts', { records: records(1) }, 'no-key waiting'],
  [
    'an earlier pod’s receipts and refusals',
    { records: records(3, 99, refused(99)) },
    'no-key waiting',
  ],
  ['one grant for two pods', { pods: [POD, POD] }, 'no-key waiting'],
  ['unreachable operators', { records: { ...records(0), histories: [] } }, 'no-key waiting'],
  ['a refusal', { records: records(0, 0, refused(101)) }, 'no-key failing'],
  ['the previous secrets', { records: { ...records(3), outdated: ['7'] } }, 'not-ready failing'],
  ['old pods that remain', { isRolledOut: false }, 'not-ready waiting'],
  ['no pod', { pods: [] }, 'not-ready waiting'],
  ['a crashing app', { pods: [{ ...POD, isReady: false, isFailing: true }] }, 'not-ready failing'],
  [
    'a secret from the guard',
    { startsWithKey: true, pods: [{ ...POD, isGuarded: true }], records: undefined },
    'deployed done',
  ],
  ['a pod that bypassed the guard', { startsWithKey: true, records: records(0) }, 'no-key waiting'],
  [
    'a guard without secrets',
    { pods: [{ ...POD, isGuarded: true }], records: records(0) },
    'no-key waiting',
  ],
  [
    'a pod older than the records',
    { records: records(0, 0, { completeSince: at(200) }) },
    'applied done',
  ],
  ['no query', { records: undefined }, 'applied done'],
])('a rollout with %s', (_, facts, expected) => {
  const { status, progress } = decide(facts)
  expect(`${status} ${progress}`).toBe(expected)
})

test('a pod without a key gets the operators’ reason', () => {
  expect(decide({ records: records(0, 0, refused(101)) }).reasons).toEqual([
    '3 operators refused a key request with TCB_TOO_OLD: Old firmware.',
  ])
})

test('only live pods with the release’s initdata and secrets count', () => {
  const annotations = { [INITDATA_ANNOTATION]: 'new', [SECRETS_ANNOTATION]: 'new' }
  const pod = (metadata: object, status: object = {}) => ({
    metadata: { name: 'app', creationTimestamp: at(100), annotations, ...metadata },
    spec: { containers: [{}] },
    status,
  })
  const waiting = { reason: 'ErrImagePull', message: 'denied' }
  const items = [
    pod({}, { containerStatuses: [{ name: 'web', state: { waiting } }] }),
    pod({ deletionTimestamp: at(101) }),
    pod({}, { phase: 'Failed' }),
    ...Object.keys(annotations).map((name) =>
      pod({ annotations: { ...annotations, [name]: 'old' } }),
    ),
  ]
  expect(parsePods(JSON.stringify({ items }), { annotations })).toEqual([
    {
      ...POD,
      isReady: false,
      isFailing: true,
      problems: ['Pod app, container web: ErrImagePull, denied'],
    },
  ])
  expect(parsePods('garbage', { annotations })).toEqual([])
})

test.each([
  ['final', 'ready', true, undefined],
  ['final', 'unconfirmed', true, 'operators-unready'],
  ['final', 'unconfirmed', false, undefined],
  ['final', 'refused', false, 'operators-unready'],
  ['inactive', 'ready', true, 'inactive'],
  ['timelocked', 'ready', true, 'timelocked'],
  ['unsigned', 'ready', true, 'unsigned'],
] as const)(
  'a %s release, service %s, probe %s: the obstacle is %s',
  (status, verdict, probe, expected) => {
    const service = { verdict, summary: '', warnings: [], obstacles: [] }
    expect(findObstacle({ status, service, app: '0x' }, { probe })?.status).toBe(expected)
  },
)
