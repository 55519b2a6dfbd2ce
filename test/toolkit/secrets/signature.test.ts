import { createHash, createPublicKey, verify } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { bech32 } from '@scure/base'
import { identityToRecipient } from 'age-encryption'
import { expect, it } from 'vitest'
import { signText, verifyText } from '../../../toolkit/secrets/signature.ts'

async function signerOf(secret: Uint8Array, prefix = 'AGE-SECRET-KEY-') {
  const identity = bech32.encodeFromBytes(prefix, secret).toUpperCase()
  return { identity, recipient: await identityToRecipient(identity) }
}
const seed = (byte: number) => new Uint8Array(32).fill(byte)

it.each(['AGE-SECRET-KEY-', 'AGE-SECRET-KEY-PQ-'])(
  'a signature of %s verifies only for its recipient and text',
  async (prefix) => {
    const [own, other] = [await signerOf(seed(1), prefix), await signerOf(seed(2), prefix)]
    const signature = signText(own, 'text')
    expect(verifyText(own.recipient, 'text', signature)).toBe(true)
    expect(verifyText(own.recipient, 'texts', signature)).toBe(false)
    expect(verifyText(other.recipient, 'text', signature)).toBe(false)
    // A nonce that others can compute would give them the key.
    expect(signText(own, 'text').slice(0, 40)).not.toBe(signature.slice(0, 40))
    for (const changed of ['', `${signature}=`, signature.slice(2)])
      expect(verifyText(own.recipient, 'text', changed)).toBe(false)
    const renamed = bech32.encode(
      'other',
      bech32.decode(`age1${own.recipient.slice(4)}`, false).words,
      false,
    )
    for (const wrong of [renamed, 'age1']) expect(verifyText(wrong, 'text', signature)).toBe(false)
  },
)

it('OpenSSL verifies it as Ed25519, for Edwards keys of either sign', async () => {
  const signs = new Set<number>()
  const message = createHash('sha512').update('eigenx-tee/secrets/v2\ntext').digest()
  for (const byte of [1, 2, 3, 4, 5, 6]) {
    const own = await signerOf(ed25519.utils.toMontgomerySecret(seed(byte)))
    const x = Buffer.from(ed25519.getPublicKey(seed(byte)))
    signs.add(x.readUInt8(31) >> 7)
    x.writeUInt8(x.readUInt8(31) & 0x7f, 31)
    const jwk = { kty: 'OKP', crv: 'Ed25519', x: x.toString('base64url') }
    const signature = signText(own, 'text')
    const key = createPublicKey({ key: jwk, format: 'jwk' })
    expect(verify(null, message, key, Buffer.from(signature, 'base64url'))).toBe(true)
    expect(verifyText(own.recipient, 'text', signature)).toBe(true)
  }
  expect(signs.size).toBe(2)
})

it('nobody can sign for a key of small order', () => {
  const neutral = Buffer.concat([ed25519.Point.ZERO.toBytes(), seed(0)]).toString('base64url')
  const recipient = bech32.encodeFromBytes('age', seed(0))
  for (const text of 'abcdefgh') expect(verifyText(recipient, text, neutral)).toBe(false)
})
