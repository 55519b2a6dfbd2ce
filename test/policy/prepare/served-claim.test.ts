/** A peer pod's claim, which `release prepare` moves to a disk server. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { nameServer } from '../../../helper/volume/network/locate.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { DISK_SERVER_IMAGE, nameDiskServer } from '../../../policy/prepare/disk-server.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { prepareWithManifest } from '../../../policy/prepare/prepare.ts'
import { parseQuantity } from '../../../policy/prepare/quantity.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { APP_IMAGE } from '../rule-sets/agent-requests.ts'
import { container, dataOf, type Manifest } from './kit.ts'
import { CONFIG, claim, claimSpec, DATA, VOLUMES } from './volume-kit.ts'

const FILES = { volumeMode: undefined }
const diskServer = { program: 'serve(`$1`)\r\n', image: DISK_SERVER_IMAGE }

const app = (changes: Manifest = {}) => container({ volumeMounts: [DATA], ...changes })
const workload = (kind: string, spec: Manifest, pod: Manifest) =>
  stringify({
    kind,
    metadata: { name: 'web', namespace: 'shop' },
    spec: {
      template: {
        metadata: { labels: { app: 'web' } },
        spec: { runtimeClassName: 'kata-remote', containers: [app()], ...pod },
      },
      ...spec,
    },
  })
const deployment = (pod: Manifest = {}, changes: Manifest = {}, spec: Manifest = {}) =>
  workload('Deployment', spec, { volumes: VOLUMES, ...pod }) + claim({ ...FILES, ...changes })
const template = (name: string, changes: Manifest = {}) => ({
  metadata: { name },
  spec: claimSpec({ ...FILES, ...changes }),
})

function release(
  podYaml: string,
  changes: Partial<Parameters<typeof prepareWithManifest>[0]> = {},
) {
  const made = prepareWithManifest({
    podYaml,
    files: { 'eigenx.toml': CONFIG },
    imageConfigs: { [APP_IMAGE]: {} },
    diskServer,
    ...changes,
  })
  expect(made.findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  const initdata = parseInitdata(Buffer.from(made.initdataToml))
  const objects = parseAllDocuments(made.podYaml, { version: '1.1' }).map((one) => one.toJS())
  const [program, service, server] = objects.slice(-3)
  return {
    ...{ made, initdata, objects, program, service, server },
    pod: objects[0].spec.template.spec,
    serverPod: server?.spec.template?.spec,
    volume: parseEigenxToml(initdata.data['eigenx.toml'] ?? '').volume,
    warnings: made.findings.filter(({ severity }) => severity === 'warn').map(({ code }) => code),
  }
}

describe('a Deployment’s claim', () => {
  const { made, objects, pod, volume, program, service, server, serverPod } = release(deployment())

  it('leaves the pod, whose policy admits no disk', () => {
    const [placeholder] = pod.volumes
    expect(pod.volumes).toEqual([{ name: placeholder.name, emptyDir: { medium: 'Memory' } }])
    expect(pod.containers[0].volumeDevices).toBeUndefined()
    expect(pod.containers[0].env.at(-1).value).toBe('eigenx.dev/volume=0')
    expect([pod.affinity, objects[0].spec.strategy]).toEqual([undefined, { type: 'Recreate' }])
    expect(Object(dataOf(made.policyRego)).containers[0].mounts).toContainEqual(
      expect.objectContaining({ destination: '/data', kind: 'scratch', read_only: true }),
    )
    expect(volume?.server).toEqual({ name: 'web-disk', perReplica: false })
    expect(made.claim).toMatchObject({ id: 'shop/db', bytes: 2 ** 30 })
    expect(objects[1].spec).toEqual(claimSpec(FILES))
  })

  it('goes to one server, which keeps away from another server of that claim', () => {
    expect(server).toMatchObject({
      kind: 'StatefulSet',
      metadata: { name: 'web-disk', namespace: 'shop' },
      spec: { serviceName: 'web-disk', replicas: 1, podManagementPolicy: 'Parallel' },
    })
    expect(server.spec.updateStrategy).toBeUndefined()
    expect(serverPod.runtimeClassName).toBeUndefined()
    expect(serverPod.volumes[1].persistentVolumeClaim).toEqual({ claimName: 'db' })
    expect(serverPod.containers[0].args).toEqual(['/claim', '$(POD).$(NAMESPACE)', '1073741824'])
    const { labels } = server.spec.template.metadata
    const [term] = serverPod.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution
    expect(labels).toMatchObject({ ...service.spec.selector, ...term.labelSelector.matchLabels })
    expect(labels.app).toBeUndefined()
    expect(service.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
  })

  it('gets another ConfigMap for another program, and the same release', () => {
    expect(atob(program.binaryData['server.cjs'])).toBe(diskServer.program)
    expect(serverPod.volumes[0].configMap.name).toBe(program.metadata.name)
    const next = release(deployment(), { diskServer: { program: 'next', image: 'mirror/node' } })
    expect(next.program.metadata.name).not.toBe(program.metadata.name)
    expect(next.serverPod.containers[0].image).toBe('mirror/node')
    expect(next.made.initdataSha384).toBe(made.initdataSha384)
  })

  it('replaces the app’s pod when it gets another name', () => {
    const next = release(deployment().replaceAll('ame: db', 'ame: restored'))
    expect(next.made.initdataSha384).toBe(made.initdataSha384)
    expect(next.objects[0].spec.template).not.toEqual(objects[0].spec.template)
  })

  it('leaves the app as the file’s workload', () => {
    expect(parsePod(made.podYaml).name).toBe('web')
  })

  it('is free for a restore while the app has no replica', () => {
    expect(release(deployment({}, {}, { replicas: 0 })).server.spec.replicas).toBe(0)
  })
})

it('each replica of a StatefulSet gets a server, and no retention policy deletes its claim', () => {
  const data = template('data', { dataSource: { kind: 'VolumeSnapshot', name: 'monday' } })
  const spec = {
    replicas: 3,
    ordinals: { start: 5 },
    persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
    volumeClaimTemplates: [template('unused'), data],
  }
  const { objects, server, serverPod, volume, made } = release(workload('StatefulSet', spec, {}))
  expect(objects[0].spec.volumeClaimTemplates).toEqual([template('unused')])
  expect(server.spec).toMatchObject({ replicas: 3, ordinals: { start: 5 } })
  expect(server.spec.volumeClaimTemplates).toEqual([data])
  expect(server.spec.persistentVolumeClaimRetentionPolicy).toBeUndefined()
  expect(serverPod.containers[0].volumeMounts[1]).toEqual({ name: 'data', mountPath: '/claim' })
  expect([volume?.server?.perReplica, made.claim?.id]).toEqual([true, 'shop/data-web-disk-N+5'])
  const scaled = release(workload('StatefulSet', { volumeClaimTemplates: [data] }, {}))
  expect(scaled.objects[0].spec.volumeClaimTemplates).toBeUndefined()
  expect(scaled.server.spec).not.toHaveProperty('replicas')
})

it('the server keeps to the app’s nodes, and outlives the app', () => {
  const placement = {
    nodeSelector: { 'topology.kubernetes.io/zone': 'a' },
    tolerations: [{ key: 'pool', operator: 'Exists' }],
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } },
    imagePullSecrets: [{ name: 'mirror' }],
  }
  const pod = { ...placement, terminationGracePeriodSeconds: 100 }
  const { serverPod } = release(deployment(pod, { accessModes: ['ReadWriteOncePod'] }))
  expect(serverPod).toMatchObject({ ...placement, terminationGracePeriodSeconds: 145 })
  expect(serverPod.affinity.podAntiAffinity).toBeUndefined()
})

it('the server has limits, and stays out of service meshes', () => {
  const { server, serverPod, service } = release(deployment())
  expect(serverPod.containers[0].resources.limits).toEqual({ cpu: '1', memory: '256Mi' })
  expect(server.spec.template.metadata).toMatchObject({
    labels: { 'sidecar.istio.io/inject': 'false', 'istio.io/dataplane-mode': 'none' },
    annotations: { 'linkerd.io/inject': 'disabled' },
  })
  expect(service.spec.ports[0].appProtocol).toBe('tcp')
})

describe('the servers of a StatefulSet', () => {
  const own = { matchLabels: { app: 'web' } }
  const labelSelector = { matchLabels: { 'eigenx.dev/disk-server': 'web-disk' } }
  const set = (spec: Manifest, pod: Manifest = {}, ...others: Manifest[]) => {
    const first = workload(
      'StatefulSet',
      { volumeClaimTemplates: [template('data')], ...spec },
      pod,
    )
    return release([first, ...others.map((one) => stringify(one))].join('---\n'))
  }
  const scaler = (kind: string, spec: Manifest, name = 'web') => ({
    ...{ kind, metadata: { name: 'scaler' } },
    spec: { scaleTargetRef: { kind: 'StatefulSet', name }, ...spec },
  })
  const hpa = scaler('HorizontalPodAutoscaler', { minReplicas: 3, maxReplicas: 6 })
  const budget = (spec: Manifest) => ({
    ...{ kind: 'PodDisruptionBudget', metadata: { name: 'web' } },
    spec: { selector: own, ...spec },
  })

  it.each([
    [2, hpa, 6],
    [undefined, hpa, 6],
    [8, hpa, 8],
    [0, hpa, 0],
    [0, scaler('ScaledObject', { maxReplicaCount: 5 }), 5],
    [1, scaler('ScaledObject', {}), 100],
    [2, scaler('HorizontalPodAutoscaler', { maxReplicas: 6 }, 'other'), 2],
  ])('are as many as its autoscaler may start (%#)', (replicas, autoscaler, count) => {
    const { server, made } = set({ replicas }, {}, autoscaler)
    expect(server.spec.replicas).toBe(count)
    expect(made.findings.some(({ message }) => message.includes(`${count} disk servers`))).toBe(
      count > (replicas ?? 1),
    )
  })

  it('prefer to keep apart as the app’s replicas do', () => {
    const expression = { matchExpressions: [{ key: 'app', operator: 'In', values: ['web'] }] }
    const other = { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['web'] }] }
    const podAntiAffinity = {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'host', labelSelector: expression },
        { topologyKey: 'rack', labelSelector: other },
      ],
      preferredDuringSchedulingIgnoredDuringExecution: [
        { weight: 7, podAffinityTerm: { topologyKey: 'zone', labelSelector: own } },
      ],
    }
    const zones = { topologyKey: 'zone', maxSkew: 1, labelSelector: own }
    const topologySpreadConstraints = [
      { ...zones, whenUnsatisfiable: 'DoNotSchedule', minDomains: 3 },
      { ...zones, whenUnsatisfiable: 'ScheduleAnyway' },
    ]
    const { serverPod } = set({}, { affinity: { podAntiAffinity }, topologySpreadConstraints })
    expect(serverPod.affinity.podAntiAffinity).toEqual({
      preferredDuringSchedulingIgnoredDuringExecution: [
        { weight: 100, podAffinityTerm: { topologyKey: 'host', labelSelector } },
        { weight: 7, podAffinityTerm: { topologyKey: 'zone', labelSelector } },
      ],
    })
    expect(serverPod.topologySpreadConstraints).toEqual([
      { ...zones, whenUnsatisfiable: 'ScheduleAnyway', labelSelector },
    ])
  })

  it.each([
    [[budget({ maxUnavailable: 1 })], { maxUnavailable: 1 }],
    [[budget({ minAvailable: '50%' })], { minAvailable: '50%' }],
    [[budget({ minAvailable: 2 }), hpa], { maxUnavailable: 1 }],
    [[budget({ maxUnavailable: '50%' }), hpa], { maxUnavailable: 2 }],
    [[budget({ minAvailable: 1, selector: { matchLabels: { app: 'other' } } })], undefined],
    [[budget({ minAvailable: 1, selector: {} })], undefined],
  ])('get the app’s disruption budget, unless it covers them already (%#)', (others, limits) => {
    const added = set({ replicas: 3 }, {}, ...others).objects.find(
      ({ kind, metadata }) => kind === 'PodDisruptionBudget' && metadata.name === 'web-disk',
    )
    expect(added?.spec).toEqual(limits && { ...limits, selector: labelSelector })
  })

  it('take the app’s protections against eviction, and no other annotation', () => {
    const kept = { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' }
    const annotations = { ...kept, 'karpenter.sh/do-not-disrupt': 'false', other: 'x' }
    const pod = { runtimeClassName: 'kata-remote', containers: [app()] }
    const { server } = set({ template: { metadata: { annotations }, spec: pod } })
    expect(server.spec.template.metadata.annotations).toEqual({
      ...release(deployment()).server.spec.template.metadata.annotations,
      ...kept,
    })
  })
})

describe('a mounted file that the guest could take for the pod’s own', () => {
  const mounting = (mountPath: string, text: string, isPerReplica = false) => {
    const mount = { name: 'own', mountPath, subPath: 'file' }
    const containers = [app({ volumeMounts: [DATA, mount] })]
    const own = { name: 'own', configMap: { name: 'own', items: [{ key: 'k', path: 'file' }] } }
    const yaml = isPerReplica
      ? workload(
          'StatefulSet',
          { volumeClaimTemplates: [template('data')] },
          { containers, volumes: [own] },
        )
      : deployment({ containers, volumes: [...VOLUMES, own] })
    const map = { kind: 'ConfigMap', metadata: { name: 'own' }, data: { k: text } }
    return () => release(`${yaml}---\n${stringify(map)}`)
  }
  const resolvConf = (namespace: string) =>
    `search ${namespace}.svc.cluster.local\nnameserver 10.96.0.10\n`

  it.each([
    ['/etc/resolv.conf', 'nameserver 192.0.2.53\n', false],
    ['/app/resolv.conf', resolvConf('other'), false],
    ['/etc/resolv.conf', 'search shop.svc.cluster.local\n', false],
    ['/etc/hostname', 'web-0', true],
  ])('is refused if it would hide the server: %s with %j', (...args) => {
    expect(mounting(...args)).toThrow(/finds its disk server/)
  })

  it('is accepted if the guest finds its server with it', () => {
    const files = { hostname: 'web', resolvConf: resolvConf('shop') }
    expect(nameServer({ name: 'web-disk', perReplica: false }, files).disk).toBe('web-disk-0.shop')
    expect(mounting('/etc/resolv.conf', files.resolvConf)).not.toThrow()
    expect(mounting('/etc/hostname', files.hostname)).not.toThrow()
  })
})

it('the server’s image is the helper’s base image', () => {
  const file = readFileSync(new URL('../../../helper/deploy/Dockerfile', import.meta.url), 'utf8')
  expect(file).toContain(`\nFROM ${DISK_SERVER_IMAGE.replace('docker.io/library/', '')}\n`)
})

it('a server’s name suits a Service and a StatefulSet, and differs between workloads', () => {
  const long = 'a'.repeat(48)
  const names = ['web', '1web', 'a.b', 'a-b', '', long, `${long}b`].map(nameDiskServer)
  for (const name of names) expect(name).toMatch(/^[a-z][-a-z0-9]{0,50}[a-z0-9]$/)
  expect(new Set(names).size).toBe(names.length)
})

describe('several containers and folders', () => {
  const user = (name: string, id: number, mount: Manifest, changes: Manifest = {}) =>
    app({
      name,
      securityContext: { runAsUser: id, runAsGroup: id },
      volumeMounts: [{ name: 'data', mountPath: `/${name}`, ...mount }],
      ...changes,
    })
  const services = [user('app', 1000, { subPath: 'app' }), user('db', 999, { subPath: './db/' })]
  const backup = user('backup', 0, { readOnly: true }, { restartPolicy: 'Always' })
  const inspect = (pod: Manifest) => toWorkload(release(deployment(pod)).initdata)

  it('share the volume, and each folder belongs to its writer', () => {
    const { volume, pod, warnings } = release(
      deployment({ containers: services, initContainers: [backup] }),
    )
    expect(volume?.mounts).toEqual([
      { container: 0, path: '/app', readOnly: false, subPath: 'app', uid: 1000 },
      { container: 1, path: '/db', readOnly: false, subPath: 'db', uid: 999 },
      { container: 2, path: '/backup', readOnly: true },
    ])
    expect(JSON.stringify(pod)).not.toContain('subPath')
    expect(warnings).not.toContain('VOLUME_NOT_WRITABLE')
  })

  it('get a warning for a second user of one folder, and for a liveness probe', () => {
    const other = user('other', 7, { subPath: 'db' }, { livenessProbe: { tcpSocket: { port: 1 } } })
    const { warnings } = release(deployment({ containers: [...services, other] }))
    expect(warnings).toEqual(expect.arrayContaining(['VOLUME_NOT_WRITABLE', 'VOLUME_LIVENESS']))
  })

  it.each([
    [{}, true],
    [{ subPath: 'a' }, true],
    [{ readOnly: true }, false],
    [{ subPath: 'a/db' }, false],
    [{ subPath: 'a/d' }, false],
  ])('get a warning if a container with the mount %j can replace a subPath: %s', (mount, warns) => {
    const containers = [user('db', 0, { subPath: 'a/db' })]
    const { warnings } = release(
      deployment({ containers, initContainers: [user('restore', 0, mount)] }),
    )
    expect(warnings.includes('VOLUME_SUB_PATH')).toBe(warns)
  })

  it('are shown by inspect as the guest mounts them, with what the cluster can do', () => {
    const { runs, warnings, reviews, problem } = inspect({ containers: services })
    expect(runs.filter(([label]) => /volume|disk/.test(label))).toEqual([
      ['persistent volume', '/app (data/app)'],
      ['persistent volume', '/db (data/db)'],
      ['disk server', expect.stringContaining('web-disk (outside the TEE')],
    ])
    expect(warnings.join()).toMatch(/read and replace.*which blocks.*stall.*roll back/)
    expect([problem, JSON.stringify(reviews).includes('one volume at')]).toEqual([undefined, false])
  })

  it('need a review where one file appears at two paths', () => {
    const { pod } = inspect({ containers: services, initContainers: [backup] })
    expect(pod.sharedPaths).toEqual([
      ['/app/', '/backup/'],
      ['/backup/', '/db/'],
    ])
  })
})

it('a claim that is not in the file gets a warning, and its server no size', () => {
  const { warnings, serverPod } = release(workload('Deployment', {}, { volumes: VOLUMES }))
  expect(warnings).toContain('CLAIM_NOT_CHECKED')
  expect(serverPod.containers[0].args).toHaveLength(2)
})

it('an emptyDir beside a served volume stays on disk', () => {
  const containers = [app({ volumeMounts: [DATA, { name: 'tmp', mountPath: '/tmp' }] })]
  const tmp = { name: 'tmp', emptyDir: {} }
  expect(release(deployment({ containers, volumes: [...VOLUMES, tmp] })).pod.volumes[0]).toEqual(
    tmp,
  )
})

it('on the simulator, the claim’s mode decides which kind of volume it is', () => {
  const serverOf = (volumeMode?: string) =>
    release(deployment({ runtimeClassName: undefined }, { volumeMode }), { isSimulated: true })
      .volume?.server?.name
  expect([serverOf(), serverOf('Block')]).toEqual(['web-disk', undefined])
})

const sized = (storage: unknown) => deployment({}, { resources: { requests: { storage } } })
// biome-ignore format: one case a line
it.each([
  ['a block claim', deployment({}, { volumeMode: 'Block' }), /volumeMode: Block, but/],
  ['ReadWriteMany', deployment({}, { accessModes: ['ReadWriteMany'] }), /ReadWriteMany/],
  ['two replicas on one claim', deployment({}, {}, { replicas: 2 }), /Several pods/],
  ['a small claim', sized('63Mi'), /at least 64Mi/],
  ['a size that is no quantity', sized('10 GB'), /at least 64Mi/],
  ['the node’s DNS', deployment({ dnsPolicy: 'Default' }), /cluster’s DNS/],
  ['a Service with the server’s name', `${deployment()}---\n{ kind: Service, metadata: { name: web-disk } }`, /Service "web-disk"/],
])('%s is refused', (_, yaml, reason) => {
  expect(() => release(yaml)).toThrow(reason)
})

it('quantities are read as Kubernetes reads them', () => {
  const texts = [
    '1.5Gi',
    '500M',
    '1k',
    '1e9',
    '2E3',
    1024,
    '1500m',
    '1K',
    '1gi',
    '-1',
    '9Ei',
    '',
    undefined,
  ]
  expect(texts.map(parseQuantity)).toEqual([
    ...[1.5 * 2 ** 30, 5e8, 1000, 1e9, 2000, 1024, 2],
    ...Array(6).fill(undefined),
  ])
})
