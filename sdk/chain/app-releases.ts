/**
 * An app's releases, for the release commands: the current one, the one that awaits confirmation,
 * and the ABI with which to publish another.
 * @module
 */
import { type Hex, lowerHex, toHex, utf8ToBytes } from '../bytes.ts'
import { type EigenxError, isEigenxError } from '../errors.ts'
import { appControllerAbi, permissionsAbi } from './abi/app-controller.ts'
import { findConfirmation } from './confirmation.ts'
import { type ContractAtBlock, contractAt } from './contract.ts'
import { PREVIOUS_RELEASE, parsePreviousPin } from './previous-release.ts'
import { mayLackHistory } from './pruned.ts'
import type { ChainReader } from './reader.ts'
import {
  eventMissing,
  type ReleaseContext,
  readRelease,
  readReleaseOf,
  readState,
  readUpgrades,
} from './release.ts'
import { parseAppUpgraded } from './release-event.ts'
import { hasReleaseAfter, isRegistryV2, readRecordAt } from './release-record.ts'
import { readTimelock } from './timelock.ts'
import type { Address, BlockRef, Release } from './types.ts'

export type ReleaseContent = Pick<
  Release,
  'imageDigest' | 'registry' | 'publicEnv' | 'encryptedEnv' | 'containerPolicy'
>

export type AppReleases = Awaited<ReturnType<typeof readAppReleases>>

const UNUSABLE = ['RELEASE_INVALID', 'RELEASE_AMBIGUOUS'] as const

type Contracts = { appController: Address }

/**
 * Reads at the newest block.
 * @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED
 */
export async function readAppReleases(reader: ChainReader, contracts: Contracts, app: Address) {
  const latest = await reader.latestBlock()
  const context = { reader, contracts, app, block: latest, latest }
  const { appController: address } = contracts
  const at = { contract: 'AppController', address, abi: appControllerAbi, block: latest }
  const [{ releaseBlock, ...state }, pendingBlock, timelock] = await Promise.all([
    readState(reader, contracts, app, latest),
    contractAt(reader, at)('getAppPendingReleaseBlockNumber', [app]).catch((error: unknown) => {
      if (isEigenxError(error, 'CONTRACT_UNEXPECTED')) return undefined
      throw error
    }),
    readTimelock(reader, { ...contracts, app }, latest),
  ])
  let unavailable: EigenxError | undefined
  // Stopping an app or cancelling must work without the events.
  const usable = (reading: Promise<Release | undefined>): Promise<Release | undefined> =>
    reading.catch((error: unknown) => {
      if (isEigenxError(error, 'RELEASE_NOT_FOUND') || mayLackHistory(error)) unavailable = error
      // An unusable release must not keep the developer from publishing the next one.
      else if (!UNUSABLE.some((code) => isEigenxError(error, code))) throw error
      return undefined
    })
  const current = releaseBlock === 0n ? undefined : await usable(readRelease(context, releaseBlock))
  const pending = pendingBlock
    ? await usable(readPending(context, BigInt(pendingBlock)))
    : undefined
  return {
    ...state,
    /** Confirmed; `undefined` where there is none, or none that can be used. */
    current,
    /** The block in which it became current. */
    since: current && (await findActivationBlock(context, current.block, current.logIndex)),
    /** Published and not confirmed. */
    pending,
    /** Why `current` or `pending` is absent although the registry has such a release. */
    unavailable,
    /** A release was published after the current one and then cancelled. */
    hasCancelled:
      isRegistryV2(address) && !pendingBlock && (await hasReleaseAfter(context, releaseBlock)),
    /** Contracts of v1.4 have neither confirmations nor container policies. */
    abi: pendingBlock === undefined ? ('v1.4' as const) : ('v1.5' as const),
    /** Only in the registry of `network create`. */
    timelock,
    latest,
  }
}

/** The release that this one names as its predecessor, whether or not its window is still open. */
export async function readPreviousRelease(
  reader: ChainReader,
  contracts: Contracts,
  { app, publicEnv }: Release,
): Promise<Release | undefined> {
  const pin = parsePreviousPin(publicEnv[PREVIOUS_RELEASE] ?? '')
  const latest = await reader.latestBlock()
  return pin && (await readReleaseOf({ reader, contracts, app, block: latest, latest }, pin.block))
}

/** The accounts that may confirm releases: the AppController's admins and appointees. */
export async function readConfirmers(
  reader: ChainReader,
  { appController }: Contracts,
  block: BlockRef,
): Promise<Address[]> {
  const call = contractAt(reader, await findPermissions(reader, { appController }, block))
  const named = await Promise.all([
    call('getAppointees', [appController, appController, CONFIRM_UPGRADE]),
    call('getAdmins', [appController]),
  ])
  return named.flatMap((list) => list.map(lowerHex)).filter((one) => one !== appController)
}

/**
 * An app's creator may upgrade it after accepting the admin role in the PermissionController.
 * @returns That contract's address, and whether the account still has to accept.
 */
export async function readAdminOffer(
  reader: ChainReader,
  contracts: Contracts & { app: Address },
  account: Address,
): Promise<{ permissions: Address; isOpen: boolean }> {
  const contract = await findPermissions(reader, contracts, await reader.latestBlock())
  const isOpen = await contractAt(reader, contract)('isPendingAdmin', [contracts.app, account])
  return { permissions: contract.address, isOpen }
}

export async function findPermissions(
  reader: ChainReader,
  { appController }: Contracts,
  block: BlockRef,
): Promise<ContractAtBlock<typeof permissionsAbi>> {
  const at = { contract: 'AppController', address: appController, abi: permissionsAbi, block }
  const address = lowerHex(await contractAt(reader, at)('permissionController', []))
  return { ...at, contract: 'PermissionController', address }
}

/** Selector of confirmUpgrade(address). */
const CONFIRM_UPGRADE = '0xbbc1c204'

/** Converts a release to the contract's struct. */
export function releaseStruct(content: ReleaseContent) {
  const { imageDigest, registry, publicEnv, encryptedEnv, containerPolicy } = content
  const pairs = (env: Readonly<Record<string, string>>) =>
    Object.entries(env).map(([key, value]) => ({ key, value }))
  const digest: Hex = `0x${imageDigest.replace(/^sha256:/, '')}`
  const sealed: Hex = `0x${encryptedEnv}`
  return {
    rmsRelease: { artifacts: [{ digest, registry }], upgradeByTime: 0 },
    publicEnv: toHex(utf8ToBytes(JSON.stringify(publicEnv))),
    encryptedEnv: sealed,
    containerPolicy: {
      ...containerPolicy,
      env: pairs(containerPolicy.env),
      envOverride: pairs(containerPolicy.envOverride),
    },
  }
}

async function readPending(context: ReleaseContext, number: bigint): Promise<Release | undefined> {
  const block = await context.reader.blockByNumber(number)
  const newest = block && (await readUpgrades(context, block)).at(-1)
  if (block === undefined || newest === undefined) throw eventMissing(context.app)
  return parseAppUpgraded(newest, block)
}

/** Searched first: hardly any confirmation takes longer than a week. */
const WEEK_OF_BLOCKS = 50_000n

/**
 * The block in which a release that was published in `block` became current.
 * @param logIndex - Which release, if the block has several.
 */
export async function findActivationBlock(
  context: ReleaseContext,
  block: BlockRef,
  logIndex?: number,
): Promise<bigint | undefined> {
  const { reader, contracts, app, latest } = context
  if (isRegistryV2(contracts.appController))
    return (await readRecordAt(context, block.number))?.confirmedBlock
  const immediate = await readReleaseOf(context, block.number)
  if (immediate !== undefined && immediate.logIndex === (logIndex ?? immediate.logIndex))
    return block.number
  for (const head of [block.number + WEEK_OF_BLOCKS, latest.number]) {
    const query = {
      appController: contracts.appController,
      app,
      releaseBlock: block,
      head: head < latest.number ? head : latest.number,
      final: latest.number,
    }
    const found = await findConfirmation(reader, query, undefined)
    if (typeof found !== 'string') return found.blockNumber
  }
  return undefined
}
