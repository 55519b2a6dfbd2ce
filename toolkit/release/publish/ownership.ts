/** The transactions that transfer an app, and that cancel a pending upgrade or transfer. Pure. @module */
import { zeroAddress } from 'viem'
import type { ChainStep } from '../../../kms/chain/steps.ts'
import type { AppReleases } from '../../../sdk/chain/app-releases.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { UsageError } from '../../io.ts'
import { registryStep } from './transactions.ts'

/** With neither, both are cancelled. */
export type CancelChoice = { upgrade?: boolean; transfer?: boolean }

/** The owner offers the app, and the recipient accepts it once the app's delay has passed. */
export function transferSteps(
  chain: AppChain,
  releases: AppReleases,
  { sender, to }: { sender: Address; to: Address },
): ChainStep[] {
  const { app } = chain
  const { creator, timelock } = releases
  const owned = `${to} owns app ${app}`
  const offered = `app ${app} offered to ${to}`
  if (to === creator) return withdrawSteps(chain, releases) ?? [{ name: 'owner', text: owned }]
  if (sender === to) return [registryStep(chain, owned, { functionName: 'acceptApp', args: [app] })]
  if (timelock?.pendingOwner === to && timelock.transfer?.state !== 'expired')
    return [{ name: 'offer', text: offered }]
  return [registryStep(chain, offered, { functionName: 'transferApp', args: [app, to] })]
}

/** Without a flag, `release cancel` cancels both. */
export const cancels = (choice: CancelChoice, what: keyof CancelChoice): boolean =>
  choice[what] === true || (choice.upgrade !== true && choice.transfer !== true)

/** @throws UsageError if an upgrade is pending in a registry that cannot cancel it */
export function cancelSteps(
  chain: AppChain,
  releases: AppReleases,
  choice: CancelChoice,
): ChainStep[] {
  const none = (what: string): ChainStep[] => [{ name: what, text: `no ${what} is pending` }]
  return [
    ...(cancels(choice, 'transfer') ? (withdrawSteps(chain, releases) ?? none('transfer')) : []),
    ...(cancels(choice, 'upgrade') ? (cancelUpgradeSteps(chain, releases) ?? none('upgrade')) : []),
  ]
}

function withdrawSteps(chain: AppChain, { timelock }: AppReleases): ChainStep[] | undefined {
  if (timelock?.pendingOwner === undefined) return undefined
  const text = `offer to ${timelock.pendingOwner} withdrawn`
  return [
    timelock.version === 2
      ? registryStep(chain, text, { functionName: 'cancelTransfer', args: [chain.app] })
      : registryStep(chain, text, { functionName: 'transferApp', args: [chain.app, zeroAddress] }),
  ]
}

function cancelUpgradeSteps(chain: AppChain, { timelock }: AppReleases): ChainStep[] | undefined {
  if (timelock?.pending === undefined) return undefined
  if (timelock.version === 1)
    throw new UsageError(
      'version 1 of the app registry cannot cancel an upgrade, so nothing was sent: "release rollback" replaces the pending release with the current one, and "release cancel --transfer" withdraws an offer',
    )
  const text = 'pending upgrade cancelled'
  return [registryStep(chain, text, { functionName: 'cancelUpgrade', args: [chain.app] })]
}
