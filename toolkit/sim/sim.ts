/**
 * `eigenx-tee sim`: a devnet with the developer's own pod, until Ctrl-C. Its folder keeps the keys
 * for the next run.
 * @module
 */

import { join, resolve } from 'node:path'
import { formatEther } from 'viem'
import { formatNetwork } from '../../kms/network/file.ts'
import { bytesToHex, equalBytes } from '../../sdk/bytes.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { createClient } from '../../sdk/client/client.ts'
import { isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { shellExports, shellWord } from '../../sdk/node/shell.ts'
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { renderReport } from '../inspect/html.ts'
import { toWorkload } from '../inspect/releases.ts'
import { type ExitCode, type Io, systemReason, UsageError, writeOutput } from '../io.ts'
import { readPublishableFolder } from '../release/folder/folder.ts'
import { createPaint, describeFindings, needsAttention, WILL_FAIL } from '../terminal.ts'
import type { PublishedApp, PublishInput } from './app.ts'
import { openSealed } from './cdh.ts'
import { describeFailure, openControl, openPage, type SimCommands } from './control.ts'
import { callAnvil, type Devnet, type DevnetProgress, startDevnet } from './devnet.ts'
import { waitForGenesis } from './genesis.ts'
import { inspectDevnet, networkOf } from './inspection.ts'
import type { Pod } from './machine.ts'
import { openPlatform, type Reader, startReader } from './platform.ts'
import { type PodSource, readHistory, releasePod } from './pod-release.ts'
import { methodOf, updateReleaseSettings } from './release-settings.ts'
import { containerEnvironment, runCommand } from './run.ts'
import { chooseFiles, readSource, saveChoice } from './source.ts'
import { openStateFolder } from './state-folder.ts'
import { interruptSignal } from './story.ts'
import type { SimulatedTee } from './vendor.ts'
import { openVolume, type SimulatedVolume } from './volume.ts'

export type SimOptions = {
  operators: number
  tee: SimulatedTee
  /** A new chain gets the registries of `network create`. */
  ownContracts?: boolean
  /** Releases are disclosed, and have the pins that `inspect` requires. */
  verifiable?: boolean
  /** A manifest; by default the one of the last run in this folder, else the demonstration's. */
  pod?: string
  /** Which of several in the manifest. */
  workload?: string
  /** A file of `NAME=value` lines. */
  secrets?: string
  state: string
  /** The helper's loopback port. */
  port?: number
  /** Runs beside the pod, and the simulator ends with it. */
  command?: readonly string[]
  verbose?: boolean
  /** @deprecated The socket is `eigenx.sock` in the state folder. */
  socket?: string
}

/** 100 ether, in wei. */
const WALLET_BALANCE = `0x${(100n * 10n ** 18n).toString(16)}`
/**
 * Seconds between blocks. The node keeps a few thousand states, and pods need the earliest: at one
 * block a second, no pod could start after an hour.
 */
const BLOCK_TIMES = { upgrade: 1, rest: 4 }
/** The time without progress after which a status line is printed. */
const QUIET_MS = 5000

export async function runSim(io: Io, options: SimOptions): Promise<ExitCode> {
  const folder = resolve(options.state)
  try {
    await openStateFolder(folder, options.state)
    return await runIn(folder, io, options)
  } catch (cause) {
    if (!(cause instanceof Error && 'syscall' in cause)) throw cause
    throw new UsageError(`cannot use the folder ${options.state}: ${systemReason(cause)}`)
  }
}

async function runIn(folder: string, io: Io, options: SimOptions): Promise<ExitCode> {
  const interruption = interruptSignal(io)
  void interruption.happened.then(() => io.err('stopping'))
  const control = await openControl(folder)
  const { command = [] } = options
  const hasCommand = command.length > 0
  const verifiable = options.verifiable === true || hasCommand
  // A command has standard output to itself.
  const print = hasCommand ? io.err : io.out
  const isBrief = (hasCommand || io.isTerminal === true) && options.verbose !== true
  const progress = createProgressPrinter({ ...io, out: isBrief ? () => {} : print })
  // An interrupted start must not look as if the command had succeeded.
  let status = hasCommand ? 1 : 0
  let devnet: Devnet | undefined
  let page: Awaited<ReturnType<typeof openPage>> | undefined
  let secrets: readonly string[] = []
  try {
    const files = await chooseFiles(io, folder, { ...options, ...(hasCommand && { project: '.' }) })
    const source = await readSource(io, files)
    await saveChoice(io, folder, files)
    // The output of the release commands is too verbose for every run of the simulator.
    const quiet = { ...io, out: () => {}, err: () => {} }
    const method = [methodOf(options.tee)].find(usesCloudTpm)
    await updateReleaseSettings(folder, { ...options, verifiable })
    const publish = async (input: PublishInput, next: PodSource) => {
      const published = await releasePod(quiet, folder, { ...input, method }, next)
      secrets = Object.keys(next.secrets)
      return published
    }
    devnet = await startDevnet({
      folder,
      operators: options.operators,
      tee: options.tee,
      ownContracts: options.ownContracts || verifiable,
      bootstrap: true,
      gated: true,
      signal: interruption.signal,
      onProgress: progress.print,
      publish: (input) => publish(input, source),
    })
    const simulator = await createSimulator(
      devnet,
      {
        socketPath: resolve(options.socket ?? join(folder, 'eigenx.sock')),
        volumes: join(folder, 'volumes'),
        port: options.port,
        readFolder: (path) => readPublishableFolder(io, path),
      },
      async (input) => publish(input, await readSource(io, files)),
      interruption.signal,
    )
    interruption.signal.throwIfAborted()
    progress.stop()
    const { commands, view, started, socketPath } = simulator
    const variables = {
      EIGENX_SIMULATOR_ENDPOINT: socketPath,
      ETH_RPC_URL: devnet.chain.url,
      EIGENX_RPC_URLS: devnet.chain.url,
    }
    const controls = { commands, view: async () => ({ ...(await view()), secrets }) }
    page = await openPage(controls, simulator.report)
    await writeOutput(io, join(folder, 'network.toml'), formatNetwork(await networkOf(devnet)))
    const environment = join(folder, 'env')
    await writeOutput(io, environment, shellExports(variables))
    await devnet.save()
    const environmentOf = async (name: string, isProcess: boolean) => ({
      ...(await simulator.environment(name, isProcess)),
      ...variables,
    })
    control.serve({ ...controls, environment: environmentOf })
    for (const line of describeWarnings(devnet.app)) io.err(line)
    if (source.yaml.includes('ETH_RPC_URL'))
      io.err('note: commands get the simulator’s chain as ETH_RPC_URL, in place of your value')
    const use = hasCommand
      ? [`Status page: ${page.url}`]
      : describeUse(folder, socketPath, page.url)
    // Last, since scripts send commands as soon as they read this.
    for (const line of [...started, ...use]) if (line !== '' || !isBrief) print(line)
    if (hasCommand) {
      const commandVariables = await environmentOf('', true)
      interruption.signal.throwIfAborted()
      status = await runCommand(command, commandVariables)
    } else await interruption.happened
    await devnet.save()
  } catch (error) {
    if (!interruption.signal.aborted) throw error
  } finally {
    progress.stop()
    await page?.close()
    await devnet?.stop()
    await control.close()
  }
  return status as ExitCode
}

/** Lists the warnings of `release prepare`, except those about the simulator's own configuration. */
function describeWarnings({ prepared }: PublishedApp): string[] {
  const own = prepared.findings.filter(
    (finding) =>
      needsAttention(finding) &&
      !finding.path.includes('eigenx.toml') &&
      !['OPTIONS_NOT_SAVED', 'RUNTIME_CLASS_MISSING'].includes(finding.code) &&
      // The reviews would be those of the simulator's made-up images.
      (finding.code !== 'INSPECT' || finding.message.includes(WILL_FAIL)),
  )
  return describeFindings(own, createPaint(false))
}

/** Prints one line for each finished step, and for each that takes long. */
function createProgressPrinter(io: Io) {
  const startedAt = io.now().getTime()
  let next = 'the chain'
  const seconds = () => Math.round((io.now().getTime() - startedAt) / 1000)
  const timer = setInterval(() => io.err(`… ${seconds()} s: waiting for ${next}`), QUIET_MS)
  const print = (progress: DevnetProgress) => {
    timer.refresh()
    if (progress.step === 'chain') {
      io.out(`chain       ${progress.url}, process ${progress.pid}`)
      next = 'the operators'
    } else if (progress.step === 'operators') {
      for (const { index, url, program } of progress.operators)
        io.out(`operator ${index + 1}  ${url}, process ${program().pid}`)
      next = 'distributed key generation (DKG)'
    } else if (progress.step === 'genesis') {
      const { threshold, members } = progress.genesis
      io.out(`DKG         done, threshold ${threshold} of ${members.length} operators`)
      next = 'the release on chain'
    } else if (progress.step === 'app') {
      io.out(`release     ${progress.app.imageDigest.slice(0, 19)}… of app ${progress.app.appId}`)
      next = 'the pod’s attestation'
    }
  }
  return { print, stop: () => clearInterval(timer) }
}

type PodPlace = {
  socketPath: string
  volumes: string
  port: number | undefined
  readFolder: (path: string) => ReturnType<typeof readPublishableFolder>
}

type RunningApp = Omit<PublishedApp, 'prepared'> & {
  prepared: Pick<PublishedApp['prepared'], 'sealed' | 'pins'>
}

/** The pod of a devnet, and what a developer can do to it. */
async function createSimulator(
  devnet: Devnet,
  { socketPath, volumes, port, readFolder }: PodPlace,
  release: (input: PublishInput) => ReturnType<typeof releasePod>,
  signal: AbortSignal,
) {
  const { contracts, chain, genesis, machine, operators } = devnet
  let app: RunningApp = devnet.app
  let pod: Pod | undefined
  let volume: SimulatedVolume | undefined
  let reader: Reader | undefined
  let podStatus: object = { quorum: [], refusals: [] }
  // A new client each time: an upgrade may change the wallet. An outage is shown at once.
  const connect = () => createClient({ endpoint: socketPath, signal, retry: false })
  // For readers of the operator guide, who add an operator of their own.
  const nameOf = (address: string) =>
    `operator ${operators.findIndex((one) => one.address === address.toLowerCase()) + 1 || address}`
  const explain = (refusals: readonly OperatorRefusal[]) =>
    refusals.map(({ operator, code, message }) => `  ${nameOf(operator)}: ${code}, ${message}`)
  /** @throws UsageError with the whole report, if the pod gets no key */
  const boot = async (...report: string[]) => {
    await pod?.stop()
    pod = await machine.boot({ initdata: app.initdata, socketPath, port })
    volume = await openVolume(volumes, app.initdata)
    if (volume !== undefined) report.push(volume.notice)
    try {
      const { quorum, refusals } = await connect().info()
      podStatus = { quorum, refusals }
      for (const { value } of app.prepared.sealed) await openSealed(pod.brokerUrl, value)
      return [
        ...report,
        `The pod has its key, from ${new Intl.ListFormat('en').format(quorum.map(nameOf))}.`,
        ...explain(refusals),
      ]
    } catch (error) {
      const refusals = isEigenxError(error, 'QUORUM_NOT_REACHED') ? error.details.refusals : []
      const reason = isEigenxError(error) ? error.shortMessage : describeFailure(error)
      podStatus = { quorum: [], refusals, reason }
      throw new UsageError(
        [...report, `The pod has no key. ${reason}`, ...explain(refusals)].join('\n'),
      )
    }
  }
  const fund = async (given: string) => {
    const address =
      given === '' ? (await connect().getAddresses({ count: 1 })).evm[0]?.address : given
    if (!/^0x[0-9a-fA-F]{40}$/.test(address ?? ''))
      throw new UsageError('expected an address, 0x and 40 hex digits')
    await callAnvil(chain.url, [['anvil_setBalance', [address, WALLET_BALANCE]]])
    return [`${address} has 100 ether.`]
  }
  const choose = (given: string, isRunning: boolean) => {
    const fitting = operators.filter((one) => one.program().isRunning() === isRunning)
    const operator =
      given === ''
        ? fitting.at(isRunning ? -1 : 0)
        : fitting.find(({ index }) => index + 1 === Number(given))
    if (operator === undefined)
      throw new UsageError(`no operator ${given} ${isRunning ? 'runs' : 'is stopped'}`)
    return operator
  }
  const pace = (time: keyof typeof BLOCK_TIMES) =>
    callAnvil(chain.url, [['evm_setIntervalMining', [BLOCK_TIMES[time]]]])
  const openReader = async () => {
    const stopped = operators.find((operator) => !operator.program().isRunning())
    if (stopped !== undefined)
      throw new UsageError(
        `start operator ${stopped.index + 1} again first: the DKG for the tenant’s key needs all operators`,
      )
    await Promise.all(operators.map((operator) => operator.restart(true)))
    await pace('upgrade')
    const platform = await openPlatform(devnet, signal).finally(() => pace('rest'))
    const opened = await startReader(platform, socketPath)
    signal.addEventListener('abort', opened.stop)
    return opened
  }
  const commands: SimCommands = {
    upgrade: async () => {
      const before = app.initdata.toml
      const { masterPublicKey } = genesis
      await pace('upgrade')
      const bootstrapUrls = operators.map(({ url }) => url)
      const input = {
        contracts,
        masterPublicKey,
        bootstrapUrls,
        agentUrl: machine.agent.url,
        signal,
      }
      const { flags, ...published } = await release(input).finally(() => pace('rest'))
      app = published
      await devnet.save()
      const isSame = equalBytes(before, app.initdata.toml)
      return boot(
        ...describeWarnings(published),
        `The release is on chain. Initdata ${isSame ? 'unchanged' : 'changed'}.`,
        ...(flags.length === 0 ? [] : [`"release upgrade" would need: ${flags.join(' ')}`]),
      )
    },
    apply: async (path) => {
      const { config, initdata, content } = await readFolder(path)
      if (config.operators.masterPublicKey !== bytesToHex(genesis.masterPublicKey))
        throw new UsageError(
          `${path} was prepared for another network: try it with "release rehearse"`,
        )
      const prepared = { sealed: [], pins: content.publicEnv }
      app = {
        appId: appAddress(config.appId),
        imageDigest: content.imageDigest,
        initdata,
        prepared,
      }
      return [...(await boot(`The pod now runs app ${config.appId}.`)), ...(await fundIfNew())]
    },
    'restart-pod': () => boot(),
    'kill-operator': async (given) => {
      const operator = choose(given, true)
      await operator.crash()
      const left = operators.filter((one) => one.program().isRunning()).length
      const meaning =
        left < genesis.threshold
          ? 'New pods get no key; the running pod keeps its key.'
          : 'Pods still get their key.'
      return [
        `Operator ${operator.index + 1} is gone: ${left} running, threshold ${genesis.threshold}. ${meaning}`,
      ]
    },
    'start-operator': async (given) => {
      const operator = choose(given, false)
      await operator.restart(reader !== undefined)
      await waitForGenesis([operator])
      return [`Operator ${operator.index + 1} serves again.`]
    },
    fund,
    'read-data': async (given) => {
      const byzantine = given === '' ? undefined : choose(given, true)
      reader ??= await openReader()
      const { platform, managerUrl } = reader
      const { isRight, liars } = await reader.read(byzantine)
      return [
        `Contract ${platform.contract}, manager ${managerUrl}.`,
        isRight
          ? 'The reader combined the partial decryptions and decrypted the data.'
          : 'Decryption gave wrong data.',
        ...liars.map((address) => `A wrong part came from ${nameOf(address)}.`),
      ]
    },
  }
  const view = async () => {
    const found = await connect()
      .getAddresses({ count: 3 })
      .catch(() => ({ evm: [] }))
    const addresses = found.evm.map(({ address }) => address)
    const balances = await callAnvil(
      chain.url,
      addresses.map((address) => ['eth_getBalance', [address, 'latest']]),
    )
    return {
      appId: app.appId,
      image: app.imageDigest,
      pins: app.prepared.pins,
      pod: podStatus,
      socketPath,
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
  const started = await boot().catch((error: unknown) => {
    if (!(error instanceof UsageError)) throw error
    return [error.message]
  })
  /** Funds only an unused wallet, because an app may rely on its balance across restarts. */
  const fundIfNew = async () => {
    const address = (await connect().getAddresses({ count: 1 })).evm[0]?.address ?? ''
    const [balance = 0n, nonce] = (
      await callAnvil(chain.url, [
        ['eth_getBalance', [address, 'latest']],
        ['eth_getTransactionCount', [address, 'latest']],
      ])
    ).map((hex) => BigInt(String(hex)))
    if (balance === 0n && nonce === 0n) return fund(address)
    return [`${address} has ${formatEther(balance)} ether.`]
  }
  const funded = await fundIfNew().catch(() => [])
  await pace('rest')
  const environment = async (container: string, isProcess: boolean) => {
    const running = pod ?? { initdata: app.initdata, socketPath, brokerUrl: '' }
    const variables = await containerEnvironment(
      app.initdata,
      container,
      isProcess ? running : undefined,
    )
    return isProcess && volume ? volume.localize(variables) : variables
  }
  const report = async () =>
    renderReport(
      await inspectDevnet(devnet, { app: app.appId, initdata: [toWorkload(app.initdata)] }),
    )
  return { commands, view, report, environment, socketPath, started: [...started, ...funded] }
}

function describeUse(folder: string, socketPath: string, page: string): string[] {
  return [
    '',
    'In your browser:',
    `  ${page}`,
    '',
    'Run your app in another terminal:',
    `  eigenx-tee sim run --state ${shellWord(folder)} -- COMMAND`,
    '',
    'Or set only the endpoint and the RPC URL there:',
    `  . ${shellWord(join(folder, 'env'))}`,
    '',
    'Call the helper’s HTTP API:',
    `  curl --unix-socket ${shellWord(socketPath)} -H 'eigenx-request: true' -d '' http://pod/GetAddresses`,
    '',
    `For development only: ${folder} keeps unprotected keys for the next run.`,
    'Ctrl-C stops everything.',
  ]
}
