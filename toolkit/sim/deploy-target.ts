/** The simulator as the target of `deploy`. @module */

import { join, resolve } from 'node:path'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { requestWalletLine } from '../../helper/containers/secrets-client.ts'
import { isListening } from '../../helper/socket/serve.ts'
import { printableLines } from '../../sdk/node/printable.ts'
import { type Io, UsageError } from '../io.ts'
import { readNetwork } from '../network/open.ts'
import { describeDomain } from '../release/deploy/domain.ts'
import type { Target } from '../release/rollout/target.ts'
import { readWallet, type WalletResult } from '../release/rollout/wallet.ts'
import { callSimulator, SOCKET } from './control.ts'
import { defaultState } from './default-state.ts'
import { readEnvironment as readPodEnvironment } from './run.ts'

const ENDPOINT = 'EIGENX_SIMULATOR_ENDPOINT'

/**
 * @returns `undefined` unless the app belongs to the simulator's network.
 * @throws UsageError
 */
export async function findSimulator(
  io: Io,
  config: EigenxConfig,
  folder: string,
  { state: given }: { state?: string },
): Promise<{ target: Target; rpcUrls: readonly string[] } | undefined> {
  const state = given ?? defaultState()
  const network = await readNetwork(io, join(state, 'network.toml')).catch(() => undefined)
  if (!network?.masterPublicKey || network.masterPublicKey !== config.operators.masterPublicKey) {
    if (given === undefined) return undefined
    throw new UsageError(`--state: this app does not belong to the simulator in ${state}`)
  }
  if (!(await isListening(resolve(state, SOCKET))))
    throw new UsageError(
      `this app belongs to the simulator in ${state}, which does not run: start it with "eigenx-tee sim -- bash"`,
    )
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
  }
}

async function proveWallet(io: Io, state: string, folder: string): Promise<WalletResult> {
  const endpoint = (await readPodEnvironment(state, 'container-environment', ''))[ENDPOINT]
  return readWallet(io, folder, await requestWalletLine(endpoint ?? ''))
}
