/** Every release that an app ever published, and the apps of an account. @module */
import { keccak256, toEventSelector } from 'viem'
import { unlessRefused } from '../errors.ts'
import {
  APP_CREATED_TOPIC,
  APP_UPGRADED_V14_TOPIC,
  APP_UPGRADED_V15_TOPIC,
  UPGRADE_CONFIRMED_TOPIC,
} from './abi/app-controller.ts'
import { APP_REGISTRY_V1_ADDRESS, appRegistryV2Abi } from './abi/registries.ts'
import { contractAt } from './contract.ts'
import { mayLackHistory, mayNeedShorterRange } from './pruned.ts'
import { missingHeaderAsNothing } from './quorum.ts'
import { type ChainReader, type LogFilter, witnessOf } from './reader.ts'
import { type ReleaseContext, readUpgrades } from './release.ts'
import { parseAppUpgraded } from './release-event.ts'
import { isRegistryV2 } from './release-record.ts'
import { confirmedBlock } from './release-rule.ts'
import type { Address, BlockRef, Release } from './types.ts'
import { addressTopic, type ChainLog } from './wire.ts'

/** Of a longer history, only the newest releases are read. */
const MAX_RELEASES = 1000
const MAX_LOG_REQUESTS = 300
const MIN_SPAN = 1000n
/** Bounded, because a request's timeout includes its time in the provider's queue. */
const BATCH_SIZE = 16
const APP_TRANSFERRED_TOPIC = toEventSelector('AppTransferred(address,address)')

export type PublishedRelease = {
  id: bigint
  block: BlockRef
  wasCurrent: boolean
  /** The block of its confirmation, if it has one. */
  confirmedIn?: bigint | undefined
  /** `missing`: neither providers nor operators have its event. */
  release: Release | 'missing' | 'malformed'
}

export type AppHistory = {
  /** Oldest first. */
  releases: PublishedRelease[]
  /** `unprovable`: EigenCompute's AppController does not number an app's releases from 0. */
  completeness: 'complete' | 'gaps' | 'unprovable'
}

/** Whether the contract is one of our registries, which have no administrator and no proxy. */
export const isOwnRegistry = (address: Address): boolean =>
  isRegistryV2(address) || address.toLowerCase() === APP_REGISTRY_V1_ADDRESS

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
export function readAppHistory(context: ReleaseContext): Promise<AppHistory> {
  return isRegistryV2(context.contracts.appController) ? fromRecords(context) : fromEvents(context)
}

async function fromRecords(context: ReleaseContext): Promise<AppHistory> {
  const { reader, contracts, app, latest } = context
  const contract = { contract: 'app registry', address: contracts.appController, block: latest }
  const call = contractAt(reader, { ...contract, abi: appRegistryV2Abi })
  const count = await call('getAppReleaseCount', [app])
  const length = Math.min(Number(count), MAX_RELEASES)
  const ids = Array.from({ length }, (_, index) => count - BigInt(length - index))
  const releases = await inBatches(ids, async (id): Promise<PublishedRelease[]> => {
    const record = await call('getAppRelease', [app, id])
    const block = await reader
      .blockByNumber(BigInt(record.publishedBlock))
      .catch(missingHeaderAsNothing)
    if (block === undefined) return []
    const events = await readUpgrades(context, block).catch((error: unknown) => {
      if (!mayLackHistory(error)) throw error
      return []
    })
    const event = events.find(({ data }) => keccak256(data) === record.hash)
    const release = event === undefined ? 'missing' : parse(event, block)
    const confirmedIn = record.confirmedBlock === 0 ? undefined : BigInt(record.confirmedBlock)
    return [{ id, block, wasCurrent: confirmedIn !== undefined, confirmedIn, release }]
  })
  return { releases, completeness: BigInt(releases.length) === count ? 'complete' : 'gaps' }
}

async function fromEvents({ reader, contracts, app, latest }: ReleaseContext): Promise<AppHistory> {
  const address = contracts.appController
  const created = { address, topics: [APP_CREATED_TOPIC, null, addressTopic(app)] } as const
  const [creation] = (await scanLogs(reader, created, 0n, latest.number, 1)).logs
  const kinds = [APP_UPGRADED_V15_TOPIC, APP_UPGRADED_V14_TOPIC, UPGRADE_CONFIRMED_TOPIC] as const
  const witness = creation && witnessOf(creation)
  const filter = { address, topics: [kinds, addressTopic(app)], witness }
  const { logs, isWhole } = await scanLogs(
    reader,
    filter,
    creation?.blockNumber ?? 0n,
    latest.number,
  )
  const confirmed = new Map(logs.map((log) => [confirmedBlock(log), log.blockNumber]))
  const upgrades = logs.filter(({ topics }) => topics[0] !== UPGRADE_CONFIRMED_TOPIC)
  const releases = await inBatches(upgrades.slice(-MAX_RELEASES), async (event) => {
    const block = await reader.blockByHash(event.blockHash).catch(missingHeaderAsNothing)
    if (block === undefined) return []
    // If a confirmed block has several releases, all of them count as confirmed.
    const wasCurrent =
      confirmed.has(block.number) ||
      event.topics[0] === APP_UPGRADED_V14_TOPIC ||
      event.transactionHash === creation?.transactionHash
    const id = BigInt(event.data.slice(0, 66).padEnd(3, '0'))
    return [
      {
        id,
        block,
        wasCurrent,
        confirmedIn: confirmed.get(block.number),
        release: parse(event, block),
      },
    ]
  })
  if (creation === undefined || !isWhole || releases.length < upgrades.length)
    return { releases, completeness: 'gaps' }
  if (!isOwnRegistry(address)) return { releases, completeness: 'unprovable' }
  const isNumbered = releases.length > 0 && releases.every(({ id }, index) => id === BigInt(index))
  return { releases, completeness: isNumbered ? 'complete' : 'gaps' }
}

/**
 * Apps that the account created or accepted; it may have transferred them since.
 * @throws EigenxError CHAIN_*
 */
export async function findAppsOf(
  reader: ChainReader,
  address: Address,
  account: Address,
  latest: BlockRef,
): Promise<{ apps: Address[]; isWhole: boolean }> {
  const scan = (topics: LogFilter['topics']) =>
    scanLogs(reader, { address, topics }, 0n, latest.number)
  const [created, accepted] = await Promise.all([
    scan([APP_CREATED_TOPIC, addressTopic(account)]),
    scan([APP_TRANSFERRED_TOPIC, null, addressTopic(account)]),
  ])
  const topics = [
    ...created.logs.map(({ topics }) => topics[2]),
    ...accepted.logs.map(({ topics }) => topics[1]),
  ]
  const apps = topics.flatMap((topic): Address[] => (topic ? [`0x${topic.slice(26)}`] : []))
  return { apps, isWhole: created.isWhole && accepted.isWhole }
}

/**
 * Reads backwards, in one request if the providers allow it, else in ever smaller ranges.
 * @param enough - Ends the scan once it has this many logs.
 * @returns The logs in chain order, and whether the whole range was read.
 */
async function scanLogs(
  reader: ChainReader,
  filter: Omit<LogFilter, 'in'>,
  first: bigint,
  last: bigint,
  enough = Number.POSITIVE_INFINITY,
): Promise<{ logs: ChainLog[]; isWhole: boolean }> {
  let logs: ChainLog[] = []
  let toBlock = last
  let span = last - first + 1n
  for (let step = 0; step < MAX_LOG_REQUESTS && toBlock >= first && logs.length < enough; step++) {
    const fromBlock = toBlock - span < first ? first : toBlock - span + 1n
    try {
      logs = [...(await reader.logs({ ...filter, in: { fromBlock, toBlock } })), ...logs]
      toBlock = fromBlock - 1n
    } catch (error) {
      if (!mayNeedShorterRange(error)) throw error
      if (span <= MIN_SPAN) break
      span /= 4n
    }
  }
  return { logs, isWhole: toBlock < first }
}

const parse = (event: ChainLog, block: BlockRef): Release | 'malformed' =>
  unlessRefused(() => parseAppUpgraded(event, block)) ?? 'malformed'

async function inBatches<T, R>(items: readonly T[], read: (item: T) => Promise<R[]>): Promise<R[]> {
  const results: R[] = []
  for (let start = 0; start < items.length; start += BATCH_SIZE)
    results.push(...(await Promise.all(items.slice(start, start + BATCH_SIZE).map(read))).flat())
  return results
}
