/**
 * How an operator applies the removal limit (`sdk/protocol/removals.ts`), also when a checkpoint
 * has hidden a part of the log from it.
 * @module
 */
import type { Address } from '../../../sdk/chain/types.ts'
import { type LogState, lastWinner, type Winner } from '../../../sdk/protocol/log.ts'
import {
  checkRemovals,
  establishedMembers,
  removableCount,
  removalsAfter,
  removedMembers,
  type Succession,
  successionOf,
} from '../../../sdk/protocol/removals.ts'
import type { Link } from '../../../sdk/protocol/repudiation.ts'
import { isOrigin } from '../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import { NO_CONFIRMATIONS, unverifiedLinks } from './erasure.ts'
import { type Attempt, type Confirmations, isSettled, type NodeState, type View } from './state.ts'

function successionIn(view: View, members: readonly Address[]): Succession {
  return { members, leaves: view.leaves, at: view.operators?.block.timestamp ?? 0 }
}

/** Whether this operator knows that an epoch of these members is within the limit. */
export function mayPropose(log: LogState, view: View, members: readonly Address[]): boolean {
  const last = lastWinner(log)
  return last === undefined || checkRemovals(last, successionIn(view, members)) === 'allowed'
}

export function exceedsRemovalLimit(log: LogState, terms: Terms): boolean {
  const last = lastWinner(log)
  return last !== undefined && checkRemovals(last, successionOf(terms)) === 'over-limit'
}

/**
 * Whether the certificate must have an honest signer, if fewer than a third of the established
 * members collude. Leaves count as removals here, because a forged output can name cancelled ones.
 */
export function keepsEnoughMembers({ previous, successor }: Link): boolean {
  return checkRemovals(previous, { ...successionOf(successor.output), leaves: [] }) === 'allowed'
}

/** No honest operator deals for such an output. */
export function breaksRemovalLimit({ previous, successor }: Link): boolean {
  return checkRemovals(previous, successionOf(successor.output)) === 'over-limit'
}

/**
 * The limit must hold before the first dealing: the recipients can interpolate a dealer's share
 * whether or not the attempt is ever certified.
 *
 * An operator that lacks history deals once half of the established members have. Fewer than half
 * of them collude, or they could take the key with newcomers alone; so an honest one has dealt.
 */
export function removalsPermitDealing(
  log: LogState,
  { terms, dealings }: Pick<Attempt, 'terms' | 'dealings'>,
): boolean {
  const previous = log.winners.find(({ hash }) => hash === terms.prev)
  if (previous === undefined) return true
  const verdict = checkRemovals(previous, successionOf(terms))
  if (verdict !== 'unknown') return verdict === 'allowed'
  const established = establishedMembers(previous, terms.configBlock.timestamp)
  const dealt = established.filter((member) =>
    dealings.some(({ dealer, status }) => dealer === member && status === 'good'),
  )
  return 2 * dealt.length >= established.length
}

/**
 * Adds the removals to the winners of a checkpoint, which does not list them.
 * @param own - This operator's state before it adopts the checkpoint.
 */
export function withRemovals(
  own: Pick<NodeState, 'log' | 'finalTime'>,
  log: LogState,
  confirmations: Confirmations = NO_CONFIRMATIONS,
): LogState {
  // The gap may hide the repudiation of an unverified output.
  const lastGenuine =
    unverifiedLinks(own.log, confirmations)[0]?.previous ??
    own.log.winners.findLast((one) => isSettled(one, own))
  const winners: Winner[] = []
  for (const winner of log.winners) {
    const known = [...own.log.winners, ...winners]
    const previous = known.find(({ hash }) => hash === winner.output.prev)
    const removals =
      previous !== undefined || isOrigin(winner.output)
        ? removalsAfter(previous, winner.output, winner.at)
        : removalsAcrossGap(lastGenuine, winner)
    winners.push(known.find(({ hash }) => hash === winner.hash) ?? { ...winner, ...removals })
  }
  return { ...log, winners }
}

/**
 * A gap hides no removal if every member kept its tenure, and if it was too short for another
 * operator to join and become established.
 */
function removalsAcrossGap(before: Winner | undefined, after: Winner): Pick<Winner, 'removals'> {
  const { newcomerSeconds } = after.output.admission
  if (newcomerSeconds === 0) return {}
  const { timestamp } = after.at.block
  const hidesNone =
    before !== undefined &&
    timestamp < before.at.block.timestamp + newcomerSeconds &&
    [...before.tenures].every(([member, since]) => after.tenures.get(member) === since)
  if (hidesNone) return removalsAfter(before, after.output, after.at)
  return { removals: { times: before?.removals?.times ?? [], unknownUntil: timestamp } }
}

export type RemovalStatus = {
  /** Members of the last final output that are no longer newcomers. */
  established: readonly Address[]
  /** How many of them the registrar may remove now. */
  removable: number
  /** Set while deregistered members prevent this operator from starting any epoch. */
  waiting?: {
    operators: readonly Address[]
    reason: 'over-limit' | 'unknown'
    /** Unix seconds from which it no longer waits; `null` if only registering them again helps. */
    until: number | null
  }
}

/**
 * @param members - Those that the next epoch would have.
 * @returns `undefined` without a key, and on a devnet without the limit.
 */
export function removalStatus(
  log: LogState,
  view: View,
  members: readonly Address[],
): RemovalStatus | undefined {
  const last = lastWinner(log)
  if (last === undefined || view.operators === undefined) return undefined
  if (last.output.admission.newcomerSeconds === 0) return undefined
  const next = successionIn(view, members)
  const status = {
    established: establishedMembers(last, next.at),
    removable: removableCount(last, next.at),
  }
  const reason = checkRemovals(last, next)
  if (reason === 'allowed') return status
  // The verdict changes only when a removal expires or a newcomer becomes established.
  const { times = [], unknownUntil = 0 } = last.removals ?? {}
  const until = [...times, unknownUntil, ...last.tenures.values()]
    .map((time) => time + last.output.admission.newcomerSeconds)
    .sort((a, b) => a - b)
    .find((at) => at > next.at && checkRemovals(last, { ...next, at }) === 'allowed')
  const operators = removedMembers(last, next)
  return { ...status, waiting: { operators, reason, until: until ?? null } }
}
