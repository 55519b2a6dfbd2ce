/** Which failures to obtain the app key can clear without a change to the pod or its release. @module */
import { type ErrorCode, isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'

const TRANSIENT: ReadonlySet<string> = new Set<ErrorCode | 'OPERATOR_UNREACHABLE'>([
  'AGENT_UNREACHABLE',
  'CHAIN_DISAGREES',
  'CHAIN_UNAVAILABLE',
  'COLLATERAL_UNAVAILABLE',
  'EVIDENCE_STALE',
  'INTERNAL',
  'KEY_NOT_READY',
  'KEY_SHARE_MISSING',
  'KEY_VERSION_NOT_FOUND',
  'METHOD_NOT_READY',
  'OPERATORS_DISAGREE',
  'OPERATOR_UNREACHABLE',
  'OVERLOADED',
  'RATE_LIMITED',
  'STORE_UNAVAILABLE',
  'TIMEOUT',
])

export const isTransientRefusal = ({ code }: OperatorRefusal): boolean => TRANSIENT.has(code)

/** A missed quorum is transient if the operators with transient failures could complete it. */
export function isTransient(error: unknown): boolean {
  if (isEigenxError(error, 'QUORUM_NOT_REACHED')) {
    const { needed, got, refusals } = error.details
    return got + refusals.filter(isTransientRefusal).length >= needed
  }
  return isEigenxError(error) && TRANSIENT.has(error.code)
}
