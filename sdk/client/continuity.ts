/**
 * The host can restart a helper under a running app. A client therefore refuses responses of another
 * app, operator set or wallet than its earlier ones.
 * @module
 */
import { EigenxError } from '../errors.ts'
import { isRecord } from './problem.ts'

/** @returns A check for each parsed response; it throws EigenxError KEY_MISMATCH. */
export function createContinuityCheck(): (answer: unknown) => void {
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
  return (answer) => {
    if (!isRecord(answer) || !isRecord(answer.origin)) return
    demandSame('app id', answer.origin.appId)
    demandSame('master public key', answer.origin.masterPublicKey)
    demandSame('wallet', answer.walletId)
  }
}
