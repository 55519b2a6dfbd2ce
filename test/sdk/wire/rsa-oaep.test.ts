import { createPublicKey, type KeyObject, publicEncrypt, randomBytes } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import {
  parseRsaPublicKeyDer,
  parseRsaPublicKeyPem,
  unwrapPartial,
  wrapPartial,
} from '../../../sdk/wire/rsa-oaep.ts'
import { encodeWrappedPartial } from '../../../sdk/wire/secrets.ts'
import { createTestRsaKeys } from '../../kit/rsa-keys.ts'

const { privateKey, publicKey } = createTestRsaKeys()
const pemOf = (key: KeyObject, type: 'spki' | 'pkcs1' = 'spki') =>
  key.export({ type, format: 'pem' }).toString()
const pem = utf8ToBytes(pemOf(publicKey))
const partial = partialSign(99n, 'my-app-id')
const keyInvalid = expect.objectContaining({ code: 'RSA_KEY_INVALID' })

describe('a partial key on its way to the pod', () => {
  test('is the 86 bytes that Go encrypts, and comes back', () => {
    expect(encodeWrappedPartial({ partial })).toHaveLength(86)
    expect(unwrapPartial(privateKey, wrapPartial(parseRsaPublicKeyPem(pem), { partial }))).toEqual({
      partial,
    })
  })

  test('a partial key and its response hash fit under the smallest RSA key, in Go-compatible JSON', () => {
    const wrapped = { partial, responseHash: new Uint8Array(32).fill(7) }
    const { CompressedBytes, ...rest } = JSON.parse(
      new TextDecoder().decode(encodeWrappedPartial(wrapped)),
    )
    expect(CompressedBytes).toBe(Buffer.from(partial).toString('base64'))
    // encoding/json would take a member of the same letters for the point.
    expect(Object.keys(rest).map((name) => name.toLowerCase())).toEqual(['answersha256'])
    expect(unwrapPartial(privateKey, wrapPartial(parseRsaPublicKeyPem(pem), wrapped))).toEqual(
      wrapped,
    )
  })

  test('does not open with another key, cut, longer or changed', () => {
    const sealed = wrapPartial(parseRsaPublicKeyPem(pem), { partial })
    const other = createTestRsaKeys().privateKey
    const failed = expect.objectContaining({ code: 'CIPHERTEXT_INVALID' })
    expect(() => unwrapPartial(other, sealed)).toThrow(failed)
    // Cut at the end: without a leading zero byte it would be the same number.
    const [cut, longer] = [sealed.slice(0, -1), Uint8Array.of(...sealed, 0)]
    for (const bad of [cut, longer, new Uint8Array(), sealed.with(7, (sealed[7] ?? 0) ^ 1)])
      expect(() => unwrapPartial(privateKey, bad)).toThrow(failed)
  })

  test('another content under the right key is refused without quoting it', () => {
    const options = { key: publicKey, padding: 4, oaepHash: 'sha256' }
    for (const content of ['{"CompressedBytes":"hush"', '{"CompressedBytes":7}', '']) {
      const sealed = publicEncrypt(options, Buffer.from(content))
      try {
        unwrapPartial(privateKey, sealed)
        expect.unreachable()
      } catch (error) {
        expect(error).toMatchObject({
          code: 'CIPHERTEXT_INVALID',
          details: { reason: 'format' },
        })
        expect(error instanceof Error && error.cause).toBeUndefined()
      }
    }
  })
})

describe('the pod’s RSA key', () => {
  test('parses a PEM key regardless of its label and surrounding text', () => {
    const der = Uint8Array.from(publicKey.export({ type: 'spki', format: 'der' }))
    const variants = [
      pemOf(publicKey),
      `before\n${pemOf(publicKey)}after`,
      pemOf(publicKey).replaceAll('\n', '\r\n'),
      pemOf(publicKey).replaceAll('PUBLIC KEY', 'ANYTHING'),
    ]
    for (const text of variants) {
      const parsed = parseRsaPublicKeyPem(utf8ToBytes(text))
      expect(parsed.spkiDer).toEqual(der)
      expect(parsed.bits).toBe(2048)
    }
  })

  test('parses the same key as OpenSSL, regardless of earlier keys', () => {
    const pemOfModulus = (modulus: Buffer, e = 'AQAB') => {
      const key = { kty: 'RSA', n: modulus.toString('base64url'), e }
      return pemOf(createPublicKey({ format: 'jwk', key }))
    }
    const random = (first: number, bytes = 256) => {
      const modulus = randomBytes(bytes)
      modulus[0] = first
      return modulus
    }
    const pems = [
      ...[0x80, 0xff, 0x7f, 0x80].map((first) => pemOfModulus(random(first, 257))),
      ...['AQAB', 'AQAD', 'Aw', 'AQAB'].map((e) => pemOfModulus(random(0xc0), e)),
    ]
    // A modulus with a zero in front, which OpenSSL reads and would not write.
    const der = Buffer.from(pems[0]?.split('\n').slice(1, -2).join('') ?? '', 'base64')
    der[der.length - 262] = 0
    der[der.length - 261] = 0x80
    const lines = der.toString('base64').match(/.{1,64}/g) ?? []
    pems.push(['-----BEGIN PUBLIC KEY-----', ...lines, '-----END PUBLIC KEY-----'].join('\n'))
    for (const text of [...pems, ...pems]) {
      const expected = createPublicKey(text)
      const { key, spkiDer, bits } = parseRsaPublicKeyPem(utf8ToBytes(text))
      expect(key.equals(expected)).toBe(true)
      expect(Buffer.from(spkiDer)).toEqual(expected.export({ type: 'spki', format: 'der' }))
      expect(bits).toBe(expected.asymmetricKeyDetails?.modulusLength)
    }
  })

  test('locates the modulus correctly when it repeats the DER prefix', () => {
    // No other test has a key of this exponent: the first one of a size shows where the modulus is.
    const spkiOf = (modulus: Buffer) => {
      const key = { kty: 'RSA', n: modulus.toString('base64url'), e: 'AQAAAQ' }
      return createPublicKey({ format: 'jwk', key }).export({ type: 'spki', format: 'der' })
    }
    const before = spkiOf(Buffer.alloc(256, 0xee)).subarray(1, 33)
    const der = spkiOf(Buffer.concat(Array(8).fill(before)))
    expect(parseRsaPublicKeyDer(der).spkiDer).toEqual(Uint8Array.from(der))
    der.fill(0xee, 2, 257)
    expect(() => parseRsaPublicKeyDer(der)).toThrow(keyInvalid)
  })

  test('PKCS#1, other kinds, private keys and text that is no PEM are refused', () => {
    const ec = createKeyPair('ec', { namedCurve: 'P-256' }).publicKey
    const pss = createKeyPair('rsa-pss', { modulusLength: 2048 }).publicKey
    const secret = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
    const bad = [
      pemOf(publicKey, 'pkcs1'),
      pemOf(ec),
      pemOf(pss),
      secret,
      '',
      'x',
      '-----BEGIN PUBLIC KEY-----\n-----END PUBLIC KEY-----',
      '-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----',
      pemOf(publicKey).replace('MII', 'MI*'),
      pemOf(publicKey).replace('END PUBLIC', 'END OTHER'),
    ]
    for (const text of bad)
      expect(() => parseRsaPublicKeyPem(utf8ToBytes(text))).toThrow(keyInvalid)
    expect(() => parseRsaPublicKeyPem(Uint8Array.of(0xff, 0xfe))).toThrow(keyInvalid)
  })

  test('short moduli, strange exponents and oversize texts are refused', () => {
    const short = createKeyPair('rsa', { modulusLength: 1024 }).publicKey
    expect(() => parseRsaPublicKeyPem(utf8ToBytes(pemOf(short)))).toThrow(keyInvalid)
    const { n } = publicKey.export({ format: 'jwk' })
    for (const exponent of ['AQ', 'Ag', 'AQAAAAE']) {
      const key = { kty: 'RSA', n: n ?? '', e: exponent }
      const text = pemOf(createPublicKey({ format: 'jwk', key }))
      expect(() => parseRsaPublicKeyPem(utf8ToBytes(text))).toThrow(keyInvalid)
    }
    const padded = utf8ToBytes(`${pemOf(publicKey)}${' '.repeat(8192)}`)
    expect(() => parseRsaPublicKeyPem(padded)).toThrow(keyInvalid)
  })
})
