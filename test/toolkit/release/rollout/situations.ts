/**
 * Kinds of workloads in each situation, and the result of `deploy`. `test/cluster/rollouts.long.test.ts`
 * brings each about in a real cluster, and `replay.test.ts` replays what kubectl printed there.
 * @module
 */
import { WAIT } from '../../../cluster/images.ts'
import { IMAGE, KINDS, type Kind, manifestOf, type Variant } from './manifests.ts'

/** An object to apply, kubectl's arguments, or the pods to wait for. */
export type Step = { apply: object } | { kubectl: string } | Wait
/** `pods`: the release and state of each pod, sorted. `sees`: a text in the namespace's objects. */
export type Wait = { pods: string; sees?: string }

export type Situation = {
  /** Before `deploy` applies `manifest`. */
  before?: readonly Step[]
  manifest: object
  after?: readonly Step[]
  /** Recorded in this order. The replay shows each for ten seconds, and then starts again. */
  states: readonly Wait[]
  /** What the operators have. Default: receipts for every pod. */
  receipts?: 'refusals' | 'earlier' | 'none'
  status: string
  /** Matches the reasons, one on each line. */
  says?: RegExp
  /** The most seconds until the result. The timeout is 600. */
  within: number
}

const CRASH: Variant = { script: 'echo no database > /dev/termination-log; exit 3' }
const TOO_LARGE: Variant = { container: { resources: { requests: { cpu: '1000' } } } }
const ABSENT = IMAGE.replace('shell', 'absent')
const ON_DELETE = { updateStrategy: { type: 'OnDelete' } }
const QUOTA = {
  apply: {
    ...{ apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'quota' } },
    spec: { hard: { pods: '0' } },
  },
}
const RUN_CRON_JOB = { kubectl: 'create job app-29000000 --from=cronjob/app' }
const IDLE = { status: 'applied', says: /^CronJob\/app starts no pod now\.$/, within: 0 }
const [UP, RETRY, TIMEOUT] = [32, 92, 602]

/** A Job that is healthy ends. */
const healthy = (kind: Kind): [Variant, Wait] =>
  kind === 'Job'
    ? [{ script: 'true' }, { pods: 'new Succeeded', sees: '"Complete"' }]
    : [{}, { pods: 'new ready' }]

const startOld = (kind: Kind, variant: Variant = {}, pods = 'old ready'): Step[] => [
  { apply: manifestOf(kind, { ...variant, release: 'old' }) },
  { pods },
]

function crashing(kind: Kind): Situation {
  const manifest = manifestOf(kind, CRASH)
  if (kind === 'Job') {
    const says = /exit code 3 no database\n.*BackoffLimitExceeded.*\n.*kubectl delete job app/
    const states = [{ pods: 'new Failed', sees: 'BackoffLimitExceeded' }]
    return { manifest, states, status: 'not-ready', says, within: 0 }
  }
  const states = [{ pods: kind === 'CronJob' ? 'new Failed' : 'new crashed' }]
  return { manifest, states, status: 'not-ready', says: /exit code 3 no database/, within: RETRY }
}

const LEFT_ON_OLD: Record<(typeof KINDS)[number], Situation> = {
  Deployment: {
    before: startOld('Deployment'),
    manifest: manifestOf('Deployment', { spec: { paused: true } }),
    states: [{ pods: 'old ready' }],
    ...{ status: 'not-ready', says: /is paused.*\n.*rollout resume Deployment\/app/, within: 0 },
  },
  StatefulSet: {
    before: startOld('StatefulSet'),
    manifest: manifestOf('StatefulSet', { spec: ON_DELETE }),
    states: [{ pods: 'old ready' }],
    ...{ status: 'not-ready', says: /OnDelete.*\n.*"kubectl delete pod app-0 /, within: 0 },
  },
  DaemonSet: {
    before: startOld('DaemonSet'),
    manifest: manifestOf('DaemonSet', { spec: ON_DELETE }),
    states: [{ pods: 'old ready' }],
    ...{ status: 'not-ready', says: /OnDelete.*\n.*"kubectl delete pod app-\w{5} /, within: 0 },
  },
  // A new secret changes nothing in a Job's manifest.
  Job: {
    manifest: manifestOf('Job', { script: 'true' }),
    states: [{ pods: 'new Succeeded', sees: '"Complete"' }],
    receipts: 'earlier',
    ...{ status: 'not-ready', says: /earlier release.*\n.*kubectl delete job app/, within: 0 },
  },
  CronJob: {
    before: [{ apply: manifestOf('CronJob', { release: 'old' }) }, RUN_CRON_JOB],
    manifest: manifestOf('CronJob'),
    states: [{ pods: 'old ready' }],
    ...{ status: 'applied', says: /Pod app-29000000-\w+ is still running an earlier/, within: 0 },
  },
  // As 0.6.0 left it: Kubernetes changes a Pod's annotations in place.
  Pod: {
    before: startOld('Pod'),
    manifest: manifestOf('Pod'),
    states: [{ pods: 'new ready' }],
    receipts: 'earlier',
    ...{ status: 'not-ready', says: /earlier release.*\n.*kubectl delete pod app/, within: 0 },
  },
}

function listBasic(kind: (typeof KINDS)[number]): [string, Situation][] {
  const [variant, state] = healthy(kind)
  const running = { manifest: manifestOf(kind, variant), states: [state] }
  const rows: Record<string, Situation> = {
    healthy: { ...running, status: 'deployed', within: UP },
    crashing: crashing(kind),
    unschedulable: {
      manifest: manifestOf(kind, TOO_LARGE),
      states: [{ pods: 'new Unschedulable' }],
      receipts: 'none',
      ...{ status: 'not-ready', says: /Unschedulable: .*Insufficient cpu/, within: TIMEOUT },
    },
    'refused by operators': {
      ...running,
      receipts: 'refusals',
      ...{ status: 'no-key', says: /3 operators refused .*TCB_TOO_OLD/, within: RETRY + 2 },
    },
  }
  // `deploy` does not wait for a CronJob's schedule, and its earlier Jobs say nothing about the next.
  const cronJob = kind === 'CronJob' && { after: [RUN_CRON_JOB], ...IDLE }
  return [
    ...Object.entries(rows).map(([title, row]): [string, Situation] => [
      `${kind}, ${title}`,
      { ...row, ...cronJob },
    ]),
    [`${kind}, left on the old release`, LEFT_ON_OLD[kind]],
  ]
}

const refusedByAdmission = (kind: Kind): [string, Situation] => [
  `${kind}, refused by admission`,
  {
    before: [QUOTA, { pods: '', sees: '"used"' }],
    manifest: manifestOf(kind),
    states: [{ pods: '', sees: 'exceeded quota' }],
    receipts: 'none',
    ...{ status: 'not-ready', says: /FailedCreate: .*exceeded quota/, within: RETRY },
  },
]

const ONCE = { volumes: [{ name: 'state', emptyDir: {} }] }
const MOUNT = { volumeMounts: [{ name: 'state', mountPath: '/state' }] }

const FURTHER: Record<string, Situation> = {
  'Deployment, crashing some seconds after each start': {
    manifest: manifestOf('Deployment', { script: 'sleep 15; exit 3' }),
    states: [{ pods: 'new restarted' }, { pods: 'new crashed' }],
    ...{ status: 'not-ready', says: /exit code 3/, within: RETRY + 20 },
  },
  'Deployment, healthy after one restart': {
    manifest: manifestOf('Deployment', {
      script: `test -e /state/once || { echo > /state/once; exit 1; }; ${WAIT}`,
      ...{ pod: ONCE, container: MOUNT },
    }),
    states: [{ pods: 'new restarted' }],
    ...{ status: 'deployed', within: UP },
  },
  'Deployment, ready without any receipt': {
    manifest: manifestOf('Deployment'),
    states: [{ pods: 'new ready' }],
    receipts: 'none',
    ...{ status: 'no-key', says: /Too few operators have seen a key request/, within: TIMEOUT },
  },
  'Deployment, one of two pods ready': {
    manifest: manifestOf('Deployment', {
      spec: { replicas: 2 },
      container: { ports: [{ containerPort: 1, hostPort: 30001 }] },
    }),
    states: [{ pods: 'new Unschedulable, new ready' }],
    ...{ status: 'not-ready', says: /^1 of 2 pods/, within: TIMEOUT },
  },
  'Deployment, old pod ready and new pod without an image': {
    before: startOld('Deployment'),
    manifest: manifestOf('Deployment', { container: { image: ABSENT } }),
    states: [{ pods: 'new not pulled, old ready' }],
    receipts: 'none',
    ...{ status: 'not-ready', says: /outdated, and still there.*\n.*absent/, within: RETRY },
  },
  'Deployment, old pod terminating': {
    before: startOld('Deployment', {
      script: 'sleep 9999',
      pod: { terminationGracePeriodSeconds: 9999 },
    }),
    manifest: manifestOf('Deployment'),
    states: [{ pods: 'new ready, old terminating' }],
    ...{ status: 'not-ready', says: /outdated, and still there/, within: TIMEOUT },
  },
  'Deployment, whose sandbox cannot be created': {
    before: [
      {
        apply: {
          ...{ apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass' },
          ...{ metadata: { name: 'no-vm' }, handler: 'no-vm' },
        },
      },
    ],
    manifest: manifestOf('Deployment', { pod: { runtimeClassName: 'no-vm' } }),
    states: [{ pods: 'new ContainerCreating', sees: 'FailedCreatePodSandBox' }],
    receipts: 'none',
    ...{ status: 'not-ready', says: /FailedCreatePodSandBox: .*no-vm/, within: TIMEOUT },
  },
  'Deployment, renamed': {
    before: startOld('Deployment', { name: 'former' }),
    manifest: manifestOf('Deployment'),
    states: [{ pods: 'new ready, old ready' }],
    ...{ status: 'not-ready', says: /"kubectl delete Deployment\/former /, within: UP },
  },
  'Deployment, beside a finished Job and another app with its labels': {
    before: [
      ...startOld('Job', { name: 'migration', ...CRASH }, 'old Failed'),
      ...startOld('Job', { name: 'other', appId: `0x${'cd'.repeat(20)}` }, 'old Failed, old ready'),
    ],
    manifest: manifestOf('Deployment'),
    states: [{ pods: 'new ready, old Failed, old ready' }],
    ...{ status: 'deployed', within: UP },
  },
  'Deployment, with a template that admission refuses and the same release': {
    before: [{ apply: manifestOf('Deployment') }, { pods: 'new ready' }, QUOTA],
    manifest: manifestOf('Deployment', { labels: { more: 'labels' } }),
    states: [{ pods: 'new ready', sees: 'ReplicaFailure' }],
    ...{ status: 'not-ready', says: /FailedCreate: .*quota/, within: RETRY },
  },
  'Deployment, overwritten with the old release': {
    manifest: manifestOf('Deployment'),
    after: [{ apply: manifestOf('Deployment', { release: 'old' }) }],
    states: [{ pods: 'old ready' }],
    ...{ status: 'not-ready', says: /somebody else has changed it/, within: 0 },
  },
  'Deployment, with no replica': {
    manifest: manifestOf('Deployment', { spec: { replicas: 0 } }),
    states: [{ pods: '' }],
    ...{ status: 'applied', says: /starts no pod now/, within: 0 },
  },
  'StatefulSet, healthy with OnDelete': {
    manifest: manifestOf('StatefulSet', { spec: ON_DELETE }),
    states: [{ pods: 'new ready' }],
    ...{ status: 'deployed', within: UP },
  },
  'StatefulSet, stuck behind a pod of a bad release': {
    before: startOld('StatefulSet', { container: { image: ABSENT } }, 'old not pulled'),
    manifest: manifestOf('StatefulSet'),
    states: [{ pods: 'old not pulled' }],
    ...{ status: 'not-ready', says: /"kubectl delete pod app-0 /, within: 17 },
  },
  'StatefulSet, stuck behind a pod of the same release': {
    before: [{ apply: manifestOf('StatefulSet', TOO_LARGE) }, { pods: 'new Unschedulable' }],
    manifest: manifestOf('StatefulSet'),
    states: [{ pods: 'new Unschedulable' }],
    ...{ status: 'not-ready', says: /"kubectl delete pod app-0 /, within: 17 },
  },
  'StatefulSet, with a partition': {
    before: startOld('StatefulSet', { spec: { replicas: 2 } }, 'old ready, old ready'),
    manifest: manifestOf('StatefulSet', {
      spec: { replicas: 2, updateStrategy: { rollingUpdate: { partition: 1 } } },
    }),
    states: [{ pods: 'new ready, old ready' }],
    ...{ status: 'not-ready', says: /Pod app-0 .* partition 1\.\nLower/, within: 0 },
  },
  'DaemonSet, without a node': {
    manifest: manifestOf('DaemonSet', { pod: { nodeSelector: { tee: 'yes' } } }),
    states: [{ pods: '' }],
    ...{ status: 'not-ready', says: /matches no node/, within: RETRY },
  },
  'ReplicaSet, left on the old release': {
    before: startOld('ReplicaSet'),
    manifest: manifestOf('ReplicaSet'),
    states: [{ pods: 'old ready' }],
    ...{ status: 'not-ready', says: /"kubectl delete pod app-\w{5} /, within: 0 },
  },
  'Job, still running': {
    manifest: manifestOf('Job'),
    states: [{ pods: 'new ready' }],
    ...{ status: 'deployed', within: UP },
  },
  'Job, succeeded at its second attempt': {
    manifest: manifestOf('Job', {
      script: 'test -e /state/once || { echo > /state/once; exit 1; }',
      pod: {
        volumes: [
          { name: 'state', hostPath: { path: '/var/lib/once', type: 'DirectoryOrCreate' } },
        ],
      },
      ...{ container: MOUNT, spec: { backoffLimit: 1 } },
    }),
    states: [{ pods: 'new Failed, new Succeeded', sees: '"Complete"' }],
    ...{ status: 'deployed', within: 0 },
  },
  'Job, whose pod is gone after its success': {
    manifest: manifestOf('Job', { script: 'true' }),
    after: [{ pods: 'new Succeeded', sees: '"Complete"' }, { kubectl: 'delete pods --all' }],
    states: [{ pods: '' }],
    receipts: 'none',
    ...{ status: 'no-key', says: /Too few operators/, within: 0 },
  },
  'Pod, failed for good': {
    manifest: manifestOf('Pod', { ...CRASH, pod: { restartPolicy: 'Never' } }),
    states: [{ pods: 'new Failed' }],
    ...{ status: 'not-ready', says: /exit code 3.*\n.*\n.*kubectl delete pod app/, within: 0 },
  },
}

export const SITUATIONS: readonly [title: string, Situation][] = [
  ...KINDS.flatMap(listBasic),
  ...(['Deployment', 'StatefulSet', 'DaemonSet', 'Job'] as const).map(refusedByAdmission),
  ...Object.entries(FURTHER),
]
