/**
 * The host can restart a helper under a running app. A client therefore refuses responses of another
 * app, operator set, active key generation or wallet than its earlier ones.
 * @module
 */

import { isRecord } from '../bytes.ts'
import { EigenxError } from '../errors.ts'
import { unexpected } from './problem.ts'

/**
 * @returns A check for each parsed response, given the generation that the request named, if any. It
 *   throws EigenxError KEY_MISMATCH.
 */
export function createContinuityCheck(): (response: unknown, requested?: number) => void {
  const first = new Map<string, unknown>()
  const requireSame = (what: string, value: unknown): void => {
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
  return (response, requested) => {
    if (!isRecord(response) || !isRecord(response.origin)) return
    requireSame('app id', response.origin.appId)
    requireSame('master public key', response.origin.masterPublicKey)
    const { generation = 0 } = response.origin
    if (requested === undefined) requireSame('key generation', generation)
    else if (requested !== generation) throw unexpected('another key generation')
    requireSame(
      generation === 0 ? 'wallet' : `wallet in generation ${generation}`,
      response.walletId,
    )
  }
}
