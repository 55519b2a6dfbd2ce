/**
 * Verifies a peer operator's evidence: a guest on genuine hardware has bound that operator's
 * encryption key.
 *
 * It is verified like a pod's, except for the launch measurement. Each operator set lists the
 * allowed ones itself (`epoch.attested`).
 * @module
 */

import { type ReportDataV3, reportDataV3 } from '../../certs/binding/report-data.ts'
import type { KeptEvidence } from '../../certs/kinds.ts'
import { METHODS, TEE_NAMES } from '../../certs/platforms.ts'
import { compareReportData } from '../../certs/verify.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { requireMethod } from './decide.ts'
import { factsOf, verifyAndAppraise } from './pod.ts'
import { startTrail } from './trail.ts'
import type { EvidenceDeps } from './types.ts'
import { completeEvidence } from './vcek.ts'

export type OperatorMachine = {
  /** For display, such as `AMD SEV-SNP`. */
  platform: string
  /** MEASUREMENT or MRTD, lower-case hex; `undefined` on Azure, where a paravisor was launched. */
  measurement: string | undefined
}

/**
 * @param nowSeconds - Unix seconds, for certificates and collateral.
 * @throws EigenxError METHOD_DISABLED, METHOD_NOT_READY, EVIDENCE_*, TCB_TOO_OLD,
 *   REPORT_DATA_MISMATCH
 */
export async function verifyOperator(
  deps: EvidenceDeps,
  claimed: ReportDataV3,
  evidence: KeptEvidence,
  nowSeconds: number,
): Promise<OperatorMachine> {
  const { settings } = deps
  requireMethod(deps, METHODS[evidence.tee])
  // The method trusts a cloud. A release may accept that for its own key, but not for the master key.
  if (usesCloudTpm(evidence.tee))
    throw new EigenxError('METHOD_DISABLED', `operators cannot attest with ${evidence.tee}`, {
      method: evidence.tee,
    })
  const trail = startTrail()
  const verifier = {
    ...deps,
    caller: claimed.operator,
    settings: { ...settings, ...settings.operators },
  }
  const complete = await completeEvidence(verifier, evidence, trail, nowSeconds)
  const claims = verifyAndAppraise(verifier, complete, trail, nowSeconds)
  compareReportData(claims, reportDataV3(settings.domain, claimed), 3, trail.checks)
  const measurement = 'hardware' in claims ? undefined : factsOf(claims).measurement
  return { platform: TEE_NAMES[claims.tee], measurement }
}
