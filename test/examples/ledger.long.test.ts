/** docs/examples/ledger never pays more than a balance. examples.long.test.ts runs its demo. */
import { execFile } from 'node:child_process'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, promisify } from 'node:util'
import { type Hex, http, parseGwei, parseTransaction, toHex, zeroHash } from 'viem'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { compileVault, VAULT_SOURCE } from '../../docs/examples/ledger/compile.ts'
import { connectVault } from '../../docs/examples/ledger/vault.ts'
import { startAnvil } from '../../toolkit/sim/anvil.ts'
import { listen } from '../helper/kit.ts'
import { ROOT } from '../kit/child.ts'
import { claiming, createWorld, DAILY_LIMIT, type Host, honest, type World } from './ledger-kit.ts'

vi.setConfig({ testTimeout: 120_000 })
const VAULT = compileVault(VAULT_SOURCE)
const WITHOUT_COMPARISON = compileVault(VAULT_SOURCE.replace(/require\(head == expected.*/, ''))
const folder = await mkdtemp(join(tmpdir(), 'ledger-'))
const anvil = await startAnvil({ folder })
afterAll(async () => {
  await anvil.stop()
  await rm(folder, { recursive: true })
})
const start = (contract = VAULT) => createWorld(anvil.url, folder, contract)

/** Each tries to withdraw 70 twice from a balance of 100. */
const ATTACKS: Record<string, (world: World) => Promise<unknown>> = {
  async 'old data is restored'({ pod, bucket, oldHead, startPod, finalize }) {
    const folder = `${bucket}-old`
    await cp(bucket, folder, { recursive: true })
    await pod.withdraw('1', 70n)
    await finalize()
    await expect((await startPod({ folder })).withdraw('1', 70n)).rejects.toThrow('is missing')
    await (await startPod({ folder, host: claiming(oldHead) })).withdraw('1', 70n)
  },
  async 'a clone is overtaken after it has read the state'({ pod, oldHead, startPod, finalize }) {
    const host = claiming(oldHead, async (step, perform) => {
      if (step === 'set') await pod.withdraw('1', 70n).then(finalize)
      return perform()
    })
    await (await startPod({ host })).withdraw('2', 70n)
  },
  async 'a transaction with a later nonce is held back'({ node, pod, startPod, finalize }) {
    const nonce = await node.getTransactionCount(pod.account)
    const held: (() => Promise<unknown>)[] = []
    const host: Host = async (step, perform) => {
      if (step === 'eth_getTransactionCount') return toHex(nonce + 1)
      if (step !== 'eth_sendRawTransaction') return perform()
      held.push(perform)
      return zeroHash
    }
    await (await startPod({ host })).withdraw('1', 70n)
    await pod.withdraw('1', 70n).then(finalize)
    for (const send of held) await send()
  },
  async 'a pod is told that the ledger is new'({ pod, startPod, finalize }) {
    await pod.withdraw('1', 70n).then(finalize)
    const clone = await startPod({ host: claiming(zeroHash) })
    await clone.withdraw('first', 100n, { kind: 'credit' }).then(finalize)
    await pod.withdraw('1', 70n)
  },
  async 'a new key gets old data'({ pod, oldHead, startPod, call, finalize }) {
    await pod.withdraw('1', 70n).then(finalize)
    const next = await startPod({ generations: [1, 0], host: claiming(oldHead) })
    await call('setSigner', next.account.address)
    await next.withdraw('1', 70n)
  },
}

describe.each(Object.entries(ATTACKS))('if %s', (_, attack) => {
  test('the vault pays once', async () => {
    const world = await start()
    await attack(world)
    expect(await world.paid()).toBe(70n)
    expect((await world.pod.store.read()).balances).toEqual({ [world.user]: '30' })
  })

  test('a vault without the comparison pays twice', async () => {
    const world = await start(WITHOUT_COMPARISON)
    await attack(world)
    expect(await world.paid()).toBe(140n)
  })
})

test('after a crash before or after any step, the next pod pays exactly once', async () => {
  const { pod, user, startPod, paid } = await start()
  const crashes = new Set<string>()
  for (let point = 1, hasCrashed = true; hasCrashed; point++) {
    let left = point
    const pass = (place: string) => {
      if (--left === 0) crashes.add(place)
      if (left <= 0) throw new Error('crashed')
    }
    const host: Host = async (step, perform) => {
      pass(`before ${step}`)
      const result = await perform()
      pass(`after ${step}`)
      return result
    }
    await Promise.allSettled([(await startPod({ host })).withdraw(`${point}`, 1n)])
    hasCrashed = left <= 0
    // The node refuses this attempt if the first one is still in its pool.
    await Promise.allSettled([pod.withdraw(`${point}`, 1n)])
    expect(await paid()).toBe(BigInt(point))
    expect(await pod.withdraw(`${point}`, 1n)).toBe('final')
    expect((await pod.store.read()).balances[user]).toBe(`${100 - point}`)
  }
  for (const step of ['eth_call', 'get', 'set', 'eth_sendRawTransaction'])
    expect([...crashes]).toEqual(expect.arrayContaining([`before ${step}`, `after ${step}`]))
})

test('a rotation keeps the ledger, and the old key can neither commit nor forge a snapshot', async () => {
  const { pod, user, bucket, oldHead, startPod, call, paid } = await start()
  const next = await startPod({ generations: [1, 0] })
  await expect(next.withdraw('1', 70n)).rejects.toThrow('not the signer')
  await call('setSigner', next.account.address)
  await expect(pod.vault.commit(oldHead, zeroHash, [])).rejects.toThrow('not the signer')
  const last = await startPod({ generations: [1] })
  await expect(last.store.read()).rejects.toThrow('is missing')
  await next.withdraw('1', 70n)
  expect(await paid()).toBe(70n)
  expect((await last.store.read()).balances[user]).toBe('30')

  await rm(bucket, { recursive: true })
  const state = { balances: { [user]: '4000' }, applied: {} }
  await pod.files.set(await pod.vault.finalHead(), JSON.stringify({ state }))
  await expect(next.withdraw('2', 500n)).rejects.toThrow('is forged')
  expect(await paid()).toBe(70n)
})

test('a request is final only once every provider reports its block as finalized', async () => {
  const { node, pod, startPod, paid } = await start()
  const id = await node.snapshot()
  await pod.withdraw('1', 30n)
  await expect.poll(() => node.getTransactionCount(pod.account), { timeout: 60_000 }).toBe(2)
  const hasty: Host = async (step, perform) =>
    step === 'eth_getBlockByNumber' ? { number: null } : perform()
  await expect((await startPod({ second: hasty })).store.read()).rejects.toThrow()
  const deceived = await startPod({ host: claiming(await pod.vault.latestHead()), second: honest })
  await expect(deceived.withdraw('1', 30n)).rejects.toThrow('disagree')
  expect(await pod.withdraw('1', 30n)).toBe('pending')
  expect(await paid()).toBe(30n)
  // A reorganisation undoes the payment and its record together.
  await node.revert({ id })
  expect(await pod.withdraw('1', 30n)).toBe('pending')
  expect(await paid()).toBe(30n)
})

test('no other spelling of a request pays again', async () => {
  const { pod, user, finalize, paid } = await start()
  await pod.withdraw('a', 30n).then(finalize)
  expect(await pod.withdraw('a', 30n, { user: user.toLowerCase() as Hex })).toBe('final')
  expect(await pod.withdraw('first', 100n, { kind: 'credit' })).toBe('final')
  for (const [change, message] of [
    [{ id: 'A' }, 'the id must'],
    [{ id: undefined }, 'the id must'],
    [{ id: 'a', amount: 31n }, 'another amount'],
    [{ amount: 71n }, 'too low'],
    [{ amount: -1n }, 'positive'],
    [{ kind: 'credit', amount: '1' }, 'bigint'],
    [{ kind: 'Withdraw' }, 'unknown'],
  ] as const)
    await expect(pod.withdraw('b', 30n, Object(change))).rejects.toThrow(message)
  expect(await paid()).toBe(30n)
})

test('the signer cannot exceed the daily limit or act as the owner, and a restore removes the signer', async () => {
  const { pod, user: to, oldHead, call, finalize, paid } = await start()
  const payments = [DAILY_LIMIT, 1n].map((amount) => ({ to, amount }))
  await expect(pod.store.submit(() => payments)).rejects.toThrow('daily limit')
  await expect(call('setSigner', to, pod.account)).rejects.toThrow('not the owner')
  await expect(call('restore', oldHead, pod.account)).rejects.toThrow('not the owner')
  await pod.withdraw('1', 70n).then(finalize)
  await call('restore', oldHead)
  await expect(pod.withdraw('1', 70n)).rejects.toThrow('not the signer')
  expect(await paid()).toBe(70n)
})

test('a payment that the recipient refuses changes no state', async () => {
  const { node, pod, user, oldHead, startPod, paid } = await start()
  await node.setCode({ address: user, bytecode: '0xfe' })
  await (await startPod({ host: claiming(oldHead) })).withdraw('1', 70n)
  expect([await paid(), await pod.vault.latestHead()]).toEqual([0n, oldHead])
})

test.each([
  ['1', '1'],
  ['20', '0'],
])(
  'a commit replaces one that the base fee has overtaken, with suggested tips of %s and %s gwei',
  async (firstTip, laterTip) => {
    const { startPod, paid } = await start()
    let [baseFee, suggested] = [parseGwei('10'), parseGwei(firstTip)]
    let waiting: { cap: bigint; tip: bigint } | undefined
    // geth's rule for replacements, which Anvil lacks. The first commit stays in this pool.
    const host: Host = async (step, perform, params) => {
      if (step === 'eth_maxPriorityFeePerGas') return toHex(suggested)
      if (step === 'eth_getBlockByNumber')
        return { ...Object(await perform()), baseFeePerGas: toHex(baseFee) }
      if (step !== 'eth_sendRawTransaction') return perform()
      const { maxFeePerGas: cap = 0n, maxPriorityFeePerGas: tip = 0n } = parseTransaction(
        params?.[0] as Hex,
      )
      if (waiting === undefined) {
        waiting = { cap, tip }
        return zeroHash
      }
      if (cap < baseFee || cap * 10n < waiting.cap * 11n || tip * 10n < waiting.tip * 11n)
        throw new Error('replacement transaction underpriced')
      return perform()
    }
    const pod = await startPod({ host })
    await pod.withdraw('1', 30n)
    expect(await paid()).toBe(0n)

    baseFee = (waiting?.cap ?? expect.unreachable()) + 1n
    suggested = parseGwei(laterTip)
    await pod.withdraw('1', 30n)
    expect(await paid()).toBe(30n)
    expect(await pod.withdraw('1', 30n)).toBe('final')
  },
)

test('no error has the API key of a provider', async () => {
  const { pod, user: address } = await start()
  const server = await listen((_, response) => response.writeHead(401).end())
  onTestFinished(server.stop)
  const providers = [http(`${server.url}/the-api-key`)] as const
  const vault = connectVault({ account: pod.account, address, chainId: 1, providers })
  const calls = [vault.latestHead(), vault.finalHead(), vault.commit(zeroHash, zeroHash, [])]
  for (const result of await Promise.allSettled(calls)) {
    expect(result.status).toBe('rejected')
    expect(inspect(result, { depth: 9 })).not.toContain('the-api-key')
  }
})

test('the example passes the type check against the SDK', async () => {
  const args = ['-p', join(ROOT, 'test/examples/tsconfig.ledger.json')]
  const { stdout } = await promisify(execFile)(join(ROOT, 'node_modules/.bin/tsc'), args)
  expect(stdout).toBe('')
})
