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
import { equalBytes } from '../../sdk/bytes.ts'
import { type Cleanup, createCleanup } from '../../sdk/node/cleanup.ts'
import { locateCli } from '../built/programs.ts'
import type { VcekSource } from './amd.ts'
import type { Anvil } from './anvil.ts'
import { type PublishedApp, type PublishInput, publishApp } from './app.ts'
import type { Devnet as DevnetContracts } from './contracts/deploy.ts'
import {
  type ChainProgress,
  callAnvil,
  type PreparedChain,
  prepareChain,
  readSaved,
  saveState,
} from './devnet-chain.ts'
import { foreseeKey, type Genesis, waitForGenesis } from './genesis.ts'
import { startKds } from './kds.ts'
import { type Machine, startMachine } from './machine.ts'
import { type ConfigOverrides, type Operator, startOperator } from './operators.ts'
import { settleAll } from './settle.ts'
import { createVendor, type SimulatedTee, type Vendor } from './vendor.ts'

export { callAnvil }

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
  | ChainProgress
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

/** Slower than at start-up, because few steps wait for blocks once the app exists. */
const BLOCK_TIME_SECONDS = 1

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
  const reportProgress = createReporter(options, cleanup.signal)
  const folder = options.folder ?? (await mkdtemp(join(tmpdir(), 'eigenx-tee-devnet-')))
  if (options.folder === undefined) cleanup.add(() => rm(folder, { recursive: true, force: true }))
  const { keyFolder = folder } = options

  const chainInput = {
    folder,
    keyFolder,
    saved: await readSaved(folder),
    operators: options.operators ?? 4,
    isOwn: options.ownContracts === true,
    gated: options.gated,
    cleanup,
    report: reportProgress,
  }
  const [vendor, cliPath, preparedChain] = await settleAll(
    [createVendor(options.tee ?? 'snp', options.vcek), locateCli(), prepareChain(chainInput)],
    cleanup.run,
  )
  const { chain, contracts, agentPort } = preparedChain

  const operators = await startOperators(
    preparedChain,
    { vendor, cliPath, folder },
    options,
    cleanup,
  )
  reportProgress({ step: 'operators', operators })

  const machine = await startMachine({ vendor, cliPath, folder, cleanup, port: agentPort })
  const publish = createPublisher(
    { contracts, vendor, operators, machine },
    options,
    cleanup.signal,
  )
  // On a resumed chain, some of the saved operators may have left the set.
  const members = operators.filter(({ address }) => preparedChain.members.includes(address))
  const { genesis, app } = await publishDuringDkg(contracts, members, publish, options, cleanup)
  await callAnvil(chain.url, [['evm_setIntervalMining', [BLOCK_TIME_SECONDS]]])
  reportProgress({ step: 'app', app })

  return {
    folder,
    cliPath,
    chain,
    contracts,
    vendor,
    operators,
    genesis,
    app,
    machine,
    save: () => saveState(preparedChain, folder, keyFolder),
    stop: cleanup.run,
  }
}

/** Each report of progress is also a point at which an aborted start ends. */
function createReporter(options: DevnetOptions, signal: AbortSignal) {
  return (progress: DevnetProgress): void => {
    signal.throwIfAborted()
    options.onProgress?.(progress)
  }
}

/** Starts the simulated KDS, and then operators that trust the simulated vendor. */
async function startOperators(
  { contracts, planned }: PreparedChain,
  { vendor, cliPath, folder }: Pick<Devnet, 'vendor' | 'cliPath' | 'folder'>,
  options: DevnetOptions,
  cleanup: Cleanup,
): Promise<readonly Operator[]> {
  const kds = await startKds(vendor.vceks ?? new Map())
  cleanup.add(kds.stop)

  const vendorTrust = await vendor.equip(folder)
  const environment = {
    cliPath: options.operatorCli ?? cliPath,
    contracts,
    operatorCount: planned.length,
    trust: {
      // Another release's program may not know `hardened_boot`.
      ...(options.operatorCli ? withoutHardenedBoot(vendorTrust) : vendorTrust),
      collateral: { amd_url: kds.url },
    },
    overrides: options.config ?? {},
    platform: options.platform ?? false,
    cleanup,
  }
  return settleAll(
    planned.map((setup, index) => startOperator(environment, setup, index)),
    cleanup.run,
  )
}

type Publish = (masterPublicKey: Uint8Array) => Promise<PublishedApp>

function createPublisher(
  {
    contracts,
    vendor,
    operators,
    machine,
  }: Pick<Devnet, 'contracts' | 'vendor' | 'operators' | 'machine'>,
  options: DevnetOptions,
  signal: AbortSignal,
): Publish {
  const agentUrl = machine.agent.url
  const bootstrapUrls = options.bootstrap ? operators.map(({ url }) => url) : undefined
  const method = vendor.method && { method: vendor.method }
  return (masterPublicKey) =>
    (options.publish ?? publishApp)({
      contracts,
      masterPublicKey,
      agentUrl,
      bootstrapUrls,
      signal,
      ...method,
    })
}

/** Waits for the master key, and puts the app on chain under that key as early as possible. */
async function publishDuringDkg(
  contracts: DevnetContracts,
  members: readonly Operator[],
  publish: Publish,
  options: DevnetOptions,
  cleanup: Cleanup,
): Promise<Pick<Devnet, 'genesis' | 'app'>> {
  const { signal } = cleanup
  const reportProgress = createReporter(options, signal)

  const generating = waitForGenesis(members, undefined, signal).then((result) => {
    reportProgress({ step: 'genesis', genesis: result })
    return result
  })
  // The DKG posts its key to the EpochLog seconds before the key is active. Publishing meanwhile
  // lets the release and the key become final at about the same time.
  const publishingEarly = foreseeKey(contracts, signal).then(async (masterPublicKey) => {
    reportProgress({ step: 'posted' })
    return {
      masterPublicKey,
      app: options.publishesLate ? undefined : await publish(masterPublicKey),
    }
  })
  const [genesis, early] = await settleAll([generating, publishingEarly], cleanup.run)

  // A late post, as on a busy machine, does not count, and another key may then have won.
  const isForeseenKey = equalBytes(genesis.masterPublicKey, early.masterPublicKey)
  if (isForeseenKey && early.app) return { genesis, app: early.app }
  return { genesis, app: await publish(genesis.masterPublicKey) }
}

/** Operators before 0.4.0 refuse the setting `hardened_boot`. */
const withoutHardenedBoot = (config: ConfigOverrides): ConfigOverrides =>
  JSON.parse(JSON.stringify(config, (key, value) => (key === 'hardened_boot' ? undefined : value)))
