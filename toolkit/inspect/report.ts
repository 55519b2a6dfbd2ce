/** The result of an inspection, as `--json` prints it, and its verdict. Pure. @module */
import { printable } from '../../sdk/node/printable.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { PHRASES } from '../assessment/labels.ts'
import {
  type Detail,
  type Result,
  type Review,
  type Verdict,
  worstOf,
} from '../assessment/verdict.ts'
import { escapeCharacter, escapeLine } from './escapes.ts'

/** The length limit of a text, except in a review. Nearly all texts quote untrusted input. */
const MAX_TEXT = 4096
const LISTED_ADDRESSES = 20
/** Invisible characters, blanks other than the space, and combining marks that pile up over other lines. */
const HIDDEN = /[\p{Default_Ignorable_Code_Point}\p{C}\u2800]|(?! )\p{Z}|\p{M}(?<=\p{M}{3})/gu

export { type Detail, type Result, worstOf }

/** The labels of the details that begin a release's lines, while several releases are served. */
export const SERVED = { current: 'current', other: 'also served' } as const

export type Row = {
  name:
    | 'Operators'
    | 'Control'
    | 'Release'
    | 'Source'
    | 'History'
    | 'Pending'
    | 'Live'
    | 'Connection'
    | 'Wallet'
  result: Result
  reason: string
  /** It is unknown only because a review has not been accepted. */
  needsReview?: true
  /** It passed only because the user accepted a review. */
  isAccepted?: true
  /** The exit code is 1 unless it passed: the user requested it, or the chain was read only in part. */
  required: boolean
  warnings: readonly string[]
  details: readonly Detail[]
}

export type ReleaseEntry = {
  id: string
  /** Unix seconds. */
  publishedAt: number
  state: 'current' | 'pending' | 'past' | 'never current'
  images: readonly string[]
  /** `null` if the release cannot be read. */
  generations: readonly number[] | null
  /** Whether only its pinned code could get the key. */
  result: Result
  reason: string
  needsReview?: true
  /** Everything that decides what its pods run. */
  runs?: readonly Detail[]
  /** Compared with the release that was current before it. */
  changes?: readonly Detail[]
}

export type ReviewEntry = Omit<Review, 'lines'> & {
  lines: readonly Detail[]
  /** If the user accepted an earlier hash of this review: what has changed since that hash. */
  changes?: readonly Detail[]
  releases: readonly string[]
  isAccepted: boolean
}

export type OperatorEntry = {
  address: string
  url: string
  isNewcomer: boolean
  /** It announces the features of an operator that enforces release pins, and not `/app/sign`. */
  enforcesPins: boolean
  /** It announces `/app/sign`, which gives any caller a partial key of any app. */
  servesAppSign?: boolean
}

export type ImageSource = {
  image: string
  repository: string
  commit: string
  /** The branch or tag, such as `refs/heads/main`. Empty if the certificate does not name it. */
  ref: string
  /** The event that started the workflow, such as `push`. Empty if the certificate does not name it. */
  trigger: string
  workflow: string
}

type ReleaseState = {
  id: string
  images: readonly string[]
  /** Who can read the containers' output; `null` unless all its initdata is known. */
  logRecipients?: readonly string[] | null
}

/** What `--since` compares. */
export type AppState = {
  owner: string
  /** Who can upgrade it, with EigenCompute's AppController. */
  admins?: readonly string[] | undefined
  pendingOwner: string | null
  status: string
  delaySeconds: number | null
  current: ReleaseState | null
  pending: (ReleaseState & { readyAt: number | null; revives?: string | undefined }) | null
  /** The newest release, even if it was cancelled. */
  newest: string | null
  members: readonly string[]
}

export type Subject = {
  /** ISO 8601. */
  inspectedAt: string
  url: string | null
  app: string | null
  /** The app id is the URL's own claim, not the user's expectation. */
  isAppClaimed: boolean
  chainId: number
  block: number | null
  /** Flags that replaced a vendor's or Sigstore's roots. */
  replacedRoots: readonly string[]
}

export type Findings = Subject & {
  rows: readonly Row[]
  /** `null` if the chain could not be read. */
  state: AppState | null
  /** Oldest first. */
  releases: readonly ReleaseEntry[]
  threshold: number | null
  operators: readonly OperatorEntry[]
  sources: readonly ImageSource[]
  /** What provenance does not cover, for `--accept`. */
  reviews?: readonly ReviewEntry[]
  /** With `--strict`: the exit code is 0 only if every row passed. */
  isStrict?: boolean
  /** Without `--strict`: the settings that are neither an image's own nor part of a review. */
  unreviewed?: readonly Detail[]
  /** The images without provenance, which a review names by their digests. */
  unattested?: readonly string[]
  /** The companies whose attestation method a holder admits, such as `Google`. */
  trustedClouds?: readonly string[]
  /** Sealed variables that are named like addresses, and placeholders in or beside a host. */
  secretAddresses?: readonly string[]
  /** Whether a holder has a persistent volume; `null` or absent if that is not known. */
  hasVolume?: boolean | null
  /** The app's owner, or one of its admins, also admits and removes the operators. */
  isOwnerRegistrar?: boolean
  /** The release whose pod served the URL, if that was verified. */
  liveRelease?: string | null
  /** With `--since`. */
  changes: readonly string[] | null
}

export type Report = Findings & {
  version: 1
  /** `passed` only if every row passed. */
  verdict: Result
  exitCode: 0 | 1
}

/** What the verdict does not cover. */
export function listLimits({ url, hasVolume }: Findings): string[] {
  const volume = [
    `${hasVolume ? 'The app’s volume' : 'A volume, if the app has one'}. A host that can make the app store its bytes can read and replace the volume’s files, including a database’s. On a public app, the host always can.`,
    'Whether stored data is current. The host can roll back any part of a volume, clone it, or swap the disks of replicas.',
  ]
  return [
    'Whether the code is benign: read the commits that built it.',
    'The values of secrets. The owner chooses them, and they can change what the code does.',
    ...(hasVolume === false ? [] : volume),
    'Whether enough operators collude, or served a weaker guest or ignored pins in the past.',
    url === null
      ? 'Which server and wallet belong to the app: inspect its URL for that.'
      : 'Whether browsers reach this app too: the host may hold another certificate for the domain.',
  ]
}

type Extras = Partial<Pick<Row, 'required' | 'warnings' | 'details'>>

export const row = (name: Row['name'], result: Result, reason: string, extras?: Extras): Row => ({
  name,
  result,
  reason,
  required: false,
  warnings: [],
  details: [],
  ...extras,
})

export const rowOf = (name: Row['name'], verdict: Verdict, extras?: Extras): Row => ({
  ...row(name, verdict.result, verdict.reason, extras),
  ...verdict,
})

/** The word with which a report shows a row's result. */
export function nameResult({ result, needsReview, isAccepted }: Row): string {
  if (needsReview) return 'review'
  return isAccepted ? 'accepted' : result
}

export const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`

/** Also makes every text safe for a terminal. */
export function conclude(findings: Findings): Report {
  const { rows, changes, isStrict } = findings
  const verdict = worstOf(rows.map(({ result }) => result))
  const isUnmet = rows.some(({ required, result }) => (required || isStrict) && result !== 'passed')
  const exitCode = verdict === 'failed' || isUnmet || (changes?.length ?? 0) > 0 ? 1 : 0
  const { reviews = [], unreviewed = [], ...others } = findings
  const report: Report = { version: 1, verdict, exitCode, ...others }
  return {
    ...mapTexts(report, (text) => printable(cut(text)).replace(HIDDEN, escapeCharacter)),
    reviews: reviews.map((one) => ({
      ...one,
      lines: one.lines.map(escapeLine),
      ...(one.changes && { changes: one.changes.map(escapeLine) }),
    })),
    unreviewed: mapTexts(unreviewed.map(escapeLine), cut),
  }
}

const mapTexts = <T>(tree: T, change: (text: string) => string): T =>
  JSON.parse(JSON.stringify(tree), (_, value) =>
    typeof value === 'string' ? change(value) : value,
  )

const cut = (text: string): string =>
  text.length <= MAX_TEXT
    ? text
    : `${text.slice(0, MAX_TEXT)}… (${text.length - MAX_TEXT} more characters)`

export function summarise({ rows, verdict, reviews = [] }: Report): {
  title: string
  sentence: string
} {
  const list = (lead: string, isListed: (one: Row) => boolean): string => {
    const names = rows.filter(isListed).map(({ name }) => name)
    return names.length === 0 ? '' : `${lead}: ${names.join(', ')}.`
  }
  const open = reviews.filter(({ isAccepted }) => !isAccepted).length
  const accepted = reviews.length - open
  if (verdict === 'passed') {
    const note = accepted === 0 ? '' : `, with ${count(accepted, 'review')} that you accepted`
    return { title: 'Verified', sentence: `All ${rows.length} checks passed${note}.` }
  }
  const sentence = [
    list('Failed', ({ result }) => result === 'failed') || 'No check failed.',
    list('To review', ({ needsReview }) => needsReview === true),
    list(
      'Could not be verified',
      ({ result, needsReview }) => result === 'unknown' && !needsReview,
    ),
  ]
  const otherwise = open > 0 ? 'Needs review' : 'Not fully verified'
  return {
    title: verdict === 'failed' ? 'Verification failed' : otherwise,
    sentence: sentence.filter(Boolean).join(' '),
  }
}

/** Follows the number of images without provenance, which covers every release that had the key. */
export function describeEarlierImages({
  unattested = [],
  releases,
}: Pick<Report, 'unattested' | 'releases'>): string {
  const ahead = releases.filter(({ state }) => state === 'current' || state === 'pending')
  const { length } = unattested.filter((one) => !ahead.some(({ images }) => images.includes(one)))
  return length === 0 ? '' : ` (${length} only in earlier releases)`
}

export const CHANGES_CAVEAT = 'A change can give an accepted setting or file a new effect.'
export const CHANGES_TITLE = 'Changed since the review that you accepted'

/** A review of changing settings begins with those of its first release. */
export const withFirstRelease = ({ lines, releases }: ReviewEntry): readonly Detail[] =>
  lines.some(([label]) => label === 'release')
    ? [['release', `${releases[0]} has these settings`], ...lines]
    : lines

/** What a reader must know beside the verdict, even if that is "Verified". */
export function listCaveats(report: Report): string[] {
  const { isOwnerRegistrar, unattested = [], unreviewed = [], trustedClouds = [] } = report
  return [
    report.chainId === DEVNET_CHAIN_ID && 'This is a test network: send no real funds.',
    ...trustedClouds.map(
      (cloud) =>
        `${cloud} can obtain the app key, because a release admits guests that ${cloud} attests.`,
    ),
    isOwnerRegistrar === true &&
      'The app’s owner is also the registrar, who chooses the operators. With operators of its own, the owner can obtain the app key.',
    describeSecretAddresses(report),
    unattested.length > 0 &&
      `${count(unattested.length, 'image')} without provenance${describeEarlierImages(report)}: ${PHRASES.sourceUnknown}.`,
    unreviewed.length > 0 &&
      `Nobody reviewed ${count(unreviewed.length, 'setting')} that no provenance covers.`,
    !report.isStrict && 'Pass --strict to review every setting, with one hash to accept.',
  ].filter((caveat) => caveat !== false)
}

function describeSecretAddresses({ secretAddresses = [] }: Report): string | false {
  const hidden = secretAddresses.length - LISTED_ADDRESSES
  const names = secretAddresses.slice(0, LISTED_ADDRESSES).join(', ')
  return (
    names !== '' &&
    `Secrets choose these addresses, so the owner can change them without a new review: ${names}${hidden > 0 ? `, and ${hidden} more (see --json)` : ''}.`
  )
}

/** Says why a review is still open despite `--accept`. */
export function describeUnmatched(
  { reviews = [] }: Report,
  accepted: readonly string[],
): string | undefined {
  const unmatched = accepted.filter((hash) => !reviews.some((review) => review.hash === hash))
  if (unmatched.length === 0 || reviews.every((one) => one.isAccepted || one.changes))
    return undefined
  return `The hash of --accept is not the current review’s: ${unmatched.join(', ')}. The report cannot show what has changed since that hash, so read the whole review.`
}

/** Three or more consecutive ids are named as a range. */
export function nameReleases({ releases }: ReviewEntry): string {
  const [first] = releases
  const isRange =
    releases.length > 2 && releases.every((id, at) => Number(id) === Number(first) + at)
  if (isRange) return `releases ${first} to ${releases.at(-1)}`
  return `${releases.length === 1 ? 'release' : 'releases'} ${releases.join(', ')}`
}

export function describeRoots({ replacedRoots }: Report): string | undefined {
  if (replacedRoots.length === 0) return undefined
  // A private repository needs this flag.
  return replacedRoots.every((flag) => flag === '--sigstore-root')
    ? 'Provenance was verified with the trust root of --sigstore-root, not with Sigstore’s public one.'
    : `Trust roots were replaced (${replacedRoots.join(', ')}). This result says nothing about a production app.`
}
