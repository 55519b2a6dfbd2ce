/** Compares an operator's configured signing key with its registered one. Pure. @module */
import { lowerHex } from '../../sdk/bytes.ts'
import type { OperatorInfo, OperatorSet } from '../../sdk/chain/types.ts'
import { signingKeyId } from '../epoch/rules/member-list.ts'

export const USE_REGISTERED_KEY =
  'Restore the registered signing key: without it, this operator can join no reshare or recovery.'

export const OTHER_KEY_HINT =
  'Use the registered signing key. If that key is lost or stolen, a new operator must take the seat: see docs/how-to/replace-an-operator.md.'

/** @returns `undefined` if the keys are equal, or if the operator is not known to be registered. */
export function findWrongSigningKey(
  set: Pick<OperatorSet, 'operators'> | undefined,
  own: Pick<OperatorInfo, 'address' | 'signingKey'>,
): string | undefined {
  const entry = set?.operators.find(({ address }) => lowerHex(address) === own.address)
  if (entry === undefined) return undefined
  const registered = signingKeyId(entry.signingKey)
  if (registered === signingKeyId(own.signingKey)) return undefined
  return `the configured signing key is not the registered one, ${registered}`
}
