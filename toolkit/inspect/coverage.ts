/** The Source row for every holder of the key, and the reviews that an inspection requires. @module */

import { PHRASES } from '../assessment/labels.ts'
import { type ReadImageConfig, readImageConfigs } from '../assessment/overrides.ts'
import { withoutReviews } from '../assessment/release.ts'
import {
  type Detail,
  passed,
  toReview,
  unknown,
  type Verdict,
  worstVerdict,
} from '../assessment/verdict.ts'
import { type AppFacts, type Assessed, comingOf, evaluateAll, runningOf } from './releases.ts'
import { type ImageSource, type ReviewEntry, type Row, rowOf } from './report.ts'
import { reviewKnownRisks, reviewStrictly } from './reviews.ts'
import { type SourceOptions, sourceRow } from './source.ts'

export type CoverageOptions = SourceOptions & {
  accepted: readonly string[]
  readImageConfig: ReadImageConfig
  /** Every setting that is not an attested image's own needs a review. */
  strict?: boolean | undefined
}

export type Coverage = {
  row: Row
  sources: ImageSource[]
  reviews: ReviewEntry[]
  unreviewed: Detail[]
  unattested: string[]
  /** The ids of the releases whose code passes only with a review. */
  reviewed: ReadonlySet<bigint>
  /** The same facts, in which a release that differs from its images needs a review. */
  app: AppFacts
}

/** @param holders - Every release that had, has or will get the key. */
export async function checkCoverage(
  app: AppFacts,
  holders: readonly Assessed[],
  options: CoverageOptions,
): Promise<Coverage> {
  const { accepted, repositories, strict } = options
  const images = [...new Set(holders.toReversed().flatMap((one) => one.images))].filter(Boolean)
  const containers = holders.flatMap((one) => one.workloads).flatMap((one) => one.containers)
  const reviewable = new Set(containers.map(({ image }) => image))
  const { row, sources, unattested } = await sourceRow(images, true, options, reviewable)
  const configs = await readImageConfigs(
    sources.map(({ image }) => image),
    options.readImageConfig,
  )
  const { entries, openSettings, reviewed, hasOpenImages, unreviewed } = (
    strict ? reviewStrictly : reviewKnownRisks
  )({
    holders,
    releases: app.releases,
    ahead: [...runningOf(app), ...comingOf(app)],
    attested: new Map(
      sources.map((one) => [one.image, { ...one, config: configs.get(one.image) }]),
    ),
    unattested: new Set(unattested),
    accepted,
  })
  const settle = (one: Assessed): Assessed => (strict ? withoutReviews(one) : one)
  const settled = new Map(
    holders.map((one) => [one, openSettings.has(one) ? withOpenReview(settle(one)) : settle(one)]),
  )
  const warnings = [
    ...(openSettings.size === 0 ? [] : ['Provenance does not cover the settings under review.']),
    ...(hasOpenImages ? [] : unattested.map((image) => `${image}: ${PHRASES.sourceUnknown}.`)),
  ]
  const verdict =
    row.result === 'passed'
      ? worstVerdict(
          evaluateSources(app, holders.map(settle), sources, repositories),
          hasOpenImages ? toReview('Such an image needs a review with its settings.') : undefined,
        )
      : row
  const reason = verdict === row ? row.reason : `${row.reason} ${verdict.reason}`.trim()
  return {
    row: rowOf(
      'Source',
      { result: verdict.result, reason, ...(verdict.needsReview && { needsReview: true }) },
      { details: row.details, required: row.required, warnings },
    ),
    sources,
    reviews: entries,
    unreviewed,
    unattested,
    reviewed: new Set([...reviewed].map(({ id }) => id)),
    app: replaceReleases(app, settled),
  }
}

/** Whether the checked images are all that the holders could run. */
function evaluateSources(
  app: AppFacts,
  holders: readonly Assessed[],
  sources: readonly ImageSource[],
  repositories: readonly string[],
): Verdict {
  const repositoriesOf = (release: Assessed | undefined): string[] =>
    sources.flatMap(({ image, repository }) => (release?.images.includes(image) ? repository : []))
  // If no current image has provenance, the newest image that has it names the repository.
  const current = repositoriesOf(app.current)
  const named = current.length > 0 ? current : sources.slice(0, 1).map((one) => one.repository)
  const worst = evaluateAll(holders, (one) => {
    const other = repositoriesOf(one).find((repository) => !named.includes(repository))
    return worstVerdict(
      // The rows Release and History say whether such a release fails.
      one.code.result === 'failed' ? unknown(one.code.reason) : one.code,
      other !== undefined && repositories.length === 0
        ? unknown(
            `was built from another repository, ${other}: name those that you trust with --repo`,
          )
        : undefined,
    )
  })
  return worstVerdict(
    passed(''),
    worst,
    app.completeness === 'gaps'
      ? unknown('Not every release that had the key is known.')
      : undefined,
  )
}

function withOpenReview(one: Assessed): Assessed {
  const review = toReview('has a command or settings that its provenance does not cover')
  return {
    ...one,
    code: worstVerdict(one.code, review),
    custody: worstVerdict(one.custody, review),
  }
}

function replaceReleases(app: AppFacts, changed: ReadonlyMap<Assessed, Assessed>): AppFacts {
  const update = (one: Assessed): Assessed => changed.get(one) ?? one
  const { releases, served, current, pending, kept } = app
  return {
    ...app,
    releases: releases.map(update),
    served: served.map(update),
    current: current && update(current),
    pending: pending && update(pending),
    kept: kept && { ...kept, release: kept.release && update(kept.release) },
  }
}
