/** The simulator as the target of `deploy`. @module */

import { basename, join, resolve } from 'node:path'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { requestWalletLine } from '../../helper/containers/secrets-client.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { printableLines } from '../../sdk/node/printable.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { type Io, UsageError } from '../io.ts'
import { readNetwork } from '../network/open.ts'
import { describeDomain } from '../release/deploy/domain.ts'
import { isSimulatorState } from '../release/folder/neighbours.ts'
import { SIMULATED_CLASS } from '../release/prepare/volume.ts'
import type { Target } from '../release/rollout/target.ts'
import { readWallet, type WalletResult } from '../release/rollout/wallet.ts'
import { readSettings, settingsPath } from '../settings/settings.ts'
import { callSimulator } from './control.ts'
import { keepsCurrentCluster } from './current-cluster.ts'
import { defaultState, formatStart, STATE_FOLDER } from './default-state.ts'
import {
  CHAIN_ID,
  findSimulatorState,
  isRunning,
  listRootFolders,
  tryNetwork,
} from './find-state.ts'
import { readEnvironment as readPodEnvironment } from './run.ts'

const ENDPOINT = 'EIGENX_SIMULATOR_ENDPOINT'

/** The app was made for another simulator than the one that runs in `state`. */
export class OtherSimulatorError extends UsageError {
  readonly state: string
  constructor(state: string) {
    super(`this app does not belong to the simulator in ${state}`)
    this.state = state
  }
}

/**
 * @returns `undefined` unless the app belongs to a simulator's network.
 * @throws UsageError, such as OtherSimulatorError
 */
export async function findSimulator(
  io: Io,
  config: EigenxConfig,
  folder: string,
  options: { state?: string },
): Promise<{ target: Target; rpcUrls: readonly string[]; state: string } | undefined> {
  const state = await findRunningState(io, config, options)
  if (state === undefined) return undefined
  const network = await readNetwork(io, join(state, 'network.toml'))
  const start: Target['start'] = async (release, signal) => {
    if (signal.aborted) return { status: 'interrupted', reasons: [] }
    const { isOk, text } = await callSimulator(state, 'apply', resolve(folder))
    if (!isOk) return { status: 'no-key', reasons: text.split('\n') }
    if (!io.isBrief) io.err(printableLines(text))
    const reasons = await describeDomain(release)
    return { status: 'deployed', reasons, wallet: await proveWallet(io, state, folder) }
  }
  return {
    target: { name: { kind: 'simulator' }, check: async () => [], start },
    rpcUrls: network.rpcUrls,
    state,
  }
}

async function findRunningState(
  io: Io,
  config: EigenxConfig,
  options: { state?: string },
): Promise<string | undefined> {
  const nearest = options.state ?? defaultState()
  const own = await findSimulatorState(io, options, config.operators.masterPublicKey)
  const isMadeForOne = own !== undefined || (await isSimulatorApp(io, config, nearest))
  const isElsewhere = isMadeForOne && options.state === undefined && own !== nearest
  if (isElsewhere && (await keepsCurrentCluster(io, own ?? nearest))) return undefined
  const isChosen = options.state !== undefined || own === undefined
  if (isMadeForOne && isChosen && own !== nearest && (await isRunning(nearest)))
    throw new OtherSimulatorError(nearest)
  if (options.state !== undefined && (own ? own !== nearest : !isMadeForOne))
    throw new UsageError(`--state: this app does not belong to the simulator in ${nearest}`)
  if (!isMadeForOne) return undefined
  if (own === undefined) throw new UsageError(describeMissingState(nearest))
  // The shell's EIGENX_RPC_URLS would lead to the other simulator's chain.
  const isOtherShell = own !== nearest && !!readEnvironment(ENDPOINT) && (await isRunning(nearest))
  const instead = isOtherShell
    ? `\nFor a new app with a new wallet on this shell’s simulator, as in a clone, repeat this command with --state ${shellWord(nearest)}`
    : ''
  if (!(await isRunning(own)))
    throw new UsageError(
      `this app belongs to the simulator in ${own}, which does not run. Start that simulator, and repeat this command in its shell:\n  ${formatStart(own)}${instead}`,
    )
  if (isOtherShell)
    throw new UsageError(
      `this app belongs to the simulator in ${own}, but this shell to the one in ${nearest}. Switch the shell, and repeat this command:\n  . ${shellWord(resolve(own, 'env'))}${instead}`,
    )
  return own
}

const describeMissingState = (state: string): string =>
  `this app was made for a simulator whose state folder is not here. If you have that folder, pass --state; for a cluster, pass --context. Otherwise start a simulator, and repeat this command in its shell:\n  ${formatStart(state)}`

/** For a failure of kubectl in a folder that shows no use of a simulator, such as a clone without network.toml. */
export async function rethrowWithSimulator(
  io: Io,
  config: EigenxConfig,
  error: unknown,
): Promise<never> {
  if (error instanceof UsageError && (await hasSimulatorSettings(io, config)))
    error.message += `\nProbably ${describeMissingState(STATE_FOLDER)}`
  throw error
}

const hasSimulatorSettings = async (io: Io, { chain }: EigenxConfig): Promise<boolean> =>
  chain?.chainId === CHAIN_ID &&
  (await readSettings(io, settingsPath())).prepare.runtime_class === SIMULATED_CLASS

/** Another local network may have a simulator's settings, so the folder must also show the use of a simulator. */
async function isSimulatorApp(io: Io, config: EigenxConfig, state: string): Promise<boolean> {
  if (!(await hasSimulatorSettings(io, config))) return false
  const roots = listRootFolders(await tryNetwork(io, 'network.toml'))
  return roots.some((root) => basename(root) === STATE_FOLDER) || isSimulatorState(io, state)
}

async function proveWallet(io: Io, state: string, folder: string): Promise<WalletResult> {
  const endpoint = (await readPodEnvironment(state, 'container-environment', ''))[ENDPOINT]
  return readWallet(io, folder, await requestWalletLine(endpoint ?? ''))
}
