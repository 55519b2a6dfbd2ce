import { createRequire } from 'node:module'
import { bn254 } from '@noble/curves/bn254.js'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { createMembershipPort } from '../../../kms/chain/epoch-log-port.ts'
import { type Hex, toHex, uintBE } from '../../../sdk/bytes.ts'
import { MULTICALL3 } from '../../../sdk/chain/multicall.ts'
import { parseSocket, readOperatorSet } from '../../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../../sdk/chain/reader.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import { type Devnet, deployDevnet, devAddress } from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, callNode, finalise, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import {
  configureSet,
  deregisterOperators,
  registerMembers,
  registerWithoutKey,
  updateSocket,
} from '../../kit/contracts.ts'
import { startRpcProxy } from '../../kit/rpc-proxy.ts'

let anvil: Anvil
let reader: ChainReader

beforeAll(async () => {
  anvil = await startAnvil()
  reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337, timeoutMs: 60_000 })
})

afterAll(async () => {
  reader.close()
  await anvil.stop()
})

function ecdsaOperator(index: number, socket = `http://127.0.0.1:${7500 + index}`): OperatorInfo {
  const address = devAddress(index)
  return { address, socket, signingKey: { curve: 'ecdsa', address } }
}

/** Coordinates as the chain keeps them: G2 with the imaginary part first. */
function bn254Operator(index: number): OperatorInfo {
  const scalar = BigInt(1000 + index)
  const g1 = bn254.G1.Point.BASE.multiply(scalar).toAffine()
  const g2 = bn254.G2.Point.BASE.multiply(scalar).toAffine()
  const join = (words: bigint[]): Hex =>
    `0x${words.map((word) => toHex(uintBE(word, 32)).slice(2)).join('')}`
  return {
    address: devAddress(index),
    socket: `https://operator-${index}.example`,
    signingKey: {
      curve: 'bn254',
      g1: join([g1.x, g1.y]),
      g2: join([g2.x.c1, g2.x.c0, g2.y.c1, g2.y.c0]),
    },
  }
}

async function deployWith(
  operators: readonly OperatorInfo[],
  curve: 'ecdsa' | 'bn254' = 'ecdsa',
): Promise<Devnet> {
  const devnet = await configureSet(await deployDevnet({ rpcUrl: anvil.url }), 5, curve)
  await registerMembers(devnet, operators)
  await finalise(anvil.url)
  return devnet
}

describe('an operator set', () => {
  it.each([
    ['secp256k1', 'ecdsa', ecdsaOperator],
    ['BN254', 'bn254', bn254Operator],
  ] as const)(
    'reads a whole operator set with %s keys, sorted by address',
    async (_name, curve, make) => {
      const operators = [2, 3, 4, 5].map((index) => make(index))
      const devnet = await deployWith(operators, curve)
      const set = await readOperatorSet(reader, devnet)
      const sorted = operators.toSorted((a, b) => (a.address < b.address ? -1 : 1))
      expect(set.operators).toEqual(sorted)
      expect(set).toMatchObject({ avs: devnet.avs, operatorSetId: 5 })
      expect(set.block).toEqual(await reader.pinnedBlock())
    },
  )

  it('is the same through the real Multicall3, in two calls', async () => {
    const devnet = await deployWith([2, 3, 4, 5].map((index) => ecdsaOperator(index)))
    const { operators } = await readOperatorSet(reader, devnet)
    // viem ships the creation code, but does not export it.
    const viem = createRequire(import.meta.url).resolve('viem')
    const { multicall3Bytecode } = createRequire(viem)('./constants/contracts.js')
    onTestFinished(
      async () => void (await callNode(anvil.url, 'anvil_setCode', [MULTICALL3, '0x'])),
    )
    const code = await callNode(anvil.url, 'eth_call', [{ data: multicall3Bytecode }, 'latest'])
    await callNode(anvil.url, 'anvil_setCode', [MULTICALL3, code])
    await mineBlocks(anvil.url, 1)
    await finalise(anvil.url)
    const call = vi.fn(reader.call)
    expect((await readOperatorSet({ ...reader, call }, devnet)).operators).toEqual(operators)
    expect(call).toHaveBeenCalledTimes(2)
  })

  it('is read at the requested block', async () => {
    const [first, second, third] = [ecdsaOperator(2), ecdsaOperator(3), ecdsaOperator(4)]
    const devnet = await deployWith([first, second])
    const before = await reader.pinnedBlock()
    await registerMembers(devnet, [third])
    await deregisterOperators(devnet, [first.address])
    await updateSocket(devnet, second.address, 'https://moved.example/kms/')
    await finalise(anvil.url)
    const members = async (block?: typeof before) =>
      (await readOperatorSet(reader, devnet, block)).operators.map(({ address }) => address).sort()
    expect(await members(before)).toEqual([first.address, second.address].sort())
    expect(await members()).toEqual([second.address, third.address].sort())
    const { operators } = await readOperatorSet(reader, devnet)
    const moved = operators.find(({ address }) => address === second.address)
    expect(moved?.socket).toBe('https://moved.example/kms')
  })

  it('keeps a member with an unusable socket, so one operator cannot make the set unreadable', async () => {
    const devnet = await deployWith([ecdsaOperator(2), ecdsaOperator(3, 'file:///etc/passwd')])
    const { operators } = await readOperatorSet(reader, devnet)
    const sockets = Object.fromEntries(operators.map(({ address, socket }) => [address, socket]))
    expect(sockets).toEqual({
      [devAddress(2)]: 'http://127.0.0.1:7502',
      [devAddress(3)]: '',
    })
  })
})

describe('a registration cannot make the set unreadable', () => {
  it('leaves out a member that registered without a key', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    await registerWithoutKey(devnet, devAddress(3), 'http://127.0.0.1:1')
    await finalise(anvil.url)
    const { operators } = await readOperatorSet(reader, devnet)
    expect(operators.map(({ address }) => address)).toEqual([devAddress(2)])
  })

  it('reads only the first 128 members that registered', async () => {
    const devnet = await deployWith([ecdsaOperator(2), ecdsaOperator(3), ecdsaOperator(4)])
    const word = (hex: string) => hex.replace('0x', '').padStart(64, '0')
    const accounts = Array.from({ length: 126 }, (_, i) => toHex(uintBE(BigInt(i + 1), 20)))
    // Operator 3 is the 128th to register, and operator 4 the 129th.
    const listed = [devAddress(2), ...accounts, devAddress(3), devAddress(4)].map(word).join('')
    const full: ChainReader = {
      ...reader,
      call: async (call) =>
        call.data.startsWith('0x6e875dba')
          ? { kind: 'value', value: `0x${word('0x20')}${word('0x81')}${listed}` }
          : reader.call(call),
    }
    const { operators } = await readOperatorSet(full, devnet)
    expect(operators.map(({ address }) => address)).toEqual([devAddress(2), devAddress(3)].sort())
  })
})

describe('an operator set is refused', () => {
  it('refuses an empty operator set', async () => {
    const devnet = await deployWith([])
    await expect(readOperatorSet(reader, devnet)).rejects.toMatchObject({
      code: 'OPERATOR_SET_INVALID',
    })
  })

  it('refuses a set with an empty signing key', async () => {
    const empty = {
      ...ecdsaOperator(2),
      signingKey: { curve: 'ecdsa', address: `0x${'00'.repeat(20)}` },
    } as const
    const devnet = await deployWith([empty])
    await expect(readOperatorSet(reader, devnet)).rejects.toMatchObject({
      details: { reason: `An operator has registered an empty key: ${devAddress(2)}` },
    })
  })

  it('refuses a set in which two operators share a key', async () => {
    const twin = { ...ecdsaOperator(3), signingKey: ecdsaOperator(2).signingKey }
    const devnet = await deployWith([ecdsaOperator(2), twin])
    await expect(readOperatorSet(reader, devnet)).rejects.toMatchObject({
      code: 'OPERATOR_SET_INVALID',
      details: { reason: expect.stringMatching(/share one signing key/) },
    })
  })

  it('refuses a set with a duplicate member', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    const word = devAddress(2).slice(2).padStart(64, '0')
    const listed = `0x${(32).toString(16).padStart(64, '0')}${(2).toString(16).padStart(64, '0')}${word}${word}`
    const lying: ChainReader = {
      ...reader,
      call: async (call) =>
        call.data.startsWith('0x6e875dba')
          ? { kind: 'value', value: `0x${listed.slice(2)}` }
          : reader.call(call),
    }
    await expect(readOperatorSet(lying, devnet)).rejects.toMatchObject({
      code: 'OPERATOR_SET_INVALID',
      details: { reason: `An operator is a member of the set twice: ${devAddress(2)}` },
    })
  })

  it('refuses a wrong contract address or operator set id', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    const wrong = { ...devnet, allocationManager: devnet.epochLog }
    await expect(readOperatorSet(reader, wrong)).rejects.toMatchObject({
      code: 'CONTRACT_UNEXPECTED',
    })
    const otherSet = { ...devnet, operatorSetId: 6 }
    await expect(readOperatorSet(reader, otherSet)).rejects.toMatchObject({
      code: 'OPERATOR_SET_INVALID',
    })
  })
})

describe('membership for the epoch driver', () => {
  it('reads membership at the final block, or at a given canonical block', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    const port = createMembershipPort(reader, devnet)
    const now = await port.current()
    await registerMembers(devnet, [ecdsaOperator(3)])
    await finalise(anvil.url)
    expect((await port.current()).operators).toHaveLength(2)
    expect(await port.at(now.block)).toEqual(now)
    const { timestamp } = now.block
    for (const lie of [{ hash: `0x${'12'.repeat(32)}` as const }, { timestamp: timestamp + 1 }])
      expect(await port.at({ ...now.block, ...lie })).toBeUndefined()
    // Not there yet: an entry that names it must wait, not fall.
    await expect(port.at({ ...now.block, number: 10n ** 9n })).rejects.toMatchObject({
      code: 'CHAIN_DISAGREES',
    })
  })

  it('is undefined before the contracts exist, and while a member has no key', async () => {
    await mineBlocks(anvil.url, 1)
    const before = await reader.latestBlock()
    const devnet = await deployWith([])
    const empty = await reader.latestBlock()
    const port = createMembershipPort(reader, devnet)
    expect(await port.at(before)).toBeUndefined()
    expect(await port.at(empty)).toBeUndefined()
    await expect(readOperatorSet(reader, devnet, before)).rejects.toMatchObject({
      code: 'CONTRACT_UNEXPECTED',
    })
    await expect(readOperatorSet(reader, devnet, empty)).rejects.toMatchObject({
      code: 'OPERATOR_SET_INVALID',
    })
  })

  it('throws if the state is pruned, instead of returning no set', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    const block = await reader.latestBlock()
    const forgetful = await startRpcProxy(anvil.url, ({ method }) =>
      method === 'eth_call' ? { error: { code: -32000, message: 'missing trie node' } } : undefined,
    )
    const behind = createChainReader({ rpcUrls: [forgetful.url], quorum: 1, chainId: 31337 })
    await expect(createMembershipPort(behind, devnet).at(block)).rejects.toMatchObject({
      code: 'CHAIN_UNAVAILABLE',
      hint: expect.stringContaining('archive'),
    })
    behind.close()
    await forgetful.stop()
  })

  it('membership is undefined at a block that a reorganisation dropped', async () => {
    const devnet = await deployWith([ecdsaOperator(2)])
    const port = createMembershipPort(reader, devnet)
    await mineBlocks(anvil.url, 3)
    // An empty block could be mined again with the same hash.
    await updateSocket(devnet, devAddress(2), 'https://moved.example')
    const tip = await reader.latestBlock()
    expect(await port.at(tip)).toBeDefined()
    await callNode(anvil.url, 'anvil_reorg', [1, []])
    expect(await port.at(tip)).toBeUndefined()
  })
})

describe('an operator’s socket URL', () => {
  const accepted = [
    ['http://127.0.0.1:7501', 'http://127.0.0.1:7501'],
    ['https://kms.example', 'https://kms.example'],
    ['https://kms.example/', 'https://kms.example'],
    ['https://kms.example/a/b//', 'https://kms.example/a/b'],
    ['http://[::1]:7501', 'http://[::1]:7501'],
  ]
  it.each(accepted)('%s is used as %s', (text, expected) => {
    expect(parseSocket(text)).toBe(expected)
  })

  const refused = [
    '',
    'kms.example:7501',
    'ftp://kms.example',
    'javascript:alert(1)',
    'https://user:pass@kms.example',
    'https://kms.example?x=1',
    'https://kms.example/#x',
    'https://kms.example\\evil',
    'https://kms .example',
    'https://kms.example\n',
    'https://',
    'https:///',
    'http://127.0.0.1:99999',
    'https://bücher.example',
    `https://${'a'.repeat(600)}.example`,
  ]
  it.each(refused)('%j is unusable', (text) => {
    expect(parseSocket(text)).toBeUndefined()
  })
})
