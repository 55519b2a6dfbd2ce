/** The pod of `eigenx-tee sim`, and the commands that act on the pod and its devnet. @module */
import { dirname } from 'node:path'
import { formatEther } from 'viem'
import { fetchReport } from '../../kms/commands/status-actions.ts'
import { bytesToHex, equalBytes } from '../../sdk/bytes.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { createClient } from '../../sdk/client/client.ts'
import { isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { renderReport } from '../inspect/html.ts'
import { toWorkload } from '../inspect/releases.ts'
import { UsageError } from '../io.ts'
import { formatNotice } from '../notices.ts'
import type { readPublishableFolder } from '../release/folder/folder.ts'
import { listStored } from '../secrets/listing.ts'
import { createPaint, describeFindings, needsAttention } from '../terminal.ts'
import type { PublishedApp, PublishInput } from './app.ts'
import { openSealed } from './cdh.ts'
import { describeFailure, type SimCommands } from './control.ts'
import { callAnvil, type Devnet } from './devnet.ts'
import { waitForGenesis } from './genesis.ts'
import { inspectDevnet } from './inspection.ts'
import type { Pod } from './machine.ts'
import { openPlatform, type Reader, startReader } from './platform.ts'
import { readHistory, type releasePod } from './pod-release.ts'
import { containerEndpoint, containerEnvironment } from './run.ts'
import { openVolume, type SimulatedVolume } from './volume.ts'
import { describeStandIns, type PodFacts } from './whose-values.ts'

/** 100 ether, in wei. */
const WALLET_BALANCE = `0x${(100n * 10n ** 18n).toString(16)}`
/**
 * Seconds between blocks. The node keeps a few thousand states, and pods need the earliest: at one
 * block a second, no pod could start after an hour.
 */
const BLOCK_TIMES = { upgrade: 1, rest: 4 }

export const OWN_APP =
  'The pod now runs the simulator’s own app, which has another wallet than your app. To run your app again: eigenx-tee deploy'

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
export async function createSimulator(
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
  const describePod = (): Omit<PodFacts, 'given'> => ({
    appId: app.appId,
    masterPublicKey: bytesToHex(genesis.masterPublicKey),
    isOwn: app.appId.toLowerCase() === devnet.app.appId.toLowerCase(),
    folder: app.folder,
    standIns: app.standIns ?? [],
  })
  /** @throws UsageError with the whole report, if the pod gets no key */
  const boot = async (...report: string[]) => {
    await pod?.stop()
    pod = await machine.boot({ initdata: app.initdata, socketPath, port })
    volume = await openVolume(volumes, app.initdata, describePod())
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
      const { appId, initdata: before } = app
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
      const isSame = equalBytes(before.toml, app.initdata.toml)
      return boot(
        ...describeWarnings(published),
        ...(appId.toLowerCase() === app.appId.toLowerCase() ? [] : [OWN_APP]),
        `The release is on chain. Initdata ${isSame ? 'unchanged' : 'changed'}.`,
        ...(flags.length === 0 ? [] : [`"release upgrade" would need: ${flags.join(' ')}`]),
      )
    },
    apply: async (path) => {
      const { config, initdata, content, secrets } = await readFolder(path)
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
        folder: dirname(path),
        secrets: listStored(secrets).map(({ name }) => name),
      }
      return [...(await boot(`The pod now runs app ${config.appId}.`)), ...(await fundIfNew())]
    },
    'restart-pod': () => boot(),
    'kill-operator': async (given) => {
      const operator = choose(given, true)
      const set = await fetchReport(operator.url).catch(() => undefined)
      await operator.crash()
      const left = operators.filter((one) => one.program().isRunning()).length
      // The simulator cannot tell whether an operator of the user's runs.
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
      secrets: app.secrets ?? [],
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
  const runningPod = () => pod ?? { initdata: app.initdata, socketPath, brokerUrl: '' }
  const environment = async (container: string, isProcess: boolean) => {
    const variables = await containerEnvironment(
      app.initdata,
      container,
      isProcess ? runningPod() : undefined,
    )
    return isProcess && volume ? volume.localize(variables) : variables
  }
  const endpointOf = (container: string) => (pod ? containerEndpoint(pod, container) : socketPath)
  const report = async () =>
    renderReport(
      await inspectDevnet(devnet, {
        app: app.appId,
        strict: true,
        initdata: [toWorkload(app.initdata)],
      }),
    )
  return {
    describePod,
    commands,
    view,
    report,
    environment,
    endpointOf,
    runningPod,
    socketPath,
    started: [...started, ...funded],
  }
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
