/**
 * A JSON-RPC provider on loopback with Ethereum's timing and an EpochLog of any age, and the
 * checkpoint route of its operators. Blocks take 12 s, finality moves in steps of 32 blocks, and an
 * epoch comes every 185 blocks, as with the mainnet defaults. Time moves only when `now` is set.
 * @module
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { randomBytes } from '@noble/hashes/utils.js'
import {
  type Abi,
  decodeFunctionData,
  encodeAbiParameters,
  encodeFunctionResult,
  multicall3Abi,
  numberToHex,
  parseAbiParameters,
} from 'viem'
import { type Hex, toHex } from '../../sdk/bytes.ts'
import { ENTRY_POSTED_TOPIC, epochLogAbi } from '../../sdk/chain/abi/epoch-log.ts'
import {
  allocationManagerAbi,
  keyRegistrarAbi,
  registrarAbi,
} from '../../sdk/chain/abi/operator-set.ts'
import { MULTICALL3 } from '../../sdk/chain/multicall.ts'
import type { OperatorContracts } from '../../sdk/chain/operators.ts'
import type { OperatorInfo } from '../../sdk/chain/types.ts'
import {
  CHECKPOINT_PATH,
  type Checkpoint,
  encodeEndorsement,
  endorse,
} from '../../sdk/protocol/checkpoint.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import { AGED_DOMAIN, type AgedLog, blockAt, blockOfEpoch, epochAt } from './aged-log.ts'

const REGISTRY = numberToHex(0xaa, { size: 20 })
const ABI: Abi = [
  ...epochLogAbi,
  ...allocationManagerAbi,
  ...keyRegistrarAbi,
  ...registrarAbi,
  ...multicall3Abi,
]
const EVENT = parseAbiParameters('bytes32, address, uint64, bytes')
const SET = epochSetId(AGED_DOMAIN)
/** Blocks whose state a default geth keeps. */
const KEPT_STATES = 128

export const AGED_CONTRACTS: OperatorContracts = {
  ...AGED_DOMAIN,
  allocationManager: REGISTRY,
  keyRegistrar: REGISTRY,
}

export type RawPost = { block: number; epoch: number; hash: Hex; body: Uint8Array }

export type AgedChain = {
  url: string
  /** Unix milliseconds. */
  now: number
  /** JSON-RPC requests so far. */
  calls: number
  isArchive: boolean
  /** Events of earlier blocks are left out. */
  oldestEvent: number
  hasMulticall: boolean
  /** The log whose operators are registered at a block. */
  registeredAt(block: number): AgedLog
  /** The log whose checkpoints the operators serve. `undefined`: 404, as from an older version. */
  endorsing: AgedLog | undefined
  /** Posts of unregistered senders, in chain order. */
  junk: RawPost[]
  /** The URL that an operator has registered. */
  socketOf(address: string): string
  latest(): number
  final(): number
  stop(): void
}

/** @param head - The newest block at the start. */
export async function startAgedChain(log: AgedLog, head: number): Promise<AgedChain> {
  const server = createServer(async (request, response) => {
    if (request.url !== '/') {
      const body = request.url?.endsWith(CHECKPOINT_PATH)
        ? endorsementOf(chain, request.url)
        : undefined
      response.writeHead(body === undefined ? 404 : 200).end(body)
      return
    }
    chain.calls++
    try {
      const { method, params } = JSON.parse(await text(request))
      response.end(JSON.stringify({ result: handleCall(chain, log, method, params) }))
    } catch (error) {
      response.end(JSON.stringify({ error: { code: -32000, message: String(error) } }))
    }
  }).listen(0, '127.0.0.1')
  server.keepAliveTimeout = 0
  await once(server, 'listening')
  const chain: AgedChain = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    now: 1000 * blockAt(head).timestamp,
    calls: 0,
    isArchive: true,
    oldestEvent: 0,
    hasMulticall: true,
    registeredAt: () => log,
    endorsing: log,
    socketOf: (address) => `${chain.url}/${address}`,
    junk: [],
    latest: () => Math.floor((chain.now / 1000 - blockAt(0).timestamp) / 12),
    final: () => 32 * Math.floor(chain.latest() / 32) - 64,
    stop: () => server.close().closeAllConnections(),
  }
  return chain
}

type Params = [Hex & Record<'to' | 'data' | 'fromBlock' | 'toBlock', Hex>, { blockHash?: Hex }]

function handleCall(chain: AgedChain, log: AgedLog, method: string, [first, at]: Params): unknown {
  if (method === 'eth_getLogs')
    return logsIn(
      chain,
      log,
      Math.max(chain.oldestEvent, Number(first.fromBlock)),
      Number(first.toBlock),
    )
  if (method === 'eth_call') {
    const block = Number(at.blockHash ?? chain.latest())
    if (!chain.isArchive && block <= chain.latest() - KEPT_STATES)
      throw new Error('missing trie node')
    return first.to === MULTICALL3 && !chain.hasMulticall ? '0x' : call(chain, first.data, block)
  }
  if (['eth_chainId', 'eth_getBalance', 'eth_maxPriorityFeePerGas'].includes(method)) return '0x1'
  if (!method.startsWith('eth_getBlockBy')) throw new Error('unknown method')
  const tags: Record<string, number> = { latest: chain.latest(), finalized: chain.final() }
  const { number, hash, timestamp } = blockAt(tags[first] ?? Number(first))
  if (number > chain.latest()) return null
  return {
    number: numberToHex(number),
    hash,
    timestamp: numberToHex(timestamp),
    baseFeePerGas: '0x1',
  }
}

/** Block of the last post up to `block`; 0 when there is none. */
function lastPostAt({ junk }: AgedChain, block: number): number {
  const honest = epochAt(block) < 0 ? 0 : blockOfEpoch(epochAt(block))
  return Math.max(honest, junk.findLast((post) => post.block <= block)?.block ?? 0)
}

function call(chain: AgedChain, data: Hex, block: number): Hex {
  const { functionName, args = [] } = decodeFunctionData({ abi: ABI, data })
  const results: Record<string, () => unknown> = {
    heads: () => [
      Math.min(blockOfEpoch(0), chain.junk[0]?.block ?? Infinity),
      lastPostAt(chain, block),
      epochAt(block) + 1 + chain.junk.filter((post) => post.block <= block).length,
    ],
    getMembers: () => chain.registeredAt(block).members.map(({ address }) => address),
    getAVSRegistrar: () => REGISTRY,
    getOperatorSetCurveType: () => 1,
    getOperatorSocket: () => chain.socketOf(String(args[0]).toLowerCase()),
    isRegistered: () => true,
    getECDSAAddress: () => args[1],
    aggregate3: () =>
      (args[0] as { callData: Hex }[]).map(({ callData }) => ({
        success: true,
        returnData: call(chain, callData, block),
      })),
  }
  return encodeFunctionResult({ abi: ABI, functionName, result: results[functionName]?.() })
}

function logsIn(chain: AgedChain, log: AgedLog, from: number, to: number): unknown[] {
  const posts = chain.junk.filter(({ block }) => from <= block && block <= to)
  if (posts.reduce((sum, { body }) => sum + body.length, 0) > 3 * 2 ** 20)
    throw new Error('response size exceeded')
  for (let epoch = epochAt(from - 1) + 1; epoch <= epochAt(to); epoch++)
    posts.push({ ...log.winner(epoch), epoch, block: blockOfEpoch(epoch) })
  posts.sort((a, b) => a.block - b.block)
  return posts.map(({ block, epoch, hash, body }, i) => {
    const previous = BigInt(posts[i - 1]?.block ?? lastPostAt(chain, block - 1))
    return {
      address: AGED_DOMAIN.epochLog,
      topics: [ENTRY_POSTED_TOPIC, SET, numberToHex(epoch, { size: 32 }), hash],
      data: encodeAbiParameters(EVENT, [hash, REGISTRY, previous, toHex(body)]),
      blockNumber: numberToHex(block),
      blockHash: blockAt(block).hash,
      transactionHash: hash,
      transactionIndex: '0x0',
      logIndex: numberToHex(i - posts.findIndex((post) => post.block === block)),
    }
  })
}

function endorsementOf(chain: AgedChain, path: string): Uint8Array | undefined {
  const log = chain.endorsing
  const member = log?.members.find(({ address }) => path.includes(address))
  if (log === undefined || member === undefined) return undefined
  const state = log.stateAt(chain.final())
  const operators = log.members.map(
    ({ address }): OperatorInfo => ({
      address,
      socket: chain.socketOf(address),
      signingKey: { curve: 'ecdsa', address },
    }),
  )
  const pending = epochAt(chain.latest()) === state.nextEpoch ? [log.winner(state.nextEpoch)] : []
  const checkpoint: Checkpoint = {
    log: state,
    sets: [...state.winners, ...pending].map(({ output }) => ({
      ...AGED_DOMAIN,
      operators,
      block: output.configBlock,
    })),
  }
  const claim = { operator: member.address, through: BigInt(chain.final()), checkpoint }
  return encodeEndorsement(endorse(AGED_DOMAIN, claim, member.share, randomBytes))
}
