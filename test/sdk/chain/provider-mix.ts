/** The real reader over three in-process RPC providers, which differ in what they know of old blocks. @module */
import { type Abi, decodeFunctionData, encodeFunctionResult, numberToHex } from 'viem'
import { vi } from 'vitest'
import type { Hex } from '../../../sdk/bytes.ts'
import { appControllerAbi } from '../../../sdk/chain/abi/app-controller.ts'
import { epochLogAbi } from '../../../sdk/chain/abi/epoch-log.ts'
import { appRegistryV2Abi } from '../../../sdk/chain/abi/registries.ts'
import * as providers from '../../../sdk/chain/provider.ts'
import { type ChainReader, createChainReader, matchesFilter } from '../../../sdk/chain/reader.ts'
import type { BlockRef } from '../../../sdk/chain/types.ts'
import type { ChainLog } from '../../../sdk/chain/wire.ts'

const KINDS = ['archive', 'error 4444', 'empty list', 'down', 'lying'] as const
/** `hides` is an archive node that imitates `empty list` in the requests for events that it chooses. */
export type Kind = (typeof KINDS)[number] | { hides: (events: readonly ChainLog[]) => boolean }
export type Mix = readonly Kind[]

export const ORDERED_MIXES = KINDS.flatMap((first) =>
  KINDS.flatMap((second) => KINDS.map((third) => [first, second, third])),
)
export const MIXES: Mix[] = ORDERED_MIXES.filter((mix) => `${mix}` === `${mix.toSorted()}`)

export const countOf = (mix: Mix, ...kinds: Kind[]): number =>
  mix.filter((kind) => kinds.includes(kind)).length

export const blockAt = (number: number | bigint): BlockRef => ({
  number: BigInt(number),
  hash: numberToHex(number, { size: 32 }),
  timestamp: 12 * Number(number),
})
export const HEAD = blockAt(9000)
const FIRST_KEPT_BLOCK = 1000n

export type Chain = { events: readonly ChainLog[]; call(data: Hex): Response }
type Response = providers.RpcResult<unknown>
type Views = Record<string, (...args: never[]) => unknown>

const abi: Abi = [...appControllerAbi, ...appRegistryV2Abi, ...epochLogAbi]
const EXPIRED: Response = { kind: 'fault', fault: 'pruned history' }

/** @param views - The contracts' functions. Any other call reverts. */
export function createChain(events: readonly ChainLog[], views: Views): Chain {
  const evaluate = (data: Hex): Response => {
    try {
      const { functionName, args } = decodeFunctionData({ abi, data })
      const result = views[functionName]?.(...(args as never[]))
      return { kind: 'value', value: encodeFunctionResult({ abi, functionName, result }) }
    } catch {
      return { kind: 'revert' }
    }
  }
  const results = new Map<Hex, Response>()
  const call = (data: Hex): Response => {
    const result = results.get(data) ?? evaluate(data)
    results.set(data, result)
    return result
  }
  return { events, call }
}

/** @returns With the reader, the providers that its alarms have named. */
export async function connect(
  chain: Chain,
  mix: Mix,
): Promise<{ reader: ChainReader; accused: Kind[] }> {
  const spy = vi.spyOn(providers, 'createProvider')
  for (const [index, kind] of mix.entries())
    spy.mockReturnValueOnce({
      request: async (method, [first]) => respond({ chain, kind, index }, method, first),
    })
  const accused: Kind[] = []
  const reader = createChainReader({
    rpcUrls: mix.map((_, index) => `http://127.0.0.1/${index}`),
    quorum: 2,
    chainId: 1,
    onAlarm: ({ provider }) => accused.push(...mix.slice(provider, provider + 1)),
  })
  spy.mockRestore()
  if (countOf(mix, 'down') < 2) await reader.pinnedBlock()
  return { reader, accused }
}

/** Each lying provider has its own lie, since a quorum that colludes can forge anything. */
type Node = { chain: Chain; kind: Kind; index: number }

function respond(node: Node, method: string, parameter: unknown): Response {
  if (node.kind === 'down') return { kind: 'fault', fault: 'unreachable' }
  if (method === 'eth_call') return node.chain.call(Object(parameter).data)
  if (method === 'eth_getLogs') return listEvents(node, parameter)
  return findHeader(node, method, String(parameter))
}

function findHeader({ kind, index }: Node, method: string, name: string): Response {
  const block = name.startsWith('0x') ? blockAt(BigInt(name)) : HEAD
  const isOld = block.number < FIRST_KEPT_BLOCK
  const needsOldBody = isOld && method.startsWith('eth_getBlock')
  if (needsOldBody && kind === 'error 4444') return EXPIRED
  if (needsOldBody && kind === 'empty list') return toResponse(null)
  return toResponse(isOld && kind === 'lying' ? { ...block, timestamp: index } : block)
}

function listEvents({ chain, kind, index }: Node, parameter: unknown): Response {
  const {
    address,
    topics,
    blockHash,
    fromBlock = blockHash,
    toBlock = blockHash,
  } = Object(parameter)
  const range = { fromBlock: BigInt(fromBlock), toBlock: BigInt(toBlock) }
  if (kind === 'error 4444' && range.fromBlock < FIRST_KEPT_BLOCK) return EXPIRED

  const events = chain.events.filter((log) => matchesFilter(log, { address, topics, in: range }))
  if (kind === 'lying')
    return toResponse(
      events.map((log) => ({
        ...log,
        data: `${numberToHex(90 + index, { size: 32 })}${log.data.slice(66)}`,
      })),
    )

  const omits = typeof kind === 'object' ? kind.hides(events) : kind === 'empty list'
  return toResponse(events.filter((log) => !omits || log.blockNumber >= FIRST_KEPT_BLOCK))
}

function toResponse(result: unknown): Response {
  const json = JSON.stringify(result, (_, value: unknown) =>
    typeof value === 'number' || typeof value === 'bigint' ? numberToHex(value) : value,
  )
  return { kind: 'value', value: JSON.parse(json) }
}
