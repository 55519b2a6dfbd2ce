/**
 * Verifies a NitroTPM document and its binding to an SNP report.
 *
 * The Nitro hypervisor signs it, outside the SNP boundary. No hardware ties it to the report's
 * machine: the measured image does, by requesting documents only for reports that it fetched
 * itself.
 * @module
 */

import { verify } from 'node:crypto'
import { equalBytes } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import type { CloudTpmVerifier } from '../cloud-tpm/types.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check, NitroTpmClaims } from '../evidence/types.ts'
import { AWS_ANCHORS, type AwsTrustAnchors } from './anchors.ts'
import { awsUserData } from './binding.ts'
import { verifyNitroChain } from './chain.ts'
import { parseNitroDocument, signedBytes } from './document.ts'
import { AWS_RULES, IMPLIED_PCRS } from './policy.ts'
import type { AwsEvidence } from './wire.ts'

export const AWS_VERIFIER: CloudTpmVerifier<AwsEvidence> = {
  anchors: AWS_ANCHORS,
  verify: (evidence, anchors, nowSeconds, trace) => {
    const nitroTpm = verifyNitroTpm(evidence.nitroTpm, anchors, nowSeconds, trace)
    checkUserData(nitroTpm, evidence.report, trace)
    return { nitroTpm }
  },
  rules: AWS_RULES,
  implied: IMPLIED_PCRS,
  initdataRule: 'initdata.nitrotpm-pcr8',
}

/**
 * @param nowSeconds - Unix time at which the certificates must be valid.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export function verifyNitroTpm(
  bytes: Uint8Array,
  anchors: AwsTrustAnchors,
  nowSeconds: number,
  trace: Check[] = [],
): NitroTpmClaims {
  const log: CheckLog = createCheckLog(trace)
  const document = parseNitroDocument(bytes)
  const { moduleId, timestamp, pcrs, userData, nonce, publicKey, payload, signature } = document
  const key = verifyNitroChain(document, anchors, nowSeconds, log)
  log.enforce(
    'aws.document-signature',
    verify('sha384', signedBytes(payload), { key, dsaEncoding: 'ieee-p1363' }, signature),
    { algorithm: 'ECDSA P-384 with SHA-384' },
  )
  // Nitro Enclaves have the same root, and an enclave's creator chooses what it measures.
  log.enforce('aws.document-kind', pcrs !== undefined, { moduleId })
  const instanceId = moduleId.replace(/-tpm[0-9a-f]*$/, '').toLowerCase()
  return { instanceId, timestamp, pcrs, userData, nonce, publicKey }
}

/** @param report - 1184 bytes. @throws REPORT_DATA_MISMATCH */
export function checkUserData(
  { userData = new Uint8Array() }: Pick<NitroTpmClaims, 'userData'>,
  report: Uint8Array,
  trace: Check[] = [],
): void {
  const log: CheckLog = createCheckLog(trace)
  const expected = awsUserData(report)
  log.expect(
    'aws.user-data',
    equalBytes(userData, expected),
    { actual: userData, expected },
    () =>
      new EigenxError(
        'REPORT_DATA_MISMATCH',
        userData.length === 0
          ? 'the NitroTPM document has no user_data, so it names no SNP report'
          : 'the NitroTPM document was made for another SNP report',
        { version: 2 },
      ),
  )
}
