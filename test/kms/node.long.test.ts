/** Whole operators in one process: a real chain, real stores, genesis over HTTP, then keys. */

import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { randomBytes } from '@noble/hashes/utils.js'
import pg from 'pg'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { encodeSnpRoots } from '../../certs/amd/anchors.ts'
import { encodeTdxRoots } from '../../certs/intel/anchors.ts'
import { encodeTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { runDoctor } from '../../kms/commands/doctor-actions.ts'
import { showStatus } from '../../kms/commands/status-actions.ts'
import { loadKmsConfig } from '../../kms/config/load.ts'
import { createStoreKey } from '../../kms/custody/store-key.ts'
import { parseSplitKey } from '../../kms/epoch/import/split-key.ts'
import { type RunningOperator, startOperator } from '../../kms/node.ts'
import { createPeerTransport, keyQuery } from '../../kms/peer/transport.ts'
import { createLog } from '../../kms/telemetry/log.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { bytesToHex, type Hex, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { followLog } from '../../sdk/chain/follow-log.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { recombine } from '../../sdk/crypto/recombine.ts'
import {
  createDelegationKey,
  type DelegationKey,
  decryptDelegated,
  encryptForKey,
} from '../../sdk/delegation.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { collectCheckpoint } from '../../sdk/protocol/checkpoint-quorum.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import type { Output } from '../../sdk/protocol/types.ts'
import {
  DELEGATE_PATH,
  DELEGATE_TYPES,
  type DelegateResponse,
  delegateDomain,
} from '../../sdk/wire/delegation.ts'
import { startManager } from '../../toolkit/manager/serve.ts'
import { type AttestationAgent, startAttestationAgent } from '../../toolkit/sim/aa.ts'
import {
  changeApp,
  createApp,
  type Devnet,
  deployDevnet,
  platformCall,
  type Registration,
  registerOperators,
  send,
} from '../../toolkit/sim/contracts/deploy.ts'
import { SIM_MRTD } from '../../toolkit/sim/intel.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { helperOf } from '../helper/delegation/pod.ts'
import { type Anvil, callNode, finalise, startAnvil } from '../kit/anvil.ts'
import { startChild } from '../kit/child.ts'
import { runCli } from '../kit/cli.ts'
import { createSnpAuthority, type SnpAuthority } from '../kit/evidence/snp.ts'
import { healthyReport } from '../kit/evidence/snp-report.ts'
import { createTdxAuthority, type TdxAuthority } from '../kit/evidence/tdx.ts'
import { startPostgres, type TestPostgres } from '../kit/postgres.ts'
import { authorityOf } from '../kit/snp-authority.ts'
import {
  COMMAND,
  IMAGE,
  makeBody,
  makeInitdata,
  makeRsa,
  openPartial,
  REPOSITORY,
  type RsaPair,
  type SecretsBody,
} from './kit.ts'
import { makeTdxBody, type TdxPod } from './tdx-kit.ts'

const N = 4
const READY_MS = 150_000
/** Operators and pods run under the same one here. */
const MEASUREMENT = bytesToHex(healthyReport('Milan', 'VCEK').measurement)

type Setup = { configFile: string; signingKey: string; info: Registration }

let anvil: Anvil
let agent: AttestationAgent
let database: TestPostgres
let devnet: Devnet
let authority: SnpAuthority
let intel: TdxAuthority
let folder: string
let setups: Setup[]
let app: Address
let rsa: RsaPair
/** What was in force after the first one's restart. */
let earlier: { apps?: Output | undefined; platform?: Output } = {}
const operators: RunningOperator[] = []
const logLines: string[] = []

beforeAll(async () => {
  database = await startPostgres()
  anvil = await startAnvil({ blockTime: 0.2 })
  folder = await mkdtemp(join(tmpdir(), 'eigenx-node-'))
  rsa = makeRsa()
  authority = await createSnpAuthority({
    product: 'Milan',
    kind: 'VCEK',
    now: Math.floor(Date.now() / 1000),
    keys: (await authorityOf()).keys,
  })
  agent = await startAttestationAgent({
    getEvidence: async (reportData) => (await authority.issue({ reportData })).aaJson(),
  })
  intel = await createTdxAuthority({ now: Math.floor(Date.now() / 1000) })
  devnet = await deployDevnet({ rpcUrl: anvil.url })
  app = await createApp(devnet, {
    release: {
      imageDigest: IMAGE,
      registry: REPOSITORY,
      containerPolicy: { args: COMMAND },
    },
  })
  setups = await Promise.all((await findFreePorts(N)).map(prepare))
  await Promise.all(setups.map(({ info }) => fund(info.address)))
  await registerOperators(
    devnet,
    setups.map(({ info }) => info),
  )
  // Together: the first would begin without the last, and wait for them.
  operators.push(...(await Promise.all(setups.map((setup) => start(setup)))))
  await Promise.all(operators.map(ready))
}, 200_000)

afterAll(async () => {
  await Promise.all(operators.map((operator) => operator.stop()))
  await agent.stop()
  await anvil.stop()
  await database.stop()
  await rm(folder, { recursive: true, force: true })
})

async function prepare(port: number, index: number): Promise<Setup> {
  const home = join(folder, `operator-${index}`)
  await mkdir(home)
  const signingKey = generatePrivateKey()
  const address = lower(privateKeyToAccount(signingKey).address)
  await writeFile(join(home, 'signing.key'), signingKey.slice(2), { mode: 0o600 })
  await createStoreKey(join(home, 'store.key'), randomBytes)
  await writeFile(join(home, 'roots.json'), encodeSnpRoots(authority.anchors))
  await writeFile(join(home, 'roots.pem'), encodeTdxRoots(intel.anchors))
  await mkdir(join(home, 'collateral'))
  const { collateral } = await intel.issue()
  const bundle = JSON.stringify(encodeTdxCollateral(collateral))
  await writeFile(join(home, 'collateral', 'platform.json'), bundle)
  const configFile = join(home, 'operator.toml')
  await writeFile(
    configFile,
    `[operator]
address = "${address}"
signing_key_file = "signing.key"
attestation_agent = "${agent.url}"
[listen]
port = ${port}
[chain]
chain_id = 31337
rpc_urls = ["${anvil.url}"]
[contracts]
allocation_manager = "${devnet.allocationManager}"
key_registrar = "${devnet.keyRegistrar}"
app_controller = "${devnet.appController}"
epoch_log = "${devnet.epochLog}"
avs = "${devnet.avs}"
operator_set_id = ${devnet.operatorSetId}
[metrics]
port = 0
[store]
${index === N - 1 ? `url = "${database.url()}"\npassword_file = "${database.passwordFile}"` : 'path = "operator.db"'}
key_file = "store.key"
[epoch]
genesis = true
attested = { measurements = ["${MEASUREMENT}"], since = "1970-01-01" }
reshare_seconds = 0
post_seconds = 1
veto_seconds = 0
activation_delay_seconds = 0
poll_ms = 300
# Four operators share this process and its machine with other tests: nobody is late before a minute.
session_ms = 120000
[limits]
peer_timeout_ms = 60000
[[delegation]]
chain_id = 31337
contract = "${devnet.platform}"
rpc_urls = ["${anvil.url}"]
managers = ["${app}"]
genesis = true
reshare_seconds = 12
[[attestation.measurements]]
value = "${MEASUREMENT}"
enforces_initdata = true
hardened_boot = true
[attestation]
methods = ["eigenx-snp", "eigenx-tdx"]
[attestation.tdx]
collateral_dir = "collateral"
[[attestation.tdx.measurements]]
mrtd = "${bytesToHex(SIM_MRTD)}"
rtmr1 = "${'a1'.repeat(48)}"
rtmr2 = "${'a2'.repeat(48)}"
enforces_initdata = true
hardened_boot = true
[development]
snp_roots_file = "roots.json"
tdx_roots_file = "roots.pem"
few_operators = true
`,
  )
  const socket = `http://127.0.0.1:${port}`
  return {
    configFile,
    signingKey: signingKey.slice(2),
    info: { address, socket, signingKey: { address } },
  }
}

const managerToml = () => `app_id = "${app}"
test = true
[chain]
chain_id = ${devnet.chainId}
rpc_urls = ["${anvil.url}"]
[operators]
avs_address = "${devnet.avs}"
operator_set_id = ${devnet.operatorSetId}
allocation_manager = "${devnet.allocationManager}"
key_registrar = "${devnet.keyRegistrar}"
epoch_log = "${devnet.epochLog}"
`

/** @param listen - What is not as in the file. */
async function start(
  setup: Setup | undefined,
  listen: { port?: number } = {},
): Promise<RunningOperator> {
  const config = await loadKmsConfig(setup?.configFile ?? '')
  return startOperator(
    { ...config, listen: { ...config.listen, ...listen } },
    {
      log: createLog({
        level: 'debug',
        operator: config.operator.address,
        destination: { write: (line) => void logLines.push(line) },
      }),
    },
  )
}

/** From now on a leader's lease never expires, so a follower leads only after the leader has resigned. */
async function stopLeaseExpiry(): Promise<void> {
  const { folder: host, password } = database
  const client = new pg.Client({ host, password, user: 'operator', database: 'postgres' })
  await client.connect()
  await client.query(`CREATE FUNCTION endless() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN NEW.ends = 'infinity'; RETURN NEW; END $$`)
  const { rows } = await client.query("SELECT schemaname FROM pg_tables WHERE tablename = 'lease'")
  expect(rows).not.toEqual([])
  for (const { schemaname } of rows)
    await client.query(`CREATE TRIGGER endless BEFORE UPDATE ON ${schemaname}.lease
      FOR EACH ROW WHEN (isfinite(NEW.ends)) EXECUTE FUNCTION endless();
      UPDATE ${schemaname}.lease SET ends = ends`)
  await client.end()
}

async function ready(operator: RunningOperator): Promise<void> {
  const deadline = Date.now() + READY_MS
  while (Date.now() < deadline) {
    // On a busy machine a kept-alive connection may end under a request.
    const answer = await fetch(`${operator.url}/health/ready`).catch(() => undefined)
    if (answer?.ok === true) return
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  const report = await fetch(`${operator.url}/health/ready`).then((answer) => answer.text(), String)
  throw new Error(`operator not ready: ${report}\n${logLines.slice(-60).join('')}`)
}

async function fund(address: Address): Promise<void> {
  const params = [address, '0x56bc75e2d63100000']
  await rpc('anvil_setBalance', params)
}

async function rpc(method: string, params: readonly unknown[]): Promise<void> {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(anvil.url, { method: 'POST', headers, body })
  const answer: { error?: unknown } = await response.json()
  if (answer.error !== undefined) throw new Error(`${method} failed`)
}

const lower = (address: string): Address => `0x${address.slice(2).toLowerCase()}`

type Tee = 'snp' | 'tdx'

/** An honest pod's request with a block of now. @param pod - What is not so honest about its TD. */
async function bodyOf(tee: Tee, pod: Partial<TdxPod> = {}): Promise<SecretsBody> {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
  const { hash } = await reader.pinnedBlock()
  reader.close()
  const { epochLog, avs, operatorSetId, chainId } = devnet
  const request = {
    rsa,
    appId: app,
    freshnessBlock: hash,
    domain: { epochLog, avs, operatorSetId, chainId },
  }
  if (tee === 'snp') return makeBody(authority, request)
  // The operators keep the collateral in their folders.
  return makeTdxBody({ authority: intel, ...request, withCollateral: false, ...pod })
}

async function askAll(
  count: number,
  tee: Tee = 'snp',
): Promise<{ operator: Address; partial: Uint8Array }[]> {
  const body = await bodyOf(tee)
  return Promise.all(
    operators.slice(0, count).map(async ({ url, address }) => {
      const answer = await fetch(`${url}/secrets`, { method: 'POST', body: JSON.stringify(body) })
      if (!answer.ok) throw new Error(`${answer.status}: ${await answer.text()}`)
      const grant: { encrypted_partial_sig: string } = await answer.json()
      return { operator: address, partial: openPartial(rsa, grant) }
    }),
  )
}

async function certified(index = 0, query = '') {
  const response = await fetch(`${operators[index]?.url}/v2/output${query}`)
  if (!response.ok) return undefined
  return parseCertifiedBody(new Uint8Array(await response.arrayBuffer())).output
}

/** The platform's key, once it is as asked for. */
async function platformKey(isGood: (output: Output) => boolean = () => true): Promise<Output> {
  const { chainId } = devnet
  const query = keyQuery({ ...devnet, delegation: { chainId, contract: devnet.platform } })
  for (const deadline = Date.now() + READY_MS; Date.now() < deadline; ) {
    const output = await certified(1, query)
    if (output !== undefined && isGood(output)) return output
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error(`no such key of the platform\n${logLines.slice(-60).join('')}`)
}

async function setPlatform(gateway: Address, publicKey: Hex): Promise<void> {
  await send(anvil.url, devnet.deployerKey, [
    platformCall(devnet, 'setGateway', [gateway]),
    platformCall(devnet, 'setKmsPublicKey', [publicKey]),
  ])
  await finalise(anvil.url)
}

describe('four operators', () => {
  it('serve their metrics on a separate listener', async () => {
    for (const { url, metricsUrl } of operators) {
      const text = await (await fetch(`${metricsUrl}/metrics`)).text()
      expect(text).toContain('eigenx_tee_ready 1')
      expect(text).toMatch(/eigenx_tee_peer_calls_total\{[^}]*result="accepted"\} \d/)
      expect(text).toContain('process_cpu_seconds_total')
      expect((await fetch(`${url}/metrics`)).status).toBe(404)
      expect((await fetch(`${metricsUrl}/secrets`, { method: 'POST' })).status).toBe(404)
    }
  })

  it('run the DKG and report the same output', async () => {
    const hashes = await Promise.all(
      operators.map(async ({ url }) =>
        (await fetch(`${url}/v2/output`)).headers.get('x-output-hash'),
      ),
    )
    expect(new Set(hashes).size).toBe(1)
    expect(hashes[0]).toMatch(/^0x[0-9a-f]{64}$/)
  })

  it('grant partial keys of which any three recombine to the app key', async () => {
    const { mpk, threshold } = (await certified()) ?? {}
    if (mpk === undefined || threshold === undefined) throw new Error('no key')
    const partials = await askAll(N)
    const keys = [0, 1, 2, 3].map(
      (left) =>
        recombine({
          appId: app,
          masterPublicKey: mpk,
          threshold,
          partials: partials.filter((_, index) => index !== left),
        }).appKey,
    )
    for (const key of keys) expect(key).toEqual(keys[0])
  })

  it('grant the same key for TDX evidence, with collateral from their folders', async () => {
    expect(await askAll(N, 'tdx')).toEqual(await askAll(N, 'snp'))
    for (const { metricsUrl } of operators)
      expect(await (await fetch(`${metricsUrl}/metrics`)).text()).toMatch(
        /kind="tdx-collateral",name="51806f000000"/,
      )
  })

  it('refuse a debuggable TD, and a quote from a look-alike vendor', async () => {
    const lookAlike = await createTdxAuthority({ now: Math.floor(Date.now() / 1000) })
    for (const [pod, code, check] of [
      [{ report: { tdAttributes: (1n << 28n) | 1n } }, 'EVIDENCE_NOT_ALLOWED', 'tdx.policy.debug'],
      [{ authority: lookAlike }, 'EVIDENCE_INVALID', 'tdx.pck-chain.root'],
    ] as const) {
      const answer = await fetch(`${operators[0]?.url}/secrets`, {
        method: 'POST',
        headers: { accept: 'application/problem+json' },
        body: JSON.stringify(await bodyOf('tdx', pod)),
      })
      const problem: { code: string; checks: { name: string }[] } = await answer.json()
      expect([answer.status, problem.code]).toEqual([401, code])
      expect(problem.checks.at(-1)?.name).toBe(check)
    }
  })

  it('refuse to start a second process with a running operator’s signing key', async () => {
    const config = await loadKmsConfig(setups[0]?.configFile ?? '')
    const store = { ...config.store, path: join(folder, 'second.db') }
    const second = { ...config, store, listen: { ...config.listen, port: 0 } }
    await expect(startOperator(second, { log: createLog({ level: 'error' }) })).rejects.toThrow(
      'Another process responds as this operator',
    )
    expect(await askAll(1)).toHaveLength(1)
  })

  it('share a tenant’s key, and serve its manager and readers', async () => {
    const { mpk, activateAt: version } = await platformKey()
    const publicKey = toHex(mpk.subarray(0, POINT_BYTES))
    const gateway = privateKeyToAccount(generatePrivateKey())
    await setPlatform(gateway.address, publicKey)
    const data = encryptForKey({ publicKey, data: 'what a reader sees' })
    const sign = async ({ encryptionPubKey: targetPubKey }: DelegationKey) => {
      const message = { ephemeralPubKey: data.ephemeralPubKey, targetPubKey }
      const authorization = await gateway.signTypedData({
        domain: delegateDomain(devnet.chainId),
        types: DELEGATE_TYPES,
        primaryType: 'DelegateAuthorization',
        message,
      })
      return { ...message, authorization }
    }
    const reader = await createDelegationKey({ sealed: true })
    const signed = await sign(reader)
    const ask = async (operator: RunningOperator | undefined, chainId = devnet.chainId) => {
      const body = JSON.stringify({
        contract: devnet.platform,
        chainId,
        version,
        requests: [signed],
      })
      const answer = await fetch(`${operator?.url}${DELEGATE_PATH}`, { method: 'POST', body })
      if (!answer.ok) return toHex(Uint8Array.of(answer.status / 100))
      const { answers }: DelegateResponse = await answer.json()
      return answers[0]?.sealed ?? '0x'
    }
    const parts = await Promise.all(operators.map((operator) => ask(operator)))
    const encryptedSharedSecret: Hex = `0x${parts.map((part) => part.slice(2)).join('')}`
    const read = await decryptDelegated({ ...data, ...reader, encryptedSharedSecret })
    expect(new TextDecoder().decode(read.data)).toBe('what a reader sees')
    expect(await ask(operators[0], 5)).toBe('0x04')

    const { chainId } = devnet
    const block = await callNode(anvil.url, 'eth_getBlockByNumber', ['latest', false])
    const { hash: freshness } = block as { hash: Hex }
    const manager = await startManager({
      tenants: [{ chainId, contract: devnet.platform }],
      port: 0,
      helper: helperOf({ authority, toml: managerToml(), freshness }),
      exchange: requestBytes,
      viewer: createQuorumViewer,
      log: () => undefined,
    })
    const plain = await createDelegationKey()
    for (const key of [plain, reader]) {
      const { authorization, ...message } = await sign(key)
      const url = `http://127.0.0.1:${manager.port}/v0/delegate?chain_id=${chainId}&salt=${freshness}`
      const headers = {
        'content-type': 'application/json',
        authorization: `Bearer ${authorization}`,
      }
      const answer = await fetch(url, { method: 'POST', headers, body: JSON.stringify(message) })
      const { encryptedSharedSecret, error } = await answer.json()
      expect(error).toBeUndefined()
      const opened = await decryptDelegated({ ...data, ...key, encryptedSharedSecret })
      expect(new TextDecoder().decode(opened.data)).toBe('what a reader sees')
    }
    manager.stop()
    expect(await askAll(N)).toHaveLength(N)
  })

  it('endorse checkpoints of both keys that equal a replay of the log', async () => {
    await platformKey()
    const { chainId, epochLog, avs, operatorSetId, platform: contract } = devnet
    const apps = { chainId, epochLog, avs, operatorSetId }
    const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId })
    for (const domain of [apps, { ...apps, delegation: { chainId, contract } }]) {
      const compare = async (): Promise<void> => {
        const operatorSet = await readOperatorSet(reader, devnet)
        const offline = {
          ...operatorSet,
          operators: operatorSet.operators.map((one) => ({ ...one, socket: '' })),
        }
        const { log } = await followLog({
          reader,
          domain,
          contracts: devnet,
          operatorSet: offline,
          memory: {},
        })
        const checkpoint = await collectCheckpoint({
          domain,
          peers: operatorSet.operators,
          fetch: createPeerTransport({ timeoutMs: 10_000, domain }).fetchCheckpoint,
          isTrusted: ({ hash }) => log.winners.some((winner) => winner.hash === hash),
          final: operatorSet.block,
          blockAt: reader.blockByNumber,
        })
        expect(checkpoint?.log).toEqual({ ...log, winners: log.winners.slice(-1) })
      }
      // Operators reach a final block at different moments.
      await vi.waitFor(compare, { timeout: 30_000, interval: 500 })
    }
    reader.close()
  })

  it('have their key written into the tenant’s contract, and are checked against it', async () => {
    const release = join(folder, 'release')
    await mkdir(release)
    await writeFile(
      join(release, 'initdata.toml'),
      makeInitdata(undefined, {
        'eigenx.toml': `${managerToml()}app_controller = "${devnet.appController}"\n`,
      }),
    )
    const place = [release, `${devnet.chainId}:${devnet.platform}`]
    const run = (command: string, ...more: string[]) =>
      runCli(['delegation', command, ...place, '--rpc', anvil.url, ...more])
    const checked = await run('check')
    expect([checked.code, checked.err]).toEqual([0, []])
    expect(checked.out.filter((line) => line.startsWith('yes  operator'))).toHaveLength(N)
    const publish = () => run('publish', '--from', devnet.platform)
    expect((await publish()).out.join()).toMatch(/^done/)

    const publicKey = toHex((await platformKey()).mpk.subarray(0, POINT_BYTES))
    await setPlatform(devnet.platform, '0x')
    const { transactions } = JSON.parse((await publish()).out.join())
    // The selector is that of iExec's contract.
    expect(transactions).toEqual([
      { to: devnet.platform, value: '0', data: expect.stringMatching(/^0x785d6908/) },
    ])
    expect(transactions[0].data).toContain(publicKey.slice(2))
    const owner = join(folder, 'owner.key')
    await writeFile(owner, devnet.deployerKey.slice(2), { mode: 0o600 })
    expect((await run('publish', '--key-file', owner)).out.join()).toMatch(/^sent/)
    await finalise(anvil.url)
    expect((await run('check')).code).toBe(0)

    await changeApp(devnet, app, 'stopApp')
    const stopped = await run('check')
    await changeApp(devnet, app, 'startApp')
    await finalise(anvil.url)
    expect(stopped.code).toBe(1)
    expect(stopped.out).toContain(
      `NO   the manager’s app ${app} is started: it is STOPPED on chain`,
    )

    await setPlatform(devnet.platform, `0x02${'11'.repeat(32)}`)
    expect((await publish()).err.join()).toContain('names another key')
    expect((await run('check')).code).toBe(1)

    const stdin = utf8ToBytes(`0x${'9a'.repeat(32)}\n`)
    const split = await runCli(['delegation', 'split', ...place, '--out', 'key'], {}, { stdin })
    expect([split.code, split.err]).toEqual([0, []])
    expect(split.out.join()).toContain('Any 3 of these operators')
    expect(Object.keys(parseSplitKey(String(split.files.get('key')))?.shares ?? {})).toHaveLength(N)
  })

  it('keep their share over a restart', async () => {
    const setup = setups[0]
    const first = operators[0]
    if (setup === undefined || first === undefined) throw new Error('no operator')
    const before = (await askAll(1))[0]?.partial
    await first.stop()
    operators[0] = await start(setup)
    await ready(operators[0])
    expect((await askAll(1))[0]?.partial).toEqual(before)
    earlier = { apps: await certified(), platform: await platformKey() }
  })

  it('serve from any replica of a shared database, and fail over at once', async () => {
    const [leader] = operators.splice(N - 1)
    const follower = await start(setups[N - 1], { port: 0 })
    await ready(follower)
    operators.push(follower)
    const state = async () => JSON.parse(await showStatus({ url: follower.url, json: true }))
    expect(await state()).toMatchObject({ replica: { isOurs: false }, shareHeld: true })
    const before = (await askAll(N))[N - 1]
    await stopLeaseExpiry()
    await leader?.stop()
    await expect.poll(state).toMatchObject({ replica: { isOurs: true } })
    expect((await askAll(N))[N - 1]).toEqual(before)
  })

  it('reshare the tenant’s key, and leave the apps’ key unchanged', async () => {
    const { apps, platform } = earlier
    const next = await platformKey(({ epoch }) => epoch > (platform?.epoch ?? 0))
    expect(next.mpk).toEqual(platform?.mpk)
    expect(await certified()).toEqual(apps)
  })

  it('report their status on the command line', async () => {
    const text = await showStatus({ url: operators[1]?.url ?? '', json: false })
    expect(text).toMatch(/status\s+ready/)
    expect(text).toMatch(/epoch \d+, 3 of 4\), share held/)
    expect(text).toMatch(/^tenant +0x\S+ on chain 31337\nkey +version \d+, .* share held$/m)
    expect(text).toMatch(/^account +has 1e\+4 ETH|^account +has [\d.]+ ETH/m)
    const machines = text.match(/^machine .*: AMD SEV-SNP, launched as [0-9a-f]{96}$/gm)
    expect(machines).toHaveLength(N)
    const config = setups[1]?.configFile ?? ''
    const json: unknown = JSON.parse(await showStatus({ config, json: true }))
    expect(json).toMatchObject({ status: 'ready', participants: 4, shareHeld: true })
    const lines: string[] = []
    // The test's operators name no public URL.
    await expect(runDoctor(config, (line) => void lines.push(line))).rejects.toMatchObject({
      hint: expect.stringContaining('public_url'),
    })
    const shares = lines.join('').match(/^yes {2}member: .*\nyes {2}its running process holds/gm)
    expect(shares).toHaveLength(2)
    expect(shares?.[1]).toContain(`of delegation key ${devnet.platform}`)
  })

  it('have logged no secret, no RPC URL and no peer body', async () => {
    const text = logLines.join('').toLowerCase()
    expect(text).toContain('"event":"audit"')
    expect(text).toContain('"event":"listening"')
    const secrets = setups.map(({ signingKey }) => signingKey.toLowerCase())
    for (const { partial } of await askAll(N))
      secrets.push(
        Buffer.from(partial).toString('hex'),
        Buffer.from(partial).toString('base64').toLowerCase(),
      )
    for (const secret of secrets) expect(text.includes(secret)).toBe(false)
    expect(text).not.toContain(anvil.url)
    expect(text).not.toContain('begin public key')
  })

  it('reload a changed operator.toml at SIGHUP, and ignore a broken one', async () => {
    const [setup] = setups
    if (setup === undefined) throw new Error('no operator')
    await operators[0]?.stop()
    const good = await readFile(setup.configFile, 'utf8')
    const argv = [await locateCli(), 'kms', 'serve', '--config', setup.configFile]
    const child = startChild(process.execPath, argv)
    const reload = async (text: string, told: RegExp) => {
      await writeFile(setup.configFile, text)
      process.kill(child.pid, 'SIGHUP')
      await child.waitFor(told, READY_MS)
      const body = JSON.stringify(await bodyOf('snp'))
      return (await fetch(`${setup.info.socket}/secrets`, { method: 'POST', body })).status
    }
    try {
      await child.waitFor(/"event":"listening"/, READY_MS)
      const strict = `${good}[policy]\nallowed_apps = []\n`
      const other = strict.replace('veto_seconds = 0', 'veto_seconds = 9')
      expect(await reload(other, /"needRestart":\["epoch.veto_seconds"\]/)).toBe(403)
      expect(await reload(`${good}[policy]\nallow = 1`, /policy.allow: unknown key/)).toBe(403)
      expect(await reload(good, /"needRestart":\[\]/)).toBe(200)
      process.kill(child.pid, 'SIGTERM')
      expect(await child.ended).toBe(0)
    } finally {
      child.interrupt()
      await child.ended
      child.remove()
      await writeFile(setup.configFile, good)
    }
  })

  it('refuse to start with a signing key that others can read', async () => {
    const setup = setups[0]
    if (setup === undefined) throw new Error('no operator')
    const config = await loadKmsConfig(setup.configFile)
    await chmod(config.operator.signingKeyFile ?? '', 0o644)
    await expect(start(setup)).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
    await chmod(config.operator.signingKeyFile ?? '', 0o600)
  })
})
