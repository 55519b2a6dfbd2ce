/** Takes one number from the responses of several providers, of which only a quorum is honest. @module */
import {
  type Provider,
  parseQuantity,
  RATE_LIMITED,
  type RpcResult,
} from '../../sdk/chain/provider.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { isDecided, type Responses, type WaitRule } from './request-all.ts'

/** Time for slower providers to respond, so that their values count in the median too. */
export const GRACE_MS = 1000

export type ProviderQuorum = { providers: readonly Provider[]; quorum: number }

export function quorumRule({ quorum }: Pick<ProviderQuorum, 'quorum'>): WaitRule {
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
export function honestMedianRule(context: ProviderQuorum): WaitRule {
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
export function trustedValue(context: ProviderQuorum, responses: Responses): bigint | undefined {
  const median = medianOf(context, responses)
  if (median === undefined || isWithinHonestRange(context, responses, median)) return median
  return quantitiesOf(responses).reduce((a, b) => (a < b ? b : a))
}

/** Whether the values at or below `value`, and those at or above it, each include an honest one. */
function isWithinHonestRange(
  { providers, quorum }: ProviderQuorum,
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
export function medianOf(
  { quorum }: Pick<ProviderQuorum, 'quorum'>,
  responses: Responses,
): bigint | undefined {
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

export function requireQuorum(
  median: bigint | undefined,
  { quorum }: Pick<ProviderQuorum, 'quorum'>,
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

/** The words of the first provider that gave a reason. */
export function quoteReason(responses: readonly RpcResult<unknown>[]): string | undefined {
  const reasons = responses.map((response) => response.kind === 'fault' && response.reason)
  const index = reasons.findIndex(Boolean)
  return index < 0 ? undefined : `provider ${index + 1} says: ${reasons[index]}`
}
