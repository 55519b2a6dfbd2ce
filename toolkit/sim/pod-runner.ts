/** The one pod of `eigenx-tee sim`: which app it runs, and how its last boot went. @module */
import { bytesToHex } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/client/client.ts'
import { isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { UsageError } from '../io.ts'
import type { PublishedApp } from './app.ts'
import { openSealed } from './cdh.ts'
import { describeFailure } from './control.ts'
import type { Devnet } from './devnet.ts'
import type { Pod } from './machine.ts'
import { containerEndpoint, containerEnvironment } from './run.ts'
import { openVolume, type SimulatedVolume } from './volume.ts'
import type { PodFacts } from './whose-values.ts'

export type PodPlace = {
  socketPath: string
  volumes: string
  port: number | undefined
}

type RunningApp = Omit<PublishedApp, 'prepared'> & {
  prepared: Pick<PublishedApp['prepared'], 'sealed' | 'pins'>
}

export type PodRunner = ReturnType<typeof createPodRunner>

export function createPodRunner(
  devnet: Devnet,
  { socketPath, volumes, port }: PodPlace,
  signal: AbortSignal,
) {
  const { genesis, machine } = devnet
  let app: RunningApp = devnet.app
  let pod: Pod | undefined
  let volume: SimulatedVolume | undefined
  let podStatus: object = { quorum: [], refusals: [] }

  // A new client each time: an upgrade may change the wallet. An outage is shown at once.
  const connect = () => createClient({ endpoint: socketPath, signal, retry: false })
  const runningPod = () => pod ?? { initdata: app.initdata, socketPath, brokerUrl: '' }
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
      return [...report, describeQuorum(devnet, quorum), ...explain(devnet, refusals)]
    } catch (error) {
      const refusals = isEigenxError(error, 'QUORUM_NOT_REACHED') ? error.details.refusals : []
      const reason = isEigenxError(error) ? error.shortMessage : describeFailure(error)
      podStatus = { quorum: [], refusals, reason }
      throw new UsageError(
        [...report, `The pod has no key. ${reason}`, ...explain(devnet, refusals)].join('\n'),
      )
    }
  }

  const environment = async (container: string, isProcess: boolean) => {
    const variables = await containerEnvironment(
      app.initdata,
      container,
      isProcess ? runningPod() : undefined,
    )
    return isProcess && volume ? volume.localize(variables) : variables
  }

  return {
    socketPath,
    app: () => app,
    /** Chooses the app for the next boot. */
    setApp: (next: RunningApp) => {
      app = next
    },
    status: () => podStatus,
    endpointOf: (container: string) => (pod ? containerEndpoint(pod, container) : socketPath),
    connect,
    runningPod,
    describePod,
    boot,
    environment,
  }
}

/** Readers of the operator guide add an operator of their own, which has no number. */
export function nameOperator({ operators }: Devnet, address: string): string {
  const index = operators.findIndex((operator) => operator.address === address.toLowerCase())
  return `operator ${index === -1 ? address : index + 1}`
}

function describeQuorum(devnet: Devnet, quorum: readonly string[]): string {
  const names = quorum.map((address) => nameOperator(devnet, address))
  return `The pod has its key, from ${new Intl.ListFormat('en').format(names)}.`
}

const explain = (devnet: Devnet, refusals: readonly OperatorRefusal[]): string[] =>
  refusals.map(
    ({ operator, code, message }) => `  ${nameOperator(devnet, operator)}: ${code}, ${message}`,
  )
