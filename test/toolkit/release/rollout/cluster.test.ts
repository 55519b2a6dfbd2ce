/** What `deploy` sends to kubectl, and what it leaves alone. */
import { gunzipSync, gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { INITDATA_ANNOTATION } from '../../../../policy/initdata/parse.ts'
import type { Io } from '../../../../toolkit/io.ts'
import { applyManifest } from '../../../../toolkit/release/deploy/apply.ts'
import { openCluster } from '../../../../toolkit/release/deploy/cluster.ts'
import type { Preparation } from '../../../../toolkit/release/prepare/prepare.ts'
import type { Kubectl } from '../../../../toolkit/release/rollout/kubectl.ts'
import { readerOf } from '../kit.ts'
import { manifestOf, toYaml } from './manifests.ts'

/** @param responses - By the start of kubectl's arguments. A string is an error. */
async function open(objects: object[], responses: Record<string, object | string>) {
  const applied: object[][] = []
  const said: string[] = []
  const run: Kubectl['run'] = async (args, input = '') => {
    const line = args.join(' ')
    if (args[0] === 'apply') applied.push(parseAllDocuments(input).map((one) => one.toJS()))
    const response = Object.entries(responses).find(([start]) => line.startsWith(start))?.[1]
    if (typeof response === 'string') return { isOk: false, out: '', err: response }
    return { isOk: true, out: response ? JSON.stringify(response) : '', err: '' }
  }
  const io: Io = { ...readerOf({}), err: (line) => void said.push(line) }
  const options = { probe: false, timeout: 0 }
  const target = await openCluster(io, { context: 'test', run }, 'release', options)
  const release = {
    prepared: { podYaml: toYaml(...objects), findings: [] },
    release: {},
    options: {},
  } as never as Preparation
  const start = () => target.start(release, new AbortController().signal)
  return { applied, said, start, check: () => target.check(release) }
}

test('a Pod of an earlier release is not changed in place', async () => {
  const { applied, start } = await open([manifestOf('Pod')], {
    'get -f': manifestOf('Pod', { release: 'old' }),
  })
  const { status, reasons } = await start()
  expect([status, applied]).toEqual(['not-ready', []])
  expect(reasons.at(-1)).toBe('Run "kubectl delete pod app --context=test", then deploy again.')
})

test('a Job that cannot change is refused before publishing, with the command to delete it', async () => {
  const { check } = await open([manifestOf('Job')], {
    'get -f': manifestOf('Job'),
    apply: 'The Job "app" is invalid: spec.template: Invalid value: {}: field is immutable',
  })
  expect((await check()).join('\n')).toMatch(/^kubectl: .*immutable\n.*\n.*kubectl delete job app /)
})

test.each([
  ['kube-controller-manager', undefined],
  ['vpa-recommender', undefined],
  ['k3s', undefined],
  ['kubectl', 2],
])(
  'if autoscalers cannot be listed and %s has scaled, replicas is %s',
  async (manager, replicas) => {
    const fieldsV1 = { 'f:spec': { 'f:replicas': {} } }
    const managedFields = [{ manager, operation: 'Update', subresource: 'scale', fieldsV1 }]
    const live = manifestOf('Deployment', { spec: { replicas: 7 } })
    const { applied, check } = await open([manifestOf('Deployment', { spec: { replicas: 2 } })], {
      'get -f': { ...live, metadata: { name: 'app', managedFields } },
      'get horizontalpodautoscalers': 'Error from server (Forbidden)',
    })
    await check()
    expect(applied.flat().map((one) => Object(one).spec.replicas)).toEqual([replicas])
  },
)

test.each([
  ['Deployment', {}, 'not-ready'],
  ['Job', { ttlSecondsAfterFinished: 86_400 }, 'not-ready'],
  ['Job', { ttlSecondsAfterFinished: 0 }, 'applied'],
] as const)('a %s with %j that is gone after the apply is %s', async (kind, spec, expected) => {
  const { start } = await open([manifestOf(kind, { spec })], {
    [`get ${kind}/app`]: 'Error from server (NotFound): not found',
  })
  expect((await start()).status).toBe(expected)
})

test.each(['new', 'old'] as const)(
  'only the same initdata keeps its live compression: %s',
  async (release) => {
    const annotationsOf = (object: unknown) => Object(object).spec.template.metadata.annotations
    const [wanted, live] = [manifestOf('Deployment'), manifestOf('Deployment', { release })]
    const toml = gunzipSync(Buffer.from(annotationsOf(live)[INITDATA_ANNOTATION], 'base64'))
    annotationsOf(live)[INITDATA_ANNOTATION] = gzipSync(toml, { level: 0 }).toString('base64')
    const { applied, check } = await open([wanted], { 'get -f': live })
    await check()
    expect(applied.flat().map(annotationsOf)).toEqual([
      annotationsOf(release === 'new' ? live : wanted),
    ])
  },
)

test('pods that cannot be read are not ready, and kubectl’s error is quoted', async () => {
  const { start } = await open([manifestOf('Deployment')], { 'get pods': 'denied\nWallet: 0x11' })
  expect(await start()).toMatchObject({
    status: 'not-ready',
    reasons: expect.arrayContaining(['kubectl: denied Wallet: 0x11']),
  })
})

test.each([
  [3, 'not-ready'],
  [1, 'applied'],
])('a Rollout of Argo that wants %i pods and has one is %s', async (replicas, expected) => {
  const type = { apiVersion: 'argoproj.io/v1alpha1', kind: 'Rollout' }
  const rollout = { ...manifestOf('Deployment', { spec: { replicas } }), ...type }
  const { annotations } = Object(rollout).spec.template.metadata
  const pod = {
    metadata: {
      ...{ name: 'app-abc-1', creationTimestamp: '2001-01-01T00:00:00Z', annotations },
      labels: { 'rollouts-pod-template-hash': 'abc' },
      ownerReferences: [{ kind: 'ReplicaSet', name: 'app-abc', controller: true }],
    },
    status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
  }
  const status = { observedGeneration: '2', updatedReplicas: 1 }
  const { start } = await open([rollout], {
    'get Rollout.v1alpha1.argoproj.io/app': { ...rollout, metadata: { generation: 2 }, status },
    'get pods': { items: [pod] },
  })
  expect((await start()).status).toBe(expected)
})

const TIMED_OUT = 'Unable to connect to the server: net/http: TLS handshake timeout'

test('nothing is applied unless the live objects can be read', async () => {
  const { applied, start } = await open([manifestOf('Deployment')], { 'get -f': TIMED_OUT })
  expect([(await start()).status, applied]).toEqual(['not-ready', []])
})

test.each([
  ['keda', undefined],
  ['k9s', 2],
])('a Deployment that %s has scaled to zero gets the replicas %s', async (manager, replicas) => {
  const managedFields = [{ manager, subresource: 'scale' }]
  const live = manifestOf('Deployment', { spec: { replicas: 0 } })
  const { applied, check } = await open([manifestOf('Deployment', { spec: { replicas: 2 } })], {
    'get -f': { ...live, metadata: { name: 'app', managedFields } },
    'get horizontalpodautoscalers': { items: [{ spec: { scaleTargetRef: { name: 'app' } } }] },
  })
  await check()
  expect(applied.flat().map((one) => Object(one).spec.replicas)).toEqual([replicas])
})

test('a failed list of the namespace does not rule out pods of an earlier release', async () => {
  const { start } = await open([manifestOf('Deployment', { spec: { replicas: 0 } })], {
    'get pods -o': TIMED_OUT,
    'get pods': { items: [] },
  })
  expect((await start()).status).toBe('not-ready')
})

test('a repeated variable is applied on the client’s side, also if a kuberc file prefers the server’s', async () => {
  const run: Kubectl['run'] = async (args) => {
    const isOk = args.includes('--server-side=false')
    return { isOk, out: '', err: isOk ? '' : '.env: duplicate entries for key [name="LEVEL"]' }
  }
  const result = await applyManifest(run, toYaml(manifestOf('Deployment')), [], 'apply')
  expect(result.isOk).toBe(true)
})

const serviceOf = (name: string, spec: object = {}) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { type: 'LoadBalancer', selector: { app: 'app' }, ...spec },
})

test.each([
  ['a load balancer that left the manifest', [], serviceOf('app'), ['app']],
  ['the UDP half of a load balancer', [serviceOf('app')], serviceOf('app-udp'), ['app-udp']],
  ['the load balancer of removed HTTPS', [], serviceOf('app-https'), ['app-https']],
  ['a load balancer of the manifest', [serviceOf('app')], serviceOf('app'), []],
  ['another app’s load balancer', [], serviceOf('app', { selector: { app: 'other' } }), []],
  ['a Service without a load balancer', [], serviceOf('app', { type: 'ClusterIP' }), []],
  ['a name that the host has made up', [], serviceOf('app; reboot'), []],
])('the Services to delete, with %s', async (_, services, live, names) => {
  const job = manifestOf('Job', { spec: { ttlSecondsAfterFinished: 0 } })
  const { start, said } = await open([job, ...services], {
    'get service/': { apiVersion: 'v1', kind: 'List', items: [live] },
    'get Job/app': 'Error from server (NotFound): not found',
  })
  expect((await start()).status).toBe('applied')
  expect(said.join('\n').match(/(?<=kubectl delete service ).*(?= --context=test)/g) ?? []).toEqual(
    names,
  )
})
