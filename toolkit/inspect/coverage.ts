/**
 * Coverage: how much of an app's code and settings its images' build provenance accounts for.
 * The rest needs a review, which the user accepts by its hash. Until then it is "open".
 * A holder is a release that had, has or will get the app's key.
 * @module
 */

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
import { describeOutages, type SourceOptions, type Sources, sourceRow } from './source.ts'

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
  /** The settings that only `--strict` would put up for review. */
  strictOnlySettings: Detail[]
  /** The images without provenance that the user may accept. */
  unattested: string[]
  /** The ids of the releases whose code passes only with a review. */
  releaseIdsWithCodeReview: ReadonlySet<bigint>
  /** The same facts, in which a release that differs from its images needs a review. */
  app: AppFacts
}

type ReviewOutcome = ReturnType<typeof reviewStrictly>

const NOT_COVERED = toReview('has a command or settings that its provenance does not cover')
const BLOCKED_BY_OUTAGE = unknown('cannot be reviewed while a registry is unavailable')

/**
 * Checks the build provenance of an app's images, and lists what the user must review besides.
 * @param holders - The releases that had, have or will get the app's key.
 */
export async function checkCoverage(
  app: AppFacts,
  holders: readonly Assessed[],
  options: CoverageOptions,
): Promise<Coverage> {
  const provenance = await checkProvenance(holders, options)
  const { sources, unattested } = provenance
  const { configs, outages: configOutages } = await readImageConfigs(
    sources.map(({ image }) => image),
    options.readImageConfig,
  )

  const reviewHolders = options.strict ? reviewStrictly : reviewKnownRisks
  const outcome = reviewHolders({
    holders,
    releases: app.releases,
    // These releases run now, or will run after the pending upgrade.
    ahead: [...runningOf(app), ...comingOf(app)],
    attested: new Map(
      sources.map((source) => [source.image, { ...source, config: configs.get(source.image) }]),
    ),
    unattested: new Set(unattested),
    accepted: options.accepted,
  })

  const outages = [...provenance.outages.values(), ...configOutages]
  const reviews = listOfferedReviews(outcome.entries, holders, outages)
  const isBlockedByOutage = reviews.length < outcome.entries.length

  let row: Row
  if (isBlockedByOutage) {
    row = withOutages(provenance.row, outages)
  } else {
    const hasProvenancePassed = provenance.row.result === 'passed'
    const verdict = hasProvenancePassed
      ? judgeCoverage(app, holders, sources, outcome, options)
      : undefined
    const unreadConfigCount = sources.filter(({ image }) => configs.get(image) === undefined).length
    row = extendRow(provenance.row, verdict, unreadConfigCount, listWarnings(outcome, unattested))
  }

  return {
    sources,
    strictOnlySettings: outcome.strictOnlySettings,
    releaseIdsWithCodeReview: new Set([...outcome.releasesWithCodeReview].map(({ id }) => id)),
    row,
    reviews,
    // An image that an outage kept from being checked may have provenance after all.
    unattested: isBlockedByOutage
      ? unattested.filter((image) => !provenance.outages.has(image))
      : unattested,
    app: markHoldersAwaitingReview(app, holders, outcome, options, isBlockedByOutage),
  }
}

/** Valid provenance is not enough: the checked images must also be all that the holders could run. */
function judgeCoverage(
  app: AppFacts,
  holders: readonly Assessed[],
  sources: readonly ImageSource[],
  { hasOpenImages }: ReviewOutcome,
  { strict, repositories }: CoverageOptions,
): Verdict {
  const judged = holders.map((holder) => dropReviewsIfStrict(holder, strict))
  return worstVerdict(
    evaluateSources(app, judged, sources, repositories),
    hasOpenImages ? toReview('Such an image needs a review with its settings.') : undefined,
  )
}

/** Adds a verdict to each holder with settings that the user has yet to accept. */
function markHoldersAwaitingReview(
  app: AppFacts,
  holders: readonly Assessed[],
  { openSettings }: ReviewOutcome,
  { strict }: CoverageOptions,
  isBlockedByOutage: boolean,
): AppFacts {
  const verdictIfOpen = isBlockedByOutage ? BLOCKED_BY_OUTAGE : NOT_COVERED
  const replacements = new Map<Assessed, Assessed>()
  for (const holder of holders) {
    const verdict = openSettings.has(holder) ? verdictIfOpen : undefined
    replacements.set(holder, withVerdict(dropReviewsIfStrict(holder, strict), verdict))
  }
  return replaceReleases(app, replacements)
}

/** Strict reviews take the place of those that a release's own assessment asks for. */
const dropReviewsIfStrict = (holder: Assessed, isStrict = false): Assessed =>
  isStrict ? withoutReviews(holder) : holder

function checkProvenance(holders: readonly Assessed[], options: SourceOptions): Promise<Sources> {
  const newestFirst = holders.toReversed().flatMap((holder) => holder.images)
  const images = [...new Set(newestFirst)].filter(Boolean)

  const workloads = holders.flatMap((holder) => holder.workloads)
  const containers = workloads.flatMap((workload) => workload.containers)
  const reviewable = new Set(containers.map(({ image }) => image))
  const isCompleteList = true
  return sourceRow(images, isCompleteList, options, reviewable)
}

function listWarnings(
  { openSettings, hasOpenImages }: ReviewOutcome,
  unattested: readonly string[],
): string[] {
  const warnings: string[] = []
  if (openSettings.size > 0) warnings.push('Provenance does not cover the settings under review.')
  // Once they are accepted, the images without provenance remain as warnings.
  if (!hasOpenImages)
    for (const image of unattested) warnings.push(`${image}: ${PHRASES.sourceUnknown}.`)
  return warnings
}

/** @param coverageVerdict - If given, it replaces the row's result and adds to its reason. */
function extendRow(
  row: Row,
  coverageVerdict: Verdict | undefined,
  unreadConfigCount: number,
  warnings: string[],
): Row {
  const { result, needsReview } = coverageVerdict ?? row
  const sentences = [row.reason, coverageVerdict?.reason, describeUnread(unreadConfigCount)]
  const reason = sentences.filter(Boolean).join(' ')
  return rowOf(
    'Source',
    { result, reason, ...(needsReview && { needsReview: true }) },
    { details: row.details, required: row.required, warnings },
  )
}

/** A hash does not cover whether the configuration was read, so an earlier acceptance can still match. */
const describeUnread = (images: number): string | false =>
  images > 0 &&
  `The configuration of ${count(images, 'image')} could not be read, so no review shows whether the pod removes an image’s variable.`

/**
 * During a registry's outage, only reviews that are already accepted or have a stable hash are kept.
 * A hash is stable if it follows from a release alone. Any other depends on what the registries returned.
 */
function listOfferedReviews(
  reviews: ReviewEntry[],
  holders: readonly Assessed[],
  outages: readonly string[],
): ReviewEntry[] {
  if (outages.length === 0) return reviews

  const own = holders.flatMap((holder) => [...holder.reviews.code, ...holder.reviews.identity])
  const hashes = new Set(own.map(({ hash }) => hash))
  return reviews.filter(({ isAccepted, hash }) => isAccepted || hashes.has(hash))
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
  const expectedRepositories =
    current.length > 0 ? current : sources.slice(0, 1).map((source) => source.repository)
  const worst = evaluateAll(holders, (holder) => {
    const other = repositoriesOf(holder).find(
      (repository) => !expectedRepositories.includes(repository),
    )
    return worstVerdict(
      // The rows Release and History say whether such a release fails.
      holder.code.result === 'failed' ? unknown(holder.code.reason) : holder.code,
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

const withVerdict = (release: Assessed, verdict: Verdict | undefined): Assessed => ({
  ...release,
  code: worstVerdict(release.code, verdict),
  custody: worstVerdict(release.custody, verdict),
})

function replaceReleases(app: AppFacts, changed: ReadonlyMap<Assessed, Assessed>): AppFacts {
  const update = (release: Assessed): Assessed => changed.get(release) ?? release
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
