/**
 * Signatures by age identities, so that a recipient's public key also verifies what it wrote. They
 * are XEdDSA (https://signal.org/docs/specifications/xeddsa/): Ed25519 signatures under an X25519
 * key. A hybrid identity signs with its X25519 half. Using one key for both is analysed in
 * https://eprint.iacr.org/2021/509.
 * @module
 */
import { createHash, randomBytes } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE } from '@noble/curves/utils.js'
import { bech32 } from '@scure/base'

const { BASE, Fn, Fp } = ed25519.Point
const DOMAIN = 'eigenx-tee/secrets/v2\n'
/** The prefix of XEdDSA's hash_1. */
const NONCE_PREFIX = Buffer.from(`fe${'ff'.repeat(31)}`, 'hex')

/** An age identity and its public key. */
export type Signer = { identity: string; recipient: string }

/** @returns base64url */
export function signText({ identity }: Signer, text: string): string {
  const { scalar, pointBytes } = keyPairOf(identity)
  const message = digest(text)
  const nonce = hashToScalar(NONCE_PREFIX, Fn.toBytes(scalar), message, randomBytes(64))
  const commitment = BASE.multiply(nonce).toBytes()
  const response = Fn.add(nonce, Fn.mul(hashToScalar(commitment, pointBytes, message), scalar))
  return Buffer.concat([commitment, Fn.toBytes(response)]).toString('base64url')
}

export function verifyText(recipient: string, text: string, signature: string): boolean {
  try {
    const { prefix, words } = bech32.decode(recipient as `age1${string}`, false)
    if (prefix !== 'age' && prefix !== 'age1pq') return false
    const u = Fp.fromBytes(bech32.fromWords(words).slice(-32))
    const y = Fp.div(Fp.sub(u, Fp.ONE), Fp.add(u, Fp.ONE))
    const bytes = Buffer.from(signature, 'base64url')
    if (bytes.toString('base64url') !== signature) return false
    return ed25519.verify(bytes, digest(text), Fp.toBytes(y), { zip215: false })
  } catch {
    return false
  }
}

/** `calculate_key_pair`: the scalar whose Edwards point has the sign bit 0. */
function keyPairOf(identity: string): { scalar: bigint; pointBytes: Uint8Array } {
  const { prefix, bytes } = bech32.decodeToBytes(identity)
  // X-Wing expands its seed to 64 bytes for ML-KEM and 32 for X25519.
  const secret = prefix.endsWith('pq-')
    ? createHash('shake256', { outputLength: 96 }).update(bytes).digest().subarray(64)
    : bytes
  const clamped = (bytesToNumberLE(secret) & ((1n << 254n) - 8n)) | (1n << 254n)
  const own = Fn.create(clamped)
  const scalar = BASE.multiply(own).x % 2n === 0n ? own : Fn.neg(own)
  return { scalar, pointBytes: BASE.multiply(scalar).toBytes() }
}

const digest = (text: string): Buffer => createHash('sha512').update(DOMAIN).update(text).digest()

const hashToScalar = (...parts: Uint8Array[]): bigint =>
  Fn.create(bytesToNumberLE(createHash('sha512').update(Buffer.concat(parts)).digest()))
