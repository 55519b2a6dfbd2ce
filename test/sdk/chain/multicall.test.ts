import { decodeFunctionData, encodeFunctionResult, multicall3Abi, numberToHex } from 'viem'
import { expect, it } from 'vitest'
import type { Hex } from '../../../sdk/bytes.ts'
import { batchCalls, MULTICALL3 } from '../../../sdk/chain/multicall.ts'
import { type Fault, RATE_LIMITED } from '../../../sdk/chain/provider.ts'
import { unavailable } from '../../../sdk/chain/quorum.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'

/** Every call returns its own data. Inside a batch, `failing` runs out of gas. */
function echo(data: Hex, failing?: Hex): Hex {
  const call = decodeFunctionData({ abi: multicall3Abi, data })
  if (call.functionName !== 'aggregate3') throw new Error('not a batch')
  const result = call.args[0].map(({ callData }) =>
    callData === failing
      ? { success: false, returnData: '0x' as const }
      : { success: true, returnData: callData },
  )
  return encodeFunctionResult({ abi: multicall3Abi, functionName: 'aggregate3', result })
}

const rejectWith = (fault: Fault) => (): never => {
  throw unavailable('a call', 1, 0, [fault])
}

async function requestsFor(
  count: number,
  multicall: (data: Hex) => Hex,
  chainId = 1,
): Promise<number> {
  let requests = 0
  const call: ChainReader['call'] = async ({ to, data }) => {
    requests++
    return { kind: 'value', value: to === MULTICALL3 ? multicall(data) : data }
  }
  const block = { hash: '0x01' } as const
  const batch = batchCalls({ call, chainId }, block)
  const inputs = Array.from({ length: count }, (_, i) => numberToHex(i, { size: 1 }))
  const to = numberToHex(1, { size: 20 })
  const answers = await Promise.all(inputs.map((data) => batch.call({ to, data, block })))
  expect(answers).toEqual(inputs.map((value) => ({ kind: 'value', value })))
  return requests
}

it('sends up to 192 calls as one request', async () => {
  expect([await requestsFor(192, echo), await requestsFor(193, echo)]).toEqual([1, 2])
})

it('repeats a failed call alone', async () => {
  expect(await requestsFor(5, (data) => echo(data, '0x03'))).toBe(2)
})

it('falls back to single calls without the contract, or when the batch is too large', async () => {
  expect(await requestsFor(5, () => '0x')).toBe(6)
  expect(await requestsFor(5, rejectWith('too-large'))).toBe(6)
})

it('does not multiply requests under a rate limit', async () => {
  await expect(requestsFor(5, rejectWith(RATE_LIMITED))).rejects.toThrow('rate limited')
})

it('does not trust the address on an unknown chain', async () => {
  expect(await requestsFor(5, echo, 4242)).toBe(5)
})
