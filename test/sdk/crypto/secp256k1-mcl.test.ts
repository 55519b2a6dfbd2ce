/** Both engines of secp256k1 give the same answer, and take and refuse the same signatures. */

import { secp256k1 } from '@noble/curves/secp256k1.js'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { bytesToHex, concatBytes, uintBE } from '../../../sdk/bytes.ts'
import type { EngineGroup } from '../../../sdk/crypto/bls.ts'
import { createSecp256k1 } from '../../../sdk/crypto/mcl.ts'
import {
  isEcdsaSignature,
  multiplySecretly,
  parseCompressed,
  setSecp256k1Engine,
  sumPoints,
} from '../../../sdk/crypto/secp256k1-sums.ts'

const { Point } = secp256k1
const { BASE, ZERO, Fn, Fp } = Point
const N = Fn.ORDER
let mcl: EngineGroup

beforeAll(async () => {
  mcl = await createSecp256k1()
})
afterAll(() => setSecp256k1Engine(undefined))

const headed = (head: number, ...rest: Uint8Array[]) => concatBytes(Uint8Array.of(head), ...rest)

/** Checks that `ask` says the same with both engines, and returns it. */
function agreed<T>(ask: () => T): T {
  const [noble, fast] = [undefined, mcl].map((engine) => {
    setSecp256k1Engine(engine)
    return ask()
  })
  expect(fast).toEqual(noble)
  return noble as T
}

const edges = [1n, 2n, 3n, (1n << 128n) - 1n, 1n << 128n, N >> 1n, (N >> 1n) + 1n, N - 2n, N - 1n]
const scalar = fc.oneof(fc.constantFrom(...edges), fc.bigInt(1n, N - 1n))
const point = fc.oneof(
  fc.constantFrom(BASE, BASE.negate(), BASE.double(), ZERO),
  scalar.map((k) => BASE.multiply(k)),
)
const zeroOr = fc.oneof(fc.constant(0n), scalar)

test('both engines add up the same points', async () => {
  const terms = fc.array(fc.tuple(point, zeroOr), { minLength: 1, maxLength: 20 })
  const isSame = (list: [typeof BASE, bigint][]) => {
    const [points, scalars] = [list.map(([p]) => p), list.map(([, k]) => k)]
    agreed(() => sumPoints(points, scalars).toAffine())
  }
  const many = Array.from({ length: 130 }, (_, i): [typeof BASE, bigint] => [BASE, BigInt(i)])
  await fc.assert(fc.property(terms, isSame), {
    numRuns: 25,
    examples: [
      [[[ZERO, 5n]]],
      [[[BASE, 0n]]],
      [
        [
          [BASE, 5n],
          [BASE, N - 5n],
        ],
      ], // prettier-ignore
      [
        [
          [BASE, 7n],
          [BASE, 7n],
        ],
      ], // prettier-ignore
      [
        [
          [BASE, 7n],
          [BASE.negate(), 7n],
        ],
      ], // prettier-ignore
      [many],
    ],
  })
})

test('both engines multiply by the same secret', async () => {
  const isSame = (p: typeof BASE, k: bigint) => {
    const product = agreed(() => multiplySecretly(p, k).toAffine())
    expect(product).toEqual(p.multiply(k).toAffine())
  }
  await fc.assert(fc.property(point, scalar, isSame), { numRuns: 20 })
})

test('both engines take the same bytes for a point', async () => {
  const parse = (bytes: Uint8Array) =>
    agreed(() => {
      try {
        return parseCompressed(bytes).toHex()
      } catch {
        return 'refused'
      }
    })
  const isSame = (k: bigint, bit: number) => {
    const { x, y } = BASE.multiply(k)
    const bytes = Point.fromAffine({ x, y }).toBytes()
    expect(parse(bytes)).toBe(bytesToHex(bytes))
    // What an engine does not find, the other one would look for again.
    expect(mcl.parse(bytes)).toEqual([x, y])
    bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7))
    parse(bytes)
  }
  const examples = [0, 1, 2, 3, 4, 5, 6, 7].map((bit): [bigint, number] => [5n, bit])
  await fc.assert(fc.property(scalar, fc.nat(263), isSame), { numRuns: 40, examples })
  // The x of p + 1 is that of 1, which is on the curve.
  expect(parse(headed(2, uintBE(1n, 32)))).not.toBe('refused')
  const hostile = [
    headed(2, uintBE(Fp.ORDER + 1n, 32)),
    headed(2, uintBE(0n, 32)),
    new Uint8Array(33),
    new Uint8Array(33).fill(255),
    new Uint8Array(1),
    BASE.toBytes(false),
    BASE.toBytes().subarray(0, 32),
    concatBytes(BASE.toBytes(), new Uint8Array(1)),
  ]
  expect(hostile.map(parse)).toEqual(hostile.map(() => 'refused'))
})

describe('a signature', () => {
  const secret = uintBE(0x5eedn, 32)
  const key = secp256k1.getPublicKey(secret, false)
  const hash = new Uint8Array(32).fill(7)
  const sign = (text: Uint8Array, by = secret) => secp256k1.sign(text, by, { prehash: false })
  const good = sign(hash)
  const [r, s] = [good.subarray(0, 32), good.subarray(32)]
  const isGood = (signature: Uint8Array, text: Uint8Array = hash, by: Uint8Array = key) =>
    agreed(() => isEcdsaSignature(signature, text, by))

  test('both engines accept a valid signature, and refuse it after a bit flip', async () => {
    const texts = fc.uint8Array({ minLength: 32, maxLength: 32 })
    const isSame = (text: Uint8Array, by: bigint, place: number) => {
      const owner = uintBE(by, 32)
      const parts = [sign(text, owner), text, secp256k1.getPublicKey(owner, false)] as const
      expect(isGood(...parts)).toBe(true)
      const all = concatBytes(...parts)
      const at = place % (8 * all.length)
      all[at >> 3] = (all[at >> 3] ?? 0) ^ (1 << (at & 7))
      expect(isGood(all.slice(0, 64), all.slice(64, 96), all.slice(96))).toBe(false)
    }
    const examples: [Uint8Array, bigint, number][] = [
      [new Uint8Array(32), 1n, 0],
      [new Uint8Array(32).fill(255), N - 1n, 1],
      [uintBE(N, 32), 1n, 256],
      [uintBE(N - 1n, 32), 2n, 512],
    ]
    await fc.assert(fc.property(texts, scalar, fc.nat(), isSame), { numRuns: 25, examples })
  })

  const [x, y] = [key.subarray(1, 33), key.subarray(33)]
  const odd = (y.at(-1) ?? 0) & 1
  const zero = new Uint8Array(32)
  test.each<[string, Uint8Array, Uint8Array?]>([
    ['high s', concatBytes(r, uintBE(N - Fn.fromBytes(s), 32))],
    ['r = 0', concatBytes(zero, s)],
    ['s = 0', concatBytes(r, zero)],
    ['r = s = 0', concatBytes(zero, zero)],
    ['r = n', concatBytes(uintBE(N, 32), s)],
    ['s = n', concatBytes(r, uintBE(N, 32))],
    ['s beyond n', concatBytes(r, uintBE(N + 1n, 32))],
    ['r and s of ones', new Uint8Array(64).fill(255)],
    ['a byte more', concatBytes(good, zero.subarray(0, 1))],
    ['a byte less', good.subarray(0, 63)],
    ['nothing', new Uint8Array()],
    ['DER', secp256k1.sign(hash, secret, { prehash: false, format: 'der' })],
    ['a key off the curve', good, headed(4, x, uintBE((Fp.fromBytes(y) + 1n) % Fp.ORDER, 32))],
    ['the other key of this x', good, headed(4, x, uintBE(Fp.ORDER - Fp.fromBytes(y), 32))],
    ['a key of zeros', good, headed(4, zero, zero)],
    ['infinity', good, Uint8Array.of(0)],
    ['infinity, padded', good, new Uint8Array(65)],
    ['a hybrid key', good, headed(6 + odd, x, y)],
    ['a hybrid key of the wrong sign', good, headed(7 - odd, x, y)],
    ['a coordinate of p', good, headed(4, uintBE(Fp.ORDER, 32), y)],
    ['half a key', good, key.subarray(0, 33)],
  ])('both engines refuse a signature with %s', (_, signature, by) => {
    expect(isGood(good)).toBe(true)
    expect(isGood(signature, hash, by)).toBe(false)
  })

  test('both engines refuse a signature that leads to the point at infinity', () => {
    // u1·G + u2·K = 0 where h + r·k = 0.
    const text = uintBE(Fn.neg(Fn.mul(Fn.fromBytes(r), Fn.fromBytes(secret))), 32)
    expect(isGood(good, text)).toBe(false)
  })

  test('signature verification uses the installed engine', () => {
    setSecp256k1Engine({ ...mcl, sum: () => [BASE.x, BASE.y] })
    expect(isEcdsaSignature(good, hash, key)).toBe(false)
    setSecp256k1Engine(undefined)
  })
})
