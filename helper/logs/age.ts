/**
 * Encrypts one short message as an age file, to X25519 recipients. It uses `node:crypto` alone, which
 * keeps the log unit small and fast. Source: C2SP, age-encryption.org/v1.
 * @module
 */
import {
  createCipheriv,
  createHmac,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto'
import { bech32 } from '@scure/base'
import { createEphemeralX25519 } from '../../sdk/node/key-pair.ts'

/** One chunk of the payload. */
const MAX_MESSAGE = 64 * 1024
const KEY_BYTES = 32
const X25519 = 'age-encryption.org/v1/X25519'
const ZERO_NONCE = Buffer.alloc(12)
const LAST_CHUNK_NONCE = Buffer.from([...Buffer.alloc(11), 1])

export type Recipient = { bytes: Buffer; key: KeyObject }

/** @throws unless the text is a lower-case X25519 recipient that can be encrypted to. */
export function readRecipient(text: string): Recipient {
  const { prefix, bytes: decoded } = bech32.decodeToBytes(text)
  const bytes = Buffer.from(decoded)
  if (prefix !== 'age' || !text.startsWith('age1') || bytes.length !== KEY_BYTES)
    throw new RangeError('not an X25519 recipient')
  const x = bytes.toString('base64url')
  const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'X25519', x } })
  // OpenSSL refuses a point of low order, whose shared secret everybody knows.
  agree(key)
  return { bytes, key }
}

export function isRecipient(text: string): boolean {
  try {
    readRecipient(text)
    return true
  } catch {
    return false
  }
}

export function encryptAge(message: Uint8Array, recipients: readonly Recipient[]): Buffer {
  if (message.length > MAX_MESSAGE) throw new RangeError('the message exceeds one chunk')
  const [fileKey, nonce] = [randomBytes(16), randomBytes(16)]
  const stanzas = recipients.map(({ bytes, key }) => {
    const { share, secret } = agree(key)
    const wrapKey = derive(secret, Buffer.concat([share, bytes]), X25519)
    const body = Buffer.concat(seal(wrapKey, ZERO_NONCE, fileKey))
    return `-> X25519 ${unpadded(share)}\n${unpadded(body)}\n`
  })
  const header = `age-encryption.org/v1\n${stanzas.join('')}---`
  const mac = createHmac('sha256', derive(fileKey, '', 'header'))
    .update(header)
    .digest()
  return Buffer.concat([
    Buffer.from(`${header} ${unpadded(mac)}\n`),
    nonce,
    ...seal(derive(fileKey, nonce, 'payload'), LAST_CHUNK_NONCE, message),
  ])
}

function agree(publicKey: KeyObject): { share: Buffer; secret: Buffer } {
  const { share, privateKey } = createEphemeralX25519()
  return { share, secret: diffieHellman({ privateKey, publicKey }) }
}

const derive = (secret: Buffer, salt: Buffer | string, info: string): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, salt, info, KEY_BYTES))

const unpadded = (bytes: Buffer): string => bytes.toString('base64').replaceAll('=', '')

function seal(key: Buffer, nonce: Buffer, message: Uint8Array): Buffer[] {
  const cipher = createCipheriv('chacha20-poly1305', key, nonce, { authTagLength: 16 })
  return [cipher.update(message), cipher.final(), cipher.getAuthTag()]
}
