/** Binary data as tools print it: hex or base64, on one line or wrapped. @module */
import { parseAnyBase64, parseHex } from '../../sdk/bytes.ts'

/**
 * Hex wins where both would decode. That is safe for reports, quotes and DER: their base64 has a
 * character outside the hex alphabet within its first few.
 * @returns `undefined` for any other text, and for none.
 */
export function decodeBinaryText(text: string): Uint8Array | undefined {
  const compact = text.replace(/\s+/g, '')
  const digits = compact.replace(/^0x/i, '')
  if (digits === '') return undefined
  return /[^0-9a-f]/i.test(digits) ? parseAnyBase64(compact) : parseHex(digits.toLowerCase())
}
