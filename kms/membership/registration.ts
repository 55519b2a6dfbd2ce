/**
 * Plans the transactions that register an operator in an EigenLayer operator set, or deregister it.
 * A step that is already done has no transaction.
 *
 * 1. KeyRegistrar: register the signing key, with its EIP-712 signature over operator, AVS, set and
 *    key.
 * 2. DelegationManager (named by the AllocationManager): register the account as an operator.
 * 3. AllocationManager: join the set, with the public URL as data for the AVS registrar. A member
 *    whose URL has changed updates it there.
 *
 * The operator computes the message that it signs, and only compares it with the registrar's hash:
 * an RPC provider must not choose what the key signs.
 * @module
 */
import { encodeAbiParameters, encodeFunctionData } from 'viem'
import { lowerHex, toHex } from '../../sdk/bytes.ts'
import {
  avsRegistrarAbi,
  delegationAbi,
  keyRegistrationAbi,
  setRegistrationAbi,
} from '../../sdk/chain/abi/operator-registration.ts'
import {
  allocationManagerAbi,
  keyRegistrarAbi,
  registrarAbi,
} from '../../sdk/chain/abi/operator-set.ts'
import { contractAt } from '../../sdk/chain/contract.ts'
import type { OperatorContracts } from '../../sdk/chain/operators.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { Address, BlockRef, OperatorInfo } from '../../sdk/chain/types.ts'
import { configInvalid, type EigenxError, isEigenxError, requestInvalid } from '../../sdk/errors.ts'
import { statementDigest } from '../../sdk/protocol/digest.ts'
import type { ChainStep } from '../chain/steps.ts'
import type { OperatorKeys } from '../custody/signer.ts'
import { holdsKey, registrationStatement, setOf } from './registration-key.ts'
import { OTHER_KEY_HINT } from './signing-key.ts'

export type RegistrationDeps = {
  reader: Pick<ChainReader, 'chainId' | 'call' | 'latestBlock'>
  contracts: OperatorContracts
}

export type StepName = 'key' | 'operator' | 'membership' | 'socket'

export type RegistrationStep = ChainStep & { name: StepName }

export type RegistrationInput = {
  /** The base URL at which peers and pods reach this operator. */
  socket: string
  /**
   * Blocks until a new allocation takes effect. Used only to register a new EigenLayer operator.
   */
  allocationDelay: number
  metadataUri: string
}

const CURVE_TYPES = { ecdsa: 1, bn254: 2 } as const

/**
 * @throws EigenxError CONFIG_INVALID if the set uses another curve, REQUEST_INVALID if another key
 * is registered; CHAIN_*, CONTRACT_UNEXPECTED
 */
export async function planRegistration(
  deps: RegistrationDeps,
  keys: OperatorKeys,
  input: RegistrationInput,
): Promise<RegistrationStep[]> {
  const at = await deps.reader.latestBlock()
  const [key, operator, membership] = await Promise.all([
    keyStep(deps, keys, at),
    operatorStep(deps, keys, input, at),
    membershipStep(deps, keys, input, at),
  ])
  return [key, operator, membership]
}

/**
 * Ends only the membership. The key stays registered: a registrar never accepts a key twice, and
 * the operator needs it to rejoin.
 */
export async function planDeregistration(
  deps: RegistrationDeps,
  operator: Address,
): Promise<RegistrationStep> {
  const { allocationManager, avs, operatorSetId } = deps.contracts
  const members = await readMembers(deps, await deps.reader.latestBlock())
  const text = `no member of operator set ${operatorSetId}`
  if (!members.includes(operator)) return { name: 'membership', text }
  const data = encodeFunctionData({
    abi: setRegistrationAbi,
    functionName: 'deregisterFromOperatorSets',
    args: [{ operator, avs, operatorSetIds: [operatorSetId] }],
  })
  const call = 'AllocationManager.deregisterFromOperatorSets'
  return { name: 'membership', text, transaction: { to: allocationManager, data, call } }
}

/** The members at this block, in lower case. */
export async function readMembers(deps: RegistrationDeps, block: BlockRef): Promise<Address[]> {
  const members = await allocationManagerAt(deps, block)('getMembers', [setOf(deps.contracts)])
  return members.map(lowerHex)
}

/** A registrar without an allowlist lacks this function, and decides during the transaction. */
export async function isAdmitted(
  deps: RegistrationDeps,
  operator: Address,
  block: BlockRef,
): Promise<boolean> {
  const address = await allocationManagerAt(deps, block)('getAVSRegistrar', [deps.contracts.avs])
  const call = contractAt(deps.reader, {
    contract: 'AVS registrar',
    address,
    abi: avsRegistrarAbi,
    block,
  })
  return call('isOperatorAllowed', [setOf(deps.contracts), operator]).catch((error: unknown) => {
    if (isEigenxError(error, 'CONTRACT_UNEXPECTED')) return true
    throw error
  })
}

export const admissionHint = (operator: Address): string =>
  `Ask the owner of the operator registry to run \`eigenx-tee network allow ${operator}\`, or the AVS to allowlist it.`

const allocationManagerAt = ({ reader, contracts }: RegistrationDeps, block: BlockRef) =>
  contractAt(reader, {
    contract: 'AllocationManager',
    address: contracts.allocationManager,
    abi: [...allocationManagerAbi, ...setRegistrationAbi],
    block,
  })

async function keyStep(
  deps: RegistrationDeps,
  { signer, signingKey }: OperatorKeys,
  block: BlockRef,
): Promise<RegistrationStep> {
  const { keyRegistrar } = deps.contracts
  const { operator } = signer
  const set = setOf(deps.contracts)
  const abi = [...keyRegistrarAbi, ...keyRegistrationAbi] as const
  const call = contractAt(deps.reader, {
    contract: 'KeyRegistrar',
    address: keyRegistrar,
    abi,
    block,
  })
  const [curve, isRegistered] = await Promise.all([
    call('getOperatorSetCurveType', [set]),
    call('isRegistered', [set, operator]),
  ])
  if (curve !== CURVE_TYPES[signingKey.curve]) throw otherCurve(curve)
  const text = `signing key ${nameOf(signingKey)} registered for operator ${operator}`
  if (isRegistered) {
    if (await holdsKey(deps.reader, deps.contracts, { operator, key: signingKey, block }))
      return { name: 'key', text }
    throw refuse('the key registrar holds another key of this operator', OTHER_KEY_HINT)
  }
  const { statement, keyData } = registrationStatement(
    { chainId: deps.reader.chainId, ...deps.contracts },
    operator,
    signingKey,
  )
  const expected =
    signingKey.curve === 'ecdsa'
      ? await call('getECDSAKeyRegistrationMessageHash', [operator, set, signingKey.address])
      : await call('getBN254KeyRegistrationMessageHash', [operator, set, keyData])
  if (expected !== toHex(statementDigest(statement)))
    throw refuse('the key registrar expects a different message than EigenLayer’s KeyRegistrar')
  const signature = toHex(await signer.sign(statement))
  const data = encodeFunctionData({
    abi: keyRegistrationAbi,
    functionName: 'registerKey',
    args: [operator, set, keyData, signature],
  })
  return {
    name: 'key',
    text,
    transaction: { to: keyRegistrar, data, call: 'KeyRegistrar.registerKey' },
  }
}

async function operatorStep(
  deps: RegistrationDeps,
  { signer, account }: OperatorKeys,
  { allocationDelay, metadataUri }: RegistrationInput,
  block: BlockRef,
): Promise<RegistrationStep> {
  const { operator } = signer
  const address = await allocationManagerAt(deps, block)('delegation', [])
  const delegation = { contract: 'DelegationManager', address, abi: delegationAbi, block }
  const isOperator = await contractAt(deps.reader, delegation)('isOperator', [operator])
  const text = `${operator} registered as an operator`
  if (isOperator) return { name: 'operator', text }
  if (lowerHex(account.address) !== operator)
    throw refuse(
      `only the key of ${operator} itself can make it an EigenLayer operator (--key-file)`,
    )
  const data = encodeFunctionData({
    abi: delegationAbi,
    functionName: 'registerAsOperator',
    args: [`0x${'0'.repeat(40)}`, allocationDelay, metadataUri],
  })
  return {
    name: 'operator',
    text,
    transaction: { to: lowerHex(address), data, call: 'DelegationManager.registerAsOperator' },
  }
}

async function membershipStep(
  deps: RegistrationDeps,
  { signer: { operator } }: OperatorKeys,
  { socket }: RegistrationInput,
  block: BlockRef,
): Promise<RegistrationStep> {
  const { allocationManager, avs, operatorSetId } = deps.contracts
  const text = `member of operator set ${operatorSetId} of ${avs}, reachable at ${socket}`
  const address = await allocationManagerAt(deps, block)('getAVSRegistrar', [avs])
  const abi = [...registrarAbi, ...avsRegistrarAbi] as const
  const call = contractAt(deps.reader, { contract: 'AVS registrar', address, abi, block })
  if (!(await readMembers(deps, block)).includes(operator)) {
    if (!(await isAdmitted(deps, operator, block)))
      throw refuse('it is not on the allowlist of its AVS', admissionHint(operator))
    const data = encodeFunctionData({
      abi: setRegistrationAbi,
      functionName: 'registerForOperatorSets',
      args: [
        operator,
        {
          avs,
          operatorSetIds: [operatorSetId],
          data: encodeAbiParameters([{ type: 'string' }], [socket]),
        },
      ],
    })
    const call = 'AllocationManager.registerForOperatorSets'
    return { name: 'membership', text, transaction: { to: allocationManager, data, call } }
  }
  if ((await call('getOperatorSocket', [operator])) === socket) return { name: 'membership', text }
  const data = encodeFunctionData({
    abi: avsRegistrarAbi,
    functionName: 'updateSocket',
    args: [operator, socket],
  })
  return {
    name: 'socket',
    text,
    transaction: { to: lowerHex(address), data, call: 'AVS registrar.updateSocket' },
  }
}

function nameOf(key: OperatorInfo['signingKey']): string {
  return key.curve === 'ecdsa' ? key.address : `BN254 ${key.g1.slice(0, 18)}…`
}

function otherCurve(curve: number): EigenxError<'CONFIG_INVALID'> {
  const name = curve === 1 ? 'ecdsa' : curve === 2 ? 'bn254' : undefined
  return configInvalid(
    name === undefined ? 'contracts.operator_set_id' : 'operator.signing_curve',
    name === undefined
      ? 'The operator set has no key curve: it does not exist, or its AVS has not configured it.'
      : `The keys of the operator set are on the curve ${name}.`,
  )
}

function refuse(reason: string, hint?: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid('register', `The operator cannot register: ${reason}.`, { hint })
}
