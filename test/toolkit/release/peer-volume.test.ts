/** A peer pod's volume in the commands: prepare, the manifest check, and the plan of an upgrade. */
import { describe, expect, it } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { DISK_SERVER_IMAGE } from '../../../policy/prepare/disk-server.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { readDiskServer } from '../../../toolkit/built/programs.ts'
import { applyStrictness, missingFlags } from '../../../toolkit/chain/changes.ts'
import { isSame } from '../../../toolkit/chain/release-info.ts'
import { findDrift } from '../../../toolkit/release/drift/check.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { checkPlainSecrets } from '../../../toolkit/release/folder/plain-values.ts'
import { chooseVolume } from '../../../toolkit/release/init/volume.ts'
import { planPublication } from '../../../toolkit/release/plan/plan-app.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { formatMnemonicLine } from '../../../toolkit/secrets/mnemonic-line.ts'
import { makeRelease } from '../../kms/kit.ts'
import { APP, checkout, configOf, type Files, readerOf } from './kit.ts'

type Json = ReturnType<typeof JSON.parse>

const DIGEST = `@sha256:${'ab'.repeat(32)}`
const IMAGE = `registry.example.com/web${DIGEST}`
const LOCAL = 'kata-qemu-snp'
const manifestOf = (isBlock: boolean) =>
  formatDeployment(IMAGE, [], { volume: { path: '/data', isBlock } })
const DEPLOYMENT = manifestOf(false)
const STATEFUL_SET = `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers: [{ name: app, image: "${IMAGE}", volumeMounts: [{ name: data, mountPath: /data }] }]
  volumeClaimTemplates:
    - { metadata: { name: data }, spec: { resources: { requests: { storage: 1Gi } } } }
`

async function prepare(
  yaml: string,
  runtimeClass = 'kata-remote',
  settings = '',
  files: Files = {},
) {
  const app = checkout({
    ...files,
    'pod.yaml': yaml,
    'image.json': '{"config":{"Entrypoint":["/app"]}}',
    'eigenx.release.toml': `[prepare]\nruntime_class = "${runtimeClass}"\nguarded_start = true\npin_hosts = true\n${settings}`,
  })
  const images = new Set(yaml.match(/[\w./:-]+@sha256:\w+/g))
  const pairs = [...images].map((image) => `${image}=image.json`).join(' ')
  const { code, text, said } = await app.prepare(`--image-config ${pairs}`)
  const prepared = String(app.files['release/pod.yaml'] ?? '')
  const objects = (): Json[] => parseAllDocuments(prepared).map((one) => one.toJS())
  return { code, said: `${text}\n${said}`, files: app.files, prepared, objects }
}

const first = await prepare(DEPLOYMENT)

describe('prepare', () => {
  it('adds the built server to the manifest of init', async () => {
    expect(first.code, first.said).toBe(0)
    const [, , program, , server] = first.objects()
    expect(atob(program.binaryData['server.cjs'])).toBe(await readDiskServer())
    expect(server.spec.template.spec.containers[0].image).toBe(DISK_SERVER_IMAGE)
    expect(first.said.match(/(?<=^warn +)\w+/gm)).toEqual([
      'PERSISTENT_VOLUME',
      'BLANK_VOLUME',
      'VOLUME_WITH_KEYS',
    ])
  })

  it('finds no credential in the eigenx.toml of init, if the release is disclosed', async () => {
    const toml = `${formatMnemonicLine(false)}\n${configOf(APP)}`
    const { files } = await prepare(DEPLOYMENT, undefined, '', { 'eigenx.toml': toml })
    const { initdata } = await readReleaseFolder(readerOf(files), 'release')
    expect(initdata.data['eigenx.toml']).toContain('mnemonic = "derived"')
    expect(checkPlainSecrets(initdata)).toEqual([])
  })

  it('takes another image for the server only with its digest', async () => {
    const setting = (image: string) =>
      prepare(DEPLOYMENT, undefined, `disk_server_image = "${image}"`)
    expect((await setting(`mirror/node${DIGEST}`)).prepared).toContain(`mirror/node${DIGEST}`)
    expect((await setting('mirror/node:26')).said).toContain('expected an image with its digest')
  })

  it('says that a volume grows and never shrinks, unless the claim is a new one', async () => {
    const again = async (yaml: string) => (await prepare(yaml, undefined, '', first.files)).said
    const larger = DEPLOYMENT.replace('10Gi', '20Gi')
    expect(await again(larger)).toContain('from 10Gi to 20Gi. The volume grows')
    expect(await again(DEPLOYMENT.replace('10Gi', '5Gi'))).toContain('never shrinks')
    expect(await again(larger.replaceAll('web-data', 'new'))).not.toContain('VOLUME_SIZE')
  })

  it('takes either kind of claim for the simulator, and only a block claim for a local VM', async () => {
    expect((await prepare(DEPLOYMENT, 'kata-qemu-coco-dev')).prepared).toContain('web-disk')
    expect((await prepare(manifestOf(true), 'kata-qemu-coco-dev')).prepared).toContain('devicePath')
    expect((await prepare(DEPLOYMENT, LOCAL)).said).toContain('set volumeMode: Block')
  })
})

describe('init --volume', () => {
  const choose = (paths: string[], runtimeClass?: string, methods = ['eigenx-snp']) =>
    chooseVolume(paths, { hasImage: true, runtimeClass, methods })

  it('writes a block claim only for your own hosts', () => {
    const classes = ['kata-remote', 'kata-qemu-coco-dev', LOCAL, undefined]
    expect(classes.map((one) => choose(['/data/'], one))).toEqual(
      [false, false, true, true].map((isBlock) => ({ path: '/data', isBlock })),
    )
    expect(choose(['/data'], undefined, ['aws-snp-nitrotpm'])?.isBlock).toBe(false)
  })

  it.each([
    [['data']],
    [['/']],
    [['/a/..']],
    [['db:/data']],
    [['/host:/data']],
    [['/a\nb']],
    [['/a', '/b']],
  ])('refuses %j', (paths) => expect(() => choose(paths)).toThrow('--volume: '))

  it('keeps a path as text', () => {
    const path = '/my "data", #1 }'
    const [, { spec }] = parseAllDocuments(
      formatDeployment(IMAGE, [], { volume: { path, isBlock: false } }),
    ).map((one) => one.toJS())
    expect(spec.template.spec.containers[0].volumeMounts[0].mountPath).toBe(path)
  })
})

const set = await prepare(STATEFUL_SET)

describe('the manifest check', () => {
  async function check(release: typeof first, change: (objects: Json[]) => unknown) {
    const objects = release.objects()
    change(objects)
    const live = objects.map((one) => stringify(one)).join('---\n')
    const { findings } = await findDrift(readerOf({ ...release.files, live }), 'release', {
      manifest: 'live',
    })
    const own = findings.filter(({ path }) => path !== 'live')
    return own.map(({ severity, message }) => `${severity} ${message}`).join('\n')
  }
  const scale = (at: number, replicas: number) => (objects: Json[]) =>
    Object.assign(objects.at(at).spec, { replicas })

  // biome-ignore format: one case a line
  it.each<[string, typeof first, (objects: Json[]) => unknown, RegExp]>([
    ['passes a prepared Deployment', first, () => {}, /^$/],
    ['passes spare servers', set, scale(-1, 3), /^$/],
    ['names too few servers', set, scale(0, 3), /^refuse .*kubectl scale statefulset\/web-disk --replicas=3/],
    ['names a stopped server', first, scale(-1, 0), /^refuse .*--replicas=1/],
    ['names a second pod on one disk', first, scale(1, 2), /^refuse The app has 2 replicas and one disk/],
    ['names other ordinals', set, (all) => Object.assign(all.at(-1).spec, { ordinals: { start: 1 } }), /^refuse The pod web-disk-0 is missing/],
    ['names a prefix on the Service', first, (all) => Object.assign(all.at(-2).metadata, { name: 'prod-web-disk' }), /^refuse .*under the name web-disk/],
    ['names another claim', set, (all) => Object.assign(all.at(-1).spec.volumeClaimTemplates[0].metadata, { name: 'x' }), /^refuse .*the claim "x"/],
    ['warns of a file without the server', first, (all) => all.pop(), /^warn The file lacks the disk server/],
  ])('%s', async (_, release, change, expected) => {
    expect(await check(release, change)).toMatch(expected)
  })
})

describe('the plan', () => {
  const REMOVE = ['--remove-volume data']
  async function plan({ files }: typeof first, current?: Release, strict?: string) {
    const folder = await readReleaseFolder(readerOf(files), 'release')
    const status = current ? 'STARTED' : 'NONE'
    const { content, changes: all } = planPublication(
      { status, current, pending: undefined },
      folder,
    )
    const { changes, warnings } = applyStrictness(all, { strict, optIns: [] }, {})
    const text = changes.map(({ detail }) => detail).join('\n')
    return { release: makeRelease(content), flags: missingFlags(changes, {}), text, warnings }
  }
  const withSubPath = (yaml: string, subPath: string) =>
    yaml.replace('mountPath:', `subPath: ${subPath}, $&`)

  // biome-ignore format: one case a line
  it.each<[string, typeof first, string, RegExp]>([
    ['a renamed claim', first, DEPLOYMENT.replaceAll('web-data', 'new'), /another claim/],
    ['another namespace', first, DEPLOYMENT.replace('  name: web\n', '$&  namespace: shop\n'), /another claim/],
    ['a renamed StatefulSet', set, STATEFUL_SET.replace('name: web', 'name: shop'), /another claim/],
    ['a renamed Deployment', first, DEPLOYMENT.replace('  name: web\n', '  name: shop\n'), /delete the old workload/],
    ['a new subPath', first, withSubPath(DEPLOYMENT, 'app'), /a subPath changes/],
  ])('needs --remove-volume for %s, and then records it', async (_, before, yaml, reason) => {
    const [{ release }, after] = [await plan(before), await prepare(yaml)]
    const next = await plan(after, release)
    expect([next.flags, next.text]).toEqual([REMOVE, expect.stringMatching(reason)])
    expect(isSame(release, next.release)).toBe(false)
    expect((await plan(after, next.release)).text).toBe('')
  })

  it('needs no flag for a new image, or for a further folder', async () => {
    const further = DEPLOYMENT.replaceAll('abab', 'cdcd').replace(
      'volumeMounts: [',
      '$&{ name: data, subPath: logs, mountPath: /logs }, ',
    )
    expect((await plan(await prepare(further), (await plan(first)).release)).flags).toEqual([])
  })

  it('only warns an older script of a renamed block claim', async () => {
    const { release } = await plan(await prepare(manifestOf(true), LOCAL))
    const renamed = await prepare(manifestOf(true).replaceAll('web-data', 'new'), LOCAL)
    expect(await plan(renamed, release, '0.6')).toMatchObject({
      flags: [],
      warnings: [expect.stringContaining('no longer finds the files')],
    })
    expect((await plan(renamed, release, '0.7')).flags).toEqual(REMOVE)
  })
})
