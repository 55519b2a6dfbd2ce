/**
 * Random key pairs, made synchronously.
 *
 * Use this instead of `generateKeyPairSync`. On Node 20 a key that it returns shares a mutex with
 * the job that generated it. A JWK export or `asymmetricKeyDetails` holds that mutex while it
 * allocates; if the garbage collector then destroys the job, the thread deadlocks. A key imported
 * from its encoding has a mutex of its own. The asynchronous API is not affected.
 * @module
 */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  type KeyPairKeyObjectResult,
} from 'node:crypto'

type KeyPairRequest =
  | [type: 'rsa' | 'rsa-pss', options: { modulusLength: number }]
  | [type: 'ec', options: { namedCurve: string }]
  | [type: 'ed25519']

const PKCS8 = { type: 'pkcs8', format: 'der' } as const
const ENCODINGS = {
  privateKeyEncoding: PKCS8,
  publicKeyEncoding: { type: 'spki', format: 'der' },
} as const

export function createKeyPair(...[type, options]: KeyPairRequest): KeyPairKeyObjectResult {
  // Node's types have one overload for each algorithm, and none for a union of them.
  const generate = generateKeyPairSync as (type: string, options: object) => { privateKey: unknown }
  const key = generate(type, { ...options, ...ENCODINGS }).privateKey as Buffer
  const privateKey = createPrivateKey({ key, ...PKCS8 })
  key.fill(0)
  return { privateKey, publicKey: createPublicKey(privateKey) }
}

/**
 * For one key agreement, without the cost of importing the key. The job itself encodes the public key.
 * The private key must never be exported.
 */
export function createEphemeralX25519(): { share: Buffer; privateKey: KeyObject } {
  const generate = generateKeyPairSync as (type: string, options: object) => unknown
  const { publicKey, privateKey } = generate('x25519', {
    publicKeyEncoding: { format: 'jwk' },
  }) as {
    publicKey: { x: string }
    privateKey: KeyObject
  }
  return { share: Buffer.from(publicKey.x, 'base64url'), privateKey }
}
