/** Plans of releases with a persistent volume, from real release folders. */
import { expect, it } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { type Approvals, missingFlags } from '../../../toolkit/chain/changes.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import type { Plan } from '../../../toolkit/release/plan/plan.ts'
import { planPublication, planRollback } from '../../../toolkit/release/plan/plan-app.ts'
import { makeRelease } from '../../kms/kit.ts'
import { claim } from '../../policy/prepare/volume-kit.ts'
import { APP, capitals, checkout, configOf, podOf, readerOf } from './kit.ts'

const REMOVE = '--remove-volume data'

type Sources = { yaml?: string; generations?: number[]; appId?: string; options?: string }

const podWith = (name = 'data', path = '/data', more = '') =>
  `${podOf(0)}      volumeMounts: [{ name: ${name}, mountPath: ${path} }]
  volumes: [{ name: ${name}, persistentVolumeClaim: { claimName: db } }]
${more}${claim()}`

async function prepare({ yaml = podWith(), generations, appId = APP, options }: Sources = {}) {
  const top = generations ? `key_generations = [${generations}]\n` : ''
  const app = checkout({ 'eigenx.toml': top + configOf(appId), 'pod.yaml': yaml })
  const { code, said } = await app.prepare(options)
  expect(code, said).toBe(0)
  return app
}

function show({ content, changes }: Plan) {
  const linesOf = (wanted: string) =>
    changes
      .filter(({ subject }) => subject === wanted)
      .map(({ action, name, detail }) => [action, name, detail].filter(Boolean).join(' '))
  const flags = (given: Approvals = {}) =>
    missingFlags(changes, given).filter((flag) => flag.includes('volume'))
  return { release: makeRelease(content), volume: linesOf('volume'), host: linesOf('host'), flags }
}

async function plan(sources: Sources, current?: Release, pending?: Release) {
  const folder = await readReleaseFolder(readerOf((await prepare(sources)).files), 'release')
  return show(planPublication({ status: current ? 'STARTED' : 'NONE', current, pending }, folder))
}

const rollBack = (current: Release, target: Release) =>
  show(planRollback({ current, pending: undefined }, target))

const { release: stateless } = await plan({ yaml: podOf(0) })
const added = await plan({}, stateless)
const first = added.release
const rotated = await plan({ generations: [1, 0] }, first)

it('a new volume needs no flag, and the plan says what the host may now do', async () => {
  expect([added.volume, added.flags()]).toEqual([['add data'], []])
  expect(added.host).toEqual([
    expect.stringMatching(/^add .*roll back single sectors, clone the disk, or swap/),
    expect.stringMatching(/^add .*blank disk/),
  ])
  expect((await plan({})).volume).toEqual(['add data'])
})

it('the plan shows that --volume-create=false revokes the host’s blank-disk permission, and omitting it grants it', async () => {
  const closed = await plan({ options: '--volume-create=false' }, first)
  expect([closed.volume, closed.host]).toEqual([[], [expect.stringMatching(/^remove .*empty vol/)]])
  expect((await plan({}, closed.release)).host).toEqual([
    expect.stringMatching(/^add .*blank disk/),
  ])
  expect((await checkout().prepare('--volume-create=no')).said).toContain('Expected true or false')
})

it.each<[string, Sources, RegExp]>([
  ['removed', { yaml: podOf(1) }, /no longer mount/],
  ['renamed', { yaml: podWith('db') }, /another name, such as db/],
  ['left without its key generation', { generations: [1] }, /key generation 0 no longer open/],
  ['of another spelling of app_id', { appId: capitals(APP) }, /app_id changes/],
])('a volume that is %s needs --remove-volume with its name', async (_, sources, reason) => {
  const { volume, flags, release } = await plan(sources, first)
  expect(volume[0]).toMatch(reason)
  expect(flags({ changeWallet: true, removeVolume: 'db' })).toEqual([REMOVE])
  expect(flags({ removeVolume: 'data' })).toEqual([])
  expect(rollBack(first, release).flags()).toEqual([REMOVE])
})

it('a volume that is only pending is guarded too', async () => {
  expect((await plan({ yaml: podOf(1) }, stateless, first)).flags()).toEqual([REMOVE])
})

it.each<[string, string, RegExp]>([
  ['mount path', podWith('data', '/srv'), /mount paths change/],
  ['owner', podWith('data', '/data', '  securityContext: { fsGroup: 7 }\n'), /0:0 -> 0:7/],
])('a volume’s changed %s is shown and needs no flag', async (_, yaml, line) => {
  const { volume, flags } = await plan({ yaml }, first)
  expect([volume, flags()]).toEqual([[expect.stringMatching(line)], []])
})

it('after a rotation the volume may need either generation, also releases later', async () => {
  expect(rotated.volume).toEqual([expect.stringContaining('existing disks keep key generation 0')])
  expect(rotated.flags()).toEqual([])
  expect(rollBack(rotated.release, first).volume).toEqual([expect.stringContaining('generation 1')])
  const { release } = await plan({ generations: [2, 1, 0] }, rotated.release)
  expect((await plan({ generations: [2, 1] }, release)).flags()).toEqual([REMOVE])
})

it('a volume that came after a rotation needs the old generation only if it never formats', async () => {
  for (const [options, flags] of [
    ['', []],
    ['--volume-create=false', ['--remove-volume next']],
  ] as const) {
    const sources = { yaml: podWith('next'), options }
    const { release } = await plan({ ...sources, generations: [1, 0] }, rotated.release)
    expect((await plan({ ...sources, generations: [1] }, release)).flags()).toEqual(flags)
  }
})

it('rotate, diff and a prepare for another app name the volume', async () => {
  const app = await prepare()
  expect((await app.run('release rotate')).text).toContain(
    'still opens the disks of the volume data',
  )
  app.files['old.toml'] = app.files['release/initdata.toml'] ?? ''
  app.files['pod.yaml'] = podWith('db', '/srv')
  app.files['eigenx.toml'] = configOf(`0x${'cd'.repeat(20)}`)
  const { text, said } = await app.prepare()
  expect(text + said).toContain('VOLUME_OF_OTHER_APP')
  const diff = (await app.run('release diff old.toml release/initdata.toml')).text
  for (const line of [/^-.*name = "data"/m, /^\+.*name = "db"/m, /^\+.*path = "\/srv"/m])
    expect(diff).toMatch(line)
})
