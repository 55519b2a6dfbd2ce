/** What a node has observed about a reshare that does not finish, for its status. @module */
import type { Address } from '../../sdk/chain/types.ts'
import { type LogState, lastWinner } from '../../sdk/protocol/log.ts'
import { operatorsByAddress } from '../../sdk/protocol/terms.ts'
import { type EpochCache, roundOf } from './memory/cache.ts'
import { disputeContext, isDueNow } from './memory/disputes.ts'
import { isEstablished } from './rules/disputes.ts'
import { signingKeyId } from './rules/member-list.ts'
import { isSettled } from './rules/state.ts'
import { type Findings, isBarredNext } from './rules/status.ts'

/** After each poll: notes since when a reshare has been due or repeated, and a leave has waited. */
export function trackDelays(cache: EpochCache): void {
  const { deps, state, view } = cache.runtime
  const round = roundOf(cache)
  const now = deps.clock()
  const isDue = lastWinner(state().log) !== undefined && isDueNow(cache)
  round.dueSince = isDue ? Math.min(round.dueSince ?? now, now) : undefined
  const isWaiting = (view().waitingLeaves ?? []).length > 0
  cache.leaveWaitingSince = isWaiting ? Math.min(cache.leaveWaitingSince ?? now, now) : undefined
  const isRepeating = isRepeated(cache, isDue)
  cache.repeatedSince = isRepeating ? Math.min(cache.repeatedSince ?? now, now) : undefined
}

/** Whether an entry was voided after the newest settled output, and the reshare is still needed. */
function isRepeated({ runtime }: EpochCache, isDue: boolean): boolean {
  const state = runtime.state()
  const { pending } = runtime.view()
  const settled = state.log.winners.findLast((winner) => isSettled(winner, state))?.output.epoch
  if (settled === undefined) return false
  const countUnsettled = ({ winners }: LogState): number =>
    winners.filter(({ output }) => output.epoch > settled).length
  const voided = pending.nextEpoch - settled - 1 - countUnsettled(pending)
  return voided > 0 && (isDue || countUnsettled(pending) + countUnsettled(state.log) > 0)
}

export function findingsOf(cache: EpochCache): Findings {
  const view = cache.runtime.view()
  const { log, attempts } = cache.runtime.state()
  const context = disputeContext(cache)
  const isDecided = view.pending.nextEpoch > log.nextEpoch
  const failed = attempts.filter(
    ({ openedAt }) => !isDecided && context.now >= openedAt + context.attemptMs,
  )
  return {
    barredDealers: context.members.filter((member) => isBarredNext(member, view)),
    newSigningKeys: context.members.filter((member) => hasNewSigningKey(cache, member)),
    failedProposers: [...new Set(failed.map(({ proposer }) => proposer))],
    disputes: [...roundOf(cache).disputes].map(([member, dispute]) => ({
      member,
      claimants: [...dispute.claimants],
      isEstablished: isEstablished(dispute, context),
    })),
  }
}

function hasNewSigningKey({ runtime, sets }: EpochCache, member: Address): boolean {
  const block = lastWinner(runtime.state().log)?.output.configBlock
  const [before, now] = [block && sets.get(block.hash), runtime.view().operators].map(
    (set) => operatorsByAddress(set?.operators ?? []).get(member)?.signingKey,
  )
  return before !== undefined && now !== undefined && signingKeyId(before) !== signingKeyId(now)
}
