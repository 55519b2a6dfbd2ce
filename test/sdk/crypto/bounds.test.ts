/** The last value on the good side of each limit: the other side is refused in the tests beside. */
import { expect, it } from 'vitest'
import { uintBE } from '../../../sdk/bytes.ts'
import {
  CURVE_ORDER,
  g1Msm,
  g2Msm,
  hashToG1,
  multiplyG1,
  multiplyG2Generator,
  operatorX,
  parseScalar,
  randomScalar,
  serializeG1,
  serializeG2,
  thresholdOf,
} from '../../../sdk/crypto/bls.ts'
import { deriveKey } from '../../../sdk/crypto/derive.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { decryptWithAppKey, encryptForApp } from '../../../sdk/crypto/ibe.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { deriveSlip10Ed25519 } from '../../../sdk/crypto/slip10.ts'
import { MAX_TLS_KEY_VERSION, tlsKey } from '../../../sdk/crypto/tls-keys.ts'
import { deriveBip32, evmAccount, solanaAccount } from '../../../sdk/crypto/wallets.ts'

const { passesDegreeTest, randomPolynomial } = sharingOver(blsGroup)

const WORDS = `${'abandon '.repeat(11)}about`
const APP_KEY = serializeG1(hashToG1('an app'))
const MAX_INDEX = 2 ** 31 - 1
const label = (path: string) => ({ scope: 'app', algorithm: 'raw', purpose: 'p', path })

it.each<[string, () => unknown]>([
  ['one byte of a key', () => deriveKey(APP_KEY, label('x'), 1)],
  ['8160 bytes of a key', () => deriveKey(APP_KEY, label('x'), 8160)],
  ['the first hardened index', () => deriveSlip10Ed25519(new Uint8Array(16), [0])],
  ['the last hardened index', () => deriveSlip10Ed25519(new Uint8Array(16), [MAX_INDEX])],
  ['the last account', () => [evmAccount(WORDS, MAX_INDEX), solanaAccount(WORDS, MAX_INDEX)]],
  ['the last step of a path', () => deriveBip32(WORDS, `m/${MAX_INDEX}'/${MAX_INDEX}`)],
  ['the first and last version of a TLS key', () => tlsKey(WORDS, 'a', 0)],
  ['the last version of a TLS key', () => tlsKey(WORDS, 'a', MAX_TLS_KEY_VERSION)],
  ['a constant polynomial', () => randomPolynomial(1n, 0)],
  ['the smallest scalar', () => parseScalar(uintBE(1, 32))],
  ['the largest scalar', () => parseScalar(uintBE(CURVE_ORDER - 1n, 32))],
])('accepts %s', (_name, make) => {
  expect(make).not.toThrow()
})

it('a random scalar is never zero, and may be any other', () => {
  const scalarOf = (value: bigint) => randomScalar((length) => uintBE(value, length))
  expect(scalarOf(0n)).toBe(1n)
  expect(scalarOf(CURVE_ORDER - 2n)).toBe(CURVE_ORDER - 1n)
  expect(scalarOf(CURVE_ORDER - 1n)).toBe(1n)
})

it('a threshold is two thirds, rounded up', () => {
  expect([1, 2, 3, 4, 5, 6, 7].map(thresholdOf)).toEqual([1, 2, 2, 3, 4, 4, 5])
})

it('an operator is named with 0x in front', () => {
  const digits = 'ab'.repeat(20)
  expect(() => operatorX(`0x${digits}`)).not.toThrow()
  expect(() => operatorX(digits as `0x${string}`)).toThrow(/0x and 40 hex digits/)
})

it('multi-scalar multiplication is correct for 64 and for 65 points', () => {
  const base = hashToG1('a')
  for (const count of [64, 65]) {
    const scalars = Array.from({ length: count }, (_, i) => BigInt(i + 1))
    const sum = BigInt((count * (count + 1)) / 2)
    const points = scalars.map(() => base)
    expect(serializeG1(g1Msm(points, scalars))).toEqual(serializeG1(multiplyG1(base, sum)))
    const others = Array(count).fill(multiplyG2Generator(1n))
    expect(serializeG2(g2Msm(others, scalars))).toEqual(serializeG2(multiplyG2Generator(sum)))
  }
})

it('the degree test fails for mismatched lengths or a threshold out of range', () => {
  const points = [1n, 2n, 3n].map(multiplyG2Generator)
  const judge = (xs: readonly bigint[], threshold: number) =>
    passesDegreeTest(xs, points, threshold)
  expect([judge([1n, 2n, 3n], 3), judge([1n, 2n, 3n], 2)]).toEqual([true, true])
  expect([judge([1n, 2n], 2), judge([1n, 2n, 3n], 4), judge([1n, 2n, 3n], 0)]).toEqual([
    false,
    false,
    false,
  ])
})

it('an empty secret and the shortest app id make an envelope', () => {
  const [appId, secret] = ['abcde', 7n] as const
  const masterPublicKey = serializeG2(multiplyG2Generator(secret))
  const ciphertext = encryptForApp({ masterPublicKey, appId, plaintext: new Uint8Array() })
  const appKey = serializeG1(multiplyG1(hashToG1(appId), secret))
  expect(decryptWithAppKey({ appKey, appId, ciphertext })).toEqual(new Uint8Array())
})
