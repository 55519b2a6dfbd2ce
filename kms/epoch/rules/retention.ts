/**
 * What a node erases: superseded shares, dealer seeds of closed epochs, and unreferenced blobs.
 * Each erasure is a write of the transition that justifies it, so both commit atomically.
 * @module
 */
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { type LogState, lastWinner, type Winner } from '../../../sdk/protocol/log.ts'
import type { Write } from '../../store/store.ts'
import { dropExpiredCandidates } from './candidates.ts'
import { NO_CONFIRMATIONS, retainedWinners } from './erasure.ts'
import { isRetained } from './leaves.ts'
import {
  type Confirmations,
  type EpochOptions,
  isSettled,
  isWinner,
  type Millis,
  type NodeState,
  skip,
  type Transition,
  valid,
} from './state.ts'

/**
 * Drops old winners during a replay, which after a year's outage has fifty thousand entries. The
 * last two winners always stay, because a later complaint can void the last.
 */
export function dropOldWinners(
  options: Pick<EpochOptions, 'graceSeconds'>,
  state: NodeState,
  now: Millis,
  confirmations: Confirmations = NO_CONFIRMATIONS,
  operator?: Address,
): LogState {
  return {
    ...state.log,
    winners: retainedWinners(options, state, confirmations, now, { keepLast: 2, operator }),
  }
}

/** Drops the state, and erases the secrets and blobs, that no rule needs any more. */
export function prune(
  { graceSeconds }: Pick<EpochOptions, 'graceSeconds'>,
  state: NodeState,
  now: Millis,
  confirmations: Confirmations = NO_CONFIRMATIONS,
  operator?: Address,
): { state: NodeState; writes: readonly Write[]; dropped: boolean } {
  const { nextEpoch: openEpoch } = state.log
  const winners = retainedWinners({ graceSeconds }, state, confirmations, now, { operator })
  const log = { ...state.log, winners }
  const last = lastWinner(log)

  // A candidate cannot win once a final block lies past its deadline.
  const undecided = state.attempts.filter((attempt) => attempt.terms.epoch >= openEpoch)
  const attempts = undecided.map((attempt) => dropExpiredCandidates(attempt, state.finalTime))
  const expiredCandidates = new Set(
    [...undecided.flatMap(({ candidates }) => candidates), ...state.abandoned]
      .filter(({ postBy }) => postBy < state.finalTime)
      .map(({ hash }) => hash),
  )

  const kept: NodeState = {
    ...state,
    log,
    attempts,
    abandoned: state.abandoned.filter(
      ({ epoch, hash }) => epoch >= openEpoch && !expiredCandidates.has(hash),
    ),
    // A complaint can still void the last winner until that winner is settled.
    complaints: state.complaints.filter(
      ({ epoch }) =>
        epoch >= openEpoch ||
        (last !== undefined && epoch === last.output.epoch && !isSettled(last, state)),
    ),
    shares: state.shares.filter(
      ({ epoch, output }) =>
        (epoch >= openEpoch && !expiredCandidates.has(output)) || isWinner(log, output),
    ),
    leaves: state.leaves.filter((leave) => isRetained(leave, state.finalTime)),
  }

  const lists = ['attempts', 'abandoned', 'complaints', 'shares', 'leaves'] as const
  const dropped =
    winners.length < state.log.winners.length ||
    expiredCandidates.size > 0 ||
    lists.some((list) => kept[list].length < state[list].length)
  if (!dropped) return { state, writes: [], dropped }

  const closedEpochs = state.attempts
    .map(({ terms }) => terms.epoch)
    .filter((epoch) => epoch < openEpoch)
  const writes: Write[] = [
    ...[...new Set(closedEpochs)].map(
      (epoch): Write => ({ type: 'eraseSecret', name: { kind: 'dealer-seed', epoch, id: '' } }),
    ),
    ...state.shares
      .filter((share) => !kept.shares.includes(share) && share.status === 'held')
      .map(
        (share): Write => ({
          type: 'eraseSecret',
          name: { kind: 'share', epoch: share.epoch, id: share.output },
        }),
      ),
    ...unreferenced(state, kept),
  ]
  return { state: kept, writes, dropped }
}

export function unreferenced(before: NodeState, after: NodeState): Write[] {
  const kept = new Set(blobsOf(after))
  return [...new Set(blobsOf(before))]
    .filter((hash) => !kept.has(hash))
    .map((hash) => ({ type: 'deleteBlob', hash }))
}

/** Every blob that the state references. */
function blobsOf(state: NodeState): readonly Hash32[] {
  return [
    ...state.attempts.flatMap((attempt) => [
      attempt.proposal,
      ...attempt.dealings.map((dealing) => dealing.hash),
      ...attempt.candidates.map((candidate) => candidate.blob),
    ]),
    ...state.abandoned.flatMap(({ blob, dealings }) => [blob, ...dealings.map(({ hash }) => hash)]),
    ...state.complaints.map((complaint) => complaint.blob),
    ...state.log.winners.flatMap(blobsOfWinner),
  ]
}

function blobsOfWinner({ blob, output }: Winner): readonly Hash32[] {
  return [blob, ...output.dealings.map((dealing) => dealing.hash)]
}

/**
 * Deletes orphaned blobs, such as those of an entry that a reorg removed, or those stored for an
 * event that came too late.
 */
export function sweep(
  state: NodeState,
  event: { stored: readonly Hash32[]; pending: LogState },
): Transition<NodeState> {
  const named = new Set([...blobsOf(state), ...event.pending.winners.flatMap(blobsOfWinner)])
  const writes = event.stored
    .filter((hash) => !named.has(hash))
    .map((hash): Write => ({ type: 'deleteBlob', hash }))
  return writes.length === 0 ? skip('nothing to sweep') : valid({ ...state }, ...writes)
}
