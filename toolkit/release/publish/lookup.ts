/** Apps on chain, without a release folder. @module */
import { majorityOf } from '../../../kms/config/operator-toml.ts'
import { readChainId } from '../../../kms/network/providers.ts'
import { findAppsOf } from '../../../sdk/chain/app-history.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { readState } from '../../../sdk/chain/release.ts'
import type { Address, AppStatus } from '../../../sdk/chain/types.ts'
import { type ChainOptions, parseAddress } from '../../chain/app-chain.ts'
import { numberedApps } from '../../chain/app-id.ts'
import type { AppRef } from '../../chain/status.ts'
import { withStoredReleases } from '../../chain/stored-releases.ts'
import type { Io } from '../../io.ts'
import { readNetwork, requireRpcUrls, withNetworkChain } from '../../network/open.ts'

export type LookupOptions = ChainOptions & { network?: string }
type Registry = Omit<AppRef, 'app'>

/** The registry of the network file, or with `--app-controller` alone that contract. */
export async function withRegistry<T>(
  io: Io,
  options: LookupOptions,
  work: (registry: Registry) => Promise<T>,
): Promise<T> {
  const named =
    options.appController === undefined
      ? undefined
      : parseAddress('--app-controller', options.appController)
  if (named === undefined || options.network !== undefined) {
    const network = await readNetwork(io, options.network ?? 'network.toml')
    return withNetworkChain(network, options.rpcUrl, ({ reader, config: { contracts } }) => {
      const appController = named ?? contracts.appController
      return work({ reader: withStoredReleases(reader, appController, contracts), appController })
    })
  }
  const rpcUrls = [...requireRpcUrls(options.rpcUrl)]
  const chainId = await readChainId(rpcUrls)
  const reader = createChainReader({ rpcUrls, quorum: majorityOf(rpcUrls), chainId })
  return work({ reader, appController: named }).finally(reader.close)
}

/** @returns Also whether the providers returned events of all blocks. @throws EigenxError CHAIN_* */
export async function listApps(
  registry: Registry,
  owner: Address,
): Promise<{ apps: { app: Address; status: AppStatus }[]; isWhole: boolean }> {
  const { reader, appController } = registry
  const latest = await reader.latestBlock()
  // Numbered apps can be found in state, and so on pruned nodes too.
  const [numbered, { apps: logged, isWhole }] = await Promise.all([
    numberedApps(registry, owner),
    findAppsOf(reader, appController, owner, latest),
  ])
  const apps: { app: Address; status: AppStatus }[] = []
  for (const app of new Set([...numbered, ...logged])) {
    const { creator, status } = await readState(reader, registry, app, latest)
    if (creator === owner) apps.push({ app, status })
  }
  return { apps, isWhole }
}
