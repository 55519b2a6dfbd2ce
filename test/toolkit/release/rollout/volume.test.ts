/** What `deploy` says of a volume. test/cluster/disk-server.long.test.ts gives it a real disk server. */
import { expect, it } from 'vitest'
import { finding } from '../../../../policy/findings.ts'
import { Claim, Event, Pod, Workload } from '../../../../toolkit/release/rollout/objects.ts'
import { listPodObstacles } from '../../../../toolkit/release/rollout/pods.ts'
import {
  adviseOnBlankDisks,
  explainContainer,
  listServerObstacles,
} from '../../../../toolkit/release/rollout/volume.ts'

const podOf = (status: object) =>
  Pod.parse({
    metadata: {
      ...{ name: 'web-disk-0', creationTimestamp: '2027-01-01T00:00:00Z' },
      ownerReferences: [{ kind: 'StatefulSet', name: 'web-disk' }],
    },
    status,
  })
const READY = podOf({ conditions: [{ type: 'Ready', status: 'True' }] })

function explain(state: object, lastState = {}) {
  const pod = podOf({ containerStatuses: [{ name: 'app', state, lastState }] })
  return listPodObstacles(pod, []).map((one) => explainContainer(one, pod, true))
}
const refused = (code: string) => {
  const message = `failed to create containerd task: rpc error: eigenx-tee: the container does not start, because its volume is not open (${code}): why. Hint.`
  const terminated = { reason: 'StartError', exitCode: 128, message }
  return explain({ waiting: { reason: 'CrashLoopBackOff' } }, { terminated })
}

it('the guest’s refusal is quoted alone, and deploy waits only for one that can pass', () => {
  const text = expect.stringMatching(/^kubectl: .*app: its volume is not open \(wrong-key\): why/)
  expect(refused('wrong-key')).toMatchObject([{ text, patienceSeconds: 90 }])
  expect(refused('in-use')).toMatchObject([{ patienceSeconds: Number.POSITIVE_INFINITY }])
})

it.each([
  'failed to inject devices after CDI timeout of 100 seconds',
  'CreateContainerRequest timed out',
  'rpc error: code = DeadlineExceeded',
  'create container timeout',
])('a guest that gives no reason may be an older one: %s', (message) => {
  expect(explain({ waiting: { reason: 'RunContainerError', message } })).toMatchObject([
    { next: expect.stringContaining('podVM may be of 0.6.0') },
  ])
})

function describeServer(pods: Pod[], status: object, claim?: object, events: object[] = []) {
  const workload = Workload.parse({ metadata: { generation: 2 }, spec: {}, status })
  const kubectl = (args: string) => `kubectl ${args}`
  const expected = { kind: 'Deployment', name: 'web', kubectl, originOf: () => 'current' as const }
  const claims = claim ? [Claim.parse({ metadata: { name: 'data' }, spec: {}, ...claim })] : []
  return listServerObstacles(
    { expected, workload, events: events.map((one) => Event.parse(one)) },
    { server: { name: 'web-disk', perReplica: false }, workload, pods, claims },
  )
    .map(({ text }) => text)
    .join('\n')
}
const UPDATED = { observedGeneration: 2, updatedReplicas: 1 }

it('a ready server counts only once it has the applied template', () => {
  expect(describeServer([READY], UPDATED)).toBe('')
  expect(describeServer([READY], { ...UPDATED, observedGeneration: 1 })).toContain('not ready yet')
  expect(describeServer([READY], { observedGeneration: 2 })).toContain('not ready yet')
})

it('a claim without a disk is named, with its provisioner’s error', () => {
  const involvedObject = { kind: 'PersistentVolumeClaim', name: 'data' }
  const event = { involvedObject, reason: 'ProvisioningFailed', message: 'quota' }
  expect(
    describeServer([podOf({})], UPDATED, { spec: { storageClassName: 'gp3' } }, [event]),
  ).toMatch(/StorageClass gp3\.\nkubectl: Claim data, ProvisioningFailed: quota$/)
  expect(describeServer([podOf({})], UPDATED, { status: { phase: 'Lost' } })).toContain('lost its')
})

it('the advice on blank disks follows only a start that may have formatted one', () => {
  const open = { findings: [finding('BLANK_VOLUME', '')] }
  expect(adviseOnBlankDisks(open, { status: 'deployed' }, [READY]).join()).toContain(
    'volume_create',
  )
  expect([
    ...adviseOnBlankDisks(open, { status: 'applied' }, []),
    ...adviseOnBlankDisks(open, { status: 'not-ready' }, [READY]),
    ...adviseOnBlankDisks({ findings: [] }, { status: 'deployed' }, [READY]),
  ]).toEqual([])
})
