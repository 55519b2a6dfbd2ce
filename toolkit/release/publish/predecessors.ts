/** The releases before a given one, as far as the RPC providers still have them. @module */
import { readPreviousRelease } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../../sdk/errors.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { MAX_STEPS_BACK } from './rollback.ts'

/** @returns Newest first. The list ends early where a node has pruned the events. */
export async function readPredecessors(
  chain: AppChain,
  release: Release | undefined,
  count = MAX_STEPS_BACK,
): Promise<Release[]> {
  if (release === undefined || count === 0) return []
  const before = await readPreviousRelease(chain.reader, chain, release).catch(refusalAsNothing())
  return before ? [before, ...(await readPredecessors(chain, before, count - 1))] : []
}
