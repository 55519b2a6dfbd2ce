/**
 * Requests partial decryptions of a tenant's ciphertexts from the operators, and combines them.
 *
 * Requests that arrive within two milliseconds are batched, so that one proof covers them all. For
 * a sealed request each operator encrypts its partial result to the reader, and the manager only
 * forwards it. That needs no session, so it also works with operators that accept no manager.
 * @module
 */
import { summariseRefusals } from '../../helper/quorum/refusals.ts'
import type { KeyTable, OperatorEndpoint } from '../../helper/quorum/types.ts'
import { concatBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { combineDelegated, type DelegatedPartial } from '../../sdk/crypto/delegation.ts'
import { EigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { MAX_DELEGATIONS, type SignedDelegation } from '../../sdk/wire/delegation.ts'
import { isSealed, OPERATOR_TIMEOUT_MS, type PartialsDeps, requestPartials } from './partials.ts'

const BATCH_WINDOW_MS = 2

export type DelegatorDeps = PartialsDeps & {
  /** Operators and the active key version, from the EpochLog. */
  view: () => Promise<{ operators: readonly OperatorEndpoint[]; table: KeyTable }>
}

/** The x coordinate of K·sk, or the operators' concatenated ciphertexts for the reader. */
export type Secret = { x: Uint8Array } | { sealed: Uint8Array }
/** @throws EigenxError of the operators, QUORUM_NOT_REACHED */
export type Delegator = (request: SignedDelegation) => Promise<Secret>

type PendingRequest = {
  request: SignedDelegation
  parts: DelegatedPartial[]
  refusals: OperatorRefusal[]
  resolve: (secret: Secret) => void
  reject: (error: unknown) => void
  isDone: boolean
}

export function createDelegator(deps: DelegatorDeps): Delegator {
  const queue: PendingRequest[] = []
  const slow = new Set<Address>()
  const flush = () => {
    while (queue.length > 0) {
      const batch = queue.splice(0, MAX_DELEGATIONS)
      runRound(deps, batch, slow).catch((error) => {
        for (const { reject } of batch) reject(error)
      })
    }
  }
  return (request) =>
    new Promise((resolve, reject) => {
      queue.push({ request, parts: [], refusals: [], resolve, reject, isDone: false })
      if (queue.length === 1) setTimeout(flush, BATCH_WINDOW_MS)
    })
}

/**
 * Only the reader can detect an invalid sealed result, so a threshold of them may be too few. A
 * sealed request therefore waits for every operator, until the operators' timeout.
 * @param slow - Operators that missed that timeout last time. No round waits for them.
 */
async function runRound(
  deps: DelegatorDeps,
  batch: readonly PendingRequest[],
  slow: Set<Address>,
): Promise<void> {
  const { operators, table } = await deps.view()
  const { threshold } = table
  const outstanding = new Set(operators.map(({ address }) => address))
  let isLate = false
  const settleComplete = (): void => {
    const awaitsOthers = !isLate && [...outstanding].some((address) => !slow.has(address))
    for (const pending of batch)
      if (pending.parts.length >= threshold && !(awaitsOthers && isSealed(pending.request)))
        settle(pending, threshold)
  }
  const timer = setTimeout(() => {
    isLate = true
    for (const address of outstanding) slow.add(address)
    settleComplete()
  }, OPERATOR_TIMEOUT_MS).unref()
  await Promise.all(
    operators.map(async (operator) => {
      const parts = await requestPartials(deps, operator, batch, table)
      outstanding.delete(operator.address)
      if (!isLate) slow.delete(operator.address)
      for (const [i, pending] of batch.entries()) {
        const part = parts[i]
        if (part instanceof Uint8Array)
          pending.parts.push({ operator: operator.address, partial: part })
        else if (part !== undefined) pending.refusals.push(part)
      }
      settleComplete()
    }),
  ).finally(() => clearTimeout(timer))
  for (const pending of batch) settle(pending, threshold)
}

function settle(pending: PendingRequest, threshold: number): void {
  const { request, parts, refusals, resolve, reject, isDone } = pending
  if (isDone) return
  pending.isDone = true
  if (parts.length < threshold) reject(missedQuorum(threshold, parts.length, refusals))
  else if (isSealed(request)) resolve({ sealed: concatBytes(...parts.map((part) => part.partial)) })
  else resolve({ x: combineDelegated(parts.slice(0, threshold)).subarray(1) })
}

function missedQuorum(
  needed: number,
  got: number,
  refusals: readonly OperatorRefusal[],
): EigenxError {
  return new EigenxError(
    'QUORUM_NOT_REACHED',
    `${got} of ${needed} needed operators gave a partial decryption; ${summariseRefusals(refusals)}`,
    { needed, got, refusals: [...refusals] },
  )
}
