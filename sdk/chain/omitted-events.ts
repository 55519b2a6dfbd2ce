/** Some nodes leave pruned events out of a response, without an error. Tells that from a contradiction. Pure. @module */
import { type ChainLog, canonicalLogs } from './wire.ts'

/** A provider must keep the events of this many final blocks: a day on Ethereum. */
const KEPT_BLOCKS = 7200n

/**
 * Whether pruning explains why one provider's events differ from another's.
 * A provider that has more old events than the others may be the only archive node, whatever their age.
 */
export function differsByPruning(
  own: readonly ChainLog[],
  others: readonly ChainLog[],
  finalNumber: bigint,
): boolean {
  if (findPrunedBlock(own, others) !== undefined) return true

  const prunedBlock = findPrunedBlock(others, own)
  return prunedBlock !== undefined && prunedBlock < finalNumber - KEPT_BLOCKS
}

/** Nodes prune whole blocks, oldest first. @returns The newest block that `rest` lacks, if it is such a rest of `all`. */
function findPrunedBlock(all: readonly ChainLog[], rest: readonly ChainLog[]): bigint | undefined {
  const prunedBlock = all[all.length - rest.length - 1]?.blockNumber
  if (prunedBlock === undefined) return undefined

  const later = all.filter(({ blockNumber }) => blockNumber > prunedBlock)
  return canonicalLogs(later) === canonicalLogs(rest) ? prunedBlock : undefined
}
