/**
 * Keeps junk entries from using up a veto window. Anybody can post entries that each cost a chain
 * read. Under such a flood, a poll spends a limited time on them and defers the rest to later
 * polls, but still evaluates the entries that known operators signed. That result is provisional:
 * the node fetches dealings and complains on it, and stores none of it as final.
 * @module
 */
import type { Hash32, OperatorSet } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { isSignedBy } from '../../../sdk/protocol/digest.ts'
import { claimsOf, type LogState, lastWinner } from '../../../sdk/protocol/log.ts'
import { outputStatement } from '../../../sdk/protocol/messages.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { attemptIdOf, operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { LogEntry } from '../../../sdk/protocol/types.ts'
import type { EpochCache } from '../memory/cache.ts'
import type { Millis } from '../rules/state.ts'

/** Honest successors of one output name one config block, or a few if attempts compete. */
const MAX_CONFIG_BLOCKS = 4

/** `until`: the end of this poll's time for junk, counted from its first such read. */
export type ReadQuota = { until: Millis | undefined; hasDeferred: boolean }

/** @returns `undefined` unless the entries are a flood. */
export function quotaFor(
  { runtime }: EpochCache,
  entries: readonly LogEntry[],
): ReadQuota | undefined {
  if (entries.length <= MAX_CONFIG_BLOCKS) return undefined
  const blocks = new Map<Hash32, Set<string>>()
  for (const { output } of claimsOf(runtime.deps.domain, entries)) {
    const { hash, number, timestamp } = output.configBlock
    const named = blocks.get(output.prev) ?? new Set<string>()
    blocks.set(output.prev, named.add(`${hash}/${number}/${timestamp}`))
    if (named.size > MAX_CONFIG_BLOCKS) return { until: undefined, hasDeferred: false }
  }
  return undefined
}

/** Whether the operator set of this entry must wait for a later poll. The quota records that. */
export function mustDefer(
  cache: EpochCache,
  quota: ReadQuota,
  state: LogState,
  entry: LogEntry,
  operatorSet: OperatorSet,
): boolean {
  const { deps, self } = cache.runtime
  quota.until ??= deps.clock() + self.options.patienceMs
  if (deps.clock() <= quota.until || isSignedByKnownKeys(cache, state, entry, operatorSet))
    return false
  quota.hasDeferred = true
  return true
}

/** More signers than may be Byzantine, all valid. Stops at the first invalid signature. */
function isSignedByKnownKeys(
  { runtime, sets }: EpochCache,
  state: LogState,
  { body, outputHash }: LogEntry,
  operatorSet: OperatorSet,
): boolean {
  const { domain } = runtime.deps
  const { output, certificate } = parseCertifiedBody(body)
  const previous = lastWinner(state)?.output
  const n = (previous?.members ?? operatorSet.operators).length
  if (certificate.signatures.length <= n - thresholdOf(n)) return false
  const before = previous && sets.get(previous.configBlock.hash)
  const known = [operatorSet, before].map((set) => operatorsByAddress(set?.operators ?? []))
  const statement = outputStatement(domain, attemptIdOf(domain, output), outputHash)
  return certificate.signatures.every(({ operator, signature }) =>
    known.some((operators) => {
      const info = operators.get(operator)
      return info !== undefined && isSignedBy(info, statement, signature)
    }),
  )
}
