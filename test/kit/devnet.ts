/** The devnet of the long tests: operators, pods and commands read the chain through a pruning provider. @module */
import { vi } from 'vitest'
import { publishApp } from '../../toolkit/sim/app.ts'
import {
  type DevnetOptions,
  type Devnet as PlainDevnet,
  startDevnet as startPlainDevnet,
} from '../../toolkit/sim/devnet.ts'
import { type PruningProvider, startPruningProvider } from './pruning-provider.ts'

/** Only against hangs. A start needs some 20 s of CPU time, and an overloaded machine may give it a tenth of a core. */
export const DEVNET_START_MS = 600_000

/** `chain.url` is the node itself, and `contracts.rpcUrl` the provider. */
export type Devnet = PlainDevnet & { provider: PruningProvider }

/** Resolves with a set whose DKG and first release the provider has already pruned. */
export async function startDevnet(options: DevnetOptions = {}): Promise<Devnet> {
  const provider = await startPruningProvider()
  // Until there is an app, blocks come too fast for 128 of them to last.
  provider.isArchive = true
  const { config, publish = publishApp, onProgress } = options
  const devnet = await startPlainDevnet({
    ...options,
    config: { ...config, chain: { rpc_urls: [provider.url], ...config?.chain } },
    publish: (input) =>
      publish({ ...input, contracts: { ...input.contracts, rpcUrl: provider.url } }),
    onProgress: (progress) => {
      if (progress.step === 'chain') provider.target = progress.url
      onProgress?.(progress)
    },
  }).catch((error: unknown) => {
    provider.stop()
    throw error
  })
  const stop = (): Promise<void> => devnet.stop().finally(provider.stop)
  try {
    for (const { url } of devnet.operators)
      await vi.waitUntil(async () => (await storedReleases(url)).length > 0, { timeout: 60_000 })
  } catch (error) {
    await stop()
    throw error
  }
  await provider.prune()
  provider.isArchive = false
  return { ...devnet, contracts: { ...devnet.contracts, rpcUrl: provider.url }, provider, stop }
}

export async function storedReleases(operatorUrl: string): Promise<string[]> {
  return Object(await (await fetch(`${operatorUrl}/v2/releases`)).json()).releases
}
