import { createServer, type Server } from 'node:http'
import { afterEach, expect, it, vi } from 'vitest'
import { createProvider, type Provider } from '../../../sdk/chain/provider.ts'
import { unavailable } from '../../../sdk/chain/quorum.ts'
import { freezeTimers } from '../../kit/frozen-timers.ts'

const TIMEOUT_MS = 30_000
const servers: Server[] = []
afterEach(() => {
  for (const server of servers.splice(0)) server.closeAllConnections()
})

/**
 * It knows its chain and the newest block.
 * @param said - Its answer to everything else; none by default.
 */
async function startStalled(said?: object, status = 200): Promise<Provider> {
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      const { id, method }: { id: unknown; method: string } = JSON.parse(
        Buffer.concat(chunks).toString('utf8'),
      )
      if (method === 'eth_call' && said === undefined) return
      const answer = method === 'eth_call' ? said : { result: '0x1' }
      if (method === 'eth_call') response.statusCode = status
      response.end(JSON.stringify({ jsonrpc: '2.0', id, ...answer }))
    })
  }).unref()
  servers.push(server)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('the server has no port')
  return createProvider({
    url: `http://127.0.0.1:${address.port}`,
    chainId: 1,
    timeoutMs: TIMEOUT_MS,
    maxResponseBytes: 1024,
    maxConcurrent: 1,
  })
}

const timeout = { kind: 'fault', fault: 'timeout' }

it('a request’s timeout includes its time in the queue', async () => {
  const provider = await startStalled()
  await provider.request('eth_chainId', [])
  freezeTimers()
  const answers = Promise.all([1, 2, 3, 4].map(() => provider.request('eth_call', [])))
  await vi.advanceTimersByTimeAsync(TIMEOUT_MS)
  expect(await answers).toEqual([timeout, timeout, timeout, timeout])
})

it('a head request bypasses the queue', async () => {
  const provider = await startStalled()
  freezeTimers()
  const stalled = [1, 2].map(() => provider.request('eth_call', []))
  expect(await provider.request('eth_getBlockByNumber', ['latest', false], [], 'head')).toEqual({
    kind: 'value',
    value: '0x1',
  })
  await vi.advanceTimersByTimeAsync(TIMEOUT_MS)
  expect(await Promise.all(stalled)).toEqual([timeout, timeout])
})

it('a cancelled request leaves the queue', async () => {
  const provider = await startStalled()
  await provider.request('eth_chainId', [])
  freezeTimers()
  const first = provider.request('eth_call', [])
  const controller = new AbortController()
  const second = provider.request('eth_chainId', [], [controller.signal])
  const third = provider.request('eth_call', [], [AbortSignal.abort()])
  controller.abort()
  const cancelled = { kind: 'fault', fault: 'cancelled' }
  expect(await Promise.race([first, second])).toEqual(cancelled)
  expect(await third).toEqual(cancelled)
  await vi.advanceTimersByTimeAsync(TIMEOUT_MS)
  expect(await first).toEqual(timeout)
  expect(await provider.request('eth_chainId', [])).toMatchObject({ kind: 'value' })
})

it.each([
  ['geth', { code: 3, message: 'execution reverted: no', data: '0x08c379a0' }],
  ['Nethermind of 2024', { code: -32015, message: 'VM execution error.', data: 'Reverted 0x' }],
  ['Nethermind', { code: -32000, message: 'execution reverted', data: '0x' }],
  ['geth about wrong code', { code: -32000, message: 'invalid opcode: INVALID' }],
  ['anvil about wrong code', { code: -32003, message: 'EVM error StackUnderflow' }],
])('a call that the EVM ends is a revert, in the wording of %s', async (_node, error) => {
  const provider = await startStalled({ error })
  expect(await provider.request('eth_call', [])).toMatchObject({ kind: 'revert' })
})

it('a null error is ignored, and a failure of the node is a fault', async () => {
  const good = await startStalled({ result: '0x02', error: null })
  expect(await good.request('eth_call', [])).toEqual({ kind: 'value', value: '0x02' })
  const error = { code: -32000, message: 'EVM error FatalExternalError' }
  const failing = await startStalled({ error })
  expect(await failing.request('eth_call', [])).toEqual({ kind: 'fault', fault: 'refused' })
})

it.each([
  ['geth', 'header for hash not found'],
  ['geth', 'block range extends beyond current head block'],
  ['besu', 'Unknown block'],
  ['reth', 'block not found: hash 0x12'],
])('a lagging node behind a load balancer is retried: %s, %s', async (_n, message) => {
  const behind = { error: { code: -32000, message } }
  const said: { error?: object; result?: string } = { ...behind }
  const provider = await startStalled(said)
  const answer = provider.request('eth_call', [])
  setTimeout(() => Object.assign(said, { error: undefined, result: '0x02' }), 300)
  expect(await answer).toEqual({ kind: 'value', value: '0x02' })
})

it.each([
  ['geth', 'nonce too low: next nonce 5, tx nonce 4', 'nonce-too-low'],
  ['hardhat', 'Nonce too low. Expected nonce to be 38 but got 37.', 'nonce-too-low'],
  ['older Nethermind', 'OldNonce, Current nonce: 5, nonce of rejected tx: 4', 'nonce-too-low'],
  ['geth', 'already known', 'known'],
  ['besu', 'Known transaction', 'known'],
  ['erigon', 'existing txn with same hash', 'known'],
  ['geth', 'transaction gas price below minimum: gas tip cap 0', 'underpriced'],
  ['besu', 'Gas price below current base fee', 'underpriced'],
  ['erigon', 'INTERNAL_ERROR: could not replace existing tx', 'underpriced'],
  [
    'hardhat',
    'Transaction maxFeePerGas (1) is too low for the next block, which has a baseFeePerGas of 2',
    'underpriced',
  ],
  ['besu', 'Upfront gas cost exceeds account balance', 'no-funds'],
  ['hardhat', "Sender doesn't have enough funds to send tx.", 'no-funds'],
])('a transaction that %s refuses with "%s" is %s', async (_node, message, refusal) => {
  const provider = await startStalled({ error: { code: -32000, message } })
  expect(await provider.request('eth_call', [])).toEqual({
    kind: 'fault',
    fault: 'refused',
    refusal,
  })
})

it.each([
  [401, 'this key is not known', 'status 401'],
  [402, 'insufficient funds', 'status 402'],
  [403, 'origin not allowed', 'status 403'],
  [400, 'Invalid API key', 'access denied'],
  [200, 'Must be authenticated!', 'access denied'],
] as const)('status %i with the error %j is reported as %s', async (status, message, fault) => {
  const provider = await startStalled({ error: { code: -32600, message } }, status)
  expect(await provider.request('eth_call', [])).toEqual({ kind: 'fault', fault })
  expect(unavailable('a block', 1, 0, [fault]).hint).toContain('API key')
})
