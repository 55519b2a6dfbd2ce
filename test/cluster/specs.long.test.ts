/**
 * Released pods under a real kubelet and containerd: the agent policy admits the specs that they
 * build, and the model behind the property test of `release prepare` predicts them. Databases
 * keep their data on a block claim.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { Client } from 'pg'
import { afterAll, beforeAll, beforeEach, describe, test } from 'vitest'
import { stringify } from 'yaml'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { type Image, predictSpecs, type Spec } from '../policy/containerd-model.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { type Container, readContainers } from './containerd.ts'
import { PATH, shellImage } from './images.ts'
import type { Request } from './kata-shim.ts'
import { runsCluster } from './namespaces.ts'
import { manifestOf, RESOURCE, TABLE, WAITING } from './pod-table.ts'
import {
  agentRequests,
  denials,
  driftOf,
  initdataOf,
  isReady,
  type Pod,
  prepare,
  RUNC_AS_KATA,
  readRelease,
} from './released.ts'
import {
  addDisk,
  databaseImage,
  installStandIns,
  NODE_FOLDER,
  RUNC_WITH_VOLUMES,
  VOLUME_CLASS,
} from './volumes.ts'
import { addWebhook } from './webhook.ts'

const TIMEOUT_MS = 600_000
/** runc under a name for which the number of vCPUs is computed. */
const SNP_CLASS = 'kata-qemu-snp-runtime-rs-runc'
/** The sources of /etc/hosts, /etc/hostname, /etc/resolv.conf, /dev/shm and /dev/termination-log. */
const POD_FILE = /\/sandboxes\/|\/pods\/[^/]+\/(etc-hosts|containers\/)/
const DEFAULT_SYSCTLS = {
  'net.ipv4.ip_unprivileged_port_start': '0',
  'net.ipv4.ping_group_range': '0 2147483647',
}

const fixture = (path: string) =>
  readFileSync(new URL(`../fixtures/kubelet/${path}`, import.meta.url))

const cleanup = createCleanup()
afterAll(() => cleanup.run())
let cluster: Cluster
let cli: string

async function push(name: string, { passwd, group, ...config }: Image) {
  const files = { ...(passwd && { '/etc/passwd': passwd }), ...(group && { '/etc/group': group }) }
  return cluster.push(name, await shellImage(config, files))
}

/**
 * Releases and starts a pod in a namespace of its own.
 * @param tamper - Changes the released manifest.
 */
async function start(namespace: string, yaml: string, tamper = (released: string) => released) {
  const kubectl = (...args: string[]) => cluster.kubectl('--namespace', namespace, ...args)
  const list = async (kind: string) => JSON.parse(await kubectl('get', kind, '-o', 'json')).items
  await kubectl('create', 'namespace', namespace)
  const config = fixture('eigenx.toml').toString()
  const folder = await prepare(cluster, cli, { name: namespace, yaml, config })
  await waitFor('the service account', () => kubectl('get', 'serviceaccount', 'default'))
  const deployed = tamper(await readRelease(folder))
  await cluster.runClient(['kubectl', 'apply', '-n', namespace, '-f', '-'], deployed)
  const pod: Pod = await waitFor(`the pod in ${namespace}`, async () =>
    (await list('pods')).find(isReady),
  )
  const containers = await readContainers(cluster, pod.metadata.uid)
  const requests = agentRequests(cluster, pod, containers)
  return { folder, deployed, pod, containers, requests }
}

let databases: Promise<string> | undefined

/** Renders one database of the chart, and releases it into a namespace of its own. */
async function releaseDatabase(namespace: string, database: string) {
  databases ??= databaseImage().then((image) => cluster.push('databases', image))
  const chart = fileURLToPath(new URL('database-chart', import.meta.url))
  const values = ['--set', `image=${await databases}`, '--show-only', `templates/${database}.yaml`]
  const yaml = await cluster.runClient(['helm', 'template', chart, ...values])
  const flags = ['--convert-volumes', '--allow-exec-probes', '--runtime-class', VOLUME_CLASS]
  const config = fixture('eigenx.toml').toString()
  const folder = await prepare(cluster, cli, { name: namespace, yaml, config }, ...flags)
  await cluster.kubectl('create', 'namespace', namespace)
  const kubectl = (...args: string[]) => cluster.kubectl('--namespace', namespace, ...args)
  const apply = (text: string) =>
    cluster.runClient(['kubectl', 'apply', '-n', namespace, '-f', '-'], text)
  const pods = async (): Promise<Pod[]> =>
    JSON.parse(await kubectl('get', 'pods', '-o', 'json')).items
  const nextPod = (after?: Pod) =>
    waitFor(`a pod of ${database}`, async () =>
      (await pods()).find((pod) => isReady(pod) && pod.metadata.uid !== after?.metadata.uid),
    )
  return { yaml, folder, released: await readRelease(folder), kubectl, apply, nextPod }
}

/** @returns What the rules deny, and the paths of each container's devices. */
async function checkDevices(pod: Pod) {
  const containers = await readContainers(cluster, pod.metadata.uid)
  return {
    denied: await denials(initdataOf(containers), agentRequests(cluster, pod, containers)),
    devices: [
      ...new Set(containers.map(({ spec }) => spec.linux.devices.map(({ path }) => path).join())),
    ],
  }
}
const ADMITTED_DISK = { denied: [], devices: ['', '/dev/eigenx-volume'] }

async function queryPostgres({ status }: Pod, sql: string) {
  const socket = await cluster.network.connect(status.podIP, 5432)
  // The client expects to open the connection itself.
  const stream = Object.assign(socket, {
    connect: () => setImmediate(() => socket.emit('connect')),
  })
  const client = new Client({ user: 'app', database: 'postgres', stream: () => stream })
  await client.connect()
  return client.query(sql).finally(() => client.end())
}

async function queryRedis({ status }: Pod, command: string): Promise<string> {
  const socket = await cluster.network.connect(status.podIP, 6379)
  socket.write(`${command}\r\n`)
  const [reply] = await once(socket, 'data').finally(() => socket.destroy())
  return String(reply)
}

async function servicesOf(namespace: string) {
  const { items } = JSON.parse(await cluster.kubectl('get', 'services', '-A', '-o', 'json'))
  return items.flatMap(({ metadata, spec }: ReturnType<typeof JSON.parse>) =>
    [namespace, 'default'].includes(metadata.namespace) && spec.clusterIP !== 'None'
      ? [{ name: metadata.name, ip: spec.clusterIP, ports: spec.ports }]
      : [],
  )
}

/** A real spec in the model's terms. */
function observed({ name = '', spec }: Container, sandbox: Container): Spec {
  const { args, env, cwd, user, capabilities, noNewPrivileges } = spec.process
  const volumes = spec.mounts.filter(
    ({ type, source }) => type === 'bind' && !POD_FILE.test(source),
  )
  return {
    ...{ name, args, env, cwd, user, noNewPrivileges },
    image: spec.annotations['io.kubernetes.cri.image-name'] ?? '',
    capabilities: capabilities.bounding ?? [],
    readonlyRoot: spec.root.readonly,
    mounts: volumes.map(({ destination, source, options }) => {
      const scratch = /~empty-dir\/([^/]+)$/.exec(source)?.[1]
      return { destination, readOnly: options.includes('ro'), ...(scratch && { scratch }) }
    }),
    sysctls: sandbox.spec.linux.sysctl,
  }
}

/** Without the order that kubelet takes from a Go map. Values of one variable keep theirs. */
function comparable(spec: Spec): Spec {
  const nameOf = (variable: string) => variable.split('=')[0] ?? ''
  return {
    ...spec,
    env: spec.env.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b))),
    mounts: spec.mounts.toSorted((a, b) => a.destination.localeCompare(b.destination)),
  }
}

/** The requests without what differs between two runs, or passes through the runtime unchanged. */
function conversionOf(requests: readonly Request[]): Record<string, unknown> {
  const converted = ['OCI', 'storages', 'Mounts', 'Namespaces', 'Annotations', 'Root', 'Linux']
  const shapeOf = (fields: object): object =>
    Object.fromEntries(
      Object.entries(fields).map(([key, value]) => [
        key,
        ['OCI', 'Linux'].includes(key) ? shapeOf(value) : converted.includes(key) ? value : 'any',
      ]),
    )
  const creations = requests.filter(({ kind }) => kind === 'CreateContainerRequest')
  return Object.fromEntries(
    creations.map(({ request }) => {
      const text = JSON.stringify(shapeOf(request))
        .replace(/(registry\.example\.com|127\.0\.0\.1:5000)\/[\w@:-]+/g, 'IMAGE')
        .replace(/[0-9a-f]{64}(-[0-9a-f]{16})?|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'ID')
        .replace(/\b(real|recorded-[a-z-]+)(?=_|\\?")/g, 'NAMESPACE')
      const shape = JSON.parse(text, (_, value) =>
        /^image_guest_pull=/.test(value) && typeof value === 'string'
          ? JSON.parse(value.replace(/^\w+=/, ''))
          : value,
      )
      return [shape.OCI.Annotations['io.kubernetes.cri.container-name'] ?? 'sandbox', shape]
    }),
  )
}

describe.runIf(runsCluster).concurrent('in a cluster', { timeout: TIMEOUT_MS }, () => {
  beforeAll(async () => {
    cluster = await startCluster({
      runtimes: {
        ...RUNC_AS_KATA,
        ...RUNC_WITH_VOLUMES,
        [SNP_CLASS]: { ...RUNC_AS_KATA['kata-remote'] },
      },
      mounts: [NODE_FOLDER],
    })
    cleanup.add(cluster.stop)
    await installStandIns(cluster)
    cli = await locateCli()
  }, TIMEOUT_MS)
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('a PostgreSQL chart keeps its rows on a PVC when its pod is replaced', async ({
    expect,
  }) => {
    const { folder, released, kubectl, apply, nextPod } = await releaseDatabase('pg', 'postgres')
    await addDisk(cluster, { namespace: 'pg', name: 'data-postgres-0' }, folder)
    await apply(released)
    const first = await nextPod()
    expect(await checkDevices(first)).toEqual(ADMITTED_DISK)
    expect(await driftOf(folder, first)).toEqual([])
    await queryPostgres(first, "create table kept as select 'row' as word")
    await kubectl('delete', 'pod', first.metadata.name, '--wait=false')
    const { rows } = await queryPostgres(await nextPod(first), 'select * from kept')
    expect(rows).toEqual([{ word: 'row' }])
  })

  test('a Redis chart keeps its keys, and a second pod waits for the PVC', async ({ expect }) => {
    const { folder, released, kubectl, apply, nextPod } = await releaseDatabase('redis', 'redis')
    await addDisk(cluster, { namespace: 'redis', name: 'redis' }, folder)
    await apply(released)
    const first = await nextPod()
    expect(await checkDevices(first)).toEqual(ADMITTED_DISK)
    expect(await queryRedis(first, 'SET kept value')).toBe('+OK\r\n')
    await kubectl('scale', 'deployment/redis', '--replicas=2')
    await waitFor('the scheduler to hold back the second pod', async () =>
      (await kubectl('get', 'pods', '-o', 'json')).includes("didn't match pod anti-affinity rules"),
    )
    await kubectl('delete', 'pod', first.metadata.name, '--wait=false')
    expect(await queryRedis(await nextPod(first), 'GET kept')).toBe('$5\r\nvalue\r\n')
  })

  test.for([
    ['postgres', /StatefulSet .*Forbidden/s],
    ['redis', /PersistentVolumeClaim .*immutable/s],
  ] as const)(
    'Kubernetes refuses to convert the existing PVC of %s',
    async ([name, reason], { expect }) => {
      const { yaml, released, apply } = await releaseDatabase(`existing-${name}`, name)
      await apply(yaml)
      await expect(apply(released)).rejects.toThrow(reason)
    },
  )

  test.for(Object.entries(TABLE))(
    'the rules admit the pod %s, and the model predicts it',
    async ([name, row], { expect }) => {
      const image = { Env: [PATH], Cmd: WAITING, ...row.image }
      const objects = manifestOf(row, await push(name, image))
      const yaml = objects.map((object) => stringify(object, { version: '1.1' })).join('---\n')
      const { folder, deployed, pod, containers, requests } = await start(name, yaml)
      expect.soft(await denials(initdataOf(containers), requests)).toEqual([])
      expect.soft(await driftOf(folder, pod)).toEqual([])

      const { name: podName, uid, labels = {} } = pod.metadata
      const predicted = predictSpecs(deployed, () => image, {
        ...{ podName, uid, labels, namespace: name, nodeName: 'node', resource: RESOURCE },
        ...{ podIP: pod.status.podIP, hostIP: pod.status.hostIP },
        services: await servicesOf(name),
      }).map((spec) => ({ ...spec, sysctls: { ...DEFAULT_SYSCTLS, ...spec.sysctls } }))
      const [sandbox, ...others] = containers
      const real = sandbox && others.map((container) => observed(container, sandbox))
      expect(predicted.map(comparable)).toEqual(real?.map(comparable))
    },
  )

  test('the rules deny a pod that was changed after its release', async ({ expect }) => {
    const image = await push('changed', { Env: [PATH, 'MODE=image'], Cmd: WAITING })
    const [pod] = manifestOf({ containers: [{ env: [{ name: 'MODE', value: 'strict' }] }] }, image)
    const { containers, requests } = await start('changed', stringify(pod), (released) =>
      released.replace('value: strict', 'value: lenient'),
    )
    expect(await denials(initdataOf(containers), requests)).toEqual(
      expect.arrayContaining(
        ['4.1', '4.3'].map((kata) => expect.stringMatching(`^Kata ${kata}, .*variable MODE$`)),
      ),
    )
  })

  test('the manifest check names what a webhook and a LimitRange change', async ({ expect }) => {
    const namespace = 'mutated'
    const image = await push(namespace, { Env: [PATH], Cmd: WAITING })
    const [workload] = manifestOf(
      { workload: { kind: 'Deployment', name: 'web' }, pod: { runtimeClassName: SNP_CLASS } },
      image,
    )
    const { folder, pod: first } = await start(namespace, stringify(workload))
    const kubectl = (...args: string[]) => cluster.kubectl('--namespace', namespace, ...args)
    const guide = readFileSync(
      new URL('../../docs/how-to/check-a-deployment.md', import.meta.url),
      'utf8',
    )
    const [recipe = ''] = /kubectl create --dry-run=client.*?-o yaml/s.exec(guide) ?? []
    const script = recipe
      .replaceAll('kubectl', `kubectl -n ${namespace}`)
      .replace('release/', `${folder}/`)
    const dryRun = () => cluster.runClient(['sh', '-c', script])
    expect(await driftOf(folder, await dryRun())).toEqual([])

    const limits = [{ type: 'Container', default: { cpu: '1' }, defaultRequest: { cpu: '1m' } }]
    await cluster.apply({
      apiVersion: 'v1',
      kind: 'LimitRange',
      metadata: { name: 'defaults', namespace },
      spec: { limits },
    })
    const added = {
      'containers/-': { name: 'proxy', image },
      'containers/0/env': [{ name: 'ROLE', value: 'reader' }],
      'containers/0/volumeMounts/-': { name: 'identity', mountPath: '/identity' },
      'volumes/-': {
        name: 'identity',
        projected: { sources: [{ serviceAccountToken: { path: 'token' } }] },
      },
    }
    await addWebhook(
      cluster,
      namespace,
      Object.entries(added).map(([path, value]) => ({ op: 'add', path: `/spec/${path}`, value })),
    )
    const mutated = await waitFor('the webhook and the LimitRange', async () => {
      const text = await dryRun()
      return text.includes('name: proxy') && text.includes('limit-ranger') && text
    })
    const expected = ['resources.limits.cpu', 'app.env.ROLE', 'app.volumeMounts.identity', 'proxy']
    expect(await driftOf(folder, mutated)).toEqual(expected)

    await kubectl('scale', 'deployment/web', '--replicas=2')
    const second = await waitFor('the mutated pod', async () => {
      const pods: Pod[] = JSON.parse(await kubectl('get', 'pods', '-o', 'json')).items
      return pods.find((pod) => isReady(pod) && pod.metadata.uid !== first.metadata.uid)
    })
    expect(await driftOf(folder, await kubectl('get', 'pods,configmaps', '-o', 'yaml'))).toEqual(
      expected,
    )
    const denied = (await checkDevices(second)).denied.join()
    for (const reason of ['variable ROLE', 'mount /identity', 'container proxy'])
      expect(denied).toContain(reason)
  })

  test.for(['override', 'files', 'nested', 'init-disk'])(
    'kata-shim.ts converts the pod %s as the recorded Kata runtime did',
    async (name, { expect }) => {
      const recorded = gunzipSync(fixture('requests.jsonl.gz'))
        .toString()
        .split('\n')
        .filter((line) => line.startsWith(`{"pod":"${name}"`))
        .map((line) => JSON.parse(line))
      const source = fixture(`pods/${name}.yaml`).toString()
      const [reference = '', image] = /registry\.example\.com\/(\w+)@\S+/.exec(source) ?? []
      const { config } = JSON.parse(fixture(`images/${image}.json`).toString())
      // Without its first failure, the init container need not wait for a restart.
      const yaml = source.replaceAll(reference, await push(name, config)).replace('exit 1', 'true')
      const { requests } = await start(`recorded-${name}`, yaml)
      expect(conversionOf(requests)).toEqual(conversionOf(recorded))
    },
  )
})
