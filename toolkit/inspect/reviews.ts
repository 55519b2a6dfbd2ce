/** The reviews that an inspection requires, by default and with `--strict`. Pure. @module */
import { createHash } from 'node:crypto'
import { reviewAccess, reviewOverrides } from '../assessment/container.ts'
import {
  type AttestedImages,
  compareContainer,
  listDifferences,
  type Section,
} from '../assessment/differences.ts'
import { WALLET_IN_VARIABLE } from '../assessment/guarded.ts'
import type { Container } from '../assessment/policy-data.ts'
import { parseVariable } from '../assessment/variables.ts'
import { type Detail, type Review, reviewOf, uniqueLines } from '../assessment/verdict.ts'
import type { Assessed } from './releases.ts'
import type { ReviewEntry } from './report.ts'

export type ReviewInput = {
  /** Every release that had, has or will get the key, oldest first. */
  holders: readonly Assessed[]
  /** Those that are served now, or after the pending upgrade. */
  ahead: readonly Assessed[]
  attested: AttestedImages
  /** The images without provenance that the user may accept. */
  unattested: ReadonlySet<string>
  accepted: readonly string[]
}

export type Reviews = {
  entries: ReviewEntry[]
  /** The releases that differ from their images in a way that the user has not accepted. */
  openSettings: ReadonlySet<Assessed>
  /** Whether an image without provenance has not been accepted. */
  hasOpenImages: boolean
  /** What only `--strict` would put up for review. */
  unreviewed: Detail[]
}

const linesOf = ({ heading, image, lines }: Section): Detail[] => [heading, ...image, ...lines]

/**
 * One review for all holders: the oldest configuration in full, then the changes of each further one.
 * The hash from before a configuration was added still accepts the earlier configurations.
 */
export function reviewStrictly({ holders, attested, unattested, accepted }: ReviewInput): Reviews {
  const digest = createHash('sha256').update('eigenx-tee/strict-review/1')
  const positions = new Map<string, number>()
  const needed = new Map<Assessed, number>()
  const hashes: string[] = []
  const parts: Detail[][] = []
  let previous: Section[] | undefined
  for (const release of holders)
    for (const workload of release.workloads) {
      const sections = listDifferences(release, workload, attested)
      if (sections.length === 0) continue
      const text = JSON.stringify(sections.map(linesOf))
      if (!positions.has(text)) {
        positions.set(text, hashes.length)
        hashes.push(digest.update(text).copy().digest('hex'))
        parts.push(previous ? listChanges(previous, sections, release) : sections.flatMap(linesOf))
        previous = sections
      }
      needed.set(release, Math.max(needed.get(release) ?? 0, positions.get(text) ?? 0))
    }
  const covered = hashes.findLastIndex((hash) => accepted.includes(hash))
  const open = [...needed].flatMap(([release, position]) => (position > covered ? release : []))
  return {
    entries: hashes.slice(-1).map((hash) => ({
      hash,
      question:
        'No provenance covers these settings. Can the owner or the host use them to run other code, or to get the key?',
      lines: parts.flat(),
      releases: [...needed.keys()].map(({ id }) => String(id)),
      isAccepted: open.length === 0,
    })),
    openSettings: new Set(open),
    hasOpenImages: open.some(({ images }) => images.some((image) => unattested.has(image))),
    unreviewed: [],
  }
}

/** A configuration with other containers, or with another order of them, is listed in full. */
function listChanges(before: Section[], after: Section[], { id }: Assessed): Detail[] {
  const outline = (sections: Section[]): string =>
    JSON.stringify(sections.map(({ heading }) => heading))
  const isAmbiguous = uniqueLines(after.map(({ heading }) => heading)).length < after.length
  if (isAmbiguous || outline(before) !== outline(after))
    return [['release', `${id} has these settings instead`], ...after.flatMap(linesOf)]
  const changes = after.flatMap((section, at): Detail[] => {
    const [old, next] = [linesOf(before[at] ?? section), linesOf(section)]
    const lines = [
      ...without(old, next).map((line): Detail => ['-', line.join(': ')]),
      ...without(next, old).map((line): Detail => ['+', line.join(': ')]),
    ]
    return lines.length === 0 ? [] : [section.heading, ...lines]
  })
  return [['release', `${id} changes the settings above`], ...changes]
}

function without(lines: readonly Detail[], others: readonly Detail[]): Detail[] {
  const known = new Set(others.map(String))
  return lines.filter((line) => !known.has(String(line)))
}

/** Separate reviews, and only of the settings that are known to be able to load code. */
export function reviewKnownRisks(input: ReviewInput): Reviews {
  const { holders, ahead, accepted } = input
  const isOpen = ({ hash }: Review): boolean => !accepted.includes(hash)
  const entries = new Map<string, ReviewEntry>()
  const openSettings = new Set<Assessed>()
  let hasOpenImages = false
  const wallets = new Set<string>()
  const allWallets = new Set(holders.flatMap(containersOf).flatMap(listWalletVariables))
  for (const release of holders) {
    const containers = containersOf(release)
    for (const name of containers.flatMap(listWalletVariables)) wallets.add(name)
    // A served release must not pass on the review of a later one, which may never run.
    const expected = ahead.includes(release) ? allWallets : wallets
    const overrides = containers
      .flatMap((one) => [findOverrides(one, input), reviewReplacedWallet(one, expected, wallets)])
      .filter((review) => review !== undefined)
    const images = reviewUnattested(release, input)
    if (overrides.some(isOpen)) openSettings.add(release)
    hasOpenImages ||= images.some(isOpen)
    const identity = ahead.includes(release) ? release.reviews.identity : []
    for (const review of [...release.reviews.code, ...identity, ...overrides, ...images]) {
      const ids = new Set(entries.get(review.hash)?.releases).add(String(release.id))
      entries.set(review.hash, { ...review, releases: [...ids], isAccepted: !isOpen(review) })
    }
  }
  const unreviewed = uniqueLines(holders.toReversed().flatMap((one) => listUnreviewed(one, input)))
  return { entries: [...entries.values()], openSettings, hasOpenImages, unreviewed }
}

const containersOf = ({ workloads }: Assessed): Container[] =>
  workloads.flatMap(({ containers }) => containers)

const listWalletVariables = ({ guarded }: Container): string[] =>
  (guarded?.lines ?? []).flatMap(([label, name]) => (label === WALLET_IN_VARIABLE ? name : []))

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
      (name): Detail => [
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
  // `release prepare` and version 0.4.0 print the hash of a review that spells out the commit.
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

function listUnreviewed(release: Assessed, input: ReviewInput): Detail[] {
  const { code, identity } = release.reviews
  return release.workloads.flatMap((workload) =>
    listDifferences(release, workload, input.attested).flatMap(({ container, lines }) => {
      if (container && !input.attested.has(container.image)) return []
      const reviews = container
        ? [reviewAccess(container, workload.pod), findOverrides(container, input)]
        : [...code, ...identity]
      const shown = reviews.flatMap((review) => review?.lines ?? [])
      const place = container && workload.containers.length > 1 ? `${container.name}: ` : ''
      return without(lines, shown)
        .filter(([label]) => label !== 'wallet')
        .map(([label, value]): Detail => [label, place + value])
    }),
  )
}
