/** What `deploy` does about a volume's servers and claims. test/cluster/disk-server.long.test.ts has a real API server. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { parsePod } from '../../../../policy/prepare/pod.ts'
import * as appReleases from '../../../../sdk/chain/app-releases.ts'
import { eventMissing } from '../../../../sdk/chain/release.ts'
import * as appChain from '../../../../toolkit/chain/app-chain.ts'
import { openCluster } from '../../../../toolkit/release/deploy/cluster.ts'
import { planGrowth, watchExpansion } from '../../../../toolkit/release/deploy/expansion.ts'
import { findVolumeUse } from '../../../../toolkit/release/deploy/missing-claim.ts'
import { readReleaseFolder } from '../../../../toolkit/release/folder/folder.ts'
import { planPublication } from '../../../../toolkit/release/plan/plan-app.ts'
import { formatDeployment } from '../../../../toolkit/release/prepare/deployment.ts'
import { preparePod } from '../../../../toolkit/release/prepare/prepare.ts'
import { findVolumeClaims } from '../../../../toolkit/release/rollout/claims.ts'
import * as keyRecords from '../../../../toolkit/release/rollout/key-records.ts'
import { checkout, readerOf } from '../kit.ts'

type Json = ReturnType<typeof JSON.parse>

afterEach(() => void vi.restoreAllMocks())

const deployment = (size = '10Gi', isBlock = false) =>
  formatDeployment('acme/app:1', [], { volume: { path: '/data', isBlock } }).replace('10Gi', size)
const statefulSet = (
  spec = 'replicas: 2',
  size = '1Gi',
  mode = 'Filesystem',
) => `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  ${spec}
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      containers: [{ name: app, image: "acme/app:1", volumeMounts: [{ name: data, mountPath: /data }] }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { volumeMode: ${mode}, resources: { requests: { storage: ${size} } } }
`
const objectsOf = (yaml = ''): Json[] => parseAllDocuments(yaml).map((one) => one.toJS())
const claimOf = (name: string, storage: string, status = {}) => ({
  metadata: { name },
  spec: { resources: { requests: { storage } } },
  status: { capacity: { storage }, ...status },
})

async function prepare(yaml: string, settings = '') {
  const runtime = /volumeMode: Block/.test(yaml) ? 'kata-qemu-snp' : 'kata-remote'
  const { files } = checkout({
    'eigenx.release.toml': `${settings}\n[prepare]\nresolve_tags = true\nguarded_start = true\nruntime_class = "${runtime}"\n`,
  })
  const said: string[] = []
  const write = async (path: string, content: string) =>
    void Object.assign(files, { [path]: content })
  const io: Json = {
    ...readerOf(files),
    ...{ writeFile: write, rewriteFile: write, makeFolder: async () => {} },
    now: () => new Date('2027-01-01'),
    err: (line: string) => said.push(line),
    withLock: (_: unknown, work: () => unknown) => work(),
    readImage: async () => ({
      digest: `sha256:${'a'.repeat(64)}`,
      config: { cmd: ['/run'], env: [] },
    }),
  }
  const release = await preparePod(io, { config: 'eigenx.toml', out: 'release' }, yaml)
  expect(release.isRefused).toBe(false)
  return { io, said, release, objects: objectsOf(release.prepared.podYaml) }
}

type State = {
  live?: Json[]
  /** By the start of kubectl's arguments. `undefined` is forbidden, and a function is asked each time. */
  lists?: Record<string, Json[] | undefined | (() => Json[])>
}

async function open(app: Awaited<ReturnType<typeof prepare>>, state: State, options = {}) {
  const calls: string[] = []
  let applied: Json[] = []
  const lists: NonNullable<State['lists']> = { 'get -f': state.live ?? [], ...state.lists }
  const run = async (args: readonly string[], input?: string) => {
    const line = args.join(' ')
    calls.push(line)
    if (args[0] === 'apply') applied = objectsOf(input)
    if (args[0] !== 'get') return { isOk: true, out: '', err: '' }
    const [, list] = Object.entries(lists).find(([start]) => line.startsWith(start)) ?? ['', []]
    if (list === undefined) return { isOk: false, out: '', err: 'Error from server (Forbidden)' }
    const items = typeof list === 'function' ? list() : list
    return { isOk: true, out: JSON.stringify({ items }), err: '' }
  }
  const target = await openCluster(app.io, { context: 'test', run }, 'release', {
    ...{ probe: false, timeout: 0 },
    ...options,
  })
  return {
    calls,
    target,
    check: () => target.check(app.release),
    async start(): Promise<(name: string) => Json> {
      await target.start(app.release, new AbortController().signal)
      return (name) => applied.findLast(({ metadata }) => metadata.name === name)
    },
  }
}

describe('the number of disk servers', () => {
  const hpa = (maxReplicas: number) => ({
    ...{ apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', metadata: { name: 'db' } },
    spec: { scaleTargetRef: { kind: 'StatefulSet', name: 'db' }, maxReplicas },
  })
  const declared = (max: number) => `---\n${JSON.stringify(hpa(max))}\n`

  // biome-ignore format: one case a line
  it.each([
    ['covers an autoscaler of the manifest', statefulSet() + declared(6), [hpa(9)], [4, 4], 6],
    ['covers an autoscaler of the cluster', statefulSet(), [hpa(6)], [4, 4], 6],
    ['covers that autoscaler at the first deployment', statefulSet(), [hpa(6)], undefined, 6],
    ['covers the replicas that exceed a lowered maximum', statefulSet() + declared(3), [], [4, 4], 4],
    ['stays if autoscalers cannot be listed', statefulSet(), undefined, [4, 5], 5],
    ['follows an app that was scaled by hand', statefulSet(''), [], [4, 2], 4],
    ['returns to the manifest’s together with the app', statefulSet(), [], [4, 4], 2],
    ['is zero for an app that is switched off', statefulSet('replicas: 0'), [hpa(6)], [4, 6], 0],
  ])('%s', async (_, yaml, autoscalers, running, servers) => {
    const app = await prepare(yaml)
    const managedFields = [{ manager: 'kube-controller-manager', subresource: 'scale' }]
    const live = app.objects
      .filter(({ kind }) => running && kind === 'StatefulSet')
      .map((one, index) => ({
        ...one,
        metadata: { ...one.metadata, managedFields: index === 0 ? managedFields : [] },
        spec: { ...one.spec, replicas: running?.[index] },
      }))
    const cluster = await open(app, { live, lists: { 'get horizontal': autoscalers } })
    expect((await cluster.start())('db-disk').spec.replicas).toBe(servers)
  })
})

describe('a larger request', () => {
  async function grow(before: string, after: string, claims: Json[] | (() => Json[])) {
    const [{ objects: live }, app] = [await prepare(before), await prepare(after)]
    const cluster = await open(app, { live, lists: { 'get persistent': claims } })
    const applied = await cluster.start()
    const restarts = cluster.calls.filter((line) => line.startsWith('rollout'))
    return { applied, restarts, said: app.said.join('\n'), app }
  }

  it('is no new release', async () => {
    const [small, large] = [await prepare(deployment()), await prepare(deployment('20Gi'))]
    expect(large.release.prepared.initdataSha384).toBe(small.release.prepared.initdataSha384)
  })

  it('reaches a peer pod’s claim and server, and restarts no app', async () => {
    const { applied, said, restarts } = await grow(deployment(), deployment('20Gi'), [
      claimOf('app-data', '10Gi'),
    ])
    expect(applied('app-data').spec.resources.requests.storage).toBe('20Gi')
    expect(applied('app-disk').spec.template.spec.containers[0].args[2]).toBe(`${20 * 2 ** 30}`)
    expect([restarts, said]).toEqual([[], expect.stringContaining('claim app-data to 20Gi')])
  })

  it('leaves a StatefulSet’s template alone, and prints a command for each smaller claim', async () => {
    const claims = ['data-db-disk-0', 'data-db-disk-7', 'data-db-disk-x', 'other-0']
    const { applied, said } = await grow(statefulSet(), statefulSet(undefined, '2Gi'), [
      ...claims.map((name) => claimOf(name, '1Gi')),
      claimOf('data-db-disk-1', '2048Mi'),
    ])
    const { volumeClaimTemplates, template } = applied('db-disk').spec
    expect(volumeClaimTemplates[0].spec.resources.requests.storage).toBe('1Gi')
    expect(template.spec.containers[0].args[2]).toBe(`${2 * 2 ** 30}`)
    const patch = `--patch '{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}'`
    expect(said.match(/(?<=^ {2}kubectl ).*(?= --context=test$)/gm)).toEqual([
      `patch pvc data-db-disk-0 ${patch}`,
      `patch pvc data-db-disk-7 ${patch}`,
      'delete statefulset/db-disk --cascade=orphan',
    ])
  })

  it('needs a restart of a StatefulSet with block claims', async () => {
    const sized = (size: string) => statefulSet(undefined, size, 'Block')
    const { said } = await grow(sized('1Gi'), sized('2Gi'), [claimOf('data-db-0', '1Gi')])
    expect(said).toMatch(/patch pvc data-db-0 .*rollout restart statefulset\/db /s)
  })

  it.each([
    [{ capacity: { storage: '20Gi' } }, true],
    [{ conditions: [{ type: 'FileSystemResizePending' }] }, true],
    [{ conditions: [{ type: 'Resizing' }] }, false],
  ])('restarts the pod of a block claim only after the expansion: %j', async (status, isDone) => {
    const states = [claimOf('app-data', '10Gi'), claimOf('app-data', '10Gi', status)]
    const { said, restarts } = await grow(deployment('10Gi', true), deployment('20Gi', true), () =>
      states.splice(0, 1),
    )
    expect(restarts).toEqual(isDone ? ['rollout restart deployment/app'] : [])
    expect(said.includes('run "kubectl rollout restart deployment/app')).toBe(!isDone)
  })

  it('is in the plan if the cluster has a smaller claim, or else the folder had', async () => {
    const [small, large] = [await prepare(deployment()), await prepare(deployment('20Gi'))]
    const planWith = async (size: string | undefined, { release }: typeof small) => {
      const lists = { 'get persistent': size ? [claimOf('app-data', size)] : undefined }
      const { target } = await open(large, { lists })
      const changes = await planGrowth(target, large.release, { json: release.release })
      return changes.map(({ detail }) => detail).join()
    }
    expect([
      await planWith('15Gi', large),
      await planWith('20Gi', small),
      await planWith(undefined, small),
    ]).toEqual(['its claim grows from 15Gi to 20Gi', '', 'its claim grows from 10Gi to 20Gi'])
  })

  it('is awaited until the claim has the capacity', async () => {
    const claims = findVolumeClaims(
      parsePod((await prepare(deployment('20Gi'))).release.prepared.podYaml, 'Deployment/app'),
    )
    const sized = (storage: string) => [claimOf('app-data', '20Gi', { capacity: { storage } })]
    const states = [sized('10Gi'), sized('20Gi')]
    const run = async () => ({
      isOk: true,
      out: JSON.stringify({ items: states.shift() }),
      err: '',
    })
    const watch = (storage: string) =>
      watchExpansion(Object({ claims, before: sized(storage) }), run)
    const isExpanding = watch('10Gi')
    expect([watch('20Gi'), await isExpanding?.(), await isExpanding?.()]).toEqual([
      undefined,
      true,
      false,
    ])
  })

  it('is not undone by a smaller one', async () => {
    const { applied, said } = await grow(deployment('20Gi'), deployment(), [
      claimOf('app-data', '20Gi'),
    ])
    expect(applied('app-data').spec.resources.requests.storage).toBe('20Gi')
    expect(said).toContain('app-data keeps its request of 20Gi')
  })
})

describe('a claim that the cluster lacks', () => {
  const COMPLETE = '2020-01-01T00:00:00Z'
  const historyOf = (block?: string, completeSince = COMPLETE): Json => ({
    completeSince,
    grants: block ? [{ release: { block } }] : [],
  })
  const receiptsOf = (histories: Json[], failed = 0) => ({
    ...{ histories, threshold: 2 },
    failures: Array(failed).fill({}),
  })

  // biome-ignore format: one case a line
  it.each([
    ['a threshold of receipts', [historyOf('7'), historyOf('7'), historyOf()], 0, 'used'],
    ['one operator’s receipt', [historyOf('7'), historyOf(), historyOf()], 0, 'unused'],
    ['receipts of another volume', [historyOf('6'), historyOf('6')], 1, 'unused'],
    ['operators that do not respond', [historyOf('7'), historyOf()], 1, 'unknown'],
    ['records that begin later', [historyOf('7'), historyOf('6', '2031-01-01T00:00:00Z')], 0, 'unknown'],
  ])('with %s', (_, histories, failed, use) => {
    const history = { blocks: new Set(['7']), since: Date.parse('2030-01-01') }
    const found = findVolumeUse(history, receiptsOf(histories, failed))
    expect(typeof found === 'string' ? found : 'unknown').toBe(use)
  })

  const USED = receiptsOf([historyOf('7'), historyOf('7')])
  const STRICT = 'strict = "0.8"'
  const NEW_APP = { status: 'NONE', current: undefined, pending: undefined } as const

  async function check(
    yaml: string,
    {
      settings = STRICT,
      released = yaml,
      receipts = USED as Json,
      claims = [] as Json,
      liveKinds = [] as string[],
      onChain = {},
      ...options
    },
  ) {
    const [earlier, app] = [await prepare(released), await prepare(yaml, settings)]
    const folder = await readReleaseFolder(earlier.io, 'release')
    const block = { number: 7n, timestamp: Date.parse('2026-01-01') / 1000 }
    const current = { ...planPublication(NEW_APP, folder).content, block }
    vi.spyOn(appChain, 'withAppChain').mockImplementation((_, __, work) => work(Object({})))
    vi.spyOn(appChain, 'withProviders').mockImplementation(Object)
    vi.spyOn(appReleases, 'readAppReleases').mockResolvedValue(
      Object({ current, latest: block, ...onChain }),
    )
    vi.spyOn(appReleases, 'readPreviousRelease').mockResolvedValue(undefined)
    vi.spyOn(keyRecords, 'openReceipts').mockReturnValue(async () => receipts)
    const live = app.objects.filter(({ kind }) => liveKinds.includes(kind))
    const lists = { 'get persistent': claims === 'forbidden' ? undefined : claims }
    const cluster = await open(app, { live, lists }, options)
    return [(await cluster.check()).join('\n'), app.said.join('\n')]
  }

  it.each([
    [deployment(), 'app-data'],
    [deployment('10Gi', true), 'app-data'],
    [statefulSet(), 'data-db-disk-0'],
    [statefulSet('ordinals: { start: 3 }', '1Gi', 'Block'), 'data-db-3'],
  ])('needs --remove-volume once a pod has run with it (%#)', async (yaml, claim) => {
    const [refusal] = await check(yaml, {})
    expect(refusal).toContain(`no claim ${claim} in the namespace default of the context test`)
    expect(refusal).toContain('pass --remove-volume data')
    expect(await check(yaml, { removeVolume: 'data' })).toEqual(['', ''])
    expect(await check(yaml, { claims: [claimOf(claim, '1Gi')] })).toEqual(['', ''])
  })

  it('includes one that is being deleted, and vanishes when its pod is replaced', async () => {
    const metadata = { name: 'data-db-disk-0', deletionTimestamp: '2027-01-01T00:00:00Z' }
    const [refusal] = await check(statefulSet(), { claims: [{ ...claimOf('', '1Gi'), metadata }] })
    expect(refusal).toMatch(/one that is being deleted.*pass --remove-volume data/s)
  })

  it('is found without a list of claims, if the manifest has the claim', async () => {
    const checkWith = (...liveKinds: string[]) =>
      check(deployment(), { claims: 'forbidden', liveKinds })
    expect((await checkWith('Deployment'))[0]).toContain('pass --remove-volume data')
    expect(await checkWith('PersistentVolumeClaim')).toEqual(['', ''])
  })

  it('only warns an app that has not opted in', async () => {
    expect(await check(deployment(), { settings: 'strict = "0.7"' })).toEqual([
      '',
      expect.stringMatching(/^warning: .*blank disk.*\nwarning: .*write strict = "0.8"/),
    ])
  })

  it('warns if the providers have pruned the current release', async () => {
    const onChain = { current: undefined, unavailable: eventMissing('0x') }
    expect((await check(deployment(), { onChain }))[1]).toMatch(/blank disk.*unknown.*pruned/)
  })

  it('only warns without readable receipts', async () => {
    const receipts = { unavailable: 'the operators were not queried' }
    expect(await check(deployment(), { receipts })).toEqual([
      '',
      expect.stringMatching(/^warning: .*unknown, because the operators were not queried/),
    ])
  })

  it('needs nothing if the claim is a new one, or no pod got its key', async () => {
    const released = deployment().replaceAll('app-data', 'old')
    expect(await check(deployment(), { released })).toEqual(['', ''])
    const receipts = receiptsOf([historyOf(), historyOf()])
    expect(await check(deployment(), { receipts })).toEqual(['', ''])
  })
})
