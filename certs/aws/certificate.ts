/**
 * The X.509 profile of the AWS Nitro PKI: P-384 keys and ecdsa-with-SHA384 throughout. No dates, no
 * chain.
 * @module
 */
import { hexToBytes } from '@noble/hashes/utils.js'
import { equalBytes } from '../../sdk/bytes.ts'
import { badCertificate, type CertificateFields, parseCertificateFields } from '../x509/fields.ts'
import { readPurpose, USAGE } from '../x509/purpose.ts'

export type NitroCertificate = {
  fields: CertificateFields
  /** basicConstraints says CA, and keyUsage has keyCertSign. */
  signsCertificates: boolean
  /** Not a CA, and keyUsage has digitalSignature. */
  signsDocuments: boolean
  /** How many CAs may follow; `Infinity` without a constraint. */
  pathLength: number
}

const ECDSA_WITH_SHA384 = hexToBytes('300a06082a8648ce3d040303')
/** A SubjectPublicKeyInfo of secp384r1, up to the coordinates of its uncompressed point. */
const P384_KEY = hexToBytes('3076301006072a8648ce3d020106052b8104002203620004')

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseNitroCertificate(der: Uint8Array, label: string): NitroCertificate {
  const fields = parseCertificateFields(der, label)
  const { algorithm, spki, extensions } = fields
  if (!equalBytes(algorithm, ECDSA_WITH_SHA384)) throw badCertificate(label, 'signatureAlgorithm')
  if (!equalBytes(spki.subarray(0, P384_KEY.length), P384_KEY))
    throw badCertificate(label, 'publicKey')
  const { isCa, pathLength, usage } = readPurpose(extensions, label)
  return {
    fields,
    signsCertificates: isCa && (usage & USAGE.keyCertSign) !== 0,
    signsDocuments: !isCa && (usage & USAGE.digitalSignature) !== 0,
    pathLength,
  }
}
