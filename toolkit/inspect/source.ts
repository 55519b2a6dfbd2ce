/** The Source row: from which repository and commit each image was built. @module */
import * as z from 'zod'
import { parseImageReference, repositoryOf } from '../../policy/image.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { RESERVED_HOST } from '../assessment/overrides.ts'
import { failed, passed, unknown, type Verdict } from '../assessment/verdict.ts'
import { shortenDigest } from '../oci/placeholder.ts'
import { type Attached, createProvenanceReader, SLSA_PROVENANCE } from '../oci/referrers.ts'
import { count, type Detail, type ImageSource, type Row, row } from './report.ts'
import type { Build, Refusal, VerifyBundle } from './sigstore.ts'

const MAX_IMAGES = 1024
const CONCURRENT_IMAGES = 8
/** Images or repositories that the row's reason names. It counts the others. */
const MAX_NAMED = 3
/** Characters of one image's reason, which may quote its bundle or its registry. */
const MAX_REASON = 400

const Envelope = z.object({
  dsseEnvelope: z.object({
    payload: z.string(),
    payloadType: z.literal('application/vnd.in-toto+json'),
  }),
})
const Provenance = z.object({
  predicateType: z.literal(SLSA_PROVENANCE),
  subject: z.array(z.object({ digest: z.record(z.string(), z.string()) })),
})

export type SourceOptions = {
  /** As `parseRepository` returns them. Each image must come from one of them. */
  repositories: readonly string[]
  /** If given, no registry is queried. */
  bundles?: readonly unknown[] | undefined
  sigstoreRoot?: unknown
}

/** Provenance whose signature is verified when an image first needs it. */
type Statement = { subjects: ReadonlySet<string>; verify: () => Promise<Build | Refusal> }
type Found = Omit<Attached, 'bundles'> & { statements: readonly Statement[] }
/** Why an image has no verified source. */
type Problem = {
  image: string
  /** The provenance is invalid (`failed`), cannot be verified, or is absent (`missing`). */
  kind: Refusal['kind'] | 'missing'
  reason: string
}
/** What a problem means for the row. */
type Impact =
  /** The row passes, if the user accepts the image. */
  | 'acceptable'
  /** The row is `unknown`, because provenance that was not read may remove the problem. */
  | 'provisional'
  | 'unknown'
  | 'failed'
type RatedProblem = Problem & { impact: Impact }
type CheckedImages = {
  sources: ImageSource[]
  problems: Problem[]
  outages: Sources['outages']
  /** Images that may have provenance which their registry did not deliver. */
  unread: ReadonlySet<string>
}
export type Sources = {
  row: Row
  sources: ImageSource[]
  unattested: string[]
  /** For each image whose provenance an outage may hide, the cause. */
  outages: ReadonlyMap<string, string>
}

/** Takes `https://github.com/acme/app` or `acme/app`. */
export function parseRepository(text: string): string | undefined {
  const [, name] =
    /^(?:(?:https:\/\/)?github\.com\/)?([\w-]+\/[\w.-]+?)(?:\.git)?\/?$/i.exec(text) ?? []
  return name && `https://github.com/${name.toLowerCase()}`
}

/**
 * Verifies the build provenance of up to MAX_IMAGES images, and sums it up in the report's Source row.
 * @param isCompleteList - `images` are all that the pods run.
 * @param reviewable - Images that a user may accept without provenance. Those that have none are
 *   returned as `unattested`, and the caller must not pass the row before they are accepted.
 */
export async function sourceRow(
  images: readonly string[],
  isCompleteList: boolean,
  options: SourceOptions,
  reviewable: ReadonlySet<string> = new Set(),
): Promise<Sources> {
  const isRepositoryRequired = options.repositories.length > 0
  const checked = await checkImages(images.slice(0, MAX_IMAGES), options)
  const problems = checked.problems.map((problem) => ({
    ...problem,
    impact: impactOf(problem, checked, reviewable, isRepositoryRequired),
  }))
  const { result, reason } = decideResult(problems, checked, images.length, isCompleteList)

  return {
    row: row('Source', result, reason, {
      details: checked.sources.flatMap(describeSource),
      required: isRowRequired(checked, isRepositoryRequired),
    }),
    sources: checked.sources,
    unattested: problems.filter(({ impact }) => impact === 'acceptable').map(({ image }) => image),
    outages: checked.outages,
  }
}

/** Whether the Source row must pass for the app to be verified. */
function isRowRequired(
  { problems, unread }: CheckedImages,
  isRepositoryRequired: boolean,
): boolean {
  if (isRepositoryRequired) return true

  // An image with a failed bundle makes the row only `unknown` while another of its bundles is unread.
  // The row is then required, so that a registry cannot hide the failure by leaving a bundle unread.
  return problems.some(({ kind, image }) => kind === 'failed' && unread.has(image))
}

function impactOf(
  { kind, image }: Problem,
  { sources, unread }: CheckedImages,
  reviewable: ReadonlySet<string>,
  isRepositoryRequired: boolean,
): Impact {
  if (kind === 'missing' && reviewable.has(image)) {
    if (!isRepositoryRequired || sources.length > 0) return 'acceptable'
    // At least one image must be from the required repository. Only an unread one still can be.
    return unread.size > 0 ? 'provisional' : 'failed'
  }

  if (unread.has(image)) return 'provisional'
  if (kind === 'failed') return 'failed'
  // A format that this version cannot verify says nothing against the image, even with --repo.
  if (kind === 'unsupported') return 'unknown'
  return isRepositoryRequired ? 'failed' : 'unknown'
}

function decideResult(
  problems: readonly RatedProblem[],
  checked: CheckedImages,
  imageCount: number,
  isCompleteList: boolean,
): Verdict {
  const failing = problems.filter(({ impact }) => impact === 'failed')
  if (failing.length > 0) return failed(describe(failing))
  const undecided = problems.filter(
    ({ impact }) => impact === 'unknown' || impact === 'provisional',
  )
  if (undecided.length > 0) return unknown(describeUndecided(undecided, checked))

  if (imageCount > MAX_IMAGES)
    return unknown(`Only ${MAX_IMAGES} of ${imageCount} images were checked.`)
  if (!isCompleteList || imageCount === 0)
    return unknown('Not every image of the release is known.')

  // Only acceptable problems are left.
  return passed(`${describeBuilt(checked.sources)} ${describeMissing(problems)}`.trim())
}

async function checkImages(
  images: readonly string[],
  options: SourceOptions,
): Promise<CheckedImages> {
  const find = createFinder(options)
  const digests = new Set(images.map(digestOf))
  const outages = new Map<string, string>()
  const unread = new Set<string>()

  const outcomes = await mapConcurrently(images, async (image) => {
    const found = await find(image)
    // Also beside a valid bundle: the unread one may name another repository or commit.
    if (found.outage !== undefined) outages.set(image, found.outage)
    if (found.outage !== undefined || found.isUnread) unread.add(image)
    return checkImage(image, found, digests, options.repositories)
  })

  const sources = outcomes.flatMap((outcome) => ('kind' in outcome ? [] : outcome))
  const problems = outcomes.flatMap((outcome) => ('kind' in outcome ? outcome : []))
  return { sources, problems, outages, unread }
}

const describeSource = (source: ImageSource): Detail[] =>
  Object.entries(source).filter(([, value]) => value !== '')

/** Names the outages once, and then each problem that they do not explain. */
function describeUndecided(
  problems: readonly RatedProblem[],
  { outages, unread }: CheckedImages,
): string {
  const named = problems.filter(({ impact, kind, image }) => {
    if (impact !== 'provisional' || kind !== 'missing') return true
    // The provenance may only seem to be missing. Say why it was not read, unless an outage does.
    return unread.has(image) && !outages.has(image)
  })
  const unavailable = outages.size > 0 ? describeOutages([...outages.values()]) : ''
  return `${unavailable} ${describe(named)}`.trim()
}

function describeBuilt(sources: readonly ImageSource[]): string {
  if (sources.length === 0) return ''
  const named = nameSome(sources.map(({ repository }) => repository))
  return `GitHub Actions built ${count(sources.length, 'image')} from ${named}.`
}

function nameSome(all: readonly string[]): string {
  const names = [...new Set(all)]
  const more = names.length - MAX_NAMED
  return names.slice(0, MAX_NAMED).join(', ') + (more > 0 ? ` and ${more} more` : '')
}

const shortenReason = (reason: string): string =>
  reason.length > MAX_REASON ? `${reason.slice(0, MAX_REASON)}…` : reason

export const describeOutages = (causes: readonly string[]): string =>
  `A registry is unavailable, so try again later: ${nameSome(causes.map(shortenReason).sort())}.`

/** Without digests, because the review has them. */
function describeMissing(missing: readonly Problem[]): string {
  if (missing.length === 0) return ''
  const names = nameSome(missing.map(({ image }) => repositoryOf(image)))
  return `The source of ${names} is unknown: ${nameSome(missing.map(({ reason }) => shortenReason(reason)))}.`
}

/** Invalid provenance comes first. Releases share the names of their images, so digests are shown. */
function describe(problems: readonly Problem[]): string {
  const named = problems
    .toSorted((a, b) => Number(b.kind === 'failed') - Number(a.kind === 'failed'))
    .slice(0, MAX_NAMED)
    .map(({ image, reason }) => {
      const name = image.replace(/sha256:[0-9a-f]{64}$/, (digest) => shortenDigest(digest, ''))
      return `${name}: ${shortenReason(reason)}.`
    })
  const more = problems.length - named.length
  return [...named, ...(more > 0 ? [`${count(more, 'more image')} did not pass.`] : [])].join(' ')
}

async function checkImage(
  image: string,
  { statements, fault, outage, isUnread }: Found,
  digests: ReadonlySet<string>,
  repositories: readonly string[],
): Promise<ImageSource | Problem> {
  const digest = digestOf(image)
  const refusals: Refusal[] = []
  for (const { verify } of statements.filter(({ subjects }) => subjects.has(digest))) {
    const build = await verify()
    if ('kind' in build) refusals.push(build)
    else if (repositories.length === 0 || repositories.includes(build.repository.toLowerCase()))
      return { image, ...build }
    else refusals.push({ kind: 'failed', reason: `it was built from ${build.repository}` })
  }
  const [first] = refusals
  if (first !== undefined) {
    const { kind } = refusals.find((refusal) => refusal.kind === 'failed') ?? first
    const reasons = new Set(refusals.map(({ reason }) => reason))
    return { image, kind, reason: [...reasons].join('; ') }
  }
  // A stray statement is about none of the images that are being checked.
  const hasStray = statements.some(
    ({ subjects }) => ![...subjects].some((subject) => digests.has(subject)),
  )
  // A user can accept `missing`, so an unread bundle must not soften this failure to `missing`.
  if (hasStray && (fault === undefined || isUnread))
    return { image, kind: 'failed', reason: 'its provenance is for another digest' }
  const reason = outage ?? fault ?? 'no build provenance was found'
  return { image, kind: 'missing', reason }
}

/** Parses and verifies each bundle at most once, and loads the verifier for the first one. */
function createFinder({ bundles, sigstoreRoot }: SourceOptions): (image: string) => Promise<Found> {
  let verifier: Promise<VerifyBundle> | undefined
  const verify = async (bundle: unknown): Promise<Build | Refusal> => {
    verifier ??= import('./sigstore.ts').then((sigstore) =>
      sigstore.createBundleVerifier(sigstoreRoot),
    )
    return (await verifier)(bundle)
  }
  const toStatement = (bundle: unknown): Statement[] => {
    const subjects = subjectsOf(bundle)
    let outcome: Promise<Build | Refusal> | undefined
    return subjects ? [{ subjects, verify: () => (outcome ??= verify(bundle)) }] : []
  }
  if (bundles !== undefined) {
    const statements = bundles.flatMap(toStatement)
    return async () => ({ statements })
  }
  const read = createProvenanceReader()
  const fetchBundles = async (image: string): Promise<Attached> => {
    const reference = parseImageReference(image)
    if (reference?.digest === undefined)
      return { bundles: [], fault: 'it names no repository and digest' }
    if (RESERVED_HOST.test(reference.domain ?? ''))
      return { bundles: [], fault: 'an example registry has no provenance' }
    return read({ ...reference, digest: reference.digest })
  }
  return async (image) => {
    const { bundles: attached, ...faults } = await fetchBundles(image)
    return { statements: attached.flatMap(toStatement), ...faults }
  }
}

/** The results are in the order of the images. */
async function mapConcurrently<T>(
  images: readonly string[],
  work: (image: string) => Promise<T>,
): Promise<T[]> {
  const results: T[] = []
  const queue = images.entries()
  const drain = async (): Promise<void> => {
    for (const [at, image] of queue) results[at] = await work(image)
  }
  await Promise.all(Array.from({ length: CONCURRENT_IMAGES }, drain))
  return results
}

const digestOf = (image: string): string => /(?:^|@)(sha256:[0-9a-f]{64})$/.exec(image)?.[1] ?? ''

/** The library verifies the signature but does not read the statement. */
function subjectsOf(bundle: unknown): Set<string> | undefined {
  const payload = Envelope.safeParse(bundle).data?.dsseEnvelope.payload ?? ''
  const { data } = Provenance.safeParse(tryJson(Buffer.from(payload, 'base64')))
  return data && new Set(data.subject.map(({ digest }) => `sha256:${digest.sha256}`))
}
