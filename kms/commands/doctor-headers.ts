/** The check of `kms doctor` that each RPC provider can serve a block's header after history expiry. @module */
import { blockRequest, isTemporary } from '../../sdk/chain/expired-blocks.ts'
import { readLogHead } from '../../sdk/chain/log-pages.ts'
import { createProvider, type Provider } from '../../sdk/chain/provider.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { BlockRef, Hash32 } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { ChecklistItem } from '../membership/membership.ts'

const MAX_HEADER_BYTES = 64 * 1024

/**
 * Warnings only, because a provider that keeps every block needs no header method. Requests the block
 * of the set's first post, which expires before the releases that were made for the set.
 * @throws EigenxError CHAIN_*
 */
export async function checkHeaders(
  reader: ChainReader,
  { chain, contracts }: KmsConfig,
): Promise<ChecklistItem[]> {
  const final = await reader.pinnedBlock()
  const source = { epochLog: contracts.epochLog, set: epochSetId(contracts) }
  const head = await readLogHead({ reader, source }, final).catch(refusalAsNothing())
  const { rpcUrls, chainId, timeoutMs } = chain
  const limits = { timeoutMs, maxResponseBytes: MAX_HEADER_BYTES, maxConcurrent: 1 }
  const problems = await Promise.all(
    rpcUrls.map((url) =>
      findProblem(createProvider({ url, chainId, ...limits }), head?.firstBlock || final.number),
    ),
  )
  return problems.flatMap((problem, index) =>
    problem === undefined
      ? []
      : { done: false, optional: true, text: `RPC provider ${index + 1} ${problem}`, next: '' },
  )
}

async function findProblem(provider: Provider, number: bigint): Promise<string | undefined> {
  const readHeader = async (name: bigint | Hash32): Promise<BlockRef | string> => {
    const { method, params, parse } = blockRequest('Header', name)
    const response = await provider.request(method, params)
    if (response.kind === 'fault' && isTemporary(response.fault))
      return `could not be tested for ${method} (${response.fault})`
    const header = response.kind === 'value' ? parse(response.value) : undefined
    const cause = response.kind === 'fault' ? response.fault : 'no valid header'
    return (
      header ??
      `does not serve ${method} for block ${number} (${cause}): unless this provider keeps all old blocks, replace it, or history expiry will stop the apps with old releases`
    )
  }
  const byNumber = await readHeader(number)
  const result = typeof byNumber === 'string' ? byNumber : await readHeader(byNumber.hash)
  return typeof result === 'string' ? result : undefined
}
