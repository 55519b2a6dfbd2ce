import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { sha256 } from '@noble/hashes/sha2.js'
import { encodeFunctionData } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { createQuorumViewer, type LogMemory } from '../../../helper/quorum/read-chain.ts'
import { bytesToHex, compareBytes, parseHex, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { epochLogAbi } from '../../../sdk/chain/abi/epoch-log.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address, BlockRef, Hash32 } from '../../../sdk/chain/types.ts'
import { randomScalar } from '../../../sdk/crypto/bls.ts'
import { DEVNET_ADMISSION } from '../../../sdk/protocol/admission.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { epochSetId, signStatement } from '../../../sdk/protocol/digest.ts'
import { EMPTY_LOG } from '../../../sdk/protocol/log.ts'
import { outputStatement } from '../../../sdk/protocol/messages.ts'
import { encodeCertifiedBody, outputHash } from '../../../sdk/protocol/output.ts'
import { attemptIdOf, NO_OUTPUT } from '../../../sdk/protocol/terms.ts'
import type { Domain, Output } from '../../../sdk/protocol/types.ts'
import {
  createApp,
  type Devnet,
  deployDevnet,
  devKey,
  registerOperators,
  send,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, finalise, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { coordinateApp, deregisterOperators, updateSocket } from '../../kit/contracts.ts'
import { type RpcCall, startRpcProxy } from '../../kit/rpc-proxy.ts'
import { APP_ID, type Cluster, makeCluster } from '../kit.ts'

type Operator = { address: Address; key: Uint8Array }

/** In the order of their addresses. */
const operators: readonly Operator[] = [4, 5, 6, 7]
  .map((index): Operator => {
    const key = devKey(index)
    return {
      address: lower(privateKeyToAccount(key).address),
      key: parseHex(key) ?? new Uint8Array(),
    }
  })
  .sort((a, b) => compareBytes(parseHex(a.address) ?? a.key, parseHex(b.address) ?? b.key))
const secret = randomScalar()

/** Operators that serve no usable output or checkpoint, so the log decides, also with a pin. */
const unhelpful = createServer((_, response) => response.end('nothing'))
let operatorsUrl: string
let anvil: Anvil
let devnet: Devnet
let domain: Domain

beforeAll(async () => {
  anvil = await startAnvil()
  await once(unhelpful.listen(0, '127.0.0.1'), 'listening')
  operatorsUrl = `http://127.0.0.1:${(unhelpful.address() as AddressInfo).port}`
})
afterAll(async () => {
  unhelpful.close()
  await anvil.stop()
})
/** Contracts of its own for each test. */
beforeEach(async () => {
  devnet = await deployDevnet({ rpcUrl: anvil.url })
  const { chainId, avs, operatorSetId, epochLog } = devnet
  domain = { chainId, avs, operatorSetId, epochLog }
})

function lower(address: Address): Address {
  return `0x${address.slice(2).toLowerCase()}`
}

async function register(members: readonly Operator[]): Promise<void> {
  await registerOperators(
    devnet,
    members.map(({ address }, i) => ({
      address,
      socket: `${operatorsUrl}/${i}`,
      signingKey: { curve: 'ecdsa', address },
    })),
  )
}

async function headBlock(): Promise<BlockRef> {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: domain.chainId })
  const block = await reader.latestBlock()
  reader.close()
  return block
}

type OutputInput = {
  members: readonly Operator[]
  previous?: { output: Output; hash: Hash32 }
  change?: (output: Output) => Output
  signers?: readonly Operator[]
  delaySeconds?: number
}

/** What the operators would post: a real table of shares with signatures of the members. */
async function post(
  input: OutputInput,
): Promise<{ output: Output; hash: Hash32; cluster: Cluster }> {
  const { members, previous, signers = members, delaySeconds = 4 } = input
  const configBlock = await headBlock()
  await mineBlocks(anvil.url, 1)
  const addresses = members.map(({ address }) => address)
  const cluster = makeCluster(members.length, addresses, secret)
  const epoch = previous === undefined ? 0 : previous.output.epoch + 1
  const table = cluster.table(0)
  const honest: Output = {
    epoch,
    prev: previous?.hash ?? NO_OUTPUT,
    configBlock,
    admission: DEVNET_ADMISSION,
    leaves: [],
    members: addresses.map((address) => ({ address, encryptionKey: new Uint8Array(32).fill(1) })),
    threshold: cluster.threshold,
    dealings: (
      previous?.output ?? { members: addresses.map((address) => ({ address })) }
    ).members.map(({ address }) => ({ dealer: address, hash: `0x${'d1'.repeat(32)}` as const })),
    publicShares: addresses.map((address) => table.publicShares.get(address) ?? new Uint8Array()),
    mpk: cluster.masterPublicKey,
    postBy: configBlock.timestamp + 1000,
    vetoBy: configBlock.timestamp + 1001,
    activateAt: configBlock.timestamp + 1001 + delaySeconds,
  }
  const output = input.change?.(honest) ?? honest
  const hash = outputHash(domain, output)
  const statement = outputStatement(domain, attemptIdOf(domain, output), hash)
  const signatures = signers.map(({ address, key }) => ({
    operator: address,
    signature: signStatement(key, statement),
  }))
  await postBody(
    output.epoch,
    output.prev,
    hash,
    encodeCertifiedBody({ output, certificate: { signatures } }),
  )
  return { output, hash, cluster }
}

async function postBody(
  epoch: number,
  prev: Hash32,
  hash: Hash32,
  body: Uint8Array,
): Promise<void> {
  const set = epochSetId(domain)
  const args = [set, BigInt(epoch), prev, hash, toHex(body)] as const
  const data = encodeFunctionData({ abi: epochLogAbi, functionName: 'post', args })
  await send(anvil.url, devKey(1), [{ to: devnet.epochLog, data, gas: 5_000_000n }])
}

/** Past every veto window and activation of what was posted. */
async function passTime(seconds = 2000): Promise<void> {
  await callNode(anvil.url, 'evm_increaseTime', [seconds])
  await finalise(anvil.url)
  await finalise(anvil.url)
}

type Look = {
  url?: string
  pin?: string
  epochLog?: false
  memory?: LogMemory
  /** Whose environment is to be read from the chain. */
  app?: Address
  isStack?: true
}

function look(options: Look = {}) {
  const config = parseEigenxToml(
    [
      `${options.isStack ? 'stack_id' : 'app_id'} = "${options.app ?? APP_ID}"`,
      '[chain]',
      `chain_id = ${domain.chainId}`,
      `rpc_urls = ["${options.url ?? anvil.url}"]`,
      '[operators]',
      `avs_address = "${domain.avs}"`,
      `operator_set_id = ${domain.operatorSetId}`,
      `allocation_manager = "${devnet.allocationManager}"`,
      `key_registrar = "${devnet.keyRegistrar}"`,
      ...(options.epochLog === false ? [] : [`epoch_log = "${domain.epochLog}"`]),
      ...(options.app === undefined ? [] : [`app_controller = "${devnet.appController}"`]),
      ...(options.pin === undefined ? [] : [`master_public_key = "${options.pin}"`]),
    ].join('\n'),
  )
  return createQuorumViewer(config, { memory: options.memory })()
}

describe('the view of the operators', () => {
  test('the master public key, version and threshold come from the certified EpochLog', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const { output, cluster } = await post({ members })
    await passTime()
    const view = await look()
    expect(bytesToHex(view.masterPublicKey)).toBe(bytesToHex(cluster.masterPublicKey))
    expect(view.attestationTime).toBe(output.activateAt)
    expect(view.operators).toMatchObject(
      members.map(({ address }, i) => ({ address, url: `${operatorsUrl}/${i}` })),
    )
    expect(view.tables).toHaveLength(1)
    expect(view.tables[0]).toMatchObject({ version: output.activateAt, epoch: 0, threshold: 2 })
    expect(view.freshness?.hash).toMatch(/^0x[0-9a-f]{64}$/)
  })

  test('a master public key that differs from the pin is refused', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const { cluster } = await post({ members })
    await passTime()
    await look({ pin: bytesToHex(cluster.masterPublicKey) })
    const other = bytesToHex(makeCluster(3).masterPublicKey)
    await expect(look({ pin: other })).rejects.toMatchObject({ code: 'KEY_MISMATCH' })
  })

  test('uses only the pin if the operators have no EpochLog', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const pin = bytesToHex(makeCluster(3).masterPublicKey)
    const view = await look({ pin, epochLog: false })
    expect(view).toMatchObject({ tables: [], attestationTime: 0, threshold: 2 })
    expect(bytesToHex(view.masterPublicKey)).toBe(pin)
  })

  test('includes the release’s environment if the operators cannot authenticate it', async () => {
    await register(operators.slice(0, 3))
    const publicEnv = { RPC: 'on <chain>' }
    const encryptedEnv = new Uint8Array(40).fill(0xab)
    const release = { imageDigest: `sha256:${'11'.repeat(32)}`, publicEnv, encryptedEnv }
    const app = await createApp(devnet, { release })
    await finalise(anvil.url)
    const pin = bytesToHex(makeCluster(3).masterPublicKey)
    const { environment } = await look({ pin, epochLog: false, app })
    expect(environment?.encryptedEnv).toBe('ab'.repeat(40))
    expect(JSON.parse(environment?.publicEnv ?? '')).toEqual(publicEnv)
    // With it, the helper would accept responses that carry no hash.
    expect((await look({ pin, epochLog: false, app, isStack: true })).environment).toBeUndefined()
    await post({ members: operators.slice(0, 3) })
    await passTime()
    expect((await look({ app })).environment).toBeUndefined()
    await coordinateApp(devnet, app, 'terminateAppByAdmin')
    await expect(look({ pin, epochLog: false, app })).rejects.toMatchObject({
      code: 'APP_NOT_RUNNING',
    })
  })

  test('omits an operator without a usable URL, and keeps the rest', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    await post({ members })
    await passTime()
    const [first] = members
    if (first === undefined) throw new Error('no operator')
    await updateSocket(devnet, first.address, 'javascript:alert(1)')
    await passTime(10)
    const view = await look()
    expect(view.operators.map(({ address }) => address)).toEqual(
      members.slice(1).map(({ address }) => address),
    )
    expect(view.tables[0]?.publicShares.size).toBe(3)
  })

  test('fails with KEY_NOT_READY until the first DKG output is active', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    await finalise(anvil.url)
    await expect(look()).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
    await post({ members, delaySeconds: 100_000 })
    await passTime()
    await expect(look()).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
  })
})

describe('later attempts of one process', () => {
  /** First blocks of the log readings among these calls. */
  const readFrom = (calls: readonly RpcCall[]) =>
    calls
      .filter(({ method }) => method === 'eth_getLogs')
      .map(({ params }) => /"fromBlock":"(0x[0-9a-f]+)"/.exec(JSON.stringify(params))?.[1])
      .map((hex) => BigInt(hex ?? -1))

  test('later attempts resume from the last finalized block, and reach the same view as a first attempt', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const memory: LogMemory = {}
    const first = await post({ members })
    await passTime()
    const proxy = await startRpcProxy(anvil.url, () => undefined)
    try {
      const attempt = () => look({ url: proxy.url, memory })
      await attempt()
      expect(memory.known?.log.winners).toHaveLength(1)
      expect(readFrom(proxy.calls.splice(0))).toHaveLength(1)
      expect((await attempt()).attestationTime).toBe(first.output.activateAt)
      expect(readFrom(proxy.calls.splice(0))).toEqual([])
      const through = memory.known?.through.number ?? 0n

      const second = await post({ members, previous: first })
      await passTime()
      const view = await attempt()
      expect(readFrom(proxy.calls.splice(0))).toEqual([through + 1n])
      expect(view.attestationTime).toBe(second.output.activateAt)
      expect({ ...view, freshness: undefined }).toEqual({ ...(await look()), freshness: undefined })
    } finally {
      await proxy.stop()
    }
  })

  test('later attempts start over if the cached block is no longer on the chain', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const { output } = await post({ members })
    await passTime()
    const through = { ...(await headBlock()), hash: `0x${'ee'.repeat(32)}` as const }
    const memory: LogMemory = { known: { log: EMPTY_LOG, through } }
    expect((await look({ memory })).attestationTime).toBe(output.activateAt)
    expect(memory.known?.log.winners).toHaveLength(1)
  })
})

describe('junk in the EpochLog changes nothing', () => {
  test.each<[string, (members: readonly Operator[]) => Promise<unknown>]>([
    ['garbage', () => postBody(0, NO_OUTPUT, `0x${'11'.repeat(32)}`, new Uint8Array(300).fill(7))],
    ['an output that nobody signed', (members) => post({ members, signers: [] })],
    ['too few signatures', (members) => post({ members, signers: members.slice(0, 1) })],
    ['an output of strangers', () => post({ members: operators.slice(1, 4) })],
    [
      'an output over another threshold',
      (members) => post({ members, change: (output) => ({ ...output, threshold: 1 }) }),
    ],
  ])('%s', async (_, spam) => {
    const members = operators.slice(0, 3)
    await register(members)
    await spam(members)
    const { output } = await post({ members })
    await passTime()
    expect((await look()).attestationTime).toBe(output.activateAt)
  })

  test('an output whose config block has a wrong timestamp is ignored', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const configBlock = await headBlock()
    const late = { ...configBlock, timestamp: configBlock.timestamp - 1 }
    await post({ members, change: (output) => ({ ...output, configBlock: late }) })
    const { output } = await post({ members, change: (output) => ({ ...output, configBlock }) })
    await passTime()
    expect((await look()).attestationTime).toBe(output.activateAt)
  })

  test('invalid public shares are refused even if the operators signed them', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    await post({
      members,
      change: (output) => ({ ...output, publicShares: [...output.publicShares].reverse() }),
    })
    await passTime()
    await expect(look()).rejects.toMatchObject({ code: 'CANDIDATE_INVALID' })
  })
})

describe('after the operator set has changed', () => {
  async function reshare() {
    const before = operators.slice(0, 3)
    await register(before)
    const first = await post({ members: before })
    await passTime()
    await register(operators.slice(3))
    await finalise(anvil.url)
    return { first, second: await post({ members: operators, previous: first }) }
  }

  test('the newest active version is requested, and the previous one is still accepted', async () => {
    const { first, second } = await reshare()
    expect((await look()).attestationTime).toBe(first.output.activateAt)
    await passTime()
    const view = await look()
    expect(view.attestationTime).toBe(second.output.activateAt)
    expect(view.threshold).toBe(3)
    expect(view.tables.map(({ epoch, threshold }) => [epoch, threshold])).toEqual([
      [0, 2],
      [1, 3],
    ])
  })

  test('a provider with pruned state is reported as the cause', async () => {
    await reshare()
    await passTime()
    const newest = await headBlock()
    const recent = await recentHashes(newest)
    const proxy = await startRpcProxy(anvil.url, ({ method, params }) =>
      method === 'eth_call' && isOld(params[1], recent)
        ? { error: { code: -32000, message: 'missing trie node' } }
        : undefined,
    )
    try {
      await expect(look({ url: proxy.url })).rejects.toMatchObject({ code: 'CHAIN_UNAVAILABLE' })
    } finally {
      await proxy.stop()
    }
  })

  /** Old blocks whose state is asked for in one look. */
  async function askedAbout(expected: Output): Promise<ReadonlySet<unknown>> {
    const recent = await recentHashes(await headBlock())
    const proxy = await startRpcProxy(anvil.url, () => undefined)
    try {
      expect((await look({ url: proxy.url })).attestationTime).toBe(expected.activateAt)
      const old = proxy.calls.filter(
        ({ method, params }) => method === 'eth_call' && isOld(params[1], recent),
      )
      return new Set(old.map(({ params }) => (params[1] as { blockHash: string }).blockHash))
    } finally {
      await proxy.stop()
    }
  }

  test('a set that never changed costs one read, at the block of its first output', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const first = await post({ members })
    let last = first
    for (let i = 0; i < 4; i++) {
      await passTime()
      last = await post({ members, previous: last })
    }
    await passTime()
    expect(await askedAbout(last.output)).toEqual(new Set([first.output.configBlock.hash]))
  })

  test('outsiders’ posts cause a read of their operator set only if they could be valid', async () => {
    const members = operators.slice(0, 3)
    await register(members)
    const first = await post({ members })
    await passTime()
    const second = await post({ members, previous: first })
    await passTime()
    const far = (output: Output): Output => ({ ...output, epoch: 999 })
    await postBody(999, NO_OUTPUT, second.hash, new Uint8Array(300))
    await post({ members, previous: second, change: far, signers: [] })
    const [stranger] = operators.slice(3)
    const forgers = members.map(({ address, key }) => ({ address, key: stranger?.key ?? key }))
    const forged = await post({ members, previous: second, change: far, signers: forgers })
    await passTime()
    expect(await askedAbout(second.output)).toEqual(
      new Set([first.output.configBlock.hash, forged.output.configBlock.hash]),
    )
  })

  test('an operator that was deregistered between two sampled blocks hides no output', async () => {
    const all = operators.slice(0, 3)
    await register(all)
    const first = await post({ members: all })
    await passTime()
    const [gone] = all
    await deregisterOperators(devnet, [gone?.address ?? '0x'])
    await finalise(anvil.url)
    const without = await post({ members: all.slice(1), previous: first })
    await passTime()
    await register(all.slice(0, 1))
    await finalise(anvil.url)
    const last = await post({ members: all, previous: without })
    await passTime()
    expect((await look()).attestationTime).toBe(last.output.activateAt)
  })
})

describe('a party without a key share cannot choose the key of new pods', () => {
  /** A first output of another key, in a far epoch, signed by members of today. */
  async function postOrigin(members: readonly Operator[], signers: readonly Operator[]) {
    const evil = makeCluster(
      members.length,
      members.map(({ address }) => address),
    )
    const { publicShares } = evil.table(0)
    const shares = members.map(({ address }) => publicShares.get(address) ?? new Uint8Array())
    const change = (output: Output): Output => ({
      ...output,
      epoch: 1_000_000,
      mpk: evil.masterPublicKey,
      publicShares: shares,
    })
    await post({ members, signers, change })
    await passTime()
  }

  test('operators that register later cannot replace the master key', async () => {
    await register(operators)
    const genuine = await post({ members: operators })
    await passTime()
    const strangers = Array.from({ length: 8 }, (_, i): Operator => {
      const key = sha256(utf8ToBytes(`stranger ${i}`))
      return { address: lower(privateKeyToAccount(toHex(key)).address), key }
    })
    await register(strangers)
    await finalise(anvil.url)
    const all = sortByAddress([...operators, ...strangers], ({ address }) => address)
    await postOrigin(
      all,
      sortByAddress(strangers, ({ address }) => address),
    )
    const pin = bytesToHex(genuine.cluster.masterPublicKey)
    for (const view of [await look(), await look({ pin })])
      expect(bytesToHex(view.masterPublicKey)).toBe(pin)
  })

  test('stolen signing keys cannot replace the master key once the set has changed', async () => {
    await register(operators.slice(0, 3))
    const first = await post({ members: operators.slice(0, 3) })
    await passTime()
    await register(operators.slice(3))
    await finalise(anvil.url)
    await post({ members: operators, previous: first })
    await passTime()
    await postOrigin(operators, operators.slice(0, 3))
    const key = bytesToHex((await look()).masterPublicKey)
    expect(key).toBe(bytesToHex(first.cluster.masterPublicKey))
  })

  test('a DKG output posted before one of its members registered is ignored', async () => {
    const [late, ...early] = operators as [Operator, ...Operator[]]
    await register(early)
    await postOrigin(operators, operators)
    const genuine = await post({ members: early })
    await passTime()
    await register([late])
    await finalise(anvil.url)
    const key = bytesToHex((await look()).masterPublicKey)
    expect(key).toBe(bytesToHex(genuine.cluster.masterPublicKey))
  })
})

/** A node that keeps the state of the last four blocks. */
async function recentHashes(newest: BlockRef): Promise<ReadonlySet<string>> {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: domain.chainId })
  const blocks = await Promise.all(
    [0n, 1n, 2n, 3n].map((n) => reader.blockByNumber(newest.number - n)),
  )
  reader.close()
  return new Set(blocks.flatMap((block) => (block === undefined ? [] : [block.hash])))
}

function isOld(block: unknown, recent: ReadonlySet<string>): boolean {
  const hash =
    typeof block === 'object' && block !== null && 'blockHash' in block
      ? block.blockHash
      : undefined
  return typeof hash === 'string' && !recent.has(hash)
}
