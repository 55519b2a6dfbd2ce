/**
 * Leaves and their cancellations, which an operator can send to only some of its peers.
 *
 * A node forwards an operator's first statements of an epoch to all peers, and any statement to a
 * proposer that lacks it. So each disagreement gives some node a newer statement. An operator could
 * sign new ones without end, so after {@link MAX_STATEMENTS} the operator is *erratic*: the node
 * accepts terms with or without its leave. An operator that has left and only renews its leave stays out.
 * @module
 */
import type { Address, OperatorSet } from '../../../sdk/chain/types.ts'
import { encodeLeave, isLeaveSignedBy, parseLeave } from '../../../sdk/protocol/leave.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import { operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { Leave, Terms } from '../../../sdk/protocol/types.ts'
import { type EpochCache, roundOf } from '../memory/cache.ts'
import type { PushResult } from '../ports.ts'
import { mustWait, supersedes } from '../rules/leaves.ts'
import { otherOperators } from './peer-keys.ts'

const MAX_STATEMENTS = 3

/** An operator, possibly this one, announces or cancels its leave. */
export async function receiveLeave(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const { view, deps, state } = cache.runtime
  const leave = parseLeave(bytes)
  const set = view().operators
  if (set === undefined) return 'later'
  const operator = operatorsByAddress(set.operators).get(leave.operator)
  if (operator === undefined || !isLeaveSignedBy(deps.domain, operator, leave, set.block.timestamp))
    return 'refused'
  const obsolete = state().leaves.find(
    (known) =>
      known.operator === leave.operator &&
      !isLeaveSignedBy(deps.domain, operator, known, known.saidAt),
  )
  await learnLeave(cache, leave, obsolete)
  return 'accepted'
}

/** Stores a verified statement, unless a newer one is known that is not `obsolete`. */
export async function learnLeave(cache: EpochCache, leave: Leave, obsolete?: Leave): Promise<void> {
  const { operator } = leave
  const { leaves, finalTime } = cache.runtime.state()
  const completed = completedLeave(cache, operator)
  const isReturn = (one: Leave): boolean =>
    one.operator === operator &&
    one.notAfter < finalTime &&
    !!completed &&
    supersedes(one, completed)
  // The older of the two statements counts too, or renewals could hide every cancellation.
  if ([leave, ...leaves].some(isReturn)) roundOf(cache).returned.add(operator)
  if ((await cache.runtime.apply([{ type: 'leave', leave, obsolete }])) !== 'valid') return
  if (!isErratic(cache, leave.operator)) forwardLeaves(cache, [leave])
  const { statements } = roundOf(cache)
  statements.set(leave.operator, (statements.get(leave.operator) ?? 0) + 1)
}

/** This node refuses a member's proposal because of these statements, which the proposer may lack. */
export function noteLeaveConflict(
  cache: EpochCache,
  leaves: readonly Leave[],
  proposer: Address,
): void {
  roundOf(cache).hasLeaveConflict = true
  // The proposer may refuse this node's terms in turn, over an operator that is erratic only here.
  const unsent = cache.runtime.state().leaves.filter(({ operator }) => isErratic(cache, operator))
  forwardLeaves(cache, [...leaves, ...unsent], proposer)
}

/** Best effort. @param receiver - By default, all other operators. */
function forwardLeaves(cache: EpochCache, leaves: readonly Leave[], receiver?: Address): void {
  const peers = otherOperators(cache).filter(
    ({ address }) => receiver === undefined || address.toLowerCase() === receiver,
  )
  for (const message of leaves.map(encodeLeave))
    for (const peer of peers) cache.runtime.deps.peers.push(peer, message).catch(() => undefined)
}

function completedLeave({ runtime }: EpochCache, operator: Address): Leave | undefined {
  return lastWinner(runtime.state().log)?.output.leaves.find((one) => one.operator === operator)
}

function isErratic(cache: EpochCache, operator: Address): boolean {
  return (roundOf(cache).statements.get(operator) ?? 0) >= MAX_STATEMENTS
}

/** The known statements that cancel a leave of these terms. */
export function cancellationsOf(cache: EpochCache, { leaves, configBlock }: Terms): Leave[] {
  const cancels = (known: Leave): boolean =>
    known.notAfter < configBlock.timestamp &&
    leaves.some((named) => named.operator === known.operator && supersedes(known, named)) &&
    !isErratic(cache, known.operator)
  return cache.runtime.state().leaves.filter(cancels)
}

/**
 * The known leaves that these terms should apply, and do not.
 * @param set - At the terms' config block.
 */
export function ignoredLeaves(cache: EpochCache, terms: Terms, set: OperatorSet): Leave[] {
  const { self, state, view } = cache.runtime
  const context = { options: self.options, last: lastWinner(state().log), set }
  const isOptional = (operator: Address): boolean =>
    isErratic(cache, operator) &&
    (completedLeave(cache, operator) === undefined || roundOf(cache).returned.has(operator))
  return view().leaves.filter(
    ({ operator }) =>
      terms.members.some(({ address }) => address === operator) &&
      !mustWait(context, terms.leaves, operator) &&
      !isOptional(operator),
  )
}
