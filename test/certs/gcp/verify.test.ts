import 'reflect-metadata'
import { Extension, KeyUsageFlags } from '@peculiar/x509'
import { expect, it } from 'vitest'
import { encodeSnpRoots } from '../../../certs/amd/anchors.ts'
import { parseCloudRoots } from '../../../certs/cloud-tpm/roots.ts'
import { findCloudImage } from '../../../certs/cloud-tpm/verifiers.ts'
import { INSTANCE_EXTENSION, readInstance } from '../../../certs/gcp/certificate.ts'
import { firmwarePcr } from '../../../certs/gcp/firmware.ts'
import { verifyGcpTpm } from '../../../certs/gcp/verify.ts'
import { GCP_FORMAT, type GcpTpmEvidence, gcpExtraData } from '../../../certs/gcp/wire.ts'
import { recogniseEvidence } from '../../../certs/kinds.ts'
import { appraiseEvidence, DEFAULT_EVIDENCE_POLICY, verifyEvidence } from '../../../certs/verify.ts'
import { readPurpose } from '../../../certs/x509/purpose.ts'
import { PLATFORMS } from '../../../sdk/wire/platforms.ts'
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
  ['an oversized signature', { signature: new Uint8Array(65) }, 'gcp_tpm.signature'],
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

it.each([0, 1, 2, 3])(
  'a VM with technology %i is refused before any policy applies',
  (technology) => {
    const quote = google.quote(PCRS.with(0, firmwarePcr(technology)), extraData)
    expect(() => verifyGcpTpm(quote, google.anchors, NOW)).toThrow('needs SEV-SNP')
  },
)

it('the quoted bytes cannot be split into other PCRs', () => {
  const pcrs = PCRS.with(0, Buffer.concat(PCRS.slice(0, 2))).with(1, new Uint8Array())
  expect(() => verifyGcpTpm({ ...honest.gcpTpm, pcrs }, google.anchors, NOW)).toThrow('24 PCRs')
})

it.each([0, 2, 4, 7, 11, 12, 13])(
  'an entry with another PCR %i does not vouch for the image',
  (at) => {
    const find = (value: unknown) =>
      findCloudImage(
        { platform: honest.tee, pcrs: PCRS },
        {
          [PLATFORMS[honest.tee].cloudTpm.section]: {
            images: [{ pcr4: PCRS[4], [`pcr${at}`]: value } as never],
          },
        },
      )
    expect(find(PCRS[at])).toBeDefined()
    expect(find(OTHER)).toBeUndefined()
  },
)

it.each([0, 4])('a file with %i roots is refused', (count) => {
  expect(() =>
    parseCloudRoots(PLATFORMS[honest.tee].cloudTpm, google.chainPem.repeat(count / 2)),
  ).toThrow('one to 3')
})

const der = (tag: string, hex: string) => tag + (hex.length / 2).toString(16).padStart(2, '0') + hex
const extension = (oid: string, hex: string) =>
  new Map([[oid, { critical: false, value: Buffer.from(hex, 'hex') }]])
function instanceWith({ project = '01', properties = '', after = '' }) {
  const hex = der('30', `0c0161${der('02', project)}0c01610201010c0161${properties}`) + after
  return readInstance({ extensions: extension(INSTANCE_EXTENSION, hex) } as never)
}

it.each([
  ['no properties', ''],
  ['only a later property', der('a0', der('30', der('a2', '0101ff')))],
])('an instance extension with %s is not of production', (_, properties) => {
  expect(instanceWith({ properties })).toMatchObject({ project: '1', isProduction: false })
})

it.each([
  ['a negative project', { project: '80' }],
  ['an oversized project', { project: '01'.repeat(10) }],
  ['trailing bytes', { after: '0500' }],
])('an instance extension with %s is malformed', (_, parts) => {
  expect(() => instanceWith(parts)).toThrow('instance extension')
})

it('a certificate without extensions is no CA, and has no key usage', () => {
  expect(readPurpose(new Map(), '')).toMatchObject({ isCa: false, usage: 0 })
})

it.each([
  ['basicConstraints', '2.5.29.19', '30000500'],
  ['basicConstraints', '2.5.29.19', der('30', '0101ff0201000500')],
  ['keyUsage', '2.5.29.15', '030207800500'],
])('%s with trailing bytes is malformed, case %#', (name, oid, hex) => {
  expect(() => readPurpose(extension(oid, hex), '')).toThrow(name)
})
