/** A peer pod's claim, which `release prepare` moves to a disk server. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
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
    expect(labels).toEqual({ ...service.spec.selector, ...term.labelSelector.matchLabels })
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

  it('are shown by inspect as the guest mounts them, with what the cluster can do', () => {
    const { runs, warnings, reviews, problem } = inspect({ containers: services })
    expect(runs.filter(([label]) => /volume|disk/.test(label))).toEqual([
      ['persistent volume', '/app (data/app)'],
      ['persistent volume', '/db (data/db)'],
      ['disk server', expect.stringContaining('web-disk (outside the TEE')],
    ])
    expect(warnings.join()).toMatch(/NBD client.*which blocks.*stall.*roll back/)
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
