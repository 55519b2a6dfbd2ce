import 'reflect-metadata'
import { Extension, KeyUsageFlags } from '@peculiar/x509'
import { expect, it } from 'vitest'
import { encodeSnpRoots } from '../../../certs/amd/anchors.ts'
import { GCP_FORMAT, type GcpTpmEvidence, gcpExtraData } from '../../../certs/gcp/wire.ts'
import { recogniseEvidence } from '../../../certs/kinds.ts'
import { appraiseEvidence, DEFAULT_EVIDENCE_POLICY, verifyEvidence } from '../../../certs/verify.ts'
import { type CertificateFields, makeKeys } from '../../../toolkit/sim/certificates.ts'
import { createGoogle, keyExtensions, SIMULATED_GCE } from '../../../toolkit/sim/gcp.ts'
import { runCli } from '../../kit/cli.ts'
import { refusalOf } from '../../kit/errors.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { amd, google, issueGcp, PCRS, TRUST } from './kit.ts'

const honest = issueGcp()
const extraData = gcpExtraData(honest.report)
const foreign = await createGoogle(NOW)
const OTHER = new Uint8Array(32).fill(7)
const {
  digitalSignature,
  keyAgreement,
  keyCertSign,
  keyEncipherment,
  nonRepudiation,
  decipherOnly,
} = KeyUsageFlags

function verify(changes: Partial<GcpTpmEvidence> = {}, now = NOW) {
  const bytes = GCP_FORMAT.encode({ ...honest, gcpTpm: { ...honest.gcpTpm, ...changes } })
  const claims = verifyEvidence(
    recogniseEvidence(bytes).parse(),
    TRUST,
    DEFAULT_EVIDENCE_POLICY,
    now,
  )
  appraiseEvidence(claims, DEFAULT_EVIDENCE_POLICY, now)
  return claims
}
const leaf = async (changes: Partial<CertificateFields>) => ({
  certificate: await google.certifyKey(changes),
})
const leafWith = (options: Parameters<typeof keyExtensions>[0]) =>
  leaf({ extensions: keyExtensions(options) })
const issuer = async (changes: Partial<CertificateFields>) => ({
  intermediate: await google.certifyIntermediate(changes),
})
/** Relabels both algorithm identifiers as sha384WithRSAEncryption. */
const asSha384 = (der: Uint8Array) =>
  Buffer.from(Buffer.from(der).toString('hex').replaceAll('f70d01010b', 'f70d01010c'), 'hex')

it('honest evidence gives the instance, the project and the PCRs', () => {
  expect(verify()).toMatchObject({ cloudTpm: { ...SIMULATED_GCE, pcrs: PCRS } })
})

it.each<[string, Partial<GcpTpmEvidence> | Promise<Partial<GcpTpmEvidence>>, string]>([
  [
    'a foreign chain with the names of the cached chain',
    foreign.quote(PCRS, extraData),
    'gcp.root',
  ],
  ['an intermediate that names another issuer', issuer({ issuer: 'CN=other' }), 'gcp.root'],
  [
    'an intermediate that is no CA',
    issuer({ extensions: keyExtensions({ usage: keyCertSign }) }),
    'gcp.intermediate',
  ],
  [
    'an intermediate without keyCertSign',
    issuer({ extensions: keyExtensions({ isCa: true }) }),
    'gcp.intermediate',
  ],
  [
    'two intermediates',
    { intermediate: Buffer.concat([google.intermediate, google.intermediate]) },
    'gcp_tpm.intermediate.encoding',
  ],
  [
    'an intermediate with another algorithm',
    { intermediate: asSha384(google.intermediate) },
    'gcp_tpm.intermediate.signatureAlgorithm',
  ],
  ['an intermediate from the future', issuer({ notBefore: NOW + 61 }), 'gcp.chain-validity'],
  [
    'the leaf of a foreign intermediate',
    { ...foreign.quote(PCRS, extraData), intermediate: google.intermediate },
    'gcp.chain-signature',
  ],
  ['an expired leaf', leaf({ notAfter: NOW - 1 }), 'gcp.chain-validity'],
  ['a leaf from the future', leaf({ notBefore: NOW + 61 }), 'gcp.chain-validity'],
  ['a leaf that is a CA', leafWith({ isCa: true }), 'gcp.attestation-key'],
  [
    'a leaf with a further key usage',
    leafWith({ usage: digitalSignature | nonRepudiation }),
    'gcp.attestation-key',
  ],
  [
    'a leaf with the ninth key usage',
    leafWith({ usage: digitalSignature | decipherOnly }),
    'gcp.attestation-key',
  ],
  [
    'a P-384 leaf',
    makeKeys('P-384').then(({ publicKey }) => leaf({ publicKey })),
    'gcp.attestation-key',
  ],
  [
    'an unknown critical extension',
    leaf({ extensions: [...keyExtensions(), new Extension('1.2.3', true, Uint8Array.of(5, 0))] }),
    'gcp_tpm.certificate.extension 1.2.3',
  ],
  [
    'a leaf without an instance',
    leaf({ extensions: keyExtensions().slice(0, -1) }),
    'gcp.instance',
  ],
  ['an instance outside production', leafWith({ isProduction: false }), 'gcp.instance'],
  [
    'the signature of another key',
    { signature: foreign.quote(PCRS, extraData).signature },
    'gcp.quote-signature',
  ],
  ['a short signature', { signature: OTHER }, 'gcp.quote-signature'],
  [
    'a quote of 23 PCRs',
    google.quote(PCRS, extraData, [...PCRS.keys()].with(13, 12)),
    'gcp.quote-pcrs',
  ],
  ['a PCR that was not quoted', { pcrs: PCRS.with(4, OTHER) }, 'gcp.quote-pcrs'],
  ['23 PCR values', { pcrs: PCRS.slice(1) }, 'gcp_tpm.pcrs'],
  ['an oversized certificate', { certificate: new Uint8Array(4097) }, 'gcp_tpm.certificate'],
  [
    'an unknown PCR 0, although no image is listed',
    google.quote(PCRS.with(0, OTHER), extraData),
    'gcp.policy.firmware',
  ],
])('the verifier refuses %s', async (_, pending, reason) => {
  const changes = await pending
  verify()
  const { check, field } = Object(Object(refusalOf(() => verify(changes))).details)
  expect(check ?? field).toBe(reason)
})

it.each([keyAgreement, keyEncipherment])(
  'an endorsement key with usage %i is refused by name',
  async (usage) => {
    const changes = await leafWith({ usage })
    expect(() => verify(changes)).toThrow(/endorsement key/)
  },
)

it('a cached intermediate expires', async () => {
  const changes = await issuer({ notAfter: NOW })
  verify(changes)
  expect(() => verify(changes, NOW + 1)).toThrow(/expired/)
})

it('a quote for another report is refused', () => {
  expect(refusalOf(() => verify(issueGcp(new Uint8Array(64).fill(1)).gcpTpm))).toMatchObject({
    code: 'REPORT_DATA_MISMATCH',
  })
})

it('the verify command shows the project, and trusts simulated roots only on request', async () => {
  const files = {
    evidence: GCP_FORMAT.encode(honest),
    amd: encodeSnpRoots(amd.anchors),
    google: google.chainPem,
  }
  const run = async (...more: string[]) =>
    (
      await runCli(['verify', 'evidence', '--snp-roots', 'amd', ...more], files, {
        now: new Date(1000 * NOW),
      })
    ).out.join('\n')
  expect(await run('--gcp-roots', 'google')).toMatch(/project +123456789012.*ACCEPTED/s)
  expect(await run()).toMatch(/FAIL +gcp.root/)
})
