/** The commands of `eigenx-tee sim`, which act on its pod and its devnet. @module */
import { dirname } from 'node:path'
import { formatEther } from 'viem'
import { fetchReport } from '../../kms/commands/status-actions.ts'
import { bytesToHex, equalBytes } from '../../sdk/bytes.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { renderReport } from '../inspect/html.ts'
import { toWorkload } from '../inspect/releases.ts'
import { UsageError } from '../io.ts'
import { formatNotice } from '../notices.ts'
import type { readPublishableFolder } from '../release/folder/folder.ts'
import { listStored } from '../secrets/listing.ts'
import { createPaint, describeFindings, needsAttention } from '../terminal.ts'
import type { PublishedApp, PublishInput } from './app.ts'
import type { SimCommands } from './control.ts'
import { callAnvil, type Devnet } from './devnet.ts'
import { waitForGenesis } from './genesis.ts'
import { inspectDevnet } from './inspection.ts'
import type { Operator } from './operators.ts'
import { openPlatform, type Reader, startReader } from './platform.ts'
import { readHistory, type releasePod } from './pod-release.ts'
import { createPodRunner, nameOperator, type PodPlace, type PodRunner } from './pod-runner.ts'
import { describeStandIns } from './whose-values.ts'

/** 100 ether, in wei. */
const WALLET_BALANCE = `0x${(100n * 10n ** 18n).toString(16)}`
/**
 * Seconds between blocks. The node keeps a few thousand states, and pods need the earliest: at one
 * block a second, no pod could start after an hour.
 */
const BLOCK_TIMES = { busy: 1, idle: 4 }

export const OWN_APP =
  'The pod now runs the simulator’s own app, which has another wallet than your app. To run your app again: eigenx-tee deploy'

type ReadFolder = (path: string) => ReturnType<typeof readPublishableFolder>
type ReleaseOwnApp = (input: PublishInput) => ReturnType<typeof releasePod>

/** The pod of a devnet, and what a developer can do to it. */
export async function createSimulator(
  devnet: Devnet,
  place: PodPlace & { readFolder: ReadFolder },
  releaseOwnApp: ReleaseOwnApp,
  signal: AbortSignal,
) {
  const runner = createPodRunner(devnet, place, signal)

  // `read-data` shows delegation: a reader decrypts data under a second shared key, a tenant's.
  // Operators serve that key only once the first `read-data` has started the reader.
  let reader: Reader | undefined
  const commands: SimCommands = {
    upgrade: () => upgradeOwnApp(devnet, runner, releaseOwnApp, signal),
    apply: (path) => applyFolder(devnet, runner, path, place.readFolder),
    'restart-pod': () => runner.boot(),
    'kill-operator': (argument) => killOperator(devnet, argument),
    'start-operator': (argument) =>
      restartOperator(devnet, argument, { hasTenant: reader !== undefined }),
    fund: (argument) => fund(devnet, runner, argument),
    'read-data': async (argument) => {
      const liar = argument === '' ? undefined : chooseOperator(devnet, argument, 'running')
      reader ??= await openReader(devnet, place.socketPath, signal)
      return readData(devnet, reader, liar)
    },
  }

  // A pod without a key is reported, and has no wallet to fund. The simulator still starts.
  const bootLines = await runner.boot().catch((error: unknown) => {
    if (!(error instanceof UsageError)) throw error
    return [error.message]
  })
  const fundingLines = await fundIfNew(devnet, runner).catch(() => [])
  await setBlockTime(devnet, 'idle')

  return {
    describePod: runner.describePod,
    commands,
    view: () => readView(devnet, runner),
    report: () => renderInspection(devnet, runner),
    environment: runner.environment,
    endpointOf: runner.endpointOf,
    runningPod: runner.runningPod,
    socketPath: place.socketPath,
    startLines: [...bootLines, ...fundingLines],
  }
}

const setBlockTime = ({ chain }: Devnet, time: keyof typeof BLOCK_TIMES) =>
  callAnvil(chain.url, [['evm_setIntervalMining', [BLOCK_TIMES[time]]]])

async function upgradeOwnApp(
  devnet: Devnet,
  runner: PodRunner,
  releaseOwnApp: ReleaseOwnApp,
  signal: AbortSignal,
): Promise<string[]> {
  const before = runner.app()

  await setBlockTime(devnet, 'busy')
  const input = {
    contracts: devnet.contracts,
    masterPublicKey: devnet.genesis.masterPublicKey,
    bootstrapUrls: devnet.operators.map(({ url }) => url),
    agentUrl: devnet.machine.agent.url,
    signal,
  }
  const { flags, ...published } = await releaseOwnApp(input).finally(() =>
    setBlockTime(devnet, 'idle'),
  )
  runner.setApp(published)
  await devnet.save()

  const after = runner.app()
  const isSame = equalBytes(before.initdata.toml, after.initdata.toml)
  const lines = describeWarnings(published)
  if (before.appId.toLowerCase() !== after.appId.toLowerCase()) lines.push(OWN_APP)
  lines.push(`The release is on chain. Initdata ${isSame ? 'unchanged' : 'changed'}.`)
  if (flags.length > 0) lines.push(`"release upgrade" would need: ${flags.join(' ')}`)
  return runner.boot(...lines)
}

/** Runs the app of a release folder in the pod. */
async function applyFolder(
  devnet: Devnet,
  runner: PodRunner,
  path: string,
  readFolder: ReadFolder,
): Promise<string[]> {
  const { config, initdata, content, secrets } = await readFolder(path)
  if (config.operators.masterPublicKey !== bytesToHex(devnet.genesis.masterPublicKey))
    throw new UsageError(`${path} was prepared for another network: try it with "release rehearse"`)

  const prepared = { sealed: [], pins: content.publicEnv }
  runner.setApp({
    appId: appAddress(config.appId),
    imageDigest: content.imageDigest,
    initdata,
    prepared,
    folder: dirname(path),
    secrets: listStored(secrets).map(({ name }) => name),
  })
  const bootLines = await runner.boot(`The pod now runs app ${config.appId}.`)
  return [...bootLines, ...(await fundIfNew(devnet, runner))]
}

/** @param argument - An operator's number. If empty, the last that runs or the first that is stopped. */
function chooseOperator(
  { operators }: Devnet,
  argument: string,
  state: 'running' | 'stopped',
): Operator {
  const isRunning = state === 'running'
  const fitting = operators.filter((operator) => operator.program().isRunning() === isRunning)
  const operator =
    argument === ''
      ? fitting.at(isRunning ? -1 : 0)
      : fitting.find(({ index }) => index + 1 === Number(argument))
  if (operator === undefined)
    throw new UsageError(`no operator ${argument} ${isRunning ? 'runs' : 'is stopped'}`)
  return operator
}

async function killOperator(devnet: Devnet, argument: string): Promise<string[]> {
  const { operators, genesis } = devnet
  const operator = chooseOperator(devnet, argument, 'running')
  const set = await fetchReport(operator.url).catch(() => undefined)
  await operator.crash()

  const left = operators.filter((other) => other.program().isRunning()).length
  // The user has changed the set, and the simulator cannot tell whether the user's operators run.
  if (set?.participants && set.participants !== operators.length)
    return [
      `Operator ${operator.index + 1} is gone: ${left} of the simulator’s operators run. The set has ${set.participants} members, threshold ${set.threshold}.`,
    ]

  const meaning =
    left < genesis.threshold
      ? 'New pods get no key; the running pod keeps its key.'
      : 'Pods still get their key.'
  return [
    `Operator ${operator.index + 1} is gone: ${left} running, threshold ${genesis.threshold}. ${meaning}`,
  ]
}

async function restartOperator(
  devnet: Devnet,
  argument: string,
  { hasTenant }: { hasTenant: boolean },
): Promise<string[]> {
  const operator = chooseOperator(devnet, argument, 'stopped')
  await operator.restart(hasTenant)
  await waitForGenesis([operator])
  return [`Operator ${operator.index + 1} serves again.`]
}

async function firstAddressOf(runner: PodRunner): Promise<string> {
  const { evm } = await runner.connect().getAddresses({ count: 1 })
  return evm[0]?.address ?? ''
}

async function fund({ chain }: Devnet, runner: PodRunner, argument: string): Promise<string[]> {
  const address = argument === '' ? await firstAddressOf(runner) : argument
  if (!/^0x[0-9a-fA-F]{40}$/.test(address))
    throw new UsageError('expected an address, 0x and 40 hex digits')
  await callAnvil(chain.url, [['anvil_setBalance', [address, WALLET_BALANCE]]])
  return [`${address} has 100 ether.`]
}

/** Funds only an unused wallet, because an app may rely on its balance across restarts. */
async function fundIfNew(devnet: Devnet, runner: PodRunner): Promise<string[]> {
  const address = await firstAddressOf(runner)
  const results = await callAnvil(devnet.chain.url, [
    ['eth_getBalance', [address, 'latest']],
    ['eth_getTransactionCount', [address, 'latest']],
  ])
  const [balance = 0n, nonce] = results.map((hex) => BigInt(String(hex)))

  if (balance === 0n && nonce === 0n) return fund(devnet, runner, address)
  return [`${address} has ${formatEther(balance)} ether.`]
}

async function openReader(
  devnet: Devnet,
  socketPath: string,
  signal: AbortSignal,
): Promise<Reader> {
  const { operators } = devnet
  const stopped = operators.find((operator) => !operator.program().isRunning())
  if (stopped !== undefined)
    throw new UsageError(
      `start operator ${stopped.index + 1} again first: the DKG for the tenant’s key needs all operators`,
    )

  const hasTenant = true
  await Promise.all(operators.map((operator) => operator.restart(hasTenant)))
  await setBlockTime(devnet, 'busy')
  const platform = await openPlatform(devnet, signal).finally(() => setBlockTime(devnet, 'idle'))

  const opened = await startReader(platform, socketPath)
  signal.addEventListener('abort', opened.stop)
  return opened
}

async function readData(devnet: Devnet, reader: Reader, liar?: Operator): Promise<string[]> {
  const { platform, managerUrl } = reader
  const { isRight, liars } = await reader.read(liar)
  return [
    `Contract ${platform.contract}, manager ${managerUrl}.`,
    isRight
      ? 'The reader combined the partial decryptions and decrypted the data.'
      : 'Decryption gave wrong data.',
    ...liars.map((address) => `A wrong part came from ${nameOperator(devnet, address)}.`),
  ]
}

/** What the status page shows. */
async function readView({ contracts, chain, genesis, operators }: Devnet, runner: PodRunner) {
  const found = await runner
    .connect()
    .getAddresses({ count: 3 })
    .catch(() => ({ evm: [] }))
  const addresses = found.evm.map(({ address }) => address)
  const balances = await callAnvil(
    chain.url,
    addresses.map((address) => ['eth_getBalance', [address, 'latest']]),
  )

  const app = runner.app()
  return {
    appId: app.appId,
    image: app.imageDigest,
    pins: app.prepared.pins,
    secrets: app.secrets ?? [],
    pod: runner.status(),
    socketPath: runner.socketPath,
    chainUrl: chain.url,
    threshold: genesis.threshold,
    history: await readHistory(contracts, app.appId),
    operators: operators.map(({ address, url, program }) => {
      return { address, url, isRunning: program().isRunning() }
    }),
    wallets: addresses.map((address, index) => {
      return { address, ether: Number(BigInt(String(balances[index]))) / 1e18 }
    }),
  }
}

async function renderInspection(devnet: Devnet, runner: PodRunner): Promise<string> {
  const { appId, initdata } = runner.app()
  const target = { app: appId, strict: true, initdata: [toWorkload(initdata)] }
  return renderReport(await inspectDevnet(devnet, target))
}

/** Lists the stand-ins, and the warnings of `release prepare` except those about the simulator's own configuration. */
export function describeWarnings({ prepared, standIns = [] }: PublishedApp): string[] {
  const own = prepared.findings.filter(
    (finding) =>
      needsAttention(finding) &&
      !finding.path.includes('eigenx.toml') &&
      !['OPTIONS_NOT_SAVED', 'RUNTIME_CLASS_MISSING'].includes(finding.code) &&
      // The reviews would be those of the simulator's made-up images.
      (finding.code !== 'INSPECT' || finding.failsInspection),
  )
  return [
    ...describeFindings(own, createPaint(false)),
    ...describeStandIns(standIns).map((notice) => formatNotice(notice)),
  ]
}
