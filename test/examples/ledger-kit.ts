/** The ledger example on a real EVM node, with a host that controls each pod's storage and RPC calls. @module */
import { createHash } from 'node:crypto'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import {
  createTestClient,
  custom,
  type Hex,
  http,
  type PublicActions,
  parseEther,
  publicActions,
  type TestActions,
  toHex,
  walletActions,
} from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { foundry as chain } from 'viem/chains'
import { expect } from 'vitest'
import type { compileVault } from '../../docs/examples/ledger/compile.ts'
import { EMPTY_LEDGER, handle, type Request } from '../../docs/examples/ledger/ledger.ts'
import { openStore, type Snapshots } from '../../docs/examples/ledger/store.ts'
import { connectVault } from '../../docs/examples/ledger/vault.ts'
import { openStorage } from '../../sdk/storage.ts'

/** Gets each call of a pod: `get`, `set` or an RPC method. `perform` gives the honest result. */
export type Host = (
  step: string,
  perform: () => Promise<unknown>,
  params?: unknown[],
) => Promise<unknown>
export const honest: Host = (_, perform) => perform()
/** Reports this hash, and a gas estimate for any commit, so that only the contract can refuse. */
export const claiming =
  (head: Hex, next = honest): Host =>
  async (step, perform) =>
    ({ eth_call: head, eth_estimateGas: toHex(300_000) })[step] ?? next(step, perform)

export const DAILY_LIMIT = 1000n
const newAccount = () => privateKeyToAccount(generatePrivateKey())
const generation = (number: number) => ({
  getStorageKey: async (name: string) => createHash('sha256').update(`${number} ${name}`).digest(),
})

type ChainNode = TestActions & Pick<PublicActions, 'getTransactionCount' | 'getBalance'>
export type World = Awaited<ReturnType<typeof createWorld>>

/** A new vault, whose only user has a balance of 100. */
export async function createWorld(
  url: string,
  parent: string,
  contract: ReturnType<typeof compileVault>,
) {
  const [owner, user] = [newAccount(), newAccount().address]
  const accounts = [newAccount(), newAccount()] as const
  const transport = http(url, { retryCount: 0 })
  const node = createTestClient({ mode: 'anvil', account: owner, chain, transport })
    .extend(publicActions)
    .extend(walletActions)
  const finalize = () => node.mine({ blocks: 3, interval: 0 })
  const value = parseEther('10')
  for (const { address } of [owner, ...accounts]) await node.setBalance({ address, value })
  const args = [owner.address, accounts[0].address, DAILY_LIMIT]
  const hash = await node.deployContract({ ...contract, args })
  await finalize()
  const address =
    (await node.getTransactionReceipt({ hash })).contractAddress ?? expect.unreachable()
  await node.setBalance({ address, value })
  const bucket = await mkdtemp(join(parent, 'bucket-'))

  type PodOptions = {
    host?: Host
    second?: Host
    folder?: string
    generations?: [0 | 1, ...number[]]
  }
  async function startPod({
    host = honest,
    second,
    folder = bucket,
    generations = [0],
  }: PodOptions = {}) {
    const client = {
      ...generation(generations[0]),
      generation,
      getGenerations: async () => generations,
    }
    const files = (await openStorage(client, { name: 'ledger' })).folder(folder)
    const snapshots: Snapshots = {
      get: (name) => host('get', () => files.get(name)) as ReturnType<Snapshots['get']>,
      set: (name, data) => host('set', () => files.set(name, data)),
    }
    const providerOf = (through: Host) =>
      custom(
        { request: (call) => through(call.method, () => node.request(call), call.params) },
        { retryCount: 0 },
      )
    const providers = [providerOf(host), ...(second ? [providerOf(second)] : [])] as const
    const account = accounts[generations[0]]
    const vault = connectVault({ account, address, chainId: chain.id, providers })
    const store = openStore(snapshots, vault, EMPTY_LEDGER)
    const withdraw = (id: string, amount: bigint, more: Partial<Request> = {}) =>
      handle(store, { kind: 'withdraw', id, user, amount, ...more })
    return { account, files, vault, store, withdraw }
  }

  const pod = await startPod()
  await handle(pod.store, { kind: 'credit', id: 'first', user, amount: 100n })
  await finalize()
  return {
    node: node as ChainNode,
    ...{ user, bucket, pod, startPod, finalize },
    /** Of the state in which the user has 100. */
    oldHead: await pod.vault.finalHead(),
    async call(functionName: string, argument: Hex, account = owner) {
      await node.writeContract({
        abi: contract.abi,
        address,
        account,
        functionName,
        args: [argument],
      })
      await finalize()
    },
    async paid() {
      await finalize()
      return node.getBalance({ address: user })
    },
  }
}
