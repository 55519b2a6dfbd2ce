/**
 * How long a node insists on a member's new encryption key while its peers propose another.
 *
 * A node cannot tell "V withholds its key from Q" from "Q lies about V". So the node first tries V's
 * new key for some time, and then falls back to V's key of the last output, or to no key. The more
 * a false claim would cost V, the longer the node waits. See docs/explanation/protocol.md, Waits.
 * @module
 */
import type { Address } from '../../../sdk/chain/types.ts'
import { type Millis, turnOf } from './state.ts'

export type Dispute = {
  since: Millis
  /** The members whose own URLs serve a proposal with another key for the disputed member. */
  claimants: Set<Address>
  /** The disputed member's URL has replaced one new key with another during an attempt. */
  hasSwitched: boolean
  /** How many outputs have not used the key that the member's URL serves. */
  passedOver: number
}

export type Disputes = ReadonlyMap<Address, Dispute>

export type DisputeContext = {
  /** The members of the last output, and how many of them may be faulty. */
  members: readonly Address[]
  tolerance: number
  epoch: number
  attemptMs: Millis
  now: Millis
}

/** What a node tolerates in the place of a member's new key. */
export type Fallbacks = {
  /** It receives a share in an attempt with a key that it cannot confirm. It does not deal. */
  unconfirmedKey: boolean
  lastKey: boolean
  /** No key, if more than a threshold of members keep a share. */
  noKey: boolean
  noKeyWithoutSpare: boolean
}

/** In attempt timeouts. */
const WAITS = {
  established: 1,
  claimed: 2,
  claimedByDisputed: 4,
  firstTurn: 16,
  establishedOmission: 4,
  /** Longer than a Byzantine member can delay an epoch with its own key. */
  omission: 24,
} as const

/** Whether the dispute rests on more than the tolerated number of false claims. */
export function isEstablished(
  { claimants, hasSwitched }: Dispute,
  { members, tolerance }: DisputeContext,
): boolean {
  return hasSwitched || members.filter((member) => claimants.has(member)).length > tolerance
}

export function fallbacksOf(
  disputes: Disputes,
  member: Address,
  context: DisputeContext,
): Fallbacks {
  const dispute = disputes.get(member)
  if (dispute === undefined)
    return { unconfirmedKey: false, lastKey: false, noKey: false, noKeyWithoutSpare: false }
  const age = (context.now - dispute.since) / context.attemptMs
  const established = isEstablished(dispute, context)
  const isCredible = [...dispute.claimants].some((claimant) => !disputes.has(claimant))
  // Of two members that dispute each other's keys, each gets its turn to outlast the other.
  const hasFirstTurn = turnOf(context.members, member, context.epoch) === 0
  const claimedWait = Math.max(
    isCredible ? WAITS.claimed : WAITS.claimedByDisputed,
    hasFirstTurn ? Math.min(WAITS.firstTurn, 2 ** dispute.passedOver) : 0,
  )
  return {
    unconfirmedKey: age >= WAITS.established,
    lastKey: age >= (established ? WAITS.established : claimedWait),
    noKey: age >= (established ? WAITS.establishedOmission : WAITS.omission),
    noKeyWithoutSpare: established && age >= WAITS.omission,
  }
}
