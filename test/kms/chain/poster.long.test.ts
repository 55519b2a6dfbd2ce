import { inspect } from 'node:util'
import { numberToHex, parseTransaction } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { createEpochLogPort } from '../../../kms/chain/epoch-log-port.ts'
import { createPoster, type Poster, type PosterConfig } from '../../../kms/chain/poster.ts'
import type { EpochLogPort } from '../../../kms/epoch/ports.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import {
  type Devnet,
  deployDevnet,
  devAddress,
  devKey,
  submit,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { NEVER_MS } from '../../kit/frozen-timers.ts'
import { startRpcProxy, type Tamper } from '../../kit/rpc-proxy.ts'

const SECRET = 'key-never-to-be-seen-5521'
const GWEI = 1_000_000_000n
let anvil: Anvil
let devnet: Devnet
let reader: ChainReader
let sets = 0

beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployDevnet({ rpcUrl: anvil.url })
  reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
})

afterAll(async () => {
  reader.close()
  await anvil.stop()
})

const opened: { stop(): Promise<void> | void }[] = []
afterEach(async () => {
  await callNode(anvil.url, 'evm_setAutomine', [true])
  for (const item of opened.splice(0)) await item.stop()
  await callNode(anvil.url, 'anvil_dropAllTransactions')
})

type Opened = { port: EpochLogPort; poster: Poster }

function openPort(config: Partial<PosterConfig> = {}, key = devKey(7)): Opened {
  const poster = createPoster({
    rpcUrls: [anvil.url],
    quorum: 1,
    chainId: 31337,
    account: privateKeyToAccount(key),
    pollMs: 20,
    replaceAfterMs: 150,
    giveUpAfterMs: 10_000,
    ...config,
  })
  opened.push({ stop: () => poster.close() })
  const { epochLog, avs } = devnet
  const port = createEpochLogPort({ reader, poster, epochLog, avs, operatorSetId: 200 + sets++ })
  return { port, poster }
}

/** A poster on a chain that mines nothing. Its clock advances by one step with each broadcast's first poll. */
async function openStalled(steps: number, config: Partial<PosterConfig> = {}) {
  await callNode(anvil.url, 'evm_setAutomine', [false])
  const proxy = await startRpcProxy(anvil.url, () => undefined, SECRET)
  opened.push(proxy)
  const now = (): number =>
    proxy.calls.filter((_, i) => proxy.calls[i - 1]?.method === 'eth_sendRawTransaction').length
  const timing = { now, replaceAfterMs: 1, giveUpAfterMs: steps, pollMs: 1, timeoutMs: NEVER_MS }
  return { ...openPort({ rpcUrls: [proxy.url], ...timing, ...config }), proxy }
}

/** Like `openStalled`, but the test advances the clock, once the poster waits for a receipt. */
async function openWithManualClock(config: Partial<PosterConfig>) {
  let nowMs = 0
  const { port, proxy } = await openStalled(10_000, { now: () => nowMs, pollMs: 20, ...config })
  const advanceClock = async (ms: number) => {
    await expect
      .poll(() => proxy.calls.map(({ method }) => method))
      .toContain('eth_getTransactionReceipt')
    nowMs += ms
  }
  return { port, advanceClock }
}

const hashOf = (byte: number): Hash32 => `0x${byte.toString(16).padStart(2, '0').repeat(32)}`
const entryOf = (epoch: number, length = 100) => ({
  epoch,
  prev: hashOf(0),
  outputHash: hashOf(epoch),
  body: new Uint8Array(length).fill(epoch),
})
const epochsOf = async (port: EpochLogPort) =>
  (await port.read(0n)).entries.map(({ epoch }) => epoch)
const nonceOf = async (index: number) =>
  Number(await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(index), 'latest']))

type PoolTransaction = { maxFeePerGas: string; maxPriorityFeePerGas: string; hash: string }

async function pooled(index: number): Promise<PoolTransaction[]> {
  const pool = (await callNode(anvil.url, 'txpool_content')) as {
    pending: Record<string, Record<string, PoolTransaction>>
  }
  const entries = Object.entries(pool.pending)
  const mine = entries.find(([address]) => address.toLowerCase() === devAddress(index))
  return Object.values(mine?.[1] ?? {})
}

describe('a post', () => {
  it('is in the log when the promise resolves', async () => {
    const { port } = openPort()
    await port.post(entryOf(1))
    await port.complain({ epoch: 1, body: new Uint8Array([1, 2, 3]) })
    const { entries, complaints } = await port.read(0n)
    expect(entries).toMatchObject([{ ...entryOf(1), poster: devAddress(7) }])
    expect(complaints).toMatchObject([{ epoch: 1, body: new Uint8Array([1, 2, 3]) }])
  })

  it('is not sent again if the log already has it, from any sender', async () => {
    const { port } = openPort()
    await port.post(entryOf(1))
    await port.complain({ epoch: 1, body: new Uint8Array([1]) })
    const nonce = await nonceOf(7)
    await port.post(entryOf(1))
    await port.complain({ epoch: 1, body: new Uint8Array([1]) })
    expect(await nonceOf(7)).toBe(nonce)
    expect(await epochsOf(port)).toEqual([1])
    await port.post({ ...entryOf(1), body: new Uint8Array([9]) })
    expect(await epochsOf(port)).toEqual([1, 1])
  })

  it('concurrent posts are all mined', async () => {
    const { port } = openPort()
    await Promise.all([port.post(entryOf(1)), port.post(entryOf(2)), port.post(entryOf(3))])
    expect((await epochsOf(port)).sort()).toEqual([1, 2, 3])
  })
})

describe('a transfer through a provider', () => {
  async function transfer(tamper: Tamper) {
    const proxy = await startRpcProxy(anvil.url, tamper, SECRET)
    opened.push(proxy)
    const { poster } = openPort({ rpcUrls: [proxy.url] })
    await poster.send({ to: devAddress(8), data: '0x' }, 'a transfer')
    const sent = proxy.calls.find(({ method }) => method === 'eth_sendRawTransaction')
    return parseTransaction(sent?.params[0] as `0x${string}`)
  }

  it.each([
    [10_000_000n, 30_000_000n, 12_000_000n],
    [14_815_000n, 30_000_000n, 16_777_216n],
    [9_000_000n, 10_000_000n, 10_000_000n],
    [20_000_000n, 22_000_000n, 22_000_000n],
    [20_000_000n, 30_000_000n, 24_000_000n],
  ])(
    'with an estimate of %s and blocks of %s gas has the limit %s',
    async (estimate, block, limit) => {
      const { gas } = await transfer(({ method }, result) => {
        if (method === 'eth_estimateGas') return { result: numberToHex(estimate) }
        if (method !== 'eth_getBlockByNumber') return undefined
        return { result: { ...Object(result), gasLimit: numberToHex(block) } }
      })
      expect(gas).toBe(limit)
    },
  )

  it.each(['eth_estimateGas', 'eth_sendRawTransaction'])(
    'that refuses %s fails with the provider’s reason, without the API key',
    async (refused) => {
      const error = { code: -32000, message: `gas cap\n16777216 exceeded for ${SECRET}` }
      await expect(
        transfer(({ method }) => (method === refused ? { error } : undefined)),
      ).rejects.toThrow('(provider 1 says: gas cap 16777216 exceeded for [redacted])')
    },
  )
})

describe('a transaction that is not mined', () => {
  it('is replaced under its nonce with a higher fee, and counts once', async () => {
    const { port, advanceClock } = await openWithManualClock({ replaceAfterMs: 150 })
    const nonce = await nonceOf(7)
    const posted = port.post(entryOf(1))
    await expect.poll(async () => (await pooled(7)).length).toBe(1)
    const [first] = await pooled(7)
    await advanceClock(150)
    await expect.poll(async () => (await pooled(7))[0]?.hash).not.toBe(first?.hash)
    const pool = await pooled(7)
    expect(pool).toHaveLength(1)
    expect(BigInt(pool[0]?.maxFeePerGas ?? 0)).toBeGreaterThan(BigInt(first?.maxFeePerGas ?? 0))
    await mineBlocks(anvil.url, 1)
    await posted
    expect(await epochsOf(port)).toEqual([1])
    expect(await nonceOf(7)).toBe(nonce + 1)
  })

  it('is rebroadcast unchanged after its node dropped it', async () => {
    const { port, advanceClock } = await openWithManualClock({
      replaceAfterMs: 60_000,
      resendAfterMs: 1500,
    })
    const posted = port.post(entryOf(1))
    await expect.poll(async () => (await pooled(7)).length).toBe(1)
    const [first] = await pooled(7)
    await callNode(anvil.url, 'anvil_dropAllTransactions', [])
    expect(await pooled(7)).toEqual([])
    await advanceClock(1500)
    await expect.poll(async () => (await pooled(7))[0]?.hash).toBe(first?.hash)
    await mineBlocks(anvil.url, 1)
    await posted
    expect(await epochsOf(port)).toEqual([1])
  })

  it('outbids another pending transaction with the same nonce', async () => {
    await callNode(anvil.url, 'evm_setAutomine', [false])
    // Left by an earlier life of this operator: fee 100 gwei, tip 1 gwei.
    await submit(anvil.url, devKey(8), [{ to: devAddress(1), data: '0x', gas: 21_000n }])
    const [stuck] = await pooled(8)
    // Longer than the poll waits: an underpriced transaction is replaced at once.
    const { port } = openPort({ replaceAfterMs: 60_000, giveUpAfterMs: 90_000 }, devKey(8))
    const posted = port.post(entryOf(1))
    await expect.poll(async () => (await pooled(8))[0]?.hash).not.toBe(stuck?.hash)
    await mineBlocks(anvil.url, 1)
    await posted
    expect(await epochsOf(port)).toEqual([1])
  })

  it('is not sent again if an earlier run’s transaction with its nonce gets mined', async () => {
    await callNode(anvil.url, 'evm_setAutomine', [false])
    await submit(anvil.url, devKey(8), [{ to: devAddress(1), data: '0x', gas: 21_000n }])
    const proxy = await startRpcProxy(anvil.url, () => undefined, SECRET)
    opened.push(proxy)
    const { port } = openPort({ rpcUrls: [proxy.url], maxFeePerGas: 3n * GWEI }, devKey(8))
    const failed = expect(port.post(entryOf(1))).rejects.toThrow(/another transaction took its/)
    const sent = () => proxy.calls.filter(({ method }) => method === 'eth_sendRawTransaction')
    await expect.poll(() => sent().length).toBeGreaterThan(0)
    await mineBlocks(anvil.url, 1)
    await failed
    expect(await pooled(8)).toEqual([])
  })

  it('stays pending if no node accepts a higher fee', async () => {
    await callNode(anvil.url, 'evm_setAutomine', [false])
    let sent = 0
    const capped: Tamper = ({ method }) =>
      method === 'eth_sendRawTransaction' && ++sent > 1
        ? // geth with --rpc.txfeecap.
          {
            error: {
              code: -32000,
              message: 'tx fee (1.25 ether) exceeds the configured cap (1.00 ether)',
            },
          }
        : undefined
    const proxy = await startRpcProxy(anvil.url, capped, SECRET)
    opened.push(proxy)
    const { port } = openPort({ rpcUrls: [proxy.url] })
    const posted = port.post(entryOf(1))
    await expect.poll(() => sent).toBeGreaterThan(2)
    await mineBlocks(anvil.url, 1)
    await posted
    expect(await epochsOf(port)).toEqual([1])
  })

  it('a transaction that misses its deadline fails with an error that names the write', async () => {
    const { port } = await openStalled(2)
    await expect(port.post(entryOf(4))).rejects.toMatchObject({
      code: 'CHAIN_WRITE_FAILED',
      details: { what: 'the output of epoch 4' },
      message: expect.stringMatching(/not mined in time/),
    })
  })

  it('never offers more than the ceiling', async () => {
    const ceiling = 3n * GWEI
    const { port } = await openStalled(9, { maxFeePerGas: ceiling })
    await expect(port.post(entryOf(1))).rejects.toMatchObject({ code: 'CHAIN_WRITE_FAILED' })
    expect(await pooled(7)).toHaveLength(1)
    for (const { maxFeePerGas, maxPriorityFeePerGas } of await pooled(7)) {
      expect(BigInt(maxFeePerGas)).toBeLessThanOrEqual(ceiling)
      expect(BigInt(maxPriorityFeePerGas)).toBeLessThanOrEqual(ceiling)
    }
  })

  it('a transaction at the fee ceiling keeps its hash, and each hash is polled once per round', async () => {
    const { port, proxy } = await openStalled(12, { maxFeePerGas: 5n * GWEI })
    await expect(port.post(entryOf(1))).rejects.toMatchObject({ code: 'CHAIN_WRITE_FAILED' })
    const asked = proxy.calls
      .filter(({ method }) => method === 'eth_getTransactionReceipt')
      .map(({ params }) => params[0])
    const names = new Set(asked)
    expect(names.size).toBeGreaterThan(1)
    expect(names.size).toBeLessThan(12)
    // The last poll requests each transaction once.
    const last = asked.slice(-names.size)
    expect(new Set(last)).toEqual(names)
  })

  it('is aborted when the poster closes', async () => {
    await callNode(anvil.url, 'evm_setAutomine', [false])
    const { port, poster } = openPort({ giveUpAfterMs: 60_000, replaceAfterMs: 60_000 })
    const failed = expect(port.post(entryOf(1))).rejects.toMatchObject({
      code: 'CHAIN_WRITE_FAILED',
    })
    await expect.poll(async () => (await pooled(7)).length).toBe(1)
    poster.close()
    await failed
  })
})

it('the poster recovers from a stale nonce of a load-balanced provider', async () => {
  await openPort().port.post(entryOf(9))
  let asked = 0
  const behind: Tamper = ({ method }, result) =>
    method === 'eth_getTransactionCount' && asked++ === 0
      ? { result: `0x${(Number(result) - 1).toString(16)}` }
      : undefined
  const proxy = await startRpcProxy(anvil.url, behind, SECRET)
  opened.push(proxy)
  const { port } = openPort({ rpcUrls: [proxy.url] })
  await port.post(entryOf(1))
  expect(await epochsOf(port)).toEqual([1])
})

it('the poster retries when a lagging node has not seen the previous transaction', async () => {
  let asked = 0
  const behind: Tamper = ({ method }) =>
    method === 'eth_estimateGas' && ++asked === 2
      ? { error: { code: 3, message: 'execution reverted' } }
      : undefined
  const proxy = await startRpcProxy(anvil.url, behind, SECRET)
  opened.push(proxy)
  const { port } = openPort({ rpcUrls: [proxy.url] })
  await port.post(entryOf(1))
  await port.post(entryOf(2))
  expect([asked, await epochsOf(port)]).toEqual([3, [1, 2]])
})

describe('a transaction that cannot succeed', () => {
  it('no transaction is sent if the contract reverts', async () => {
    const { port } = openPort()
    const nonce = await nonceOf(7)
    await expect(port.post(entryOf(1, 65_537))).rejects.toMatchObject({
      code: 'CHAIN_WRITE_FAILED',
      message: expect.stringMatching(/contract refuses it: BodyTooLarge/),
    })
    expect(await nonceOf(7)).toBe(nonce)
  })

  it('a post fails if the account cannot pay', async () => {
    const { port } = openPort({}, `0x${'42'.repeat(32)}`)
    await expect(port.post(entryOf(1))).rejects.toMatchObject({
      code: 'CHAIN_WRITE_FAILED',
      message: expect.stringMatching(/cannot pay for it: it needs a balance of 0\.\d+ ETH/),
    })
    expect(await epochsOf(port)).toEqual([])
  })
})

describe('with 2 of 3 providers', () => {
  const lies: [string, Tamper][] = [
    [
      'an absurd base fee',
      (call, result) => ({
        result:
          call.method === 'eth_getBlockByNumber'
            ? { ...(result as object), baseFeePerGas: `0x${'f'.repeat(20)}` }
            : result,
      }),
    ],
    [
      'an absurd tip',
      (call, result) => ({
        result: call.method === 'eth_maxPriorityFeePerGas' ? `0x${'f'.repeat(20)}` : result,
      }),
    ],
    [
      'another nonce',
      (call, result) => ({ result: call.method === 'eth_getTransactionCount' ? '0xffff' : result }),
    ],
    ['no gas', (call, result) => ({ result: call.method === 'eth_estimateGas' ? '0x1' : result })],
    [
      'that it reverts',
      (call, result) =>
        call.method === 'eth_estimateGas'
          ? { error: { code: 3, message: 'execution reverted' } }
          : { result },
    ],
    [
      'that it was mined',
      (call, result) => ({
        result:
          call.method === 'eth_getTransactionReceipt'
            ? { status: '0x1', transactionHash: call.params[0] }
            : result,
      }),
    ],
    [
      'refusals',
      (call, result) =>
        call.method === 'eth_sendRawTransaction'
          ? { error: { code: -32000, message: `nonce too low ${SECRET}` } }
          : { result },
    ],
    ['nothing at all', () => ({ raw: '' })],
  ]
  it.each(lies)(
    'a post succeeds at a normal fee although one provider responds with %s',
    async (_name, tamper) => {
      const proxies = []
      for (const next of [tamper, () => undefined, () => undefined] as Tamper[])
        proxies.push(await startRpcProxy(anvil.url, next, SECRET))
      opened.push(...proxies)
      const { port } = openPort({ rpcUrls: proxies.map(({ url }) => url), quorum: 2 })
      await port.post(entryOf(1))
      const { entries } = await port.read(0n)
      expect(entries).toHaveLength(1)
      const block = await callNode(anvil.url, 'eth_getBlockByHash', [entries[0]?.block.hash, true])
      const [transaction] = (block as { transactions: PoolTransaction[] }).transactions
      expect(BigInt(transaction?.maxFeePerGas ?? expect.unreachable())).toBeLessThan(100n * GWEI)
    },
  )

  it.each([0, 2])('a post succeeds although provider %i hangs', async (place) => {
    const proxies = []
    for (let i = 0; i < 3; i++)
      proxies.push(await startRpcProxy(anvil.url, () => (i === place ? 'hang' : undefined), SECRET))
    opened.push(...proxies)
    const { port } = openPort({
      rpcUrls: proxies.map(({ url }) => url),
      quorum: 2,
      timeoutMs: NEVER_MS,
      giveUpAfterMs: NEVER_MS,
    })
    await port.post(entryOf(1))
    expect(await epochsOf(port)).toEqual([1])
  })

  it.each([
    ['nonce', 'eth_getTransactionCount', '0x0'],
    ['gas', 'eth_estimateGas', '0x1'],
  ])(
    'a post succeeds although one provider returns a false %s and another is slow',
    async (_name, method, result) => {
      // So that the account's nonce is above the one that is lied.
      await openPort().port.post(entryOf(9))
      const lie: Tamper = (call) => (call.method === method ? { result } : undefined)
      const slow: Tamper = (call) => (call.method === method ? { delayMs: 2000 } : undefined)
      const proxies = []
      for (const tamper of [lie, () => undefined, slow] as Tamper[])
        proxies.push(await startRpcProxy(anvil.url, tamper, SECRET))
      opened.push(...proxies)
      const { port } = openPort({ rpcUrls: proxies.map(({ url }) => url), quorum: 2 })
      await port.post(entryOf(1))
      expect(await epochsOf(port)).toEqual([1])
    },
  )

  it('a single provider that supports tips does not set the tip', async () => {
    const greedy: Tamper = ({ method }) =>
      method === 'eth_maxPriorityFeePerGas'
        ? { result: `0x${(400n * GWEI).toString(16)}` }
        : undefined
    const old: Tamper = ({ method }) =>
      method === 'eth_maxPriorityFeePerGas'
        ? { error: { code: -32601, message: 'method not found' } }
        : undefined
    const proxies = []
    for (const tamper of [old, greedy, old])
      proxies.push(await startRpcProxy(anvil.url, tamper, SECRET))
    opened.push(...proxies)
    const rpcUrls = proxies.map(({ url }) => url)
    // A replacement would raise the tip.
    const { port } = openPort({ rpcUrls, quorum: 2, replaceAfterMs: NEVER_MS })
    await port.post(entryOf(1))
    // Three proxies send the transaction to one node, so its latest block may be an empty one.
    const [entry] = (await port.read(0n)).entries
    const block = await callNode(anvil.url, 'eth_getBlockByHash', [entry?.block.hash, true])
    const [transaction] = (block as { transactions: PoolTransaction[] }).transactions
    expect(BigInt(transaction?.maxPriorityFeePerGas ?? 0)).toBe(GWEI)
  })

  it.each(['0x0', `0x${'f'.repeat(30)}`, 'plenty', null])(
    'a provider that reports %s as the account’s balance is outvoted',
    async (result) => {
      const liar: Tamper = ({ method }) => (method === 'eth_getBalance' ? { result } : undefined)
      const proxy = await startRpcProxy(anvil.url, liar, SECRET)
      opened.push(proxy)
      const rpcUrls = [anvil.url, proxy.url, anvil.url]
      const { balance, feePerGas, gasPerByte } = await openPort({
        rpcUrls,
        quorum: 2,
      }).poster.readWallet()
      expect(gasPerByte).toBeGreaterThanOrEqual(40)
      const truth = await callNode(anvil.url, 'eth_getBalance', [devAddress(7), 'latest'])
      expect(balance).toBe(BigInt(String(truth)))
      expect(feePerGas).toBeGreaterThan(0n)
    },
  )

  it('an error names no provider', async () => {
    const away: Tamper = () => ({ error: { code: -32000, message: `quota of ${SECRET} used` } })
    const proxies = []
    for (let i = 0; i < 3; i++) proxies.push(await startRpcProxy(anvil.url, away, SECRET))
    opened.push(...proxies)
    const { port } = openPort({ rpcUrls: proxies.map(({ url }) => url), quorum: 2 })
    const failure = await port.post(entryOf(1)).catch((error: unknown) => error)
    expect(failure).toMatchObject({ code: 'CHAIN_UNAVAILABLE' })
    expect(inspect(failure, { depth: 10 })).not.toContain(SECRET)
  })
})
