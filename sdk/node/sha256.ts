import { createHash } from 'node:crypto'

/** SHA-256 by Node's OpenSSL, which is faster than @noble/hashes on files such as kernels. */
export function sha256(bytes: Uint8Array): Uint8Array {
  return createHash('sha256').update(bytes).digest()
}
