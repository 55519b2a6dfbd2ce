/**
 * Orders an operator's encryption keys by their sequence numbers.
 *
 * A thief of the signing key can sign any number, including the highest that a message can carry.
 * So a number above a limit is *impossible*: the operator does not try to exceed that number, and
 * its peers do not require that. The limit grows with time, because a thief could reach a fixed one.
 * @module
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { EncryptionKeyRecord } from '../../../sdk/protocol/terms.ts'
import type { Millis } from './state.ts'

export type NumberedKey = Pick<EncryptionKeyRecord, 'sequence' | 'encryptionKey'>

/** Honest numbers are Unix seconds, so no wrong clock makes one impossible. */
export function isPossible(sequence: number, now: Millis): boolean {
  return sequence <= 2 ** 52 + now
}

/** Whether `than` is another key, with a higher number that is possible. */
export function isOlder(record: NumberedKey, than: NumberedKey, now: Millis): boolean {
  return (
    record.sequence < than.sequence &&
    isPossible(than.sequence, now) &&
    !equalBytes(record.encryptionKey, than.encryptionKey)
  )
}

export function isSameRecord(a: NumberedKey, b: NumberedKey): boolean {
  return a.sequence === b.sequence && equalBytes(a.encryptionKey, b.encryptionKey)
}
