/**
 * Appraises a pod's platform against the requirements in its release's publicEnv. A release can
 * only narrow what the operator allows. A requirement that the evidence says nothing about fails.
 * @module
 */

import { SNP_TCB_COMPONENTS, TCB_HINT } from '../../certs/amd/tcb-floor.ts'
import type { ReleaseDemand } from '../../policy/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { type CloudTpmPlatform, PLATFORMS, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import type { DecisionTrail } from './trail.ts'
import type { PlatformFacts } from './types.ts'

/** @throws EigenxError EVIDENCE_NOT_ALLOWED, TCB_TOO_OLD */
export function enforceAppraisal(
  trail: DecisionTrail,
  { appraisal = {} }: ReleaseDemand,
  { method, measurement, machine, cloud, tcbStatus, snpTcb }: PlatformFacts,
): void {
  const { methods, measurements, machines, tdxStatuses, minimumSnpTcb } = appraisal
  if (usesCloudTpm(method)) requireOptIn(trail, method, methods)
  requireListed(trail, 'release.methods', methods, method)
  requireListed(trail, 'release.measurements', measurements, measurement)
  const isCloudListed = cloud !== undefined && machines?.includes(cloud)
  requireListed(trail, 'release.machines', machines, isCloudListed ? cloud : machine)
  const statuses = tcbStatus === 'none' ? undefined : tdxStatuses
  requireListed(trail, 'release.tdx-statuses', statuses, tcbStatus)
  enforceMinimumSnpTcb(trail, minimumSnpTcb, snpTcb)
}

/**
 * Runs last, when all marks of the grant are known.
 * @throws EigenxError EVIDENCE_NOT_ALLOWED
 */
export function enforceRefusedMarks(trail: DecisionTrail, { appraisal = {} }: ReleaseDemand): void {
  const { refusedMarks } = appraisal
  const found = trail.marks.filter((mark) => refusedMarks?.includes(mark))
  const rule = { name: 'release.refused-marks', source: 'EIGENX_TEE_REFUSE_MARKS of the release' }
  const inputs = { marks: trail.marks, refused: refusedMarks ?? [] }
  if (refusedMarks === undefined) trail.skip(rule, inputs)
  else trail.expect(rule, found.length === 0, inputs, () => notAllowedByRelease(rule.name))
}

/** Otherwise an operator that enables the method would let the cloud impersonate every app. */
function requireOptIn(
  trail: DecisionTrail,
  method: CloudTpmPlatform,
  methods: readonly string[] = [],
): void {
  const { id, vendor } = PLATFORMS[method].cloudTpm
  const rule = { name: `release.${id}-opt-in`, source: 'EIGENX_TEE_METHODS of the release' }
  trail.expect(
    rule,
    methods.includes(method),
    { allowed: methods.join(', ').slice(0, 1024) },
    () =>
      new EigenxError(
        'EVIDENCE_NOT_ALLOWED',
        `The release has not opted in to ${method}, which trusts ${vendor}.`,
        { check: rule.name },
        { hint: `Publish a release whose EIGENX_TEE_METHODS names ${method}.` },
      ),
  )
}

function requireListed(
  trail: DecisionTrail,
  name: string,
  allowed: readonly string[] | undefined,
  actual: string | undefined,
): void {
  const rule = { name, source: 'publicEnv of the release' }
  const inputs = { actual: actual ?? 'none', allowed: (allowed ?? []).join(', ').slice(0, 1024) }
  if (allowed === undefined) trail.skip(rule, inputs)
  else
    trail.expect(rule, actual !== undefined && allowed.includes(actual), inputs, () =>
      notAllowedByRelease(name),
    )
}

const TCB = { name: 'release.minimum-snp-tcb', source: 'EIGENX_TEE_MINIMUM_SNP_TCB of the release' }

/**
 * Compares each component, as the operator's own floor does. An unlisted product line is refused.
 */
function enforceMinimumSnpTcb(
  trail: DecisionTrail,
  minimum: NonNullable<ReleaseDemand['appraisal']>['minimumSnpTcb'],
  platform: PlatformFacts['snpTcb'],
): void {
  if (minimum === undefined || platform === undefined) {
    trail.skip(TCB, { product: platform?.product ?? 'none' })
    return
  }
  const { product, tcb } = platform
  const floor = minimum.get(product)
  if (floor === undefined)
    trail.expect(TCB, false, { product, named: [...minimum.keys()] }, () =>
      notAllowedByRelease(TCB.name),
    )
  for (const component of SNP_TCB_COMPONENTS) {
    const [required, reported] = [floor[component] ?? 0, tcb[component] ?? 0]
    trail.expect(
      TCB,
      reported >= required,
      { product, component, reported, required },
      () =>
        new EigenxError(
          'TCB_TOO_OLD',
          `the platform's ${component} level ${reported} is below the release's ${required}`,
          { component, required, reported },
          { hint: TCB_HINT, stage: 'release' },
        ),
    )
  }
}

function notAllowedByRelease(check: string): EigenxError<'EVIDENCE_NOT_ALLOWED'> {
  return new EigenxError(
    'EVIDENCE_NOT_ALLOWED',
    'The release does not allow its key to such a platform.',
    { check },
    {
      hint: 'Start the pod on a platform that the publicEnv of the release names, or change the release.',
    },
  )
}
