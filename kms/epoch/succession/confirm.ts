/**
 * Collects the evidence that a node needs before it erases a share: that the successor is genuine,
 * and that its members hold their shares. See docs/explanation/protocol.md, Erasure.
 * @module
 */
import { lowerHex } from '../../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { activeIndex, isEndorsed, parseEndorsement } from '../../../sdk/protocol/checkpoint.ts'
import { isDealingOf } from '../../../sdk/protocol/dealing.ts'
import type { Winner } from '../../../sdk/protocol/log.ts'
import { verifyOutput } from '../../../sdk/protocol/output.ts'
import { includesHonestMember, type Link } from '../../../sdk/protocol/repudiation.ts'
import { attemptIdOf, isOrigin, operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import { atEveryUrl, type EpochCache, tryParseDealing } from '../memory/cache.ts'
import { fetchBlobs } from '../memory/fetch-blobs.ts'
import { otherOperators } from '../receive/peer-keys.ts'
import { holdsShare, MAX_KEPT_SECONDS, unverifiedLinks } from '../rules/erasure.ts'
import type { Confirmations } from '../rules/state.ts'

function activeWinner({ runtime }: EpochCache): Winner | undefined {
  const { log, finalTime } = runtime.state()
  return log.winners[activeIndex(log, finalTime)]
}

/** The oldest winner that may be forged, and its predecessor. */
export function unverifiedLink({ runtime, confirmations }: EpochCache): Link | undefined {
  return unverifiedLinks(runtime.state().log, confirmations)[0]
}

export function advance(cache: EpochCache, what: keyof Confirmations, { output }: Winner): void {
  const { confirmations } = cache
  cache.confirmations = { ...confirmations, [what]: Math.max(confirmations[what], output.epoch) }
}

/** The members whose confirmation of the active output this node awaits to erase an older share. */
export function unconfirmedMembers(cache: EpochCache): readonly Address[] {
  const active = activeWinner(cache)
  return active !== undefined && awaitsConfirmation(cache, active) ? missingFor(cache, active) : []
}

function awaitsConfirmation(cache: EpochCache, { output }: Winner): boolean {
  const { shares } = cache.runtime.state()
  return (
    cache.confirmations.confirmedEpoch < output.epoch &&
    (isImportUnconfirmed(cache) ||
      shares.some(({ epoch, status }) => epoch < output.epoch && status === 'held'))
  )
}

/**
 * Without confirmations, an imported share stays for a day longer than the first output. A node that
 * holds no share of that output drops it early, so the output alone cannot date the expiry.
 */
export function isImportUnconfirmed(cache: EpochCache): boolean {
  const { runtime, confirmations, originReplacedAt = Number.POSITIVE_INFINITY } = cache
  if (runtime.imported === undefined || confirmations.confirmedEpoch >= 0) return false
  const [oldest] = runtime.state().log.winners
  return (oldest?.output.activateAt ?? 0) < originReplacedAt + MAX_KEPT_SECONDS
}

function missingFor(cache: EpochCache, winner: Winner): readonly Address[] {
  const { self, state } = cache.runtime
  const confirmed = new Set([
    ...winner.certificate.signatures.map(({ operator }) => operator),
    ...(cache.shareProofs.get(winner.hash) ?? []),
  ])
  // This node's own signature says nothing if its volume was restored from an earlier snapshot.
  if (holdsShare(state(), winner)) confirmed.add(self.operator)
  else confirmed.delete(self.operator)
  return winner.output.members.map(({ address }) => address).filter((one) => !confirmed.has(one))
}

/**
 * An imported share has no predecessor in the log, whose members could vouch for the origin. Signing
 * a later output proves nothing: anybody can make valid shares for fewer than t members.
 */
export function isImportUnverified({ runtime, confirmations }: EpochCache): boolean {
  const { log } = runtime.state()
  const isOwn = ({ operator }: { operator: Address }) => operator === runtime.self.operator
  return (
    runtime.imported !== undefined &&
    confirmations.verifiedEpoch < 0 &&
    !log.winners.some(
      ({ output, certificate }) => isOrigin(output) && certificate.signatures.some(isOwn),
    )
  )
}

export function isConfirming(cache: EpochCache): boolean {
  const active = activeWinner(cache)
  if (active === undefined || cache.runtime.view().operators === undefined) return false
  return awaitsConfirmation(cache, active) || needsProofs(cache, active)
}

function needsProofs(cache: EpochCache, active: Winner): boolean {
  const doubtful = unverifiedLink(cache)?.successor.output.epoch ?? Number.POSITIVE_INFINITY
  return doubtful <= active.output.epoch || isImportUnverified(cache)
}

/** One round, repeated while {@link isConfirming}. */
export async function confirm(cache: EpochCache): Promise<boolean> {
  const active = activeWinner(cache)
  if (active === undefined) return true
  const { hash, output } = active
  const proved = cache.shareProofs.get(hash) ?? new Set<Address>()
  cache.shareProofs.set(hash, proved)
  if (holdsShare(cache.runtime.state(), active)) proved.add(cache.runtime.self.operator)
  const wanted = needsProofs(cache, active)
    ? output.members.map(({ address }) => address).filter((one) => !proved.has(one))
    : missingFor(cache, active)
  const peers = otherOperators(cache).filter(({ address }) => wanted.includes(lowerHex(address)))
  await Promise.allSettled(
    peers.map(async (peer) => {
      if (await provesShare(cache, peer, active)) proved.add(lowerHex(peer.address))
    }),
  )
  if (needsProofs(cache, active) && proved.size >= output.threshold && fitsKey(cache, active))
    advance(cache, 'verifiedEpoch', active)
  // A signature confirms nothing in an output that may be forged, or that was repudiated meanwhile.
  const isGenuine = activeWinner(cache)?.hash === hash && !needsProofs(cache, active)
  if (isGenuine && missingFor(cache, active).length === 0) advance(cache, 'confirmedEpoch', active)
  return true
}

async function provesShare(
  { runtime: { deps } }: EpochCache,
  peer: OperatorInfo,
  { blob }: Winner,
): Promise<boolean> {
  const bytes = await deps.checkpoints?.fetch(peer)
  if (bytes === undefined) return false
  await deps.pause()
  const endorsement = parseEndorsement(bytes)
  return (
    endorsement.operator === lowerHex(peer.address) &&
    endorsement.checkpoint.log.winners[0]?.blob === blob &&
    isEndorsed(deps.domain, endorsement)
  )
}

/** Otherwise the proofs could be for public shares that their author made up. */
function fitsKey({ runtime: { deps } }: EpochCache, { output }: Winner): boolean {
  const verify = (): true => {
    verifyOutput(groupOf(deps.domain), output, deps.rng)
    return true
  }
  return unlessRefused(verify) === true
}

/**
 * Whether an honest member of the previous output signed a dealing that the successor names.
 * @throws CHAIN_UNAVAILABLE
 */
export async function hasHonestDealer(cache: EpochCache, link: Link): Promise<boolean> {
  const { deps, self } = cache.runtime
  const { output } = link.successor
  const set = await cache.operatorsAt(link.previous.output.configBlock)
  const operators = operatorsByAddress(set?.operators ?? [])
  const hashes = output.dealings.map(({ hash }) => hash)
  const blobs = await fetchBlobs(cache, hashes, atEveryUrl(cache, link.previous.output, output))
  const attemptId = attemptIdOf(deps.domain, output)
  const dealers: Address[] = []
  for (const { dealer, hash } of output.dealings) {
    const [blob, operator] = [blobs.get(hash), operators.get(dealer)]
    const dealing = blob && tryParseDealing(blob)
    if (operator === undefined || dealing?.attemptId !== attemptId) continue
    if (isDealingOf(deps.domain, operator, dealing)) dealers.push(dealer)
    await deps.pause()
  }
  return dealers.includes(self.operator) || includesHonestMember(link, dealers)
}
