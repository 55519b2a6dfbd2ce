/**
 * Whether an entry can be skipped although the operator set of its config block cannot be read.
 * See docs/explanation/checkpoints.md, "Entries that name a pruned block".
 * @module
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { OperatorSet } from '../../../sdk/chain/types.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { type LogState, lastWinner } from '../../../sdk/protocol/log.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { hasRegisteredSigners, isForged } from '../../../sdk/protocol/signers.ts'
import { isOrigin } from '../../../sdk/protocol/terms.ts'
import type { LogEntry } from '../../../sdk/protocol/types.ts'
import type { EpochCache } from '../memory/cache.ts'

/** For this long, the signers of a genuine origin are taken to be still registered. */
const RECENT_SECONDS = 3600

export type SkipContext = {
  operatorSet: OperatorSet
  /** All entries up to the head, unless the log is being replayed in slices. */
  toHead?: readonly LogEntry[] | undefined
}

/** @param entry - Well formed, and consistent with its position in the log. */
export function canSkip(
  { runtime, sets }: EpochCache,
  state: LogState,
  entry: LogEntry,
  { operatorSet, toHead }: SkipContext,
): boolean {
  const { domain, checkpoints } = runtime.deps
  const certified = parseCertifiedBody(entry.body)
  const previous = lastWinner(state)
  if (previous !== undefined) {
    const before = sets.get(previous.output.configBlock.hash)
    return before !== undefined && isForged(domain, certified, previous, { before, operatorSet })
  }
  const pinned = checkpoints?.masterPublicKey
  if (pinned !== undefined) return !equalBytes(pinned, certified.output.mpk)
  if (hasRegisteredSigners(domain, certified, operatorSet)) return false
  if (operatorSet.block.timestamp - entry.block.timestamp <= RECENT_SECONDS) return true
  // The founders may all have been replaced. Today's operators have then signed a reshare of that key.
  const isReshare = ({ body }: LogEntry): boolean => {
    const later = unlessRefused(() => parseCertifiedBody(body))
    return (
      later !== undefined &&
      !isOrigin(later.output) &&
      equalBytes(later.output.mpk, certified.output.mpk) &&
      hasRegisteredSigners(domain, later, operatorSet)
    )
  }
  return toHead !== undefined && !toHead.some(isReshare)
}
