/**
 * Every confirmation of `deploy`, `release publish`, `upgrade` and `rollback`, and every other rule of
 * `strict`. A plan always asks for all confirmations. Only this table waives one, for a script that is
 * older than the confirmation. docs/reference/confirmations.md is generated from the table. Pure.
 * @module
 */
import { VERSION } from '../../sdk/version.ts'

/** A situation that opts in to a confirmation without the setting `strict`. */
export type OptIn = 'deploy' | 'terminal' | 'guarded-start'

type Row = {
  flag: string
  /** The version that introduced it. */
  since: string
  /** For the manual: the change that needs the flag. */
  when: string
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
type Rule = { since: string; optIns: readonly OptIn[]; effect: string }

const TABLE = {
  'lost-secret': {
    flag: '--remove-secret',
    since: '0.2',
    when: 'The chain has a secret that this folder never had, or that was set after your `secrets rm`',
  },
  'unknown-secrets': {
    flag: '--replace-secrets',
    since: '0.2',
    when: 'The secrets on chain cannot be listed, and the folder’s are unrelated to them. Or the secrets change, and come from an unsigned file',
  },
  'lost-volume': {
    flag: '--remove-volume',
    since: '0.3',
    when: 'Pods would no longer mount or open the persistent volume, or would get another claim or folder',
  },
  'other-block-claim': {
    flag: '--remove-volume',
    since: '0.7',
    when: 'On your own hosts, pods get another claim, or a container loses its mount of the whole volume',
    optIns: [],
    warning: 'a container no longer finds the files of its volume',
  },
  'missing-claim': {
    flag: '--remove-volume',
    since: '0.8',
    when: 'The cluster lacks the claim of a volume that was in use',
    optIns: [],
    warning: 'the cluster lacks the claim of a volume that was in use',
  },
  'other-wallet': {
    flag: '--change-wallet',
    since: '0.2',
    when: 'The app id’s spelling, the master key or the key generations change. Or the mnemonic changes, other than by `secrets set MNEMONIC` or `secrets rm MNEMONIC`',
  },
  'other-app': {
    flag: '--replace-app',
    since: '0.3',
    when: 'The folder was made for another app, or holds a workload of another kind or name that lacks the app’s image',
  },
  'app-id-spelling': {
    flag: '--confirm-app-id',
    since: '0.2',
    when: '`app_id` has capitals, and the release on chain does not record its spelling',
  },
  'weaker-pin': {
    flag: '--weaken-pin',
    since: '0.2',
    when: 'A pin is removed, or admits more pods',
  },
  'stale-folder': {
    flag: '--allow-stale',
    since: '0.2',
    when: 'The folder would restore a manifest, a secret or an HTTPS sidecar that a later release has replaced',
  },
  'unknown-recipient': {
    flag: '--trust',
    since: '0.4',
    when: 'The secrets have a recipient who was removed, or whom the team on chain did not add',
  },
  'lost-option': {
    flag: '--allow-host',
    since: '0.4',
    when: 'The host could newly supply a blank disk, or a pod with sealed variables stops requiring the container guard. Or the release loses `helper_access`, `declared_ports_only` or, with several images, `allow_image_swap`',
  },
  'host-permission': {
    flag: '--allow-host',
    since: '0.4',
    when: 'The manifest lets the host supply a new file or variable, or gives a container a capability that reaches into the guest',
    optIns: [],
    warning: 'the manifest gives the host a new permission',
  },
  'end-of-disclosure': {
    flag: '--allow-unverifiable',
    since: '0.5',
    when: 'The upgrade ends disclosure',
    optIns: ['deploy', 'terminal'],
    warning: 'users can no longer see what the app runs',
  },
  'failing-inspection': {
    flag: '--allow-unverifiable',
    since: '0.5',
    when: '`inspect` would fail a disclosed release',
    optIns: ['deploy', 'terminal', 'guarded-start'],
    warning: '"inspect" will fail this release',
  },
  'plain-credential': {
    flag: '--allow-plain-credentials',
    since: '0.7',
    when: 'A password or token becomes public in a variable or an argument',
    optIns: ['deploy'],
    warning: 'a value that looks like a credential becomes public',
  },
  'other-credential': {
    flag: '--allow-plain-credentials',
    since: '0.7',
    when: 'Another credential becomes public, such as a private key in an argument or a pinned file',
    optIns: [],
    warning: 'a value that looks like a key or another credential becomes public',
  },
  'sql-password': {
    flag: '--allow-plain-credentials',
    since: '0.9',
    when: 'A password in an SQL statement becomes public',
    optIns: [],
    warning: 'a password in an SQL statement becomes public',
  },
  'exposed-secret': {
    flag: '--allow-plain-credentials',
    since: '0.9',
    when: 'A secret’s value is also in public text',
    optIns: [],
    warning: 'the value of a secret is also in public text',
  },
  'unseen-release': {
    flag: '--allow-stale',
    since: '0.7',
    when: 'The folder overwrites a setting that another folder has changed, or cannot compare with that folder’s release',
    optIns: [],
    warning: 'this folder has not seen the release that it replaces',
  },
  'undone-rollback': {
    flag: '--allow-stale',
    since: '0.7',
    when: 'The folder undoes its own `release rollback` or `release cancel`',
    optIns: [],
    warning: 'this release undoes your rollback',
  },
  'unseen-change': {
    flag: '--allow-stale',
    since: '0.8',
    when: 'The folder undoes another folder’s rollback or cancellation, or a change that restored an earlier value. Or the folder lacks the app’s `sources.json`',
    optIns: [],
    warning: 'this release may undo a change or a rollback that this folder has not seen',
  },
  'confirmed-status': {
    since: '0.6',
    optIns: [],
    effect: '`release status --check` fails on "not confirmed", unless you pass `--no-probe`',
  },
  'sealed-owner': {
    since: '0.7',
    optIns: ['deploy'],
    effect: 'A secret that holds the signer’s key is refused',
  },
  'return-by-base': {
    since: '0.7',
    optIns: [],
    effect:
      'A folder that has seen the newest release may return to an earlier manifest. Otherwise each return needs `--allow-stale`, unless you only removed a secret, and that flag also stands for `--allow-host` and `--replace-app`',
  },
  'image-history': {
    since: '0.8',
    optIns: [],
    effect:
      'A release records its withdrawn and unpinned images, for which later upgrades can be refused',
  },
  'unknown-placeholder': {
    since: '0.8',
    optIns: [],
    effect: 'A placeholder that names no secret is refused',
  },
  'unfilled-placeholder': {
    since: '0.9',
    optIns: [],
    effect: 'Every unescaped placeholder that the guard will not fill is refused',
  },
  'image-owners': {
    since: '0.9',
    optIns: [],
    effect: 'A new folder of the volume gets its owner in the image, which changes the initdata',
  },
  'listen-address': {
    since: '0.9',
    optIns: [],
    effect: 'A Node.js container gets `HOSTNAME=0.0.0.0`, which changes the initdata',
  },
  'short-initdata': {
    since: '0.9',
    optIns: [],
    effect:
      'A pod that is near AWS’s limit on user data gets the short form of its initdata, which needs a newer podVM',
  },
  'compose-data': {
    since: '0.10',
    optIns: [],
    effect:
      'A Compose app’s pod gets a service’s `hostname`, and keeps the `VOLUME` of a new service’s image',
  },
  'file-answers': {
    since: '0.10',
    optIns: [],
    effect: 'You say which mounted files of a Compose app are public',
  },
  'file-placeholders': {
    since: '0.10',
    optIns: [],
    effect:
      'A placeholder in a mounted file of a Compose app is filled, which changes the initdata',
  },
  'script-line-ends': {
    since: '0.10',
    optIns: [],
    effect: 'A Compose app’s mounted script is refused if Linux cannot read its first line',
  },
  'known-volume-limit': {
    since: '0.10',
    optIns: [],
    effect:
      'The log of `deploy` states the limit `PERSISTENT_VOLUME` in full only when the limit begins to apply',
  },
  'move-by-file': {
    since: '0.10',
    optIns: [],
    effect:
      'Beside another network’s `network.toml`, `release rotate` never stays on the app’s network. In a script, the command moves the app with a warning, or stops if the app cannot move',
  },
  'move-by-option': {
    since: '0.11',
    optIns: [],
    effect:
      'Only `release rotate --network FILE` moves an app. Without that option, another network’s `network.toml` beside `eigenx.toml` stops the command',
  },
} as const satisfies Record<string, Row | Rule>

export type Check = keyof typeof TABLE
export type Confirmation = { [K in Check]: (typeof TABLE)[K] extends Row ? K : never }[Check]
export const CONFIRMATIONS = Object.fromEntries(
  Object.entries(TABLE).filter(([, row]) => 'flag' in row),
) as Readonly<Record<Confirmation, Row>>
export const RULES: readonly Rule[] = Object.values(TABLE).filter((row) => 'effect' in row)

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
const isStrictSince = (strict: string | undefined, version: string): boolean =>
  strict !== undefined && compareVersions(version, newestOf([strict, FIRST_STRICT])) <= 0

export const isKnownStrict = (version: string): boolean => isStrictSince(NEWEST_STRICT, version)

/** The line of eigenx.release.toml that enforces the confirmations of this version. */
export const formatStrict = (version: string): string =>
  `strict = ${isStrictSince(FIRST_STRICT, version) ? 'true' : `"${version}"`}`

export type Strictness = { strict: string | undefined; optIns: readonly OptIn[] }

export function isEnforced(check: Check, { strict, optIns }: Strictness): boolean {
  const row: Row | Rule = TABLE[check]
  if (row.optIns === undefined || isStrictSince(strict, row.since)) return true
  return row.optIns.some((one) => optIns.includes(one))
}
