/** The checks of a Compute Engine vTPM's evidence. @module */
import type { Rule } from '../evidence/checks.ts'

const PAGE = 'docs/explanation/protocol.md'
const QUOTE = 'TCG TPM 2.0 Library, TPM2_Quote'

export const CHECKS = {
  root: {
    name: 'gcp.root',
    source: 'pinned trust anchors',
    message: 'the intermediate certificate of the vTPM is not issued by a trusted root',
    hint: 'Simulated instances have a root of their own; production trusts only Google’s EK/AK CA Root.',
  },
  intermediate: {
    name: 'gcp.intermediate',
    source: 'RFC 5280, 6.1.4',
    message: 'the intermediate certificate of the vTPM is not a CA with keyCertSign',
  },
  chainSignature: {
    name: 'gcp.chain-signature',
    source: 'RFC 5280, 6.1.3',
    message: 'the certificate of the vTPM is not issued by its intermediate',
  },
  validity: {
    name: 'gcp.chain-validity',
    source: 'RFC 5280, 4.1.2.5',
    message: 'a certificate of the vTPM has expired, or is not valid yet',
  },
  key: {
    name: 'gcp.attestation-key',
    source: 'RFC 5280, 4.2.1.3',
    message: 'the certificate of the vTPM is not for a P-256 attestation key that only signs',
  },
  instance: {
    name: 'gcp.instance',
    source: PAGE,
    message: 'the certificate of the vTPM names no production instance of Compute Engine',
  },
  quoteSignature: {
    name: 'gcp.quote-signature',
    source: QUOTE,
    message: 'the quote is not signed by the certified attestation key',
  },
  pcrs: {
    name: 'gcp.quote-pcrs',
    source: QUOTE,
    message: 'the quote does not cover exactly the 24 PCRs of the evidence',
  },
  technology: {
    name: 'gcp.technology',
    source: PAGE,
    hint: 'Use an N2D machine type with GCP_CONFIDENTIAL_TYPE=SEV_SNP.',
  },
  extraData: { name: 'gcp.extra-data', source: PAGE },
  initdata: { name: 'initdata.gcp-pcr8', source: PAGE },
} as const satisfies Record<string, Rule>
