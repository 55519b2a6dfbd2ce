/**
 * Evaluates the EpochLog against the operator set of each entry's own block, as operators do.
 *
 * The first output determines the master key, so its set is always read at the block that it names.
 * If it were verified against today's set, operators who registered later could post a first output
 * of their own. Later outputs keep the same master public key, so their sets are only sampled: a
 * set that is equal at two blocks is assumed to be unchanged between them. An entry that fails
 * under that assumption is verified again with the set of its own block.
 *
 * A set that never changed thus costs one read of old state, and a year of epochs a few dozen.
 * @module
 */

import {
  applyEvent,
  claimsOf,
  decidingBlock,
  inChainOrder,
  type LogEvents,
  type LogState,
} from '../protocol/log.ts'
import type { Domain } from '../protocol/types.ts'
import type { BlockRef, OperatorSet } from './types.ts'

/**
 * Keyed by hash, number and timestamp, because a post may pair a real hash with a false time.
 * `undefined`: the chain has no such block, or no usable set there.
 */
export type OperatorSetCache = Map<string, OperatorSet | undefined>

export type PastSetsInput = {
  domain: Domain
  /** The state before `events`. */
  start: LogState
  events: LogEvents
  operatorSet: OperatorSet
  /** Sets that were read earlier; new ones are added. */
  known: OperatorSetCache
  /** @throws EigenxError CHAIN_* if the set cannot be read */
  readSetAt(block: BlockRef): Promise<OperatorSet | undefined>
}

/** @throws EigenxError CHAIN_* */
export async function resolveByPastSets(input: PastSetsInput): Promise<LogState> {
  const { domain, events } = input
  const blocks = claimsOf(domain, events.entries).map(({ output }) => output.configBlock)
  let state = input.start
  for (const event of inChainOrder(events)) {
    const block = event.entry && decidingBlock(domain, state, event.entry)
    // Verifying a certificate takes milliseconds: a long replay must not block other requests.
    if (block !== undefined) await new Promise((resolve) => setTimeout(resolve))
    const applyWith = (set: OperatorSet | undefined): LogState => {
      const { operators } = set ?? {}
      return applyEvent(
        domain,
        state,
        event,
        new Map(block && operators && [[block.hash, { ...block, operators }]]),
      )
    }
    const isFirst = state.winners.length === 0
    const applied = applyWith(block && !isFirst ? await inferSet(input, blocks, block) : undefined)
    state =
      block === undefined || applied !== state ? applied : applyWith(await readSet(input, block))
  }
  return state
}

async function readSet(
  { known, readSetAt }: PastSetsInput,
  block: BlockRef,
): Promise<OperatorSet | undefined> {
  const name = blockKeyOf(block)
  if (!known.has(name)) known.set(name, await readSetAt(block))
  return known.get(name)
}

export const blockKeyOf = ({ hash, number, timestamp }: BlockRef): string =>
  `${hash}/${number}/${timestamp}`

/** Bisects until the sets read before and after the block are equal, and returns that set. */
async function inferSet(
  input: PastSetsInput,
  blocks: readonly BlockRef[],
  { number }: BlockRef,
): Promise<OperatorSet | undefined> {
  for (;;) {
    const sets = [...input.known.values(), input.operatorSet]
      .filter((set) => set !== undefined)
      .sort((a, b) => Number(a.block.number - b.block.number))
    const before = sets.findLast(({ block }) => block.number <= number)
    const after = sets.find(({ block }) => block.number >= number)
    if (before === undefined || after === undefined) return undefined
    if (keysOf(before) === keysOf(after)) return before
    const between = blocks.filter(
      (block) =>
        !input.known.has(blockKeyOf(block)) &&
        block.number > before.block.number &&
        block.number < after.block.number,
    )
    const middle = between[Math.floor(between.length / 2)]
    if (middle === undefined) return undefined
    await readSet(input, middle)
  }
}

function keysOf({ operators }: OperatorSet): string {
  return JSON.stringify(operators.map(({ address, signingKey }) => [address, signingKey]))
}
