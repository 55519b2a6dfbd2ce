/** Evaluates posts of the EpochLog, and reads the operator sets that decide them. @module */
import { mayBePruned } from '../../../sdk/chain/pruned.ts'
import type { BlockRef, Hash32, OperatorSet } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import {
  applyEvent,
  decidingBlock,
  inChainOrder,
  type LogState,
  type OperatorSets,
} from '../../../sdk/protocol/log.ts'
import type { OriginSearch } from '../../../sdk/protocol/origin.ts'
import type { LogEntry, LogSnapshot } from '../../../sdk/protocol/types.ts'
import type { EpochCache } from '../memory/cache.ts'
import { mustDefer, type ReadQuota } from './junk.ts'
import { canSkip, type SkipContext } from './unreadable.ts'

/** Posts evaluated between two pauses. Each entry costs a certificate verification. */
const POSTS_AT_ONCE = 4

type Context = SkipContext & { quota?: ReadQuota | undefined }
type Events = Pick<LogSnapshot, 'entries' | 'complaints'> & Context

export type PendingResolver = {
  /** Whether the last poll left entries unevaluated. */
  isBehind: boolean
  /** Polls spent waiting for peers to agree on a checkpoint. */
  waited: number
  /** Polls in which a checkpoint was passed over, because it would have erased a share. */
  postponed: number
  origin: OriginSearch
  /** The sets that were read for final entries which are not all evaluated yet. */
  finalSets: SetCache
  resolve(cache: EpochCache, start: LogState, events: Events): Promise<LogState>
}

/**
 * Caches the operator sets at the config blocks that posts name; `set` is `undefined` if the block
 * has none. `postBlock` is the block of the latest such post. While it is canonical, so are its
 * ancestors, and the result stays valid.
 */
type SetCache = Map<string, { set: OperatorSet | undefined; postBlock: Hash32 }>

/**
 * Evaluates the pending entries only when they have changed, since most polls return the same
 * events. When there are new ones, the operator sets of the older ones come from the cache.
 */
export function createPendingResolver(): PendingResolver {
  let known: { start: LogState; events: string; result: LogState } | undefined
  const setCache: SetCache = new Map()
  return {
    isBehind: false,
    waited: 0,
    postponed: 0,
    origin: {},
    finalSets: new Map(),
    resolve: async (cache, start, { entries, complaints, operatorSet, quota }) => {
      const events = [...entries, ...complaints]
        .map(({ block, logIndex }) => `${block.hash}/${logIndex}`)
        .join()
      if (known?.start === start && known.events === events) return known.result
      const postBlocks = new Set(entries.map(({ block }) => block.hash))
      for (const [block, { postBlock }] of setCache)
        if (!postBlocks.has(postBlock)) setCache.delete(block)
      const result = await resolve(
        cache,
        start,
        { entries, complaints, operatorSet, quota },
        setCache,
      )
      known = quota?.hasDeferred ? undefined : { start, events, result }
      return result
    },
  }
}

/**
 * @param covered - Called after the last event of each block. Evaluation continues from the state
 * that it returns. Not called once an entry was deferred: the result is then provisional.
 */
export async function resolve(
  cache: EpochCache,
  start: LogState,
  events: Events,
  setCache: SetCache,
  covered: (part: LogState, block: BlockRef) => LogState = (part) => part,
): Promise<LogState> {
  const { deps } = cache.runtime
  const ordered = inChainOrder(events)
  const lookup: Lookup = { ...events, setCache, failures: new Map() }
  let state = start
  for (const [i, event] of ordered.entries()) {
    const sets =
      event.entry === undefined ? NO_SETS : await setFor(cache, state, event.entry, lookup)
    state = applyEvent(deps.domain, state, event, sets)
    const { block } = event.at
    const isBlockDone = ordered[i + 1]?.at.block.number !== block.number
    if (isBlockDone && !events.quota?.hasDeferred) state = covered(state, block)
    if (i % POSTS_AT_ONCE === POSTS_AT_ONCE - 1) await deps.pause()
  }
  return state
}

/** `failures`: blocks whose state could not be read in this pass, by name. */
type Lookup = Context & { setCache: SetCache; failures: Map<string, unknown> }

const NO_SETS: OperatorSets = new Map()

/**
 * The operator set against which an entry is verified. Anyone can flood the log, so each config
 * block is read at most once: per poll for final entries, and for pending entries for as long as
 * one of them names it.
 */
async function setFor(
  cache: EpochCache,
  state: LogState,
  entry: LogEntry,
  { setCache, failures, quota, ...evidence }: Lookup,
): Promise<OperatorSets> {
  const block = decidingBlock(cache.runtime.deps.domain, state, entry)
  if (block === undefined) return NO_SETS
  const name = `${block.hash}/${block.number}/${block.timestamp}`
  const known = setCache.get(name)
  if (known === undefined && quota && mustDefer(cache, quota, state, entry, evidence.operatorSet))
    return NO_SETS
  let set = known?.set
  try {
    if (failures.has(name)) throw failures.get(name)
    if (known === undefined) set = await cache.operatorsAt(block)
  } catch (error) {
    failures.set(name, error)
    if (mayBePruned(error) && canSkip(cache, state, entry, evidence)) return NO_SETS
    reportUnreadable(cache, entry, block, error)
    throw error
  }
  setCache.set(name, { set, postBlock: entry.block.hash })
  if (set === undefined) return NO_SETS
  const { hash, number, timestamp } = set.block
  return new Map([[hash, { number, timestamp, operators: set.operators }]])
}

function reportUnreadable(
  cache: EpochCache,
  entry: LogEntry,
  block: BlockRef,
  error: unknown,
): void {
  const code = isEigenxError(error) ? error.code : 'INTERNAL'
  cache.runtime.deps.report({
    level: 'warn',
    event: 'an EpochLog entry cannot be verified: the operator set of its block cannot be read',
    epoch: entry.epoch,
    detail: { code, block: Number(block.number), ...hintOf(error) },
  })
}

function hintOf(error: unknown): { hint?: string } {
  return isEigenxError(error) && error.hint !== undefined ? { hint: error.hint } : {}
}
