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
import { count, type ImageSource, type ReviewEntry, type Row, rowOf } from './report.ts'
import { reviewKnownRisks, reviewStrictly } from './reviews.ts'
import { describeOutages, type SourceOptions, sourceRow } from './source.ts'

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
  const source = await sourceRow(images, true, options, reviewable)
  const { row, sources, unattested } = source
  const { configs, outages } = await readImageConfigs(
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
  const withOpenSettings = (verdict: Verdict): AppFacts =>
    replaceReleases(
      app,
      new Map(
        holders.map((one) => [
          one,
          withVerdict(settle(one), openSettings.has(one) ? verdict : undefined),
        ]),
      ),
    )
  const common = { sources, unreviewed, reviewed: new Set([...reviewed].map(({ id }) => id)) }
  const causes = [...source.outages.values(), ...outages]
  const offered = causes.length > 0 ? keepStableReviews(entries, holders) : entries
  if (offered.length < entries.length)
    return {
      ...common,
      row: withOutages(row, causes),
      reviews: offered,
      unattested: unattested.filter((image) => !source.outages.has(image)),
      app: withOpenSettings(unknown('cannot be reviewed while a registry is unavailable')),
    }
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
  const unread = sources.filter(({ image }) => configs.get(image) === undefined)
  const reason = [row.reason, verdict !== row && verdict.reason, describeUnread(unread.length)]
    .filter(Boolean)
    .join(' ')
  return {
    row: rowOf(
      'Source',
      { result: verdict.result, reason, ...(verdict.needsReview && { needsReview: true }) },
      { details: row.details, required: row.required, warnings },
    ),
    ...common,
    reviews: entries,
    unattested,
    app: withOpenSettings(toReview('has a command or settings that its provenance does not cover')),
  }
}

/** A hash does not cover whether the configuration was read, so an earlier acceptance can still match. */
const describeUnread = (images: number): string | false =>
  images > 0 &&
  `The configuration of ${count(images, 'image')} could not be read, so no review shows whether the pod removes an image’s variable.`

/**
 * The reviews that are accepted, or that follow from a release alone. The hash of any other review
 * depends on what the registries returned, and may be another one after an outage.
 */
function keepStableReviews(
  entries: readonly ReviewEntry[],
  holders: readonly Assessed[],
): ReviewEntry[] {
  const own = holders.flatMap(({ reviews }) => [...reviews.code, ...reviews.identity])
  const hashes = new Set(own.map(({ hash }) => hash))
  return entries.filter(({ isAccepted, hash }) => isAccepted || hashes.has(hash))
}

function withOutages(row: Row, causes: readonly string[]): Row {
  const reason = describeOutages(causes)
  if (row.result === 'passed') return { ...row, result: 'unknown', reason }
  return row.reason.includes(reason) ? row : { ...row, reason: `${row.reason} ${reason}` }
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

const withVerdict = (one: Assessed, verdict: Verdict | undefined): Assessed => ({
  ...one,
  code: worstVerdict(one.code, verdict),
  custody: worstVerdict(one.custody, verdict),
})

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
