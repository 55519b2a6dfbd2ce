/**
 * Puts our contracts on a devnet and drives them as operators, developers and the coordinator
 * would.
 *
 * For anvil only: every key here belongs to one of its public development accounts.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { HDKey } from '@scure/bip32'
import {
  type Abi,
  createClient,
  encodeDeployData,
  encodeFunctionData,
  http,
  type TransactionReceipt,
  TransactionReceiptNotFoundError,
} from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import {
  getChainId,
  getTransactionCount,
  getTransactionReceipt,
  readContract,
  sendRawTransaction,
} from 'viem/actions'
import { deployment, EPOCH_LOG } from '../../../kms/chain/log-contract.ts'
import compiled from '../../../kms/contracts/artifacts.json' with { type: 'json' }
import { bytesToHex, type Hex, lowerHex, toHex } from '../../../sdk/bytes.ts'
import { allocationManagerAbi } from '../../../sdk/chain/abi/operator-set.ts'
import { releaseStruct as encodeRelease } from '../../../sdk/chain/app-releases.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import type { Address, ContainerPolicy, Hash32 } from '../../../sdk/chain/types.ts'
import { mnemonicToSeed } from '../../../sdk/crypto/seed.ts'

type Contract = { readonly abi: Abi; readonly bytecode: Hex }

/** The output of kms/contracts/compile.ts. */
export const contracts = compiled as Record<keyof typeof compiled, Contract>

/** Addresses of a deployed devnet; one contract stands for allocation manager and key registrar. */
export type Devnet = {
  rpcUrl: string
  chainId: number
  /** Owner of the operator registry and coordinator of the app registry. */
  deployerKey: Hex
  avs: Address
  operatorSetId: number
  allocationManager: Address
  keyRegistrar: Address
  appController: Address
  epochLog: Address
  /** Names the key that encrypts a tenant's data, and the tenant's gateway. */
  platform: Address
}

/** A release as a developer writes it. */
export type ReleaseInput = {
  /** `sha256:<64 hex>` */
  imageDigest: string
  registry?: string
  publicEnv?: Readonly<Record<string, string>>
  encryptedEnv?: Uint8Array
  containerPolicy?: Partial<ContainerPolicy>
}

const DEVELOPMENT_MNEMONIC = 'test test test test test test test test test test test junk'
/** Curve type of the key registrar. */
const SECP256K1 = 1
export const DEPLOY_GAS = 5_000_000n
const MAX_FEE = 100_000_000_000n
const TIP = 1_000_000_000n
const RECEIPT_POLL_MS = 20
const RECEIPT_POLLS = 1500

let accounts: HDKey | undefined

/**
 * Key of anvil's i-th development account. 0 deploys and coordinates, 1 develops apps; operators
 * may use the rest.
 */
export function devKey(index: number): Hex {
  accounts ??= HDKey.fromMasterSeed(mnemonicToSeed(DEVELOPMENT_MNEMONIC)).derive("m/44'/60'/0'/0")
  const { privateKey } = accounts.derive(`m/${index}`)
  if (privateKey === null) throw new Error('a derived account has a private key')
  return toHex(privateKey)
}

export function devAddress(index: number): Address {
  return addressOf(devKey(index))
}

/**
 * Stand-ins for EigenLayer's contracts. Development account 0 deploys, and is the AVS. The operator
 * set has keys on secp256k1.
 * @param input.canonicalLog - Deploys version 1 of the EpochLog at its address on public chains, in
 *   place of version 2 at any address; works once per chain.
 */
export async function deployDevnet({
  rpcUrl,
  canonicalLog = false,
}: {
  rpcUrl: string
  canonicalLog?: boolean
}): Promise<Devnet> {
  const deployerKey = devKey(0)
  const avs = addressOf(deployerKey)
  const receipts = await send(rpcUrl, deployerKey, [
    { data: deployData(contracts.AppRegistry, [avs]), gas: DEPLOY_GAS },
    { data: deployData(contracts.OperatorRegistry, []), gas: DEPLOY_GAS },
    {
      ...(canonicalLog ? deployment : { data: deployData(contracts.EpochLogV2, []) }),
      gas: DEPLOY_GAS,
    },
    { data: deployData(contracts.Platform, []), gas: DEPLOY_GAS },
  ])
  const deployed = receipts.map((receipt) => receipt.contractAddress)
  const [appController, registry, log, platform] = deployed
  const epochLog = canonicalLog ? EPOCH_LOG : log
  if (!appController || !registry || !epochLog || !platform)
    throw new Error('a contract was not deployed')
  const devnet = {
    rpcUrl,
    chainId: await getChainId(clientOf(rpcUrl)),
    deployerKey,
    avs,
    operatorSetId: 0,
    allocationManager: lowerHex(registry),
    keyRegistrar: lowerHex(registry),
    appController: lowerHex(appController),
    epochLog: lowerHex(epochLog),
    platform: lowerHex(platform),
  }
  const configure = registryCall(devnet, 'configureOperatorSet', [setOf(devnet), SECP256K1])
  await send(rpcUrl, deployerKey, [configure])
  return devnet
}

export type Registration = { address: Address; socket: string; signingKey: { address: Address } }

/** Registers keys and sockets and joins each operator to the set. */
export async function registerOperators(
  devnet: Devnet,
  operators: readonly Registration[],
): Promise<void> {
  const calls = operators.flatMap((operator) => [
    registryCall(devnet, 'registerForOperatorSet', [
      setOf(devnet),
      operator.address,
      operator.socket,
    ]),
    registryCall(devnet, 'registerEcdsaKey', [
      setOf(devnet),
      operator.address,
      operator.signingKey.address,
    ]),
  ])
  await send(devnet.rpcUrl, devnet.deployerKey, calls)
}

export async function readMembers(devnet: Devnet): Promise<Address[]> {
  const members = await readContract(clientOf(devnet.rpcUrl), {
    address: devnet.allocationManager,
    abi: allocationManagerAbi,
    functionName: 'getMembers',
    args: [setOf(devnet)],
  })
  return members.map(lowerHex)
}

export type AppInput = {
  release: ReleaseInput
  /** @default development account 1 */
  creatorKey?: Hex
  /** @default random */
  salt?: Hash32
}

/** @returns The app id in lower case. The KMS identity is exactly this string. */
export async function createApp(devnet: Devnet, input: AppInput): Promise<Address> {
  const { release, creatorKey = devKey(1), salt = randomSalt() } = input
  const call = appCall(devnet, 'createApp', [salt, releaseStruct(release)])
  return createdApp(await send(devnet.rpcUrl, creatorKey, [call]))
}

/** What the creator of an app may do besides publishing. */
export async function changeApp(
  devnet: Devnet,
  app: Address,
  change: 'startApp' | 'stopApp' | 'terminateApp',
  creatorKey: Hex = devKey(1),
): Promise<void> {
  await send(devnet.rpcUrl, creatorKey, [appCall(devnet, change, [app])])
}

/** A transaction before it is signed. */
export type DevnetCall = { to?: Address; data: Hex; gas?: bigint }

/** One call to the app registry, for tests that compose blocks themselves with `submit`. */
export function appCall(
  devnet: Pick<Devnet, 'appController'>,
  functionName: string,
  args: readonly unknown[],
): DevnetCall {
  return callOf(contracts.AppRegistry.abi, devnet.appController, functionName, args)
}

/** The release in the form of the contract's ABI. */
export function releaseStruct(release: ReleaseInput): Record<string, unknown> {
  return encodeRelease({
    registry: '',
    publicEnv: {},
    ...release,
    encryptedEnv: bytesToHex(release.encryptedEnv ?? new Uint8Array()),
    containerPolicy: { ...EMPTY_POLICY, ...release.containerPolicy },
  })
}

/** Sends the calls in order from one account, without waiting for a block. Give several only while mining is off. */
export async function submit(
  rpcUrl: string,
  key: Hex,
  calls: readonly DevnetCall[],
): Promise<Hash32[]> {
  const client = clientOf(rpcUrl)
  const account = privateKeyToAccount(key)
  const chainId = await getChainId(client)
  let nonce = await getTransactionCount(client, { address: account.address, blockTag: 'pending' })
  const hashes: Hash32[] = []
  for (const call of calls) {
    const serializedTransaction = await account.signTransaction({
      type: 'eip1559',
      chainId,
      nonce: nonce++,
      ...(call.to === undefined ? {} : { to: call.to }),
      data: call.data,
      gas: call.gas ?? callGas(call.data),
      maxFeePerGas: MAX_FEE,
      maxPriorityFeePerGas: TIP,
    })
    hashes.push(await sendRawTransaction(client, { serializedTransaction }))
  }
  return hashes
}

/**
 * Sends each call once the call before it is in a block. Anvil can queue a transaction for ever if it
 * arrives while its predecessor is being mined (foundry-rs/foundry#10122).
 * @throws Error when one reverts.
 */
export async function send(
  rpcUrl: string,
  key: Hex,
  calls: readonly DevnetCall[],
): Promise<TransactionReceipt[]> {
  const receipts: TransactionReceipt[] = []
  for (const call of calls)
    for (const hash of await submit(rpcUrl, key, [call])) {
      const receipt = await waitForReceipt(rpcUrl, hash)
      if (receipt.status !== 'success') throw new Error(`devnet transaction ${hash} reverted`)
      receipts.push(receipt)
    }
  return receipts
}

/** viem's own wait queries once per block, but a devnet may mine no further block. */
async function waitForReceipt(rpcUrl: string, hash: Hash32): Promise<TransactionReceipt> {
  const client = clientOf(rpcUrl)
  // Counts polls and not seconds, because a busy or suspended machine also halts the node.
  for (let poll = 0; poll < RECEIPT_POLLS; poll++) {
    try {
      return await getTransactionReceipt(client, { hash })
    } catch (error) {
      if (!(error instanceof TransactionReceiptNotFoundError)) throw error
    }
    await sleep(RECEIPT_POLL_MS)
  }
  throw new Error(`devnet transaction ${hash} was not mined`)
}

export function registryCall(
  devnet: Devnet,
  functionName: string,
  args: readonly unknown[],
): DevnetCall {
  return callOf(contracts.OperatorRegistry.abi, devnet.keyRegistrar, functionName, args)
}

export function platformCall(
  { platform }: Devnet,
  functionName: string,
  args: readonly unknown[],
): DevnetCall {
  return callOf(contracts.Platform.abi, platform, functionName, args)
}

function callOf(abi: Abi, to: Address, functionName: string, args: readonly unknown[]): DevnetCall {
  return { to, data: encodeFunctionData({ abi, functionName, args }) }
}

function deployData({ abi, bytecode }: Contract, args: readonly unknown[]): Hex {
  return encodeDeployData({ abi, bytecode, args })
}

/**
 * Enough for storage writes and for logging the calldata; estimating would need a mined
 * predecessor.
 */
function callGas(data: Hex): bigint {
  return 400_000n + BigInt(data.length / 2) * 100n
}

export function createdApp(receipts: readonly TransactionReceipt[]): Address {
  // AppCreated(creator, app, operatorSetId) is the first log of both ways to create an app.
  const topic = receipts[0]?.logs[0]?.topics[2]
  if (topic === undefined) throw new Error('no app was created')
  return lowerHex(`0x${topic.slice(26)}`)
}

export function setOf(devnet: Devnet): { avs: Address; id: number } {
  return { avs: devnet.avs, id: devnet.operatorSetId }
}

function addressOf(key: Hex): Address {
  return lowerHex(privateKeyToAccount(key).address)
}

export function randomSalt(): Hash32 {
  return toHex(crypto.getRandomValues(new Uint8Array(32)))
}

function clientOf(rpcUrl: string) {
  return createClient({ transport: http(rpcUrl, { retryCount: 0 }) })
}
