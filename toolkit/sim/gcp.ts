/** A simulated Google PKI with one vTPM, whose quotes verify only under its own root. @module */
import { DAY_SECONDS } from '../../sdk/time.ts'
import 'reflect-metadata'
import { KeyObject } from 'node:crypto'
import {
  AuthorityInfoAccessExtension,
  BasicConstraintsExtension,
  Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
} from '@peculiar/x509'
import {
  Boolean as Asn1Boolean,
  type BaseBlock,
  Constructed,
  Integer,
  Sequence,
  Utf8String,
} from 'asn1js'
import type { CloudRoots } from '../../certs/cloud-tpm/types.ts'
import { INSTANCE_EXTENSION } from '../../certs/gcp/certificate.ts'
import { SEV_SNP_PCR0 } from '../../certs/gcp/firmware.ts'
import type { GcpTpmEvidence } from '../../certs/gcp/wire.ts'
import { encodeCertificatePem } from '../../certs/x509/pem.ts'
import { asAuthority } from './aws.ts'
import { encodeQuote } from './azure-vm.ts'
import {
  type CertificateFields,
  type Launch,
  makeCertificate,
  makeKeys,
  signRaw,
  YEAR_SECONDS,
} from './certificates.ts'
import { launchPcrs } from './pcrs.ts'

/** The instance ID is above 2^63, so that no `number` holds it. */
export const SIMULATED_GCE = {
  project: '123456789012',
  instanceId: '12345678901234567891',
  zone: 'us-central1-a',
} as const
export const SIMULATED_ISSUER_URL = 'http://privateca-content-0.storage.googleapis.com/00/ca.crt'
const RSA = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', publicExponent: Uint8Array.of(1, 0, 1) }
const [ROOT, INTERMEDIATE] = ['CN=EK/AK CA Root', 'CN=EK/AK CA Intermediate']

type Certify = (changes?: Partial<CertificateFields>) => Promise<Uint8Array>

export type Google = Pick<GcpTpmEvidence, 'certificate' | 'intermediate'> & {
  anchors: CloudRoots
  /** The intermediate and the root in PEM, for a helper that must not contact Google. */
  chainPem: string
  certifyIntermediate: Certify
  /** Certifies the vTPM's attestation key, or with `publicKey` the key of a real TPM. */
  certifyKey: Certify
  quote: (
    pcrs: readonly Uint8Array[],
    extraData: Uint8Array,
    selection?: readonly number[],
  ) => GcpTpmEvidence
}

export const gcpPcrs = (launch: Omit<Launch, 'debug'>): readonly Uint8Array[] =>
  launch.pcrs ?? launchPcrs('sha256', launch).with(0, SEV_SNP_PCR0)

/** @param modulusLength - Google's keys have 4096 bits, which take seconds to generate. */
export async function createGoogle(now: number, modulusLength = 2048): Promise<Google> {
  const makeRsaKeys = (): Promise<CryptoKeyPair> =>
    crypto.subtle.generateKey({ ...RSA, modulusLength }, true, ['sign', 'verify'])
  const [rootKeys, intermediateKeys, attestationKeys] = await Promise.all([
    makeRsaKeys(),
    makeRsaKeys(),
    makeKeys('P-256'),
  ])

  const common = {
    serialNumber: '01',
    notBefore: now - DAY_SECONDS,
    notAfter: now + 30 * YEAR_SECONDS,
    signingAlgorithm: RSA,
  }
  const authorityFields = (subject: string, { publicKey }: CryptoKeyPair) => ({
    ...common,
    subject,
    issuer: ROOT,
    publicKey,
    signingKey: rootKeys.privateKey,
    extensions: asAuthority(),
  })

  // Tests pass `changes` to get a faulty certificate.
  const certifyIntermediate: Certify = (changes) =>
    makeCertificate({ ...authorityFields(INTERMEDIATE, intermediateKeys), ...changes })
  const certifyKey: Certify = (changes) =>
    makeCertificate({
      ...common,
      subject: `CN=${SIMULATED_GCE.instanceId}`,
      issuer: INTERMEDIATE,
      publicKey: attestationKeys.publicKey,
      signingKey: intermediateKeys.privateKey,
      extensions: keyExtensions(),
      ...changes,
    })

  const [rootCertificate, intermediate, certificate] = await Promise.all([
    makeCertificate(authorityFields(ROOT, rootKeys)),
    certifyIntermediate(),
    certifyKey(),
  ])

  const makeQuote: Google['quote'] = (pcrs, nonce, selection = [...pcrs.keys()]) => {
    const quote = encodeQuote({ nonce, selection }, pcrs)
    const signature = signRaw('sha256', quote, KeyObject.from(attestationKeys.privateKey))
    return { quote, signature, pcrs, certificate, intermediate }
  }

  return {
    anchors: { roots: [rootCertificate] },
    chainPem: [intermediate, rootCertificate].map(encodeCertificatePem).join(''),
    certificate,
    intermediate,
    certifyIntermediate,
    certifyKey,
    quote: makeQuote,
  }
}

/** The extensions of an attestation key's certificate. The instance extension comes last. */
export function keyExtensions({
  usage = KeyUsageFlags.digitalSignature,
  isCa = false,
  isProduction = true,
  issuerUrl = SIMULATED_ISSUER_URL,
} = {}): Extension[] {
  const tagged = (block: BaseBlock, tagNumber: number): Constructed =>
    new Constructed({ idBlock: { tagClass: 3, tagNumber }, value: [block] })
  const text = (value: string): Utf8String => new Utf8String({ value })
  const flags = [isProduction, true, false, false, false].map((value) => new Asn1Boolean({ value }))
  // Each property gets its index as its context-specific tag: [0], [1] and so on.
  const properties = new Sequence({ value: [new Integer({ value: 0 }), ...flags].map(tagged) })
  const { zone, project, instanceId } = SIMULATED_GCE
  const instance = new Sequence({
    value: [
      text(zone),
      Integer.fromBigInt(project),
      text('simulated'),
      Integer.fromBigInt(instanceId),
      text('podvm'),
      tagged(properties, 0),
    ],
  })
  return [
    new KeyUsagesExtension(usage, true),
    new BasicConstraintsExtension(isCa, undefined, true),
    new AuthorityInfoAccessExtension({ caIssuers: issuerUrl }),
    new Extension(INSTANCE_EXTENSION, false, instance.toBER()),
  ]
}
