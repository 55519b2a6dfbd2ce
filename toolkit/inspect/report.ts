/** The result of an inspection, as `--json` prints it, and its verdict. Pure. @module */
import { printable } from '../../sdk/node/printable.ts'

/** Characters of one text. Nearly all texts quote somebody else's. */
const MAX_TEXT = 4096

export type Result = 'passed' | 'failed' | 'unknown'
export type Detail = readonly [label: string, value: string]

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
  /** The exit code is 1 unless it passed: the user asked for it, or the chain was not read whole. */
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
}

export type OperatorEntry = {
  address: string
  url: string
  isNewcomer: boolean
  /** It announces the features of an operator that enforces release pins. */
  enforcesPins: boolean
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
  pendingOwner: string | null
  status: string
  delaySeconds: number | null
  current: ReleaseState | null
  pending: (ReleaseState & { readyAt: number | null }) | null
  /** The newest release, even if it was cancelled. */
  newest: string | null
  members: readonly string[]
}

export type Findings = {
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
  rows: readonly Row[]
  /** `null` if the chain could not be read. */
  state: AppState | null
  /** Oldest first. */
  releases: readonly ReleaseEntry[]
  threshold: number | null
  operators: readonly OperatorEntry[]
  sources: readonly ImageSource[]
  /** With `--since`. */
  changes: readonly string[] | null
}

export type Report = Findings & {
  version: 1
  /** `passed` only if every row passed. */
  verdict: Result
  exitCode: 0 | 1
}

export const LIMITS_NOTE =
  'This shows which code can get the app’s key. It does not show that the code is benign, or what a sealed value is.'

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

export const worstOf = (results: readonly Result[]): Result =>
  (['failed', 'unknown'] as const).find((result) => results.includes(result)) ?? 'passed'

export const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`

/** Also makes every text safe for a terminal. */
export function conclude(findings: Findings): Report {
  const { rows, changes } = findings
  const verdict = worstOf(rows.map(({ result }) => result))
  const isUnmet = rows.some(({ required, result }) => required && result !== 'passed')
  const exitCode = verdict === 'failed' || isUnmet || (changes?.length ?? 0) > 0 ? 1 : 0
  const report: Report = { version: 1, verdict, exitCode, ...findings }
  return JSON.parse(JSON.stringify(report), (_, value) =>
    typeof value === 'string' ? printable(cut(value)) : value,
  )
}

const cut = (text: string): string =>
  text.length <= MAX_TEXT
    ? text
    : `${text.slice(0, MAX_TEXT)}… (${text.length - MAX_TEXT} more characters)`

export function summarise({ rows, verdict }: Report): { title: string; sentence: string } {
  const named = (result: Result): string =>
    rows.flatMap((one) => (one.result === result ? one.name : [])).join(', ')
  if (verdict === 'passed')
    return { title: 'Verified', sentence: `All ${rows.length} checks passed.` }
  const unknown = named('unknown') && `Could not be verified: ${named('unknown')}.`
  return verdict === 'failed'
    ? { title: 'Verification failed', sentence: `Failed: ${named('failed')}. ${unknown}`.trim() }
    : { title: 'Not fully verified', sentence: `No check failed. ${unknown}` }
}

export const describeRoots = ({ replacedRoots }: Report): string | undefined =>
  replacedRoots.length === 0
    ? undefined
    : `Trust roots were replaced (${replacedRoots.join(', ')}). This result says nothing about a production app.`
