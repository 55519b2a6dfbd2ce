/** Private keys given as the value of a flag. @module */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { parseHex } from '../../sdk/bytes.ts'
import { usage } from '../errors.ts'

/** @returns 32 secret bytes. @throws EigenxError CONFIG_INVALID, which never quotes the text */
export function parsePrivateKey(flag: string, text: string): Uint8Array {
  const key = parseHex(text.trim().replace(/^0X/, ''), 32)
  if (key === undefined || !secp256k1.utils.isValidSecretKey(key))
    throw usage(`--${flag}: expected a private key of 64 hex digits`, flag)
  return key
}
