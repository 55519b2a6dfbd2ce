/** The names of the algorithms that `getKey` takes, and of what `proveKey` proves. @module */

/** The kinds of key that `getKey` derives. `raw` is 32 bytes without a public key. */
export type KeyAlgorithm =
  'secp256k1' | 'ed25519' | 'x25519' | 'p256' | 'raw' | 'rsa-2048' | 'rsa-3072' | 'rsa-4096'

export const KEY_ALGORITHMS = [
  'secp256k1',
  'ed25519',
  'x25519',
  'p256',
  'raw',
  'rsa-2048',
  'rsa-3072',
  'rsa-4096',
] as const satisfies readonly KeyAlgorithm[]

export type RsaAlgorithm = Extract<KeyAlgorithm, `rsa-${string}`>

export const RSA_BITS = {
  'rsa-2048': 2048,
  'rsa-3072': 3072,
  'rsa-4096': 4096,
} as const satisfies Record<RsaAlgorithm, number>

export function isRsaAlgorithm(algorithm: string): algorithm is RsaAlgorithm {
  return Object.hasOwn(RSA_BITS, algorithm)
}

/** An app's key for TLS with other apps. */
export const PEER_KEY = { path: 'tls/peers', algorithm: 'ed25519' } as const
export const PEER_KIND = 'tls-peer'

/**
 * The `kind` of a key proof: the key's algorithm, except for PEER_KEY. That has its own kind, so
 * that a party that was given another key of the app, with its proof, cannot pose as one of its
 * pods. An address or TLS key of an imported mnemonic has a kind of its own, because somebody
 * outside the TEE knows its private key.
 */
export function proofKindOf(
  { path, algorithm }: { path: string; algorithm: string },
  mnemonic: 'derived' | 'imported' = 'derived',
): string {
  if (mnemonic === 'imported' && ['evm', 'solana', 'tls'].includes(algorithm))
    return `${algorithm}-imported`
  return path === PEER_KEY.path && algorithm === PEER_KEY.algorithm ? PEER_KIND : algorithm
}
