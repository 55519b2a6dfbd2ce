/** Polls the operators for the grants and refusals of an app, as its owner. @module */
import { isDeepStrictEqual } from 'node:util'
import { createQuorumViewer } from '../../../helper/quorum/read-chain.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { appAddress } from '../../../sdk/chain/release.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { type AppChain, readChainConfig, readKey, withAppChain } from '../../chain/app-chain.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import type { ReleaseJson } from '../folder/folder.ts'
import { queryGrants, signWith } from '../grants/query.ts'
import { readPredecessors } from '../publish/predecessors.ts'
import type { PublishOptions } from '../publish/publish.ts'
import type { KeyRecords, NoRecords } from './receipts.ts'

/** Each costs several RPC calls. */
const MAX_COMPARED = 8

type ReadRecords = () => Promise<KeyRecords | NoRecords>

export function openKeyRecords(
  io: Io,
  folder: string,
  release: ReleaseJson,
  options: PublishOptions,
): ReadRecords {
  if (options.probe === false)
    return async () => ({ unavailable: 'the operators were not queried' })
  if (options.from !== undefined)
    return async () => ({ unavailable: 'only the key of an admin can query the operators' })
  let opening: Promise<ReadRecords> | undefined
  return async () => {
    opening ??= connect(io, folder, release, options)
    try {
      return await (await opening)()
    } catch (error) {
      opening = undefined
      if (!isEigenxError(error)) throw error
      return { unavailable: `the operators cannot be queried: ${error.shortMessage}` }
    }
  }
}

async function connect(
  io: Io,
  folder: string,
  release: ReleaseJson,
  options: PublishOptions,
): Promise<ReadRecords> {
  const config = await readChainConfig(folder, options)
  const { domain, operators, threshold } = await createQuorumViewer(config)()
  if (domain === undefined) return async () => ({ unavailable: 'the operators keep no receipts' })
  const sign = signWith(await readKey(options))
  const query = { domain, operators, app: appAddress(config.appId), sign }
  const compared = await withAppChain(config, options, (chain) => compareReleases(chain, release))
  const newest = Math.max(...[...compared.keys()].map(Number))
  return async () => {
    const { histories, failures } = await queryGrants({ ...query, now: io.now() })
    const later = histories
      .flatMap(({ grants }) => grants.map((grant) => grant.release?.block ?? ''))
      .filter((block) => Number(block) > newest)
    const isSameRelease = new Map([...compared, ...later.map((block) => [block, false] as const)])
    return { histories, failures, threshold, isSameRelease }
  }
}

/** A rollback repeats an earlier release, whose pods keep running. */
async function compareReleases(chain: AppChain, own: ReleaseJson): Promise<Map<string, boolean>> {
  const { current } = await readAppReleases(chain.reader, chain, chain.app)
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
  return new Map(releases.map((one) => [String(one.block.number), isSame(one)]))
}
