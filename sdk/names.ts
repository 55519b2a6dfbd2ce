/** Names that become bytes, in keys, hashes or associated data. @module */
import { utf8ToBytes } from './bytes.ts'
import { requestInvalid } from './errors.ts'

/**
 * UTF-8 turns every lone surrogate into U+FFFD, so different names would get the same bytes.
 * @param field - What the name is, for the error. The name itself may be secret.
 * @throws EigenxError REQUEST_INVALID
 */
export function nameToBytes(
  field: string,
  name: string,
  extras?: Parameters<typeof requestInvalid>[2],
): Uint8Array {
  if (!/\p{Surrogate}/u.test(name)) return utf8ToBytes(name)
  throw requestInvalid(field, `${field} is not well-formed text`, extras)
}
