/**
 * Evidence of the method `gcp-snp-vtpm`: the JSON of `eigenx-snp`, plus `gcp_tpm`. The PCRs in
 * `gcp_tpm` are hex, and its other members are base64.
 * @module
 */
import { createHash } from 'node:crypto'
import * as z from 'zod'
import { bytesToHex, toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import type { SnpEvidence } from '../amd/verify.ts'
import { parseWireMembers, readSnpMembers, snpMembers } from '../amd/wire.ts'
import { ATTEST_LIMIT } from '../azure/tpm-quote.ts'
import type { CloudTpmFormat } from '../cloud-tpm/types.ts'
import { hexBytes } from '../evidence/appraisal.ts'
import { malformed, tooLarge } from '../evidence/checks.ts'
import { readBase64 } from '../evidence/wire-text.ts'
import { CERTIFICATE_LIMIT } from '../x509/pem.ts'

export const GCP_METHOD = 'gcp-snp-vtpm'
export const PCR_COUNT = 24
const SIGNATURE_BYTES = 64
const Pcrs = z.array(hexBytes(32)).length(PCR_COUNT)

/** A quote of a Compute Engine vTPM, with the certificates of its attestation key. */
export type GcpTpmEvidence = {
  /** TPMS_ATTEST. */
  quote: Uint8Array
  /** ECDSA r and s, 32 bytes each. */
  signature: Uint8Array
  /** The 24 registers of the SHA-256 bank. */
  pcrs: readonly Uint8Array[]
  /** DER, as is `intermediate`. */
  certificate: Uint8Array
  intermediate: Uint8Array
}
export type GcpEvidence = SnpEvidence & { tee: typeof GCP_METHOD; gcpTpm: GcpTpmEvidence }

/** The quote's extraData, which names the SNP report of 1184 bytes. */
export const gcpExtraData = (report: Uint8Array): Uint8Array =>
  new Uint8Array(createHash('sha256').update('eigenx-tee/gcp-vtpm/v1').update(report).digest())

export const GCP_FORMAT: CloudTpmFormat<GcpEvidence> = {
  parse: (bytes) => {
    const members = parseWireMembers(bytes)
    return { tee: GCP_METHOD, ...readSnpMembers(members), gcpTpm: readTpm(Object(members.gcp_tpm)) }
  },
  encode: (evidence) => {
    const { quote, signature, pcrs, certificate, intermediate } = evidence.gcpTpm
    const tpm = {
      quote: toBase64(quote),
      signature: toBase64(signature),
      pcrs: pcrs.map(bytesToHex),
      certificate: toBase64(certificate),
      intermediate: toBase64(intermediate),
    }
    return utf8ToBytes(JSON.stringify({ ...snpMembers(evidence), gcp_tpm: tpm }))
  },
  readPcrs: ({ gcpTpm }) => gcpTpm.pcrs,
}

function readTpm(members: Readonly<Record<string, unknown>>): GcpTpmEvidence {
  const read = (name: string, limit: number): Uint8Array => {
    const bytes = readBase64(members[name], `gcp_tpm.${name}`)
    if (bytes.length > limit) throw tooLarge(`gcp_tpm.${name}`, limit)
    return bytes
  }
  // The count comes first, so that a long list costs nothing.
  const pcrs = Object(members.pcrs).length === PCR_COUNT && Pcrs.safeParse(members.pcrs).data
  if (!pcrs)
    throw malformed(
      'gcp_tpm.pcrs',
      `gcp_tpm.pcrs is not ${PCR_COUNT} values of 64 lower-case hex digits`,
    )
  return {
    quote: read('quote', ATTEST_LIMIT),
    signature: read('signature', SIGNATURE_BYTES),
    pcrs,
    certificate: read('certificate', CERTIFICATE_LIMIT),
    intermediate: read('intermediate', CERTIFICATE_LIMIT),
  }
}
