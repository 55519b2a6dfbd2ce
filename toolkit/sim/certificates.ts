/**
 * What the simulated vendors have in common: pods that are launched, keys, certificates and
 * signatures.
 * @module
 */
import { DAY_SECONDS } from '../../sdk/time.ts'
import 'reflect-metadata'
import { type KeyObject, sign } from 'node:crypto'
import { type X509CertificateCreateWithKeyParams, X509CertificateGenerator } from '@peculiar/x509'

export const YEAR_SECONDS = 365 * DAY_SECONDS

/** The launch parameters that differ between two pods on one machine. */
export type Launch = {
  /**
   * The host's value for HOST_DATA or MRCONFIGID, before it is truncated or zero-padded.
   */
  digest: Uint8Array
  /** The host may debug the guest. */
  debug: boolean
  /** Another guest image than the default, by its MEASUREMENT, MRTD or PCR 4. */
  measurement?: Uint8Array | undefined
  /** The 24 PCRs of a real TPM, which a cloud signs in place of those for `digest` and `measurement`. */
  pcrs?: readonly Uint8Array[] | undefined
  /** The key that signed the ID block of an SEV-SNP guest. */
  idKeyDigest?: Uint8Array
}

export type Processor = {
  /** The Attestation Agent's response. @param reportData - 64 bytes. */
  attest: (launch: Launch, reportData: Uint8Array) => string
}

/** The dates are Unix seconds. */
export type CertificateFields = Omit<
  X509CertificateCreateWithKeyParams,
  'notBefore' | 'notAfter'
> & { notBefore: number; notAfter: number }

/** @returns DER. */
export async function makeCertificate(fields: CertificateFields): Promise<Uint8Array> {
  const certificate = await X509CertificateGenerator.create({
    ...fields,
    notBefore: new Date(fields.notBefore * 1000),
    notAfter: new Date(fields.notAfter * 1000),
  })
  return new Uint8Array(certificate.rawData)
}

export function makeKeys(namedCurve: 'P-256' | 'P-384'): Promise<CryptoKeyPair> {
  return crypto.subtle.generateKey({ name: 'ECDSA', namedCurve }, true, ['sign', 'verify'])
}

/** @returns r || s. */
export function signRaw(hash: 'sha256' | 'sha384', bytes: Uint8Array, key: KeyObject): Uint8Array {
  return Uint8Array.from(sign(hash, bytes, { key, dsaEncoding: 'ieee-p1363' }))
}
