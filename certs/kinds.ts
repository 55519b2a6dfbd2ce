/**
 * Detects the kind of hardware evidence in a file or request, and parses it.
 * @module
 */

import { parseUtf8, utf8ToBytes } from '../sdk/bytes.ts'
import { MAX_ATTESTATION_BYTES } from '../sdk/wire/limits.ts'
import { PLATFORM_ROWS } from '../sdk/wire/platforms.ts'
import { parseAaSnpEvidence } from './amd/agent-json.ts'
import type { SnpEvidence } from './amd/verify.ts'
import { parseWireSnpEvidence } from './amd/wire.ts'
import { looksLikeNitroDocument } from './aws/document.ts'
import {
  type AzureSnpEvidence,
  type AzureTdxEvidence,
  parseAzureSnpEvidence,
  parseAzureTdxEvidence,
} from './azure/agent-json.ts'
import { type CloudEvidence, formatOf } from './cloud-tpm/formats.ts'
import { malformed } from './evidence/checks.ts'
import { type EvidenceObject, parseEvidenceJson } from './evidence/evidence-json.ts'
import { readEvidenceText } from './evidence/wire-text.ts'
import { parseAaTdxEvidence } from './intel/agent-json.ts'
import type { TdxEvidence } from './intel/verify.ts'
import { parseWireTdxEvidence } from './intel/wire.ts'
import type { Platform } from './platforms.ts'

export type Evidence =
  | ({ tee: 'snp' } & SnpEvidence)
  | ({ tee: 'tdx' } & TdxEvidence)
  | ({ tee: 'az-snp-vtpm' } & AzureSnpEvidence)
  | ({ tee: 'az-tdx-vtpm' } & AzureTdxEvidence)
  | CloudEvidence

/** Whether the evidence has a bare SEV-SNP report, whose VCEK a verifier may have to add. */
export const hasSnpReport = (evidence: Evidence): evidence is Extract<Evidence, SnpEvidence> =>
  'certificates' in evidence

/** Guesses the kind from untrusted JSON members; that kind's parser and verifier then decide. */
export function platformOfMembers(members: object): Platform | undefined {
  if ('td_quote' in members) return 'az-tdx-vtpm'
  if ('vcek' in members) return 'az-snp-vtpm'
  for (const row of PLATFORM_ROWS)
    if (row.cloudTpm && row.cloudTpm.member in members) return row.method
  if ('attestation_report' in members) return 'snp'
  return 'quote' in members ? 'tdx' : undefined
}

/** The field `attestation` of a request. @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseWireEvidence(tee: Platform, attestation: Uint8Array): Evidence {
  switch (tee) {
    case 'snp':
      return { tee, ...parseWireSnpEvidence(attestation) }
    case 'tdx':
      return { tee, ...parseWireTdxEvidence(attestation) }
    case 'az-snp-vtpm':
    case 'az-tdx-vtpm':
      // Azure's VMs send their agent's JSON.
      return parseAgentEvidence(tee, readEvidenceText(attestation, MAX_ATTESTATION_BYTES))
    default:
      return formatOf(tee).parse(attestation)
  }
}

/**
 * Parses the Attestation Agent's response.
 * @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export function parseAgentEvidence(tee: Platform, text: string): Evidence {
  switch (tee) {
    case 'snp':
      return { tee, ...parseAaSnpEvidence(text) }
    case 'tdx':
      return { tee, ...parseAaTdxEvidence(text) }
    case 'az-snp-vtpm':
      return { tee, ...parseAzureSnpEvidence(text) }
    case 'az-tdx-vtpm':
      return { tee, ...parseAzureTdxEvidence(text) }
    default:
      // No agent gives the evidence of a cloud TPM, so it has only the wire form.
      return formatOf(tee).parse(utf8ToBytes(text))
  }
}

/** Fits an agent's response with an untrimmed event log; operators accept less. */
const SAVED_EVIDENCE_LIMIT = 1024 * 1024
/** The offset and value of the TEE type in a TDX quote's header. */
const TEE_TYPE = { at: 4, tdx: 0x81 } as const
const REPORT_SIZE = 1184

/**
 * Saved evidence whose kind is recognised, and which is parsed lazily. `parse` throws
 * EVIDENCE_MALFORMED and INPUT_TOO_LARGE.
 */
export type KeptEvidence = { tee: Platform; parse: () => Evidence }

/**
 * @param bytes - An agent's response, the field `attestation` of a request, an SNP report or a TDX
 *   quote.
 * @param certificates - Additional DER certificates for a report.
 */
export function recogniseEvidence(
  bytes: Uint8Array,
  certificates: readonly Uint8Array[] = [],
): KeptEvidence {
  if (looksLikeNitroDocument(bytes)) return { tee: 'aws-snp-nitrotpm', parse: refuseLoneDocument }
  const text = parseUtf8(bytes) ?? ''
  if (!text.trimStart().startsWith('{')) {
    const isQuote = bytes.length !== REPORT_SIZE && bytes[TEE_TYPE.at] === TEE_TYPE.tdx
    return isQuote
      ? { tee: 'tdx', parse: () => ({ tee: 'tdx', quote: bytes }) }
      : { tee: 'snp', parse: () => ({ tee: 'snp', report: bytes, certificates }) }
  }
  const members = readMembers(text)
  const tee = platformOfMembers(members) ?? 'snp'
  return {
    tee,
    parse: () => {
      const evidence = isOfAgent(members)
        ? parseAgentEvidence(tee, text)
        : parseWireEvidence(tee, bytes)
      return hasSnpReport(evidence)
        ? { ...evidence, certificates: [...evidence.certificates, ...certificates] }
        : evidence
    },
  }
}

function refuseLoneDocument(): never {
  throw malformed('attestation_report', 'a NitroTPM document is evidence only with its SNP report')
}

/**
 * The agent's report is an object, whereas the wire format has base64. Its quote comes with a log
 * field.
 */
function isOfAgent(members: EvidenceObject): boolean {
  return 'quote' in members
    ? 'cc_eventlog' in members || 'aa_eventlog' in members
    : typeof members.attestation_report !== 'string'
}

/** Empty for invalid JSON; the evidence parser then reports the error. */
function readMembers(text: string): EvidenceObject {
  try {
    return parseEvidenceJson(text, 'evidence', SAVED_EVIDENCE_LIMIT)
  } catch {
    return {}
  }
}
