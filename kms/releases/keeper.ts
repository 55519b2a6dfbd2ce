/**
 * Stores the releases that an operator reads, and serves them from the store, or from peers, once the
 * RPC providers have pruned their events. Which release is current is always read from the chain.
 * @module
 */
import { keccak256 } from 'viem'
import {
  APP_CREATED_TOPIC,
  APP_UPGRADED_V14_TOPIC,
  APP_UPGRADED_V15_TOPIC,
  UPGRADE_CONFIRMED_TOPIC,
} from '../../sdk/chain/abi/app-controller.ts'
import { findActivationBlock } from '../../sdk/chain/app-releases.ts'
import { mayLackHistory } from '../../sdk/chain/pruned.ts'
import type { ChainReader, LogFilter } from '../../sdk/chain/reader.ts'
import {
  fetchReleaseCopy,
  type ReleaseLocation,
  readFinalRecord,
  withEventFallback,
} from '../../sdk/chain/release-copies.ts'
import { isRegistryV2 } from '../../sdk/chain/release-record.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { addressTopic, type ChainLog, compareLogs } from '../../sdk/chain/wire.ts'
import { LruMap } from '../../sdk/lru.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import { MAX_STORED_BYTES, type ReleaseStore, storedReleaseName } from './store.ts'

export type KeeperDeps = {
  reader: ChainReader
  appController: Address
  store: ReleaseStore
  /** URLs of the other registered operators. */
  peers(): Promise<readonly string[]>
  /** Whether this operator serves the app at all. */
  isAllowed(app: Address): boolean
  log: Pick<Log, 'warn'>
}

export type KeepOptions = {
  /** All of the app's events in that block, if the caller has them. */
  events?: readonly ChainLog[]
  /** Operators that may have a copy. */
  urls?: readonly string[]
  /** Nothing is stored once the store holds this much. @default MAX_STORED_BYTES */
  maxBytes?: number
}

export type ReleaseKeeper = KeeperDeps & {
  /** A reader that falls back to stored releases. Decisions use it. */
  withStored: ChainReader
  /** @returns Whether the release is stored now. @throws EigenxError CHAIN_*, STORE_* */
  keep(place: ReleaseLocation, options?: KeepOptions): Promise<boolean>
}

/** The events that decide which release of an app is served, beside AppCreated. */
export const releaseTopics = (appController: Address): readonly `0x${string}`[] =>
  isRegistryV2(appController)
    ? [APP_UPGRADED_V15_TOPIC]
    : [APP_UPGRADED_V15_TOPIC, APP_UPGRADED_V14_TOPIC, UPGRADE_CONFIRMED_TOPIC]

export function createReleaseKeeper(deps: KeeperDeps): ReleaseKeeper {
  const { reader, appController, store, log } = deps
  const canVerify = isRegistryV2(appController)
  const fullAt = new Set<number>()

  const keep: ReleaseKeeper['keep'] = async (place, options = {}) => {
    const { urls = [], maxBytes = MAX_STORED_BYTES } = options
    if (store.has(place)) return true
    if (!deps.isAllowed(place.app)) return false
    if (store.bytes() >= maxBytes) {
      const hint = 'Name the apps of this network in policy.allowed_apps.'
      if (!fullAt.has(maxBytes)) log.warn({ maxBytes, hint }, 'the release store is full')
      fullAt.add(maxBytes)
      return false
    }
    const events =
      options.events ??
      (await readEvents(deps, place)) ??
      (canVerify && urls.length > 0 ? await fetchReleaseCopy(reader, place, urls) : undefined)
    if (events !== undefined) await store.save(place, events)
    return events !== undefined
  }

  // A grant neither waits for the store nor fails with it.
  const warn = (error: unknown): undefined =>
    void log.warn(errorFields(error), 'a release cannot be stored or loaded')
  const inProgress = new LruMap<string, true>(1024)
  const keepWithConfirmation = async (place: ReleaseLocation): Promise<void> => {
    if (store.has(place) || inProgress.has(storedReleaseName(place))) return
    inProgress.set(storedReleaseName(place), true)
    const isStored = await keep(place).finally(() => inProgress.delete(storedReleaseName(place)))
    const confirmation = isStored && !canVerify && (await findConfirmationPlace(deps, place))
    if (confirmation) await keep(confirmation)
  }

  const withStored = withEventFallback(reader, appController, {
    onFound: (place) => void keepWithConfirmation(place).catch(warn),
    find: async (place) => {
      const stored = await store.load(place).catch(warn)
      if (!canVerify) return stored
      // Up to version 0.3, a peer could have another fork's release stored under this block's hash.
      const record = stored && (await readFinalRecord(reader, place))
      if (record && stored.every(({ data }) => keccak256(data) === record.hash)) return stored
      const events = await fetchReleaseCopy(reader, place, await deps.peers())
      if (events !== undefined) void keep(place, { events }).catch(warn)
      return events
    },
  })
  return { ...deps, withStored, keep }
}

/** @returns `undefined` if the providers have no such events, or have pruned them. */
async function readEvents(
  { reader, appController: address }: KeeperDeps,
  { app, blockHash }: ReleaseLocation,
): Promise<ChainLog[] | undefined> {
  const inBlock = { address, in: { blockHash } }
  const ofReleases = { ...inBlock, topics: [releaseTopics(address), addressTopic(app)] }
  const ofCreation: LogFilter = { ...inBlock, topics: [APP_CREATED_TOPIC, null, addressTopic(app)] }
  try {
    const events = await reader.logs(ofReleases)
    if (events.length === 0) return undefined
    if (isRegistryV2(address)) return events

    const creation = await reader.logs({ ...ofCreation, witness: ofReleases })
    return [...creation, ...events].sort(compareLogs)
  } catch (error) {
    if (mayLackHistory(error)) return undefined
    throw error
  }
}

/**
 * The next release may keep this one valid by naming the block of its confirmation. Registries before
 * version 2 have that only in an event, which may be pruned by then.
 */
async function findConfirmationPlace(
  { reader, appController }: KeeperDeps,
  { app, blockHash }: ReleaseLocation,
): Promise<ReleaseLocation | undefined> {
  const [block, latest] = await Promise.all([reader.blockByHash(blockHash), reader.latestBlock()])
  const context = { reader, contracts: { appController }, app, block: latest, latest }
  const since = block && (await findActivationBlock(context, block))
  const confirmed = since === undefined ? undefined : await reader.blockByNumber(since)
  return confirmed && { app, blockHash: confirmed.hash }
}
