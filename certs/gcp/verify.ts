/**
 * Verifies the quote of a Compute Engine vTPM, and its binding to an SNP report.
 *
 * Google runs the vTPM outside the SNP boundary. No hardware ties the quote to the report's machine:
 * the measured helper does, by requesting quotes only for reports that it fetched itself.
 * @module
 */
import { createHash, verify } from 'node:crypto'
import { concatBytes, equalBytes } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { PRODUCTS } from '../amd/tcb-floor.ts'
import { parseTpmQuote } from '../azure/tpm-quote.ts'
import type { CloudRoots, CloudTpmVerifier } from '../cloud-tpm/types.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check, CloudTpmClaims } from '../evidence/types.ts'
import { describeTime } from '../x509/certificate.ts'
import { GCP_ANCHORS } from './anchors.ts'
import { verifyGcpChain } from './chain.ts'
import { CHECKS } from './checks.ts'
import { findOtherTechnology } from './firmware.ts'
import { GCP_RULES, IMPLIED_PCRS } from './policy.ts'
import {
  GCP_METHOD,
  type GcpEvidence,
  type GcpTpmEvidence,
  gcpExtraData,
  PCR_COUNT,
} from './wire.ts'

/** A certificate is as young as its instance. */
const CLOCK_SKEW_SECONDS = 60

export const GCP_VERIFIER: CloudTpmVerifier<GcpEvidence> = {
  anchors: GCP_ANCHORS,
  verify: ({ gcpTpm, report }, anchors, nowSeconds, trace) => {
    const log: CheckLog = createCheckLog(trace)
    const { extraData: actual, ...cloudTpm } = verifyGcpTpm(gcpTpm, anchors, nowSeconds, trace)
    const expected = gcpExtraData(report)
    log.expect(
      CHECKS.extraData,
      equalBytes(actual, expected),
      { actual, expected },
      () =>
        new EigenxError(
          'REPORT_DATA_MISMATCH',
          'the quote of the vTPM was made for another SNP report',
          { version: 2 },
        ),
    )
    return { cloudTpm }
  },
  rules: GCP_RULES,
  implied: IMPLIED_PCRS,
  // Google has SEV-SNP only on Milan, which operators may refuse for the other methods.
  ownProducts: PRODUCTS,
  initdataRule: CHECKS.initdata,
}

/**
 * Verifies the certificates and the quote. `GCP_RULES` then decide which PCRs are allowed.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE; EVIDENCE_NOT_ALLOWED for a VM that
 *   is known to lack SEV-SNP, whatever an operator lists
 */
export function verifyGcpTpm(
  evidence: GcpTpmEvidence,
  anchors: CloudRoots,
  nowSeconds: number,
  trace: Check[] = [],
): CloudTpmClaims & { extraData: Uint8Array } {
  const log: CheckLog = createCheckLog(trace)
  const { quote, signature, pcrs } = evidence
  const { key, notBefore, notAfter, instanceId, project, zone } = verifyGcpChain(
    evidence,
    anchors,
    trace,
  )
  log.enforce(
    CHECKS.validity,
    notBefore - CLOCK_SKEW_SECONDS <= nowSeconds && nowSeconds <= notAfter,
    {
      notBefore: describeTime(notBefore),
      notAfter: describeTime(notAfter),
      now: describeTime(nowSeconds),
    },
  )
  log.enforce(
    CHECKS.quoteSignature,
    signature.length === 64 &&
      verify('sha256', quote, { key, dsaEncoding: 'ieee-p1363' }, signature),
    { algorithm: 'ECDSA P-256 with SHA-256' },
  )
  const { pcrs: selected, pcrDigest: quoted, extraData } = parseTpmQuote(quote)
  const computed = createHash('sha256')
    .update(concatBytes(...pcrs))
    .digest()
  const isWhole = selected.length === PCR_COUNT && pcrs.every(({ length }) => length === 32)
  log.enforce(CHECKS.pcrs, isWhole && equalBytes(quoted, computed), {
    selected: selected.length,
    quoted,
    computed,
  })
  const [pcr0 = new Uint8Array()] = pcrs
  const other = findOtherTechnology(pcr0)
  log.allow(
    CHECKS.technology,
    other === undefined,
    { pcr0 },
    `PCR 0 shows ${other}, and the method needs SEV-SNP`,
  )
  return { platform: GCP_METHOD, instanceId, project, zone, pcrs, extraData }
}
