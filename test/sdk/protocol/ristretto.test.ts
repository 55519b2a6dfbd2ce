/** What proofs between operators prove, and what cannot pass for one. */
import { ristretto255 } from '@noble/curves/ed25519.js'
import { numberToBytesLE } from '@noble/curves/utils.js'
import { describe, expect, it } from 'vitest'
import { concatBytes, utf8ToBytes } from '../../../sdk/bytes.ts'
import {
  diffieHellman,
  isRistrettoPoint,
  parseRistrettoScalar,
  proveKnowledge,
  proveSameSecret,
  randomRistrettoScalar,
  ristrettoPublicKey,
  serializeRistrettoScalar,
  verifyKnowledge,
  verifySameSecret,
} from '../../../sdk/protocol/ristretto.ts'

const { ORDER } = ristretto255.Point.Fn
const SECRET = 11n
const context = utf8ToBytes('context')
const publicKey = ristrettoPublicKey(SECRET)
const point = ristrettoPublicKey(17n)
const shared = diffieHellman(SECRET, point) ?? new Uint8Array()
const word = (value: bigint) => numberToBytesLE(value, 32)
const IDENTITY = new Uint8Array(32)

describe('a scalar', () => {
  it.each([
    [1n, 1n],
    [ORDER - 1n, ORDER - 1n],
    [0n, undefined],
    [ORDER, undefined],
  ])('parses the scalar %i as %s', (value, expected) => {
    expect(parseRistrettoScalar(word(value))).toBe(expected)
  })

  it('has 32 bytes', () => {
    expect(serializeRistrettoScalar(5n)).toEqual(word(5n))
    for (const length of [31, 33])
      expect(parseRistrettoScalar(numberToBytesLE(5n, length))).toBeUndefined()
  })

  it.each([
    [5n, 5n],
    [ORDER + 5n, 5n],
    [0n, 1n],
  ])('is made of 64 random bytes: %i gives %i', (value, expected) => {
    expect(randomRistrettoScalar((length) => numberToBytesLE(value, length))).toBe(expected)
  })
})

it('a point has one encoding, and the identity is refused', () => {
  expect(isRistrettoPoint(point)).toBe(true)
  const wrong = [IDENTITY, point.subarray(1), concatBytes(point, word(0n)), word(2n ** 255n - 18n)]
  for (const bytes of wrong) expect(isRistrettoPoint(bytes)).toBe(false)
  expect(diffieHellman(SECRET, IDENTITY)).toBeUndefined()
  expect(() => proveSameSecret({ secret: SECRET, point: IDENTITY, shared, context }, 3n)).toThrow()
})

/** What is no proof, though it is made from a good one. */
function spoilt(proof: Uint8Array): [string, Uint8Array][] {
  const [c, s] = [proof.subarray(0, 32), proof.subarray(32)]
  const raised = word((parseRistrettoScalar(s) ?? 0n) + ORDER)
  return [
    ['nothing', new Uint8Array()],
    ['a byte more', concatBytes(proof, new Uint8Array(1))],
    ['a challenge of zero', concatBytes(IDENTITY, s)],
    ['another challenge', concatBytes(word(5n), s)],
    ['another answer', concatBytes(c, word(5n))],
    ['an answer that is not reduced', concatBytes(c, raised)],
  ]
}

describe('a proof of knowledge', () => {
  const proof = proveKnowledge(SECRET, context, 13n)

  it('verifies only for its key and context', () => {
    expect(verifyKnowledge(publicKey, context, proof)).toBe(true)
    expect(verifyKnowledge(publicKey, utf8ToBytes('another'), proof)).toBe(false)
    for (const key of [point, IDENTITY]) expect(verifyKnowledge(key, context, proof)).toBe(false)
  })

  it.each(spoilt(proof))('is rejected as %s', (_name, wrong) => {
    expect(verifyKnowledge(publicKey, context, wrong)).toBe(false)
  })
})

describe('a proof of equal discrete logarithms', () => {
  const statement = { publicKey, point, shared, context }
  const proof = proveSameSecret({ secret: SECRET, point, shared, context }, 13n)

  it('is bound to all its inputs', () => {
    expect(verifySameSecret(statement, proof)).toBe(true)
    for (const name of ['publicKey', 'point', 'shared', 'context'])
      for (const other of [ristrettoPublicKey(5n), IDENTITY])
        expect(verifySameSecret({ ...statement, [name]: other }, proof), name).toBe(false)
  })

  it.each(spoilt(proof))('is rejected as %s', (_name, wrong) => {
    expect(verifySameSecret(statement, wrong)).toBe(false)
  })

  it('cannot be made where the secrets differ', () => {
    const lie = ristrettoPublicKey(5n)
    const proof = proveSameSecret({ secret: SECRET, point, shared: lie, context }, 13n)
    expect(verifySameSecret({ ...statement, shared: lie }, proof)).toBe(false)
  })
})
