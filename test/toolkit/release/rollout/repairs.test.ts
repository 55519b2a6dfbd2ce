/** A deployment that repairs a crashing pod without replacing it, as by growing its volume. */
import { expect, test } from 'vitest'
import { Pod, Workload } from '../../../../toolkit/release/rollout/objects.ts'
import { listAwaitedContainers } from '../../../../toolkit/release/rollout/pods.ts'
import { watchRollout } from '../../../../toolkit/release/rollout/watch.ts'

const CREATED = '2027-01-01T00:00:00Z'
const [BEFORE, AFTER] = [Date.parse(CREATED) - 1000, Date.parse(CREATED) + 3_600_000]
const UP = { ready: true, state: { running: {} } }
const DOWN = {
  state: { waiting: { reason: 'CrashLoopBackOff' } },
  lastState: { terminated: { reason: 'Error', exitCode: 1 } },
}

const podOf = (owner: string, isReady: boolean, status = {}) =>
  Pod.parse({
    metadata: {
      ...{ name: `${owner}-0`, creationTimestamp: CREATED },
      ownerReferences: [{ kind: 'StatefulSet', name: owner }],
    },
    status: { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }], ...status },
  })

type Course = {
  /** The seconds at which the kubelet starts the container again. */
  attempts: number[]
  /** The first second at which an attempt succeeds. */
  worksFrom?: number
  serverReadyAt?: number
  expandedAt?: number
  appliedAt?: number
}

async function follow(course: Course) {
  const { attempts, worksFrom = 9999, serverReadyAt = 0, expandedAt, appliedAt = AFTER } = course
  const workload = Workload.parse({ metadata: {}, spec: {}, status: { updatedReplicas: 1 } })
  let seconds = 0
  const said: string[] = []
  const observe = async () => {
    const made = attempts.filter((at) => at <= seconds)
    const isUp = made.some((at) => at >= worksFrom)
    const db = { name: 'db', restartCount: 14 + made.length, ...(isUp ? UP : DOWN) }
    const server = { name: 'web-disk', perReplica: false }
    return {
      workload,
      events: [],
      pods: [podOf('web', isUp, { containerStatuses: [{ name: 'web', ...UP }, db] })],
      disk: { server, workload, claims: [], pods: [podOf('web-disk', seconds >= serverReadyAt)] },
    }
  }
  const { status, reasons } = await watchRollout(
    {
      expected: { kind: 'StatefulSet', name: 'web', originOf: () => 'current', kubectl: String },
      change: {
        appliedAt,
        readIsExpanding: expandedAt === undefined ? undefined : async () => seconds < expandedAt,
      },
      observe,
      readRecords: async () => ({ unavailable: 'of --no-probe' }),
      seconds: () => seconds,
      now: () => new Date(AFTER + 1000 * seconds),
      sleep: async () => {
        seconds += 5
      },
      onObstacle: (line) => void said.push(line),
      onProgress: () => {},
    },
    600,
    new AbortController().signal,
  )
  return { status, seconds, reasons, said }
}

test.each<[string, Course, number]>([
  ['the deployment', { attempts: [290], worksFrom: 0 }, 320],
  ['the disk server is ready', { attempts: [60, 360], serverReadyAt: 78, worksFrom: 80 }, 390],
  [
    'the guest has grown the volume',
    { attempts: [90, 390], serverReadyAt: 78, worksFrom: 95 },
    420,
  ],
  ['the claim is expanded', { attempts: [150, 450], expandedAt: 200, worksFrom: 210 }, 480],
  [
    'the claim of a new pod is expanded',
    { attempts: [10, 30, 70, 150, 310], expandedAt: 200, worksFrom: 210, appliedAt: BEFORE },
    340,
  ],
])('a crash before %s ends no wait', async (_, course, seconds) => {
  const result = await follow(course)
  expect(result).toMatchObject({ status: 'applied', seconds })
  expect(result.said.filter((line) => line.includes('container db'))).toEqual([
    expect.stringContaining('CrashLoopBackOff'),
    expect.stringMatching(/before this deployment took effect.*next attempt/),
    expect.stringContaining('restarted'),
  ])
})

test.each<[string, Course, number]>([
  ['after the growth', { attempts: [200], serverReadyAt: 78, expandedAt: 20 }, 290],
  ['of a new pod', { attempts: [], serverReadyAt: 78, appliedAt: BEFORE }, 90],
])('a crash %s counts', async (_, course, seconds) => {
  const result = await follow(course)
  expect(result).toMatchObject({ status: 'not-ready', seconds })
  expect(result.reasons.at(-1)).toContain('Correct the cause')
})

test('a wait that ends before the next attempt names the container, and advises no rollback', async () => {
  const { status, reasons } = await follow({ attempts: [] })
  expect([status, reasons[0], reasons.at(-1)]).toEqual([
    'not-ready',
    '0 of 1 pods of this release are ready. Waiting for the container db.',
    expect.stringMatching(/^To keep waiting/),
  ])
})

test('a container that only waits for an init container is not named', () => {
  const waiting = { state: { waiting: { reason: 'PodInitializing' } } }
  const awaitedWith = (migrate: object) =>
    listAwaitedContainers(
      podOf('web', false, {
        initContainerStatuses: [
          { name: 'db', ...UP },
          { name: 'migrate', ...migrate },
        ],
        containerStatuses: [{ name: 'web', ...waiting }],
      }),
    )
  expect([{ state: { running: {} } }, waiting].map(awaitedWith)).toEqual([['migrate'], ['migrate']])
})

test('after the init containers, every main container is named, because their order is unknown', () => {
  const waiting = { state: { waiting: { reason: 'PodInitializing' } } }
  const pod = podOf('web', false, {
    initContainerStatuses: [{ name: 'db', ...UP }],
    containerStatuses: ['https', 'web'].map((name) => ({ name, ...waiting })),
  })
  expect(listAwaitedContainers(pod)).toEqual(['https', 'web'])
})
