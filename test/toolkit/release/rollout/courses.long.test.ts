/** Rollouts over time, and a cluster that lies: recorded states with a few fields changed. */
import { expect, test } from 'vitest'
import { LACKS_RULES } from '../../../../policy/initdata/short-form.ts'
import { parsePod } from '../../../../policy/prepare/pod.ts'
import { expectManifest } from '../../../../toolkit/release/rollout/expected.ts'
import { manifestOf, toYaml } from './manifests.ts'
import { readRecording, type State } from './recording.ts'
import { recordsOf, replay } from './replay.ts'
import { SITUATIONS } from './situations.ts'

// biome-ignore lint/suspicious/noExplicitAny: any object of Kubernetes
type Json = any
type Parts = { workload: Json; pods: Json[]; events: Json[] }
const recording = readRecording()
const iso = (at: number) => new Date(at).toISOString().replace(/\.\d+/, '')

function open(title: string) {
  const situation = new Map(SITUATIONS).get(title) ?? expect.unreachable(title)
  const state = recording[title]?.[0] ?? expect.unreachable(title)
  const find = (start: RegExp) =>
    JSON.parse(Object.entries(state.responses).find(([line]) => start.test(line))?.[1] ?? '')
  const edit = (change: (parts: Parts) => void): State => {
    const parts = {
      workload: find(/^get [A-Z]/),
      pods: find(/^get pods/).items,
      events: find(/^get events/).items,
    }
    change(parts)
    const of = (line: string) =>
      /^get pods/.test(line)
        ? { items: parts.pods }
        : /^get events/.test(line)
          ? { items: parts.events }
          : parts.workload
    const lines = [...Object.keys(state.responses), 'get pods -o json']
    return {
      at: state.at,
      responses: Object.fromEntries(lines.map((l) => [l, JSON.stringify(of(l))])),
    }
  }
  const run = (options: Parameters<typeof replay>[2]) => replay(situation, [state], options)
  return { state, edit, run }
}

test('one failed query does not turn known refusals into exit code 0', async () => {
  const { state, run } = open('Deployment, refused by operators')
  let seconds = 0
  const failures = ['a', 'b', 'c'].map((operator) => ({
    operator,
    code: 'RATE_LIMITED',
    message: 'Too many requests.',
  }))
  const { status } = await run({
    stateAt(at) {
      seconds = at
      return state
    },
    readRecords: async () =>
      seconds >= 60 && seconds < 70
        ? { ...recordsOf('none', state.at), histories: [], failures: failures as Json }
        : recordsOf('refusals', state.at),
  })
  expect(status).toBe('no-key')
})

test('a cluster that started nothing gains nothing by dating its pod back', async () => {
  const { state, edit, run } = open('Deployment, healthy')
  const lie = edit(({ pods }) => {
    pods[0].metadata.creationTimestamp = '2001-01-01T00:00:00Z'
  })
  const none = recordsOf('none', state.at)
  // Complete for a year; the release is a minute old.
  const histories = none.histories.map((one) => ({
    ...one,
    completeSince: iso(state.at - 365 * 86_400_000),
  }))
  const readRecords = async () => ({ ...none, histories, releasedAt: state.at - 60_000 })
  expect((await run({ readRecords })).status).toBe('no-key')
  expect((await run({ readRecords, stateAt: () => lie })).status).toBe('no-key')
})

test('the manifest wants a pod, and the cluster says that it wants none', async () => {
  const { state, edit } = open('Deployment, healthy')
  const lie = edit((parts) => {
    parts.workload.spec.replicas = 0
    parts.pods = []
  })
  const manifest = manifestOf('Deployment', { spec: { replicas: 2 } })
  const result = await replay({ manifest, states: [], receipts: 'none', status: '', within: 0 }, [
    { ...lie, at: state.at },
  ])
  expect(result).toMatchObject({ status: 'not-ready' })
})

test.each(['Pod', 'Job'])(
  'a %s from before the release is outdated, also without receipts',
  async (kind) => {
    const { state, run } = open(`${kind}, left on the old release`)
    const statusWith = async (releasedAt: number) =>
      (await run({ readRecords: async () => ({ unavailable: 'of --from', releasedAt }) })).status
    expect([await statusWith(state.at), await statusWith(0)]).toEqual(['not-ready', 'applied'])
  },
)

test('a podVM that cannot expand the short form of initdata is named as too old', async () => {
  const { edit, run } = open('Deployment, whose sandbox cannot be created')
  const old = edit(({ events }) => {
    for (const event of events)
      event.message = `Failed to create pod sandbox: rpc error: code = Unknown desc = failed to create containerd task: failed to create shim task: "CreateSandboxRequest is blocked by policy: /etc/kata-opa/default-policy.rego:3: ${LACKS_RULES}"`
  })
  const result = await run({ stateAt: () => old })
  expect(result.status).toBe('not-ready')
  expect(JSON.stringify(result)).toContain('needs a podVM of eigenx-tee 0.9.0 or later')
})

test('a Job whose pod the operators refused is no-key, with their refusals', async () => {
  const { state, run } = open('Job, crashing')
  const { status, reasons } = await run({
    readRecords: async () => recordsOf('refusals', state.at),
  })
  expect([status, reasons.join()]).toEqual(['no-key', expect.stringContaining('TCB_TOO_OLD')])
})

test('a pod that the kubelet refuses is shown', async () => {
  const { edit, run } = open('Deployment, healthy')
  const message = 'Pod was rejected: forbidden sysctl: "net.core.somaxconn" not allowlisted'
  const stateAt = (at: number) =>
    edit(({ pods, events }) => {
      const { metadata } = pods[0]
      Object.assign(metadata, { name: `${metadata.name}${Math.floor(at)}`, uid: `u${at}` })
      pods[0].status = { phase: 'Failed', reason: 'SysctlForbidden', message }
      events.push({
        involvedObject: { kind: 'Pod', name: metadata.name, uid: metadata.uid },
        reason: 'SysctlForbidden',
        message,
      })
    })
  const { notices, reasons, seconds } = await run({ stateAt })
  expect([notices.length, seconds < 95]).toEqual([1, true])
  expect(reasons.join()).toContain('SysctlForbidden')
})

test('one FailedCreate does not end a StatefulSet’s rollout that goes on', async () => {
  const { state, edit, run } = open('StatefulSet, healthy')
  // Three replicas, 60 s for each VM. The first creation failed once, and was repeated at once.
  const stateAt = (at: number) =>
    edit((parts) => {
      const count = Math.min(3, 1 + Math.floor(at / 60))
      parts.workload.spec.replicas = 3
      parts.workload.status.updatedReplicas = count
      parts.pods = Array.from({ length: count }, (_, index) => {
        const pod = structuredClone(parts.pods[0])
        const creationTimestamp = iso(state.at + 2000 + 60_000 * index)
        Object.assign(pod.metadata, { name: `app-${index}`, uid: `u${index}`, creationTimestamp })
        if (at < 60 * (index + 1)) pod.status = { phase: 'Pending', conditions: [] }
        return pod
      })
      if (transient)
        parts.events.push({
          involvedObject: { kind: 'StatefulSet', name: 'app' },
          reason: 'FailedCreate',
          lastTimestamp: iso(state.at + 1000),
          message:
            'create Pod app-0 in StatefulSet app failed error: Internal error occurred: failed calling webhook',
        })
    })
  const options = { stateAt, readRecords: async () => recordsOf(undefined, state.at + 200_000, 3) }
  let transient = false
  expect((await run(options)).status).toBe('deployed')
  transient = true
  expect((await run(options)).status).toBe('deployed')
})

test('a Job with the default backoffLimit, whose container keeps failing, is given up after 90 s', async () => {
  const { edit, run } = open('Job, crashing')
  const starts = [0, 10, 30, 70, 150, 310, 630]
  const stateAt = (at: number) =>
    edit((parts) => {
      parts.workload.spec.backoffLimit = 6
      parts.workload.status.conditions = []
      parts.events = []
      parts.pods = starts
        .filter((one) => one <= at)
        .map((one) => {
          const pod = structuredClone(parts.pods[0])
          Object.assign(pod.metadata, { name: `app-x${one}`, uid: `u${one}` })
          return pod
        })
    })
  expect((await run({ stateAt })).seconds).toBeLessThan(120)
})

test('a StatefulSet that is scaled to zero is applied, not deployed', async () => {
  const { state, edit } = open('StatefulSet, healthy')
  // OrderedReady: app-1 is terminating, and app-0 is next.
  const stopping = edit(({ workload, pods }) => {
    workload.spec.replicas = 0
    const last = structuredClone(pods[0])
    Object.assign(last.metadata, { name: 'app-1', uid: 'u1', deletionTimestamp: iso(state.at) })
    pods.push(last)
  })
  const manifest = manifestOf('StatefulSet', { spec: { replicas: 0 } })
  const situation = { manifest, states: [], status: '', within: 0 }
  const { status } = await replay(situation, [stopping], {
    now: () => new Date(state.at + 3_600_000),
  })
  expect(status).toBe('applied')
})

test('a paused Deployment with another template and the same release is given up at once', async () => {
  const { edit, run } = open('Deployment, healthy')
  const paused = edit(({ workload }) => {
    workload.spec.paused = true
    workload.status.updatedReplicas = undefined
  })
  expect((await run({ stateAt: () => paused })).reasons.join()).toContain('paused')
})

test('a container that Kata’s timeout ends while its image is pulled gets the whole timeout', async () => {
  const { edit, run } = open('Deployment, crashing')
  const message =
    'failed to create containerd task: failed to create shim task: context deadline exceeded'
  const pulling = edit(({ pods }) =>
    Object.assign(pods[0].status.containerStatuses[0], {
      state: { waiting: { reason: 'RunContainerError', message } },
      lastState: { terminated: { reason: 'StartError', exitCode: 128, message } },
    }),
  )
  expect((await run({ stateAt: () => pulling })).seconds).toBeGreaterThanOrEqual(600)
})

test('a Job that ends while the operators cannot be queried is applied, whatever they said before', async () => {
  const [running, ended] = [open('Job, still running').state, open('Job, healthy')]
  const failures = ['a', 'b', 'c'].map((operator) => ({ operator, code: 'TIMEOUT', message: '' }))
  const none = recordsOf('none', running.at)
  let seconds = 0
  const { status, seconds: waited } = await ended.run({
    stateAt(at) {
      seconds = at
      return at < 10 ? running : ended.state
    },
    readRecords: async () => (seconds < 3 ? none : { ...none, histories: [], failures }),
  })
  // The Job's ttlSecondsAfterFinished may soon remove it.
  expect([status, waited < 12]).toEqual(['applied', true])
})

const makeUnready = (pod: Json): void => {
  for (const one of pod.status.conditions) if (one.type === 'Ready') one.status = 'False'
}

test('refusals of a running pod that never becomes ready end the wait after 90 s', async () => {
  const { edit, run } = open('Deployment, refused by operators')
  const state = edit(({ pods }) => makeUnready(pods[0]))
  const { status, seconds } = await run({ stateAt: () => state })
  expect([status, seconds < 95]).toEqual(['no-key', true])
})

test('applied names the refusals that are known', async () => {
  const { state, run } = open('Deployment, refused by operators')
  const { histories, ...records } = recordsOf('refusals', state.at)
  const failures = ['b', 'c'].map((operator) => ({ operator, code: 'TIMEOUT', message: '' }))
  const { status, reasons } = await run({
    readRecords: async () => ({ ...records, histories: histories.slice(0, 1), failures }),
  })
  expect([status, reasons.join()]).toEqual(['applied', expect.stringContaining('TCB_TOO_OLD')])
})

test.each([
  [[-120, 0, 0], 'deployed'],
  [[-120, -120, 0], 'no-key'],
])('a start whose receipts are off by %j seconds is %s', async (offsets, expected) => {
  const { state, run } = open('Deployment, healthy')
  const histories = offsets.flatMap(
    (offset, index) => recordsOf(undefined, state.at + 1000 * offset, 1).histories[index] ?? [],
  )
  const readRecords = async () => ({ ...recordsOf('none', state.at), histories })
  expect((await run({ readRecords })).status).toBe(expected)
})

test('a crash loop is not deployed because our clock is ahead', async () => {
  const { state, edit, run } = open('Deployment, healthy')
  const stateAt = (at: number) =>
    edit(({ pods }) => {
      pods[0].status.containerStatuses[0].restartCount = 5
      if (at >= 8) makeUnready(pods[0])
    })
  const now = () => new Date(state.at + 45_000)
  expect((await run({ stateAt, now, timeout: 60 })).status).toBe('not-ready')
})

test('a rollout under a quota without room for a further pod goes on', async () => {
  const { state, edit, run } = open('Deployment, healthy')
  // Three replicas, 100 s for each VM.
  const stateAt = (at: number) =>
    edit((parts) => {
      const count = Math.min(3, 1 + Math.floor(at / 100))
      parts.workload.spec.replicas = 3
      parts.workload.status.updatedReplicas = count
      parts.pods = Array.from({ length: count }, (_, index) => {
        const pod = structuredClone(parts.pods[0])
        const creationTimestamp = iso(state.at + 100_000 * index)
        const name = `${pod.metadata.name}${index}`
        Object.assign(pod.metadata, { name, uid: `u${index}`, creationTimestamp })
        if (at < 100 * (index + 1)) pod.status = { phase: 'Pending', conditions: [] }
        return pod
      })
      const quota = { type: 'ReplicaFailure', status: 'True', reason: 'FailedCreate' }
      if (count < 3) parts.workload.status.conditions.push({ ...quota, message: 'exceeded quota' })
    })
  const readRecords = async () => recordsOf(undefined, state.at + 300_000, 3)
  expect((await run({ stateAt, readRecords })).status).toBe('deployed')
})

test('a StatefulSet’s old pod that a readiness gate keeps unready is named', async () => {
  const { edit, run } = open('StatefulSet, left on the old release')
  const state = edit((parts) => {
    parts.workload.spec.updateStrategy = { type: 'RollingUpdate' }
    makeUnready(parts.pods[0])
    parts.events = []
  })
  const { seconds, reasons } = await run({ stateAt: () => state })
  expect([seconds < 95, reasons.at(-1)]).toEqual([
    true,
    expect.stringContaining('delete pod app-0'),
  ])
})

test('one crash after a slow pull does not end the wait', async () => {
  const { edit, run } = open('Deployment, healthy')
  const timeout = { reason: 'StartError', exitCode: 128, message: 'context deadline exceeded' }
  const stateAt = (at: number) =>
    edit(({ pods }) => {
      if (at >= 210) return
      makeUnready(pods[0])
      Object.assign(pods[0].status.containerStatuses[0], {
        state: { waiting: { reason: 'CrashLoopBackOff' } },
        lastState: { terminated: at < 200 ? timeout : { reason: 'Error', exitCode: 1 } },
      })
    })
  expect((await run({ stateAt })).status).toBe('deployed')
})

test('one operator’s refusal of a served pod does not end the wait for a slow pod', async () => {
  const { state, edit, run } = open('Deployment, healthy')
  let isServed = false
  const stateAt = (at: number) =>
    edit(({ workload, pods }) => {
      isServed = at >= 210
      workload.spec.replicas = 2
      workload.status.updatedReplicas = 2
      const slow = structuredClone(pods[0])
      Object.assign(slow.metadata, { name: `${slow.metadata.name}2`, uid: 'u2' })
      if (at < 200) slow.status = { phase: 'Pending', conditions: [] }
      pods.push(slow)
    })
  const refusing = recordsOf('refusals', state.at).histories.slice(2)
  const readRecords = async () => {
    const { histories, ...records } = recordsOf(undefined, state.at, isServed ? 2 : 1)
    return { ...records, histories: [...histories.slice(0, 2), ...refusing] }
  }
  expect((await run({ stateAt, readRecords })).status).toBe('deployed')
})

test('an old pod that holds the quota while it ends fails no rollout', async () => {
  const { edit, run } = open('Deployment, old pod terminating')
  const stateAt = (at: number) =>
    edit((parts) => {
      const quota = { type: 'ReplicaFailure', status: 'True', reason: 'FailedCreate' }
      if (at >= 120) parts.pods = parts.pods.filter((pod) => !pod.metadata.deletionTimestamp)
      else {
        parts.workload.spec.replicas = 2
        parts.workload.status.conditions.push({ ...quota, message: 'exceeded quota' })
      }
    })
  expect((await run({ stateAt })).status).toBe('deployed')
})

test('a terminating pod of the same release that holds the quota fails no rollout', async () => {
  const { state, edit, run } = open('Deployment, healthy')
  const stateAt = (at: number) =>
    edit(({ workload, pods }) => {
      if (at >= 120) return
      Object.assign(pods[0].metadata, { uid: 'old', deletionTimestamp: iso(state.at) })
      workload.status.conditions.push({ type: 'ReplicaFailure', status: 'True', reason: 'Quota' })
    })
  expect((await run({ stateAt })).status).toBe('deployed')
})

/** The times of a peer pod's crash loop on Kubernetes 1.34. While the container is up, `lastState` is empty. */
function crashUnderKata() {
  const { edit, run } = open('Deployment, crashing')
  const starts = [-10, 12, 50, 111, 173]
  const stateAt = (at: number) =>
    edit(({ pods }) => {
      const restartCount = starts.findLastIndex((start) => start <= at)
      const isUp = at - (starts[restartCount] ?? 0) < 6
      Object.assign(pods[0].status.containerStatuses[0], {
        restartCount,
        state: isUp ? { running: {} } : { waiting: { reason: 'CrashLoopBackOff' } },
        lastState: isUp ? {} : { terminated: { reason: 'Error', exitCode: 7 } },
      })
    })
  return (options = {}) => run({ stateAt, ...options })
}

test('a crash loop ends after 90 s, although the kubelet removes the crashed containers', async () => {
  const { seconds, reasons, notices } = await crashUnderKata()()
  expect([seconds < 95, reasons.join()]).toEqual([true, expect.stringContaining('exit code 7')])
  expect(notices.join()).not.toContain('undefined')
  expect(reasons.at(-1)).toMatch(/log: kubectl logs app-[\w-]+ -c app --context=test$/)
})

test('the command for a crashed container’s log decrypts it if the release has a recipient', async () => {
  const recipient = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'
  const tables = `\n[container_guard]\nlogs_to = ["${recipient}"]\n`
  const manifest = parsePod(toYaml(manifestOf('Deployment', { tables })))
  const expected = { ...expectManifest(manifest, []), originOf: () => 'current' }
  const { reasons } = await crashUnderKata()({ expected })
  expect(reasons.at(-1)).toMatch(/run: kubectl logs app-[\w-]+ -c app \| eigenx-tee logs$/)
})

test('a pod whose first container is being started is not said to wait for a VM', async () => {
  const { edit, run } = open('Deployment, healthy')
  const state = edit(({ pods }) => {
    pods[0].status = {
      phase: 'Pending',
      conditions: [
        { type: 'PodScheduled', status: 'True' },
        { type: 'PodReadyToStartContainers', status: 'False' },
      ],
      containerStatuses: [{ name: 'app', state: { waiting: { reason: 'ContainerCreating' } } }],
    }
  })
  const { reasons } = await run({ stateAt: () => state, timeout: 5 })
  expect(reasons[0]).toMatch(/ is starting \(VM, volume, image or key\)\.$/)
  expect(reasons.join()).not.toContain('kubectl logs')
})
