/**
 * Converts the Attestation Agent's JSON into the evidence that is sent to operators, for every TEE
 * type.
 *
 * The JSON's members select the parser, but only the signed bytes are trusted. Those are passed on
 * unchanged.
 * @module
 */

import { existsSync } from 'node:fs'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { parseOwnSnpReport } from '../amd/report.ts'
import { encodeWireSnpEvidence } from '../amd/wire.ts'
import { parseTpmQuote } from '../azure/tpm-quote.ts'
import { INITDATA_PCR } from '../binding/anchor.ts'
import { formatOf, isCloudEvidence } from '../cloud-tpm/formats.ts'
import { parseTdxQuote } from '../intel/quote.ts'
import { encodeWireTdxEvidence } from '../intel/wire.ts'
import {
  type Evidence as KnownEvidence,
  parseAgentEvidence as parsePlatform,
  platformOfMembers,
} from '../kinds.ts'
import { ANCHORS, type Platform, TEE_NAMES } from '../platforms.ts'
import { keepKnownMembers } from './known-members.ts'

/** Azure's evidence keeps the known members of the agent's JSON, which operators accept as they are. */
export type Evidence = Exclude<KnownEvidence, AzureEvidence> | (AzureEvidence & { json: string })
type AzureEvidence = Extract<KnownEvidence, { tee: 'az-snp-vtpm' | 'az-tdx-vtpm' }>

export type SignedFields = {
  /** REPORT_DATA, 64 bytes; on Azure the quote's nonce, which is `azureNonce` of it. */
  reportData: Uint8Array
  /** The initdata digest of the launch, set by the host, or in a cloud by the guest. */
  anchor: { field: (typeof ANCHORS)[Platform]; value: Uint8Array }
}

/** @throws EigenxError AGENT_PROTOCOL, NOT_IN_TEE */
export function parseAgentEvidence(text: string): Evidence {
  const members = readMembers(text)
  const kind = platformOfMembers(members)
  if (kind === undefined) {
    // The agent uses its sample attester outside a TEE.
    if ('svn' in members) throw explainSample()
    throw protocolError('the evidence is not of a kind that operators accept')
  }
  try {
    const json = keepKnownMembers(kind, text)
    const evidence = { ...parsePlatform(kind, json), json }
    readSignedFields(evidence)
    return evidence
  } catch (cause) {
    if (!isEigenxError(cause)) throw cause
    throw protocolError(`the evidence is not ${TEE_NAMES[kind]} evidence: ${cause.shortMessage}`, {
      cause,
    })
  }
}

/**
 * Parses only; no signature is verified.
 * @throws EigenxError EVIDENCE_MALFORMED
 */
export function readSignedFields(evidence: Evidence): SignedFields {
  if (evidence.tee === 'snp') {
    const { reportData, hostData } = parseOwnSnpReport(evidence.report)
    return { reportData, anchor: { field: ANCHORS.snp, value: hostData } }
  }
  if (evidence.tee === 'tdx') {
    const { reportData, mrConfigId } = parseTdxQuote(evidence.quote).report
    return { reportData, anchor: { field: ANCHORS.tdx, value: mrConfigId } }
  }
  if (isCloudEvidence(evidence)) {
    const value = formatOf(evidence.tee).readPcrs(evidence)[INITDATA_PCR] ?? new Uint8Array()
    const { reportData } = parseOwnSnpReport(evidence.report)
    return { reportData, anchor: { field: ANCHORS[evidence.tee], value } }
  }
  const { message, pcrs } = evidence.quote
  const value = pcrs[INITDATA_PCR] ?? new Uint8Array()
  return {
    reportData: parseTpmQuote(message).extraData,
    anchor: { field: ANCHORS[evidence.tee], value },
  }
}

/** Encodes evidence in the wire format of its attestation method. */
export function encodeEvidence(evidence: Evidence): Uint8Array {
  if (evidence.tee === 'snp') return encodeWireSnpEvidence(evidence)
  if (isCloudEvidence(evidence)) return formatOf(evidence.tee).encode(evidence)
  return evidence.tee === 'tdx' ? encodeWireTdxEvidence(evidence) : utf8ToBytes(evidence.json)
}

function readMembers(text: string): object {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null ? value : {}
  } catch {
    throw protocolError('the evidence is not JSON')
  }
}

/** The error for a malformed response from the agent or another source of evidence. */
export function protocolError(
  reason: string,
  {
    hint,
    cause,
    source = 'Attestation Agent',
  }: { hint?: string; cause?: unknown; source?: string } = {},
): EigenxError<'AGENT_PROTOCOL'> {
  return new EigenxError('AGENT_PROTOCOL', `${source}: ${reason}`, { reason }, { hint, cause })
}

/** The agent reports only that it failed; the reason is in its log. */
export const AGENT_LOG =
  'The reason is in the log of the Attestation Agent: `journalctl -u attestation-agent` in a podVM, the console of the guest under Kata.'

const DRIVERS = [
  ['/sys/devices/platform/sev-guest', 'AMD SEV-SNP'],
  ['/sys/class/misc/tdx_guest', 'Intel TDX'],
] as const

/** Agents fall back to the sample attester if they were not built for this TEE. */
export function explainSample(exists: (path: string) => boolean = existsSync): EigenxError {
  const driver = DRIVERS.find(([path]) => exists(path))
  if (driver === undefined)
    return notInTee(
      `the Attestation Agent gives sample evidence, and the kernel has neither ${DRIVERS.map(([path]) => path).join(' nor ')}`,
    )
  return protocolError(
    `it gives sample evidence on ${driver[1]}: it was built without the attester for it`,
    { hint: 'Use a guest image whose agent is built for this processor.' },
  )
}

/** @param afterMs - The timeout that expired. */
export function attesterHangs(afterMs: number): EigenxError<'TIMEOUT'> {
  return new EigenxError(
    'TIMEOUT',
    `the Attestation Agent produced no evidence within ${afterMs} ms`,
    { what: 'Attestation Agent', afterMs },
    { hint: AGENT_LOG },
  )
}

export function notInTee(found: string): EigenxError<'NOT_IN_TEE'> {
  return new EigenxError(
    'NOT_IN_TEE',
    `${found}: this guest is not a TEE`,
    {},
    {
      hint: 'Check the runtime class, that the machine supports SEV-SNP or TDX, and that the guest’s kernel has the driver. A podVM must be built with TEE_PLATFORM. On a laptop, use the simulator.',
    },
  )
}
