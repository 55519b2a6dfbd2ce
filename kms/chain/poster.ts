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
import {
  createProvider,
  type Provider,
  parseQuantity,
  RATE_LIMITED,
  type RpcResult,
  type TransactionRejection,
} from '../../sdk/chain/provider.ts'
import { describeRevert } from '../../sdk/chain/revert.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { exponentialDelayMs } from '../../sdk/http/backoff.ts'
import { formatNeededEther, type Wallet } from './funding.ts'
import { isDecided, type Responses, requestAll, type WaitRule } from './request-all.ts'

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
const FIRST_POLL_MS = 100
/** Time for slower providers to respond, so that their values count in the median too. */
const GRACE_MS = 1000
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
        const hash = await sendOne(context, transaction, what, caughtUpAt)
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

type Outcome = 'accepted' | 'refused' | TransactionRejection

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

async function sendOne(
  context: Context,
  transaction: Transaction,
  what: string,
  caughtUpAt: number,
): Promise<Hash32> {
  const { account, chainId, signal, now } = context
  const from = account.address
  const [estimate, firstNonce, market] = await Promise.all([
    estimateGas(context, { from, ...transaction }, what, caughtUpAt),
    readNonce(context, from, what),
    readMarket(context, what),
  ])
  const gas = withMargin(estimate, market.blockGas)
  const ceiling = smaller(context.maxFeePerGas, MAX_COST / (gas + 1n))
  let nonce = firstNonce
  let fees = limitFees(market.fees, ceiling)
  /** The fees of the newest transaction that a provider accepted. */
  let accepted: Fees | undefined
  /** Whether another pending transaction has the nonce, perhaps from an interrupted run. */
  let isOccupied = false
  const deadline = now() + context.giveUpAfterMs
  const hashes: Hash32[] = []
  for (let raises = 0; !signal.aborted && now() < deadline; ) {
    const signed = await account.signTransaction({
      type: 'eip1559',
      chainId,
      nonce: Number(nonce),
      gas,
      ...transaction,
      ...fees,
    })
    // At the fee ceiling the transaction no longer changes.
    const hash = keccak256(signed)
    if (!hashes.includes(hash)) hashes.push(hash)
    const responses = await sendToAll(context, signed)
    const outcome = outcomeOf(responses)
    if (outcome === 'accepted') accepted = fees
    isOccupied ||= outcome === 'underpriced'
    const isRefused = outcome === 'refused' || outcome === 'no-funds'
    if (isRefused && accepted === undefined) {
      if (outcome === 'refused') throw failed(what, notAccepted(responses))
      const needed = formatNeededEther(gas * fees.maxFeePerGas + (transaction.value ?? 0n))
      throw failed(what, `${cannotPay(context)}: it needs a balance of ${needed} ETH`)
    }
    const isPending = accepted !== undefined && outcome !== 'underpriced'
    const waitMs = isPending ? context.replaceAfterMs : context.pollMs
    // Whatever the providers returned, an earlier transaction may have been mined meanwhile.
    const until = Math.min(now() + waitMs, deadline)
    const mined = await waitForReceipt(context, hashes, until, signed)
    if (mined?.status === 'success') return mined.hash
    if (mined !== undefined) throw failed(what, 'its transaction reverted')
    if (outcome === 'nonce-too-low') {
      if (accepted !== undefined || isOccupied)
        throw failed(what, 'another transaction took its nonce')
      // The provider that returned the nonce lagged behind the one that got the transaction.
      nonce = await readNonce(context, from, what)
    } else if (isRefused && accepted !== undefined) {
      // The account or the providers do not allow a higher fee now. Keep the pending transaction.
      fees = accepted
    } else if (fees.maxFeePerGas < ceiling && raises < MAX_RAISES) {
      raises++
      fees = raiseFees(fees, ceiling)
    }
  }
  throw failed(what, signal.aborted ? 'it was aborted' : 'it was not mined in time')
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
    (one) => reasons.filter((other) => other === one).length > providers.length - quorum,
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

function outcomeOf(responses: readonly RpcResult<unknown>[]): Outcome {
  const refusals = responses.map((response) =>
    response.kind === 'fault' ? response.refusal : undefined,
  )
  const isAccepted =
    responses.some((response) => response.kind === 'value') || refusals.includes('known')
  if (isAccepted) return 'accepted'
  return REFUSALS.find((refusal) => refusals.includes(refusal)) ?? 'refused'
}

/** One provider that accepts the transaction is enough. The others still receive it. */
function sendToAll(context: Context, signed: Hex): Promise<readonly RpcResult<unknown>[]> {
  return requestAll(context, 'eth_sendRawTransaction', [signed], {
    isEnough: (responses) =>
      responses.some((response) => response?.kind === 'value') ||
      REFUSALS.some((refusal) => countRefusals(responses, refusal) >= context.quorum),
    graceMs: GRACE_MS,
    abortsRest: false,
  })
}

const REFUSALS: readonly TransactionRejection[] = [
  'known',
  'underpriced',
  'nonce-too-low',
  'no-funds',
]

function countRefusals(responses: Responses, refusal: TransactionRejection): number {
  return responses.filter((response) => response?.kind === 'fault' && response.refusal === refusal)
    .length
}

type Mined = { hash: Hash32; status: 'success' | 'reverted' }

async function waitForReceipt(
  context: Context,
  hashes: readonly Hash32[],
  until: number,
  signed: Hex,
): Promise<Mined | undefined> {
  let resendAt = context.now() + context.resendAfterMs
  // Poll quickly at first, for chains with short block times.
  for (let poll = 1; ; poll++) {
    for (const hash of hashes) {
      const statusOf = (response: RpcResult<unknown>) =>
        response.kind === 'value' ? receiptStatus(response.value, hash) : undefined
      const responses = await requestAll(context, 'eth_getTransactionReceipt', [hash], {
        isEnough: (given) => isDecided(given, context.quorum, statusOf),
        graceMs: 0,
        abortsRest: true,
      })
      const statuses = responses.map(statusOf)
      for (const status of ['success', 'reverted'] as const)
        if (statuses.filter((found) => found === status).length >= context.quorum)
          return { hash, status }
    }
    if (context.signal.aborted || context.now() >= until) return undefined
    if (context.now() >= resendAt) {
      // A node that already has the transaction rejects it as known, which is harmless.
      await sendToAll(context, signed)
      resendAt = context.now() + context.resendAfterMs
    }
    const { signal } = context
    const waitMs = exponentialDelayMs(poll, FIRST_POLL_MS, context.pollMs)
    await sleep(waitMs, undefined, { signal }).catch(() => undefined)
  }
}

function receiptStatus(value: unknown, hash: Hash32): Mined['status'] | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  if (!('transactionHash' in value) || value.transactionHash !== hash) return undefined
  if (!('status' in value)) return undefined
  return value.status === '0x1' ? 'success' : value.status === '0x0' ? 'reverted' : undefined
}

async function readNonce(context: Context, from: Address, what: string): Promise<bigint> {
  const rule = honestMedianRule(context)
  const responses = await requestAll(context, 'eth_getTransactionCount', [from, 'latest'], rule)
  return requireQuorum(trustedValue(context, responses), context, responses, what)
}

function quorumRule({ quorum }: Pick<Context, 'quorum'>): WaitRule {
  const kindOf = ({ kind }: RpcResult<unknown>) => (kind === 'fault' ? undefined : kind)
  return {
    isEnough: (responses) => isDecided(responses, quorum, kindOf),
    graceMs: GRACE_MS,
    abortsRest: true,
  }
}

/**
 * For values that must be exact. More than a quorum may have to respond, up to the request timeout.
 */
function honestMedianRule(context: Context): WaitRule {
  const kindOf = (response: RpcResult<unknown>) =>
    response.kind === 'revert' || quantitiesOf([response]).length > 0 ? response.kind : undefined
  return {
    isEnough: (responses) => {
      const median = medianOf(context, responses)
      return (
        isDecided(responses, context.quorum, kindOf) &&
        (median === undefined || isWithinHonestRange(context, responses, median))
      )
    },
    graceMs: GRACE_MS,
    abortsRest: true,
  }
}

/**
 * The value to use, assuming an honest quorum: the median, if it must lie between two honest
 * values. Otherwise some responses are missing, and the greatest value is taken as the newest.
 */
function trustedValue(context: Context, responses: Responses): bigint | undefined {
  const median = medianOf(context, responses)
  if (median === undefined || isWithinHonestRange(context, responses, median)) return median
  return quantitiesOf(responses).reduce((a, b) => (a < b ? b : a))
}

/** Whether the values at or below `value`, and those at or above it, each include an honest one. */
function isWithinHonestRange(
  { providers, quorum }: Context,
  responses: Responses,
  value: bigint,
): boolean {
  const maxFaulty = providers.length - quorum
  const values = quantitiesOf(responses)
  const atMost = values.filter((other) => other <= value).length
  const atLeast = values.filter((other) => other >= value).length
  return atMost > maxFaulty && atLeast > maxFaulty
}

/** The lower median; `undefined` if fewer than a quorum returned a number. */
function medianOf({ quorum }: Pick<Context, 'quorum'>, responses: Responses): bigint | undefined {
  const values = quantitiesOf(responses)
  values.sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))
  return values.length >= quorum ? values[Math.floor((values.length - 1) / 2)] : undefined
}

function quantitiesOf(responses: Responses): bigint[] {
  return responses.flatMap((response) => {
    const value = response?.kind === 'value' ? parseQuantity(response.value) : undefined
    return value === undefined ? [] : [value]
  })
}

function requireQuorum(
  median: bigint | undefined,
  { quorum }: Pick<Context, 'quorum'>,
  responses: readonly RpcResult<unknown>[],
  what: string,
): bigint {
  if (median !== undefined) return median
  const isLimited = responses.some(
    (response) => response.kind === 'fault' && response.fault === RATE_LIMITED,
  )
  const reason = isLimited ? RATE_LIMITED : quoteReason(responses)
  throw new EigenxError(
    'CHAIN_UNAVAILABLE',
    `Too few RPC providers responded while ${what} was prepared${reason === undefined ? '' : ` (${reason})`}`,
    { needed: quorum, got: quantitiesOf(responses).length },
  )
}

function smaller(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

/** The words of the first provider that gave a reason. */
function quoteReason(responses: readonly RpcResult<unknown>[]): string | undefined {
  const reasons = responses.map((response) => response.kind === 'fault' && response.reason)
  const index = reasons.findIndex(Boolean)
  return index < 0 ? undefined : `provider ${index + 1} says: ${reasons[index]}`
}

function notAccepted(responses: readonly RpcResult<unknown>[]): string {
  const faults = responses.map((one) => (one.kind === 'fault' ? one.fault : 'reverted'))
  return `no RPC provider accepts it (${quoteReason(responses) ?? [...new Set(faults)].join(', ')})`
}

const cannotPay = ({ account }: Context) => `the account ${account.address} cannot pay for it`

function failed(what: string, reason: string): EigenxError<'CHAIN_WRITE_FAILED'> {
  return new EigenxError('CHAIN_WRITE_FAILED', `Could not write ${what}: ${reason}`, { what })
}
