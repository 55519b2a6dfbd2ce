/**
 * An RPC provider that behaves like an ordinary full node: a loopback proxy that has the state, the bodies
 * and the events of the last 128 blocks only. Headers stay. Real nodes keep bodies and events for longer.
 * The errors for expired history and for an unknown method are those of geth 1.17.12.
 * @module
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'

const KEPT_BLOCKS = 128
const READS_STATE = ['eth_call', 'eth_getCode', 'eth_getBalance', 'eth_getTransactionCount']
const EXPIRED = { error: { code: 4444, message: 'pruned history unavailable' } }

export type PruningProvider = {
  url: string
  /** The node behind it. */
  target: string
  /** While set, nothing is pruned. */
  isArchive: boolean
  /** Nodes either leave out pruned events or refuse the request. Some prune only state. */
  oldEvents: 'omitted' | 'refused' | 'kept'
  /** The response to `eth_getBlockBy*` for an old block: error 4444, or null. */
  oldBlocks: 'refused' | 'null'
  /** Whether it has `eth_getHeaderByNumber` and `eth_getHeaderByHash`. */
  servesHeaders: boolean
  /** A method that fails for every block. */
  refuses?: string | undefined
  /** Prunes all that is older than the finalized block, as if a long time had passed. */
  prune(tag?: 'latest'): Promise<void>
  stop(): void
}

type Call = { id: unknown; method: string; params: unknown[] }
type Reply = { result?: unknown }

export async function startPruningProvider(target = ''): Promise<PruningProvider> {
  const forward = async (call: Omit<Call, 'id'>): Promise<Reply> => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, ...call })
    const headers = { 'content-type': 'application/json' }
    return (
      await fetch(provider.target, { method: 'POST', headers, body })
    ).json() as Promise<Reply>
  }
  const numbers = new Map<string, number>()
  let [floor, highest] = [0, 0]
  const learn = (header: unknown): void => {
    const { hash, number } = Object(header)
    if (typeof hash !== 'string') return
    numbers.set(hash, Number(number))
    highest = Math.max(highest, Number(number))
  }
  /** @param block - A tag, a number, or an object with `blockHash`. */
  const isPruned = async (block: unknown): Promise<boolean> => {
    const { blockHash } = Object(block)
    if (blockHash !== undefined && !numbers.has(blockHash))
      learn((await forward({ method: 'eth_getBlockByHash', params: [blockHash, false] })).result)
    const number = blockHash === undefined ? Number(block) : numbers.get(blockHash)
    return !provider.isArchive && Number(number) < Math.max(floor, highest - KEPT_BLOCKS)
  }
  const refuse = (message: string): object => ({ error: { code: -32000, message } })
  const readHeader = async ({ method, params }: Call): Promise<object> => {
    const message = `the method ${method} does not exist/is not available`
    if (!provider.servesHeaders) return { error: { code: -32601, message } }
    if (params.length > 1)
      return { error: { code: -32602, message: 'too many arguments, want at most 1' } }
    const reply = await forward({
      method: method.replace('Header', 'Block'),
      params: [params[0], false],
    })
    const { transactions, uncles, withdrawals, size, ...header } = Object(reply.result)
    return reply.result ? { result: header } : reply
  }
  const readBlock = async (call: Call): Promise<object> => {
    const reply = await forward(call)
    learn(reply.result)
    const isTag = !String(call.params[0]).startsWith('0x')
    if (isTag || !(await isPruned(Object(reply.result).number))) return reply
    return provider.oldBlocks === 'null' ? { result: null } : EXPIRED
  }
  const handleCall = async (call: Call): Promise<object> => {
    const { method, params } = call
    if (method === provider.refuses) return refuse('not available on this plan')
    if (method.startsWith('eth_getHeaderBy')) return readHeader(call)
    if (method.startsWith('eth_getBlockBy')) return readBlock(call)
    if (READS_STATE.includes(method) && (await isPruned(params[1] ?? 'latest')))
      return refuse('historical state is not available')
    const filter = Object(params?.[0])
    const isOld =
      method === 'eth_getLogs' &&
      provider.oldEvents !== 'kept' &&
      (await isPruned(filter.fromBlock ?? filter))
    if (isOld && provider.oldEvents === 'refused') return EXPIRED
    const reply = await forward(call)
    if (!isOld || !Array.isArray(reply.result)) return reply
    const gone = await Promise.all(reply.result.map(({ blockNumber }) => isPruned(blockNumber)))
    return { ...reply, result: reply.result.filter((_, index) => !gone[index]) }
  }
  const server = createServer(async (request, response) => {
    try {
      const call = (await json(request)) as Call
      const reply = { ...(await handleCall(call)), jsonrpc: '2.0', id: call.id }
      response.setHeader('content-type', 'application/json').end(JSON.stringify(reply))
    } catch {
      response.destroy()
    }
  }).listen(0, '127.0.0.1')
  server.keepAliveTimeout = 0
  await once(server, 'listening')
  const provider: PruningProvider = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    target,
    isArchive: false,
    oldEvents: 'omitted',
    oldBlocks: 'refused',
    servesHeaders: true,
    prune: async (tag) => {
      const final = await forward({
        method: 'eth_getBlockByNumber',
        params: [tag ?? 'finalized', false],
      })
      floor = Number(Object(final.result).number)
    },
    stop: () => server.close().closeAllConnections(),
  }
  return provider
}
