/** Records the disputes about encryption keys, and applies `rules/disputes.ts` to them. @module */
import type { Address } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import {
  type Dispute,
  type DisputeContext,
  type Fallbacks,
  fallbacksOf,
} from '../rules/disputes.ts'
import { isEpochDue } from '../rules/epoch.ts'
import { nextCommittee } from '../rules/state.ts'
import { type EpochCache, roundOf } from './cache.ts'

export function isDueNow({ runtime, recovery }: EpochCache): boolean {
  const view = { ...runtime.view(), recovery: recovery.plan }
  return isEpochDue(runtime.self, runtime.state(), view, runtime.deps.clock())
}

/**
 * Opens a dispute about a member's key, or returns the open one.
 * @returns `undefined` while no epoch is due: the wait would pass without an honest attempt.
 */
export function openDispute(cache: EpochCache, member: Address): Dispute | undefined {
  if (!isDueNow(cache)) return undefined
  const { disputes } = roundOf(cache)
  const now = cache.runtime.deps.clock()
  const dispute = disputes.get(member) ?? {
    since: now,
    claimants: new Set(),
    hasSwitched: false,
    passedOver: cache.servedKeys.get(member)?.passedOver ?? 0,
  }
  // The clock may have been set back.
  dispute.since = Math.min(dispute.since, now)
  disputes.set(member, dispute)
  return dispute
}

export function disputeContext({ runtime }: EpochCache): DisputeContext {
  const { options } = runtime.self
  const { log } = runtime.state()
  const members =
    lastWinner(log)?.output.members.map(({ address }) => address) ??
    nextCommittee(options, log, runtime.view())
  const tolerance = members.length && members.length - thresholdOf(members.length)
  const now = runtime.deps.clock()
  return { members, tolerance, epoch: log.nextEpoch, attemptMs: options.attemptMs, now }
}

export function fallbacksFor(cache: EpochCache, member: Address): Fallbacks {
  return fallbacksOf(roundOf(cache).disputes, member, disputeContext(cache))
}
