/**
 * Path validation from Google's root, through exactly one intermediate, to a vTPM's attestation key.
 *
 * All intermediates have the same name, so verified intermediates are cached by their bytes. Dates
 * are compared on every use. CRLs are not read.
 * @module
 */
import { type KeyObject, verify } from 'node:crypto'
import { equalBytes } from '../../sdk/bytes.ts'
import type { CloudRoots } from '../cloud-tpm/types.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check } from '../evidence/types.ts'
import { readKey } from '../x509/fields.ts'
import { USAGE } from '../x509/purpose.ts'
import { createCachePerAnchors, hashParts } from '../x509/verification-cache.ts'
import {
  type GcpCertificate,
  type GcpInstance,
  hasP256Key,
  LEAF,
  parseGcpCertificate,
  readInstance,
} from './certificate.ts'
import { CHECKS } from './checks.ts'
import type { GcpTpmEvidence } from './wire.ts'

const CACHED_INTERMEDIATES = 64
const INTERMEDIATE = 'gcp_tpm.intermediate'
const ENDORSEMENT_KEY =
  'the certificate of the vTPM is for its endorsement key, not its attestation key'

/** A verified key. The period, in Unix seconds, is the one that its whole path shares. */
type Link = { key: KeyObject; subject: Uint8Array; notBefore: number; notAfter: number }

const intermediates = createCachePerAnchors<Link>(CACHED_INTERMEDIATES)

/**
 * The caller compares the period with its clock.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export function verifyGcpChain(
  { certificate, intermediate }: Pick<GcpTpmEvidence, 'certificate' | 'intermediate'>,
  anchors: CloudRoots,
  trace: Check[] = [],
): Link & GcpInstance {
  const log: CheckLog = createCheckLog(trace)
  const issuer = intermediates(anchors).get(hashParts([intermediate]), trace, () =>
    verifyIntermediate(Uint8Array.from(intermediate), anchors, log),
  )
  const leaf = parseGcpCertificate(certificate, LEAF)
  log.enforce(CHECKS.chainSignature, isIssuedBy(leaf, issuer), { algorithm: 'RSA with SHA-256' })
  // The endorsement key has the same issuer and subject. Only its key usage differs.
  const decrypts = (leaf.usage & (USAGE.keyEncipherment | USAGE.keyAgreement)) !== 0
  log.enforce(
    CHECKS.key,
    !leaf.isCa && leaf.usage === USAGE.digitalSignature && hasP256Key(leaf),
    { keyUsage: BigInt(leaf.usage) },
    decrypts ? ENDORSEMENT_KEY : undefined,
  )
  const instance = readInstance(leaf)
  log.enforce(CHECKS.instance, instance?.isProduction === true, { ...instance })
  return { ...linkOf(leaf, LEAF, issuer), ...instance }
}

function verifyIntermediate(der: Uint8Array, { roots }: CloudRoots, log: CheckLog): Link {
  const certificate = parseGcpCertificate(der, INTERMEDIATE)
  const root = roots
    .map((one) => linkOf(parseGcpCertificate(one, 'root'), 'root'))
    .find((one) => isIssuedBy(certificate, one))
  log.enforce(CHECKS.root, root !== undefined, { trusted: roots.length })
  const { isCa, usage } = certificate
  log.enforce(CHECKS.intermediate, isCa && (usage & USAGE.keyCertSign) !== 0, { isCa })
  return linkOf(certificate, INTERMEDIATE, root)
}

function isIssuedBy(
  { issuer, signed, signature }: GcpCertificate,
  { subject, key }: Link,
): boolean {
  return (
    equalBytes(issuer, subject) &&
    key.asymmetricKeyType === 'rsa' &&
    verify('sha256', signed, key, signature)
  )
}

function linkOf(
  { spki, subject, notBefore, notAfter }: GcpCertificate,
  label: string,
  issuer?: Link,
): Link {
  return {
    key: readKey(spki, label),
    subject,
    notBefore: Math.max(notBefore, issuer?.notBefore ?? notBefore),
    notAfter: Math.min(notAfter, issuer?.notAfter ?? notAfter),
  }
}
