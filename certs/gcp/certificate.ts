/** The X.509 profile of Google's vTPM certificates. Checks no signature and no date. @module */
import { hexToBytes } from '@noble/hashes/utils.js'
import { bytesToHex, equalBytes } from '../../sdk/bytes.ts'
import { DerReader, TAG } from '../x509/der.ts'
import { badCertificate, type CertificateFields, parseCertificateFields } from '../x509/fields.ts'
import { type Purpose, readPurpose } from '../x509/purpose.ts'

export type GcpCertificate = CertificateFields & Purpose

/** The instance that an attestation key belongs to. The numbers are decimal. */
export type GcpInstance = {
  zone: string
  project: string
  instanceId: string
  isProduction: boolean
}

export const INSTANCE_EXTENSION = '1.3.6.1.4.1.11129.2.1.21'
export const LEAF = 'gcp_tpm.certificate'
const AUTHORITY_INFO_ACCESS = '1.3.6.1.5.5.7.1.1'
const CA_ISSUERS = '1.3.6.1.5.5.7.48.2'
const SHA256_WITH_RSA = hexToBytes('300d06092a864886f70d01010b0500')
/** A SubjectPublicKeyInfo of P-256, up to the coordinates of its uncompressed point. */
const P256_KEY = hexToBytes('3059301306072a8648ce3d020106082a8648ce3d03010703420004')
const CONTEXT = { properties: 0xa0, version: 0xa0, isProduction: 0xa1, uri: 0x86 } as const
const ISSUER_URL =
  /^http(:\/\/privateca-content-[0-9a-f-]{1,45}\.storage\.googleapis\.com\/[0-9a-f]{1,64}\/ca\.crt)$/

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseGcpCertificate(der: Uint8Array, label: string): GcpCertificate {
  const fields = parseCertificateFields(der, label)
  if (!equalBytes(fields.algorithm, SHA256_WITH_RSA))
    throw badCertificate(label, 'signatureAlgorithm')
  return { ...fields, ...readPurpose(fields.extensions, label) }
}

export const hasP256Key = ({ spki }: GcpCertificate): boolean =>
  equalBytes(spki.subarray(0, P256_KEY.length), P256_KEY)

/** @returns `undefined` without the extension. @throws EVIDENCE_MALFORMED */
export function readInstance({ extensions }: GcpCertificate): GcpInstance | undefined {
  const value = extensions.get(INSTANCE_EXTENSION)?.value
  if (value === undefined) return undefined
  const refusal = (): Error => badCertificate(LEAF, 'instance extension')
  const input = new DerReader(value, refusal)
  const info = input.enter(TAG.sequence)
  input.end()
  const readId = (): string => {
    const bytes = info.content(TAG.integer)
    if (bytes.length > 9 || (bytes[0] ?? 0x80) >= 0x80) throw refusal()
    return BigInt(`0x${bytesToHex(bytes)}`).toString()
  }
  const zone = info.ascii(TAG.utf8String)
  const project = readId()
  info.content(TAG.utf8String) // The project's ID.
  const instanceId = readId()
  info.content(TAG.utf8String) // The instance's name.
  return { zone, project, instanceId, isProduction: readIsProduction(info) }
}

/** Google encodes FALSE explicitly. Later properties are ignored: none shows a confidential VM. */
function readIsProduction(info: DerReader): boolean {
  if (info.tag !== CONTEXT.properties) return false
  const properties = info.enter(CONTEXT.properties).enter(TAG.sequence)
  if (properties.tag === CONTEXT.version) properties.content(CONTEXT.version)
  if (properties.tag !== CONTEXT.isProduction) return false
  return bytesToHex(properties.enter(CONTEXT.isProduction).content(TAG.boolean)) === 'ff'
}

/**
 * The HTTPS address of the certificate's issuer. Any customer of Google can have such an address, so
 * the download still has to be verified.
 * @throws EVIDENCE_MALFORMED unless the address is one of Google's CA service
 */
export function readIssuerUrl({ extensions }: GcpCertificate): string {
  const refusal = (): Error => badCertificate(LEAF, 'issuer address')
  const value = extensions.get(AUTHORITY_INFO_ACCESS)?.value ?? new Uint8Array()
  const list = new DerReader(value, refusal).enter(TAG.sequence)
  while (list.tag !== undefined) {
    const access = list.enter(TAG.sequence)
    const rest = access.oid() === CA_ISSUERS && ISSUER_URL.exec(access.ascii(CONTEXT.uri))?.[1]
    if (rest) return `https${rest}`
  }
  throw refusal()
}
