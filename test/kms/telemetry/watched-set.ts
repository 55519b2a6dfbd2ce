/** Four operators in this process, with a delegation key, and a handle on each of their dependencies. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { randomBytes } from '@noble/hashes/utils.js'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { stringify as stringifyToml } from 'smol-toml'
import { encodeTdxRoots } from '../../../certs/intel/anchors.ts'
import { encodeTdxCollateral } from '../../../certs/intel/collateral-bundle.ts'
import { loadKmsConfig } from '../../../kms/config/load.ts'
import type { KmsConfig } from '../../../kms/config/operator-toml.ts'
import { createStoreKey } from '../../../kms/custody/store-key.ts'
import { type RunningOperator, startOperator } from '../../../kms/node.ts'
import type { ReloadProblem } from '../../../kms/telemetry/dependencies.ts'
import { createLog } from '../../../kms/telemetry/log.ts'
import { deployDevnet, registerOperators } from '../../../toolkit/sim/contracts/deploy.ts'
import { findFreePorts, planOperators } from '../../../toolkit/sim/operators.ts'
import { callNode, startAnvil } from '../../kit/anvil.ts'
import { createTdxAuthority } from '../../kit/evidence/tdx.ts'
import { startPostgres } from '../../kit/postgres.ts'
import { startPruningProvider } from '../../kit/pruning-provider.ts'
import { startRpcProxy } from '../../kit/rpc-proxy.ts'

export const RPC_SECRET = 'api-key-5f1c'
export type WatchedSet = Awaited<ReturnType<typeof startWatchedSet>>

/** The first operator has a reverse proxy and three providers for each chain, and the last one uses PostgreSQL. */
export async function startWatchedSet() {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-watched-'))
  const [anvil, database, intel] = await Promise.all([
    startAnvil({ blockTime: 0.5 }),
    startPostgres(),
    createTdxAuthority({ now: Math.floor(Date.now() / 1000) }),
  ])
  const devnet = await deployDevnet({ rpcUrl: anvil.url })
  const collateral = JSON.stringify(encodeTdxCollateral((await intel.issue()).collateral))
  const identity = await generateIdentity()
  const recipient = await identityToRecipient(identity)
  /** Indexes of `proxies` that return 502. */
  const deadProviders = new Set<number>()
  // Anvil itself lacks the header methods, of which the doctor would warn.
  const archive = await startPruningProvider(anvil.url)
  archive.isArchive = true
  const proxies = await Promise.all(
    [0, 1, 2, 3, 4, 5].map((index) =>
      startRpcProxy(
        archive.url,
        () => (deadProviders.has(index) ? { raw: '', status: 502 } : undefined),
        RPC_SECRET,
      ),
    ),
  )
  const urls = proxies.map(({ url }) => url)
  const shared = (rpcUrls: string[], platformUrls: string[]) => ({
    chain: { chain_id: devnet.chainId, rpc_urls: rpcUrls },
    contracts: {
      allocation_manager: devnet.allocationManager,
      key_registrar: devnet.keyRegistrar,
      app_controller: devnet.appController,
      epoch_log: devnet.epochLog,
      avs: devnet.avs,
      operator_set_id: devnet.operatorSetId,
    },
    epoch: {
      ...{ genesis: true, reshare_seconds: 0, poll_ms: 400, session_ms: 120_000 },
      ...{ post_seconds: 2, veto_seconds: 0, activation_delay_seconds: 0 },
    },
    delegation: [
      {
        ...{ chain_id: devnet.chainId, contract: devnet.platform, rpc_urls: platformUrls },
        ...{ genesis: true, reshare_seconds: 0 },
      },
    ],
    attestation: {
      methods: ['eigenx-snp', 'eigenx-tdx'],
      measurements: [{ value: 'ab'.repeat(48), enforces_initdata: true, hardened_boot: true }],
      tdx: { collateral_dir: 'collateral' },
    },
  })
  const fund = (address: string, wei = '0x56bc75e2d63100000') =>
    callNode(anvil.url, 'anvil_setBalance', [address, wei])
  const logLines: string[] = []

  const [innerPort = 0, ...ports] = await findFreePorts(5)
  const proxy = await startFrontProxy(ports[0] ?? 0, innerPort)

  const prepare = async (setup: ReturnType<typeof planOperators>[0], index: number) => {
    const { address, url, port } = setup
    const path = (name: string) => join(setup.folder, name)
    await mkdir(path('collateral'), { recursive: true })
    await writeFile(path('collateral/platform.json'), collateral)
    await writeFile(path('roots.pem'), encodeTdxRoots(intel.anchors))
    await writeFile(path('signing.key'), setup.signingKey.slice(2), { mode: 0o600 })
    await createStoreKey(path('store.key'), randomBytes)
    const store =
      index === 3
        ? { url: database.url(), password_file: database.passwordFile }
        : { path: 'operator.db' }
    const config = {
      ...(index === 0 ? shared(urls.slice(0, 3), urls.slice(3)) : shared([anvil.url], [anvil.url])),
      operator: { address, signing_key_file: 'signing.key' },
      listen: { port: index === 0 ? innerPort : port, public_url: url },
      metrics: { port: 0 },
      store: { ...store, key_file: 'store.key' },
      backup: { path: 'backups', recipients: [recipient] },
      limits: { threads: 0 },
      development: { tdx_roots_file: 'roots.pem', few_operators: true },
    }
    await writeFile(path('operator.toml'), stringifyToml(config))
    await fund(address)
    const loaded = await loadKmsConfig(path('operator.toml'))
    const destination = { write: (line: string) => void logLines.push(line) }
    const log = createLog({ level: 'info', operator: address, destination })
    let running: RunningOperator | undefined
    const node = {
      ...{ address, url, path, config: loaded },
      /** Added to its clock. */
      skewMs: 0,
      metricsUrl: () => new URL(running?.metricsUrl ?? '').origin,
      reload: (changes: Partial<KmsConfig> = {}) => running?.reload({ ...loaded, ...changes }),
      reportReload: (problem: ReloadProblem) => running?.reportReload(problem),
      stop: async () => running?.stop(),
      restart: async (changes: Partial<KmsConfig> = {}) => {
        await running?.stop()
        const now = () => Date.now() + node.skewMs
        running = await startOperator({ ...loaded, ...changes }, { log, now })
      },
    }
    return node
  }

  const nodes = await Promise.all(planOperators(folder, ports).map(prepare))
  await registerOperators(
    devnet,
    nodes.map(({ address, url }) => ({ address, socket: url, signingKey: { address } })),
  )
  await Promise.all(nodes.map((node) => node.restart()))
  return {
    identity,
    nodes,
    deadProviders,
    proxy,
    fund,
    logLines,
    database,
    networkFile: stringifyToml({ network: { version: 1 }, ...shared([anvil.url], [anvil.url]) }),
    stop: async () => {
      await Promise.all(nodes.map((node) => node.stop()))
      await Promise.all([...proxies, proxy, archive, anvil, database].map((one) => one.stop()))
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** It refuses requests for the path `blocked`, and repeats one brief health report if `caches`. */
async function startFrontProxy(port: number, upstream: number) {
  let cached = ''
  const server = createServer((incoming, response) => {
    const { method, url: path = '', headers } = incoming
    const isBrief = path.includes('?brief')
    if (path === proxy.blocked) return void response.writeHead(403).end()
    if (isBrief && proxy.caches) return void response.end(cached)
    const forwarded = request(
      { host: '127.0.0.1', port: upstream, method, path, headers },
      (reply) => {
        if (isBrief) reply.once('data', (chunk) => (cached = String(chunk)))
        reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers))
      },
    )
    incoming.pipe(forwarded.on('error', () => response.destroy()))
  })
  const stop = async () => void server.close().closeAllConnections()
  const proxy = { blocked: '', caches: false, stop }
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  return proxy
}
