/** Changes of a manifest after which a container would find an empty or a wrong folder. */
import { describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { analyseFiles } from '../../../policy/judge/judge.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { toWorkload } from '../../../toolkit/assessment/workload.ts'
import { applyStrictness, missingFlags } from '../../../toolkit/chain/changes.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planPublication } from '../../../toolkit/release/plan/plan-app.ts'
import { memoize } from '../../kit/memoize.ts'
import { makeRelease } from '../../kms/kit.ts'
import { checkout, readerOf } from './kit.ts'

const IMAGE = `registry.example.com/web@sha256:${'ab'.repeat(32)}`
const mount = (path: string, more = '') =>
  `{ name: data, mountPath: ${path}${more && `, ${more}`} }`
const box = (name: string, ...mounts: string[]) =>
  `{ name: ${name}, image: "${IMAGE}", volumeMounts: [${mounts.join(', ')}] }`
const set = (boxes: string[], { init = '', spec = '', meta = '' } = {}) => `apiVersion: apps/v1
kind: StatefulSet
metadata: { ${meta} name: web }
spec:
  ${spec}
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      ${init && `initContainers: [${init}]`}
      containers: [${boxes.join(', ')}]
  volumeClaimTemplates:
    - { metadata: { name: data }, spec: { resources: { requests: { storage: 1Gi } } } }
`
const APP = box('app', mount('/data'))

/** Many cases begin with the same release. */
const prepare = memoize(prepareFolder)
async function prepareFolder(yaml: string, runtimeClass = 'kata-remote', flags = '') {
  const app = checkout({
    'pod.yaml': yaml,
    'image.json': '{"config":{"Entrypoint":["/app"]}}',
    'eigenx.release.toml': `[prepare]\nruntime_class = "${runtimeClass}"\nguarded_start = true\npin_hosts = true\n`,
  })
  const { code, text, said } = await app.prepare(`--image-config ${IMAGE}=image.json${flags}`)
  if (code !== 0) throw new Error(`${text} ${said}`)
  const prepared = String(app.files['release/pod.yaml'])
  return {
    folder: await readReleaseFolder(readerOf(app.files), 'release'),
    objects: parseAllDocuments(prepared).map((one) => one.toJS()),
  }
}
function plan(
  folder: Awaited<ReturnType<typeof prepare>>['folder'],
  current?: Release,
  strict = '0.7',
) {
  const { content, changes: all } = planPublication(
    { status: current ? 'STARTED' : 'NONE', current, pending: undefined },
    folder,
  )
  const { changes } = applyStrictness(all, { strict, optIns: [] }, {})
  const text = changes
    .filter((one) => one.subject === 'volume')
    .map((one) => one.detail)
    .join('|')
  return { release: makeRelease(content), flags: missingFlags(changes, {}), text }
}

describe('needs --remove-volume', () => {
  const init = box('chown', mount('/data'))
  const backup = box('backup', mount('/data', 'readOnly: true'))
  const sub = (path: string, name: string) => mount(path, `subPath: ${name}`)
  it.each([
    ['a subPath is added', set([APP]), set([box('app', sub('/data', 'a'))])],
    [
      'a subPath is added beside an init container',
      set([APP], { init }),
      set([box('app', sub('/data', 'a'))], { init }),
    ],
    [
      'two subPaths are swapped',
      set([box('app', sub('/a', 'a'), sub('/b', 'b'))]),
      set([box('app', sub('/a', 'b'), sub('/b', 'a'))]),
    ],
    [
      'a reader’s subPath changes',
      set([box('app', sub('/a', 'a')), box('backup', mount('/b', 'subPath: a, readOnly: true'))]),
      set([
        box('app', sub('/a', 'a')),
        box('backup', mount('/b', 'subPath: typo, readOnly: true')),
      ]),
    ],
    ['only the backup sidecar keeps its mount', set([APP, backup]), set([box('app'), backup])],
    [
      'a renamed container gains a subPath',
      set([APP], { init }),
      set([box('server', sub('/data', 'a'))], { init }),
    ],
    ['a renamed container loses its mount', set([APP, backup]), set([box('server'), backup])],
    [
      'a renamed container swaps subPaths',
      set([box('app', sub('/a', 'a'), sub('/b', 'b'))]),
      set([box('server', sub('/a', 'b'), sub('/b', 'a'))]),
    ],
    ['the namespace default is added', set([APP]), set([APP], { meta: 'namespace: default,' })],
    ['the namespace default is removed', set([APP], { meta: 'namespace: default,' }), set([APP])],
    [
      'a new sidecar has the folder of a renamed container',
      set([APP]),
      set([box('server', sub('/data', 'a')), box('backup', mount('/data'))]),
    ],
    [
      'two containers are renamed, and one loses its mount',
      set([APP, backup]),
      set([box('server'), box('copy', mount('/data'))]),
    ],
    ['ordinals.start changes', set([APP]), set([APP], { spec: 'ordinals: { start: 1 }' })],
  ])('%s', async (_, before, after) => {
    const { release } = plan((await prepare(before)).folder)
    const next = plan((await prepare(after)).folder, release)
    expect(next.flags, `plan says: "${next.text}"`).toContain('--remove-volume data')
  })
})

describe('on a block claim', () => {
  const init = box('chown', mount('/data'))
  const block = async (app: string) =>
    (await prepare(set([app], { init }), 'kata-qemu-snp', ' --convert-volumes')).folder

  it.each([
    ['a first subPath', [mount('/data', 'subPath: a')], 1, 1],
    ['a lost mount', [], 1, 0],
    ['a further folder', [mount('/data'), mount('/logs', 'subPath: logs')], 0, 0],
  ])('%s', async (_, mounts, ...flagsNeeded) => {
    const { release } = plan(await block(APP))
    const next = await block(box('app', ...mounts))
    expect(['0.7', '0.6'].map((strict) => plan(next, release, strict).flags.length)).toEqual(
      flagsNeeded,
    )
  })

  it('inspect shows a writable volume as writable', async () => {
    const { runs } = toWorkload((await block(APP)).initdata)
    const lines = runs.flatMap(([label, text]) => (label === 'persistent volume' ? text : []))
    expect(lines).toHaveLength(2)
    expect(lines.join()).not.toMatch(/read-only|in memory|placeholder/)
  })
})

it('a renamed container that keeps its folder needs no flag', async () => {
  const { release } = plan((await prepare(set([APP]))).folder)
  const { folder } = await prepare(set([box('server', mount('/data'))]))
  expect(plan(folder, release).flags).toEqual([])
})

it('removing a container, or moving a folder to another path, needs no flag', async () => {
  const { release } = plan(
    (await prepare(set([APP], { init: box('chown', mount('/data')) }))).folder,
  )
  expect(plan((await prepare(set([box('app', mount('/moved'))]))).folder, release).flags).toEqual(
    [],
  )
})

it('--convert-volumes still makes a block claim on kata-qemu-coco-dev', async () => {
  const { objects } = await prepare(set([APP]), 'kata-qemu-coco-dev', ' --convert-volumes')
  expect(objects.map((one) => `${one.kind}/${one.metadata.name}`)).toEqual(['StatefulSet/web'])
})

it.each([
  ['another container keeps that path', ['/data', '/data'], ['/data', '/date']],
  ['two containers swap their paths', ['/data', '/b'], ['/b', '/data']],
])('the plan says that a container loses a path, although %s', async (_, old, next) => {
  const folderOf = async ([first = '', second = '']: string[]) =>
    (await prepare(set([box('app', mount(first)), box('backup', mount(second))]))).folder
  const { text } = plan(await folderOf(next), plan(await folderOf(old)).release)
  expect(text).toContain('only files below the new paths last')
})

describe('no line says that a lasting folder is lost', () => {
  it('in the plan, when a new container mounts the volume at another path', async () => {
    const { release } = plan((await prepare(set([APP]))).folder)
    const { text } = plan((await prepare(set([APP, box('backup', mount('/b'))]))).folder, release)
    expect(text).toBe('its mounts change; every earlier path stays on the volume')
  })

  it('in a peer pod’s findings, although another container has an emptyDir at that path', async () => {
    const yaml = set([APP, box('cache', '{ name: tmp, mountPath: /data }')]).replace(
      '      containers:',
      '      volumes: [{ name: tmp, emptyDir: { medium: Memory } }]\n      containers:',
    )
    const { findings } = analyseFiles((await prepare(yaml)).folder.initdata.data)
    expect(findings.flatMap(({ message }) => (message.includes('"/data"') ? message : []))).toEqual(
      [
        'The guest mounts the persistent volume at "/data".',
        'An empty volume made in the guest covers "/data".',
      ],
    )
  })
})
