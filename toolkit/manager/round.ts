/**
 * Requests partial decryptions of a tenant's ciphertexts from the operators, and combines them.
 *
 * A round sends one batch of `queue.ts` to every operator, and one proof covers the whole batch. For
 * a sealed request each operator encrypts its partial result to the reader, and the manager only
 * forwards it. That needs no session, so it also works with operators that accept no manager.
 * @module
 */
import { summariseRefusals } from '../../helper/quorum/refusals.ts'
import { concatBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { combineDelegated, type DelegatedPartial } from '../../sdk/crypto/delegation.ts'
import { EigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import type { SignedDelegation } from '../../sdk/wire/delegation.ts'
import {
  isSealed,
  OPERATOR_TIMEOUT_MS,
  otherVersionRefusal,
  type PartialsDeps,
  requestPartials,
  type VersionedPartial,
} from './partials.ts'
import { createReadQueue } from './queue.ts'
import type { TenantView } from './view.ts'

export type DelegatorDeps = PartialsDeps & {
  /** Operators and the active key version, from the EpochLog. */
  view: () => Promise<TenantView>
}

/** The x coordinate of K·sk, or the operators' concatenated ciphertexts for the reader. */
export type Secret = { x: Uint8Array } | { sealed: Uint8Array }
export type Delegator = {
  /** @throws EigenxError of the operators, QUORUM_NOT_REACHED, OVERLOADED */
  (request: SignedDelegation): Promise<Secret>
  /** @throws EigenxError OVERLOADED if the queue is full */
  requireRoom: () => void
}

type PendingRequest = {
  request: SignedDelegation
  received: VersionedPartial[]
  /** The group of `received` that is used. Results of two key versions do not combine. */
  parts: DelegatedPartial[]
  refusals: OperatorRefusal[]
  resolve: (secret: Secret) => void
  reject: (error: unknown) => void
  isDone: boolean
}

export function createDelegator(deps: DelegatorDeps): Delegator {
  const slow = new Set<Address>()
  const startRound = (batch: readonly PendingRequest[]): Promise<void> =>
    new Promise((close) => {
      runRound(deps, batch, slow, close)
        .catch((error: unknown) => {
          for (const { reject } of batch) reject(error)
        })
        .then(close, close)
    })
  const { enqueue, requireRoom } = createReadQueue(startRound)

  const delegate = (request: SignedDelegation): Promise<Secret> =>
    new Promise((resolve, reject) => {
      enqueue({ request, received: [], parts: [], refusals: [], resolve, reject, isDone: false })
    })
  return Object.assign(delegate, { requireRoom })
}

/**
 * Only the reader can detect an invalid sealed result, so a threshold of them may be too few. A
 * sealed request therefore waits for every operator, until the operators' timeout.
 * @param slow - Operators that missed that timeout last time. No round waits for them.
 * @param onDecided - Called once no further response can change which requests succeed. The queue
 *   waits only for that, so that one slow operator cannot hold it up.
 */
async function runRound(
  deps: DelegatorDeps,
  batch: readonly PendingRequest[],
  slow: Set<Address>,
  onDecided: () => void,
): Promise<void> {
  const { operators, table } = await deps.view()
  const { threshold } = table
  const outstanding = new Set(operators.map(({ address }) => address))
  let isLate = false

  const isDecided = ({ parts }: PendingRequest): boolean =>
    parts.length >= threshold || parts.length + outstanding.size < threshold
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
      const outcomes = await requestPartials(deps, operator, batch, table)
      outstanding.delete(operator.address)
      if (!isLate) slow.delete(operator.address)

      for (const [i, pending] of batch.entries()) {
        const outcome = outcomes[i]
        if (outcome === undefined) continue
        if ('partial' in outcome) addPart(pending, outcome, table)
        else pending.refusals.push(outcome)
      }

      settleComplete()
      if (batch.every(isDecided)) onDecided()
    }),
  ).finally(() => clearTimeout(timer))

  for (const pending of batch) settle(pending, threshold)
}

/** Prefers the requested key version: a group of another version may consist of former members. */
function addPart(
  pending: PendingRequest,
  part: VersionedPartial,
  table: TenantView['table'],
): void {
  pending.received.push(part)
  const ofRequestedVersion = pending.received.filter(({ version }) => version === table.version)
  const ofSameVersion = pending.received.filter(({ version }) => version === part.version)

  if (ofRequestedVersion.length >= table.threshold) pending.parts = ofRequestedVersion
  else if (ofSameVersion.length > pending.parts.length) pending.parts = ofSameVersion
}

function settle(pending: PendingRequest, threshold: number): void {
  const { request, parts, resolve, reject, isDone } = pending
  if (isDone) return
  pending.isDone = true
  if (parts.length < threshold) reject(missedQuorum(pending, threshold))
  else if (isSealed(request)) resolve({ sealed: concatBytes(...parts.map((part) => part.partial)) })
  else resolve({ x: combineDelegated(parts.slice(0, threshold)).subarray(1) })
}

function missedQuorum(pending: PendingRequest, needed: number): EigenxError {
  const got = pending.parts.length
  const leftOut = pending.received.filter((part) => !pending.parts.includes(part))
  const refusals = [
    ...pending.refusals,
    ...leftOut.map(({ operator }) => otherVersionRefusal(operator)),
  ]

  return new EigenxError(
    'QUORUM_NOT_REACHED',
    `${got} of ${needed} needed operators gave a partial decryption; ${summariseRefusals(refusals)}`,
    { needed, got, refusals },
  )
}
