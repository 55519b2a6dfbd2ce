/** What a node has observed in the open epoch. It is not stored, and ends with that epoch. @module */
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import type { Dispute } from '../rules/disputes.ts'
import type { EarlyTurn } from '../rules/early-turn.ts'
import type { Millis } from '../rules/state.ts'

export type Round = {
  /** Identifies the epoch. */
  name: string
  /** Each proposer's first attempts since this node's last proposal. Only those delay the next. */
  awaited: Map<Address, readonly Hash32[]>
  /** By the member whose encryption key is disputed. */
  disputes: Map<Address, Dispute>
  /** The members whose URLs have served a key that the last output does not name. */
  newKeys: Set<Address>
  /** How many new leaves and cancellations each operator has signed. */
  statements: Map<Address, number>
  /** Operators that left with the last output, and have since cancelled a leave or let one expire. */
  returned: Set<Address>
  /** Whether this node has refused a member's proposal because of a leave. */
  hasLeaveConflict: boolean
  /** The situation in which this node last proposed. */
  proposedIn?: string | undefined
  /** Set once the situation has differed from `proposedIn`. */
  earlyTurn?: EarlyTurn | undefined
  /** How often this node has tried to propose. */
  tries: number
  /** Since when a reshare has been due, even if none can start. */
  dueSince?: Millis | undefined
}

export function createRound(name: string): Round {
  return {
    name,
    awaited: new Map(),
    disputes: new Map(),
    newKeys: new Set(),
    statements: new Map(),
    returned: new Set(),
    hasLeaveConflict: false,
    tries: 0,
  }
}
