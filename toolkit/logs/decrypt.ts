/**
 * Decrypts the age files that the guest writes: X25519 recipients and one chunk. It uses `node:crypto`,
 * whose key agreement is many times faster than that of age-encryption. Source: C2SP, age-encryption.org/v1.
 * @module
 */
import {
  createDecipheriv,
  createHmac,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  type KeyObject,
  timingSafeEqual,
} from 'node:crypto'
import { bech32 } from '@scure/base'
import { MAX_LOG_RECIPIENTS } from '../../policy/container-guard.ts'

const PKCS8_X25519 = Buffer.from('302e020100300506032b656e04220420', 'hex')
const STANZA = /-> X25519 ([A-Za-z0-9+/]{43})\n([A-Za-z0-9+/]{43})\n/g
const MAC_CHARACTERS = 43
const NONCE_BYTES = 16
const TAG_BYTES = 16
const ZERO_NONCE = Buffer.alloc(12)
const LAST_CHUNK_NONCE = Buffer.from([...Buffer.alloc(11), 1])

type Identity = { privateKey: KeyObject; publicBytes: Buffer }
type Attempt = { identity: Identity; position: number }

/** @returns A function that returns `undefined` for a damaged file, and for one to other recipients. */
export function createDecrypter(texts: readonly string[]): (file: Buffer) => Buffer | undefined {
  const identities = texts.filter((text) => /^AGE-SECRET-KEY-1/i.test(text)).map(readIdentity)
  // A release lists its recipients in a fixed order, so the attempt that last succeeded comes first.
  const attemptsByCount = Array.from({ length: MAX_LOG_RECIPIENTS + 1 }, (_, length): Attempt[] =>
    identities.flatMap((identity) =>
      Array.from({ length }, (_, position) => ({ identity, position })),
    ),
  )
  return (file) => {
    const header = file.toString('latin1', 0, file.indexOf('\n--- ') + '\n---'.length)
    if (!header.startsWith('age-encryption.org/v1\n')) return undefined
    const stanzas = [...header.matchAll(STANZA)]
    const attempts = attemptsByCount[stanzas.length] ?? []
    for (const [at, { identity, position }] of attempts.entries()) {
      const fileKey = unwrap(identity, stanzas[position] ?? [])
      if (fileKey === undefined) continue
      attempts.unshift(...attempts.splice(at, 1))
      return openPayload(file, header.length, fileKey)
    }
    return undefined
  }
}

function readIdentity(text: string): Identity {
  const key = Buffer.concat([PKCS8_X25519, bech32.decodeToBytes(text).bytes])
  const privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  const spki = createPublicKey(privateKey).export({ format: 'der', type: 'spki' })
  return { privateKey, publicBytes: spki.subarray(-32) }
}

function unwrap(
  { privateKey, publicBytes }: Identity,
  [, shareText = '', body = '']: readonly string[],
): Buffer | undefined {
  const share = Buffer.from(shareText, 'base64')
  try {
    const key = { kty: 'OKP', crv: 'X25519', x: share.toString('base64url') }
    const secret = diffieHellman({ privateKey, publicKey: createPublicKey({ format: 'jwk', key }) })
    const salt = Buffer.concat([share, publicBytes])
    return open(
      derive(secret, salt, 'age-encryption.org/v1/X25519'),
      ZERO_NONCE,
      Buffer.from(body, 'base64'),
    )
  } catch {
    // OpenSSL refuses a point of low order.
    return undefined
  }
}

function openPayload(file: Buffer, headerBytes: number, fileKey: Buffer): Buffer | undefined {
  const mac = hmac(derive(fileKey, '', 'header'), file.subarray(0, headerBytes))
  const expected = Buffer.from(` ${mac.toString('base64').slice(0, MAC_CHARACTERS)}\n`)
  const start = headerBytes + expected.length
  if (file.length < start + NONCE_BYTES + TAG_BYTES) return undefined
  if (!timingSafeEqual(expected, file.subarray(headerBytes, start))) return undefined
  const key = derive(fileKey, file.subarray(start, start + NONCE_BYTES), 'payload')
  return open(key, LAST_CHUNK_NONCE, file.subarray(start + NONCE_BYTES))
}

const hmac = (key: Buffer | string, data: Buffer | string): Buffer =>
  createHmac('sha256', key).update(data).digest()

/** HKDF-SHA-256 for one block (RFC 5869). `hkdfSync` would create a KeyObject for each call. */
const derive = (secret: Buffer, salt: Buffer | string, info: string): Buffer =>
  hmac(hmac(salt, secret), `${info}\x01`)

function open(key: Buffer, nonce: Buffer, sealed: Buffer): Buffer | undefined {
  const cipher = createDecipheriv('chacha20-poly1305', key, nonce, { authTagLength: TAG_BYTES })
  cipher.setAuthTag(sealed.subarray(-TAG_BYTES))
  const message = cipher.update(sealed.subarray(0, -TAG_BYTES))
  try {
    cipher.final()
    return message
  } catch {
    return undefined
  }
}
