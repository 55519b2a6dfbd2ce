/**
 * Known answers of deterministic RSA keys.
 * @module
 */
import { createPrivateKey, createPublicKey } from 'node:crypto'
import forge from 'node-forge'
import { expect } from 'vitest'
import { type ByteStream, rsaKeyPair } from '../../../sdk/crypto/rsa.ts'
import { type RsaBits, type RsaKeyPair, rsaSeed } from '../../../sdk/crypto/rsa-seed.ts'
import { hex, readCases } from './vectors.ts'

type RsaCase = {
  name: string
  appKey: string
  scope: string
  bits: RsaBits
  path: string
  expect: { modulus: string; largerPrime: string }
}
export const RSA_CASES = readCases<RsaCase>('derivation/rsa.json')

export const makeRsa = (entry: RsaCase) => rsaKeyPair(rsaSeed(hex(entry.appKey), entry), entry.bits)

export function expectKnown(entry: RsaCase, pair: RsaKeyPair): void {
  const der = { format: 'der' } as const
  const key = Buffer.from(pair.privateKey)
  const jwk = createPrivateKey({ key, ...der, type: 'pkcs8' }).export({ format: 'jwk' })
  const text = (field: string | undefined) => Buffer.from(field ?? '', 'base64url').toString('hex')
  expect(text(jwk.n)).toBe(entry.expect.modulus)
  expect(text(jwk.p)).toBe(entry.expect.largerPrime)
  expect(jwk.e).toBe('AQAB')
  const publicKey = createPublicKey({ key: Buffer.from(pair.publicKey), ...der, type: 'spki' })
  expect(publicKey.export({ format: 'jwk' }).n).toBe(jwk.n)
}

/** The key that node-forge finds in a stream. Releases up to 0.3.0 derived their keys with it. */
export function searchWithForge(read: ByteStream, bits: number): RsaKeyPair {
  const prng = { getBytesSync: (count: number) => Buffer.from(read(count)).toString('latin1') }
  const options = { bits, e: 0x10001, prng }
  const { privateKey, publicKey } = forge.pki.rsa.generateKeyPair(options)
  const der = (asn1: forge.asn1.Asn1) =>
    Uint8Array.from(Buffer.from(forge.asn1.toDer(asn1).getBytes(), 'latin1'))
  return {
    privateKey: der(forge.pki.wrapRsaPrivateKey(forge.pki.privateKeyToAsn1(privateKey))),
    publicKey: der(forge.pki.publicKeyToAsn1(publicKey)),
  }
}
