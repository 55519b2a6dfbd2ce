/** Sends a signed transaction to all providers, and waits for a quorum of receipts. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Hex } from '../../sdk/bytes.ts'
import type { RpcResult, TransactionRejection } from '../../sdk/chain/provider.ts'
import type { Hash32 } from '../../sdk/chain/types.ts'
import { exponentialDelayMs } from '../../sdk/http/backoff.ts'
import { GRACE_MS, type ProviderQuorum } from './median.ts'
import { isDecided, type Responses, requestAll } from './request-all.ts'

const FIRST_POLL_MS = 100

type Context = ProviderQuorum & {
  signal: AbortSignal
  resendAfterMs: number
  pollMs: number
  now: () => number
}

type Outcome = 'accepted' | 'refused' | TransactionRejection

export function outcomeOf(responses: readonly RpcResult<unknown>[]): Outcome {
  const refusals = responses.map((response) =>
    response.kind === 'fault' ? response.refusal : undefined,
  )
  const isAccepted =
    responses.some((response) => response.kind === 'value') || refusals.includes('known')
  if (isAccepted) return 'accepted'
  return REFUSALS.find((refusal) => refusals.includes(refusal)) ?? 'refused'
}

/** One provider that accepts the transaction is enough. The others still receive it. */
export function sendToAll(context: Context, signed: Hex): Promise<readonly RpcResult<unknown>[]> {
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

export function countRefusals(responses: Responses, refusal: TransactionRejection): number {
  return responses.filter((response) => response?.kind === 'fault' && response.refusal === refusal)
    .length
}

type Mined = { hash: Hash32; status: 'success' | 'reverted' }

export async function waitForReceipt(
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
