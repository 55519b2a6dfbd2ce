/**
 * Whether the RPC providers still have what a replay of the EpochLog reads. A restored operator
 * replays the log, unless a threshold of its peers serve a checkpoint.
 * @module
 */
import { ENTRY_POSTED_TOPIC } from '../../sdk/chain/abi/epoch-log.ts'
import { versionAbi } from '../../sdk/chain/abi/registries.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import { type EpochLogSource, readLogHead, readPageBefore } from '../../sdk/chain/log-pages.ts'
import { mayLackHistory } from '../../sdk/chain/pruned.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { Address, BlockRef } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import type { KmsConfig } from '../config/operator-toml.ts'

/** `block` is that of the log's first post. */
export type HistoryGap = { lacks: 'events' | 'state'; block: bigint }
export type History = HistoryGap | 'complete'

export const USE_ARCHIVE = 'Put archive providers into chain.rpc_urls.'

export const describeGap = ({ lacks, block }: HistoryGap): string =>
  `the RPC providers lack the old ${lacks} of block ${block}, where the EpochLog begins`

/**
 * Nodes prune the oldest blocks first, so the probe reads only the first post. A repeated probe
 * takes one RPC call, or two if past operator sets need old state.
 * @returns A probe, which throws EigenxError CHAIN_* during an outage.
 */
export function createHistoryProbe(
  reader: ChainReader,
  { avs, keyRegistrar }: KmsConfig['contracts'],
  domain: Domain,
): () => Promise<History> {
  const source = { epochLog: domain.epochLog, set: epochSetId(domain) }
  let origin: { block: bigint; needsState: boolean } | undefined
  return async () => {
    if (origin === undefined) {
      const latest = await reader.latestBlock()
      const { firstBlock } = await readLogHead({ reader, source }, latest)
      // A reorg can still move a post that is not final.
      if (firstBlock === 0n || firstBlock > (await reader.pinnedBlock()).number) return 'complete'
      const hasPastSets = avs === keyRegistrar && (await isVersion2(reader, avs, latest))
      origin = { block: firstBlock, needsState: !hasPastSets }
    }
    const { block, needsState } = origin
    const access = { reader, source, span: { blocks: 1n, successes: 0 } }
    const [first] = (await readPageBefore(access, block, block).catch(rethrowUnlessPruned)) ?? []
    if (first === undefined) {
      // Providers that also fail for a recent block have an outage.
      await readEntriesAt(reader, source, (await reader.latestBlock()).number)
      return { lacks: 'events', block }
    }
    if (needsState && !(await hasStateOf(reader, source.epochLog, { hash: first.log.blockHash })))
      return { lacks: 'state', block }
    return 'complete'
  }
}

export const readEntriesAt = (
  reader: ChainReader,
  { epochLog, set }: EpochLogSource,
  block: bigint,
): ReturnType<ChainReader['logs']> =>
  reader.logs({
    address: epochLog,
    topics: [ENTRY_POSTED_TOPIC, set],
    in: { fromBlock: block, toBlock: block },
  })

export async function isVersion2(
  reader: ChainReader,
  address: Address,
  block: BlockRef,
): Promise<boolean> {
  const call = contractAt(reader, { contract: 'contract', address, abi: versionAbi, block })
  return (await call('version', []).catch(refusalAsNothing('CONTRACT_UNEXPECTED'))) === 2n
}

/** A revert also proves that the state is available. */
export async function hasStateOf(
  reader: ChainReader,
  to: Address,
  block: Pick<BlockRef, 'hash'>,
): Promise<boolean> {
  return (await reader.call({ to, data: '0x', block }).catch(rethrowUnlessPruned)) !== undefined
}

export function rethrowUnlessPruned(error: unknown): undefined {
  if (!mayLackHistory(error)) throw error
}
