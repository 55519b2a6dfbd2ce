/**
 * Sends transactions through all providers, one at a time, and raises the fee until they are mined.
 *
 * No single provider is trusted. The nonce, gas limit and fee are the lower median of the
 * providers' values, and the fee has a ceiling. Shortly after a quorum has responded, the poster
 * continues without the others. A wrong nonce or gas limit makes a transaction useless, so for
 * these it waits until the median must lie between two honest values, as it does when the honest
 * providers agree.
 *
 * A transaction that is not mined is replaced under the same nonce, so at most one of them takes
 * effect. Providers get only signed transactions, which contain no secrets.
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { keccak256, type LocalAccount, numberToHex, zeroAddress } from 'viem'
import type { Hex } from '../../sdk/bytes.ts'
import { createProvider, type Provider, type RpcResult } from '../../sdk/chain/provider.ts'
import { describeRevert } from '../../sdk/chain/revert.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { countRefusals, outcomeOf, sendToAll, waitForReceipt } from './broadcast.ts'
import { formatNeededEther, type Wallet } from './funding.ts'
import {
  honestMedianRule,
  medianOf,
  quorumRule,
  quoteReason,
  requireQuorum,
  trustedValue,
} from './median.ts'
import { type Responses, requestAll } from './request-all.ts'

export type PosterConfig = {
  rpcUrls: readonly string[]
  /** How many providers must return the receipt. */
  quorum: number
  chainId: number
  /** Pays for the transactions. */
  account: Pick<LocalAccount, 'address' | 'signTransaction'>
  /** For one request to one provider. @default 5000 */
  timeoutMs?: number
  /**
   * Rebroadcast interval: a node may drop a transaction in a reorg or restart. @default 5000
   */
  resendAfterMs?: number
  /** Raise the fee when nothing was mined for so long. @default 30000 */
  replaceAfterMs?: number
  /** The deadline for one transaction. @default 240000 */
  giveUpAfterMs?: number
  /** The longest interval between polls for the receipt. @default 1000 */
  pollMs?: number
  /** Ceiling of the fee in wei per gas. @default 500 gwei */
  maxFeePerGas?: bigint
  /** Monotonic milliseconds. */
  now?: () => number
}

export type Transaction = { to: Address; data: Hex /** Wei. */; value?: bigint }

export type Poster = {
  /**
   * Resolves once the transaction is in a block and did not revert.
   * @throws EigenxError CHAIN_WRITE_FAILED, CHAIN_UNAVAILABLE.
   */
  send(transaction: Transaction, what: string): Promise<Hash32>
  /**
   * The account's balance and the current gas price, in wei.
   * @throws EigenxError CHAIN_UNAVAILABLE.
   */
  readWallet(): Promise<Wallet & { maxFeePerGas: bigint }>
  /** Wei. */
  readBalance(): Promise<bigint>
  /** Aborts pending sends. */
  close(): void
}

const GWEI = 1_000_000_000n
/** geth, reth and besu reject a transaction that could cost more than 1 ETH (--rpc.txfeecap). */
const MAX_COST = GWEI * GWEI
/** EIP-7825's cap on the gas limit of a transaction. */
const MAX_GAS = 2n ** 24n
/** A replacement must pay at least 10 % more. 25 % also satisfies stricter nodes. */
const raise = (fee: bigint) => fee + fee / 4n + 1n
/** How long a provider may lag behind the previous transaction: one Ethereum block. */
const CATCH_UP_MS = 12_000
/**
 * An unknown pending transaction may occupy the nonce with any fee. Twenty raises of 25 % are a
 * factor of 86.
 */
const MAX_RAISES = 20

type Providers = Pick<PosterConfig, 'rpcUrls' | 'quorum' | 'chainId' | 'timeoutMs'>

const providersOf = ({ rpcUrls, chainId, timeoutMs = 5000 }: Providers): Provider[] =>
  rpcUrls.map((url) =>
    createProvider({
      url,
      chainId,
      timeoutMs,
      maxResponseBytes: 4 * 1024 * 1024,
      maxConcurrent: 4,
    }),
  )

/** Of any account, in wei. @throws EigenxError CHAIN_UNAVAILABLE */
export async function readBalance(config: Providers, address: Address): Promise<bigint> {
  const target = { providers: providersOf(config), signal: new AbortController().signal }
  const responses = await requestAll(
    target,
    'eth_getBalance',
    [address, 'latest'],
    quorumRule(config),
  )
  return requireQuorum(medianOf(config, responses), config, responses, 'a transfer of ETH')
}

/** Without `to`, the transaction creates a contract. @returns `undefined` if too few providers estimate it. */
export async function readGasEstimate(
  config: Providers,
  { from, to, data, value }: Partial<Transaction> & { from?: Address },
): Promise<bigint | undefined> {
  const target = { providers: providersOf(config), signal: new AbortController().signal }
  const params = [{ from, to, data, ...(value !== undefined && { value: numberToHex(value) }) }]
  return medianOf(config, await requestAll(target, 'eth_estimateGas', params, quorumRule(config)))
}

export function createPoster(config: PosterConfig): Poster {
  const closing = new AbortController()
  const context: Context = {
    providers: providersOf(config),
    quorum: config.quorum,
    chainId: config.chainId,
    account: config.account,
    resendAfterMs: config.resendAfterMs ?? 5000,
    replaceAfterMs: config.replaceAfterMs ?? 30_000,
    giveUpAfterMs: config.giveUpAfterMs ?? 240_000,
    pollMs: config.pollMs ?? 1000,
    maxFeePerGas: config.maxFeePerGas ?? 500n * GWEI,
    now: config.now ?? (() => performance.now()),
    signal: closing.signal,
  }
  // One at a time: two transactions in flight would compete for one nonce.
  let last: Promise<unknown> = Promise.resolve()
  let caughtUpAt = context.now()
  return {
    send(transaction, what) {
      const sent = last.then(async () => {
        const terms = await readTerms(context, transaction, what, caughtUpAt)
        const hash = await sendUntilMined(context, transaction, terms, what)
        caughtUpAt = context.now() + CATCH_UP_MS
        return hash
      })
      last = sent.catch(() => {})
      return sent
    },
    readBalance: () => readOwnBalance(context),
    async readWallet() {
      const [balance, { fees }, gasPerByte] = await Promise.all([
        readOwnBalance(context),
        readMarket(context, 'the gas price'),
        readCalldataPrice(context),
      ])
      return {
        balance,
        feePerGas: (fees.maxFeePerGas + fees.maxPriorityFeePerGas) / 2n,
        maxFeePerGas: fees.maxFeePerGas,
        gasPerByte,
      }
    },
    close: () => closing.abort(),
  }
}

type Context = Required<Omit<PosterConfig, 'rpcUrls' | 'timeoutMs'>> & {
  providers: readonly Provider[]
  signal: AbortSignal
}

type Fees = { maxFeePerGas: bigint; maxPriorityFeePerGas: bigint }

/** About the size of a post. */
const PROBE_BYTES = 2048
const TRANSACTION_GAS = 21_000

/** Hard forks reprice calldata. @returns Gas per non-zero byte, if the providers estimate it. */
async function readCalldataPrice(context: Context): Promise<number | undefined> {
  const probe = { to: zeroAddress, data: `0x${'ff'.repeat(PROBE_BYTES)}` }
  const gas = medianOf(
    context,
    await requestAll(context, 'eth_estimateGas', [probe], quorumRule(context)),
  )
  return gas === undefined ? undefined : Math.round((Number(gas) - TRANSACTION_GAS) / PROBE_BYTES)
}

async function readOwnBalance(context: Context): Promise<bigint> {
  const params = [context.account.address, 'latest']
  const balances = await requestAll(context, 'eth_getBalance', params, quorumRule(context))
  return requireQuorum(medianOf(context, balances), context, balances, 'the account’s balance')
}

/** What a transaction is first signed with, and the highest fee per gas that it may offer. */
type Terms = { gas: bigint; nonce: bigint; fees: Fees; feeCeiling: bigint }

async function readTerms(
  context: Context,
  transaction: Transaction,
  what: string,
  caughtUpAt: number,
): Promise<Terms> {
  const from = context.account.address
  const [estimate, nonce, market] = await Promise.all([
    estimateGas(context, { from, ...transaction }, what, caughtUpAt),
    readNonce(context, from, what),
    readMarket(context, what),
  ])

  const gas = withMargin(estimate, market.blockGas)
  const feeCeiling = smaller(context.maxFeePerGas, MAX_COST / (gas + 1n))
  return { gas, nonce, fees: limitFees(market.fees, feeCeiling), feeCeiling }
}

/** What the providers have said in all rounds so far. */
type SendHistory = {
  /** The fees of the newest transaction that a provider accepted. */
  acceptedFees: Fees | undefined
  /** If so, a pending transaction had the nonce, perhaps from an interrupted run. */
  wasUnderpriced: boolean
}

type SendOutcome = ReturnType<typeof outcomeOf>

/** What one round signs the transaction with, and how often the fees have been raised so far. */
type Offer = { nonce: bigint; fees: Fees; raises: number }

/** Signs and broadcasts the transaction in rounds, correcting its nonce or fees until it is mined. */
async function sendUntilMined(
  context: Context,
  transaction: Transaction,
  terms: Terms,
  what: string,
): Promise<Hash32> {
  const { account, chainId, signal, now } = context
  const { gas, feeCeiling } = terms
  const deadline = now() + context.giveUpAfterMs

  let offer: Offer = { nonce: terms.nonce, fees: terms.fees, raises: 0 }
  const history: SendHistory = { acceptedFees: undefined, wasUnderpriced: false }
  const sentHashes = new Set<Hash32>()

  while (!signal.aborted && now() < deadline) {
    const { nonce, fees } = offer
    const signed = await account.signTransaction({
      type: 'eip1559',
      chainId,
      nonce: Number(nonce),
      gas,
      ...transaction,
      ...fees,
    })
    sentHashes.add(keccak256(signed))

    const responses = await sendToAll(context, signed)
    const outcome = outcomeOf(responses)
    if (outcome === 'accepted') history.acceptedFees = fees
    if (outcome === 'underpriced') history.wasUnderpriced = true

    // A refusal is final only if no earlier round's transaction can still be mined.
    const wasEverAccepted = history.acceptedFees !== undefined
    if (!wasEverAccepted && outcome === 'refused') throw failed(what, notAccepted(responses))
    if (!wasEverAccepted && outcome === 'no-funds') {
      const needed = formatNeededEther(gas * fees.maxFeePerGas + (transaction.value ?? 0n))
      throw failed(what, `${cannotPay(context)}: it needs a balance of ${needed} ETH`)
    }

    // The transaction of any round so far may be the one that is mined.
    const until = Math.min(now() + receiptWaitMs(context, outcome, history), deadline)
    const mined = await waitForReceipt(context, [...sentHashes], until, signed)
    if (mined?.status === 'success') return mined.hash
    if (mined !== undefined) throw failed(what, 'its transaction reverted')

    offer = await correctOffer(context, offer, { outcome, history, feeCeiling }, what)
  }
  throw failed(what, signal.aborted ? 'it was aborted' : 'it was not mined in time')
}

/** How long a round waits for a receipt before the next round begins. */
function receiptWaitMs(context: Context, outcome: SendOutcome, history: SendHistory): number {
  // An underpriced transaction needs higher fees, so the next round follows after one poll.
  if (outcome === 'underpriced') return context.pollMs
  const wasEverAccepted = history.acceptedFees !== undefined
  return wasEverAccepted ? context.replaceAfterMs : context.pollMs
}

/** Chooses the next nonce and fees, after a round in which none of our transactions was mined. */
async function correctOffer(
  context: Context,
  { nonce, fees, raises }: Offer,
  {
    outcome,
    history,
    feeCeiling,
  }: { outcome: SendOutcome; history: SendHistory; feeCeiling: bigint },
  what: string,
): Promise<Offer> {
  const { acceptedFees, wasUnderpriced } = history
  if (outcome === 'nonce-too-low') {
    const wasNonceUsable = acceptedFees !== undefined || wasUnderpriced
    if (wasNonceUsable) throw failed(what, 'another transaction took its nonce')
    // A nonce that was too low from the start came from a provider that lags.
    return { nonce: await readNonce(context, context.account.address, what), fees, raises }
  }

  // The providers refuse the raised fees, so the next round returns to the accepted ones.
  if (acceptedFees !== undefined && (outcome === 'refused' || outcome === 'no-funds'))
    return { nonce, fees: acceptedFees, raises }

  const mayRaise = fees.maxFeePerGas < feeCeiling && raises < MAX_RAISES
  if (!mayRaise) return { nonce, fees, raises }
  return { nonce, fees: raiseFees(fees, feeCeiling), raises: raises + 1 }
}

/** The wei that a node requires before it accepts such a transaction of ours, which then costs less. */
export const requiredBalance = (gasEstimate: bigint, maxFeePerGas: bigint): bigint =>
  smaller(withMargin(gasEstimate, undefined) * maxFeePerGas, MAX_COST)

/** Adds a fifth, but never beyond a cap that the estimate itself fits. */
function withMargin(estimate: bigint, blockGas: bigint | undefined): bigint {
  return [MAX_GAS, blockGas ?? 0n]
    .filter((cap) => cap >= estimate)
    .reduce(smaller, (estimate * 6n) / 5n)
}

async function estimateGas(
  context: Context,
  call: Transaction & { from: Address },
  what: string,
  caughtUpAt: number,
): Promise<bigint> {
  const { from, to, data, value } = call
  const request = { from, to, data, ...(value !== undefined && { value: numberToHex(value) }) }
  const responses = await requestAll(
    context,
    'eth_estimateGas',
    [request],
    honestMedianRule(context),
  )
  if (responses.filter((response) => response.kind === 'revert').length >= context.quorum) {
    if (context.now() >= caughtUpAt || context.signal.aborted)
      throw failed(what, `the contract refuses it${reasonOf(context, responses)}`)
    await sleep(context.pollMs, undefined, { signal: context.signal }).catch(() => undefined)
    return estimateGas(context, call, what, caughtUpAt)
  }
  if (countRefusals(responses, 'no-funds') >= context.quorum) throw failed(what, cannotPay(context))
  return requireQuorum(trustedValue(context, responses), context, responses, what)
}

/** The revert reason, if more providers return it than may be faulty. */
function reasonOf({ providers, quorum }: Context, responses: Responses): string {
  const reasons = responses.flatMap((response) =>
    response?.kind === 'revert' ? (response.data ?? []) : [],
  )
  const data = reasons.find(
    (reason) => reasons.filter((other) => other === reason).length > providers.length - quorum,
  )
  return data === undefined ? '' : `: ${describeRevert(data)}`
}

/** The fees to offer, and the gas limit of a block. */
async function readMarket(
  context: Context,
  what: string,
): Promise<{ fees: Fees; blockGas: bigint | undefined }> {
  const [blocks, tips] = await Promise.all([
    requestAll(context, 'eth_getBlockByNumber', ['latest', false], quorumRule(context)),
    requestAll(context, 'eth_maxPriorityFeePerGas', [], quorumRule(context)),
  ])
  const fieldOf = (name: 'baseFeePerGas' | 'gasLimit'): RpcResult<unknown>[] =>
    blocks.map((block) =>
      block.kind === 'value' ? { kind: 'value', value: Object(block.value)[name] } : block,
    )
  const baseFees = fieldOf('baseFeePerGas')
  const baseFee = requireQuorum(medianOf(context, baseFees), context, baseFees, what)
  // Not every node supports eth_maxPriorityFeePerGas. A single provider could name any tip up to
  // the ceiling, so without a quorum the default is used.
  const tip = medianOf(context, tips) ?? GWEI
  const fees = { maxFeePerGas: 2n * baseFee + tip, maxPriorityFeePerGas: tip }
  const blockGas = medianOf(context, fieldOf('gasLimit'))
  return { fees: limitFees(fees, context.maxFeePerGas), blockGas }
}

const raiseFees = ({ maxFeePerGas, maxPriorityFeePerGas }: Fees, ceiling: bigint): Fees =>
  limitFees(
    { maxFeePerGas: raise(maxFeePerGas), maxPriorityFeePerGas: raise(maxPriorityFeePerGas) },
    ceiling,
  )

function limitFees(fees: Fees, ceiling: bigint): Fees {
  const maxFeePerGas = smaller(fees.maxFeePerGas, ceiling)
  return { maxFeePerGas, maxPriorityFeePerGas: smaller(fees.maxPriorityFeePerGas, maxFeePerGas) }
}

async function readNonce(context: Context, from: Address, what: string): Promise<bigint> {
  const rule = honestMedianRule(context)
  const responses = await requestAll(context, 'eth_getTransactionCount', [from, 'latest'], rule)
  return requireQuorum(trustedValue(context, responses), context, responses, what)
}

function smaller(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

function notAccepted(responses: readonly RpcResult<unknown>[]): string {
  const faults = responses.map((response) =>
    response.kind === 'fault' ? response.fault : 'reverted',
  )
  return `no RPC provider accepts it (${quoteReason(responses) ?? [...new Set(faults)].join(', ')})`
}

const cannotPay = ({ account }: Context) => `the account ${account.address} cannot pay for it`

function failed(what: string, reason: string): EigenxError<'CHAIN_WRITE_FAILED'> {
  return new EigenxError('CHAIN_WRITE_FAILED', `Could not write ${what}: ${reason}`, { what })
}
