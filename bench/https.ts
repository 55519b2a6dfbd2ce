/**
 * The HTTPS sidecar's rate beside Caddy's, each on one core, and the sidecar's memory.
 *
 * Needs `.ci/install-proxies`. 32 connections request responses of 1 KiB over HTTP/1.1.
 * @module
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { Agent, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { createCleanup } from '../sdk/node/cleanup.ts'
import { selfSign } from '../sdk/node/self-signed.ts'
import { runsWith } from '../test/kit/system-programs.ts'
import { tlsKeyOf } from '../test/sdk/tls/kit.ts'
import { readHttpsSidecar } from '../toolkit/built/programs.ts'
import { NODE_FLAGS } from '../toolkit/release/prepare/https-objects.ts'
import { findFreePorts } from '../toolkit/sim/operators.ts'
import { type Program, startProgram } from '../toolkit/sim/program.ts'
import { createTestHelper } from '../toolkit/sim/testing.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import type { Row } from './row.ts'
import { measurePairs } from './statistics.ts'

const REQUESTS = 20_000
const PAIRS = 7
const PAGE = Buffer.alloc(1024, 'a')

type Proxy = { port: number; program: Program }

const peakMiB = ({ program }: Proxy): number =>
  Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${program.pid}/status`, 'utf8'))?.[1]) / 1024

/** Opens the connections in groups, and then keeps a request in progress on each. */
async function load({ port }: Proxy, connections: number, requests: number): Promise<void> {
  const options = {
    keepAlive: true,
    rejectUnauthorized: false,
    secureContext: createSecureContext(),
  }
  const agents = Array.from({ length: connections }, () => new Agent(options))
  const visit = async (agent: Agent): Promise<void> => {
    const [response] = await once(get({ host: 'localhost', port, agent }), 'response')
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`)
    await once(response.resume(), 'end')
  }
  try {
    for (let at = 0; at < connections; at += 50)
      await Promise.all(agents.slice(at, at + 50).map(visit))
    let left = requests
    await Promise.all(
      agents.map(async (agent) => {
        while (left-- > 0) await visit(agent)
      }),
    )
  } finally {
    for (const agent of agents) agent.destroy()
  }
}

/** The proxy's own CPU time, because the client and the app share the machine. */
async function measureCpuSeconds(proxy: Proxy, requests: number): Promise<number> {
  const program = (): Program => proxy.program
  const before = cpuSecondsOf({ program })
  await load(proxy, 32, requests)
  return cpuSecondsOf({ program }) - before
}

async function measureRate(name: string, proxy: Proxy): Promise<Row> {
  await measureCpuSeconds(proxy, REQUESTS / 4)
  const value = REQUESTS / (await measureCpuSeconds(proxy, REQUESTS))
  const note = '1 KiB responses on 32 connections'
  return { name: `${name}, requests a second on one core`, value, unit: '1/s', note }
}

export async function httpsRows(): Promise<Row[]> {
  const cleanup = createCleanup()
  try {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-bench-https-'))
    cleanup.add(() => rm(folder, { recursive: true }))
    const helper = await createTestHelper()
    cleanup.add(helper.stop)
    const app = createServer((_, response) => response.end(PAGE))
    await once(app.listen({ port: 0, host: '127.0.0.1', backlog: 2048 }), 'listening')
    cleanup.add(async () => app.close().closeAllConnections())
    const appPort = (app.address() as AddressInfo).port
    const key = await tlsKeyOf(helper.client, 'localhost')
    const [own = 0, other = 0] = await findFreePorts(2)
    const files = {
      'sidecar.cjs': await readHttpsSidecar(),
      'cert.pem': await selfSign(key, { type: 'dns', value: 'localhost' }),
      'key.pem': key.export({ type: 'pkcs8', format: 'pem' }),
      Caddyfile: `{\nadmin off\nauto_https off\nservers {\nprotocols h1\n}\n}
https://localhost:${other} {\nbind 127.0.0.1\ntls cert.pem key.pem\nreverse_proxy 127.0.0.1:${appPort}\n}\n`,
    }
    for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text)
    const env = {
      DOMAIN: 'localhost',
      APP_PORT: `${appPort}`,
      HTTPS_PORT: `${own}`,
      EIGENX_SIMULATOR_ENDPOINT: helper.endpoint,
      HOME: folder,
    }
    const start = async (port: number, ...command: string[]): Promise<Proxy> => {
      const args = ['--cpu-list', '0', ...command]
      const program = startProgram({ name: 'proxy', command: 'taskset', args, cwd: folder, env })
      cleanup.add(program.kill)
      await program.waitFor((line) => /Listening|serving initial/.exec(line)?.[0])
      return { port, program }
    }

    const sidecar = await start(own, process.execPath, ...NODE_FLAGS, 'sidecar.cjs')
    const rows: Row[] = []
    for (const [kind, requests] of Object.entries({ idle: 0, busy: REQUESTS })) {
      await load(sidecar, 1000, requests)
      const name = `HTTPS sidecar, peak memory with 1,000 ${kind} connections`
      rows.push({ name, value: peakMiB(sidecar), unit: 'MiB', budget: BUDGETS.sidecarMib })
    }
    const rate = await measureRate('HTTPS sidecar', sidecar)
    if (!runsWith('caddy')) return [...rows, rate]

    const caddy = await start(other, 'caddy', 'run')
    const caddyRate = await measureRate('Caddy', caddy)
    const batchOf = (proxy: Proxy) => (): Promise<number> => measureCpuSeconds(proxy, REQUESTS / 4)
    const ratio = await measurePairs(PAIRS, batchOf(sidecar), batchOf(caddy))
    const name = 'HTTPS sidecar, processor time for a request, relative to Caddy'
    return [
      ...rows,
      rate,
      caddyRate,
      { name, ...ratio, unit: 'times', budget: BUDGETS.sidecarTimesCaddy },
    ]
  } finally {
    await cleanup.run()
  }
}
