/**
 * Evidence of the method `aws-snp-nitrotpm`: the JSON of `eigenx-snp`, plus `nitro_tpm`, the
 * attestation document in base64.
 * @module
 */

import { toBase64, utf8ToBytes } from '../../sdk/bytes.ts'
import type { SnpEvidence } from '../amd/verify.ts'
import { parseWireMembers, readSnpMembers, snpMembers } from '../amd/wire.ts'
import type { CloudTpmFormat } from '../cloud-tpm/types.ts'
import { tooLarge } from '../evidence/checks.ts'
import { readBase64 } from '../evidence/wire-text.ts'
import { DOCUMENT_LIMIT, parseNitroDocument } from './document.ts'

export type AwsEvidence = SnpEvidence & { nitroTpm: Uint8Array }

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseWireAwsEvidence(bytes: Uint8Array): AwsEvidence {
  const members = parseWireMembers(bytes)
  const nitroTpm = readBase64(members.nitro_tpm, 'nitro_tpm')
  if (nitroTpm.length > DOCUMENT_LIMIT) throw tooLarge('nitro_tpm', DOCUMENT_LIMIT)
  return { ...readSnpMembers(members), nitroTpm }
}

export function encodeWireAwsEvidence(evidence: AwsEvidence): Uint8Array {
  return utf8ToBytes(
    JSON.stringify({ ...snpMembers(evidence), nitro_tpm: toBase64(evidence.nitroTpm) }),
  )
}

export const AWS_FORMAT: CloudTpmFormat<{ tee: 'aws-snp-nitrotpm' } & AwsEvidence> = {
  parse: (bytes) => ({ tee: 'aws-snp-nitrotpm', ...parseWireAwsEvidence(bytes) }),
  encode: encodeWireAwsEvidence,
  readPcrs: ({ nitroTpm }) => parseNitroDocument(nitroTpm).pcrs ?? [],
}
