import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { parseSnpReport } from '../../../certs/amd/report.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import type { SnpProduct } from '../../../certs/evidence/types.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import { encodeAaJson } from '../../kit/evidence/agent-json.ts'
import { encodeReport, healthyReport, type SnpReportFields } from '../../kit/evidence/snp-report.ts'
import { type AaShape, encodeAaJsonAs } from '../../kit/older-aa-json.ts'
import { testProperty } from '../../kit/property.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'

const products: SnpProduct[] = ['Milan', 'Genoa', 'Turin']
const shapes: AaShape[] = ['sev-1', 'sev-6.0', 'sev-6.3']
const versions = [2, 3, 4, 5] as const
const combinations = products.flatMap((product) =>
  shapes.flatMap((shape) =>
    versions
      // Turin never wrote version 2, and the form of 6.0 has no place for version 5's vectors.
      .filter(
        (version) =>
          (product !== 'Turin' || version > 2) && !(shape === 'sev-6.0' && version === 5),
      )
      .map((version) => ({ product, shape, version })),
  ),
)

const report = (product: SnpProduct = 'Milan', fields: Partial<SnpReportFields> = {}) =>
  encodeReport({ ...healthyReport(product, 'VCEK'), ...fields }, product)
const text = (shape: AaShape = 'sev-6.3', product: SnpProduct = 'Milan') =>
  encodeAaJsonAs(shape, report(product))

describe("the agent's JSON", () => {
  it.each(combinations)(
    'a report round-trips through $shape JSON for $product, version $version',
    (wanted) => {
      const { product, shape, version } = wanted
      // Every field other than zero, so that none can be lost.
      const bytes = report(product, {
        version,
        guestSvn: 0xfffffffe,
        policy: 0xfedcba9876543210n,
        platformInfo: 0xfffffffffffffff1n,
        authorKeyEnabled: true,
        vmpl: 0xffffffff,
        launchMitigations: 0x8000000000000001n,
        currentMitigations: (1n << 53n) + 1n,
        current: { major: 1, minor: 2, build: 3 },
        committed: { major: 4, minor: 5, build: 6 },
        hostData: new Uint8Array(32).fill(9),
      })
      for (let at = 0x2a0; at < 0x330; at++) bytes[at] = at & 0xff
      const parsed = parseAaSnpEvidence(encodeAaJsonAs(shape, bytes))
      expect(bytesToHex(parsed.report)).toBe(bytesToHex(bytes))
      expect(parsed.certificates).toEqual([])
    },
  )

  it('the sev-1 JSON format preserves every byte of a report', () => {
    const bytes = Uint8Array.from({ length: 1184 }, (_, at) => (at % 255) + 1)
    expect(parseAaSnpEvidence(encodeAaJsonAs('sev-1', bytes)).report).toEqual(bytes)
  })

  it.each(products)(
    'a %s report still verifies after a round trip through either JSON format',
    async (product) => {
      const authority = await authorityOf(product)
      const issued = await authority.issue({ version: 5 })
      for (const shape of ['sev-1', 'sev-6.3'] as const) {
        const json = encodeAaJsonAs(shape, issued.report, [
          { type: 'VCEK', data: issued.certificates[0] ?? new Uint8Array() },
        ])
        expect(verifySnp(parseAaSnpEvidence(json), authority.anchors, NOW).claims.product).toBe(
          product,
        )
      }
    },
  )

  it.each(products)('the simulated agent encodes a %s report as sev-6.3 JSON', (product) => {
    const answer: unknown = JSON.parse(encodeAaJson(report(product), null))
    expect(answer).toEqual(JSON.parse(text('sev-6.3', product)))
  })

  it('may have no chain', () => {
    const alone = text().replace(/,"cert_chain":null/, '')
    expect(alone).not.toBe(text())
    expect(parseAaSnpEvidence(alone).certificates).toEqual([])
  })

  it('gives certificates only, in order', () => {
    const chain = [
      { type: 'ARK', data: Uint8Array.of(1) },
      { type: 'CRL', data: Uint8Array.of(2) },
      { type: { OTHER: '00000000-0000-0000-0000-000000000000' }, data: Uint8Array.of(3) },
      { type: 'Empty', data: new Uint8Array() },
      ...['VCEK', 'VLEK', 'ASK', 'ASVK'].map((type, index) => ({
        type,
        data: Uint8Array.of(4 + index),
      })),
      { type: 'ARK', data: new Uint8Array(4096) },
      { type: 'Empty', data: new Uint8Array() },
    ]
    const parsed = parseAaSnpEvidence(encodeAaJson(report(), chain))
    const small = [1, 4, 5, 6, 7].map((byte) => Uint8Array.of(byte))
    expect(parsed.certificates).toEqual([...small, new Uint8Array(4096)])
  })
})

const cases: { name: string; text: string; field: string }[] = [
  { name: 'an array', text: '[]', field: 'evidence' },
  { name: 'no report', text: '{}', field: 'attestation_report' },
  {
    name: 'a report in base64',
    text: '{"attestation_report":"AAAA"}',
    field: 'attestation_report',
  },
  {
    name: 'neither form',
    text: text().replace('"current":', '"currant":'),
    field: 'attestation_report.current',
  },
  {
    name: 'both forms',
    text: text().replace('"current":', '"current_build":1,"current":'),
    field: 'attestation_report.current',
  },
  {
    name: 'a missing field',
    text: text().replace('"vmpl":0,', ''),
    field: 'attestation_report.vmpl',
  },
  {
    name: 'a negative number',
    text: text().replace('"vmpl":0', '"vmpl":-1'),
    field: 'attestation_report.vmpl',
  },
  {
    name: 'a number beyond its width',
    text: text().replace('"vmpl":0', '"vmpl":4294967296'),
    field: 'attestation_report.vmpl',
  },
  {
    name: 'a policy of 65 bits',
    text: text().replace('"policy":196608', '"policy":18446744073709551616'),
    field: 'attestation_report.policy',
  },
  {
    name: 'a number in a string',
    text: text().replace('"vmpl":0', '"vmpl":"0"'),
    field: 'attestation_report.vmpl',
  },
  { name: 'a fraction', text: text().replace('"vmpl":0', '"vmpl":0.0'), field: 'evidence' },
  { name: 'an exponent', text: text().replace('"vmpl":0', '"vmpl":0e0'), field: 'evidence' },
  { name: 'NaN', text: text().replace('"vmpl":0', '"vmpl":NaN'), field: 'evidence' },
  {
    name: 'a key twice with two values',
    text: text().replace('"vmpl":0', '"vmpl":0,"vmpl":1'),
    field: 'evidence',
  },
  {
    name: 'a key twice with one value',
    text: text().replace('"vmpl":0', '"vmpl":0,"vmpl":0'),
    field: 'evidence',
  },
  {
    name: 'a key twice, once escaped',
    text: text().replace('"vmpl":0', '"vmpl":0,"\\u0076mpl":0'),
    field: 'evidence',
  },
  { name: 'bytes behind the object', text: `${text()}{}`, field: 'evidence' },
  {
    name: 'a byte of 256',
    text: text().replace('"host_data":[0', '"host_data":[256'),
    field: 'attestation_report.host_data',
  },
  {
    name: 'a byte too many',
    text: text().replace('"host_data":[0', '"host_data":[0,0'),
    field: 'attestation_report.host_data',
  },
  {
    name: 'a byte too few',
    text: text().replace('"host_data":[0,', '"host_data":['),
    field: 'attestation_report.host_data',
  },
  {
    name: 'a hole in an array',
    text: text().replace('"host_data":[0', '"host_data":[null'),
    field: 'attestation_report.host_data',
  },
  {
    name: 'bytes as text',
    text: text().replace(/"host_data":\[[0,]+\]/, '"host_data":"00"'),
    field: 'attestation_report.host_data',
  },
  {
    name: 'an FMC on Milan',
    text: text().replace('"current_tcb":{"fmc":null', '"current_tcb":{"fmc":1'),
    field: 'attestation_report.current_tcb.fmc',
  },
  {
    name: 'no FMC on Turin',
    text: text('sev-6.3', 'Turin').replace('"current_tcb":{"fmc":1', '"current_tcb":{"fmc":null'),
    field: 'attestation_report.current_tcb.fmc',
  },
  {
    name: 'Turin under the family of Milan',
    text: text('sev-6.3', 'Turin').replace('"cpuid_fam_id":26', '"cpuid_fam_id":25'),
    field: 'attestation_report.current_tcb.fmc',
  },
  {
    name: 'a version 5 report without vectors',
    text: encodeAaJsonAs('sev-6.0', report()),
    field: 'attestation_report.launch_mit_vector',
  },
  {
    name: 'a version 4 report with vectors',
    text: text().replace('"version":5', '"version":4'),
    field: 'attestation_report.launch_mit_vector',
  },
  {
    name: 'a version 3 report without CPU fields',
    text: text().replace('"cpuid_step":1', '"cpuid_step":null'),
    field: 'attestation_report.cpuid_step',
  },
  {
    name: 'a name of every object',
    text: text().replace('"signature":', '"constructor":'),
    field: 'attestation_report.signature',
  },
  {
    name: 'a prototype',
    text: text().replace('"signature":', '"__proto__":'),
    field: 'attestation_report.signature',
  },
  {
    name: 'a chain that is no array',
    text: text().replace('"cert_chain":null', '"cert_chain":{}'),
    field: 'cert_chain',
  },
  {
    name: 'an entry that is nothing',
    text: text().replace('"cert_chain":null', '"cert_chain":[null]'),
    field: 'cert_chain[0]',
  },
  {
    name: 'an entry of an unknown type',
    text: text().replace('"cert_chain":null', '"cert_chain":[{"cert_type":"XYZ","data":[]}]'),
    field: 'cert_chain[0].cert_type',
  },
  {
    name: 'deep nesting',
    text: `{"attestation_report":${'['.repeat(60_000)}${']'.repeat(60_000)}}`,
    field: 'evidence',
  },
  { name: 'deep nesting that never ends', text: '{"a":'.repeat(40_000), field: 'evidence' },
]

describe("the agent's JSON is refused", () => {
  it.each(cases)('refuses agent JSON with $name', ({ text: changed, field }) => {
    expect(changed).not.toBe(text())
    expect(refusalOf(() => parseAaSnpEvidence(changed))).toEqual({
      code: 'EVIDENCE_MALFORMED',
      details: { field, offset: -1 },
    })
  })

  it.each([
    ['of more than 256 KiB', `{"a":"${'x'.repeat(256 * 1024)}"}`, 'evidence', 256 * 1024],
    [
      'with eleven certificates',
      text().replace(
        '"cert_chain":null',
        `"cert_chain":[${Array.from({ length: 11 }, () => '{}')}]`,
      ),
      'cert_chain',
      10,
    ],
    [
      'with a certificate of 4097 bytes',
      text().replace(
        '"cert_chain":null',
        `"cert_chain":[{"cert_type":"VCEK","data":[${new Uint8Array(4097)}]}]`,
      ),
      'cert_chain[0].data',
      4096,
    ],
  ])('%s', (_, changed, field, limit) => {
    expect(refusalOf(() => parseAaSnpEvidence(changed))).toEqual({
      code: 'INPUT_TOO_LARGE',
      details: { field, limit },
    })
  })

  it('refuses an unterminated string of 100,000 escaped quotes', () => {
    expect(refusalOf(() => parseAaSnpEvidence(`{"a":"${'\\"'.repeat(100_000)}`))).toMatchObject({
      code: 'EVIDENCE_MALFORMED',
    })
  })
})

const bytesOf = (length: number) => fc.uint8Array({ minLength: length, maxLength: length })
const [byte, word, quadword] = [fc.nat(255), fc.nat(2 ** 32 - 1), fc.bigInt(0n, 2n ** 64n - 1n)]
const firmware = fc.record({ major: byte, minor: byte, build: byte })
const tcb = fc.record({ fmc: byte, bootloader: byte, tee: byte, snp: byte, microcode: byte })
const reportFields = fc.record({
  guestSvn: word,
  vmpl: fc.nat(3),
  platformInfo: quadword,
  launchMitigations: quadword,
  currentMitigations: quadword,
  authorKeyEnabled: fc.boolean(),
  familyId: bytesOf(16),
  imageId: bytesOf(16),
  reportData: bytesOf(64),
  measurement: bytesOf(48),
  hostData: bytesOf(32),
  idKeyDigest: bytesOf(48),
  authorKeyDigest: bytesOf(48),
  reportId: bytesOf(32),
  reportIdMa: bytesOf(32),
  currentTcb: tcb,
  reportedTcb: tcb,
  committedTcb: tcb,
  launchTcb: tcb,
  current: firmware,
  committed: firmware,
})

testProperty([fc.constantFrom(...combinations), reportFields])(
  'a report with random fields round-trips through the agent’s JSON',
  ({ product, shape, version }, fields) => {
    const bytes = report(product, { ...fields, version })
    const parsed = parseAaSnpEvidence(encodeAaJsonAs(shape, bytes)).report
    expect(bytesToHex(parsed)).toBe(bytesToHex(bytes))
    expect(bytesToHex(parseSnpReport(parsed).measurement)).toBe(bytesToHex(fields.measurement))
  },
)

testProperty([fc.oneof(fc.string(), fc.json())])('garbage gets a typed refusal', (garbage) => {
  expect(refusalOf(() => parseAaSnpEvidence(garbage))).toMatchObject({
    code: 'EVIDENCE_MALFORMED',
  })
})

testProperty([fc.nat(), fc.nat(255)])(
  'JSON with one changed character parses or gives EVIDENCE_MALFORMED',
  (at, code) => {
    const honest = text()
    const position = at % honest.length
    const damaged =
      honest.slice(0, position) + String.fromCharCode(code) + honest.slice(position + 1)
    const refusal = refusalOf(() => parseAaSnpEvidence(damaged))
    if (refusal !== 'accepted') expect(refusal).toMatchObject({ code: 'EVIDENCE_MALFORMED' })
  },
)
