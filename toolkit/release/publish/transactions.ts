/** The transactions that the chain still lacks for a release. @module */
import {
  type Abi,
  type ContractFunctionArgs,
  type ContractFunctionName,
  encodeFunctionData,
} from 'viem'
import type { ChainStep } from '../../../kms/chain/steps.ts'
import type { Hex } from '../../../sdk/bytes.ts'
import {
  appControllerAbi,
  appControllerV14Abi,
  permissionsAbi,
} from '../../../sdk/chain/abi/app-controller.ts'
import { appRegistryAbi, appRegistryV2Abi } from '../../../sdk/chain/abi/registries.ts'
import {
  type AppReleases,
  type ReleaseContent,
  readAdminOffer,
  releaseStruct,
} from '../../../sdk/chain/app-releases.ts'
import {
  formatPreviousPin,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../../sdk/chain/previous-release.ts'
import type { Address, Release } from '../../../sdk/chain/types.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { findSalt } from '../../chain/app-id.ts'
import { DEFAULT_KEEP_HOURS, formatDuration, type Timing, waitSeconds } from '../../chain/delay.ts'
import { isSame } from '../../chain/release-info.ts'
import { publishable } from '../../chain/status.ts'
import { UsageError } from '../../io.ts'
import { hasLongerWindow } from '../plan/must-send.ts'

const REGISTRY_ABI = [...appRegistryAbi, ...appRegistryV2Abi] as const

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED; UsageError */
export async function releaseSteps(
  chain: AppChain,
  releases: AppReleases,
  wanted: Timing & { sender: Address; content: ReleaseContent; mustSend: boolean },
): Promise<ChainStep[]> {
  const { status, abi, timelock } = releases
  const { sender, mustSend, delay = 0, keepPrevious = 0 } = wanted
  const content = publishable(wanted.content, abi)
  const to = chain.appController
  const offer = await readAdminOffer(chain.reader, chain, sender)
  const accept = { abi: permissionsAbi, functionName: 'acceptAdmin', args: [chain.app] } as const
  const accepting: ChainStep = {
    name: 'admin',
    text: `${sender} accepted as admin of the app`,
    transaction: {
      to: offer.permissions,
      data: encodeFunctionData(accept),
      call: 'PermissionController.acceptAdmin',
    },
  }
  if (status === 'NONE') {
    const creation = createStep(chain, abi, await findSalt(chain, sender), content, delay)
    return timelock === undefined ? [creation, accepting] : [creation]
  }
  const isRaising = delay > (timelock?.delaySeconds ?? 0)
  const isCurrent = releases.pending === undefined && isSame(releases.current, content)
  if (isCurrent && keepPrevious > 0 && hasLongerWindow(releases, keepPrevious))
    throw new UsageError(
      'this release is current with a longer window, which only --keep-previous 0 can close',
    )
  const publicEnv = { ...content.publicEnv, ...previousPin(releases, content, wanted) }
  const data = encode(abi, 'upgradeApp', chain.app, { ...content, publicEnv })
  const upgrade: ChainStep = {
    name: 'release',
    text: mustSend
      ? `release published for app ${chain.app}`
      : `app ${chain.app} already has this release`,
    ...(mustSend && { transaction: { to, data, call: 'AppController.upgradeApp' } }),
  }
  return [
    ...(offer.isOpen ? [accepting] : []),
    upgrade,
    ...(mustSend ? [] : confirmSteps(chain, releases, content)),
    // After the release: the one whose pins make a first delay effective must not wait for it.
    ...(isRaising ? [delayStep(chain, delay)] : []),
    // No release of an app that was never started can be confirmed.
    ...(status === 'CREATED' ? [statusStep(chain, releases, 'STARTED')] : []),
  ]
}

function createStep(
  chain: AppChain,
  abi: Release['abi'],
  salt: Hex,
  content: ReleaseContent,
  delay: number,
): ChainStep {
  const text = `app ${chain.app} registered, with this release`
  if (delay > 0)
    return registryStep(chain, `${text} and a delay of ${formatDuration(delay)}`, {
      functionName: 'createAppWithDelay',
      args: [salt, releaseStruct(content), delay],
    })
  const data = encode(abi, 'createApp', salt, content)
  const transaction = { to: chain.appController, data, call: 'AppController.createApp' }
  return { name: 'app', text, transaction }
}

/** One step if this release is pending and its delay has passed, else none. */
export function confirmSteps(
  chain: AppChain,
  { timelock, pending }: AppReleases,
  content: ReleaseContent,
): ChainStep[] {
  if (timelock?.pending?.state !== 'ready' || !isSame(pending, content)) return []
  return [
    registryStep(chain, 'release confirmed', { functionName: 'confirmUpgrade', args: [chain.app] }),
  ]
}

const delayStep = (chain: AppChain, delay: number): ChainStep =>
  registryStep(chain, `later releases wait ${formatDuration(delay)}`, {
    functionName: 'raiseDelay',
    args: [chain.app, delay],
  })

type RegistryAbi = typeof REGISTRY_ABI

export function registryStep<name extends ContractFunctionName<RegistryAbi, 'nonpayable'>>(
  chain: AppChain,
  text: string,
  call: {
    functionName: name
    args: ContractFunctionArgs<RegistryAbi, 'nonpayable', name>
  },
): ChainStep {
  const name: string = call.functionName
  const data = encodeFunctionData({
    abi: REGISTRY_ABI as Abi,
    functionName: name,
    args: call.args as readonly unknown[],
  })
  return { name, text, transaction: { to: chain.appController, data, call: `AppRegistry.${name}` } }
}

export function statusStep(
  chain: AppChain,
  { status }: AppReleases,
  wanted: 'STARTED' | 'STOPPED',
): ChainStep {
  const functionName = wanted === 'STARTED' ? 'startApp' : 'stopApp'
  const data = encodeFunctionData({ abi: appControllerAbi, functionName, args: [chain.app] })
  const transaction = { to: chain.appController, data, call: `AppController.${functionName}` }
  return {
    name: 'status',
    text: `app ${wanted.toLowerCase()}`,
    ...(status !== wanted && { transaction }),
  }
}

function encode(
  version: Release['abi'],
  functionName: 'createApp' | 'upgradeApp',
  target: Hex,
  content: ReleaseContent,
): Hex {
  const args = [target, releaseStruct(content)] as const
  return version === 'v1.4'
    ? encodeFunctionData({ abi: appControllerV14Abi, functionName, args })
    : encodeFunctionData({ abi: appControllerAbi, functionName, args })
}

/** Every release names the one before, if only for a rollback: then the window is over at once. */
function previousPin(
  releases: AppReleases,
  content: ReleaseContent,
  timing: Timing,
): Record<string, string> {
  const { current, since, latest } = releases
  const keepSeconds = 3600 * (timing.keepPrevious ?? DEFAULT_KEEP_HOURS)
  const named = parsePreviousPin(current?.publicEnv[PREVIOUS_RELEASE] ?? '')
  const isRepeated = isSame(current, content)
  const block = isRepeated ? named?.block : since
  const isKept = !isRepeated && keepSeconds > 0
  const until = latest.timestamp + (isKept ? waitSeconds(releases, timing) + keepSeconds : 0)
  return block === undefined ? {} : { [PREVIOUS_RELEASE]: formatPreviousPin({ block, until }) }
}
