/**
 * Verifies a doubtful output, and otherwise votes to repudiate it. Votes are kept in memory only,
 * because peers repeat them. See docs/explanation/protocol.md, Repudiation.
 * @module
 */
import { lowerHex } from '../../../sdk/bytes.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { proveConstant } from '../../../sdk/protocol/dealing.ts'
import {
  encodeRepudiation,
  isValidVote,
  type Link,
  parseRepudiation,
  type Vote,
  voteContext,
} from '../../../sdk/protocol/repudiation.ts'
import { atEveryUrl, type Ballot, type EpochCache } from '../memory/cache.ts'
import type { PushResult } from '../ports.ts'
import { unverifiedLinks } from '../rules/erasure.ts'
import { breaksRemovalLimit } from '../rules/removals.ts'
import { isWinner, turnIn } from '../rules/state.ts'
import {
  advance,
  confirm,
  hasHonestDealer,
  isConfirming,
  isImportUnverified,
  unverifiedLink,
} from './confirm.ts'

const VOTE_SECONDS = 600
const RENEW_SECONDS = 60
/** A vote is posted only if this much of its life is left for the transaction. */
const INCLUSION_SECONDS = 240

/** More than the genuine shares that an operator keeps. Forged outputs can give it any number. */
const MAX_BALLOTS = 16

function ballotOn({ ballots }: EpochCache, { successor: { hash } }: Link): Ballot {
  const ballot = ballots.get(hash) ?? { votes: new Map() }
  ballots.set(hash, ballot)
  return ballot
}

/**
 * The unverified outputs that this operator would vote against. The first need not be the forged
 * one: a genuine output from its time offline may be unverified too.
 *
 * After `kms recover` it has lost the dealings, and may have dealt an output itself. The recovery's
 * output proves such an output genuine.
 */
function contestedLinks({ runtime, confirmations, shares, recovery }: EpochCache): Link[] {
  const mayHaveDealt = (link: Link): boolean =>
    link.successor.output.epoch <= (recovery.request?.latestEpoch ?? -1) &&
    !breaksRemovalLimit(link)
  return unverifiedLinks(runtime.state().log, confirmations)
    .filter((link) => shares.has(link.previous.hash) && !mayHaveDealt(link))
    .slice(0, MAX_BALLOTS)
}

/** @throws PEER_UNAUTHENTICATED */
export function receiveVote(cache: EpochCache, bytes: Uint8Array): PushResult {
  const { deps, view } = cache.runtime
  const { output, votes } = parseRepudiation(bytes)
  const [vote] = votes
  const link = contestedLinks(cache).find(({ successor }) => successor.hash === output)
  if (vote === undefined || votes.length > 1 || link === undefined) return 'refused'
  const ballot = ballotOn(cache, link)
  if (vote.expiresAt <= (ballot.votes.get(vote.operator)?.expiresAt ?? 0)) return 'accepted'
  if (!isValidVote(deps.domain, link, vote, view().latestTime)) return 'refused'
  ballot.votes.set(vote.operator, vote)
  return 'accepted'
}

/** One round, repeated while there is an {@link unverifiedLink}. */
export async function verifyOrRepudiate(cache: EpochCache): Promise<boolean> {
  const { view, self } = cache.runtime
  const oldest = unverifiedLink(cache)
  if (oldest === undefined || view().operators === undefined) return true
  // Only the oldest: the dealers of a later output may be the members of a forged one.
  if (await hasHonestDealer(cache, oldest)) {
    // The members of an imported key's first output may be forged too.
    if (!isImportUnverified(cache)) advance(cache, 'verifiedEpoch', oldest.successor)
    return true
  }
  // The dealings of an old output are deleted, so a node that was offline needs the proofs.
  if (isConfirming(cache)) await confirm(cache)
  for (const link of contestedLinks(cache)) {
    const { previous, successor } = link
    if (view().latestTime <= successor.at.block.timestamp + self.options.vetoSeconds) break
    if (successor !== oldest.successor && (await hasHonestDealer(cache, link))) continue
    const share = cache.shares.get(previous.hash)
    if (share === undefined || successor.output.epoch <= cache.confirmations.verifiedEpoch) continue
    sendVote(cache, link, share)
    await postVotes(cache, link)
  }
  return true
}

function sendVote(cache: EpochCache, link: Link, share: bigint): void {
  const { deps, self, view } = cache.runtime
  const { votes } = ballotOn(cache, link)
  const output = link.successor.hash
  const claim = { operator: self.operator, expiresAt: view().latestTime + VOTE_SECONDS }
  let vote = votes.get(self.operator)
  if (vote === undefined)
    deps.report({
      level: 'error',
      event: 'an output in the EpochLog cannot be verified: voting to repudiate it',
      epoch: link.successor.output.epoch,
      detail: { output },
    })
  if (vote === undefined || vote.expiresAt + RENEW_SECONDS < claim.expiresAt) {
    const group = groupOf(deps.domain)
    const context = voteContext(deps.domain, link, claim)
    vote = { ...claim, proof: proveConstant(group, share, context, group.randomScalar(deps.rng)) }
    votes.set(self.operator, vote)
  }
  const message = encodeRepudiation({ output, votes: [vote] })
  // A peer that hangs must not delay the next round, which repeats the vote.
  for (const peer of votersOf(cache, link)) deps.peers.push(peer, message).catch(() => undefined)
}

function votersOf(cache: EpochCache, { previous }: Link): readonly OperatorInfo[] {
  return atEveryUrl(cache, previous.output).filter(
    ({ address }) =>
      previous.tenures.has(lowerHex(address)) && lowerHex(address) !== cache.runtime.self.operator,
  )
}

async function postVotes(cache: EpochCache, link: Link): Promise<void> {
  const { deps, self, view } = cache.runtime
  const { output: previous } = link.previous
  const [ballot, output] = [ballotOn(cache, link), link.successor.hash]
  const isFresh = ({ expiresAt }: Vote) => expiresAt >= view().latestTime + INCLUSION_SECONDS
  const fresh = [...ballot.votes.values()].filter(isFresh)
  if (fresh.length < previous.threshold || !isWinner(view().pending, output)) {
    ballot.quorumAt = undefined
    return
  }
  const now = deps.clock()
  ballot.quorumAt = Math.min(ballot.quorumAt ?? now, now)
  // One post is enough, and each costs gas.
  if (now < ballot.quorumAt + 2 * turnIn(previous, self.operator) * self.options.slotMs) return
  const votes = sortByAddress(fresh, ({ operator }) => operator).slice(0, previous.threshold)
  const body = encodeRepudiation({ output, votes })
  await deps.log.complain({ epoch: link.successor.output.epoch, body })
  ballot.quorumAt = undefined
}
