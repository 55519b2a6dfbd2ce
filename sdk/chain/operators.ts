/**
 * Finds an operator set on chain: members, their sockets and the keys that they sign with.
 *
 * All reads are made at one block. Operators choose what they register, so one operator's bad data
 * must not make the whole set unreadable. One without a key is left out, because it can sign
 * nothing. One with an unusable socket is kept with an empty one.
 * @module
 */
import { type Hex, lowerHex, toHex, uintBE } from '../bytes.ts'
import { EigenxError, isEigenxError, refusalAsNothing } from '../errors.ts'
import { MAX_OPERATORS, sortByAddress } from '../protocol/codec.ts'
import { allocationManagerAbi, keyRegistrarAbi, registrarAbi } from './abi/operator-set.ts'
import { operatorRegistryV2Abi } from './abi/registries.ts'
import { contractAt } from './contract.ts'
import { batchCalls } from './multicall.ts'
import { mayBePruned } from './pruned.ts'
import type { ChainReader } from './reader.ts'
import type { Address, BlockRef, OperatorInfo, OperatorSet } from './types.ts'

export type OperatorContracts = {
  allocationManager: Address
  keyRegistrar: Address
  avs: Address
  operatorSetId: number
}

const MAX_SOCKET_CHARS = 512
/** KeyRegistrar's curve types. */
const ECDSA = 1
const BN254 = 2

/**
 * @param at - The block to read at; the newest final one when absent.
 * @throws EigenxError OPERATOR_SET_INVALID, CONTRACT_UNEXPECTED, CHAIN_*.
 */
export async function readOperatorSet(
  reader: ChainReader,
  contracts: OperatorContracts,
  at?: BlockRef,
): Promise<OperatorSet> {
  const block = at ?? (await reader.pinnedBlock())
  const { avs, operatorSetId } = contracts
  const set = { avs, id: operatorSetId }
  const batch = batchCalls(reader, block)
  const callManager = contractAt(batch, {
    contract: 'AllocationManager',
    address: contracts.allocationManager,
    abi: allocationManagerAbi,
    block,
  })
  const callKeyRegistrar = contractAt(batch, {
    contract: 'KeyRegistrar',
    address: contracts.keyRegistrar,
    abi: keyRegistrarAbi,
    block,
  })
  const [members, registrar, curve] = await Promise.all([
    callManager('getMembers', [set]),
    callManager('getAVSRegistrar', [avs]),
    callKeyRegistrar('getOperatorSetCurveType', [set]),
  ])
  const addresses = sortMembers(members)
  const callAvsRegistrar = contractAt(batch, {
    contract: 'AVS registrar',
    address: registrar,
    abi: registrarAbi,
    block,
  })
  const readOperator = async (address: Address): Promise<OperatorInfo | undefined> => {
    // The key is requested in the same batch. A failure counts only if a key is registered.
    const key = readSigningKey(callKeyRegistrar, set, curve, address)
    const [socket, isRegistered] = await Promise.all([
      callAvsRegistrar('getOperatorSocket', [address]),
      callKeyRegistrar('isRegistered', [set, address]),
      key.catch(() => undefined),
    ])
    if (!isRegistered) return undefined
    return { address, socket: parseSocket(socket) ?? '', signingKey: await key }
  }
  const found = await Promise.all(addresses.map(readOperator))
  const operators = found.filter((operator) => operator !== undefined)
  if (operators.length === 0) throw invalid('No operator of the set has registered a key')
  refuseSharedKeys(operators)
  return { avs: lowerHex(avs), operatorSetId, operators, block }
}

/**
 * The operator set at a past block. Every reader must get the same result, now and years later,
 * because log entries that name the block are verified against it.
 * @returns `undefined` when the chain has another block at that height, or no usable set there.
 * @throws EigenxError CHAIN_* when the chain has no such height yet, or its providers no longer
 *   have that state: returning "no set" then would make this reader disagree with the others.
 */
export async function readOperatorSetAt(
  reader: ChainReader,
  contracts: OperatorContracts,
  { number, hash, timestamp }: BlockRef,
): Promise<OperatorSet | undefined> {
  const block = await reader.blockByNumber(number)
  // Lagging providers lack the block. Returning "no set" would make only this reader skip the
  // entry.
  if (block === undefined)
    throw new EigenxError(
      'CHAIN_DISAGREES',
      'The chain providers do not have a block that must be there',
      { what: `block ${number}` },
      { hint: 'They lag behind providers that were queried earlier; the read will be retried.' },
    )
  // Check the header first. Providers keep headers but prune state, so a false timestamp must not
  // cause a read of old state.
  if (block.hash !== hash || block.timestamp !== timestamp) return undefined
  try {
    return await readOperatorSet(reader, contracts, block)
  } catch (error) {
    // These errors follow from the state at a block hash, so every reader gets them: there is no
    // set.
    if (isEigenxError(error, 'CONTRACT_UNEXPECTED')) return undefined
    if (isEigenxError(error, 'OPERATOR_SET_INVALID')) return undefined
    if (!mayBePruned(error)) throw error
    const operators = await readPastMembers(reader, contracts, block)
    const { avs, operatorSetId } = contracts
    if (operators?.length === 0) return undefined
    if (operators !== undefined) return { avs: lowerHex(avs), operatorSetId, operators, block }
    throw new EigenxError(
      'CHAIN_UNAVAILABLE',
      `The operator set at block ${number} cannot be read`,
      error.details,
      {
        hint: 'If the chain can be read otherwise, the RPC providers have pruned the state of that block. Use archive providers.',
        cause: error,
      },
    )
  }
}

/**
 * Version 2 of our operator registry has the members of every past block in its current state.
 * @returns `undefined` for other registries.
 * @throws EigenxError CHAIN_*
 */
async function readPastMembers(
  reader: ChainReader,
  { avs, allocationManager, keyRegistrar, operatorSetId }: OperatorContracts,
  { number }: BlockRef,
): Promise<readonly OperatorInfo[] | undefined> {
  const isOwn = [allocationManager, keyRegistrar].every((one) => lowerHex(one) === lowerHex(avs))
  if (!isOwn || operatorSetId !== 0) return undefined
  const block = await reader.latestBlock()
  if (block.number < number) return undefined
  const contract = {
    contract: 'operator registry',
    address: avs,
    abi: operatorRegistryV2Abi,
    block,
  }
  const members = await contractAt(reader, contract)('getMembersAt', [Number(number)]).catch(
    refusalAsNothing('CONTRACT_UNEXPECTED'),
  )
  return (
    members &&
    sortByAddress(
      members.map(
        ({ operator, key, socket }): OperatorInfo => ({
          address: lowerHex(operator),
          socket: parseSocket(socket) ?? '',
          signingKey: { curve: 'ecdsa', address: lowerHex(key) },
        }),
      ),
      ({ address }) => address,
    )
  )
}

/**
 * @returns The base URL without a slash at its end, or `undefined` when the text is not an http(s)
 *   base URL: credentials, query, fragment, white space and other schemes are refused.
 */
export function parseSocket(text: string): string | undefined {
  if (text.length > MAX_SOCKET_CHARS || !/^https?:\/\/[!-~]+$/.test(text)) return undefined
  if (/[?#@\\]/.test(text) || !URL.canParse(text)) return undefined
  return text.replace(/(?<!\/)\/+$/, '')
}

/**
 * Sorts by address bytes, the order in which all parties number operators.
 *
 * Of an oversized set, only the first MAX_OPERATORS count. The contract appends new members, and
 * moves the last one into the slot of one that leaves, so a later registration cannot displace an
 * operator.
 */
function sortMembers(members: readonly Address[]): Address[] {
  if (members.length === 0) throw invalid('The operator set has no members')
  const addresses = members.slice(0, MAX_OPERATORS).map(lowerHex).sort()
  addresses.forEach((address, index) => {
    if (address === addresses[index - 1])
      throw invalid('An operator is a member of the set twice', address)
  })
  return addresses
}

async function readSigningKey(
  call: ReturnType<typeof contractAt<typeof keyRegistrarAbi>>,
  set: { avs: Address; id: number },
  curve: number,
  operator: Address,
): Promise<OperatorInfo['signingKey']> {
  if (curve === ECDSA) {
    const address = lowerHex(await call('getECDSAAddress', [set, operator]))
    if (/^0x0{40}$/.test(address))
      throw invalid('An operator has registered an empty key', operator)
    return { curve: 'ecdsa', address }
  }
  if (curve === BN254) {
    const [g1, g2] = await call('getBN254Key', [set, operator])
    const g1Words = [g1.X, g1.Y]
    const g2Words = [...g2.X, ...g2.Y]
    if (g1Words.every((word) => word === 0n) || g2Words.every((word) => word === 0n))
      throw invalid('An operator has registered an empty key', operator)
    return { curve: 'bn254', g1: joinWords(g1Words), g2: joinWords(g2Words) }
  }
  throw invalid(`The key registrar knows no usable curve for the operator set (type ${curve})`)
}

/** One key behind two operators would count twice in a certificate. */
function refuseSharedKeys(operators: readonly OperatorInfo[]): void {
  const seen = new Set<string>()
  for (const { address, signingKey } of operators) {
    const key = signingKey.curve === 'ecdsa' ? signingKey.address : signingKey.g1
    if (seen.has(key)) throw invalid('Two operators of the set share one signing key', address)
    seen.add(key)
  }
}

function joinWords(words: readonly bigint[]): Hex {
  return `0x${words.map((word) => toHex(uintBE(word, 32)).slice(2)).join('')}`
}

function invalid(reason: string, operator?: Address): EigenxError<'OPERATOR_SET_INVALID'> {
  const message = operator === undefined ? reason : `${reason}: ${operator}`
  return new EigenxError('OPERATOR_SET_INVALID', message, { reason: message })
}
