/**
 * Follows the EpochLog: updates the final log and the view of the pending entries. This is the only
 * place where the epoch protocol reads the log.
 *
 * A node that is far behind starts from its peers' checkpoint. Without one it replays the log, one
 * slice per poll, and takes part in no epoch until it has reached the head.
 * @module
 */
import { mayLackHistory } from '../../../sdk/chain/pruned.ts'
import type { Address, BlockRef, OperatorSet } from '../../../sdk/chain/types.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { isActiveLeaveOf } from '../../../sdk/protocol/leave.ts'
import { type LogState, lastWinner } from '../../../sdk/protocol/log.ts'
import { operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { Leave, LogEntry } from '../../../sdk/protocol/types.ts'
import { type FetchedCheckpoint, fetchCheckpoint } from '../checkpoints.ts'
import type { EpochCache } from '../memory/cache.ts'
import type { Runtime } from '../memory/commit.ts'
import { afterWrites, operatorSetWrites } from '../memory/operator-sets.ts'
import { selectLeaves } from '../rules/leaves.ts'
import { dropOldWinners } from '../rules/retention.ts'
import { isSettled } from '../rules/state.ts'
import { advance, unverifiedLink } from '../succession/confirm.ts'
import { type PendingResolver, resolve } from './evaluate.ts'
import { quotaFor } from './junk.ts'

export { createPendingResolver } from './evaluate.ts'

/** Honest peers see a post within two polls of each other. Waiting is cheaper than a replay. */
const CHECKPOINT_POLLS = 3

export const CATCHING_UP =
  'Catching up with the EpochLog: no checkpoint is available, so it is replayed'

export async function readLog(cache: EpochCache, resolver: PendingResolver): Promise<void> {
  const { runtime } = cache
  const { deps } = runtime
  // Undecided: the peers do not agree on a checkpoint yet, but may in a few polls.
  const isUndecided = (await skipToCheckpoint(cache, resolver)) === 'undecided'
  if (isUndecided && !resolver.isBehind && resolver.waited++ < CHECKPOINT_POLLS) return

  const { log, through } = runtime.state()
  // `through` is the last block that was applied, and negative before the first.
  const from = through < 0n ? deps.fromBlock : through + 1n
  const [snapshot, operators] = await Promise.all([
    deps.log.read(from, isUrgent(runtime) ? 'urgent' : 'idle').catch((error: unknown) => {
      // A checkpoint gets past events that the providers have pruned.
      resolver.isBehind ||= mayLackHistory(error)
      throw error
    }),
    deps.membership.current(),
  ])

  const isFinal = ({ block }: Pick<LogEntry, 'block'>) => block.number <= snapshot.finalized.number
  // A lagging provider must not roll back final entries.
  if (snapshot.finalized.number < through) return
  cache.final = snapshot.finalized.number
  // Stays set if anything below throws, so that the next poll looks for a checkpoint.
  resolver.isBehind = true

  // Evaluate the final events. Old winners are dropped after each block, so a replay stays small.
  const finalTime = snapshot.finalized.timestamp
  // A partial snapshot is one slice of a replay. A quota exists only under a flood of junk entries.
  const quota = snapshot.partial === undefined ? quotaFor(cache, snapshot.entries) : undefined
  const finalEvents = {
    quota,
    entries: snapshot.entries.filter(isFinal),
    complaints: snapshot.complaints.filter(isFinal),
    operatorSet: operators,
    toHead: snapshot.partial === undefined ? snapshot.entries : undefined,
  }
  // The log after the last block that was fully evaluated.
  const progress: { log: LogState; block?: BlockRef } = { log }
  let final: LogState
  try {
    final = await resolve(cache, log, finalEvents, resolver.finalSets, (logSoFar, block) => {
      const state = { ...runtime.state(), log: logSoFar, finalTime }
      const { options, operator } = runtime.self
      progress.log = dropOldWinners(options, state, deps.clock(), cache.confirmations, operator)
      progress.block = block
      return progress.log
    })
  } catch (error) {
    // An entry that cannot be evaluated yet blocks only later ones. Store the progress, so that the
    // next poll resumes there.
    if (quota === undefined) resolver.finalSets.clear()
    if (progress.block !== undefined) await applyFinalLog(cache, progress.log, progress.block)
    throw error
  }

  // An entry that the quota has deferred may still change the result.
  const isProvisional = quota?.hasDeferred === true
  if (!isProvisional) resolver.finalSets.clear()
  if (snapshot.partial !== undefined) {
    if (snapshot.partial.through !== undefined)
      await applyFinalLog(cache, final, snapshot.partial.through)
    throw new EigenxError('CHAIN_UNAVAILABLE', CATCHING_UP, { needed: 1, got: 0 })
  }

  // Evaluate the events that a reorg can still remove. They reach the view, and not the store.
  const [pending] = await Promise.allSettled([
    resolver.resolve(cache, final, {
      quota,
      operatorSet: operators,
      entries: snapshot.entries.filter((entry) => !isFinal(entry)),
      complaints: snapshot.complaints.filter((complaint) => !isFinal(complaint)),
    }),
  ])
  // Set the view before applying the final log: adopting a winner fetches its dealings from the
  // view's operators.
  if (pending.status === 'fulfilled')
    runtime.setView({
      pending: pending.value,
      latestTime: snapshot.latest.timestamp,
      operators,
      ...selectLeaves(
        { options: runtime.self.options, last: lastWinner(final), set: operators },
        leavesFor(cache, operators),
      ),
      keys: newestKeys(cache),
    })

  if (!isProvisional) await applyFinalLog(cache, final, snapshot.finalized)
  else if (progress.block !== undefined) await applyFinalLog(cache, progress.log, progress.block)
  // Thrown last, so that a pending entry that cannot be evaluated does not block final ones.
  if (pending.status === 'rejected') throw pending.reason

  resolver.isBehind = isProvisional
  resolver.waited = 0
  if (!isProvisional) resolver.postponed = 0
}

/** Whether this node may have to post an entry or a complaint, depending on what others post. */
function isUrgent({ state, view }: Runtime): boolean {
  const { attempts, complaints } = state()
  return (
    complaints.length > 0 || attempts.some(({ terms }) => terms.epoch >= view().pending.nextEpoch)
  )
}

async function skipToCheckpoint(
  cache: EpochCache,
  resolver: PendingResolver,
): Promise<'undecided' | undefined> {
  const { deps, state } = cache.runtime
  const lagSeconds = deps.checkpoints?.lagSeconds
  const { finalTime } = state()
  if (lagSeconds === undefined) return undefined
  const isDue = (seconds: number): boolean => resolver.isBehind || seconds - finalTime > lagSeconds
  // The clock only saves a request; the chain decides. The read that follows reports a failure.
  if (!isDue(deps.clock() / 1000)) return undefined
  const operatorSet = await deps.membership.current().catch(() => undefined)
  if (operatorSet === undefined || !isDue(operatorSet.block.timestamp)) return undefined
  const checkpoint = await fetchCheckpoint(cache, operatorSet, resolver.origin)
  if (checkpoint === undefined || checkpoint === 'undecided') return checkpoint
  await adopt(cache, resolver, checkpoint, operatorSet.block)
  return undefined
}

async function adopt(
  cache: EpochCache,
  resolver: PendingResolver,
  checkpoint: FetchedCheckpoint,
  final: BlockRef,
): Promise<void> {
  const { deps, state } = cache.runtime
  const { log, through, shares } = state()
  for (const set of checkpoint.sets)
    if (set.block.number <= final.number) cache.sets.set(set.block.hash, set)
  if (checkpoint.through.number <= through || checkpoint.log.nextEpoch < log.nextEpoch) return
  const [active] = checkpoint.log.winners
  if (active === undefined) return
  // Known predecessors stay, until the usual rules erase their shares. Outputs after the one that
  // the checkpoint follows were voided or repudiated.
  const parent = log.winners.findIndex(({ hash }) => hash === active.output.prev)
  // A gap may hide the repudiation of an unverified output, which anybody could then post again.
  const unverified = unverifiedLink(cache)?.successor.output.epoch ?? active.output.epoch
  const limit = Math.min(unverified, active.output.epoch)
  const kept = log.winners.filter((winner, i) =>
    parent >= 0 ? i <= parent : winner.output.epoch < limit && isSettled(winner, state()),
  )
  const winners = [...kept, ...checkpoint.log.winners]
  // The checkpoint does not say whether an output won that this node last saw undecided or unverified.
  // Its share may still be needed, so the log is read first, unless that fails in several polls.
  const skipsShare = shares.some(
    ({ epoch, output, status }) =>
      status === 'held' && epoch < active.output.epoch && !winners.some((w) => w.hash === output),
  )
  if (skipsShare && resolver.postponed++ < CHECKPOINT_POLLS) return
  advance(cache, 'verifiedEpoch', active)
  await applyFinalLog(cache, { ...checkpoint.log, winners }, checkpoint.through)
  const detail = {
    block: Number(checkpoint.through.number),
    originVerified: checkpoint.isOriginVerified,
  }
  deps.report({ level: 'info', event: 'checkpoint adopted', detail })
}

/** Stores the final log up to a block. */
async function applyFinalLog(cache: EpochCache, log: LogState, block: BlockRef): Promise<void> {
  const { runtime } = cache
  const { log: before, attempts } = runtime.state()
  reportNewWinner(runtime, before, log)
  const event = {
    type: 'log' as const,
    log,
    through: block.number,
    finalTime: block.timestamp,
    confirmations: cache.confirmations,
  }
  const writes = operatorSetWrites({ log, attempts }, cache.sets, cache.storedSets)
  const verdict = await runtime.apply([event], writes)
  if (verdict === 'valid') cache.storedSets = afterWrites(cache.storedSets, writes)
}

/**
 * The stored leaves that are valid for this set. An operator may have changed its key or
 * deregistered.
 */
function leavesFor(cache: EpochCache, set: OperatorSet): readonly Leave[] {
  const { deps, state } = cache.runtime
  const operators = operatorsByAddress(set.operators)
  const holding = state().leaves.filter((leave) => {
    const operator = operators.get(leave.operator)
    return (
      operator !== undefined && isActiveLeaveOf(deps.domain, operator, leave, set.block.timestamp)
    )
  })
  return sortByAddress(holding, (leave) => leave.operator)
}

function newestKeys({ keys, peerKeys }: EpochCache): ReadonlyMap<Address, Uint8Array> {
  return new Map(
    [...peerKeys.values(), keys.record].map(({ operator, encryptionKey }) => [
      operator,
      encryptionKey,
    ]),
  )
}

function reportNewWinner(runtime: Runtime, before: LogState, after: LogState): void {
  const last = lastWinner(after)
  const known = lastWinner(before)
  if (last !== undefined && last.hash !== known?.hash)
    runtime.deps.report({
      level: 'info',
      event: known && last.output.epoch < known.output.epoch ? 'output voided' : 'output final',
      epoch: last.output.epoch,
      detail: { output: last.hash, activateAt: last.output.activateAt },
    })
}
