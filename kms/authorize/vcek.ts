/** Completes SEV-SNP evidence that lacks its VCEK, before it is verified like any other. @module */

import { type VcekId, vcekFileName, vcekUrl } from '../../certs/amd/vcek.ts'
import type { KeptEvidence } from '../../certs/kinds.ts'
import { findMissingVcek, readClaimsWithoutVcek, withVcek } from '../../certs/missing-vcek.ts'
import { appraiseEvidence } from '../../certs/verify.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import type { DecisionTrail } from './trail.ts'
import type { EvidenceDeps, VcekLookup } from './types.ts'

const RETRY_AFTER_SECONDS = 2

/**
 * @throws EigenxError COLLATERAL_UNAVAILABLE; EVIDENCE_MALFORMED, INPUT_TOO_LARGE;
 *   EVIDENCE_NOT_ALLOWED or TCB_TOO_OLD for a report that would be refused even if genuine
 */
export async function completeEvidence(
  deps: EvidenceDeps,
  lazy: KeptEvidence,
  trail: DecisionTrail,
  nowSeconds: number,
): Promise<KeptEvidence> {
  const { anchors, settings, findVcek, caller = '' } = deps
  if (PLATFORMS[lazy.tee].processor !== 'snp' || findVcek === undefined) return lazy
  trail.enter('evidence')
  const evidence = lazy.parse()
  const missing = findMissingVcek(evidence, anchors)
  if (missing === undefined) return { ...lazy, parse: () => evidence }

  const { report } = missing
  const ids = admissible(missing.ids, ({ product }) => {
    const claims = readClaimsWithoutVcek(evidence, { report, product }, deps, nowSeconds)
    appraiseEvidence(claims, settings, nowSeconds)
  })
  const found = asOf(await findVcek(ids, report, caller), nowSeconds)
  const url = ids.map((id) => vcekUrl(id)).join(' ')
  const rule = { name: 'snp.vcek-lookup', source: 'VCEK folder or AMD KDS' }
  if (!('vcek' in found)) trail.expect(rule, false, { url }, () => noVcek(ids, found))
  trail.pass(rule, { url })
  return { ...lazy, parse: () => withVcek(evidence, found.vcek.der) }
}

function noVcek(
  ids: readonly VcekId[],
  found: Exclude<VcekLookup, { vcek: unknown }>,
): EigenxError {
  return new EigenxError(
    'COLLATERAL_UNAVAILABLE',
    `no VCEK for this chip and TCB: ${found.reason}`,
    {
      files: ids.map(vcekFileName).join(' '),
      ...(found.isTemporary && { retryAfterSeconds: RETRY_AFTER_SECONDS }),
    },
    {
      hint: 'The operator needs access to the AMD KDS (attestation.fetch_vceks), or must add the VCEK with `eigenx-tee kms collateral import`.',
    },
  )
}

/** No fetch is spent on a chip, image or TCB that the operator does not serve. */
function admissible(ids: readonly VcekId[], appraise: (id: VcekId) => void): VcekId[] {
  let refusal: unknown
  const admitted = ids.filter((id) => {
    try {
      appraise(id)
      return true
    } catch (error) {
      refusal = error
      return false
    }
  })
  if (admitted.length === 0) throw refusal
  return admitted
}

/** A certificate issued for this very request can be younger than the request. */
function asOf(found: VcekLookup, nowSeconds: number): VcekLookup {
  const isEarly = 'vcek' in found && nowSeconds < found.vcek.notBefore
  return isEarly ? { reason: 'its certificate is not valid yet', isTemporary: true } : found
}
