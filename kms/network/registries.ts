/**
 * The contracts of a network, and the transactions that deploy and administer them. All are deployed
 * by CREATE2, so their addresses are known beforehand and nothing is ever deployed twice.
 * @module
 */
import { encodeDeployData, encodeFunctionData, keccak256, stringToHex, zeroAddress } from 'viem'
import { type Hex, lowerHex } from '../../sdk/bytes.ts'
import { avsRegistrarAbi } from '../../sdk/chain/abi/operator-registration.ts'
import { operatorRegistryAbi } from '../../sdk/chain/abi/registries.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { readTimelock } from '../../sdk/chain/timelock.ts'
import type { Address, BlockRef } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import {
  create2,
  type Deployment,
  demandEpochLog,
  deployment,
  EPOCH_LOG,
} from '../chain/log-contract.ts'
import type { Step } from '../chain/steps.ts'
import compiled from '../contracts/registries.json' with { type: 'json' }
import { usage } from '../errors.ts'

type Reader = Pick<ChainReader, 'call' | 'latestBlock'>

/** Like the EpochLog it has no owner, so one serves all networks of a chain. */
export const APP_REGISTRY: Deployment = create2(compiled.TimelockAppRegistry.bytecode as Hex)

export type Founding = { owner: Address; operators: readonly Address[]; name: string }

/** The same founding gives the same address, whoever pays. */
export function operatorRegistry({ owner, operators, name }: Founding): Deployment {
  const code = encodeDeployData({
    abi: operatorRegistryAbi,
    bytecode: compiled.AllowlistOperatorRegistry.bytecode as Hex,
    args: [owner, [...new Set(operators.map(lowerHex))].sort()],
  })
  return create2(code, keccak256(stringToHex(name)))
}

/** @throws EigenxError CHAIN_* */
export async function deploymentSteps(reader: Reader, registry: Deployment): Promise<Step[]> {
  const block = await reader.latestBlock()
  const absent = refusalAsNothing('CONTRACT_UNEXPECTED')
  const [log, apps, owner] = await Promise.all([
    demandEpochLog(reader, EPOCH_LOG).then(() => true, absent),
    readTimelock(reader, { appController: APP_REGISTRY.address, app: zeroAddress }, block),
    registryAt(reader, registry.address, block)('owner', []).catch(absent),
  ])
  const step = (name: string, { address, transaction }: Deployment, found: unknown): Step => ({
    name,
    text: `${name} at ${address}`,
    ...(found === undefined && { transaction: { ...transaction, call: `the ${name}` } }),
  })
  return [
    step('EpochLog', { address: EPOCH_LOG, transaction: deployment }, log),
    step('app registry', APP_REGISTRY, apps),
    step('operator registry', registry, owner),
  ]
}

export type Ownership = { owner: Address; pendingOwner: Address }

/** @throws EigenxError CHAIN_*; CONFIG_INVALID where the AVS is another contract */
export async function readOwnership(reader: Reader, avs: Address): Promise<Ownership> {
  const ask = registryAt(reader, avs, await reader.latestBlock())
  const found = await Promise.all([ask('owner', []), ask('pendingOwner', [])]).catch(
    refusalAsNothing('CONTRACT_UNEXPECTED'),
  )
  if (found === undefined)
    throw usage(
      `${avs} is not an operator registry of "network create" on this chain.`,
      'contracts.avs',
    )
  return { owner: lowerHex(found[0]), pendingOwner: lowerHex(found[1]) }
}

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
export async function allowlistSteps(
  reader: Reader,
  avs: Address,
  operators: readonly Address[],
  functionName: 'allowOperator' | 'removeOperator',
): Promise<Step[]> {
  const ask = registryAt(reader, avs, await reader.latestBlock())
  const allows = functionName === 'allowOperator'
  return Promise.all(
    operators.map(async (operator): Promise<Step> => {
      const isDone = (await ask('isOperatorAllowed', [{ avs, id: 0 }, operator])) === allows
      const data = encodeFunctionData({ abi: operatorRegistryAbi, functionName, args: [operator] })
      return {
        name: operator,
        text: `${operator} ${allows ? 'may register' : 'is neither allowed nor a member'}`,
        ...(!isDone && {
          transaction: { to: avs, data, call: `OperatorRegistry.${functionName}` },
        }),
      }
    }),
  )
}

/** The owner offers the registry, and the recipient accepts it. Naming the owner withdraws an offer. */
export function ownershipStep(
  avs: Address,
  { owner, pendingOwner }: Ownership,
  { sender, to }: { sender: Address; to: Address },
): Step {
  const abi = operatorRegistryAbi
  const offer = (next: Address): Step['transaction'] & {} => ({
    to: avs,
    data: encodeFunctionData({ abi, functionName: 'transferOwnership', args: [next] }),
    call: 'OperatorRegistry.transferOwnership',
  })
  const owned = { name: 'owner', text: `${to} owns the operator registry` }
  if (to === owner)
    return pendingOwner === zeroAddress ? owned : { ...owned, transaction: offer(zeroAddress) }
  if (sender === to) {
    const data = encodeFunctionData({ abi, functionName: 'acceptOwnership' })
    return { ...owned, transaction: { to: avs, data, call: 'OperatorRegistry.acceptOwnership' } }
  }
  const text = `operator registry offered to ${to}, which accepts with the same command`
  return { name: 'offer', text, ...(pendingOwner !== to && { transaction: offer(to) }) }
}

const registryAt = (reader: Reader, address: Address, block: BlockRef) =>
  contractAt(reader, {
    contract: 'operator registry',
    address,
    abi: [...operatorRegistryAbi, ...avsRegistrarAbi] as const,
    block,
  })
