/**
 * A simulated Intel PKI with one TDX machine. Its quotes verify only under its own root.
 *
 * It stands in for Intel (root, PCK Platform CA, TCB signer), the platform (PCK), the quoting
 * enclave and the TDX module. It uses Intel's names, keys and algorithms, so that the production
 * verifier accepts its output.
 * @module
 */

import { fitDigest } from '../../certs/binding/anchor.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import 'reflect-metadata'
import { createHash, KeyObject } from 'node:crypto'
import { hexToBytes } from '@noble/hashes/utils.js'
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  CRLDistributionPointsExtension,
  Extension,
  type JsonName,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectKeyIdentifierExtension,
  X509CrlGenerator,
} from '@peculiar/x509'
import { base64urlnopad } from '@scure/base'
import { Integer } from 'asn1js'
import type { TdxTrustAnchors } from '../../certs/intel/anchors.ts'
import type { SignedText, TdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { encodePckExtension, type PckExtension } from '../../certs/intel/pck.ts'
import { INTEL_QE_VENDOR } from '../../certs/intel/verify.ts'
import { SGX_EXTENSION } from '../../certs/intel/x509.ts'
import { encodeCertificatePem } from '../../certs/x509/pem.ts'
import { concatBytes, toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import { SIM_BOOT_LOG, SIM_BOOT_RTMRS, uintLE } from './boot-log.ts'
import {
  type Launch,
  makeCertificate,
  makeKeys,
  type Processor,
  signRaw,
  YEAR_SECONDS,
} from './certificates.ts'
import documents from './tdx-collateral.json' with { type: 'json' }

const ECDSA = { name: 'ECDSA', hash: 'SHA-256' } as const

export const SIM_PCK: PckExtension = {
  ppid: new Uint8Array(16).fill(0x99),
  components: [7, 7, 2, 2, 3, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0, 0],
  pceSvn: 11,
  cpuSvn: new Uint8Array(16).fill(7),
  pceId: new Uint8Array(2),
  fmspc: Uint8Array.of(0x51, 0x80, 0x6f, 0, 0, 0),
  sgxType: 1,
  platformInstanceId: new Uint8Array(16).fill(0x77),
  dynamicPlatform: true,
  cachedKeys: true,
  smt: true,
}
/** The simulated firmware. */
export const SIM_MRTD = new Uint8Array(48).fill(0x7d)
/** A module of major version 1, minor 5, and microcode 3. */
export const SIM_TEE_TCB_SVN = Uint8Array.of(5, 1, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)

/** Intel TDX Module ABI, ATTRIBUTES: DEBUG beside the usual SEPT_VE_DISABLE. */
const TD_DEBUG = 1n
const TD_ATTRIBUTES = 1n << 28n

type SimulatedIntel = Processor & { anchors: TdxTrustAnchors; collateral: TdxCollateral }

/** @param now - Unix seconds; certificates and collateral are valid from a day earlier. */
export async function createIntel(now: number): Promise<SimulatedIntel> {
  const [root, platformCa, pck, tcbSigner, attestation] = await Promise.all([
    makeParty('Intel SGX Root CA'),
    makeParty('Intel SGX PCK Platform CA'),
    makeParty('Intel SGX PCK Certificate'),
    makeParty('Intel SGX TCB Signing'),
    makeParty('attestation key of the quoting enclave'),
  ])

  const [rootCertificate, platformCertificate, pckCertificate, signerCertificate] =
    await Promise.all([
      certify(root, root, now, { pathLength: 1 }),
      certify(platformCa, root, now, { pathLength: 0 }),
      certify(pck, platformCa, now, { platform: SIM_PCK }),
      certify(tcbSigner, root, now),
    ])

  const signerChain: SignedText['issuerChain'] = [signerCertificate, rootCertificate]
  const collateral: TdxCollateral = {
    tcbInfo: signDocument(documents.tcbInfo, tcbSigner, signerChain, now),
    qeIdentity: signDocument(documents.qeIdentity, tcbSigner, signerChain, now),
    rootCrl: await makeCrl(root, now),
    pckCrl: await makeCrl(platformCa, now),
    pckCrlIssuerChain: [platformCertificate, rootCertificate],
  }

  const pckChainPem = [pckCertificate, platformCertificate, rootCertificate]
    .map(encodeCertificatePem)
    .join('')
  return {
    anchors: { roots: [rootCertificate] },
    collateral,
    attest: (launch, reportData) => {
      const quote = makeQuote(
        launch,
        reportData,
        attestation.keys,
        pck.keys.privateKey,
        pckChainPem,
      )
      return JSON.stringify({ cc_eventlog: toBase64(SIM_BOOT_LOG), quote: toBase64(quote) })
    },
  }
}

/** A CA has a `pathLength`, and a PCK certificate describes a `platform`. */
async function certify(
  subject: Party,
  issuer: Party,
  now: number,
  { pathLength, platform }: { pathLength?: number; platform?: PckExtension } = {},
): Promise<Uint8Array> {
  const extensions = await intelExtensions(subject.keys.publicKey, pathLength)
  if (platform !== undefined) extensions.push(pckExtension(platform))

  return makeCertificate({
    subject: intelName(subject.name),
    issuer: intelName(issuer.name),
    notBefore: now - DAY_SECONDS,
    notAfter: now + 7 * YEAR_SECONDS,
    publicKey: subject.keys.publicKey,
    signingKey: issuer.keys.privateKey,
    signingAlgorithm: ECDSA,
    extensions,
  })
}

function signDocument(
  document: object,
  signer: Party,
  issuerChain: SignedText['issuerChain'],
  now: number,
): SignedText {
  const period = {
    issueDate: isoDate(now - DAY_SECONDS),
    nextUpdate: isoDate(now + 29 * DAY_SECONDS),
  }
  const text = JSON.stringify({ ...document, ...period })
  const signature = signRaw('sha256', utf8ToBytes(text), KeyObject.from(signer.keys.privateKey))
  return { text, signature, issuerChain }
}

type Party = { name: string; keys: CryptoKeyPair }

async function makeParty(name: string): Promise<Party> {
  return { name, keys: await makeKeys('P-256') }
}

/** The extensions of a CA, or of a leaf if there is no path length. */
export async function intelExtensions(
  publicKey: CryptoKey,
  pathLength: number | undefined,
): Promise<Extension[]> {
  const isAuthority = pathLength !== undefined
  const usage = isAuthority
    ? KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign
    : KeyUsageFlags.digitalSignature | KeyUsageFlags.nonRepudiation
  return [
    new CRLDistributionPointsExtension(['https://simulated.invalid/crl']),
    await SubjectKeyIdentifierExtension.create(publicKey),
    new KeyUsagesExtension(usage, true),
    new BasicConstraintsExtension(isAuthority, pathLength, true),
  ]
}

export function pckExtension(platform: PckExtension): Extension {
  return new Extension(SGX_EXTENSION, false, Uint8Array.from(encodePckExtension(platform)))
}

export function intelName(commonName: string, organization = 'Intel Corporation'): JsonName {
  return [
    { CN: [commonName] },
    { O: [organization] },
    { L: ['Santa Clara'] },
    { ST: ['CA'] },
    { C: ['US'] },
  ]
}

/** An empty CRL. */
async function makeCrl({ name, keys }: Party, now: number): Promise<Uint8Array> {
  const crl = await X509CrlGenerator.create({
    issuer: intelName(name),
    thisUpdate: new Date((now - DAY_SECONDS) * 1000),
    nextUpdate: new Date((now + 29 * DAY_SECONDS) * 1000),
    extensions: [
      new Extension('2.5.29.20', false, new Integer({ value: 1 }).toBER()),
      await AuthorityKeyIdentifierExtension.create(keys.publicKey),
    ],
    signingKey: keys.privateKey,
    signingAlgorithm: ECDSA,
  })
  return new Uint8Array(crl.rawData)
}

/**
 * A version 5 quote of a TD 1.5, in the layout that `certs/intel/quote.ts` parses, from the same
 * specifications.
 */
function makeQuote(
  launch: Launch,
  reportData: Uint8Array,
  attestation: CryptoKeyPair,
  pck: CryptoKey,
  pckChainPem: string,
): Uint8Array {
  const report = encodeTdReport(launch, reportData)
  const headerAndReport = concatBytes(
    uintLE(5, 2), // version
    uintLE(2, 2), // ECDSA P-256
    uintLE(0x81, 4), // TDX
    new Uint8Array(4), // reserved
    hexToBytes(INTEL_QE_VENDOR),
    new Uint8Array(20), // user data
    uintLE(3, 2), // TD 1.5
    uintLE(report.length, 4),
    report,
  )

  const attestationKey = pointOf(attestation.publicKey)
  const certificationData = certifyAttestationKey(attestationKey, pck, pckChainPem)

  const signatureData = concatBytes(
    signRaw('sha256', headerAndReport, KeyObject.from(attestation.privateKey)),
    attestationKey,
    uintLE(6, 2), // QE report with certification data
    uintLE(certificationData.length, 4),
    certificationData,
  )
  return concatBytes(headerAndReport, uintLE(signatureData.length, 4), signatureData)
}

function encodeTdReport(
  { digest, debug, measurement = SIM_MRTD }: Launch,
  reportData: Uint8Array,
): Uint8Array {
  return concatBytes(
    SIM_TEE_TCB_SVN,
    new Uint8Array(48).fill(0x5e), // MRSEAM
    new Uint8Array(48 + 8), // MRSIGNERSEAM, SEAMATTRIBUTES
    uintLE(debug ? TD_ATTRIBUTES | TD_DEBUG : TD_ATTRIBUTES, 8),
    uintLE(0x602e7, 8), // XFAM
    measurement,
    fitDigest(digest, 48), // MRCONFIGID
    new Uint8Array(48 + 48), // MROWNER, MROWNERCONFIG
    ...SIM_BOOT_RTMRS,
    reportData,
    SIM_TEE_TCB_SVN,
    new Uint8Array(48), // MRSERVICETD
  )
}

/** The quoting enclave's report, which names the key, with the PCK's signature and certificates. */
function certifyAttestationKey(
  attestationKey: Uint8Array,
  pck: CryptoKey,
  pckChainPem: string,
): Uint8Array {
  const authData = Uint8Array.from({ length: 32 }, (_, index) => index)
  const qeReport = concatBytes(
    new Uint8Array(48), // CPUSVN, MISCSELECT
    hexToBytes('1500000000000000e700000000000000'), // ATTRIBUTES
    new Uint8Array(32).fill(0xe1), // MRENCLAVE
    new Uint8Array(32), // reserved
    hexToBytes(documents.qeIdentity.mrsigner),
    new Uint8Array(96), // reserved
    uintLE(documents.qeIdentity.isvprodid, 2),
    uintLE(6, 2), // ISVSVN
    new Uint8Array(60), // reserved
    createHash('sha256').update(attestationKey).update(authData).digest(), // REPORTDATA
    new Uint8Array(32), // the rest of REPORTDATA
  )

  return concatBytes(
    qeReport,
    signRaw('sha256', qeReport, KeyObject.from(pck)),
    uintLE(authData.length, 2),
    authData,
    uintLE(5, 2), // PCK certificate chain
    uintLE(pckChainPem.length + 1, 4), // with the final NUL
    utf8ToBytes(`${pckChainPem}\0`),
  )
}

/** x || y. */
export function pointOf(key: CryptoKey): Uint8Array {
  const { x, y } = KeyObject.from(key).export({ format: 'jwk' })
  return concatBytes(...[x, y].map((part) => base64urlnopad.decode(String(part))))
}

export function isoDate(seconds: number): string {
  return new Date(seconds * 1000).toISOString().replace('.000Z', 'Z')
}
