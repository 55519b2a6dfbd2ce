/** Releases that give the host a new permission, or replace the app's workload. */
import { describe, expect, it } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { applyStrictness, missingFlags } from '../../../toolkit/chain/changes.ts'
import { RELEASE_INFO } from '../../../toolkit/chain/release-info.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { planPublication, planRollback } from '../../../toolkit/release/plan/plan-app.ts'
import { makeRelease } from '../../kms/kit.ts'
import { claim } from '../../policy/prepare/volume-kit.ts'
import { checkout, readerOf } from './kit.ts'

const digest = (version: number) => `sha256:${String(version).padStart(64, '0')}`
const container = (more = {}) => ({
  name: 'app',
  image: `registry.example.com/team/wallet@${digest(1)}`,
  command: ['/app'],
  ...more,
})
const VOLUMES = [
  { name: 'config', configMap: { name: 'config' } },
  { name: 'data', persistentVolumeClaim: { claimName: 'db' } },
]

/** `app` and `spec` change the manifest; `line` is in `[prepare]`, and `top` above that table. */
type Sources = {
  app?: object
  spec?: object
  name?: string
  flags?: string
  line?: string
  top?: string
}

const base = checkout()
await base.run('secrets set TOKEN', 'value')

async function folderOf({
  app = {},
  spec,
  name = 'wallet',
  flags,
  line = '',
  top = 'strict = true',
}: Sources) {
  const volumes = VOLUMES.filter((one) => JSON.stringify(app).includes(`"name":"${one.name}"`))
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: { enableServiceLinks: false, containers: [container(app)], volumes, ...spec },
  }
  const own = checkout({
    ...base.files,
    'pod.yaml': `${JSON.stringify(pod, null, 1)}\n${claim()}`,
    'eigenx.release.toml': `${top}\n[prepare]\n${line}`,
  })
  const { code, text, said } = await own.prepare(flags)
  expect(code, text + said).toBe(0)
  return readReleaseFolder(readerOf(own.files), 'release')
}

const folders = new Map<string, ReturnType<typeof folderOf>>()

async function plan(sources: Sources, current?: Release, pending?: Release) {
  const folder = folders.get(JSON.stringify(sources)) ?? folderOf(sources)
  folders.set(JSON.stringify(sources), folder)
  const app = { status: current ? 'STARTED' : 'NONE', current, pending } as const
  const { content, changes: planned } = planPublication(app, await folder)
  const strictness = { strict: (await folder).strict, optIns: [] }
  const { changes, warnings } = applyStrictness(planned, strictness, {})
  return { release: makeRelease(content), changes, warnings, flags: missingFlags(changes, {}) }
}

const plain = (await plan({})).release
const releaseOf = async (sources?: Sources) => (sources ? (await plan(sources)).release : plain)

/** As 0.3.1 recorded it. */
function older(release: Release): Release {
  const { permissions, workload, guard, ...info } = JSON.parse(
    release.publicEnv[RELEASE_INFO] ?? '',
  )
  return { ...release, publicEnv: { ...release.publicEnv, [RELEASE_INFO]: JSON.stringify(info) } }
}

const mounts = (...volumeMounts: object[]) => ({ app: { volumeMounts } })
const config = (mountPath: string, more = {}) => ({ name: 'config', mountPath, ...more })
const open = (...names: string[]) => ({
  app: {
    env: names.map((name) => ({ name, valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } })),
  },
})
const capable = (...add: string[]) => ({ app: { securityContext: { capabilities: { add } } } })
const VOLUME = mounts({ name: 'data', mountPath: '/data' })
const CLOSED = { ...VOLUME, flags: '--volume-create=false' }
const SEALED = { app: { env: [{ name: 'TOKEN', value: 'sealed.TOKEN' }] } }
const FILE = mounts(config('/etc/app.conf', { subPath: 'a' }))
const GUARDED = { ...SEALED, flags: '--require-guard' }
const POD_IP = { name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } }
const SIDECAR = container({ name: 'proxy', image: `registry.example.com/proxy@${digest(2)}` })

describe('a new permission for the host', () => {
  it.each<[string, Sources, Sources?]>([
    ['env-open', open('A')],
    ['env-pattern', { spec: { enableServiceLinks: true } }],
    ['boot-values', { app: { env: [POD_IP], args: ['--ip=$(IP)'] } }, { app: { env: [POD_IP] } }],
    ['host-files', mounts(config('/etc/app'))],
    ['host-file', { app: { ...SEALED.app, ...FILE.app } }, SEALED],
    ['container-privileged', capable('SYS_ADMIN')],
    ['blank-volume', VOLUME, CLOSED],
    ['sealed-unguarded', SEALED, GUARDED],
  ])(
    'a new host permission needs --allow-host %s, but not in a rollback',
    async (name, after, before) => {
      const current = await releaseOf(before)
      const { flags, changes, release } = await plan(after, current)
      expect(flags).toEqual([`--allow-host ${name}`])
      expect(changes.find(({ requires }) => requires)?.detail).toContain('To withhold it')
      expect(missingFlags(changes, { allowHost: [name] })).toEqual([])
      expect(missingFlags(changes, { allowHost: ['other'] })).toEqual(flags)
      expect(
        missingFlags(planRollback({ current, pending: undefined }, release).changes, {}),
      ).toEqual([])
    },
  )

  it.each<[string, Sources, Sources]>([
    ['env-open', open('A', 'B'), open('A')],
    ['env-open', open('A'.repeat(130), 'B'), open('A'.repeat(130))],
    ['host-files', mounts(config('/etc')), mounts(config('/etc/app'))],
  ])(
    'a widened host permission needs --allow-host %s, and a narrowed one does not',
    async (name, wide, narrow) => {
      expect((await plan(wide, await releaseOf(narrow))).flags).toEqual([`--allow-host ${name}`])
      expect((await plan(narrow, await releaseOf(wide))).flags).toEqual([])
    },
  )

  it.each<[string, Sources, Sources?]>([
    ['--allow-logs', { flags: '--allow-logs' }],
    ['--with-helper', { flags: `--with-helper registry.example.com/helper@${digest(3)}` }],
    ['--volume-create=true', { ...VOLUME, flags: '--volume-create=true' }, CLOSED],
    ['volume_create = true', { ...VOLUME, line: 'volume_create = true' }, CLOSED],
    ['require_guard = false', { ...SEALED, line: 'require_guard = false' }, GUARDED],
    ['a first volume', VOLUME],
    ['a volume that was open before', VOLUME, { ...VOLUME, flags: '--allow-logs' }],
    ['a first sealed variable', { app: { ...SEALED.app, ...FILE.app } }, FILE],
    ['no service links', {}, { spec: { enableServiceLinks: true } }],
    ['fewer capabilities', capable('BPF'), capable('BPF', 'SYS_ADMIN')],
    [
      'a sidecar in the first place',
      { spec: { containers: [SIDECAR, container(open('A').app)] }, flags: '--allow-image-swap' },
      open('A'),
    ],
  ])('%s needs no flag', async (_, after, before) => {
    const current = await releaseOf(before)
    expect((await plan(after, current)).flags).toEqual([])
    expect((await plan(after, older(current))).flags).toEqual([])
  })

  it('an option consents only to its own permission', async () => {
    const after = { app: { ...VOLUME.app, ...open('A').app }, flags: '--volume-create=true' }
    expect((await plan(after, await releaseOf(CLOSED))).flags).toEqual(['--allow-host env-open'])
  })

  it('without strict, the manifest’s permission gets a warning, and a lost option still needs the flag', async () => {
    const sources = { ...mounts(config('/etc/app')), top: '' }
    for (const current of [plain, older(plain)]) {
      expect((await plan(sources, current)).flags).toEqual([])
      expect((await plan(sources, current)).warnings).toEqual([
        expect.stringMatching(/host-files.*strict = true/),
      ])
    }
    expect((await plan({ ...VOLUME, top: '' }, await releaseOf(CLOSED))).flags).toEqual([
      '--allow-host blank-volume',
    ])
  })

  it('a checkout that lost --allow-image-swap is refused while the pod has several images', async () => {
    const two = { spec: { containers: [container(), SIDECAR] }, top: '' }
    const current = await releaseOf({ ...two, flags: '--allow-image-swap' })
    const { flags, changes } = await plan(two, current)
    expect(flags).toEqual(['--allow-host no-image-swap'])
    expect(JSON.stringify(changes)).toMatch(/Kata 4.3.*allow_image_swap = true/)
    const kept = { ...two, line: 'allow_image_swap = true', flags: '--allow-logs' }
    for (const sources of [{}, kept, { ...two, line: 'allow_image_swap = false' }])
      expect((await plan(sources, current)).flags).toEqual([])
  })

  it('a new host permission is detected in a container named like the helper, or if another container has it', async () => {
    const pod = (main: object, other: object) => ({
      app: mounts(config('/srv')).app,
      spec: { containers: [container(main), container({ name: 'other', ...other })] },
    })
    const named = pod({}, { name: 'eigenx-helper', ...mounts(config('/srv')).app })
    for (const current of [plain, older(plain)])
      expect((await plan(named, current)).flags).toEqual(['--allow-host host-files'])
    const served = mounts(config('/srv')).app
    const before = await releaseOf(pod({}, served))
    expect((await plan(pod(mounts(config('/srv/app')).app, served), before)).flags).toEqual([
      '--allow-host host-files',
    ])
    expect((await plan(pod({}, { ...served, name: 'renamed' }), before)).flags).toEqual([])
  })

  it('a new host permission is detected against the record of an earlier version', async () => {
    const { flags } = await plan(mounts(config('/etc/app')), older(plain))
    expect(flags).toEqual(['--allow-host host-files'])
    expect((await plan(VOLUME, older(await releaseOf(CLOSED)))).flags).toEqual([
      '--allow-host blank-volume',
    ])
  })

  it('a pending host permission needs no second approval, and a restored one needs --allow-stale', async () => {
    const first = await releaseOf(VOLUME)
    const closed = (await plan(CLOSED, first)).release
    const { flags, changes } = await plan(VOLUME, closed)
    expect(flags).toEqual(['--allow-stale'])
    expect(JSON.stringify(changes)).toContain('volume_create = false')
    expect(JSON.stringify(changes)).toContain('That is expected after a rollback')
    const pending = (await plan(open('A'), plain)).release
    expect((await plan(open('A'), plain, pending)).flags).toEqual([])
    expect((await plan(open('A', 'B'), plain, pending)).flags).toEqual(['--allow-host env-open'])
  })
})

describe('another workload', () => {
  const image = (name: string, version = 2) => ({ app: { image: `${name}@${digest(version)}` } })
  const POSTGRES = { name: 'db', ...image('docker.io/library/postgres') }

  it('another workload needs --replace-app, but not in a rollback', async () => {
    const { flags, release } = await plan(POSTGRES, plain)
    expect(flags).toEqual(['--replace-app'])
    const { changes } = planRollback({ current: release, pending: undefined }, plain)
    expect(missingFlags(changes, {})).toEqual([])
  })

  it('another workload needs --replace-app even if both have the same sidecar', async () => {
    const withProxy = (app = {}) => ({ spec: { containers: [container(app), SIDECAR] } })
    const { flags } = await plan(
      { name: 'db', ...withProxy(POSTGRES.app) },
      await releaseOf(withProxy()),
    )
    expect(flags).toEqual(['--replace-app'])
  })

  it.each<[string, Sources]>([
    ['another repository', image('ghcr.io/other/name')],
    ['a new name and registry', { name: 'new', ...image('ghcr.io/other/wallet') }],
    ['new names for the same digest', { name: 'new', ...image('ghcr.io/other/name', 1) }],
  ])('%s is the same workload', async (_, sources) => {
    expect((await plan(sources, plain)).flags).toEqual([])
  })
})
