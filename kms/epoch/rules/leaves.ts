/**
 * Which leaves an epoch applies. A leave costs one signature, so a leave that would permit no
 * committee must not stop the reshares. It *waits* instead, and its operator stays a member.
 * @module
 */
import { lowerHex } from '../../../sdk/bytes.ts'
import type { Address, OperatorSet } from '../../../sdk/chain/types.ts'
import { admit } from '../../../sdk/protocol/admission.ts'
import { MAX_LEAVE_SECONDS } from '../../../sdk/protocol/leave.ts'
import { MAX_CONFIG_AGE_SECONDS, type Winner } from '../../../sdk/protocol/log.ts'
import type { Leave } from '../../../sdk/protocol/types.ts'
import { dealsTo, type EpochOptions, type View } from './state.ts'

export type LeaveContext = {
  options: Pick<EpochOptions, 'named' | 'exactMembers'>
  last: Winner | undefined
  set: Pick<OperatorSet, 'operators' | 'block'>
}

/** Of two statements of one second, all nodes must prefer the same: the one that ends first. */
export function supersedes(leave: Leave, other: Leave): boolean {
  return (leave.saidAt - other.saidAt || other.notAfter - leave.notAfter) > 0
}

/** A statement is retained while it, or an older leave, could be valid at a config block. */
export function isRetained({ saidAt }: Leave, finalTime: number): boolean {
  return saidAt + MAX_LEAVE_SECONDS + MAX_CONFIG_AGE_SECONDS >= finalTime
}

/** @param applied - The other leaves that the epoch applies. */
export function mustWait(
  { options, last, set }: LeaveContext,
  applied: readonly Leave[],
  operator: Address,
): boolean {
  const isOperator = (one: { operator: Address }): boolean => one.operator === operator
  // An operator that has left may have stopped, and would raise the threshold without a share.
  if (last === undefined || last.output.leaves.some(isOperator)) return false
  if (options.exactMembers !== undefined) return options.exactMembers.some(isOperator)
  if (!last.tenures.has(operator)) return false
  const { admission } = last.output
  const committeeWithout = (leaves: readonly { operator: Address }[]): readonly Address[] => {
    const staying = set.operators
      .map(({ address }) => lowerHex(address))
      .filter((address) => leaves.every((leave) => leave.operator !== address))
    return admit(admission, last.tenures, staying, set.block.timestamp)
  }
  const after = committeeWithout([...applied, { operator }])
  const admitsUnnamed = !dealsTo(options, after) && dealsTo(options, committeeWithout(applied))
  return after.length < admission.leastMembers || admitsUnnamed
}

/** Applies the leaves of non-members first, and then the oldest. Both lists keep the given order. */
export function selectLeaves(
  context: LeaveContext,
  active: readonly Leave[],
): Pick<View, 'leaves' | 'waitingLeaves'> {
  const rank = ({ operator, saidAt }: Leave): number =>
    context.last?.tenures.has(operator) ? saidAt : -1
  const applied: Leave[] = []
  for (const leave of active.toSorted((a, b) => rank(a) - rank(b)))
    if (!mustWait(context, applied, leave.operator)) applied.push(leave)
  return {
    leaves: active.filter((leave) => applied.includes(leave)),
    waitingLeaves: active.filter((leave) => !applied.includes(leave)),
  }
}
