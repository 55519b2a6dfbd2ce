/** Polls the operators for the grants and refusals of an app, as its owner. @module */
import { isDeepStrictEqual } from 'node:util'
import { createQuorumViewer } from '../../../helper/quorum/read-chain.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { appAddress } from '../../../sdk/chain/release.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { type AppChain, readChainConfig, readKey, withAppChain } from '../../chain/app-chain.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import { queryGrants, signWith } from '../grants/query.ts'
import { readPredecessors } from '../publish/predecessors.ts'
import type { PublishOptions } from '../publish/publish.ts'
import type { KeyRecords } from './rollout.ts'

/** Each costs several RPC calls. */
const MAX_COMPARED = 4

export type ReadRecords = () => Promise<KeyRecords>

/** @returns `undefined` if the operators cannot be queried from here, or keep no receipts. */
export async function openKeyRecords(
  io: Io,
  folder: string,
  options: PublishOptions,
): Promise<ReadRecords | undefined> {
  if (options.from !== undefined || options.probe === false) return undefined
  const config = await readChainConfig(folder, options)
  const { domain, operators, threshold } = await createQuorumViewer(config)()
  if (domain === undefined) return undefined
  const query = {
    domain,
    operators,
    app: appAddress(config.appId),
    sign: signWith(await readKey(options)),
  }
  const outdated = await withAppChain(config, options, listOutdated)
  return async () => ({ ...(await queryGrants({ ...query, now: io.now() })), threshold, outdated })
}

async function listOutdated(chain: AppChain): Promise<string[]> {
  const { current } = await readAppReleases(chain.reader, chain, chain.app)
  const secretsOf = (release: Release): unknown =>
    parseReleaseInfo(release)?.secrets?.entries ?? (release.encryptedEnv || {})
  return (await readPredecessors(chain, current, MAX_COMPARED))
    .filter((one) => current && !isDeepStrictEqual(secretsOf(one), secretsOf(current)))
    .map(({ block }) => String(block.number))
}
