/**
 * The host can restart a helper under a running app. A client therefore refuses responses of another
 * app, operator set, active key generation or wallet than its earlier ones.
 * @module
 */
import { EigenxError } from '../errors.ts'
import { isRecord, unexpected } from './problem.ts'

/**
 * @returns A check for each parsed response, given the generation that the request named, if any. It
 *   throws EigenxError KEY_MISMATCH.
 */
export function createContinuityCheck(): (answer: unknown, asked?: number) => void {
  const first = new Map<string, unknown>()
  const demandSame = (what: string, value: unknown): void => {
    if (value === undefined) return
    if (!first.has(what)) first.set(what, value)
    if (first.get(what) === value) return
    throw new EigenxError(
      'KEY_MISMATCH',
      `the helper now has another ${what} than earlier in this process`,
      {},
      { stage: 'agent', hint: 'If the change is intended, restart the app.' },
    )
  }
  return (answer, asked) => {
    if (!isRecord(answer) || !isRecord(answer.origin)) return
    demandSame('app id', answer.origin.appId)
    demandSame('master public key', answer.origin.masterPublicKey)
    const { generation = 0 } = answer.origin
    if (asked === undefined) demandSame('key generation', generation)
    else if (asked !== generation) throw unexpected('another key generation')
    demandSame(generation === 0 ? 'wallet' : `wallet in generation ${generation}`, answer.walletId)
  }
}
