/**
 * The app key from operators that run eigenx-kms-go. They publish no public shares, so no single partial
 * key can be verified. The search tries combinations of t until one matches the master public key.
 * @module
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { combineGrants, type Keys } from './combine.ts'
import type { Grant, QuorumRequest } from './types.ts'

/** Covers n - t Byzantine operators among 13, in about half a minute. */
const MAX_COMBINATIONS = 1000

/** Tries the combinations that include the newest grant. Those of the earlier ones alone have failed. */
export type GoSearch = (newest: Grant, earlier: readonly Grant[]) => Promise<Keys | undefined>

/** One search serves a whole round, and gives up after `MAX_COMBINATIONS`. */
export function createGoSearch(request: QuorumRequest): GoSearch {
  let triesLeft = MAX_COMBINATIONS
  return async (newest, earlier) => {
    for (const chosen of combinations(earlier, request.threshold - 1)) {
      if (triesLeft-- <= 0) return undefined
      const keys = combineGrants(request, [newest, ...chosen])
      if (keys !== undefined) return keys
      // Let pending responses be read between two combinations, so that they do not time out.
      await yieldToEventLoop()
    }
    return undefined
  }
}

function* combinations<T>(items: readonly T[], count: number): Generator<readonly T[]> {
  if (count === 0) yield []
  else
    for (let first = 0; first + count <= items.length; first++)
      for (const rest of combinations(items.slice(first + 1), count - 1))
        yield [...items.slice(first, first + 1), ...rest]
}
