/** The reviews that an inspection requires, by default and with `--strict`. Pure. @module */
import { createHash } from 'node:crypto'
import { reviewAccess, reviewOverrides } from '../assessment/container.ts'
import { compareContainer, linesOf, runsAsBuilt } from '../assessment/differences.ts'
import { listWalletVariables } from '../assessment/guarded.ts'
import type { Line } from '../assessment/labels.ts'
import type { Container } from '../assessment/policy-data.ts'
import { parseVariable } from '../assessment/variables.ts'
import {
  type Detail,
  type Review,
  reviewOf,
  uniqueLines,
  withoutLines,
} from '../assessment/verdict.ts'
import { type History, type Step, walkHistory } from './history.ts'
import type { Assessed } from './releases.ts'
import type { ReviewEntry } from './report.ts'
import { type Choices, describeChange, describeStep, explain } from './review-text.ts'

export type ReviewInput = History & {
  /** Those that are served now, or after the pending upgrade. */
  ahead: readonly Assessed[]
  /** The images without provenance that the user may accept. */
  unattested: ReadonlySet<string>
  accepted: readonly string[]
}

export type Reviews = {
  entries: ReviewEntry[]
  /** The releases that differ from their images in a way that the user has not accepted. */
  openSettings: ReadonlySet<Assessed>
  /** The releases whose code passes only with a review, accepted or not. */
  releasesWithCodeReview: ReadonlySet<Assessed>
  /** Whether an image without provenance has not been accepted. */
  hasOpenImages: boolean
  /** What only `--strict` would put up for review. */
  strictOnlySettings: Detail[]
}

/**
 * One review for all holders: the oldest settings in full, then what each step changes. The hash from
 * before a change still accepts the releases up to that change.
 */
export function reviewStrictly(input: ReviewInput): Reviews {
  const { unattested, accepted } = input
  const digest = createHash('sha256').update('eigenx-tee/strict-review/1')
  const needed = new Map<Assessed, number>()
  const hashes: string[] = []
  const parts: { step: Step; before: Choices; after: Choices; position: number }[] = []
  let previous: Settings = { choices: [], text: '' }
  for (const step of walkHistory(input)) {
    const { choices, text } = settingsOf(step)
    if (choices.length === 0) continue
    if (text !== previous.text) {
      // An app needs no review until it has its first setting.
      if (hashes.length > 0 || !choices.every(runsAsBuilt))
        hashes.push(digest.update(text).copy().digest('hex'))
      parts.push({ step, before: previous.choices, after: choices, position: hashes.length - 1 })
      previous = { choices, text }
    }
    needed.set(step.holder, hashes.length - 1)
  }
  const covered = hashes.findLastIndex((hash) => accepted.includes(hash))
  const releasesAfter = (last: number): Assessed[] =>
    [...needed].flatMap(([release, position]) => (position > last ? release : []))
  const open = releasesAfter(covered)
  const changes = parts
    .filter(({ position }) => covered >= 0 && position > covered)
    .flatMap(({ step, before, after }) => describeChange(step, before, after))
  return {
    entries: hashes.slice(-1).map((hash) => ({
      hash,
      question:
        'No provenance covers these settings. Can the owner or the host use them to run other code, or to get the key?',
      lines: parts.flatMap(({ step, before, after }) => describeStep(step, before, after)),
      ...(changes.length > 0 && { changes }),
      releases: [...needed.keys()].map(({ id }) => String(id)),
      isAccepted: open.length === 0,
    })),
    openSettings: new Set(open),
    releasesWithCodeReview: new Set(releasesAfter(-1)),
    hasOpenImages: open.some(({ images }) => images.some((image) => unattested.has(image))),
    strictOnlySettings: [],
  }
}

/** `text` is what the hash covers. */
type Settings = { choices: Choices; text: string }

function settingsOf({ pods }: Step): Settings {
  const known = pods.filter(({ sections }) => sections.length > 0)
  const distinct = new Map(
    known.map(({ sections }) => [JSON.stringify(sections.map(linesOf)), sections]),
  )
  // The separator tells settings that are valid together from settings that follow each other.
  return { choices: [...distinct.values()], text: [...distinct.keys()].sort().join('|') }
}

/** Separate reviews, and only of the settings that are known to be able to load code. */
export function reviewKnownRisks(input: ReviewInput): Reviews {
  const { holders, ahead, accepted } = input
  const isOpen = ({ hash }: Review): boolean => !accepted.includes(hash)
  const entries = new Map<string, ReviewEntry>()
  const openSettings = new Set<Assessed>()
  const releasesWithCodeReview = new Set<Assessed>()
  let hasOpenImages = false
  const wallets = new Set<string>()
  const allWallets = new Set(holders.flatMap(containersOf).flatMap(listWalletVariables))
  const steps = walkHistory(input)
  for (const { release, holder } of steps) {
    const containers = containersOf(release)
    for (const name of containers.flatMap(listWalletVariables)) wallets.add(name)
    // A served release must not pass on the review of a later one, which may never run.
    const expected = ahead.includes(release) ? allWallets : wallets
    const overrides = containers
      .flatMap((one) => [findOverrides(one, input), reviewReplacedWallet(one, expected, wallets)])
      .filter((review) => review !== undefined)
    const images = reviewUnattested(release, input)
    if (overrides.some(isOpen)) openSettings.add(holder)
    if (overrides.length > 0) releasesWithCodeReview.add(holder)
    if (release.reviews.code.length > 0) releasesWithCodeReview.add(release)
    hasOpenImages ||= images.some(isOpen)
    const identity = ahead.includes(release) ? release.reviews.identity : []
    for (const review of [...release.reviews.code, ...identity, ...overrides, ...images]) {
      const ids = new Set(entries.get(review.hash)?.releases).add(String(release.id))
      entries.set(review.hash, { ...review, releases: [...ids], isAccepted: !isOpen(review) })
    }
  }
  const strictOnlySettings = uniqueLines(
    steps.toReversed().flatMap((one) => listUnreviewed(one, input)),
  )
  return {
    entries: [...entries.values()],
    openSettings,
    releasesWithCodeReview,
    hasOpenImages,
    strictOnlySettings,
  }
}

const containersOf = ({ workloads }: Assessed): Container[] =>
  workloads.flatMap(({ containers }) => containers)

/**
 * @param wallets - The variables in which the reader expects the app's wallet.
 * @param earlier - The variables that had the wallet up to this release. A move away from the wallet
 *   has another hash than a move to it.
 */
function reviewReplacedWallet(
  container: Container,
  wallets: ReadonlySet<string>,
  earlier: ReadonlySet<string>,
): Review | undefined {
  const kept = new Set(listWalletVariables(container))
  const lines = [...container.env.map((one) => parseVariable(one).name), ...container.open_env]
    .filter((name) => wallets.has(name) && !kept.has(name))
    .map(
      (name): Line => [
        earlier.has(name) ? 'wallet replaced in' : 'wallet not yet in',
        `${container.name}: ${name}`,
      ],
    )
  const question =
    'These variables have the app’s wallet elsewhere, but here the owner or the host chooses their values. Is that acceptable?'
  return lines.length === 0 ? undefined : reviewOf(question, lines)
}

function findOverrides(container: Container, input: ReviewInput): Review | undefined {
  const image = input.attested.get(container.image)
  if (image === undefined) return undefined
  // Earlier versions printed the hash of a review that spells out the commit.
  const literal = reviewOverrides(container, image.config)
  return literal === undefined || input.accepted.includes(literal.hash)
    ? literal
    : reviewOverrides(container, image.config, image.commit)
}

function reviewUnattested({ workloads }: Assessed, { unattested }: ReviewInput): Review[] {
  const lines = workloads.flatMap(({ containers, pod }) =>
    containers
      .filter(({ image }) => unattested.has(image))
      .flatMap((container) => linesOf(compareContainer(container, pod))),
  )
  const question = 'These images have no provenance. Do you trust each digest, with its settings?'
  return lines.length === 0 ? [] : [reviewOf(question, lines)]
}

function listUnreviewed({ release, pods }: Step, input: ReviewInput): Detail[] {
  const { code, identity } = release.reviews
  return pods.flatMap(({ workload, sections }) =>
    sections.flatMap(({ container, lines }) => {
      if (container && !input.attested.has(container.image)) return []
      const reviews = container
        ? [reviewAccess(container, workload.pod), findOverrides(container, input)]
        : [...code, ...identity]
      const shown = reviews.flatMap((review) => review?.lines ?? [])
      const place = container && workload.containers.length > 1 ? `${container.name}: ` : ''
      return withoutLines(lines, shown)
        .filter(([label]) => label !== 'wallet')
        .map(explain)
        .map(([label, value]): Detail => [label, place + value])
    }),
  )
}
