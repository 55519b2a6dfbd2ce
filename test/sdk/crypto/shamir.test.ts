import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { groupOf } from '../../../sdk/crypto/group.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { testProperty } from '../../kit/property.ts'

describe.each([
  ['BLS12-381', groupOf({})],
  ['secp256k1', groupOf({ delegation: true })],
])('in %s', (_, group) => {
  const { equal, parsePoint, publicShareOf, randomScalar, serializePoint } = group
  const CURVE_ORDER = group.Fn.ORDER
  const shamir = sharingOver(group)

  const scalar = fc.bigInt(1n, CURVE_ORDER - 1n)
  /** A threshold, and distinct x of at least that many holders. */
  const setting = fc
    .integer({ min: 1, max: 6 })
    .chain((threshold) =>
      fc.tuple(
        fc.constant(threshold),
        fc.uniqueArray(scalar, { minLength: threshold, maxLength: threshold + 3 }),
      ),
    )
  const shareInvalid = (reason: string) =>
    expect.objectContaining({ code: 'SHARE_INVALID', details: { reason } })

  function sumAtZero(xs: readonly bigint[], shares: readonly bigint[]): bigint {
    const weights = shamir.lagrangeAtZero(xs)
    return weights.reduce((sum, w, i) => (sum + w * (shares[i] ?? 0n)) % CURVE_ORDER, 0n)
  }

  describe('sharing', () => {
    testProperty([scalar, setting, fc.integer({ min: 0, max: 2 ** 30 })], { numRuns: 60 })(
      'any t shares give the secret, t - 1 do not',
      (secret, [threshold, xs], salt) => {
        const polynomial = shamir.randomPolynomial(secret, threshold - 1)
        const shares = xs.map((x) => shamir.evaluatePolynomial(polynomial, x))
        const offset = salt % (xs.length - threshold + 1)
        const chosen = xs.slice(offset, offset + threshold)
        const values = shares.slice(offset, offset + threshold)
        expect(sumAtZero(chosen, values)).toBe(secret)
        expect(sumAtZero(xs, shares)).toBe(secret)
        if (threshold > 1) expect(sumAtZero(chosen.slice(1), values.slice(1))).not.toBe(secret)
      },
    )

    test('the constant must be a non-zero scalar and the degree a natural number', () => {
      expect(() => shamir.randomPolynomial(0n, 2)).toThrow(shareInvalid('zero'))
      expect(() => shamir.randomPolynomial(CURVE_ORDER, 2)).toThrow(shareInvalid('zero'))
      for (const degree of [-1, 0.5, Number.NaN])
        expect(() => shamir.randomPolynomial(1n, degree)).toThrow(RangeError)
      expect(shamir.randomPolynomial(3n, 0)).toEqual([3n])
      expect(shamir.randomPolynomial(3n, 2, (n) => new Uint8Array(n))).toEqual([3n, 1n, 1n])
    })

    test('evaluation is a_0 + a_1 x + a_2 x^2', () => {
      expect(shamir.evaluatePolynomial([7n, 5n, 3n], 10n)).toBe(357n)
      expect(shamir.evaluatePolynomial([7n, 5n, 3n], 0n)).toBe(7n)
    })

    test.each([
      ['a zero x', [0n, 1n], 'zero'],
      ['an x that is not reduced', [1n, CURVE_ORDER], 'zero'],
      ['a repeated x', [4n, 4n], 'duplicate'],
    ] as const)('%s is refused', (_, xs, reason) => {
      expect(() => shamir.lagrangeAtZero(xs)).toThrow(shareInvalid(reason))
      const points = xs.map(() => parsePoint(publicShareOf(1n)))
      expect(() => shamir.passesDegreeTest(xs, points, 1)).toThrow(shareInvalid(reason))
    })
  })

  describe('commitments', () => {
    const polynomial = shamir.randomPolynomial(42n, 2)
    const commitment = polynomial.map((a) => parsePoint(publicShareOf(a)))

    test('the right share fits, every other one does not', () => {
      const share = shamir.evaluatePolynomial(polynomial, 77n)
      expect(shamir.shareMatchesCommitment(share, 77n, commitment)).toBe(true)
      for (const wrong of [share + 1n, 0n, -share, share + CURVE_ORDER])
        expect(shamir.shareMatchesCommitment(wrong, 77n, commitment)).toBe(false)
      expect(shamir.shareMatchesCommitment(share, 78n, commitment)).toBe(false)
      expect(shamir.shareMatchesCommitment(share, 77n, commitment.slice(0, 2))).toBe(false)
    })

    testProperty([scalar], { numRuns: 10 })('evaluates in the exponent as in the clear', (x) => {
      const share = shamir.evaluatePolynomial(polynomial, x)
      expect(serializePoint(shamir.evaluateCommitment(commitment, x))).toEqual(publicShareOf(share))
    })
  })

  describe('the table of public shares', () => {
    const table = (n: number, degree: number) => {
      const polynomial = shamir.randomPolynomial(99n, degree)
      const xs = Array.from({ length: n }, () => randomScalar())
      const points = xs.map((x) =>
        parsePoint(publicShareOf(shamir.evaluatePolynomial(polynomial, x))),
      )
      return { xs, points }
    }

    testProperty(
      [
        fc.integer({ min: 1, max: 5 }),
        fc.integer({ min: 0, max: 4 }),
        fc.integer({ min: 0, max: 7 }),
      ],
      { numRuns: 25 },
    )('passes exactly when its degree is below the threshold', (threshold, spare, degree) => {
      const n = threshold + spare
      const { xs, points } = table(n, degree)
      // n points always lie on a polynomial of degree n - 1.
      const expected = degree < threshold || spare === 0
      expect(shamir.passesDegreeTest(xs, points, threshold)).toBe(expected)
    })

    test('the degree test fails for one wrong share among thirty, or two swapped ones', () => {
      const { xs, points } = table(30, 19)
      expect(shamir.passesDegreeTest(xs, points, 20)).toBe(true)
      for (const index of [0, 13, 29]) {
        const bad = points.with(index, parsePoint(publicShareOf(1234n)))
        expect(shamir.passesDegreeTest(xs, bad, 20)).toBe(false)
      }
      const swapped = points.with(0, points[1] as never).with(1, points[0] as never)
      expect(shamir.passesDegreeTest(xs, swapped, 20)).toBe(false)
    })

    test('the degree test fails for errors that cancel under a predictable codeword', () => {
      const inverse = (x: bigint): bigint => {
        let [result, power] = [1n, x]
        for (let e = CURVE_ORDER - 2n; e > 0n; e >>= 1n) {
          if (e & 1n) result = (result * power) % CURVE_ORDER
          power = (power * power) % CURVE_ORDER
        }
        return result
      }
      const polynomial = shamir.randomPolynomial(99n, 1)
      const xs = [2n, 3n, 5n, 7n]
      for (const codeword of [
        [1n, 1n],
        [1n, 0n],
        [0n, 1n],
      ]) {
        const weight = (x: bigint) => {
          const others = xs.filter((other) => other !== x)
          const product = others.reduce((all, other) => all * (x - other), 1n)
          const reduced = ((product % CURVE_ORDER) + CURVE_ORDER) % CURVE_ORDER
          return (shamir.evaluatePolynomial(codeword, x) * inverse(reduced)) % CURVE_ORDER
        }
        // Two wrong shares whose errors cancel: the first is off by the other's weight, and the other
        // way round.
        const errors = [weight(3n), CURVE_ORDER - weight(2n), 0n, 0n]
        const points = xs.map((x, i) =>
          parsePoint(
            publicShareOf(
              (shamir.evaluatePolynomial(polynomial, x) + (errors[i] ?? 0n)) % CURVE_ORDER,
            ),
          ),
        )
        expect(shamir.passesDegreeTest(xs, points, 2)).toBe(false)
      }
    })

    test('the degree test fails for too few points, mismatched lengths or a zero threshold', () => {
      const { xs, points } = table(4, 1)
      expect(shamir.passesDegreeTest(xs, points.slice(1), 2)).toBe(false)
      expect(shamir.passesDegreeTest(xs.slice(0, 1), points.slice(0, 1), 2)).toBe(false)
      expect(shamir.passesDegreeTest(xs, points, 0)).toBe(false)
    })

    test('a threshold of public shares interpolates to the master public key', () => {
      const { xs, points } = table(7, 4)
      const mpk = parsePoint(publicShareOf(99n))
      for (const start of [0, 1, 2]) {
        const part = shamir.interpolateAtZero(
          xs.slice(start, start + 5),
          points.slice(start, start + 5),
        )
        expect(equal(part, mpk)).toBe(true)
      }
      const short = shamir.interpolateAtZero(xs.slice(0, 4), points.slice(0, 4))
      expect(equal(short, mpk)).toBe(false)
      expect(() => shamir.interpolateAtZero(xs, points.slice(1))).toThrow(RangeError)
    })
  })
})
