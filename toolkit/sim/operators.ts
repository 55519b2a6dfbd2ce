/**
 * The operators of a devnet: each one a process of its own with its own folder, signing key, store
 * and configuration file, as an operator would set it up by hand.
 * @module
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { stringify as stringifyToml } from 'smol-toml'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { mergeTables } from '../../kms/network/file.ts'
import type { Hex } from '../../sdk/bytes.ts'
import { bytesToHex, lowerHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { replacePrivateFile } from '../../sdk/node/files.ts'
import type { Devnet as DevnetContracts } from './contracts/deploy.ts'
import { type Program, startProgram } from './program.ts'

/**
 * Short windows, since a devnet has no network latency. But each of n operators on one machine
 * verifies a candidate with n dealings before it can be posted.
 * @returns Seconds.
 */
export function postWindow(operators: number): number {
  return Math.max(1, operators - 3)
}
const VETO_SECONDS = 0
const ACTIVATION_DELAY_SECONDS = 0
/**
 * All operators of a devnet call each other from one address, which is one caller to the limiter.
 */
const SHARED_ADDRESS_LIMIT = { per_second: 1000, burst: 4000, concurrent: 64 }
const STORE_KEY_BYTES = 32
/** The Node flags of kms/deploy. */
const SMALL = {
  flags: ['--max-semi-space-size=2', '--v8-pool-size=1', '--no-concurrent-recompilation'],
  env: { MALLOC_TRIM_THRESHOLD_: '131072' },
}
/** Profiling flags of the parent process apply to its operators too. */
const PROFILING = process.execArgv.filter((flag) => flag.startsWith('--cpu-prof'))
const FLAGS = [...SMALL.flags, ...PROFILING]
const LOWEST_PORT = 10_240
const HIGHEST_PORT = 32_000

export type OperatorSetup = {
  address: Address
  url: string
  port: number
  folder: string
  /** Holds the two key files. @default folder */
  keyFolder?: string
  signingKey: Hex
  /** Seals the store; 64 hex digits. */
  storeKey: string
}

export type Operator = OperatorSetup & {
  index: number
  program: () => Program
  /** SIGKILL. */
  crash: () => Promise<void>
  /**
   * Restarts it with the same folder. @param platform - It also shares the tenant's key from now
   * on.
   */
  restart: (platform?: boolean, nodeFlags?: readonly string[]) => Promise<void>
  stop: () => Promise<void>
}

/** Keys of operators for these ports, nothing on disk yet. */
export function planOperators(
  folder: string,
  ports: readonly number[],
  keys = folder,
): OperatorSetup[] {
  return ports.map((port, index) => {
    const signingKey = generatePrivateKey()
    return {
      address: lowerHex(privateKeyToAccount(signingKey).address),
      url: `http://127.0.0.1:${port}`,
      port,
      ...foldersOf(index, folder, keys),
      signingKey,
      storeKey: bytesToHex(crypto.getRandomValues(new Uint8Array(STORE_KEY_BYTES))),
    }
  })
}

type Folders = { folder: string; keyFolder: string }

export const foldersOf = (index: number, folder: string, keys: string): Folders => ({
  folder: join(folder, `operator-${index + 1}`),
  keyFolder: join(keys, `operator-${index + 1}`),
})

export type OperatorKeys = Pick<OperatorSetup, 'signingKey' | 'storeKey'>

export async function readOperatorKeys(keyFolder: string): Promise<OperatorKeys> {
  const read = async (name: string): Promise<string> =>
    (await readFile(join(keyFolder, name), 'utf8')).trim()
  return { signingKey: `0x${await read('signing-key.hex')}`, storeKey: await read('store-key.hex') }
}

export type OperatorEnvironment = {
  cliPath: string
  contracts: DevnetContracts
  operatorCount: number
  /**
   * The sections of operator.toml with trust anchors and reference values.
   */
  trust: ConfigOverrides
  /** Merged over the generated operator.toml, section by section. */
  overrides: ConfigOverrides
  /** They also run a DKG for the tenant's key. */
  platform: boolean
  cleanup: Cleanup
}

export type ConfigOverrides = Readonly<Record<string, Readonly<Record<string, unknown>>>>

/** Writes the folder and starts the process. */
export async function startOperator(
  environment: OperatorEnvironment,
  setup: OperatorSetup,
  index: number,
): Promise<Operator> {
  const configPath = await writeOperatorFolder(environment, setup)
  const start = async (nodeFlags: readonly string[] = []) => {
    const program = startProgram({
      name: `operator ${index + 1}`,
      command: process.execPath,
      args: [...FLAGS, ...nodeFlags, environment.cliPath, 'kms', 'serve', '--config', configPath],
      cwd: setup.folder,
      env: SMALL.env,
    })
    environment.cleanup.add(program.stop)
    // The log line that names the bound address.
    await program.waitFor((line) => line.includes('listening') || undefined)
    return program
  }
  let program = await start()
  return {
    ...setup,
    index,
    program: () => program,
    crash: () => program.kill(),
    stop: () => program.stop(),
    restart: async (platform = environment.platform, nodeFlags = []) => {
      await program.stop()
      await writeOperatorFolder({ ...environment, platform }, setup)
      program = await start(nodeFlags)
    },
  }
}

async function writeOperatorFolder(
  environment: OperatorEnvironment,
  setup: OperatorSetup,
): Promise<string> {
  const { folder, keyFolder = folder } = setup
  for (const path of [folder, keyFolder]) await mkdir(path, { recursive: true, mode: 0o700 })
  const secret = (name: string, content: string) =>
    replacePrivateFile(join(keyFolder, name), `${content}\n`)
  await secret('signing-key.hex', setup.signingKey.slice(2))
  await secret('store-key.hex', setup.storeKey)
  const config = operatorConfig(environment, setup)
  for (const overrides of [environment.trust, environment.overrides])
    for (const [section, fields] of Object.entries(overrides))
      config[section] = mergeTables(config[section] ?? {}, fields)
  const path = join(folder, 'operator.toml')
  const { chainId, platform, rpcUrl } = environment.contracts
  const delegation = [
    {
      chain_id: chainId,
      contract: platform,
      rpc_urls: [rpcUrl],
      genesis: true,
      reshare_seconds: 0,
      ...environment.overrides.delegation,
    },
  ]
  await writeFile(path, stringifyToml({ ...config, ...(environment.platform && { delegation }) }))
  return path
}

function operatorConfig(
  { contracts, operatorCount }: OperatorEnvironment,
  setup: OperatorSetup,
): Record<string, Record<string, unknown>> {
  const { folder, keyFolder = folder, address, port, url } = setup
  return {
    operator: { address, signing_key_file: join(keyFolder, 'signing-key.hex') },
    listen: { host: '127.0.0.1', port, public_url: url },
    chain: {
      chain_id: contracts.chainId,
      rpc_urls: [contracts.rpcUrl],
      quorum: 1,
      finality: 'finalized',
    },
    contracts: {
      allocation_manager: contracts.allocationManager,
      key_registrar: contracts.keyRegistrar,
      app_controller: contracts.appController,
      epoch_log: contracts.epochLog,
      avs: contracts.avs,
      operator_set_id: contracts.operatorSetId,
    },
    store: { path: join(folder, 'store.db'), key_file: join(keyFolder, 'store-key.hex') },
    epoch: {
      genesis: true,
      post_seconds: postWindow(operatorCount),
      veto_seconds: VETO_SECONDS,
      activation_delay_seconds: ACTIVATION_DELAY_SECONDS,
      // All processes of a devnet share the machine, so a larger set polls less often.
      poll_ms: 100 * Math.max(4, operatorCount),
      grace_seconds: 60,
      // No reshares unless the caller configures epochs, because they cost CPU time.
      reshare_seconds: 0,
    },
    // Operators that share a machine already fill its cores without worker threads.
    limits: { peer: SHARED_ADDRESS_LIMIT, read: SHARED_ADDRESS_LIMIT, threads: 0 },
    development: { few_operators: true },
  }
}

/**
 * Ports below the ephemeral range (32768 and up on Linux), so that only another devnet could take
 * one between this check and the operator's start.
 */
export async function findFreePorts(count: number): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) {
    const [random = 0] = crypto.getRandomValues(new Uint16Array(1))
    const port = LOWEST_PORT + (random % (HIGHEST_PORT - LOWEST_PORT))
    if (await isFree(port)) ports.add(port)
  }
  return [...ports]
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
