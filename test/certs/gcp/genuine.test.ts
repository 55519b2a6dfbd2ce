/** Genuine quotes of Compute Engine. None has our binding to its report. */
import { createHash, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { GCP_ANCHORS } from '../../../certs/gcp/anchors.ts'
import { parseGcpCertificate, readIssuerUrl } from '../../../certs/gcp/certificate.ts'
import { verifyGcpTpm } from '../../../certs/gcp/verify.ts'
import { GCP_METHOD } from '../../../certs/gcp/wire.ts'
import roots from '../../../certs/roots/google.json' with { type: 'json' }
import {
  appraiseEvidence,
  DEFAULT_EVIDENCE_POLICY,
  trustVendors,
  verifyEvidence,
} from '../../../certs/verify.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { sharedVectors } from '../../kit/shared-vectors.ts'

const FOLDER = sharedVectors('gcp-vtpm')
const AT = Date.parse('2026-03-01') / 1000
const read = (path: string): Buffer => readFileSync(join(FOLDER ?? '', path))

function sample(name: string) {
  const expected = JSON.parse(read(`${name}/expected.json`).toString())
  const pcrs: string[] = JSON.parse(read(`${name}/pcrs.json`).toString())
  const gcpTpm = {
    quote: read(`${name}/quote.bin`),
    signature: read(`${name}/signature.bin`),
    pcrs: pcrs.map((hex) => Buffer.from(hex, 'hex')),
    certificate: read(`${name}/ak.der`),
    intermediate: new X509Certificate(read(`intermediates/${expected.issuer}.pem`)).raw,
  }
  const snp = {
    report: Uint8Array.from(read('snp/report.bin')),
    certificates: [Uint8Array.from(read('snp/vcek.der'))],
  }
  const verify = (tee: 'snp' | typeof GCP_METHOD) =>
    verifyEvidence({ ...snp, gcpTpm, tee }, trustVendors(), DEFAULT_EVIDENCE_POLICY, AT)
  return { expected, gcpTpm, verify }
}

it('the embedded root has its recorded fingerprint', () => {
  expect(GCP_ANCHORS.roots.map((der) => createHash('sha256').update(der).digest('hex'))).toEqual(
    roots.map(({ sha256 }) => sha256),
  )
})

describe.skipIf(FOLDER === undefined)('genuine evidence', () => {
  it('evidence of an SEV-SNP VM passes every check except the binding', () => {
    const { expected, gcpTpm, verify } = sample('snp')
    const cloudTpm = verifyGcpTpm(gcpTpm, GCP_ANCHORS, AT)
    expect(cloudTpm).toMatchObject({
      instanceId: expected.instanceId,
      zone: expected.zone,
      project: String(0x7a4e3c4edf),
    })
    expect(bytesToHex(cloudTpm.extraData)).toBe(expected.extraData)
    const claims = { ...verify('snp'), cloudTpm }
    const appraise = (pcr13?: Uint8Array) => {
      const images = [{ pcr4: gcpTpm.pcrs[4] ?? new Uint8Array(), pcr13, enforcesInitdata: true }]
      appraiseEvidence(claims, { ...DEFAULT_EVIDENCE_POLICY, gcpVtpm: { images } }, AT)
    }
    appraise(gcpTpm.pcrs[13])
    expect(appraise).toThrow(/differs in PCR 13/)
    expect(() => verify(GCP_METHOD)).toThrow(/another SNP report/)
  })

  it.each([
    ['shielded', /not confidential/],
    ['sev', /plain SEV/],
    ['tdx', /Intel TDX/],
  ])('refuses a %s VM with a borrowed SNP report, and names the VM type', (name, message) => {
    expect(() => sample(name).verify(GCP_METHOD)).toThrow(message)
  })

  it.each(['snp', 'shielded', 'sev', 'tdx'])(
    'accepts the issuer URL in the certificate of a %s VM',
    (name) => {
      expect(readIssuerUrl(parseGcpCertificate(sample(name).gcpTpm.certificate, ''))).toMatch(
        /^https:\/\/privateca-content-/,
      )
    },
  )
})
