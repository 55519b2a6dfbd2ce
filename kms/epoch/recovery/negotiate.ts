/** Exchanges recovery offers with peers and keeps the node's plan up to date. @module */
import { equalBytes } from '../../../sdk/bytes.ts'
import { isSignedBy } from '../../../sdk/protocol/digest.ts'
import { lastWinner, type Winner } from '../../../sdk/protocol/log.ts'
import { operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { EpochCache } from '../memory/cache.ts'
import { fetchBlob } from '../memory/fetch-blobs.ts'
import type { PushResult } from '../ports.ts'
import { otherOperators } from '../receive/peer-keys.ts'
import { unverifiedLinks } from '../rules/erasure.ts'
import { isListed } from '../rules/member-list.ts'
import { isSettled } from '../rules/state.ts'
import {
  encodeOffer,
  offerStatement,
  parseOffer,
  parseShareTable,
  type RecoveryOffer,
} from './messages.ts'
import { isMemberOf, newestCommonTable, type RecoveryPlan } from './plan.ts'
import { ERASE_REQUEST } from './request.ts'
import { offeredShare, planAfter, type RecoveryStatus } from './state.ts'

/** An operator that stopped no longer counts towards a plan after this time. */
const OFFER_SECONDS = 300
const RENEW_SECONDS = 60

export function isRecovering({ recovery }: EpochCache): boolean {
  return recovery.request !== undefined || recovery.offers.size > 0 || recovery.plan !== undefined
}

/** @throws PEER_UNAUTHENTICATED */
export function receiveOffer(cache: EpochCache, bytes: Uint8Array): PushResult {
  const { runtime, recovery } = cache
  const offer = parseOffer(bytes)
  const { operators: set } = runtime.view()
  if (set === undefined) return 'later'
  const sender = operatorsByAddress(set.operators).get(offer.operator)
  if (sender === undefined || !isOfferCurrent(cache, offer)) return 'refused'
  if (!isSignedBy(sender, offerStatement(runtime.deps.domain, offer), offer.signature))
    return 'refused'
  if (offer.expiresAt >= (recovery.offers.get(offer.operator)?.expiresAt ?? 0))
    recovery.offers.set(offer.operator, offer)
  return 'accepted'
}

/** Unexpired, bound to the latest output, and from a member of it that is still registered and listed. */
function isOfferCurrent({ runtime }: EpochCache, offer: RecoveryOffer): boolean {
  const latest = lastWinner(runtime.state().log)
  const { operators: set, latestTime } = runtime.view()
  const sender = operatorsByAddress(set?.operators ?? []).get(offer.operator)
  return (
    offer.after === latest?.hash &&
    offer.tables.length > 0 &&
    offer.expiresAt >= latestTime &&
    isMemberOf(latest.output, offer.operator) &&
    sender !== undefined &&
    isListed(runtime.self.options.exactMembers, sender)
  )
}

/** One round, repeated while {@link isRecovering}. @returns False until the chain has been read. */
export async function negotiate(cache: EpochCache): Promise<boolean> {
  const { runtime, recovery } = cache
  const latest = lastWinner(runtime.state().log)
  if (latest === undefined || runtime.view().operators === undefined) return false
  await eraseFinishedRequest(cache)
  await sendOffer(cache, latest)
  for (const [operator, offer] of recovery.offers)
    if (!isOfferCurrent(cache, offer)) recovery.offers.delete(operator)
  const plan = await selectPlan(cache, latest)
  if (plan === recovery.plan) return true
  recovery.plan = plan
  // Contexts hold the table against which dealings are checked.
  cache.contexts.clear()
  if (plan !== undefined)
    runtime.deps.report({
      level: 'warn',
      event: 'recovery agreed: resharing from backups',
      epoch: plan.table.epoch,
      detail: { operators: [...recovery.offers.keys()].join(' ') },
    })
  return true
}

async function eraseFinishedRequest(cache: EpochCache): Promise<void> {
  const { runtime, recovery } = cache
  const state = runtime.state()
  if (unverifiedLinks(state.log, cache.confirmations).length > 0) return
  const epoch = state.log.winners.findLast((winner) => isSettled(winner, state))?.output.epoch
  if (epoch === undefined || epoch <= (recovery.request?.latestEpoch ?? epoch)) return
  await runtime.deps.store.commit([ERASE_REQUEST])
  recovery.request = undefined
  runtime.deps.report({ level: 'info', event: 'recovery request closed by a new epoch', epoch })
}

async function sendOffer(cache: EpochCache, latest: Winner): Promise<void> {
  const { deps, self, view } = cache.runtime
  const { request, offers } = cache.recovery
  if (request === undefined || latest.output.epoch > request.latestEpoch) return
  const expiresAt = view().latestTime + OFFER_SECONDS
  let offer = offers.get(self.operator)
  if (offer?.after !== latest.hash || offer.expiresAt + RENEW_SECONDS < expiresAt) {
    const tables = request.shares.map(({ ref }) => ref)
    const unsigned = { operator: self.operator, after: latest.hash, tables, expiresAt }
    offer = {
      ...unsigned,
      signature: await deps.signer.sign(offerStatement(deps.domain, unsigned)),
    }
    offers.set(self.operator, offer)
  }
  const message = encodeOffer(offer)
  // A peer that hangs must not delay the next round, which repeats the offer.
  for (const peer of otherOperators(cache)) deps.peers.push(peer, message).catch(() => undefined)
}

/** @throws BODY_UNAVAILABLE */
async function selectPlan(cache: EpochCache, latest: Winner): Promise<RecoveryPlan | undefined> {
  const { recovery, runtime } = cache
  const common = newestCommonTable([...recovery.offers.values()], latest.output)
  if (common === undefined) return undefined
  const current = planAfter(recovery, latest.hash)
  // A clock that was set back restarts the plan, or no turn would come.
  if (current?.tableHash === common.hash && current.since <= runtime.deps.clock()) return current
  const table =
    offeredShare(recovery, common.hash)?.table ??
    parseShareTable(await fetchBlob(cache, common.hash, otherOperators(cache)))
  if (!equalBytes(table.mpk, latest.output.mpk)) return undefined
  return { after: latest.hash, table, tableHash: common.hash, since: runtime.deps.clock() }
}

export function recoveryStatus(cache: EpochCache): RecoveryStatus | undefined {
  if (!isRecovering(cache)) return undefined
  const { request, offers, plan } = cache.recovery
  return {
    requested: request !== undefined,
    offers: [...offers.values()].map(({ operator, tables }) => {
      const epochs = tables.map(({ epoch }) => epoch)
      return { operator, oldestEpoch: Math.min(...epochs), newestEpoch: Math.max(...epochs) }
    }),
    offersNeeded: lastWinner(cache.runtime.state().log)?.output.threshold ?? 0,
    fromEpoch: plan?.table.epoch ?? null,
  }
}
