/** Polls the operators for the grants and refusals of an app, as its owner. @module */
import { isDeepStrictEqual } from 'node:util'
import { createQuorumViewer } from '../../../helper/quorum/read-chain.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { PREVIOUS_RELEASE } from '../../../sdk/chain/previous-release.ts'
import { appAddress } from '../../../sdk/chain/release.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { type AppChain, readChainConfig, readKey, withAppChain } from '../../chain/app-chain.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'
import { type Io, UsageError } from '../../io.ts'
import { timeOf, versionsByName } from '../../secrets/lineage.ts'
import type { ReleaseJson } from '../folder/folder.ts'
import { queryGrants, signWith } from '../grants/query.ts'
import { readPredecessors } from '../publish/predecessors.ts'
import type { PublishOptions } from '../publish/publish.ts'
import type { KeyRecords, NoRecords } from './receipts.ts'

/** Each costs several RPC calls. */
const MAX_COMPARED = 8
const CLOCK_SKEW_MS = 2000

export type Receipts = Pick<KeyRecords, 'threshold' | 'histories' | 'failures'>
type ReadRecords = () => Promise<KeyRecords | NoRecords>
type Comparison = Pick<KeyRecords, 'isSameRelease' | 'releasedAt'>

/** @param needsAge - The time of the release is wanted even if the operators cannot be queried. */
export function openKeyRecords(
  io: Io,
  folder: string,
  release: ReleaseJson,
  options: PublishOptions,
  needsAge: boolean,
): ReadRecords {
  const compare = cacheSuccess(async () =>
    withAppChain(await readChainConfig(folder, options), options, (chain) =>
      compareReleases(chain, release, io.now()),
    ),
  )
  const readReceipts = openReceipts(io, () => readChainConfig(folder, options), options)
  const read: ReadRecords = async () => {
    const receipts = await readReceipts()
    if ('unavailable' in receipts)
      return { ...receipts, releasedAt: needsAge ? (await compare()).releasedAt : undefined }
    const { isSameRelease, releasedAt } = await compare()
    const newest = Math.max(...[...isSameRelease.keys()].map(Number))
    const later = receipts.histories
      .flatMap(({ grants }) => grants.map((grant) => grant.release?.block ?? ''))
      .filter((block) => Number(block) > newest)
      .map((block) => [block, false] as const)
    return { ...receipts, releasedAt, isSameRelease: new Map([...isSameRelease, ...later]) }
  }
  return () => read().catch(asUnavailable)
}

/** @returns A function that queries the operators. It throws UsageError and EigenxError. */
export function openReceipts(
  io: Io,
  readConfig: () => ReturnType<typeof readChainConfig>,
  options: PublishOptions,
): () => Promise<Receipts | NoRecords> {
  const connect = cacheSuccess(async () => {
    const config = await readConfig()
    const { domain, operators, threshold } = await createQuorumViewer(config)()
    const sign = signWith(await readKey(options))
    return domain && { domain, operators, threshold, app: appAddress(config.appId), sign }
  })
  return async () => {
    if (options.probe === false) return { unavailable: 'the operators were not queried' }
    if (options.from !== undefined)
      return { unavailable: 'only the key of an admin can query the operators' }
    const query = await connect()
    if (query === undefined) return { unavailable: 'the operators keep no receipts' }
    const { histories, failures } = await queryGrants({ ...query, now: io.now() })
    return { histories, failures, threshold: query.threshold }
  }
}

export function asUnavailable(error: unknown): NoRecords {
  if (!isEigenxError(error) && !(error instanceof UsageError)) throw error
  const cause = isEigenxError(error) ? error.shortMessage : error.message
  return { unavailable: `the operators cannot be queried: ${cause}` }
}

function cacheSuccess<T>(compute: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined
  return () => {
    result ??= compute().catch((error: unknown) => {
      result = undefined
      throw error
    })
    return result
  }
}

/** A rollback repeats an earlier release, whose pods keep running. */
export async function compareReleases(
  chain: AppChain,
  own: ReleaseJson,
  now: Date,
): Promise<Comparison> {
  const { current, latest, unavailable } = await readAppReleases(chain.reader, chain, chain.app)
  if (current === undefined && unavailable !== undefined) throw unavailable
  const releases = current
    ? [current, ...(await readPredecessors(chain, current, MAX_COMPARED))]
    : []
  const secretsOf = (release: Release): unknown =>
    parseReleaseInfo(release)?.secrets?.entries ?? (release.encryptedEnv || {})
  const hasInitdata = ({ publicEnv }: Release): boolean =>
    publicEnv[PIN_KEYS.initdata] === own.publicEnv[PIN_KEYS.initdata]
  const deployed = releases.find(hasInitdata)
  const isSame = (one: Release): boolean =>
    deployed !== undefined &&
    hasInitdata(one) &&
    isDeepStrictEqual(secretsOf(one), secretsOf(deployed))
  const isSameRelease = new Map(releases.map((one) => [String(one.block.number), isSame(one)]))
  const first = releases.findLast(isSame)
  if (first === undefined) return { isSameRelease }
  // A development chain's clock may be ahead.
  const aheadMs = Math.max(0, 1000 * latest.timestamp - now.getTime())
  const publishedAt = 1000 * first.block.timestamp - aheadMs
  const mayBeOlder = first === releases.at(-1) && first.publicEnv[PREVIOUS_RELEASE] !== undefined
  // A release that the providers no longer have cannot hold a secret that was set later.
  const releasedAt = mayBeOlder ? Math.min(publishedAt, secretsChangedAt(first)) : publishedAt
  return { isSameRelease, releasedAt: releasedAt - CLOCK_SKEW_MS }
}

function secretsChangedAt(release: Release): number {
  const summary = parseReleaseInfo(release)?.secrets
  const versions = summary ? [...versionsByName(summary).values()] : []
  return Math.max(0, ...versions.map((version) => timeOf(version) ?? 0))
}
