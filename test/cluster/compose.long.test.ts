/**
 * Converted and prepared Compose files under a real kubelet, with requests through their Services.
 * runc has no container guard, so kubelet writes /etc/hosts, with the same addresses.
 */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { convert } from '../toolkit/compose/kit.ts'
import { type Cluster, startCluster, waitFor } from './cluster.ts'
import { readContainers } from './containerd.ts'
import { nodeImage, PATH } from './images.ts'
import { runsCluster } from './namespaces.ts'
import {
  agentRequests,
  denials,
  initdataOf,
  isReady,
  prepare,
  RUNC_AS_KATA,
  readRelease,
} from './released.ts'

const TIMEOUT_MS = 600_000
const CONFIG = readFileSync(new URL('../fixtures/kubelet/eigenx.toml', import.meta.url), 'utf8')
/** Listens as Next.js does. After `/crash`, the last server of a chain fails at every start. */
const SERVER = `const fs = require('fs'), [port, upstream] = process.argv.slice(2)
const mark = '/dev/shm/crashed-' + port
if (fs.existsSync(mark)) process.exit(1)
require('http').createServer(async ({ url }, response) => {
  if (upstream) return response.end(await fetch('http://' + upstream + url).then((one) => one.text(), () => 'down'))
  if (url !== '/crash') return response.end('rows')
  fs.writeFileSync(mark, '')
  process.exit(1)
}).listen(port, process.env.HOSTNAME)`

const DB = { command: 'node /server.js 5432' }
const WEB = { command: 'node /server.js 3000 db:5432', ports: ['80:3000'], depends_on: ['db'] }
const API = {
  command: 'node /server.js 4000 db:5432',
  healthcheck: { test: 'wget -qO- 127.0.0.1:4000 | grep rows', interval: '1s' },
}
const PROXY = { ...WEB, command: 'node /server.js 3000 api:4000' }
const JOB = { command: 'sh -c true', restart: 'no', depends_on: ['db'] }

const cleanup = createCleanup()
afterAll(() => cleanup.run())
let cluster: Cluster
let cli: string
let image: string

async function start(name: string, services: Record<string, object>, strict = '0.9') {
  const entries = Object.entries(services).map(([key, service]) => [key, { image, ...service }])
  const compose = JSON.stringify({ services: Object.fromEntries(entries) })
  const { manifest: yaml, hasExecProbes } = convert(compose, {}, { nameOf: () => name })
  const settings = `strict = "${strict}"\n[prepare]\nruntime_class = "kata-remote"\nallow_exec_probes = ${hasExecProbes}\n`
  const folder = await prepare(cluster, cli, { name, yaml, config: CONFIG, settings })
  await cluster.apply(await readRelease(folder))
  const read = async (...what: string[]) =>
    JSON.parse(await cluster.kubectl('get', ...what, '-o', 'json'))
  const { clusterIP } = (await read('service', name)).spec
  const request = async (path = '/'): Promise<string> => {
    const socket = await cluster.network.connect(clusterIP, 80)
    socket.write(`GET ${path} HTTP/1.0\r\n\r\n`)
    return (await socket.toArray()).join('').split('\r\n\r\n')[1] ?? ''
  }
  const readPod = async () => (await read('pods', '--selector', `app=${name}`)).items[0]
  return {
    request,
    readPod,
    waitForReady: () => waitFor(`${name} to be ready`, async () => isReady(await readPod())),
    waitForBody: (body: string) =>
      waitFor(`${body} from ${name}`, async () => (await request()) === body),
    waitForCrashLoop: () =>
      waitFor(`a crash loop in ${name}`, async () => {
        const pod = await readPod()
        return !isReady(pod) && /"restartCount":[2-9]/.test(JSON.stringify(pod.status))
      }),
    /** The distinct responses to ten requests. */
    sample: async () => [
      ...new Set(await Promise.all(Array.from({ length: 10 }, () => request()))),
    ],
  }
}

describe.runIf(runsCluster).concurrent('a Compose app', { timeout: TIMEOUT_MS }, () => {
  beforeAll(async () => {
    cli = await locateCli()
    cluster = await startCluster({ runtimes: RUNC_AS_KATA })
    cleanup.add(cluster.stop)
    image = cluster.push('node', await nodeImage({ Env: [PATH] }, { '/server.js': SERVER }))
  }, TIMEOUT_MS)

  test.for([
    ['unawaited', ['api']],
    ['awaited', { api: { condition: 'service_healthy' }, db: {} }],
  ] as const)(
    'starts although an %s health check needs an undeclared service',
    async ([name, depends_on], { expect }) => {
      const app = await start(name, { proxy: { ...PROXY, depends_on }, api: API, db: DB })
      await app.waitForReady()
      await app.waitForBody('rows')
      const pod = await app.readPod()
      const containers = await readContainers(cluster, pod.metadata.uid)
      expect(
        await denials(initdataOf(containers), agentRequests(cluster, pod, containers)),
      ).toEqual([])
    },
  )

  test('keeps its port open while a dependency crashes', async ({ expect }) => {
    const app = await start('crash', { web: WEB, db: DB })
    await app.waitForBody('rows')
    await app.request('/crash')
    await app.waitForCrashLoop()
    expect(await app.sample()).toEqual(['down'])
  })

  test('keeps its port open beside a job that nothing waits for', async ({ expect }) => {
    const app = await start('job', { web: WEB, db: DB, seed: JOB })
    await app.waitForCrashLoop()
    await app.waitForBody('rows')
    expect(await app.sample()).toEqual(['rows'])
  })

  test('runs a job once with the warning’s remedy', async ({ expect }) => {
    const depends_on = { seed: { condition: 'service_completed_successfully' } }
    const app = await start('remedy', { web: { ...WEB, depends_on }, db: DB, seed: JOB })
    await app.waitForReady()
    await app.waitForBody('rows')
    const { initContainerStatuses } = (await app.readPod()).status
    expect(initContainerStatuses[1]).toMatchObject({ name: 'seed', restartCount: 0 })
  })

  test('does not reach a server on $HOSTNAME by name without strict 0.9', async ({ expect }) => {
    const app = await start('hostname', { web: WEB, db: DB }, '0.8')
    await app.waitForReady()
    await app.waitForBody('down')
    const { podIP } = (await app.readPod()).status
    await waitFor('db', async () => (await cluster.network.connect(podIP, 5432)).destroy())
    expect(await app.sample()).toEqual(['down'])
  })
})
