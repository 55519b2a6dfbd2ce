/**
 * The contracts of a network, and the transactions that deploy and administer them. All are deployed
 * by CREATE2, so their addresses are known beforehand and nothing is ever deployed twice.
 * @module
 */
import { encodeDeployData, encodeFunctionData, keccak256, stringToHex, zeroAddress } from 'viem'
import { type Hex, lowerHex } from '../../sdk/bytes.ts'
import { avsRegistrarAbi } from '../../sdk/chain/abi/operator-registration.ts'
import { keyRegistrarAbi } from '../../sdk/chain/abi/operator-set.ts'
import { operatorRegistryAbi } from '../../sdk/chain/abi/registries.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { readTimelock } from '../../sdk/chain/timelock.ts'
import type { Address, BlockRef } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import {
  create2,
  type Deployment,
  deployment,
  EPOCH_LOG,
  EPOCH_LOG_V2,
  requireEpochLog,
} from '../chain/log-contract.ts'
import type { ChainStep } from '../chain/steps.ts'
import compiled from '../contracts/registries.json' with { type: 'json' }
import { usage } from '../errors.ts'

type Reader = Pick<ChainReader, 'call' | 'latestBlock'>

export type NetworkParameters = { owner: Address; operators: readonly Address[]; name: string }

/** The log and the app registry have no owner, so one of each serves all networks of a chain. */
export type NetworkContracts = Record<'log' | 'apps' | 'operators', Deployment>

export type ContractsVersion = 1 | 2

/** The same parameters and version give the same addresses, whichever account deploys. */
export function networkContracts(
  { owner, operators, name }: NetworkParameters,
  version: ContractsVersion = 2,
): NetworkContracts {
  const [log, apps, registry] =
    version === 2
      ? [EPOCH_LOG_V2, compiled.TimelockAppRegistryV2, compiled.AllowlistOperatorRegistryV2]
      : [
          { address: EPOCH_LOG, transaction: deployment },
          compiled.TimelockAppRegistry,
          compiled.AllowlistOperatorRegistry,
        ]
  const code = encodeDeployData({
    abi: operatorRegistryAbi,
    bytecode: registry.bytecode as Hex,
    args: [owner, [...new Set(operators.map(lowerHex))].sort()],
  })
  return {
    log,
    apps: create2(apps.bytecode as Hex),
    operators: create2(code, keccak256(stringToHex(name))),
  }
}

/** @throws EigenxError CHAIN_* */
export async function isRegistryDeployed(reader: Reader, address: Address): Promise<boolean> {
  const call = registryAt(reader, address, await reader.latestBlock())
  return (await call('owner', []).catch(refusalAsNothing('CONTRACT_UNEXPECTED'))) !== undefined
}

/** @throws EigenxError CHAIN_* */
export async function deploymentSteps(
  reader: Reader,
  { log, apps, operators }: NetworkContracts,
): Promise<ChainStep[]> {
  const block = await reader.latestBlock()
  const [hasLog, timelock, hasRegistry] = await Promise.all([
    requireEpochLog(reader, log.address).then(() => true, refusalAsNothing('CONTRACT_UNEXPECTED')),
    readTimelock(reader, { appController: apps.address, app: zeroAddress }, block),
    isRegistryDeployed(reader, operators.address),
  ])
  const step = (
    name: string,
    { address, transaction }: Deployment,
    isDeployed: boolean,
  ): ChainStep => ({
    name,
    text: `${name} at ${address}`,
    ...(!isDeployed && { transaction: { ...transaction, call: `the ${name}` } }),
  })
  return [
    step('EpochLog', log, hasLog === true),
    step('app registry', apps, timelock !== undefined),
    step('operator registry', operators, hasRegistry),
  ]
}

export type Ownership = { owner: Address; pendingOwner: Address }

/** @throws EigenxError CHAIN_*; CONFIG_INVALID where the AVS is another contract */
export async function readOwnership(reader: Reader, avs: Address): Promise<Ownership> {
  const call = registryAt(reader, avs, await reader.latestBlock())
  const found = await Promise.all([call('owner', []), call('pendingOwner', [])]).catch(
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
): Promise<ChainStep[]> {
  const call = registryAt(reader, avs, await reader.latestBlock())
  const allows = functionName === 'allowOperator'
  return Promise.all(
    operators.map(async (operator): Promise<ChainStep> => {
      const isDone = (await call('isOperatorAllowed', [{ avs, id: 0 }, operator])) === allows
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

/** Whether the operator is allowed, or was ever a member. @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
export async function isKnownOperator(
  reader: Reader,
  avs: Address,
  operator: Address,
): Promise<boolean> {
  const call = registryAt(reader, avs, await reader.latestBlock())
  const args = [{ avs, id: 0 }, operator] as const
  return (await call('isOperatorAllowed', args)) || call('isRegistered', args)
}

/** The owner offers the registry, and the recipient accepts it. Naming the owner withdraws an offer. */
export function ownershipStep(
  avs: Address,
  { owner, pendingOwner }: Ownership,
  { sender, to }: { sender: Address; to: Address },
): ChainStep {
  const abi = operatorRegistryAbi
  const offer = (next: Address): ChainStep['transaction'] & {} => ({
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
    abi: [...operatorRegistryAbi, ...avsRegistrarAbi, ...keyRegistrarAbi] as const,
    block,
  })
