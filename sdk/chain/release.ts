/**
 * Determines whether an app may get keys now, and for which release. The state is read at the
 * finalized block and checked against the newest one.
 *
 * A grant needs both blocks to agree, and either is enough for a refusal: a revocation takes effect
 * at once, and a new release once it is final. A release can keep its predecessor valid for a while
 * (`previous-release.ts`), including the minutes before it is final itself.
 * @module
 */
import { lowerHex } from '../bytes.ts'
import { EigenxError } from '../errors.ts'
import { LruMap } from '../lru.ts'
import {
  APP_CREATED_TOPIC,
  APP_UPGRADED_V14_TOPIC,
  APP_UPGRADED_V15_TOPIC,
  appControllerAbi,
  UPGRADE_CONFIRMED_TOPIC,
} from './abi/app-controller.ts'
import { type ConfirmationCache, findConfirmation } from './confirmation.ts'
import { contractAt } from './contract.ts'
import { readHeads } from './heads.ts'
import { MAX_WINDOW_SECONDS, PREVIOUS_RELEASE, parsePreviousPin } from './previous-release.ts'
import { mayLackHistory } from './pruned.ts'
import { isExpiredHistory } from './quorum.ts'
import { type ChainReader, type LogFilter, witnessOf } from './reader.ts'
import { parseAppUpgraded } from './release-event.ts'
import { hasReleaseAfter, isRegistryV2, readRecordConfirmedAt } from './release-record.ts'
import { confirmedBlock, selectConfirmedUpgrade } from './release-rule.ts'
import type { Address, AppDecision, AppStatus, BlockRef, Release } from './types.ts'
import { addressTopic, type ChainLog, compareLogs } from './wire.ts'

export type ReleaseContracts = {
  appController: Address
  /** Caches the events of a block, which never change, and for a while the results of searches. */
  cache?: ReleaseCache
}

export type DecisionOptions = {
  /** Serve STOPPED apps too, as Go operators do. @default false */
  serveStopped?: boolean
}

/**
 * Index is the contract's number. CREATED was appended in v1.5, so old numbers keep their meaning.
 */
const STATUSES: readonly AppStatus[] = [
  'NONE',
  'STARTED',
  'STOPPED',
  'TERMINATED',
  'SUSPENDED',
  'CREATED',
]

/**
 * @throws EigenxError APP_UNKNOWN, APP_NOT_RUNNING, RELEASE_*, CHAIN_*, CONTRACT_UNEXPECTED.
 */
export async function readAppDecision(
  reader: ChainReader,
  contracts: ReleaseContracts,
  app: Address,
  { serveStopped = false }: DecisionOptions = {},
): Promise<AppDecision> {
  const { final: block, latest } = await readHeads(reader)
  const [finalized, newest] = await Promise.all([
    readState(reader, contracts, app, block),
    block === latest ? undefined : readState(reader, contracts, app, latest),
  ])
  const states = newest === undefined ? [finalized] : [newest, finalized]
  for (const state of states) requireServable(app, state, serveStopped)
  const now = newest ?? finalized
  const context = { reader, contracts, app, block, latest }
  const decision = { creator: finalized.creator, status: now.status, block, latest }
  if (now.releaseBlock === finalized.releaseBlock) {
    const release = await readRelease(context, finalized.releaseBlock)
    const previous = findPrevious(context, release)
    return { ...decision, release, ...(previous === undefined ? {} : { previous }) }
  }
  // Until the newer release is final, only its predecessor is served, and only if the newer one
  // keeps it valid.
  const newer = await readRelease({ ...context, block: latest }, now.releaseBlock)
  const predecessor = await findPrevious(context, newer)?.()
  const release =
    predecessor && (await readRelease({ ...context, latest: block }, finalized.releaseBlock))
  if (release === undefined || positionOf(release) !== positionOf(predecessor))
    throw notFinalYet(app, now.releaseBlock)
  return { ...decision, release }
}

/**
 * The account that created the app, whatever state the app is in.
 * @throws EigenxError APP_UNKNOWN, CHAIN_*, CONTRACT_UNEXPECTED.
 */
export async function readAppCreator(
  reader: ChainReader,
  contracts: ReleaseContracts,
  app: Address,
): Promise<Address> {
  const { creator } = await readState(reader, contracts, app, await reader.pinnedBlock())
  if (isZeroAddress(creator)) throw unknownApp(app)
  return creator
}

/**
 * Parses an app id as an address. Only full addresses are accepted, because lenient parsing would
 * map many ids to one app. The key is still derived from the id exactly as it was sent.
 * @throws EigenxError APP_ID_INVALID
 */
export function appAddress(appId: string): Address {
  if (/^0x[0-9a-fA-F]{40}$/.test(appId)) return `0x${appId.slice(2).toLowerCase()}`
  throw new EigenxError(
    'APP_ID_INVALID',
    'The app id is not 0x followed by 40 hex digits.',
    { appId: appId.slice(0, 64) },
    { hint: 'Use the app address exactly as it was registered, including 0x.' },
  )
}

export type ReleaseCache = {
  /** The release events of a block, by contract, block and app. */
  upgrades: Map<string, readonly ChainLog[]>
  confirmations: ConfirmationCache
}

export function createReleaseCache(maxEntries = 256): ReleaseCache {
  return { upgrades: new LruMap(maxEntries), confirmations: new LruMap(maxEntries) }
}

const controllerAt = (
  reader: ChainReader,
  { appController: address }: ReleaseContracts,
  block: BlockRef,
) => contractAt(reader, { contract: 'AppController', address, abi: appControllerAbi, block })

export type AppState = { creator: Address; status: AppStatus; releaseBlock: bigint }

export async function readState(
  reader: ChainReader,
  contracts: ReleaseContracts,
  app: Address,
  block: BlockRef,
): Promise<AppState> {
  const call = controllerAt(reader, contracts, block)
  const [creator, code, releaseBlock] = await Promise.all([
    call('getAppCreator', [app]),
    call('getAppStatus', [app]),
    call('getAppLatestReleaseBlockNumber', [app]),
  ])
  const status = STATUSES[code]
  if (status === undefined)
    throw new EigenxError(
      'CONTRACT_UNEXPECTED',
      `AppController returned an unknown app status: ${code}`,
      { contract: 'AppController', call: 'getAppStatus' },
    )
  return { creator: lowerHex(creator), status, releaseBlock: BigInt(releaseBlock) }
}

function requireServable(app: Address, state: AppState, serveStopped: boolean): void {
  const { status, creator, releaseBlock } = state
  if (status === 'NONE' || isZeroAddress(creator)) throw unknownApp(app)
  const mayRun = status === 'STARTED' || (status === 'STOPPED' && serveStopped)
  if (!mayRun)
    throw new EigenxError(
      'APP_NOT_RUNNING',
      `The app is ${status} on chain`,
      { appId: app, status },
      { hint: STATUS_HINTS[status] },
    )
  if (releaseBlock === 0n)
    throw new EigenxError(
      'RELEASE_NOT_FOUND',
      'The app has no confirmed release',
      { appId: app, released: false },
      { hint: 'Publish a release and wait until it is confirmed and final.' },
    )
}

const STATUS_HINTS: Readonly<Record<AppStatus, string>> = {
  NONE: 'Create the app first.',
  CREATED: 'Publish a release, start the app and wait until both are final.',
  STARTED: 'Wait until the start is final.',
  STOPPED: 'Start the app again: "eigenx-tee release start".',
  SUSPENDED: 'The AppController admin withdrew the quota. Restore it, then run "release start".',
  TERMINATED: 'Termination cannot be undone: create a new app.',
}

export type ReleaseContext = {
  reader: ChainReader
  contracts: ReleaseContracts
  app: Address
  /** The two views of the decision: the final and the newest block. */
  block: BlockRef
  latest: BlockRef
}

export async function readRelease(context: ReleaseContext, number: bigint): Promise<Release> {
  const { reader, app, block } = context
  const releaseBlock = await reader.blockByNumber(number)
  if (releaseBlock === undefined || number > block.number) throw eventMissing(app)
  const upgrades = await readUpgrades(context, releaseBlock)
  const selected =
    upgrades.length > 1
      ? await resolveSeveral(context, upgrades, releaseBlock)
      : (upgrades[0] ?? 'none')
  if (selected === 'none') throw eventMissing(app)
  if (selected === 'ambiguous') throw ambiguous(app, number)
  return releaseIn(selected, releaseBlock)
}

const releases = new WeakMap<ChainLog, Release>()

/** Parses a cached event only once. */
function releaseIn(event: ChainLog, block: BlockRef): Release {
  const release = releases.get(event) ?? parseAppUpgraded(event, block)
  releases.set(event, release)
  return release
}

const upgradesIn = (contracts: ReleaseContracts, app: Address, block: BlockRef): LogFilter => ({
  address: contracts.appController,
  topics: [[APP_UPGRADED_V15_TOPIC, APP_UPGRADED_V14_TOPIC], addressTopic(app)],
  in: { blockHash: block.hash },
})

export async function readUpgrades(
  { reader, contracts, app }: ReleaseContext,
  releaseBlock: BlockRef,
): Promise<readonly ChainLog[]> {
  const key = `${contracts.appController}:${releaseBlock.hash}:${app}`
  const cached = contracts.cache?.upgrades.get(key)
  if (cached !== undefined) return cached
  // The reader checks the response against the filter, so no other event is returned.
  const logs = await reader.logs(upgradesIn(contracts, app, releaseBlock))
  if (logs.length > 0) contracts.cache?.upgrades.set(key, logs)
  return logs
}

/**
 * The release that `current` keeps valid. The window ends at its deadline, or as soon as the app
 * publishes another release, confirmed or not: so a developer can revoke an old release without
 * waiting for a confirmation.
 */
function findPrevious(context: ReleaseContext, current: Release): AppDecision['previous'] {
  const { block, latest } = context
  const pin = parsePreviousPin(current.publicEnv[PREVIOUS_RELEASE] ?? '')
  if (pin === undefined || pin.block >= current.block.number || pin.block > block.number)
    return undefined
  const end = Math.min(pin.until, current.block.timestamp + MAX_WINDOW_SECONDS)
  if (latest.timestamp >= end) return undefined
  return async () =>
    (await hasSuccessor(context, current)) ? undefined : await readReleaseOf(context, pin.block)
}

/** A cancelled release counts too: cancelling must not reopen a window that its publication closed. */
async function hasSuccessor(context: ReleaseContext, current: Release): Promise<boolean> {
  const { reader, contracts, app, latest } = context
  if (isRegistryV2(contracts.appController)) return hasReleaseAfter(context, current.block.number)
  // Before v1.5 nothing was ever pending.
  if (current.abi === 'v1.4') return false
  return (
    (await controllerAt(reader, contracts, latest)('getAppPendingReleaseBlockNumber', [app])) > 0
  )
}

/**
 * The release that became current in that block, or `undefined`. A release that was published but
 * never confirmed does not count, even if a later one names it.
 */
export async function readReleaseOf(
  context: ReleaseContext,
  number: bigint,
): Promise<Release | undefined> {
  const { reader, contracts, app } = context
  if (isRegistryV2(contracts.appController)) {
    const record = await readRecordConfirmedAt(context, number)
    return record && (await readRelease(context, record.publishedBlock))
  }
  const block = await reader.blockByNumber(number)
  if (block === undefined) return undefined
  const confirmations = await reader.logs({
    address: contracts.appController,
    topics: [UPGRADE_CONFIRMED_TOPIC, addressTopic(app)],
    in: { blockHash: block.hash },
  })
  let confirmation = confirmations.at(-1)
  const published =
    confirmation === undefined
      ? block
      : await reader.blockByNumber(confirmedBlock(confirmation) ?? 0n)
  if (published === undefined) return undefined
  const upgrades = await readUpgrades(context, published)
  if (upgrades.length > 1) confirmation ??= await readOwnConfirmation(context, published)
  const creation = confirmation === undefined ? await readCreation(context, published) : undefined
  const candidates = upgrades.filter(
    ({ topics, transactionHash }) =>
      confirmation !== undefined ||
      topics[0] === APP_UPGRADED_V14_TOPIC ||
      transactionHash === creation?.transactionHash,
  )
  const selected = selectConfirmedUpgrade({ upgrades: candidates, confirmation, creation })
  return typeof selected === 'string' ? undefined : releaseIn(selected, published)
}

const positionOf = (release: Release | undefined) => `${release?.block.hash} ${release?.logIndex}`

async function readCreation(
  { reader, contracts, app }: ReleaseContext,
  block: BlockRef,
): Promise<ChainLog | undefined> {
  const [creation] = await reader.logs({
    address: contracts.appController,
    topics: [APP_CREATED_TOPIC, null, addressTopic(app)],
    in: { blockHash: block.hash },
  })
  return creation
}

/** The rule is applied to both views: a confirmation that is not final yet may have moved it. */
async function resolveSeveral(
  context: ReleaseContext,
  upgrades: readonly ChainLog[],
  releaseBlock: BlockRef,
): Promise<ChainLog | 'none' | 'ambiguous'> {
  const { app, block } = context
  const last = upgrades.at(-1)
  // Before v1.5 there were no confirmations.
  if (last?.topics[0] !== APP_UPGRADED_V15_TOPIC) return 'ambiguous'

  const creation = await readCreation(context, releaseBlock)
  const newest = await findNewestConfirmation(context, releaseBlock, last)
  const isFinal = newest === undefined || newest.blockNumber <= block.number
  const final = isFinal ? newest : await searchConfirmation(context, releaseBlock, block)
  const selected = selectConfirmedUpgrade({ upgrades, confirmation: final, creation })
  if (isFinal) return selected
  const next = selectConfirmedUpgrade({ upgrades, confirmation: newest, creation })
  if (next !== selected) throw notFinalYet(app, releaseBlock.number)
  return selected
}

/**
 * The release's own block may come from a store, while the providers have pruned a later confirmation.
 * So a search that finds nothing after the block's `last` release proves nothing by itself.
 * @throws EigenxError RELEASE_AMBIGUOUS if a later block may have had a confirmation.
 */
async function findNewestConfirmation(
  context: ReleaseContext,
  releaseBlock: BlockRef,
  last: ChainLog,
): Promise<ChainLog | undefined> {
  const { reader, contracts, app, latest } = context
  const searched = await searchConfirmation(context, releaseBlock, latest).catch(
    (error: unknown): undefined => {
      if (!mayLackHistory(error)) throw error
    },
  )
  const known = searched ?? (await readOwnConfirmation(context, releaseBlock))
  const confirmsLast = known !== undefined && compareLogs(last, known) < 0
  if (confirmsLast) return known

  // A later confirmation would have cleared the pending release.
  const call = controllerAt(reader, contracts, latest)
  const pendingBlock = BigInt(await call('getAppPendingReleaseBlockNumber', [app]))
  if (pendingBlock === releaseBlock.number) return known

  try {
    return await searchConfirmation(context, releaseBlock, latest, witnessOf(last))
  } catch (error) {
    throw isExpiredHistory(error) ? ambiguous(app, releaseBlock.number) : error
  }
}

async function searchConfirmation(
  { reader, contracts: { appController, cache }, app, block }: ReleaseContext,
  releaseBlock: BlockRef,
  head: BlockRef,
  witness?: LogFilter,
): Promise<ChainLog | undefined> {
  const query = {
    appController,
    app,
    releaseBlock,
    head: head.number,
    final: block.number,
    witness,
  }
  const found = await findConfirmation(reader, query, cache?.confirmations)
  if (found === 'gave-up') throw ambiguous(app, releaseBlock.number)
  return found === 'none' ? undefined : found
}

/** The last confirmation of a block's releases in that same block. */
async function readOwnConfirmation(
  { reader, contracts, app }: ReleaseContext,
  block: BlockRef,
): Promise<ChainLog | undefined> {
  const witness = upgradesIn(contracts, app, block)
  const topics = [UPGRADE_CONFIRMED_TOPIC, addressTopic(app)] as const
  const confirmations = await reader.logs({ ...witness, topics, witness })
  return confirmations.findLast((log) => confirmedBlock(log) === block.number)
}

function isZeroAddress(address: Address): boolean {
  return /^0x0{40}$/.test(address)
}

function unknownApp(app: Address): EigenxError<'APP_UNKNOWN'> {
  return new EigenxError(
    'APP_UNKNOWN',
    'The app does not exist on chain, or its creation is not final yet',
    { appId: app },
  )
}

export function eventMissing(app: Address): EigenxError<'RELEASE_NOT_FOUND'> {
  return new EigenxError(
    'RELEASE_NOT_FOUND',
    'The release’s event cannot be read: the RPC providers have pruned it, and no stored copy was found',
    { appId: app, released: true },
    { hint: 'Use RPC providers that keep old events, or publish the release again.' },
  )
}

function ambiguous(app: Address, block: bigint): EigenxError<'RELEASE_AMBIGUOUS'> {
  return new EigenxError(
    'RELEASE_AMBIGUOUS',
    'Several releases were published in one block and the confirmed one cannot be identified',
    { appId: app, block: block.toString() },
    { hint: 'Publish the release again, alone in its block, and have it confirmed.' },
  )
}

function notFinalYet(app: Address, block: bigint): EigenxError<'RELEASE_AMBIGUOUS'> {
  return new EigenxError(
    'RELEASE_AMBIGUOUS',
    'A newer release was confirmed and is not final yet: neither it nor the old one is served',
    { appId: app, block: block.toString() },
    { hint: 'Retry once the confirmation is final, on Ethereum after about 15 minutes.' },
  )
}
