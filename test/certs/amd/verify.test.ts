import { p384 } from '@noble/curves/nist.js'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { AMD_ANCHORS, type SnpTrustAnchors } from '../../../certs/amd/anchors.ts'
import { SIGNATURE_HALF, SIGNED_SIZE } from '../../../certs/amd/report.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import type { Check, SnpProduct } from '../../../certs/evidence/types.ts'
import { fromUintBE, uintBE } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import type { SnpReportFields } from '../../kit/evidence/snp-report.ts'
import { testProperty } from '../../kit/property.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'
import { invalid, issue } from './kit.ts'

const N = p384.Point.Fn.ORDER
describe('genuine evidence', () => {
  const products: SnpProduct[] = ['Milan', 'Genoa', 'Turin']
  const kinds = ['VCEK', 'VLEK'] as const
  const versions = [2, 3, 4, 5, 6] as const
  const cases = products.flatMap((product) =>
    kinds.flatMap((kind) =>
      versions
        .filter((version) => product !== 'Turin' || version > 2)
        .map((version) => ({ product, kind, version })),
    ),
  )

  it.each(cases)('accepts evidence of $product, $kind, version $version', async (wanted) => {
    const authority = await authorityOf(wanted.product, wanted.kind)
    const { evidence } = await issue({ version: wanted.version, guestSvn: 9 }, {}, authority)
    const { claims, checks } = verifySnp(evidence, authority.anchors, NOW)
    expect(claims).toMatchObject({
      tee: 'snp',
      product: wanted.product,
      signer: wanted.kind,
      reportVersion: wanted.version,
      guestSvn: 9,
    })
    expect(claims.cspId).toBe(wanted.kind === 'VLEK' ? 'CN=cc-sim.example.com' : undefined)
    expect(claims.tcb.reported.fmc).toBe(wanted.product === 'Turin' ? 1 : undefined)
    expect(claims.cpuid === undefined).toBe(wanted.version === 2)
    expect(claims.currentMitigations).toBe(wanted.version >= 5 ? 0x3fn : undefined)
    expect(checks.every(({ result }) => result !== 'failed')).toBe(true)
    expect(checks).toHaveLength(18)
    expect(checks.find(({ name }) => name === 'snp.leaf-product-name')?.result).toBe('passed')
    expect(new Set(checks.map(({ name }) => name)).size).toBe(18)
  })

  it('accepts evidence that includes the trusted CA certificates, in any order', async () => {
    const { evidence, authority } = await issue()
    const { ark, ask, asvk } = authority.certificates
    const authorities = [ask, asvk, ark, ask, asvk, ark, ask, asvk, ark]
    const certificates = [
      ...authorities.slice(0, 4),
      ...evidence.certificates,
      ...authorities.slice(4),
    ]
    expect(verifySnp({ ...evidence, certificates }, authority.anchors, NOW).claims.product).toBe(
      'Milan',
    )
  })

  // AMD wrote wrong names into some certificates; such reports name the processor themselves.
  it.each([3, 4, 5] as const)(
    'accepts a version %i report whose certificate names another product',
    async (version) => {
      const { evidence, authority } = await issue({ version }, { leaf: { productName: 'Genoa' } })
      const { checks } = verifySnp(evidence, authority.anchors, NOW)
      expect(checks.find(({ name }) => name === 'snp.leaf-product-name')?.result).toBe(
        'not-applicable',
      )
    },
  )

  it('may have the high or the low s: firmware writes both', async () => {
    const { evidence, authority } = await issue()
    const twin = Uint8Array.from(evidence.report)
    const at = SIGNED_SIZE + SIGNATURE_HALF
    const s = fromUintBE(twin.slice(at, at + 48).reverse())
    twin.set(uintBE(N - s, 48).reverse(), at)
    expect(verifySnp({ ...evidence, report: twin }, authority.anchors, NOW).claims.vmpl).toBe(0)
  })

  it('accepts current and committed TCBs above the reported TCB', async () => {
    const tcb = { bootloader: 4, tee: 0, snp: 24, microcode: 217 }
    const { evidence, authority } = await issue({
      reportedTcb: tcb,
      committedTcb: { ...tcb, microcode: 219 },
      currentTcb: { ...tcb, microcode: 220 },
    })
    expect(verifySnp(evidence, authority.anchors, NOW).claims.tcb.current.microcode).toBe(220)
  })

  it('accepts evidence under either of two trusted CA generations with the same names', async () => {
    const old = await authorityOf('Milan', 'VCEK', 'default')
    const next = await authorityOf('Milan', 'VCEK', 'look-alike')
    const both: SnpTrustAnchors = new Map([['Milan', [old.certificates, next.certificates]]])
    for (const authority of [old, next]) {
      const { evidence } = await issue({}, {}, authority)
      expect(verifySnp(evidence, both, NOW).claims.product).toBe('Milan')
    }
  })
})

const tcb = { bootloader: 4, tee: 0, snp: 24, microcode: 219 }

describe('trust anchors', () => {
  it('AMD’s anchors refuse evidence from a simulated CA', async () => {
    const { evidence } = await issue()
    expect(refusalOf(() => verifySnp(evidence, AMD_ANCHORS, NOW))).toEqual(
      invalid('snp.leaf-signature'),
    )
  })

  it('a cached verification does not carry over to other anchors', async () => {
    const { evidence, authority } = await issue()
    verifySnp(evidence, authority.anchors, NOW)
    const foreign = await authorityOf('Milan', 'VCEK', 'look-alike')
    expect(refusalOf(() => verifySnp(evidence, foreign.anchors, NOW))).toEqual(
      invalid('snp.leaf-signature'),
    )
  })

  it('a cached certificate is refused once it expires', async () => {
    const { evidence, authority } = await issue()
    const { leaf } = verifySnp(evidence, authority.anchors, NOW).claims
    verifySnp(evidence, authority.anchors, leaf.notBefore)
    verifySnp(evidence, authority.anchors, leaf.notAfter)
    const late = () => verifySnp(evidence, authority.anchors, leaf.notAfter + 1)
    expect(refusalOf(late)).toEqual(invalid('snp.leaf-validity'))
  })

  it.each([
    ['the ASK of another product', { ask: 'Genoa' }],
    ['the ARK of another product', { ark: 'Genoa' }],
  ] as const)('refuses anchors with %s', async (_, swap) => {
    const { evidence, authority } = await issue()
    const genoa = await authorityOf('Genoa')
    const certificates = {
      ...authority.certificates,
      ...('ask' in swap ? { ask: genoa.certificates.ask } : { ark: genoa.certificates.ark }),
    }
    const anchors: SnpTrustAnchors = new Map([['Milan', [certificates]]])
    const refusal = refusalOf(() => verifySnp(evidence, anchors, NOW))
    expect(refusal).toEqual(
      'ask' in swap
        ? invalid('snp.leaf-issuer')
        : { code: 'CONFIG_INVALID', details: { path: 'anchors.Milan.ask' } },
    )
  })

  it('refuses anchors whose ASK was signed by another ARK of the same name', async () => {
    const { evidence, authority } = await issue()
    const foreign = await authorityOf('Milan', 'VCEK', 'look-alike')
    const { ark } = foreign.certificates
    const anchors: SnpTrustAnchors = new Map([['Milan', [{ ...authority.certificates, ark }]]])
    expect(refusalOf(() => verifySnp(evidence, anchors, NOW))).toEqual({
      code: 'CONFIG_INVALID',
      details: { path: 'anchors.Milan.ask' },
    })
  })

  it('refuses anchors whose ASK and ASVK are swapped', async () => {
    const { evidence, authority } = await issue()
    const { ark, ask, asvk } = authority.certificates
    const anchors: SnpTrustAnchors = new Map([['Milan', [{ ark, ask: asvk, asvk: ask }]]])
    expect(refusalOf(() => verifySnp(evidence, anchors, NOW))).toEqual(
      invalid('snp.leaf-kind-equals-signer'),
    )
  })
})

it.each<[string, Partial<SnpReportFields>, (leaf: Uint8Array[]) => Uint8Array[], number?]>([
  ['the host masked the chip key', { maskChipKey: true }, (leaf) => leaf],
  ['the report is not signed by a VCEK or VLEK', { signingKey: 7 }, (leaf) => leaf],
  ['the evidence carries no endorsement key certificate', {}, () => []],
  ['the evidence carries more than one', {}, (leaf) => [...leaf, ...leaf]],
  ['a certificate of the chain is not valid yet', {}, (leaf) => leaf, NOW - 3601],
  ['a certificate of the chain has expired', {}, (leaf) => leaf, NOW + 8 * 365 * 86_400],
  ['the host masked the chip id', { chipId: new Uint8Array(64) }, (leaf) => leaf],
])('a refusal says that %s', async (message, fields, change, now = NOW) => {
  const { evidence, authority } = await issue(fields)
  const certificates = change([...evidence.certificates])
  expect(() => verifySnp({ ...evidence, certificates }, authority.anchors, now)).toThrow(message)
})

describe('the trace', () => {
  it('the trace of a refusal ends with the failed check and both compared values', async () => {
    const { evidence, authority } = await issue({}, { leaf: { tcb: { ...tcb, snp: 25 } } })
    const trace: Check[] = []
    expect(() => verifySnp(evidence, authority.anchors, NOW, trace)).toThrow()
    expect(trace.at(-1)).toEqual({
      name: 'snp.leaf-tcb-equals-reported',
      result: 'failed',
      inputs: { leaf: 'bl4.tee0.snp25.uc219', reported: 'bl4.tee0.snp24.uc219' },
      source: 'AMD 57230, VCEK and VLEK certificates',
    })
    expect(trace.slice(0, -1).every(({ result }) => result !== 'failed')).toBe(true)
  })
})

testProperty([fc.uint8Array({ maxLength: 1300 }), fc.array(fc.uint8Array({ maxLength: 600 }))])(
  'garbage gets a typed refusal',
  (report, certificates) => {
    const refusal = refusalOf(() => verifySnp({ report, certificates }, AMD_ANCHORS, NOW))
    expect(refusal).toMatchObject({ code: expect.stringMatching(/^(EVIDENCE_|INPUT_)/) })
  },
)
