/**
 * History expiry (EIP-4444): a node drops the bodies of old blocks, and keeps their headers. For such a
 * block, `eth_getBlockBy*` gives error 4444 or null, and only `eth_getHeaderBy*` gives the header.
 * Many providers lack the header methods, so the block is always requested first. Pure.
 * @module
 */
import { numberToHex } from 'viem'
import { type Fault, NO_HEADER, type RpcResult } from './provider.ts'
import { OUTAGES } from './quorum.ts'
import type { BlockRef, Hash32 } from './types.ts'
import { parseHeader } from './wire.ts'

/** The value `undefined` is a JSON-RPC null. */
type BlockResponse = RpcResult<BlockRef | undefined>

type BlockRequest = {
  method: string
  params: readonly unknown[]
  parse: (value: unknown) => BlockRef | undefined
}

/** The header of another block than `name` counts as malformed. */
export function blockRequest(part: 'Block' | 'Header', name: bigint | Hash32): BlockRequest {
  const isHash = typeof name === 'string'
  const id = isHash ? name : numberToHex(name)
  return {
    method: `eth_get${part}By${isHash ? 'Hash' : 'Number'}`,
    params: part === 'Block' ? [id, false] : [id],
    parse: (value) => {
      const block = parseHeader(value)
      return (isHash ? block?.hash : block?.number) === name ? block : undefined
    },
  }
}

/** Gateways may replace error 4444 by an error of their own. */
const REFUSALS: readonly Fault[] = ['pruned history', 'refused', 'lacks the block']

export const mayHaveExpired = (block: BlockResponse): boolean =>
  block.kind === 'fault'
    ? REFUSALS.includes(block.fault)
    : block.kind === 'value' && block.value === undefined

const TEMPORARY: readonly Fault[] = [
  ...OUTAGES,
  'timeout',
  'status 502',
  'status 503',
  'status 504',
]

/** Such a failure does not show whether the provider has the header. */
export const isTemporary = (fault: Fault): boolean => TEMPORARY.includes(fault)

/**
 * One provider's vote, from its responses for a block that may have expired and for its header.
 * @param mustExist - The block lies below an agreed head, so null or "not found" cannot mean "no such block".
 */
export function chooseResponse(
  block: BlockResponse,
  header: BlockResponse,
  mustExist: boolean,
): BlockResponse {
  if (header.kind === 'value' && header.value !== undefined) return header
  if (header.kind === 'fault' && isTemporary(header.fault)) return header
  const fault = block.kind === 'fault' ? block.fault : 'lacks the block'
  const hasExpired = fault === 'pruned history' || (mustExist && fault === 'lacks the block')
  return hasExpired ? { kind: 'fault', fault: NO_HEADER } : block
}
