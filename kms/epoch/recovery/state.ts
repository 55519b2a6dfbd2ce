/** What a node holds in memory about a recovery. Peers repeat their offers after a restart. @module */
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { encodeShareTable, type RecoveryOffer } from './messages.ts'
import type { RecoveryPlan } from './plan.ts'
import type { OfferedShare, RecoveryRequest } from './request.ts'

export type RecoveryState = {
  request: RecoveryRequest | undefined
  /** Verified offers, this operator's included. */
  offers: Map<Address, RecoveryOffer>
  plan: RecoveryPlan | undefined
}

export type RecoveryStatus = {
  /** Whether `kms recover` was run on this operator. */
  requested: boolean
  offers: readonly { operator: Address; oldestEpoch: number; newestEpoch: number }[]
  offersNeeded: number
  /** The epoch that was agreed on. */
  fromEpoch: number | null
}

export function createRecoveryState(): RecoveryState {
  return { request: undefined, offers: new Map(), plan: undefined }
}

/** The plan for the epoch that follows this output, if there is one. */
export function planAfter(
  { plan }: RecoveryState,
  output: Hash32 | undefined,
): RecoveryPlan | undefined {
  return plan?.after === output ? plan : undefined
}

export function offeredShare(
  { request }: RecoveryState,
  tableHash: Hash32,
): OfferedShare | undefined {
  return request?.shares.find(({ ref }) => ref.hash === tableHash)
}

/** An offered table, for peers that have no backup of its epoch. */
export function offeredTable(state: RecoveryState, hash: Hash32): Uint8Array | undefined {
  const offered = offeredShare(state, hash)
  return offered && encodeShareTable(offered.table)
}
