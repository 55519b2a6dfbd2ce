/** Confirms releases, as EigenCompute's coordinator does on a public chain. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, http } from 'viem'
import { getContractEvents, readContract } from 'viem/actions'
import type { Address } from '../../sdk/chain/types.ts'
import { appCall, contracts as compiled, type Devnet, send } from './contracts/deploy.ts'

const POLL_MS = { own: 500, others: 2000 }

/** Confirms one app's releases until the signal aborts. */
export const confirmUpgrades = (
  contracts: Devnet,
  app: Address,
  signal: AbortSignal,
): Promise<void> => repeat(() => confirmPending(contracts, app), POLL_MS.own, signal)

/** Confirms the releases that the user publishes, until the signal aborts. */
export async function confirmOtherApps(
  contracts: Devnet,
  own: Address,
  signal: AbortSignal,
): Promise<void> {
  // With the registries of `network create`, the app's owner confirms, after the timelock.
  if (contracts.avs === contracts.allocationManager) return
  const client = createClient({ transport: http(contracts.rpcUrl) })
  const confirmAll = async (): Promise<void> => {
    const events = await getContractEvents(client, {
      address: contracts.appController,
      abi: compiled.AppRegistry.abi,
      eventName: 'AppUpgraded',
      fromBlock: 0n,
    })
    for (const app of new Set<Address>(events.map(({ args }) => Object(args).app)))
      if (app.toLowerCase() !== own.toLowerCase())
        await confirmPending(contracts, app).catch(() => undefined)
  }
  await repeat(confirmAll, POLL_MS.others, signal)
}

async function confirmPending(contracts: Devnet, app: Address): Promise<void> {
  const { rpcUrl, appController, deployerKey } = contracts
  const pending = await readContract(createClient({ transport: http(rpcUrl) }), {
    address: appController,
    abi: compiled.AppRegistry.abi,
    functionName: 'getAppPendingReleaseBlockNumber',
    args: [app],
  })
  if (Number(pending) > 0)
    await send(rpcUrl, deployerKey, [appCall(contracts, 'confirmUpgrade', [app])])
}

/** The next round retries a step that has failed. */
async function repeat(
  step: () => Promise<void>,
  pauseMs: number,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await step().catch(() => undefined)
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined)
  }
}
