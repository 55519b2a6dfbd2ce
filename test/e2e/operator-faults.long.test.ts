/**
 * `release status --check` and `release publish` against a real simulated pod. Three of four operators
 * are needed, so each fault is harmless at one operator, and an outage at two.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { mnemonicToAccount } from 'viem/accounts'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { requestWalletLine } from '../../helper/containers/secrets-client.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { readWallet } from '../../toolkit/release/rollout/wallet.ts'
import { SIMULATED_MEASUREMENT } from '../../toolkit/sim/amd.ts'
import type { PublishedApp } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { type ConfigOverrides, findFreePorts } from '../../toolkit/sim/operators.ts'
import { runCli } from '../kit/cli.ts'
import { readerOf } from '../toolkit/release/kit.ts'

/** Returns the body to forward, or the status with which the proxy refuses it. */
type Filter = (body: string, path: string) => string | number
type Fault = {
  name: string
  reason: RegExp
  /** With the fault at two operators. @default 'refused' */
  verdict?: string
  config?: () => ConfigOverrides
  proxy?: Filter
  provider?: Filter
  /** `network status` fails too. */
  stopsEveryApp?: boolean
}

const PATIENCE = { timeout: 120_000, interval: 500 }
const OTHER = `0x${'77'.repeat(20)}`
const IMAGE = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
const files: Record<string, string> = { 'image.json': '{"config":{"Cmd":["/app"]}}' }
const cleanup = createCleanup()
/** The devnet reads this object whenever an operator starts. */
const overrides: Record<string, ConfigOverrides[string]> = {}
let devnet: Devnet
let app: string
let firstBlock: string
let seats: ((fault?: Partial<Fault>) => Promise<void>)[]

const guest =
  (changes: object, settings = {}) =>
  () => ({
    attestation: {
      ...settings,
      measurements: [
        { value: SIMULATED_MEASUREMENT, enforces_initdata: true, hardened_boot: true, ...changes },
      ],
    },
  })

const FAULTS: Fault[] = [
  {
    name: 'a list of other apps',
    config: () => ({ policy: { allowed_apps: [OTHER] } }),
    reason: /allowed_apps/,
  },
  {
    name: 'an exhausted RPC plan',
    provider: () => 429,
    reason: /RPC provider 1|chain cannot be read/,
    verdict: 'unconfirmed|refused',
  },
  {
    name: 'the app listed in capitals',
    config: () => ({ policy: { allowed_apps: [`0x${app.slice(2).toUpperCase()}`] } }),
    reason: /allowed_apps/,
  },
  {
    name: 'a required CRL that is missing',
    config: () => ({ attestation: { require_crl: true, crl_dir: devnet.folder } }),
    reason: /AMD CRL/,
    stopsEveryApp: true,
  },
  {
    name: 'another app registry',
    config: () => ({ contracts: { app_controller: devnet.contracts.epochLog } }),
    reason: /another contract/,
    stopsEveryApp: true,
  },
  {
    name: 'another guest',
    config: guest({ value: 'b1'.repeat(48) }),
    reason: /does not list it/,
    stopsEveryApp: true,
  },
  { name: 'a retired guest', config: guest({ until: '2020-01-01' }), reason: /only until/ },
  {
    name: 'an unhardened guest',
    config: guest({ hardened_boot: false }, { require_hardened_boot: true }),
    reason: /hardened_boot/,
  },
  {
    name: 'another method',
    config: () => ({ attestation: { methods: ['ecdsa'] } }),
    reason: /no method/,
  },
  {
    name: 'a proxy without a backend',
    proxy: () => 502,
    reason: /status 502/,
    verdict: 'unconfirmed',
    stopsEveryApp: true,
  },
  {
    name: 'a blocked key route',
    proxy: (body, path) => (path === '/secrets' ? 403 : body),
    reason: /status 403/,
    verdict: 'unconfirmed',
    stopsEveryApp: true,
  },
  {
    name: 'a limit of 8 KiB on bodies',
    proxy: (body) => (body.length > 8192 ? 413 : body),
    reason: /status 413/,
    verdict: 'unconfirmed',
  },
  {
    name: 'a provider that stopped before the release',
    config: () => ({}),
    provider: (body) => body.replace(/"(?:finalized|latest)"/g, `"${firstBlock}"`),
    reason: /final block|not ready/,
    verdict: 'unconfirmed|refused',
  },
  {
    name: 'a provider that refuses eth_call',
    provider: (body) => (body.includes('eth_call') ? 403 : body),
    reason: /RPC provider 1|chain cannot be read|final block/,
    verdict: 'unconfirmed|refused',
  },
]

async function run(line: string) {
  const result = await runCli(line.split(' '), files, { now: new Date() })
  for (const [path, content] of result.files) files[path] = Buffer.from(content).toString()
  return { ...result, said: [...result.out, ...result.err].join('\n') }
}

async function rpc(method: string, ...params: unknown[]): Promise<string> {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const headers = { 'content-type': 'application/json' }
  return Object(await (await fetch(devnet.chain.url, { method: 'POST', headers, body })).json())
    .result
}

async function startProxy(
  port: number,
  target: string,
  filter: () => Filter | undefined,
): Promise<string> {
  const server = createServer(async (request, response) => {
    try {
      const {
        method = '',
        url = '',
        headers: { accept = '*/*' },
      } = request
      const received = await text(request)
      const body = filter()?.(received, url) ?? received
      if (typeof body === 'number') return void response.writeHead(body).end()
      const headers = { accept, 'content-type': 'application/json' }
      const reply = await fetch(target + url, { method, headers, body: body || null })
      const bytes = Buffer.from(await reply.arrayBuffer())
      response
        .writeHead(reply.status, { 'content-type': reply.headers.get('content-type') ?? '' })
        .end(bytes)
    } catch {
      response.destroy()
    }
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  cleanup.add(async () => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Puts a proxy before the operator and before its provider. @returns A function that sets its fault. */
async function takeSeat(index: number): Promise<(typeof seats)[number]> {
  const operator = devnet.operators[index] ?? expect.unreachable()
  const [port] = await findFreePorts(1)
  const backend = `http://127.0.0.1:${port}`
  let current: Partial<Fault> = { config: () => ({}) }
  await operator.stop()
  await startProxy(operator.port, backend, () => current.proxy)
  const provider = await startProxy(0, devnet.chain.url, () => current.provider)
  return async (fault = {}) => {
    const needsRestart = current.config ?? fault.config
    current = fault
    for (const section of Object.keys(overrides)) delete overrides[section]
    Object.assign(
      overrides,
      { listen: { port }, chain: { rpc_urls: [provider] } },
      fault.config?.(),
    )
    if (needsRestart) await operator.restart()
    if (fault.provider === undefined)
      await vi.waitUntil(async () => (await fetch(`${backend}/health/ready`)).ok, PATIENCE)
  }
}

const boot = () =>
  devnet.machine.boot({
    initdata: parseInitdata(Buffer.from(files['release/initdata.toml'] ?? '')),
  })

async function podGetsKey(): Promise<boolean> {
  const { helper, stop } = await boot()
  const first = helper.waitFor((line) => /identity-(ready|refused)/.exec(line)?.[1])
  return (await first.finally(stop)) === 'ready'
}

/** An operator notices a fault of its provider at its next poll. */
const statusWith = (obstacles: number) =>
  vi.waitFor(async () => {
    const { code, out, said } = await run('release status --check --json')
    const { service } = JSON.parse(out.join(''))
    expect(service.obstacles, said).toHaveLength(obstacles)
    return { code, said, ...service }
  }, PATIENCE)

beforeAll(async () => {
  devnet = await startDevnet({
    ownContracts: true,
    config: overrides,
    publish: async () => ({}) as PublishedApp,
  })
  cleanup.add(devnet.stop)
  vi.stubEnv('EIGENX_RPC_URLS', devnet.chain.url)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  firstBlock = await rpc('eth_blockNumber')
  files['operator.toml'] = readFileSync(`${devnet.operators[0]?.folder}/operator.toml`, 'utf8')
  for (const line of [
    'network export --config operator.toml',
    `init --image ${IMAGE}`,
    `release prepare --image-config ${IMAGE}=image.json`,
    'release publish',
  ]) {
    const { code, said } = await run(line)
    expect(code, said).toBe(0)
  }
  app = /^app_id = "(.*)"/m.exec(files['eigenx.toml'] ?? '')?.[1] ?? ''
  seats = [await takeSeat(2), await takeSeat(3)]
}, 300_000)
afterAll(() => cleanup.run().finally(vi.unstubAllEnvs))

test('harmless faults, such as empty accounts, stop no pod, and the pod proves its wallet', async () => {
  for (const { address } of devnet.operators) await rpc('anvil_setBalance', address, '0x0')
  for (const set of seats)
    await set({
      config: () => ({ policy: { allowed_apps: [app] }, ...guest({ hardened_boot: false })() }),
    })
  expect(await statusWith(0)).toMatchObject({
    code: 0,
    summary: '4 of 4 operators are ready and list this guest; pods need 3.',
  })
  // The probes leave no refusal for the owner to puzzle over.
  expect((await run('release grants')).said).not.toContain('REQUEST_INVALID')

  const pod = await boot()
  onTestFinished(pod.stop)
  const mnemonic = await createClient({ endpoint: pod.socketPath }).getMnemonic()
  expect(
    await readWallet(readerOf(files), 'release', await requestWalletLine(pod.socketPath)),
  ).toMatchObject({ kind: 'verified', evm: mnemonicToAccount(mnemonic).address })
  await vi.waitFor(async () => {
    const { code, said } = await run('network status --min-tolerance 1')
    expect([code, said]).toEqual([0, expect.stringMatching(/^gas +PROBLEM at 4 of 4.*add ETH/ms)])
  }, PATIENCE)
}, 300_000)

test.each(FAULTS)(
  'with $name, the check passes exactly when a pod gets its key',
  async (fault) => {
    const said = expect.stringMatching(fault.reason)
    await seats[0]?.(fault)
    await seats[1]?.()
    expect(await statusWith(1)).toMatchObject({ code: 0, verdict: 'served', said })
    expect(await podGetsKey()).toBe(true)

    await seats[1]?.(fault)
    const verdict = expect.stringMatching(fault.verdict ?? 'refused')
    expect(await statusWith(2)).toMatchObject({ code: 1, verdict, said })
    expect(await podGetsKey()).toBe(false)
    if (fault.verdict === undefined)
      expect(await run('release publish')).toMatchObject({ code: 1, said })
    if (fault.stopsEveryApp) expect((await run('network status')).code).toBe(1)
  },
  300_000,
)
