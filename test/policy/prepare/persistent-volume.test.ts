import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { APP_IMAGE, SIDE_IMAGE } from '../rule-sets/agent-requests.ts'
import { container, dataOf, type Manifest, podYaml, prepare } from './kit.ts'
import { CONFIG, claim, claimSpec, DATA, VOLUMES } from './volume-kit.ts'

const HOST_POWERS = ['PERSISTENT_VOLUME', 'BLANK_VOLUME']

const app = (changes: Manifest = {}) => container({ volumeMounts: [DATA], ...changes })
const init = (changes: Manifest = {}) => app({ name: 'init', ...changes })
const pod = (spec: Manifest = {}, containers = [app()], changes: Manifest = {}) =>
  podYaml({ volumes: VOLUMES, ...spec }, containers) + claim(changes)
const workload = (kind: string, spec: Manifest, podSpec: Manifest = { volumes: VOLUMES }) =>
  stringify({
    kind,
    metadata: { name: 'demo' },
    spec: {
      template: {
        metadata: { labels: { app: 'demo' } },
        spec: { containers: [app()], ...podSpec },
      },
      ...spec,
    },
  })
const statefulSet = (changes: Manifest = {}, podSpec: Manifest = {}) => {
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec(changes) }]
  return workload('StatefulSet', { replicas: 3, volumeClaimTemplates }, podSpec)
}

function release(yaml: string, changes: Partial<PrepareInput> = {}) {
  const made = prepare({ podYaml: yaml, files: { 'eigenx.toml': CONFIG }, ...changes })
  expect(made.findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  const toml = parseInitdata(utf8ToBytes(made.initdataToml)).data['eigenx.toml'] ?? ''
  const codes = made.findings.filter(({ severity }) => severity === 'warn').map(({ code }) => code)
  return {
    toml,
    volume: parseEigenxToml(toml).volume,
    objects: parseAllDocuments(made.podYaml).map((document) => document.toJS()),
    data: Object(dataOf(made.policyRego)),
    hostPowers: codes.filter((code) => HOST_POWERS.includes(code)),
    warnings: codes.filter((code) => !HOST_POWERS.includes(code)),
  }
}

describe('a block claim', () => {
  it('becomes a device, a read-only placeholder, a CDI variable and a table of eigenx.toml', () => {
    const { objects, volume, data, toml, warnings } = release(pod())
    const { volumes, containers } = objects[0].spec
    const placeholder = volumes[1].name
    expect(volumes).toEqual([...VOLUMES, { name: placeholder, emptyDir: { medium: 'Memory' } }])
    expect(containers[0]).toMatchObject({
      volumeDevices: [{ name: 'data', devicePath: '/dev/eigenx-volume' }],
      volumeMounts: [{ name: placeholder, mountPath: '/data', readOnly: true }],
      env: [{ name: 'MODE' }, { name: 'VISIBLE_CDI_DEVICES', value: 'eigenx.dev/volume=0' }],
    })
    expect(data.containers[0].env).toContain('VISIBLE_CDI_DEVICES=eigenx.dev/volume=0')
    expect(data.containers[0].mounts).toEqual([
      {
        destination: '/data',
        kind: 'persistent',
        medium: 'Memory',
        volume: placeholder,
        read_only: true,
      },
    ])
    expect(toml.startsWith(CONFIG)).toBe(true)
    const mounts = [{ container: 0, path: '/data', readOnly: false }]
    expect(volume).toEqual({ name: 'data', uid: 1000, gid: 1000, create: true, mounts })
    expect(warnings).toEqual([])
  })

  it('a StatefulSet’s claim template replaces the volume of the same name, and adds no affinity', () => {
    const { objects, volume } = release(statefulSet({}, { volumes: [{ name: 'data' }] }))
    expect(volume?.name).toBe('data')
    expect(objects[0].spec.template.spec.containers[0].volumeDevices).toHaveLength(1)
    expect(objects[0].spec.template.spec.affinity).toBeUndefined()
  })

  it('reaches each init container under its own number, and no other container', () => {
    const volumeMounts = [{ ...DATA, mountPath: '//mnt/./"ü"\\/', readOnly: true }, DATA]
    const spec = { initContainers: [init({ volumeMounts })] }
    const { objects, volume } = release(pod(spec, [container({ name: 'proxy' }), app()]))
    expect(volume?.mounts).toEqual([
      { container: 1, path: '/data', readOnly: false },
      { container: 2, path: '/mnt/"ü"\\', readOnly: true },
      { container: 2, path: '/data', readOnly: false },
    ])
    const { containers, initContainers } = objects[0].spec
    expect(containers[0]).toEqual(container({ name: 'proxy' }))
    expect(initContainers[0].env.at(-1).value).toBe('eigenx.dev/volume=2')
    expect(initContainers[0].volumeMounts[0].mountPath).toBe('/mnt/"ü"\\')
    expect(initContainers[0].volumeDevices).toHaveLength(1)
  })

  it('may be formatted unless the release forbids it', () => {
    expect(release(pod()).hostPowers).toEqual(HOST_POWERS)
    const { volume, hostPowers } = release(pod(), { volumeCreate: false })
    expect(volume?.create).toBe(false)
    expect(hostPowers).toEqual(['PERSISTENT_VOLUME'])
  })

  const cronJob = (claimName: string, namespace?: string) => {
    const spec = {
      containers: [app()],
      volumes: [{ name: 'a', persistentVolumeClaim: { claimName } }],
    }
    const jobTemplate = { spec: { template: { spec } } }
    return `---\n${stringify({ kind: 'CronJob', metadata: { name: 'copy', namespace }, spec: { jobTemplate } })}`
  }
  it.each([
    ['the same claim', pod() + cronJob('db'), true],
    ['a converted claim', pod({}, [app()], { volumeMode: null }) + cronJob('db'), true],
    ['a replica’s claim', statefulSet() + cronJob('data-demo-0'), true],
    ['another claim', pod() + cronJob('other'), false],
    ['another set’s claim', statefulSet() + cronJob('data-demo-b-0'), false],
    [
      'the same name in another namespace',
      pod().replace('name: demo', '$&\n  namespace: a') + cronJob('db', 'b'),
      false,
    ],
  ])('is reported as shared if another workload uses it: %s', (_, podYaml, isShared) => {
    const files = { 'eigenx.toml': CONFIG }
    const { findings } = prepare({ podYaml, files, workload: 'demo', convertVolumes: true })
    const messages = findings.flatMap(({ code, message }) =>
      code === 'CLAIM_SHARED' ? message : [],
    )
    expect(messages).toEqual(isShared ? [expect.stringContaining('CronJob/copy')] : [])
  })

  it('an unmounted claim leaves eigenx.toml unchanged', () => {
    expect(release(pod({}, [container()], { volumeMode: null })).toml).toBe(CONFIG)
  })

  it.each([
    ['is not in the file', ''],
    ['is only in another namespace', claim().replace('name: db', 'name: db\n  namespace: b')],
  ])('a claim that %s is reported as not checked', (_, rest) => {
    const own = podYaml({ volumes: VOLUMES }, [app()]).replace('name: demo', '$&\n  namespace: a')
    expect(release(own + rest).warnings).toEqual(['CLAIM_NOT_CHECKED'])
  })
})

it('the PostgreSQL example is released as it is, with the VOLUME of its image', () => {
  const path = '/var/lib/postgresql/data'
  const example = new URL('../../../docs/examples/postgres/postgres.yaml', import.meta.url)
  const yaml = readFileSync(example, 'utf8').replace(/image: .*/, `image: ${APP_IMAGE}`)
  const config = {
    cmd: ['postgres'],
    env: [`PGDATA=${path}`],
    volumes: [path],
    stopSignal: 'SIGINT',
  }
  const { volume, warnings } = release(yaml, {
    imageConfigs: { [APP_IMAGE]: config },
    guardedStart: true,
  })
  expect(volume).toMatchObject({ name: 'data', uid: 999, gid: 999, mounts: [{ path }] })
  expect(warnings).toEqual([])
})

describe('the owner of the volume', () => {
  const runAs = (id: number) => ({ securityContext: { runAsUser: id, runAsGroup: id } })
  const reader = app({ volumeMounts: [{ ...DATA, readOnly: true }] })

  it.each<[string, string, number[]]>([
    ['has the pod’s fsGroup', pod({ securityContext: { fsGroup: 7 } }), [1000, 7]],
    ['is not a root init container', pod({ initContainers: [init(runAs(0))] }), [1000, 1000]],
    ['is the writer', pod({ initContainers: [init(runAs(5))] }, [reader]), [5, 5]],
    ['is the image’s user', pod({}, [app({ securityContext: {} })]), [999, 998]],
  ])('%s', (_, yaml, owner) => {
    const imageConfigs = { [APP_IMAGE]: { user: 'db', passwd: 'db:x:999:998::/:/bin/sh\n' } }
    const { volume, warnings } = release(yaml, { imageConfigs })
    expect([volume?.uid, volume?.gid]).toEqual(owner)
    expect(warnings).toEqual([])
  })

  it('locks out another user unless the pod has an fsGroup', () => {
    const initContainers = [init(runAs(5))]
    expect(release(pod({ initContainers })).warnings).toEqual(['VOLUME_NOT_WRITABLE'])
    expect(release(pod({ initContainers, securityContext: { fsGroup: 7 } })).warnings).toEqual([])
  })
})

describe('two guests never get one disk:', () => {
  const term = {
    labelSelector: { matchLabels: { 'eigenx.dev/claim': 'db' } },
    topologyKey: 'kubernetes.io/hostname',
  }

  it('pods of a ReadWriteOnce claim avoid each other’s node, beside their own rules', () => {
    const own = { topologyKey: 'zone' }
    const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [own] }
    const affinity = { nodeAffinity: {}, podAntiAffinity }
    const [job] = release(workload('Job', {}, { volumes: VOLUMES, affinity }) + claim()).objects
    expect(job.spec.template.metadata.labels).toEqual({ app: 'demo', 'eigenx.dev/claim': 'db' })
    expect(job.spec.template.spec.affinity).toEqual({
      nodeAffinity: {},
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [own, term] },
    })
  })

  it('a ReadWriteOncePod claim adds no label or anti-affinity', () => {
    const [made] = release(pod({}, [app()], { accessModes: ['ReadWriteOncePod'] })).objects
    expect([made.metadata.labels, made.spec.affinity]).toEqual([undefined, undefined])
  })

  it('a Deployment ends its old pod before it starts the new one', () => {
    const strategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1 } }
    const { objects, warnings } = release(workload('Deployment', { strategy }) + claim())
    expect(objects[0].spec.strategy).toEqual({ type: 'Recreate' })
    expect(warnings).toEqual(['STRATEGY_RECREATE'])
  })
})

describe('--convert-volumes', () => {
  const convertVolumes = true

  it('sets the mode of the mounted claim, also in a list, and of no other', () => {
    const items = ['other', 'db'].map((name) => ({
      kind: 'PersistentVolumeClaim',
      metadata: { name },
      spec: claimSpec({ volumeMode: 'Filesystem' }),
    }))
    const yaml = `${podYaml({ volumes: VOLUMES }, [app()])}---\n${stringify({ kind: 'List', items })}`
    const { objects, warnings } = release(yaml, { convertVolumes })
    expect(objects[1].items).toEqual([items[0], { ...items[1], spec: claimSpec() }])
    expect(warnings).toEqual(['VOLUME_CONVERTED'])
  })

  it('sets the mode of a template, and moves emptyDirs into memory', () => {
    const volumeMounts = [DATA, { name: 'tmp', mountPath: '/tmp', subPath: 'a' }]
    const volumes = [{ name: 'tmp', emptyDir: { sizeLimit: '1Gi' } }]
    const yaml = statefulSet(
      { volumeMode: undefined },
      { volumes, containers: [app({ volumeMounts })] },
    )
    const { objects, data } = release(yaml, { convertVolumes })
    const { volumeClaimTemplates, template } = objects[0].spec
    expect(volumeClaimTemplates[0].spec).toEqual(claimSpec())
    expect(template.spec.volumes[0].emptyDir).toEqual({ sizeLimit: '1Gi', medium: 'Memory' })
    expect(data.shared_scratch).toBe(false)
  })

  it.each(['volumeName', 'selector', 'dataSource', 'dataSourceRef'])(
    'refuses a file system claim whose %s refers to existing data',
    (field) => {
      const yaml = pod({}, [app()], { volumeMode: undefined, [field]: 'old' })
      expect(() => release(yaml, { convertVolumes })).toThrow(`its ${field} refers to existing`)
      expect(release(pod({}, [app()], { [field]: 'old' })).volume).toBeDefined()
    },
  )
})

describe('is refused with a remedy:', () => {
  const mounting = (volume: Manifest, mountPath: string) =>
    pod({ volumes: [...VOLUMES, { name: 'v', ...volume }] }, [
      app({ volumeMounts: [DATA, { name: 'v', mountPath }] }),
    ])
  const mountedAt = (...paths: string[]) =>
    pod({}, [app({ volumeMounts: paths.map((mountPath) => ({ ...DATA, mountPath })) })])
  const image = (config: Manifest) => ({ imageConfigs: { [APP_IMAGE]: config } })
  const variable = { name: 'VISIBLE_CDI_DEVICES', value: 'eigenx.dev/volume=0' }
  const fromMap = container({ name: 'b', envFrom: [{ configMapRef: { name: 'm' } }] })
  const map = '---\nkind: ConfigMap\nmetadata: { name: m }\ndata: { VISIBLE_CDI_DEVICES: x }\n'
  const peer = app({ resources: { limits: { 'kata.peerpods.io/vm': 1 } } })
  const readOnly = [{ name: 'data', persistentVolumeClaim: { claimName: 'db', readOnly: true } }]
  const template = { spec: { containers: [app()], volumes: VOLUMES } }
  const cronJob = { jobTemplate: { spec: { parallelism: 2, template } } }

  // biome-ignore format: one case a line
  it.each<[string, string, RegExp, Partial<PrepareInput>?]>([
    ['the default mode', pod({}, [app()], { volumeMode: undefined }), /set volumeMode: Block.*cannot change its mode/],
    ['a template with a file system', statefulSet({ volumeMode: 'Filesystem' }), /--convert-volumes/],
    ['a second claim', mounting({ persistentVolumeClaim: { claimName: 'x' } }, '/x'), /already mounts "data"/],
    ['a sidecar', pod({ initContainers: [init({ restartPolicy: 'Always' })] }), /init.volumeMounts.data.*A sidecar/],
    ['a second main container', pod({}, [app(), app({ name: 'b' })]), /b.volumeMounts.data.*second main/],
    ['an emptyDir below it', mounting({ emptyDir: { medium: 'Memory' } }, '/data/tmp'), /hide the mount at "\/data\/tmp"/],
    ['a ConfigMap below it', mounting({ configMap: { name: 'm' } }, '/data/conf'), /hide the mount/],
    ['itself below it', mountedAt('/data', '/data/again'), /hide the mount/],
    ['one path twice', mountedAt('/data', '/x/../data'), /hide the mount/],
    ['the token below it', mountedAt('/run').replace('Token: false', 'Token: true'), /hide the mount/],
    ['a VOLUME of the image below it', pod(), /Mount the claim at "\/data\/db"/, image({ volumes: ['/data/db'] })],
    ['a place in a folder of the host', mounting({ configMap: { name: 'm' } }, '/c').replace('Path: /data', 'Path: /c/d'), /host could replace it/],
    ...['../a', 'a/../b', '/a', 'a\tb', 'é'.repeat(128)].map((subPath): [string, string, RegExp] =>
      [`the subPath ${subPath.slice(0, 6)}`, pod({}, [app({ volumeMounts: [{ ...DATA, subPath }] })]), /no folder of the persistent volume/]),
    ['a line break in its path', mountedAt('/a\nb'), /no control characters/],
    ['a long path', mountedAt(`/${'a'.repeat(1024)}`), /at most 1,024/],
    ['65 mounts', mountedAt(...Array.from({ length: 65 }, (_, at) => `/${at}`)), /more than 64 times/],
    ['a name that is no label', statefulSet().replaceAll('name: data', 'name: D"'), /DNS label/],
    ['ReadWriteMany', pod({}, [app()], { accessModes: ['ReadWriteOnce', 'ReadWriteMany'] }), /Use ReadWriteOncePod/],
    ['ReadOnlyMany', statefulSet({ accessModes: ['ReadOnlyMany'] }), /must write its journal/],
    ['a read-only disk', pod({ volumes: readOnly }), /readOnly only in volumeMounts/],
    ['two replicas', workload('Deployment', { replicas: 2 }) + claim(), /Run one replica/],
    ['a DaemonSet', workload('DaemonSet', {}) + claim(), /Several pods/],
    ['parallel jobs', stringify({ kind: 'CronJob', spec: cronJob }), /Several pods/],
    ['a disk-backed emptyDir', mounting({ emptyDir: {} }, '/tmp'), /spec.volumes.v.*Set medium: Memory/],
    ['a volume without a source', mounting({}, '/tmp'), /Set medium: Memory/],
    ['a peer pod by its class', pod({ runtimeClassName: 'kata-remote' }), /prepareRelease does not add.*Remove volumeMode/],
    ['a peer pod by its resource', pod({}, [peer]), /Remove volumeMode/],
    ['the helper sidecar', pod(), /omit --with-helper/, { helperImage: SIDE_IMAGE }],
    ['the variable in the pod', pod({}, [app({ env: [variable] })]), /app.env.VISIBLE_CDI_DEVICES.*Remove the variable/],
    ['the variable in a ConfigMap', pod({}, [app(), fromMap]) + map, /b.env.VISIBLE_CDI_DEVICES/],
    ['the variable in an image', pod(), /Rebuild the image/, image({ env: ['VISIBLE_CDI_DEVICES='] })],
    ['a raw device', pod({}, [container({ volumeDevices: [{ name: 'data' }] })]), /Name the claim in volumeMounts/],
    ['a table of the user', podYaml(), /Remove the table/, { files: { 'eigenx.toml': `${CONFIG}[volume]\n` } }],
  ])('%s', (_, yaml, expected, changes = {}) => {
    let text = ''
    try {
      release(yaml, changes)
    } catch (error) {
      text = `${Object(error).message} ${Object(error).hint}`.replaceAll('\n', ' ')
    }
    expect(text).toMatch(expected)
  })
})
