/**
 * Verifies that a pod runs what the app's developer released: it evaluates the agent policy in the
 * attested initdata against the release that was read from the chain.
 * @module
 */

import type { BoundInitdata } from '../../certs/binding/launch.ts'
import { repositoryOf } from '../../policy/image.ts'
import { analyseFiles, judgeAnalysed, judgePin } from '../../policy/judge/judge.ts'
import { releaseDemand } from '../../policy/judge/release.ts'
import type { Finding, Initdata, PolicyVerdict, ReleaseDemand } from '../../policy/types.ts'
import type { AppDecision } from '../../sdk/chain/types.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { memoize } from '../../sdk/memoize.ts'
import { initdataCache } from './initdata.ts'
import type { DecisionTrail } from './trail.ts'
import type { AttestedInitdata } from './types.ts'

const requirementsOf = memoize(releaseDemand)

/**
 * Selects the release that the pod matches: the current one, or the previous one while it is still
 * valid. If both or neither match, it is the current one.
 */
export async function selectRelease(
  decision: AppDecision,
  trail: DecisionTrail,
  matches: (requirements: ReleaseDemand, release: AppDecision['release']) => boolean,
): Promise<AppDecision> {
  if (
    decision.previous === undefined ||
    matches(requirementsOf(decision.release), decision.release)
  )
    return decision
  const release = await decision.previous()
  if (release === undefined || !matches(requirementsOf(release), release)) return decision
  trail.marks.push('previous-release')
  return { ...decision, release }
}

/** Records the release and the block at which it was read. @returns The release's requirements. */
export function recordRelease(decision: AppDecision, trail: DecisionTrail): ReleaseDemand {
  const { release } = decision
  trail.release = { image: release.imageDigest, block: release.block.number.toString() }
  trail.pass(
    { name: 'chain.app-release', source: 'AppController, finalized and latest agree' },
    {
      status: decision.status,
      image: release.imageDigest,
      releaseBlock: release.block.number.toString(),
      decisionBlock: decision.block.number.toString(),
      decisionBlockHash: decision.block.hash,
    },
  )
  return requirementsOf(release)
}

/**
 * A release can require a stronger binding than the operator does. Requiring a weaker one only opts
 * in to self-asserted initdata, where the operator allows that.
 * @throws EigenxError BINDING_TOO_WEAK
 */
export function enforceBinding(
  trail: DecisionTrail,
  minBinding: ReleaseDemand['minBinding'],
  vouchedBy: BoundInitdata['vouchedBy'],
  needsOptIn: boolean,
): void {
  const binding = trail.binding ?? 'report_data'
  const isTooWeak =
    (minBinding === 'launch' && vouchedBy !== 'launch') ||
    (vouchedBy === 'self' && needsOptIn && minBinding !== 'report_data')
  trail.expect(
    { name: 'release.min-binding', source: 'EIGENX_TEE_MIN_BINDING of the release' },
    !isTooWeak,
    { binding, vouchedBy, release: minBinding ?? 'not set' },
    () =>
      new EigenxError(
        'BINDING_TOO_WEAK',
        'The initdata is anchored less strongly than this release allows.',
        { binding: vouchedBy === 'self' ? 'self-asserted' : binding, required: 'launch' },
        {
          hint:
            minBinding === 'launch'
              ? 'Boot a measured image where the launch anchors the initdata (HOST_DATA, MRCONFIGID, PCR 8).'
              : 'On platforms that do not anchor initdata at launch, release with EIGENX_TEE_MIN_BINDING=report_data.',
        },
      ),
  )
}

/** Whether the workload matches the release, and what pins it to the release. */
export type ReleaseVerdict = {
  allowed: boolean
  pinnedBy: PolicyVerdict['pinnedBy'] | 'image'
  findings: readonly Finding[]
}

/** Comparing a policy with the guard's table takes a third of the analysis, and only adds detail. */
const MAX_GUARDED_POLICY = 256 * 1024

/** Pods of one release send the same initdata, so its policy is evaluated only once. */
const verdicts = memoize((initdata: Initdata) => {
  const observed = analyseFiles(initdata.data, undefined, MAX_GUARDED_POLICY)
  initdataCache.addResult(initdata, observed)
  const evaluate = (allowDigestOnly: boolean) =>
    memoize((requirements: ReleaseDemand) => {
      const verdict = judgeAnalysed({ initdata, demand: requirements, allowDigestOnly }, observed)
      initdataCache.addResult(initdata, verdict.findings)
      return verdict
    })
  return { strict: evaluate(false), lax: evaluate(true) }
})

/** Parses the initdata only if the release's pins allow its hash. @throws as `initdata.parse` */
export function evaluatePolicy(
  initdata: AttestedInitdata,
  requirements: ReleaseDemand,
  allowDigestOnly: boolean,
): PolicyVerdict {
  return (
    judgePin(requirements, initdata) ??
    verdicts(initdata.parse())[allowDigestOnly ? 'lax' : 'strict'](requirements)
  )
}

/**
 * Evaluates the initdata and its policy.rego against the release.
 * @throws RELEASE_MISMATCH, POLICY_TOO_PERMISSIVE
 */
export function enforcePolicy(
  trail: DecisionTrail,
  initdata: AttestedInitdata,
  requirements: ReleaseDemand,
  allowDigestOnly: boolean,
): PolicyVerdict {
  const verdict = evaluatePolicy(initdata, requirements, allowDigestOnly)
  enforceVerdict(trail, verdict, requirements, {
    rules: verdict.analysis?.rules?.name ?? verdict.analysis?.rulesSha256 ?? 'none',
    source: 'policy.rego of the attested initdata',
    excess: 'The initdata allows more than the release.',
    hint: 'Run `eigenx-tee policy explain` on the initdata; `release prepare` writes one that is accepted.',
  })
  return verdict
}

export type VerdictTexts = { rules: string; source: string; excess: string; hint: string }

/**
 * Records a verdict, and throws unless it allows the workload.
 * @throws RELEASE_MISMATCH, POLICY_TOO_PERMISSIVE
 */
export function enforceVerdict(
  trail: DecisionTrail,
  verdict: ReleaseVerdict,
  requirements: ReleaseDemand,
  texts: VerdictTexts,
): void {
  trail.findings.push(...verdict.findings)
  trail.expect(
    { name: 'policy.release-enforced', source: texts.source },
    verdict.allowed,
    {
      rules: texts.rules,
      pinnedBy: verdict.pinnedBy ?? 'nothing',
      image: requirements.imageDigest,
    },
    () => refusalOf(verdict, requirements, texts),
  )
  if (verdict.pinnedBy === 'digest-only') trail.marks.push('digest-only')
}

function refusalOf(
  verdict: ReleaseVerdict,
  requirements: ReleaseDemand,
  texts: VerdictTexts,
): EigenxError {
  const refusals = verdict.findings.filter((finding) => finding.severity === 'refuse')
  const mismatch = refusals.find((finding) => MISMATCH_CODES.has(finding.code))
  if (mismatch !== undefined)
    return new EigenxError(
      'RELEASE_MISMATCH',
      'The pod does not run what is in the release.',
      { expected: requirements.imageDigest, actual: mismatch.message.slice(0, 256) },
      { hint: 'Release this image, or boot the pod with the initdata prepared for the release.' },
    )
  return new EigenxError(
    'POLICY_TOO_PERMISSIVE',
    texts.excess,
    {
      findings: refusals
        .slice(0, 32)
        .map(({ code, path, message }) => ({ code, path: path.slice(0, 256), message })),
    },
    { hint: texts.hint },
  )
}

/** Findings that mean a different workload, as opposed to a policy that allows too much. */
const MISMATCH_CODES: ReadonlySet<string> = new Set([
  'IMAGE_NOT_IN_RELEASE',
  'LAYERS_NOT_IN_RELEASE',
  'INITDATA_NOT_PINNED',
])

/** The repositories of a policy's images. Verdicts are cached, so this is cached with them. */
const repositoriesIn = memoize(({ analysis }: PolicyVerdict) =>
  (analysis?.containers ?? []).flatMap(({ image }) => {
    const repository = image === undefined ? '' : repositoryOf(image.reference)
    return image === undefined || repository === '' ? [] : [{ digest: image.digest, repository }]
  }),
)

/**
 * Compares the repository, if both the release and the policy name one. The digest already pins the
 * content; this refuses an image that is pulled from elsewhere.
 * @throws EigenxError RELEASE_MISMATCH
 */
export function enforceRegistry(
  trail: DecisionTrail,
  decision: AppDecision,
  verdict: PolicyVerdict,
): void {
  const expected = decision.release.registry
  const named = repositoriesIn(verdict)
    .filter(({ digest }) => digest === decision.release.imageDigest)
    .map(({ repository }) => repository)
  const other = named.find((repository) => repository !== expected)
  const rule = {
    name: 'release.registry',
    source: 'registry of the release, compared where both sides name one',
  }
  const inputs = {
    release: expected.slice(0, 256),
    policy: (other ?? named[0] ?? '').slice(0, 256),
  }
  if (expected === '' || named.length === 0) trail.skip(rule, inputs)
  else
    trail.expect(
      rule,
      other === undefined,
      inputs,
      () =>
        new EigenxError(
          'RELEASE_MISMATCH',
          'The image comes from another registry than the release names.',
          { expected: inputs.release, actual: inputs.policy },
          { stage: 'release' },
        ),
    )
}
