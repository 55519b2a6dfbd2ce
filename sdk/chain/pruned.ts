/** Recognises reads that failed because RPC providers have pruned old state or old events. @module */
import { type EigenxError, isEigenxError } from '../errors.ts'
import { isOutage } from './quorum.ts'

/** Providers word this refusal in many ways, so every failure counts that is not an outage. */
export function mayBePruned(error: unknown): error is EigenxError<'CHAIN_UNAVAILABLE'> {
  return isEigenxError(error, 'CHAIN_UNAVAILABLE') && !isOutage(error)
}

/** For reads of events: a provider may also omit pruned events, and so disagree with an archive node. */
export const mayLackHistory = (error: unknown): error is EigenxError =>
  mayBePruned(error) || isEigenxError(error, 'CHAIN_DISAGREES')

/** A shorter range may fit a provider's limit, or leave out the blocks that some providers have pruned. */
export const mayNeedShorterRange = (error: unknown): boolean =>
  isEigenxError(error, 'CHAIN_UNAVAILABLE') || isEigenxError(error, 'CHAIN_DISAGREES')
