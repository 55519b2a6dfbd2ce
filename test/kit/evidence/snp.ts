/**
 * A test SEV-SNP CA for any product line. It issues VCEKs, VLEKs and reports, valid or falsified.
 * The simulator's counterpart, `toolkit/sim/amd.ts`, issues only valid ones.
 * @module
 */
import 'reflect-metadata'
import { KeyObject } from 'node:crypto'
import {
  BasicConstraintsExtension,
  Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
} from '@peculiar/x509'
import { IA5String, Integer } from 'asn1js'
import type { SnpAuthorityCertificates, SnpTrustAnchors } from '../../../certs/amd/anchors.ts'
import { SIGNATURE_HALF, SIGNED_SIZE } from '../../../certs/amd/report.ts'
import { encodeWireSnpEvidence } from '../../../certs/amd/wire.ts'
import type { SnpProduct, SnpTcb } from '../../../certs/evidence/types.ts'
import { amdName, PSS, RSA, signReport } from '../../../toolkit/sim/amd.ts'
import { makeCertificate, makeKeys, YEAR_SECONDS } from '../../../toolkit/sim/certificates.ts'
import { getTestRsaKeys } from '../rsa-keys.ts'
import { encodeAaJson } from './agent-json.ts'
import { encodeReport, healthyReport, type SnpReportFields } from './snp-report.ts'

const OID = '1.3.6.1.4.1.3704.1'

/**
 * As AMD numbers its authorities by product line. Its leaves all have the serial 0, which the
 * generator does not write: here it is 1.
 */
const SERIES = { Milan: '01', Genoa: '02', Turin: '03' } as const

type Role = 'ark' | 'ask' | 'asvk'
export type SnpKeys = Readonly<Record<Role, CryptoKeyPair>>

/** The leaf certificate's fields. Tests may set invalid values. */
export type LeafFields = {
  subject: string
  issuer: string
  signedBy: Role
  tcb: SnpTcb
  productName: string
  hwid: Uint8Array | undefined
  cspId: string | undefined
  /** Unix seconds. */
  notBefore: number
  notAfter: number
  curve: 'P-384' | 'P-256'
  pss: { hash: string; saltLength: number }
  /** Edits the extensions before signing. */
  edit: (extensions: LeafExtension[]) => LeafExtension[]
}
export type LeafExtension = { oid: string; critical: boolean; value: Uint8Array }

export type IssueOptions = {
  leaf?: Partial<LeafFields>
  /** Changes the report before it is signed. */
  beforeSigning?: (report: Uint8Array) => void
}

export type IssuedSnpEvidence = {
  report: Uint8Array
  /** DER, the leaf only. */
  certificates: Uint8Array[]
  /** The Attestation Agent's response. */
  aaJson: () => string
  /** What is sent to an operator: the bytes of Go's JSON form. */
  wire: () => Uint8Array
}

export type SnpAuthority = {
  product: SnpProduct
  kind: 'VCEK' | 'VLEK'
  anchors: SnpTrustAnchors
  certificates: SnpAuthorityCertificates
  keys: SnpKeys
  issue: (fields?: Partial<SnpReportFields>, options?: IssueOptions) => Promise<IssuedSnpEvidence>
}

export type SnpAuthorityInput = {
  product: SnpProduct
  kind: 'VCEK' | 'VLEK'
  /** Unix seconds; certificates begin a day earlier. */
  now: number
  keys: SnpKeys
}

/** One of two sets of RSA-4096 keys, which are the same in every process. */
export async function makeSnpKeys(set: 0 | 1 = 0): Promise<SnpKeys> {
  const load = (key: KeyObject, usage: KeyUsage) =>
    crypto.subtle.importKey('jwk', key.export({ format: 'jwk' }), RSA, true, [usage])
  const make = async (role: number): Promise<CryptoKeyPair> => {
    const { privateKey, publicKey } = getTestRsaKeys(RSA.modulusLength, 3 * set + role)
    return {
      privateKey: await load(privateKey, 'sign'),
      publicKey: await load(publicKey, 'verify'),
    }
  }
  const [ark, ask, asvk] = await Promise.all([make(0), make(1), make(2)])
  return { ark, ask, asvk }
}

export async function createSnpAuthority(input: SnpAuthorityInput): Promise<SnpAuthority> {
  const { product, now, keys } = input
  const validity = { notBefore: now - 24 * 3600, notAfter: now + 25 * YEAR_SECONDS }
  const series = SERIES[product]
  const authority = (
    subject: string,
    pair: CryptoKeyPair,
    pathLength: number | undefined,
    number: string,
  ) =>
    makeCertificate({
      serialNumber: `${series}${number}`,
      subject: amdName(subject),
      issuer: amdName(`ARK-${product}`),
      publicKey: pair.publicKey,
      signingKey: keys.ark.privateKey,
      ...validity,
      signingAlgorithm: PSS,
      extensions: [
        new BasicConstraintsExtension(true, pathLength, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
      ],
    })
  const [ark, ask, asvk] = await Promise.all([
    authority(`ARK-${product}`, keys.ark, undefined, '0000'),
    authority(`SEV-${product}`, keys.ask, 0, '0001'),
    authority(`SEV-VLEK-${product}`, keys.asvk, 0, '0101'),
  ])
  return assemble(input, { ark, ask, asvk })
}

function assemble(input: SnpAuthorityInput, certificates: SnpAuthorityCertificates): SnpAuthority {
  const { product, kind, keys } = input
  const leaves = new Map<string, ReturnType<typeof createLeaf>>()
  const issue: SnpAuthority['issue'] = async (fields = {}, options = {}) => {
    const report = { ...healthyReport(product, kind), ...fields }
    const leafFields = { ...describeLeaf(input, report), ...options.leaf }
    // A function cannot be part of a cache key, so a leaf with `edit` is not cached.
    const key = options.leaf?.edit === undefined ? JSON.stringify(leafFields) : undefined
    const making = (key && leaves.get(key)) || createLeaf(leafFields, keys)
    if (key !== undefined) leaves.set(key, making)
    const leaf = await making
    const bytes = encodeReport(report, product)
    options.beforeSigning?.(bytes)
    sealReport(bytes, leaf.privateKey)
    const chain = [{ type: kind, data: leaf.der }]
    const evidence = { report: bytes, certificates: [leaf.der] }
    return {
      ...evidence,
      aaJson: () => encodeAaJson(bytes, chain),
      wire: () => encodeWireSnpEvidence(evidence),
    }
  }
  return {
    product,
    kind,
    anchors: new Map([[product, [certificates]]]),
    certificates,
    keys,
    issue,
  }
}

/** The honest leaf for a report. */
function describeLeaf(input: SnpAuthorityInput, report: SnpReportFields): LeafFields {
  const { product, kind, now } = input
  const chip = kind === 'VCEK'
  return {
    subject: `SEV-${kind}`,
    issuer: chip ? `SEV-${product}` : `SEV-VLEK-${product}`,
    signedBy: chip ? 'ask' : 'asvk',
    tcb: report.reportedTcb,
    productName: product === 'Milan' && chip ? 'Milan-B0' : product,
    hwid: chip ? report.chipId.slice(0, product === 'Turin' ? 8 : 64) : undefined,
    cspId: chip ? undefined : 'CN=cc-sim.example.com',
    notBefore: now - 3600,
    notAfter: now + (chip ? 7 : 1) * YEAR_SECONDS,
    curve: 'P-384',
    pss: PSS,
    edit: (extensions) => extensions,
  }
}

async function createLeaf(
  fields: LeafFields,
  keys: SnpKeys,
): Promise<{ der: Uint8Array; privateKey: KeyObject }> {
  const pair = await makeKeys(fields.curve)
  const der = await makeCertificate({
    serialNumber: '01',
    subject: amdName(fields.subject),
    issuer: amdName(fields.issuer),
    notBefore: fields.notBefore,
    notAfter: fields.notAfter,
    publicKey: pair.publicKey,
    signingKey: await withHash(keys[fields.signedBy].privateKey, fields.pss.hash),
    signingAlgorithm: { name: 'RSA-PSS', ...fields.pss },
    extensions: fields
      .edit(leafExtensions(fields))
      .map(({ oid, critical, value }) => new Extension(oid, critical, Uint8Array.from(value))),
  })
  return { der, privateKey: KeyObject.from(pair.privateKey) }
}

function leafExtensions(fields: LeafFields): LeafExtension[] {
  const { tcb, hwid, cspId } = fields
  const turin = tcb.fmc !== undefined
  const add = (suffix: string, value: Uint8Array) => ({
    oid: `${OID}.${suffix}`,
    critical: false,
    value,
  })
  const integer = (suffix: string, value: number) =>
    add(suffix, new Uint8Array(new Integer({ value }).toBER()))
  const text = (suffix: string, value: string) =>
    add(suffix, new Uint8Array(new IA5String({ value }).toBER()))
  return [
    integer('1', turin ? 1 : 0),
    text('2', fields.productName),
    ...(tcb.fmc === undefined ? [] : [integer('3.9', tcb.fmc)]),
    integer('3.1', tcb.bootloader),
    integer('3.2', tcb.tee),
    integer('3.3', tcb.snp),
    ...(turin ? [] : [integer('3.4', 0)]),
    integer('3.5', 0),
    integer('3.6', 0),
    integer('3.7', 0),
    integer('3.8', tcb.microcode),
    ...(hwid === undefined ? [] : [add('4', hwid)]),
    ...(cspId === undefined ? [] : [text('5', cspId)]),
  ]
}

/** Writes the signature into the report. */
export function sealReport(report: Uint8Array, privateKey: KeyObject): void {
  const { r, s } = signReport(report, privateKey)
  report.set(r, SIGNED_SIZE)
  report.set(s, SIGNED_SIZE + SIGNATURE_HALF)
}

/**
 * WebCrypto ties an RSA key to one hash. Tests need the wrong hash to check that it is rejected.
 */
async function withHash(key: CryptoKey, hash: string): Promise<CryptoKey> {
  if (hash === RSA.hash) return key
  const pkcs8 = await crypto.subtle.exportKey('pkcs8', key)
  return crypto.subtle.importKey('pkcs8', pkcs8, { name: 'RSA-PSS', hash }, true, ['sign'])
}
