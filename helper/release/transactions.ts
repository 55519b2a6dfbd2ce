/** The transactions that the chain still lacks for a release. @module */
import { encodeFunctionData } from 'viem'
import type { Step } from '../../kms/chain/steps.ts'
import type { Hex } from '../../sdk/bytes.ts'
import {
  appControllerAbi,
  appControllerV14Abi,
  permissionsAbi,
} from '../../sdk/chain/abi/app-controller.ts'
import {
  type AppReleases,
  type ReleaseContent,
  readAdminOffer,
  releaseStruct,
} from '../../sdk/chain/app-releases.ts'
import {
  formatPreviousPin,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../sdk/chain/previous-release.ts'
import type { Address, Release } from '../../sdk/chain/types.ts'
import type { AppChain } from './app-chain.ts'
import { findSalt } from './app-id.ts'
import { UsageError } from './io.ts'
import { isSame } from './release-info.ts'
import { publishable, windowEnd } from './status.ts'

const DEFAULT_KEEP_HOURS = 24
/** Nodes accept transactions of 128 KiB (geth, `txMaxSize`); the rest is for ABI and signature. */
const MAX_RELEASE_BYTES = 127 * 1024

/** @throws UsageError */
export function checkFits({ encryptedEnv, publicEnv, registry }: ReleaseContent): void {
  const bytes = encryptedEnv.length / 2 + Buffer.byteLength(JSON.stringify(publicEnv) + registry)
  if (bytes > MAX_RELEASE_BYTES)
    throw new UsageError(
      `The release has ${bytes} bytes, and only ${MAX_RELEASE_BYTES} fit into a transaction. Store large files elsewhere and seal their key.`,
    )
}

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED; UsageError */
export async function releaseSteps(
  chain: AppChain,
  releases: AppReleases,
  wanted: { sender: Address; content: ReleaseContent; keepHours: number | undefined },
): Promise<Step[]> {
  const { status, current, pending, abi } = releases
  const { sender, keepHours } = wanted
  const content = publishable(wanted.content, abi)
  const to = chain.appController
  const offer = await readAdminOffer(chain.reader, chain, sender)
  const accept = { abi: permissionsAbi, functionName: 'acceptAdmin', args: [chain.app] } as const
  const accepting: Step = {
    name: 'admin',
    text: `${sender} accepted as admin of the app`,
    transaction: {
      to: offer.permissions,
      data: encodeFunctionData(accept),
      call: 'PermissionController.acceptAdmin',
    },
  }
  if (status === 'NONE') {
    const data = encode(abi, 'createApp', await findSalt(chain, sender), content)
    const text = `app ${chain.app} registered, with this release`
    return [
      { name: 'app', text, transaction: { to, data, call: 'AppController.createApp' } },
      accepting,
    ]
  }
  const isThere = isSame(pending ?? current, content) && !shortensWindow(releases, keepHours)
  const window = previousPin(releases, content, keepHours ?? DEFAULT_KEEP_HOURS)
  const publicEnv = { ...content.publicEnv, ...window }
  const data = encode(abi, 'upgradeApp', chain.app, { ...content, publicEnv })
  const upgrade: Step = {
    name: 'release',
    text: `release published for app ${chain.app}`,
    ...(!isThere && { transaction: { to, data, call: 'AppController.upgradeApp' } }),
  }
  // No release of an app that was never started can be confirmed.
  const start = status === 'CREATED' ? [statusStep(chain, releases, 'STARTED')] : []
  return [...(offer.isOpen ? [accepting] : []), upgrade, ...start]
}

export function statusStep(
  chain: AppChain,
  { status }: AppReleases,
  wanted: 'STARTED' | 'STOPPED',
): Step {
  const functionName = wanted === 'STARTED' ? 'startApp' : 'stopApp'
  const data = encodeFunctionData({ abi: appControllerAbi, functionName, args: [chain.app] })
  const transaction = { to: chain.appController, data, call: `AppController.${functionName}` }
  return {
    name: 'status',
    text: `app ${wanted.toLowerCase()}`,
    ...(status !== wanted && { transaction }),
  }
}

/** A pending release can get any shorter window; that of a current one can only be closed. */
function shortensWindow(releases: AppReleases, keepHours: number | undefined): boolean {
  const { pending, latest } = releases
  if (keepHours === undefined) return false
  const limit = latest.timestamp + 3600 * keepHours
  if (pending !== undefined)
    return (parsePreviousPin(pending.publicEnv[PREVIOUS_RELEASE] ?? '')?.until ?? 0) > limit
  const isLonger = (windowEnd(releases) ?? 0) > limit
  if (isLonger && keepHours > 0)
    throw new UsageError(
      'this release is current with a longer window, which only --keep-previous 0 can close',
    )
  return isLonger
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
  { current, since, latest }: AppReleases,
  content: ReleaseContent,
  keepHours: number,
): Record<string, string> {
  const named = parsePreviousPin(current?.publicEnv[PREVIOUS_RELEASE] ?? '')
  const isRepeated = isSame(current, content)
  const block = isRepeated ? named?.block : since
  const until = latest.timestamp + (isRepeated ? 0 : 3600 * keepHours)
  return block === undefined ? {} : { [PREVIOUS_RELEASE]: formatPreviousPin({ block, until }) }
}
