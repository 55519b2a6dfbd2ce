/** Both engines of BLS12-381 give the same answer, or refuse for the same reason. */

import { bls12_381 } from '@noble/curves/bls12-381.js'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { bytesToHex, concatBytes, uintBE, utf8ToBytes } from '../../../sdk/bytes.ts'
import * as bls from '../../../sdk/crypto/bls.ts'
import { createMcl, startMcl } from '../../../sdk/crypto/mcl.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { findOffSubgroup, findOffSubgroupG2 } from './points.ts'

const R = bls.CURVE_ORDER
let mcl: bls.CurveEngine

beforeAll(async () => {
  mcl = await createMcl()
})
afterAll(() => bls.setEngine(undefined))

/** Checks that `ask` says the same with both engines. @returns Bytes in hex, or why it refuses. */
function agreed(ask: () => Uint8Array | boolean): string {
  const [noble, fast] = [undefined, mcl].map((engine) => {
    bls.setEngine(engine)
    try {
      const said = ask()
      return typeof said === 'boolean' ? String(said) : bytesToHex(said)
    } catch (error) {
      if (!isEigenxError(error, 'POINT_INVALID')) throw error
      return `refused: ${error.details.reason}`
    }
  })
  expect(fast).toBe(noble)
  return noble ?? ''
}

const edges = [1n, 2n, 3n, (1n << 128n) - 1n, 1n << 128n, R >> 1n, R - 2n, R - 1n]
const scalar = fc.oneof(fc.constantFrom(...edges), fc.bigInt(1n, R - 1n))
const base = bls.hashToG1('a point of G1')
const share = (k: bigint) => bls.publicShareOf(k)

describe('the mcl and @noble/curves engines', () => {
  test('both engines hash a text to the same G1 point', async () => {
    const tag = 'a domain'
    const texts = fc.string({ unit: 'binary', maxLength: 600 }).map(utf8ToBytes)
    const isSame = (text: Uint8Array) => {
      const { x, y } = bls12_381.G1.hashToCurve(text, { DST: tag }).toAffine()
      expect(mcl.hashToG1(text, utf8ToBytes(tag))).toEqual([x, y])
    }
    await fc.assert(fc.property(texts, isSame), { numRuns: 20, examples: [[new Uint8Array()]] })
  })

  test('both engines agree on scalar multiplication', async () => {
    const examples = edges.map((k): [bigint] => [k])
    const isSame = (k: bigint) => {
      agreed(() => bls.serializeG1(bls.multiplyG1(base, k)))
      agreed(() => bls.publicShareOf(k))
    }
    await fc.assert(fc.property(scalar, isSame), { numRuns: 20, examples })
  })

  test.each([0, 1, 2, 5, 70])('both engines agree on a sum of %i points', (count) => {
    const scalars = Array.from({ length: count }, (_, i) => edges[i % edges.length] ?? 1n)
    const g1 = scalars.map((k) => bls.multiplyG1(base, k))
    const g2 = scalars.map((k) => bls.parseG2(share(k)))
    // Factors of zero and beyond the order, and a sum that is infinity.
    for (const factors of [scalars, scalars.map((k) => k + R), scalars.map(() => 0n)]) {
      agreed(() => bls.serializeG1(bls.g1Msm(g1, factors)))
      agreed(() => bls.serializeG2(bls.g2Msm(g2, factors)))
    }
  })

  test('both engines agree on a sum that is the point at infinity', () => {
    const zero = () => bls.g1Msm([base, base], [5n, R - 5n])
    expect(agreed(() => bls.serializeG1(zero()))).toBe('refused: infinity')
    expect(agreed(() => bls.serializeG1(bls.g1Msm([zero(), base], [7n, 1n])))).toHaveLength(96)
  })

  test('both engines agree on pairings and their products', async () => {
    await fc.assert(
      fc.property(scalar, scalar, (a, b) => {
        const [left, right] = [bls.multiplyG1(base, a), bls.parseG2(share(b))]
        agreed(() => bls.serializeGt(bls.pairing(left, right)))
        const fits = (k: bigint) =>
          agreed(() =>
            bls.pairingProductIsOne([
              { g1: left, g2: right },
              { g1: bls.negateG1(bls.multiplyG1(base, k)), g2: bls.G2_GENERATOR },
            ]),
          )
        const product = (a * b) % R
        expect([fits(product), fits(R - product)]).toEqual(['true', 'false'])
      }),
      { numRuns: 5 },
    )
  })

  test('both engines accept and refuse the same point encodings', async () => {
    const good = [bls.serializeG1(base), bls.serializeG1(bls.negateG1(base)), share(7n)]
    const P = bls12_381.fields.Fp.ORDER
    const hostile = [
      findOffSubgroup(),
      findOffSubgroupG2(),
      new Uint8Array(48),
      uintBE(P | (1n << 383n), 48),
      concatBytes(uintBE(P | (1n << 383n), 48), new Uint8Array(48)),
      concatBytes(share(7n).subarray(0, 48), uintBE(P, 48)),
      ...[48, 96].flatMap((length) =>
        [0x00, 0x40, 0x80, 0xa0, 0xc0, 0xe0].map((flags) =>
          new Uint8Array(length).fill(flags, 0, 1),
        ),
      ),
    ]
    const isSame = (bytes: Uint8Array) => {
      agreed(() => bls.serializeG1(bls.parseG1(bytes)))
      agreed(() => bls.serializeG2(bls.parseG2(bytes)))
    }
    for (const bytes of [...good, ...hostile]) isSame(bytes)
    for (const bytes of good)
      await fc.assert(
        fc.property(fc.nat(bytes.length * 8 - 1), (bit) => {
          const flipped = bytes.slice()
          flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7))
          isSame(flipped)
        }),
        { numRuns: 40, examples: [0, 1, 2, 3].map((bit): [number] => [7 - bit]) },
      )
  })
})

test('a process starts with an engine that gives the known answers', async () => {
  await startMcl()
  expect(bytesToHex(bls.partialSign(5n, 'an app'))).toBe(
    agreed(() => bls.partialSign(5n, 'an app')),
  )
})
