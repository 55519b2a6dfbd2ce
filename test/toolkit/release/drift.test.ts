/** The manifest check of `release status --check`. test/cluster/specs.long.test.ts gives it real pods. */
import { gzipSync } from 'node:zlib'
import { beforeAll, expect, test } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import { type DriftOptions, findDrift } from '../../../toolkit/release/drift/check.ts'
import { listSecrets } from '../../../toolkit/release/drift/secrets.ts'
import { checkout, type Files, readerOf } from './kit.ts'

type Json = ReturnType<typeof JSON.parse>

const IMAGE = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
const KERNEL_PARAMS = 'io.katacontainers.config.hypervisor.kernel_params'
const SOURCE = `---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: settings }, data: { LEVEL: info } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      runtimeClassName: kata-qemu-snp-runtime-rs
      enableServiceLinks: false
      automountServiceAccountToken: false
      volumes: [{ name: tmp, emptyDir: { medium: Memory } }, { name: map, configMap: { name: settings } }]
      initContainers: [{ name: init, image: "${IMAGE}", command: [/migrate] }]
      containers:
        - name: app
          image: ${IMAGE}
          args: [--port, "80"]
          workingDir: /srv/../app
          envFrom: [{ configMapRef: { name: settings } }]
          env: [{ name: MODE, value: strict }, { name: IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }]
          securityContext: { runAsUser: 1000, runAsGroup: 1000 }
          volumeMounts: [{ name: tmp, mountPath: /tmp }, { name: map, mountPath: /config }]
`
let files: Files
const prepared = (): Json[] =>
  parseAllDocuments(String(files['release/pod.yaml'])).map((one) => one.toJS())
const yamlOf = (...objects: Json[]): string => objects.map((one) => stringify(one)).join('---\n')
const podOf = ({ metadata, spec }: Json, name = 'web-1') => ({
  kind: 'Pod',
  metadata: { ...metadata, name },
  spec,
})

beforeAll(async () => {
  const app = checkout({
    'pod.yaml': SOURCE,
    'image.json': JSON.stringify({ config: { Entrypoint: ['/app'], Env: ['LANG=C'] } }),
    'eigenx.release.toml': '[prepare]\nvcpus = [1, 2]\n',
  })
  expect(await app.prepare(`--image-config ${IMAGE}=image.json`)).toMatchObject({ code: 0 })
  files = app.files
})

/** @returns Each finding as `severity path`. */
async function check(changed: Files, options: DriftOptions = {}): Promise<string[]> {
  const { findings } = await findDrift(readerOf({ ...files, ...changed }), 'release', options)
  expect(JSON.stringify(findings)).not.toContain('sample-password')
  return findings.map(({ severity, path }) => `${severity} ${path}`)
}
const checkLive = (live: string | Uint8Array, changed: Files = {}) =>
  check({ live, ...changed }, { manifest: 'live' })

/** The pod template with one value replaced. `app` stands for the main container. */
function patch(path: string, value: unknown): { objects: Json[]; template: Json } {
  const objects = prepared()
  const { template } = objects[1].spec
  const steps = path.replace(/^app/, 'spec/containers/0').split('/')
  const parent = steps.slice(0, -1).reduce((at, step) => at[step], template)
  if (value === undefined && Array.isArray(parent)) parent.splice(Number(steps.at(-1)), 1)
  else parent[steps.at(-1) ?? ''] = value
  return { objects, template }
}

test.each<[string, unknown, string]>([
  ['spec/containers/1', { name: 'proxy', image: 'proxy:1' }, 'proxy'],
  ['spec/initContainers', undefined, 'init'],
  ['spec/initContainers/0/restartPolicy', 'Always', 'init.stage'],
  ['spec/initContainers/0/command', undefined, 'init.command'],
  ['app/image', IMAGE.replace('registry', 'mirror'), 'app.image'],
  ['app/image', IMAGE.replace('@', ':1@'), 'app.image'],
  ['app/args/0', undefined, 'app.command'],
  ['app/args/2', 'sample-password', 'app.command'],
  ['app/workingDir', '/', 'app.workingDir'],
  ['app/workingDir', undefined, 'app.workingDir'],
  ['app/env/2', { name: 'TOKEN', value: 'sample-password' }, 'app.env.TOKEN'],
  ['app/env/2', { name: 'LANG', value: 'C' }, 'app.env.LANG'],
  [
    'app/env/2',
    { name: 'KUBERNETES_SERVICE_HOST', value: 'api.example' },
    'app.env.KUBERNETES_SERVICE_HOST',
  ],
  [
    'app/env/2',
    { name: 'KEY', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } },
    'app.env.KEY.valueFrom',
  ],
  ['app/env/0/value', 'sample-password', 'app.env.MODE'],
  ['app/env/2', { name: 'KUBERNETES_PORT', value: 'x_SERVICE_PORT=1' }, 'app.env.KUBERNETES_PORT'],
  ['app/securityContext/procMount', 'Unmasked', 'app.securityContext.procMount'],
  ['app/env/0', undefined, 'app.env.MODE'],
  ['app/env/1/valueFrom/fieldRef/fieldPath', 'spec.nodeName', 'app.env.IP'],
  ['app/envFrom', undefined, 'app.env.LEVEL'],
  ['app/securityContext/runAsUser', 7, 'app.securityContext.runAsUser'],
  ['app/securityContext/runAsGroup', 7, 'app.securityContext.runAsGroup'],
  ['app/securityContext/runAsUser', undefined, 'app.securityContext.runAsUser'],
  [
    'app/securityContext/allowPrivilegeEscalation',
    false,
    'app.securityContext.allowPrivilegeEscalation',
  ],
  [
    'app/securityContext/readOnlyRootFilesystem',
    true,
    'app.securityContext.readOnlyRootFilesystem',
  ],
  ['app/securityContext/capabilities', { add: ['NET_ADMIN'] }, 'app.securityContext.capabilities'],
  ['app/lifecycle', { preStop: { exec: { command: ['/drain'] } } }, 'app.exec'],
  ['app/volumeMounts/2', { name: 'map', mountPath: '/token' }, 'app.volumeMounts.map'],
  ['app/volumeMounts/0', undefined, 'app.volumeMounts'],
  ['app/volumeMounts/0/readOnly', true, 'app.volumeMounts.tmp'],
  ['app/volumeMounts/0/subPath', 'part', 'app.volumeMounts.tmp'],
  ['app/volumeMounts/0/name', 'map', 'app.volumeMounts.map'],
  ['app/volumeDevices', [{ name: 'disk', devicePath: '/dev/disk' }], 'app.volumeDevices'],
  ['spec/volumes/0/emptyDir', {}, 'app.volumeMounts.tmp'],
  ['spec/volumes/1', { name: 'map', hostPath: { path: '/' } }, 'app.volumeMounts.map'],
  ['spec/automountServiceAccountToken', undefined, 'app.volumeMounts init.volumeMounts'],
  ['spec/securityContext', { fsGroup: 5 }, 'app.groups'],
  [
    'spec/securityContext',
    { sysctls: [{ name: 'net.core.somaxconn', value: '1' }] },
    'spec.securityContext.sysctls',
  ],
  ['spec/enableServiceLinks', true, 'spec.enableServiceLinks'],
  ['spec/shareProcessNamespace', true, 'spec.shareProcessNamespace'],
  ['spec/runtimeClassName', undefined, 'spec.runtimeClassName'],
  ['app/resources', { limits: { cpu: '2' } }, 'resources.limits.cpu'],
  [
    `metadata/annotations/${KERNEL_PARAMS}`,
    'sample-password',
    `metadata.annotations.${KERNEL_PARAMS}`,
  ],
  ['metadata/annotations', undefined, `metadata.annotations.${INITDATA_ANNOTATION}`],
])('%s as %j is named, in pod.yaml and in a pod of the cluster', async (path, value, named) => {
  const { objects, template } = patch(path, value)
  const expected = (title: string) => named.split(' ').map((one) => `refuse ${title}#${one}`)
  expect(await check({ 'release/pod.yaml': yamlOf(...objects) })).toEqual(
    expected('Deployment/web'),
  )
  expect(await checkLive(JSON.stringify(podOf(template)))).toEqual(expected('Pod/web-1'))
})

test.each<[string, unknown]>([
  ['metadata/annotations/team', 'payments'],
  ['spec/nodeName', 'node'],
  ['spec/volumes/2', { name: 'unused', hostPath: { path: '/' } }],
  ['app/resources', { limits: { cpu: '1', memory: '1Gi' } }],
  ['app/readinessProbe', { httpGet: { port: 80 } }],
  ['app/securityContext/capabilities', { drop: ['ALL'] }],
  [
    'app/env/2',
    { name: 'GOMAXPROCS', valueFrom: { resourceFieldRef: { resource: 'limits.cpu' } } },
  ],
  ['app/env/2', { name: 'KUBERNETES_SERVICE_HOST', value: '10.0.0.1' }],
])('%s as %j is admitted', async (path, value) => {
  expect(await checkLive(yamlOf(podOf(patch(path, value).template)))).toEqual([])
})

test('a list is searched for the workload’s pods, and its ConfigMaps take precedence', async () => {
  const [map, { spec }] = prepared()
  const other = await checkout().prepare()
  const foreign = parseAllDocuments(String(other.files.get('release/pod.yaml')))[0]?.toJS()
  const outdated = podOf(
    patch('metadata/annotations', foreign.metadata.annotations).template,
    'web-0',
  )
  const list = (...items: Json[]) => checkLive(yamlOf({ kind: 'List', items }))
  expect(await list(foreign, podOf(spec.template), outdated)).toEqual([
    `refuse Pod/web-0#metadata.annotations.${INITDATA_ANNOTATION}`,
  ])
  expect(await list(podOf(spec.template), { ...map, data: { LEVEL: 'debug' } })).toEqual([
    'refuse Pod/web-1#app.env.LEVEL',
  ])
  expect(await list(foreign, foreign)).toEqual(['refuse live'])
})

test('a list’s renamed pod is found by its initdata, and its outdated workload by its name', async () => {
  const { template } = patch('metadata/labels', {})
  const [app] = template.spec.containers
  app.env.push({ name: 'OTHER_SERVICE_HOST', value: '10.0.0.1' })
  template.spec.volumes = [{ name: 'other', emptyDir: { medium: 'Memory' } }]
  app.volumeMounts[0].name = 'other'
  const outdated = patch('metadata/annotations', undefined).objects[1]
  expect(await checkLive(yamlOf(podOf(template, 'renamed'), outdated))).toEqual([
    'refuse Pod/renamed#app.env.OTHER_SERVICE_HOST',
    'refuse Pod/renamed#app.volumeMounts.other',
    'refuse Pod/renamed#app.volumeMounts.map',
    `refuse Deployment/web#metadata.annotations.${INITDATA_ANNOTATION}`,
  ])
})

test('a pod.yaml without a pod fails, and so does a missing one if a manifest is named', async () => {
  expect(await check({ 'release/pod.yaml': '' })).toEqual(['refuse release/pod.yaml'])
  const { 'release/pod.yaml': live = '', ...rest } = files
  await expect(
    findDrift(readerOf({ ...rest, live }), 'release', { manifest: 'live' }),
  ).rejects.toThrow('pod.yaml')
})

test('empty or malformed output of kubectl fails, and UTF-16 with CRLF is read', async () => {
  expect(await checkLive('')).toEqual(['refuse live'])
  await expect(checkLive('a: [')).rejects.toThrow('cannot read live: It is not well-formed YAML')
  const text = yamlOf(podOf(prepared()[1].spec.template)).replaceAll('\n', '\r\n')
  expect(await checkLive(Buffer.from(`\ufeff${text}`, 'utf16le'))).toEqual([])
})

test('a template without a Pod, an unknown field and a missing pod.yaml get a warning', async () => {
  expect(await checkLive(yamlOf(...prepared()))).toEqual(['warn live'])
  expect(await checkLive(yamlOf(podOf(patch('spec/later', 1).template)))).toEqual([
    'warn Pod/web-1#spec.later',
  ])
  const { 'release/pod.yaml': _, ...rest } = files
  expect((await findDrift(readerOf(rest), 'release', {})).findings).toMatchObject([
    { severity: 'warn' },
  ])
  await expect(findDrift(readerOf(rest), 'release', { refuseSecrets: true })).rejects.toThrow(
    'pod.yaml',
  )
})

test('a folder without a baseline takes it from pod.yaml', async () => {
  const { baseline: _, ...json } = JSON.parse(String(files['release/release.json']))
  const older = { 'release/release.json': JSON.stringify(json) }
  expect(await check(older)).toEqual([])
  const live = yamlOf(podOf(patch('app/resources', { limits: { cpu: 1 } }).template))
  expect(await checkLive(live, older)).toEqual(['refuse Pod/web-1#resources.limits.cpu'])
})

test('a policy that cannot be read fails the gate, and only warns with --check alone', async () => {
  const toml = String(files['release/initdata.toml']).replaceAll('cwd', 'later')
  const { objects, template } = patch('app/args', ['--other'])
  template.metadata.annotations[INITDATA_ANNOTATION] = gzipSync(toml).toString('base64')
  const changed = { 'release/initdata.toml': toml, 'release/pod.yaml': yamlOf(...objects) }
  expect(await check(changed)).toEqual(['warn Deployment/web#spec'])
  expect(await check(changed, { refuseSecrets: true })).toEqual(['refuse Deployment/web#spec'])
  expect(await checkLive(yamlOf(podOf(template)), changed)).toEqual(['refuse Pod/web-1#spec'])
})

const secretWith = (fields: object): string =>
  stringify({ kind: 'Secret', metadata: { name: 'db' }, stringData: { a: 'sealed.A' }, ...fields })
const APPLIED = { 'kubectl.kubernetes.io/last-applied-configuration': 'sample-password' }
const SECRET = '{ "kind": "Secret", metadata: { name: db }, stringData: { a: sample-password } }'
test.each([
  [SECRET, ['Secret/db']],
  [secretWith({ data: { b: btoa('sealed.B\n'), c: btoa('sealed.eyJh.eyJ2.c2ln') } }), []],
  [secretWith({ data: { a: btoa('sample-password') } }), ['Secret/db']],
  [secretWith({ data: { b: `${btoa('sealed.B')}sample-password` } }), ['Secret/db']],
  [secretWith({ stringData: { a: 'sealed.A\nsample-password' } }), ['Secret/db']],
  [secretWith({ stringdata: { a: 'sample-password' } }), ['Secret/db']],
  [secretWith({ metadata: { name: 'db', annotations: APPLIED } }), ['Secret/db']],
  [`kind: List\nitems: [{ kind: List, items: [${SECRET}] }]`, ['Secret/db']],
  [`kind: Template\nobjects: [${SECRET}]`, ['Secret/db']],
  ['kind: SecretList\nitems: [{ stringData: { a: sample-password } }]', ['SecretList']],
  ['kind: Gateway\nspec: { certificateRefs: [{ kind: Secret, name: tls }] }', []],
])('the Secrets of %j are %j', async (document, names) => {
  const changed = { 'release/pod.yaml': `${files['release/pod.yaml']}---\n${document}\n` }
  expect(await check(changed)).toEqual(names.map((name) => `warn ${name}`))
  expect(await check(changed, { refuseSecrets: true })).toEqual(
    names.map((name) => `refuse ${name}`),
  )
})

test('a list’s Secret with only a misspelled field is found', () => {
  const items = [{ kind: 'Secret', metadata: { name: 'db' }, stringdata: { a: 'sample-password' } }]
  expect(listSecrets({ kind: 'List', items }, true)).toEqual(['Secret/db'])
})

test('a prepared manifest does not begin with a brace, which kubectl 1.32 reads as JSON', () => {
  expect(files['release/pod.yaml']).toMatch(/^---\n\{ apiVersion/)
})

test.each([
  ['Failed', 0],
  ['Succeeded', 0],
  ['Running', 1],
])('a pod of an earlier release in the phase %s gives %i findings', async (phase, count) => {
  const current = podOf(prepared()[1].spec.template)
  const old = { ...podOf(patch('metadata/annotations', {}).template, 'web-0'), status: { phase } }
  expect(await checkLive(yamlOf(old, current))).toHaveLength(count)
  expect(await checkLive(yamlOf(old))).toEqual([expect.stringMatching(/^refuse/)])
  expect(await checkLive(yamlOf({ ...current, status: { phase } }))).toEqual([])
})

test.each([0, 4])('every object of a JSON stream is compared (indent %i)', async (indent) => {
  const pods = [patch('metadata/labels/x', '"}{\\'), patch('app/workingDir', '/')]
  const stream = pods
    .map(({ template }, at) => JSON.stringify(podOf(template, `web-${at}`), null, indent))
    .join(indent ? '\r\n' : '')
  expect(await checkLive(stream)).toEqual(['refuse Pod/web-1#app.workingDir'])
  await expect(checkLive(stream.slice(0, -9))).rejects.toThrow('cannot read live')
})

test.each(['default', 'max'])(
  'the %s of a LimitRange in the same file counts for the vCPUs',
  async (field) => {
    const limits = [{ type: 'Container', [field]: { cpu: '3' } }]
    const range = {
      apiVersion: 'v1',
      kind: 'LimitRange',
      metadata: { name: 'cpu' },
      spec: { limits },
    }
    const app = checkout({ ...files, 'pod.yaml': yamlOf(range) + SOURCE })
    const { text, said } = await app.prepare(`--image-config ${IMAGE}=image.json`)
    expect(text + said).toMatch(/has 4 vCPUs.*would get no key/)
    expect(await check(app.files)).toEqual(['refuse Deployment/web#resources.limits.cpu'])
  },
)

test('a guarded pod with pinned hosts and variables of a ConfigMap matches its release', async () => {
  const app = checkout({
    'pod.yaml': `${SOURCE}      hostAliases: [{ ip: 127.0.0.1, hostnames: [db] }]\n`,
    'image.json': JSON.stringify({ config: { Entrypoint: ['/app'] } }),
  })
  await app.prepare(
    `--guarded-start --pin-hosts --strip-comments --image-config ${IMAGE}=image.json`,
  )
  expect(await findDrift(readerOf(app.files), 'release', {})).toEqual({
    compared: ['Deployment/web'],
    findings: [],
  })
})
