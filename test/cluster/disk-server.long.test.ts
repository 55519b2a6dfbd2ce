/**
 * The disk server that `release prepare` adds, in a real cluster, and what `deploy` says of it. The
 * app's pod runs under runc, so no guest attaches: test/boot does that.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parsePod } from '../../policy/prepare/pod.ts'
import { DISK_SERVER_PORT } from '../../policy/volume-device.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { expectManifest } from '../../toolkit/release/deploy/expected.ts'
import { observe } from '../../toolkit/release/deploy/observe.ts'
import { decideRollout } from '../../toolkit/release/deploy/rollout.ts'
import { formatDeployment } from '../../toolkit/release/prepare/deployment.ts'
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
async function addDisk(namespace: string, name: string, file?: string): Promise<string> {
  const path = `/var/volumes/${name}`
  const folder = onNode(cluster, path)
  await mkdir(folder, { recursive: true })
  if (file !== undefined) await writeFile(`${folder}/${file}`, 'of another program')
  const isNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  await cluster.apply({
    ...{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name } },
    spec: {
      ...{ capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] },
      ...{ claimRef: { namespace, name }, local: { path } },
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
