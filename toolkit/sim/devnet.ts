/**
 * A whole devnet on loopback: a real EVM node, the registries, n operator processes with a key from
 * their DKG, an app with a release, and machines that boot its pod.
 *
 * Everything starts on free ports in one folder. `stop` ends every process by its id, and removes a
 * temporary folder. In a folder that the caller names, `save` stores the state from which the next
 * devnet resumes. Several devnets can run side by side.
 * @module
 */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import artifacts from '../../kms/contracts/artifacts.json' with { type: 'json' }
import { equalBytes, tryJson } from '../../sdk/bytes.ts'
import { MULTICALL3 } from '../../sdk/chain/multicall.ts'
import { type Cleanup, createCleanup } from '../../sdk/node/cleanup.ts'
import { readFileBounded, replacePrivateFile } from '../../sdk/node/files.ts'
import { locateCli } from '../built/programs.ts'
import type { VcekSource } from './amd.ts'
import { type Anvil, startAnvil } from './anvil.ts'
import { type PublishedApp, type PublishInput, publishApp } from './app.ts'
import {
  type Devnet as DevnetContracts,
  deployDevnet,
  readMembers,
  registerOperators,
  registryCall,
  send,
} from './contracts/deploy.ts'
import { deployOwnContracts, registrationCalls } from './contracts/own.ts'
import { foreseeKey, type Genesis, waitForGenesis } from './genesis.ts'
import { startKds } from './kds.ts'
import { type Machine, startMachine } from './machine.ts'
import {
  type ConfigOverrides,
  findFreePorts,
  foldersOf,
  isFree,
  type Operator,
  type OperatorKeys,
  type OperatorSetup,
  planOperators,
  readOperatorKeys,
  startOperator,
} from './operators.ts'
import { saveChain } from './saved-chain.ts'
import { settleAll } from './settle.ts'
import { createVendor, type SimulatedTee, type Vendor } from './vendor.ts'

export type DevnetOptions = {
  /** The simulated processor. @default 'snp' */
  tee?: SimulatedTee | undefined
  /** With `kds`, SNP evidence has no VCEK and operators fetch it. @default 'evidence' */
  vcek?: VcekSource | undefined
  /** @default 4 */
  operators?: number | undefined
  /** Merged over every operator's operator.toml, section by section. */
  config?: ConfigOverrides
  /** Operators also run a DKG for a tenant's key. @default false */
  platform?: boolean
  /** The app's eigenx.toml has bootstrap_urls in place of rpc_urls. @default false */
  bootstrap?: boolean
  /**
   * A new chain gets the registries of `network create`, with allowlist and timelock, in place of the
   * stand-ins for EigenLayer's. A saved one keeps what it has. @default false
   */
  ownContracts?: boolean | undefined
  /** Websites cannot reach the EVM node; see `AnvilOptions`. @default false */
  gated?: boolean | undefined
  /** The program that operators run, such as another release's. @default this one */
  operatorCli?: string
  /** The state folder, from which a saved devnet resumes. @default a temporary folder */
  folder?: string
  /** Keeps the operators' private keys out of `folder`. */
  keyFolder?: string
  /** Puts the app on chain. @default the demonstration's */
  publish?: (input: PublishInput) => Promise<PublishedApp>
  /** Publishes only once the operators serve the key, which takes a few seconds more. @default false */
  publishesLate?: boolean
  /** Aborts and cleans up at the next step. */
  signal?: AbortSignal | undefined
  /** Receives progress events. */
  onProgress?: (progress: DevnetProgress) => void
}

export type DevnetProgress =
  | { step: 'chain'; url: string; pid: number }
  | { step: 'contracts'; contracts: DevnetContracts }
  | { step: 'operators'; operators: readonly Operator[] }
  /** The EpochLog has an entry whose windows are still open. */
  | { step: 'posted' }
  | { step: 'genesis'; genesis: Genesis }
  | { step: 'app'; app: PublishedApp }

export type Devnet = {
  folder: string
  cliPath: string
  chain: Anvil
  contracts: DevnetContracts
  /** The simulated CPU vendor, which only this devnet's operators trust. */
  vendor: Vendor
  operators: readonly Operator[]
  genesis: Genesis
  app: PublishedApp
  machine: Machine
  /** Saves the state, including the keys, for the next devnet in this folder. */
  save: () => Promise<void>
  stop: () => Promise<void>
}

/** Start-up waits for many blocks; little does once the app exists. */
const START_BLOCK_TIME_SECONDS = 0.2
const BLOCK_TIME_SECONDS = 1
/** Operators pay for their posts to the log: 100 ether, in wei. */
const OPERATOR_BALANCE = '0x56bc75e2d63100000'
const MAX_OPERATORS = 30

type Saved = { contracts: DevnetContracts; agentPort: number; operators: readonly SavedOperator[] }
/** The keys are absent if the devnet has a key folder. */
type SavedOperator = Pick<OperatorSetup, 'address' | 'url' | 'port'> & Partial<OperatorKeys>

export const STOP_DEADLINE_MS = 60_000

export async function startDevnet(options: DevnetOptions = {}): Promise<Devnet> {
  const cleanup = createCleanup(STOP_DEADLINE_MS)
  const giveUp = () => void cleanup.run().catch(() => undefined)
  options.signal?.addEventListener('abort', giveUp, { once: true })
  try {
    return await assemble(options, cleanup)
  } catch (error) {
    return await cleanup.fail(error)
  } finally {
    options.signal?.removeEventListener('abort', giveUp)
  }
}

async function assemble(options: DevnetOptions, cleanup: Cleanup): Promise<Devnet> {
  const { signal } = cleanup
  const report = (progress: DevnetProgress) => {
    signal.throwIfAborted()
    options.onProgress?.(progress)
  }
  const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'eigenx-tee-devnet-')))
  if (options.folder === undefined) cleanup.add(() => rm(folder, { recursive: true, force: true }))
  const { keyFolder = folder } = options
  const saved = await readSaved(folder)
  const [vendor, cli, { chain, contracts, planned, agentPort, members }] = await settleAll(
    [
      createVendor(options.tee ?? 'snp', options.vcek),
      locateCli(),
      prepareChain({
        folder,
        keyFolder,
        saved,
        operators: options.operators ?? 4,
        isOwn: options.ownContracts === true,
        gated: options.gated,
        cleanup,
        report,
      }),
    ],
    cleanup.run,
  )
  const kds = await startKds(vendor.vceks ?? new Map())
  cleanup.add(kds.stop)
  const listed = await vendor.equip(folder)
  const environment = {
    cliPath: options.operatorCli ?? cli,
    contracts,
    operatorCount: planned.length,
    trust: {
      ...(options.operatorCli ? withoutHardenedBoot(listed) : listed),
      collateral: { amd_url: kds.url },
    },
    overrides: options.config ?? {},
    platform: options.platform ?? false,
    cleanup,
  }
  const operators = await settleAll(
    planned.map((setup, index) => startOperator(environment, setup, index)),
    cleanup.run,
  )
  report({ step: 'operators', operators })

  const machine = await startMachine({ vendor, cliPath: cli, folder, cleanup, port: agentPort })
  const agentUrl = machine.agent.url
  const bootstrapUrls = options.bootstrap ? operators.map(({ url }) => url) : undefined
  const method = vendor.method && { method: vendor.method }
  const publish = (masterPublicKey: Uint8Array) =>
    (options.publish ?? publishApp)({
      contracts,
      masterPublicKey,
      agentUrl,
      bootstrapUrls,
      signal,
      ...method,
    })
  const [genesis, early] = await settleAll(
    [
      waitForGenesis(
        operators.filter(({ address }) => members.includes(address)),
        undefined,
        signal,
      ).then((result) => {
        report({ step: 'genesis', genesis: result })
        return result
      }),
      // Runs during the DKG's windows, so that the release and the key become final at about the
      // same time.
      foreseeKey(contracts, signal).then(async (masterPublicKey) => {
        report({ step: 'posted' })
        return {
          masterPublicKey,
          app: options.publishesLate ? undefined : await publish(masterPublicKey),
        }
      }),
    ],
    cleanup.run,
  )
  // A late post, as on a busy machine, does not count, and another key may then have won.
  const foreseen = equalBytes(genesis.masterPublicKey, early.masterPublicKey)
  const app = (foreseen && early.app) || (await publish(genesis.masterPublicKey))
  await callAnvil(chain.url, [['evm_setIntervalMining', [BLOCK_TIME_SECONDS]]])
  report({ step: 'app', app })
  return {
    folder,
    cliPath: cli,
    chain,
    contracts,
    vendor,
    operators,
    genesis,
    app,
    machine,
    save: async () => {
      await saveChain(contracts, join(folder, CHAIN), async (withPast) => {
        const [packed] = await callAnvil(chain.url, [['anvil_dumpState', [withPast]]])
        return packed
      })
      const listed =
        keyFolder === folder
          ? planned
          : planned.map(({ address, url, port }) => ({ address, url, port }))
      const kept: Saved = { contracts, agentPort, operators: listed }
      await replacePrivateFile(join(folder, SAVED), `${JSON.stringify(kept, null, 2)}\n`)
    },
    stop: cleanup.run,
  }
}

const SAVED = 'devnet.json'
const CHAIN = 'chain.json'

/** A folder without this file holds at most the remains of an interrupted start. */
async function readSaved(folder: string): Promise<Saved | undefined> {
  const limit = { field: SAVED, maxBytes: 1024 * 1024 }
  const bytes = await readFileBounded(join(folder, SAVED), limit).catch(() => undefined)
  if (bytes !== undefined) return tryJson(bytes) as Saved
  await rm(join(folder, CHAIN), { force: true })
  for (let index = 1; index <= MAX_OPERATORS; index++)
    await rm(join(folder, `operator-${index}`), { recursive: true, force: true })
  return undefined
}

type ChainInput = {
  folder: string
  keyFolder: string
  saved: Saved | undefined
  operators: number
  isOwn: boolean
  gated: boolean | undefined
  cleanup: Cleanup
  report: (progress: DevnetProgress) => void
}

/** Starts the node, deploys the contracts, and registers the operators before they run. */
async function prepareChain(input: ChainInput) {
  const { folder, keyFolder, saved, operators, isOwn, gated, cleanup, report } = input
  const [chainPort = 0, agentPort = 0, ...ports] = await planPorts(saved, operators)
  const stateFile = saved && join(folder, CHAIN)
  const chain = await startAnvil({
    port: chainPort,
    gated,
    folder: join(folder, 'old-states'),
    stateFile,
    blockTime: START_BLOCK_TIME_SECONDS,
  })
  cleanup.add(() => chain.stop())
  report({ step: 'chain', url: chain.url, pid: chain.pid })
  if (saved !== undefined)
    return goOn({ folder, keyFolder, saved, chain, ports, agentPort, report })
  const planned = planOperators(folder, ports, keyFolder)
  await installMulticall(chain.url)
  const standIns = await deployDevnet({ rpcUrl: chain.url, canonicalLog: true })
  const contracts = isOwn
    ? await deployOwnContracts(
        standIns,
        planned.map(({ address }) => address),
      )
    : standIns
  report({ step: 'contracts', contracts })
  await callAnvil(
    chain.url,
    planned.map(({ address }) => ['anvil_setBalance', [address, OPERATOR_BALANCE]]),
  )
  if (isOwn)
    for (const { signingKey, url } of planned)
      await send(chain.url, signingKey, registrationCalls(contracts, signingKey, url))
  else
    await registerOperators(
      contracts,
      planned.map(({ address, url }) => ({ address, socket: url, signingKey: { address } })),
    )
  return { chain, contracts, planned, agentPort, members: planned.map(({ address }) => address) }
}

/** As on public chains. Without it, each operator makes 3n + 3 calls at every poll. */
async function installMulticall(url: string): Promise<void> {
  const [code] = await callAnvil(url, [['eth_call', [{ data: artifacts.Multicall.bytecode }]]])
  await callAnvil(url, [['anvil_setCode', [MULTICALL3, code]]])
}

/** The ports of the chain, the agent and the operators. Saved ports are reused if they are free. */
async function planPorts(saved: Saved | undefined, operators: number): Promise<number[]> {
  if (saved === undefined) return findFreePorts(2 + operators)
  const { contracts, agentPort } = saved
  const before = [Number(new URL(contracts.rpcUrl).port), agentPort]
  for (const { port } of saved.operators) before.push(port)
  const others = await findFreePorts(before.length)
  return Promise.all(
    before.map(async (port, index) => ((await isFree(port)) ? port : (others[index] ?? 0))),
  )
}

type SavedChain = {
  folder: string
  keyFolder: string
  saved: Saved
  chain: Anvil
  ports: readonly number[]
  agentPort: number
  report: ChainInput['report']
}

/** Advances the chain's clock, which stopped when the chain was saved. */
async function goOn({ folder, keyFolder, saved, chain, ports, agentPort, report }: SavedChain) {
  const contracts = { ...saved.contracts, rpcUrl: chain.url }
  report({ step: 'contracts', contracts })
  const planned = await Promise.all(
    saved.operators.map(async (setup, index): Promise<OperatorSetup> => {
      const { address, signingKey, storeKey } = setup
      const port = ports[index] ?? setup.port
      const folders = foldersOf(index, folder, keyFolder)
      const keys =
        signingKey && storeKey
          ? { signingKey, storeKey }
          : await readOperatorKeys(folders.keyFolder)
      return { address, port, url: `http://127.0.0.1:${port}`, ...folders, ...keys }
    }),
  )
  await callAnvil(chain.url, [['evm_setTime', [Date.now()]]])
  // An operator may have left since the first start.
  const members = await readMembers(contracts)
  const moved = planned.filter(
    ({ address, url }, index) => members.includes(address) && url !== saved.operators[index]?.url,
  )
  for (const { address, url, signingKey } of moved)
    await send(chain.url, signingKey, [registryCall(contracts, 'updateSocket', [address, url])])
  // The node serves no calls at blocks from before the restart, so the final block must be newer.
  await callAnvil(chain.url, [['anvil_mine', ['0x3']]])
  return { chain, contracts, planned, agentPort, members }
}

type AnvilCall = readonly [method: string, params: readonly unknown[]]

export async function callAnvil(url: string, calls: readonly AnvilCall[]): Promise<unknown[]> {
  // JSON-RPC 2.0, section 6: an empty batch is an error.
  if (calls.length === 0) return []
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(
      calls.map(([method, params], id) => ({ jsonrpc: '2.0', id, method, params })),
    ),
  })
  const text = await response.text()
  if (!response.ok || text.includes('"error"'))
    throw new Error(`anvil refused: ${text.slice(0, 200)}`)
  return (JSON.parse(text) as { result: unknown }[]).map(({ result }) => result)
}

/** Operators before 0.4.0 refuse that key. */
const withoutHardenedBoot = (config: ConfigOverrides): ConfigOverrides =>
  JSON.parse(JSON.stringify(config, (key, value) => (key === 'hardened_boot' ? undefined : value)))
