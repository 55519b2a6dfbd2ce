/**
 * Every confirmation of `deploy`, `release publish`, `upgrade` and `rollback`. A plan always asks for
 * all of them. Only this table waives one, for a script that is older than the confirmation. Pure.
 * @module
 */
import { VERSION } from '../../sdk/version.ts'

/** A situation that opts in to a confirmation without the setting `strict`. */
export type OptIn = 'deploy' | 'terminal' | 'guarded-start'

type Row = {
  flag: string
  /** The version that introduced it. */
  since: string
} & (
  | { optIns?: never; warning?: never }
  | {
      /** The flag is needed only with `strict` of that version, or in one of these situations. */
      optIns: readonly OptIn[]
      /** What other runs are told instead. */
      warning: string
    }
)

/** What `strict` turns on without a flag to confirm it. */
type Rule = { since: string; optIns: readonly OptIn[] }

const TABLE = {
  'lost-secret': { flag: '--remove-secret', since: '0.2' },
  'unknown-secrets': { flag: '--replace-secrets', since: '0.2' },
  'lost-volume': { flag: '--remove-volume', since: '0.3' },
  'other-block-claim': {
    flag: '--remove-volume',
    since: '0.7',
    optIns: [],
    warning: 'a container no longer finds the files of its volume',
  },
  'missing-claim': {
    flag: '--remove-volume',
    since: '0.8',
    optIns: [],
    warning: 'the cluster lacks the claim of a volume that was in use',
  },
  'other-wallet': { flag: '--change-wallet', since: '0.2' },
  'other-app': { flag: '--replace-app', since: '0.3' },
  'app-id-spelling': { flag: '--confirm-app-id', since: '0.2' },
  'weaker-pin': { flag: '--weaken-pin', since: '0.2' },
  'stale-folder': { flag: '--allow-stale', since: '0.2' },
  'unknown-recipient': { flag: '--trust', since: '0.4' },
  'lost-option': { flag: '--allow-host', since: '0.4' },
  'host-permission': {
    flag: '--allow-host',
    since: '0.4',
    optIns: [],
    warning: 'the manifest gives the host a new permission',
  },
  'end-of-disclosure': {
    flag: '--allow-unverifiable',
    since: '0.5',
    optIns: ['deploy', 'terminal'],
    warning: 'users can no longer see what the app runs',
  },
  'failing-inspection': {
    flag: '--allow-unverifiable',
    since: '0.5',
    optIns: ['deploy', 'terminal', 'guarded-start'],
    warning: '"inspect" will fail this release',
  },
  'plain-credential': {
    flag: '--allow-plain-credentials',
    since: '0.7',
    optIns: ['deploy'],
    warning: 'a value that looks like a credential becomes public',
  },
  'other-credential': {
    flag: '--allow-plain-credentials',
    since: '0.7',
    optIns: [],
    warning: 'a value that looks like a key or another credential becomes public',
  },
  'sql-password': {
    flag: '--allow-plain-credentials',
    since: '0.9',
    optIns: [],
    warning: 'a password in an SQL statement becomes public',
  },
  'exposed-secret': {
    flag: '--allow-plain-credentials',
    since: '0.9',
    optIns: [],
    warning: 'the value of a secret is also in public text',
  },
  'unseen-release': {
    flag: '--allow-stale',
    since: '0.7',
    optIns: [],
    warning: 'this folder has not seen the release that it replaces',
  },
  'undone-rollback': {
    flag: '--allow-stale',
    since: '0.7',
    optIns: [],
    warning: 'this release undoes your rollback',
  },
  'unseen-change': {
    flag: '--allow-stale',
    since: '0.8',
    optIns: [],
    warning: 'this release may undo a change or a rollback that this folder has not seen',
  },
  // No flag permits a secret that holds the signer's key.
  'sealed-owner': { since: '0.7', optIns: ['deploy'] },
  // Otherwise every return to an earlier release needs --allow-stale, and no other flag. Scripts rely on both.
  'return-by-base': { since: '0.7', optIns: [] },
  /** A release records its withdrawn and unpinned images, for which later upgrades can be refused. */
  'image-history': { since: '0.8', optIns: [] },
  /** A text whose placeholders name no secret is refused, instead of staying as it is. */
  'unknown-placeholder': { since: '0.8', optIns: [] },
  /** Every unescaped placeholder that the guard will not fill is refused. */
  'unfilled-placeholder': { since: '0.9', optIns: [] },
  /** A new folder of the volume gets its owner in the image, which changes the initdata. */
  'image-owners': { since: '0.9', optIns: [] },
  /** A Node.js container gets HOSTNAME=0.0.0.0, which changes the initdata. */
  'listen-address': { since: '0.9', optIns: [] },
  /** A pod that only may exceed AWS's user data gets the short form too, which needs a newer podVM. */
  'short-initdata': { since: '0.9', optIns: [] },
  /** A Compose app's pod gets a service's `hostname`, and keeps the VOLUME of a new service's image. */
  'compose-data': { since: '0.10', optIns: [] },
  /** The user says which mounted files of a Compose app are public. */
  'file-answers': { since: '0.10', optIns: [] },
  /** `${sealed.NAME}` in a mounted file of a Compose app is filled, which changes the initdata. */
  'file-placeholders': { since: '0.10', optIns: [] },
  /** A Compose app's mounted script is refused if Linux cannot read its first line. */
  'script-line-ends': { since: '0.10', optIns: [] },
} as const satisfies Record<string, Row | Rule>

export type Check = keyof typeof TABLE
export type Confirmation = { [K in Check]: (typeof TABLE)[K] extends Row ? K : never }[Check]
export const CONFIRMATIONS = Object.fromEntries(
  Object.entries(TABLE).filter(([, row]) => 'flag' in row),
) as Readonly<Record<Confirmation, Row>>

/** `confirmation` names the row, and `requires` is the flag as the user types it. */
export type Requirement = { confirmation: Confirmation; requires: string }

/** @param value - The flag's argument, such as a secret's name. */
export function needs(confirmation: Confirmation, value?: string): Requirement {
  const { flag } = CONFIRMATIONS[confirmation]
  return { confirmation, requires: value === undefined ? flag : `${flag} ${value}` }
}

const compareVersions = (a: string, b: string): number =>
  a.localeCompare(b, 'en', { numeric: true })
const newestOf = (versions: readonly string[]): string =>
  versions.reduce((a, b) => (compareVersions(a, b) < 0 ? b : a))

/** What `strict = true` means. */
export const FIRST_STRICT = '0.6'
/** What `init` writes. */
export const NEWEST_STRICT = newestOf([
  VERSION.split('.', 2).join('.'),
  ...Object.values(TABLE).map(({ since }) => since),
])

/** @param strict - The app's setting, as a version; `undefined` without one. */
export const isStrictSince = (strict: string | undefined, version: string): boolean =>
  strict !== undefined && compareVersions(version, newestOf([strict, FIRST_STRICT])) <= 0

/** The line of eigenx.release.toml that enforces the confirmations of this version. */
export const formatStrict = (version: string): string =>
  `strict = ${isStrictSince(FIRST_STRICT, version) ? 'true' : `"${version}"`}`

export type Strictness = { strict: string | undefined; optIns: readonly OptIn[] }

export function isEnforced(check: Check, { strict, optIns }: Strictness): boolean {
  const row: Row | Rule = TABLE[check]
  if (row.optIns === undefined || isStrictSince(strict, row.since)) return true
  return row.optIns.some((one) => optIns.includes(one))
}
