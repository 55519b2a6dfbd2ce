import { secp256k1 } from '@noble/curves/secp256k1.js'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { bytesToHex, concatBytes, parseHex } from '../../../sdk/bytes.ts'
import {
  combineDelegated,
  type Delegated,
  delegate,
  verifyDelegated,
} from '../../../sdk/crypto/delegation.ts'
import { decryptEcies, encryptEcies } from '../../../sdk/crypto/ecies.ts'
import { memoize } from '../../kit/memoize.ts'
import { testProperty } from '../../kit/property.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }
import { shareAmong } from '../delegation-kit.ts'

const bytes = (hex: string) => parseHex(hex) ?? new Uint8Array()
const K = bytes(nox.ephemeralPubKey)
const { operators, shares, publicShares, publicKey } = shareAmong(7, BigInt(nox.eccPrivateKey))
const shareOf = (i: number) => shares[i] ?? 0n
const publicShareOf = (i: number) => publicShares[i] ?? new Uint8Array()
const answerOf = memoize((i: number) => ({
  operator: operators[i] ?? '0x',
  partial: delegate(shareOf(i), [K]).partials[0] ?? new Uint8Array(),
}))
const points = (count: number) =>
  Array.from({ length: count }, (_, i) => secp256k1.Point.BASE.multiply(BigInt(i + 2)).toBytes())

describe('the secret of a ciphertext', () => {
  test('partials from five or all of seven operators combine to the recorded secret', () => {
    expect(bytesToHex(publicKey)).toBe(nox.kmsPublicKeyCompressed.slice(2))
    for (const chosen of [
      [0, 1, 2, 3, 4],
      [6, 2, 5, 1, 3],
      [0, 1, 2, 3, 4, 5, 6],
    ]) {
      const secret = combineDelegated(chosen.map(answerOf)).subarray(1)
      expect(bytesToHex(secret)).toBe(nox.sharedSecretX.slice(2))
      const { iv, ciphertextWithTag, plaintext } = nox.aesGcm
      const opened = decryptEcies(secret, { iv: bytes(iv), ciphertext: bytes(ciphertextWithTag) })
      expect(opened).toEqual(bytes(plaintext))
    }
  })

  test('a wrong partial, or one too few, yields a different secret', () => {
    const wrong = { ...answerOf(4), partial: answerOf(5).partial }
    for (const answers of [[0, 1, 2, 3].map(answerOf), [...[0, 1, 2, 3].map(answerOf), wrong]])
      expect(bytesToHex(combineDelegated(answers).subarray(1))).not.toBe(nox.sharedSecretX.slice(2))
  })

  test('combineDelegated refuses a duplicate operator and an invalid point', () => {
    expect(() => combineDelegated([answerOf(0), answerOf(0)])).toThrow(
      expect.objectContaining({ code: 'SHARE_INVALID' }),
    )
    expect(() => combineDelegated([{ ...answerOf(0), partial: new Uint8Array(33) }])).toThrow(
      expect.objectContaining({ code: 'POINT_INVALID' }),
    )
  })

  testProperty([fc.uint8Array({ maxLength: 300 })], { numRuns: 10 })(
    'opens what was encrypted to the shared key',
    (plaintext) => {
      const sealed = encryptEcies(publicKey, plaintext)
      const secret = secp256k1.Point.fromBytes(sealed.ephemeral).multiply(BigInt(nox.eccPrivateKey))
      expect(decryptEcies(secret.toBytes().subarray(1), sealed)).toEqual(plaintext)
    },
  )
})

describe('the proof of a batch', () => {
  test.each([1, 2, 64])(
    'the proof for %i partials verifies only under its operator’s public share',
    (n) => {
      const answer = delegate(shareOf(0), points(n))
      expect(verifyDelegated(publicShareOf(0), points(n), answer)).toBe(true)
      expect(verifyDelegated(publicShareOf(1), points(n), answer)).toBe(false)
    },
  )

  const good = delegate(shareOf(0), points(3))
  const other = delegate(shareOf(1), points(3))
  const [a, b, c] = good.partials as [Uint8Array, Uint8Array, Uint8Array]
  const negated = Uint8Array.from(a)
  negated[0] = 5 - (a[0] ?? 0)
  const order = bytesToHex(secp256k1.Point.Fn.toBytes(secp256k1.Point.Fn.ORDER - 1n))
  const lies: readonly [string, Partial<Delegated>][] = [
    ['one answer of another share', { partials: [a, other.partials[1] ?? a, c] }],
    ['a negated answer', { partials: [negated, b, c] }],
    ['answers in another order', { partials: [b, a, c] }],
    ['an answer too few', { partials: [a, b] }],
    ['an answer that is no point', { partials: [a, b, new Uint8Array(33).fill(2, 0, 1)] }],
    ['the point at infinity', { partials: [a, b, new Uint8Array(1)] }],
    ['an uncompressed answer', { partials: [a, b, secp256k1.Point.fromBytes(c).toBytes(false)] }],
    ['the proof of another share', { proof: other.proof }],
    ['a proof of zeros', { proof: new Uint8Array(64) }],
    ['a proof above the order', { proof: new Uint8Array(64).fill(0xff) }],
    ['a proof of the largest numbers', { proof: bytes(order + order) }],
    ['a byte too much', { proof: concatBytes(good.proof, Uint8Array.of(0)) }],
  ]
  test.each(lies)('does not hold for %s', (_, lie) => {
    expect(verifyDelegated(publicShareOf(0), points(3), { ...good, ...lie })).toBe(false)
  })

  test('does not hold for another ciphertext', () => {
    expect(verifyDelegated(publicShareOf(0), points(4).slice(1), good)).toBe(false)
  })

  test('errors that cancel each other out in a plain sum do not pass', () => {
    const G = secp256k1.Point.BASE
    const moved = (point: Uint8Array, by: typeof G) =>
      secp256k1.Point.fromBytes(point).add(by).toBytes()
    // The liar proves the sum, which is right.
    const partials = [moved(a, G), moved(b, G.negate()), c]
    expect(verifyDelegated(publicShareOf(0), points(3), { ...good, partials })).toBe(false)
  })

  test('two proofs for the same input differ', () => {
    expect(delegate(shareOf(0), [K]).proof).not.toEqual(delegate(shareOf(0), [K]).proof)
  })

  test('delegate refuses an invalid point', () => {
    for (const point of [
      new Uint8Array(33),
      new Uint8Array(),
      K.subarray(1),
      bytes(`05${'11'.repeat(32)}`),
    ])
      expect(() => delegate(shareOf(0), [point])).toThrow(
        expect.objectContaining({ code: 'POINT_INVALID' }),
      )
  })
})
