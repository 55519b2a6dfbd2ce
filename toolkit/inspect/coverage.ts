/** The Source row for every holder of the key, and the reviews that an inspection asks for. @module */
import {
  listOverrides,
  type ReadImageConfig,
  readImageConfigs,
} from '../release/assessment/overrides.ts'
import {
  passed,
  type Review,
  toReview,
  unknown,
  worstVerdict,
} from '../release/assessment/verdict.ts'
import { type AppFacts, type Assessed, comingOf, judgeAll, runningOf } from './releases.ts'
import { type ImageSource, type ReviewEntry, type Row, rowOf } from './report.ts'
import { type SourceOptions, sourceRow } from './source.ts'

export type CoverageOptions = SourceOptions & {
  accepted: readonly string[]
  readImageConfig: ReadImageConfig
}

/** @param judged - Every release that had, has or will get the key. */
export async function checkCoverage(
  app: AppFacts,
  judged: readonly Assessed[],
  options: CoverageOptions,
): Promise<{ row: Row; sources: ImageSource[]; reviews: ReviewEntry[] }> {
  const { accepted, repositories } = options
  const images = [...new Set(judged.toReversed().flatMap((one) => one.images))].filter(Boolean)
  const { row, sources } = await sourceRow(images, true, options)
  // Without provenance there is nothing that a difference from the image could escape.
  const attested = sources.map(({ image }) => image)
  const configs = await readImageConfigs(attested, options.readImageConfig)
  const overrides = new Map(judged.map((one) => [one, listOverrides(one, configs)]))
  const ahead = [...runningOf(app), ...comingOf(app)]
  const reviews = listReviews(judged, accepted, (one) => [
    ...one.reviews.code,
    ...(ahead.includes(one) ? one.reviews.identity : []),
    ...(overrides.get(one) ?? []),
  ])
  if (row.result !== 'passed') return { row, sources, reviews }

  const repositoriesOf = (release: Assessed | undefined): string[] =>
    sources.flatMap(({ image, repository }) => (release?.images.includes(image) ? repository : []))
  const named = repositoriesOf(app.current)
  const worst = judgeAll(judged, (one) => {
    const other = repositoriesOf(one).find((repository) => !named.includes(repository))
    const isOpen = overrides.get(one)?.some(({ hash }) => !accepted.includes(hash))
    return worstVerdict(
      passed(''),
      // The rows Release and History say whether such a release fails.
      one.code.result === 'failed' ? unknown(one.code.reason) : one.code,
      other !== undefined && repositories.length === 0
        ? unknown(
            `was built from another repository, ${other}: name those that you trust with --repo`,
          )
        : undefined,
      isOpen ? toReview('has a command or settings that its provenance does not cover') : undefined,
    )
  })
  const verdict = worstVerdict(
    passed(row.reason),
    worst.result === 'passed' ? undefined : { ...worst, reason: `${row.reason} ${worst.reason}` },
    app.completeness === 'gaps'
      ? unknown('Not every release that had the key is known.')
      : undefined,
  )
  const { details, warnings, required } = row
  return { row: rowOf('Source', verdict, { details, warnings, required }), sources, reviews }
}

function listReviews(
  releases: readonly Assessed[],
  accepted: readonly string[],
  reviewsOf: (release: Assessed) => readonly Review[],
): ReviewEntry[] {
  const entries = new Map<string, ReviewEntry>()
  for (const release of releases)
    for (const review of reviewsOf(release)) {
      const ids = new Set(entries.get(review.hash)?.releases).add(String(release.id))
      const isAccepted = accepted.includes(review.hash)
      entries.set(review.hash, { ...review, releases: [...ids], isAccepted })
    }
  return [...entries.values()]
}
