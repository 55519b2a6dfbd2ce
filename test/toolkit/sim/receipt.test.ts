import { expect, it, onTestFinished } from 'vitest'
import { devKey, send } from '../../../toolkit/sim/contracts/deploy.ts'
import { callNode, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { startRpcProxy } from '../../kit/rpc-proxy.ts'

it('a receipt arrives although its block comes during a slow call, and no block follows', async () => {
  const anvil = await startAnvil()
  onTestFinished(() => anvil.stop())
  await callNode(anvil.url, 'evm_setAutomine', [false])
  let misses = 0
  let mining: Promise<void> | undefined
  const proxy = await startRpcProxy(anvil.url, ({ method }) => {
    if (method === 'eth_getTransactionReceipt' && ++misses === 2) mining = mineBlocks(anvil.url, 1)
    return method === 'eth_getBlockByNumber' ? { delayMs: 500 } : undefined
  })
  onTestFinished(() => proxy.stop())
  const receipts = await send(proxy.url, devKey(0), [{ to: `0x${'11'.repeat(20)}`, data: '0x' }])
  await mining
  expect(receipts).toMatchObject([{ status: 'success', blockNumber: 1n }])
})

it('a transaction is sent only after its predecessor’s receipt, also if the node serves that receipt late', async () => {
  const anvil = await startAnvil()
  onTestFinished(() => anvil.stop())
  const events: string[] = []
  let polls = 0
  const proxy = await startRpcProxy(anvil.url, ({ method }, result) => {
    if (method === 'eth_sendRawTransaction') events.push('sent')
    if (method !== 'eth_getTransactionReceipt' || result === null) return undefined
    if (++polls <= 3) return { result: null }
    events.push('mined')
    return undefined
  })
  onTestFinished(() => proxy.stop())
  const call = { to: `0x${'11'.repeat(20)}`, data: '0x' } as const
  await send(proxy.url, devKey(0), [call, call])
  expect(events).toEqual(['sent', 'mined', 'sent', 'mined'])
})
