/**
 * The disk server that `release prepare` adds, in a real cluster, and what `deploy` says of it. The
 * app's pod runs under runc, so no guest attaches: test/boot does that.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdir, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parsePod } from '../../policy/prepare/pod.ts'
import { DISK_SERVER_PORT } from '../../policy/volume-device.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { openCluster } from '../../toolkit/release/deploy/cluster.ts'
import { formatDeployment } from '../../toolkit/release/prepare/deployment.ts'
import { expectManifest } from '../../toolkit/release/rollout/expected.ts'
import type { Kubectl } from '../../toolkit/release/rollout/kubectl.ts'
import { observe } from '../../toolkit/release/rollout/observe.ts'
import { decideRollout } from '../../toolkit/release/rollout/rollout.ts'
import { readerOf } from '../toolkit/release/kit.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { onNode, readContainers } from './containerd.ts'
import { nodeImage, shellImage } from './images.ts'
import { runsCluster } from './namespaces.ts'
import { WAITING } from './pod-table.ts'
import {
  agentRequests,
  denials,
  driftOf,
  initdataOf,
  type Pod,
  prepare,
  RUNC_AS_KATA,
  readRelease,
} from './released.ts'

const TIMEOUT_MS = 600_000
const PROGRAMS = ['/usr/bin/flock', '/usr/bin/fallocate']
const config = readFileSync(new URL('../fixtures/kubelet/eigenx.toml', import.meta.url), 'utf8')

const statefulSet = (image: string) => `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  replicas: 2
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      containers:
        - { name: app, image: "${image}", volumeMounts: [{ name: data, subPath: app, mountPath: /data }] }
        - { name: backup, image: "${image}", volumeMounts: [{ name: data, mountPath: /all, readOnly: true }] }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 64Mi } } }
`

/** On one node, its spreading rules would keep a second server from starting if they were required. */
const protectedSet = (image: string, size: string) => `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  replicas: 1
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: db } } }
      topologySpreadConstraints:
        - { topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: db } } }
      containers:
        - name: app
          image: "${image}"
          resources: { requests: { cpu: 10m }, limits: { cpu: 500m, memory: 64Mi } }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { storageClassName: local, accessModes: [ReadWriteOnce], resources: { requests: { storage: ${size} } } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: db }
spec: { maxUnavailable: 1, selector: { matchLabels: { app: db } } }
`

let cluster: Cluster
let appImage: string
let settings: string

async function deploy(namespace: string, yaml: string) {
  const kubectl = (...args: string[]) => cluster.kubectl('--namespace', namespace, ...args)
  const folder = await prepare(cluster, await locateCli(), {
    name: namespace,
    yaml,
    config,
    settings,
  })
  const released = await readRelease(folder)
  await kubectl('create', 'namespace', namespace)
  await cluster.runClient(
    ['kubectl', 'apply', '--server-side', '-n', namespace, '-f', '-'],
    released,
  )
  const manifest = parsePod(released)
  const run = async (args: readonly string[]) => ({
    isOk: true,
    out: await kubectl(...args),
    err: '',
  })
  const judge = async () => {
    const seen = await observe(run, manifest, false)
    if (!('pods' in seen)) throw new Error(seen.summary)
    const records = { unavailable: 'there are no operators' }
    const expected = expectManifest(manifest, [])
    const { status, obstacles } = decideRollout({
      ...seen,
      expected,
      records,
      upSecondsOf: () => 60,
    })
    return [status, ...obstacles.map(({ text }) => text)].join('\n')
  }
  const says = (verdict: RegExp) =>
    waitFor(`deploy to say ${verdict}`, async () => expect(await judge()).toMatch(verdict) ?? true)
  const podOf = async (name: string): Promise<Pod> =>
    JSON.parse(await kubectl('get', 'pod', name, '-o', 'json'))
  return { folder, kubectl, says, podOf }
}

/** Binds a folder of the node to the claim. @returns The folder. */
async function addDisk(
  namespace: string,
  name: string,
  file?: string,
  storageClassName = '',
): Promise<string> {
  const path = `/var/volumes/${namespace}-${name}`
  const folder = onNode(cluster, path)
  await mkdir(folder, { recursive: true })
  if (file !== undefined) await writeFile(`${folder}/${file}`, 'of another program')
  const isNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  await cluster.apply({
    ...{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: `${namespace}-${name}` } },
    spec: {
      ...{ capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] },
      ...{ claimRef: { namespace, name }, local: { path }, storageClassName },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isNode] }] } },
    },
  })
  return folder
}

describe.runIf(runsCluster).concurrent('a disk server', { timeout: TIMEOUT_MS }, () => {
  beforeAll(async () => {
    cluster = await startCluster({ runtimes: RUNC_AS_KATA })
    appImage = await cluster.push('app', await shellImage({ Cmd: WAITING }))
    const files = Object.fromEntries(PROGRAMS.map((path) => [path, readFileSync(path)]))
    const server = await cluster.push('node', await nodeImage({}, files, PROGRAMS))
    settings = `[prepare]\nruntime_class = "kata-remote"\ndisk_server_image = "${server}"\n`
  }, TIMEOUT_MS)
  afterAll(() => cluster?.stop())
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('serves each replica’s claim, and deploy names what keeps it from that', async () => {
    const { folder, kubectl, says, podOf } = await deploy('set', statefulSet(appImage))
    await says(/^not-ready.*The claim data-db-disk-1 has no disk, and no StorageClass/s)
    await addDisk('set', 'data-db-disk-0')
    const used = await addDisk('set', 'data-db-disk-1', 'PG_VERSION')
    await says(/^not-ready.*Pod db-disk-1.*claim-not-empty/s)
    await rm(`${used}/PG_VERSION`)
    await kubectl('delete', 'pod', 'db-disk-1')
    await says(/^applied$/)
    expect((await readdir(used)).sort()).toEqual(['eigenx-disk', 'eigenx-holder'])
    const { podIP } = (await podOf('db-disk-1')).status
    const socket = await cluster.network.connect(podIP, DISK_SERVER_PORT)
    const [greeting] = await once(socket, 'data')
    socket.destroy()
    expect(greeting.subarray(8, 40)).toEqual(createHash('sha256').update('db-disk-1.set').digest())

    const pod = await podOf('db-1')
    const containers = await readContainers(cluster, pod.metadata.uid)
    expect(await denials(initdataOf(containers), agentRequests(cluster, pod, containers))).toEqual(
      [],
    )
    const drift = async () => driftOf(folder, await kubectl('get', 'all', '-o', 'json'))
    expect(await drift()).toEqual([])
    await kubectl('scale', 'statefulset/db', '--replicas=3')
    await says(/^not-ready.*kubectl scale statefulset\/db-disk --replicas=3/s)
    expect(await drift()).toEqual(['StatefulSet/db-disk'])
  })

  test('follows an autoscaled app under a quota, and grows by the commands that deploy prints', async () => {
    const run: Kubectl['run'] = async (args, input) => {
      const script = '{ err=$(kubectl "$@" 2>&1 >&3); } 3>&1; printf "\\0%s\\0%s" $? "$err"'
      const command = ['bash', '-c', script, '-', '--namespace=grown', ...args]
      const [out = '', code, err = ''] = (await cluster.runClient(command, input)).split('\0')
      return { isOk: code === '0', out, err }
    }
    const get = async (name: string) => JSON.parse((await run(['get', name, '-o', 'json'])).out)
    let runs = 0
    async function deploySized(size: string): Promise<string[]> {
      const yaml = protectedSet(appImage, size)
      const folder = await prepare(cluster, await locateCli(), {
        name: `grown-${++runs}`,
        yaml,
        config,
        settings,
      })
      const said: string[] = []
      const io = { ...readerOf({}), err: (line: string) => void said.push(line) }
      const options = { probe: false, timeout: 0 }
      const target = await openCluster(io, { context: '(in-cluster)', run }, folder, options)
      const prepared = { podYaml: await readRelease(folder), findings: [] }
      const { reasons } = await target.start(
        Object({ prepared, release: {}, options: {} }),
        new AbortController().signal,
      )
      expect(reasons.join('\n')).not.toMatch(/invalid|Forbidden/)
      return said.filter((line) => line.startsWith('  kubectl '))
    }
    const metadata = { name: 'db', namespace: 'grown' }
    await cluster.apply(
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'grown' } },
      {
        ...{ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name: 'local' } },
        ...{ provisioner: 'kubernetes.io/no-provisioner', allowVolumeExpansion: true },
      },
      {
        ...{ apiVersion: 'v1', kind: 'ResourceQuota', metadata },
        spec: { hard: { 'limits.cpu': '10', 'limits.memory': '4Gi' } },
      },
      {
        ...{ apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', metadata },
        spec: {
          scaleTargetRef: { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'db' },
          maxReplicas: 2,
        },
      },
    )
    const folders = [
      await addDisk('grown', 'data-db-disk-0', undefined, 'local'),
      await addDisk('grown', 'data-db-disk-1', undefined, 'local'),
    ]
    const hasDisksOf = (mib: number) =>
      waitFor(`disks of ${mib} MiB`, async () => {
        for (const folder of folders)
          expect((await stat(`${folder}/eigenx-disk`)).size).toBe(mib * 2 ** 20)
        return true
      })
    expect(await deploySized('64Mi')).toEqual([])
    await hasDisksOf(64)
    await waitFor('the budget to allow one eviction', async () => {
      const { status } = await get('pdb/db-disk')
      return expect(status).toMatchObject({ expectedPods: 2, disruptionsAllowed: 1 }) ?? true
    })

    const commands = await deploySized('96Mi')
    expect(commands).toHaveLength(3)
    for (const command of commands)
      await cluster.runClient(['sh', '-c', `${command} --namespace=grown`])
    expect(await deploySized('96Mi')).toEqual([])
    await hasDisksOf(96)
    const { spec } = await get('statefulset/db-disk')
    const claims = [await get('pvc/data-db-disk-1'), ...spec.volumeClaimTemplates]
    expect(claims.map((one) => one.spec.resources.requests.storage)).toEqual(['96Mi', '96Mi'])
    expect(spec.replicas).toBe(2)
  })

  test('serves the claim of init, and meets the restricted Pod Security Standard', async () => {
    const yaml = formatDeployment(appImage, [], { volume: { path: '/data', isBlock: false } })
    const { kubectl, says } = await deploy('init', yaml.replace('10Gi', '64Mi'))
    await addDisk('init', 'app-data')
    await says(/^applied$/)
    await kubectl('label', 'namespace', 'init', 'pod-security.kubernetes.io/enforce=restricted')
    await kubectl('delete', 'pod', 'app-disk-0')
    await says(/^applied$/)
  })
})
