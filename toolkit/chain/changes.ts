/** The lines of a release plan, and the flags that approve them. Pure. @module */
import { splitRecipients } from '../../sdk/node/age-recipient.ts'
import {
  CONFIRMATIONS,
  type Confirmation,
  formatStrict,
  isEnforced,
  needs,
  type Strictness,
} from './confirmations.ts'
import { pinName } from './pins.ts'

/** A setting of the initdata, in the tree of release/plan/pod-settings.ts. */
export type SettingPath = readonly string[]

/** Gives a plain value's text in a plan. `isFlagged` is the detector's result for that value. */
export type ShowValue = (value: string, isFlagged: boolean) => string

export type Change = {
  subject:
    | 'app'
    | 'release'
    | 'workload'
    | 'image'
    | 'pin'
    | 'host'
    | 'variable'
    | 'command'
    | 'file'
    | 'secret'
    | 'recipient'
    | 'volume'
    | 'wallet'
    | 'folder'
    | 'inspect'
  action: 'add' | 'remove' | 'change' | 'unknown'
  name?: string
  detail?: string
  /** The settings whose differences this line shows. */
  shows?: readonly SettingPath[]
  /** Of a changed initdata pin, if both sides are known: a text for each difference that no line shows. */
  otherSettings?: readonly string[]
  /** Of a line with plain values: writes its texts for another reader. See release/plan/shown-values.ts. */
  render?: (show: ShowValue) => Pick<Change, 'detail' | 'otherSettings'>
  /** The flag without which this change is refused. Set both fields with `needs`. */
  requires?: string
  confirmation?: Confirmation
}

export type Approvals = {
  removeSecret?: readonly string[]
  trust?: readonly string[]
  removeVolume?: string
  weakenPin?: readonly string[]
  allowHost?: readonly string[]
  confirmAppId?: string
  changeWallet?: boolean
  replaceSecrets?: boolean
  replaceApp?: boolean
  allowStale?: boolean
  allowPlainCredentials?: boolean
  allowUnverifiable?: boolean
}

type Difference = Pick<Change, 'action'> & {
  name: string
  old: string | undefined
  next: string | undefined
}

/** The flags that the changes require and the command lacks. */
export function missingFlags(
  changes: readonly Pick<Change, 'requires'>[],
  approvals: Approvals,
): string[] {
  const given = [
    ...(approvals.removeSecret ?? []).map((name) => `--remove-secret ${name}`),
    ...(approvals.trust ?? []).flatMap(splitRecipients).map((recipient) => `--trust ${recipient}`),
    ...(approvals.weakenPin ?? []).map((name) => `--weaken-pin ${pinName(name)}`),
    ...(approvals.allowHost ?? []).map((code) => `--allow-host ${permissionName(code)}`),
    approvals.removeVolume !== undefined && `--remove-volume ${approvals.removeVolume}`,
    `--confirm-app-id ${approvals.confirmAppId}`,
    approvals.changeWallet && '--change-wallet',
    approvals.replaceSecrets && '--replace-secrets',
    approvals.replaceApp && '--replace-app',
    approvals.allowStale && '--allow-stale',
    approvals.allowPlainCredentials && '--allow-plain-credentials',
    approvals.allowUnverifiable && '--allow-unverifiable',
  ]
  const required = new Set(changes.flatMap(({ requires }) => requires ?? []))
  return [...required].filter((flag) => !given.includes(flag))
}

/**
 * Takes the flag from each change whose confirmation the app has not opted in to.
 * @returns The changes as `--json` prints them, and a warning for each such flag that the command lacks.
 */
export function applyStrictness(
  planned: readonly Change[],
  strictness: Strictness,
  approvals: Approvals,
): { changes: Change[]; warnings: string[] } {
  const warnings = new Set<string>()
  const changes = planned.map(({ confirmation, ...change }) => {
    if (confirmation === undefined || isEnforced(confirmation, strictness)) return change
    const { since, warning } = CONFIRMATIONS[confirmation]
    for (const flag of missingFlags([change], approvals))
      warnings.add(
        `${warning}${change.name ? ` (${change.name})` : ''}. To require ${flag} for such a release, write ${formatStrict(since)} at the top of eigenx.release.toml.`,
      )
    return withoutFlag(change)
  })
  return { changes, warnings: [...warnings] }
}

export function differences(
  before: Readonly<Record<string, string>>,
  after: Readonly<Record<string, string>>,
): Difference[] {
  const [from, to] = [new Map(Object.entries(before)), new Map(Object.entries(after))]
  return [...new Set([...from.keys(), ...to.keys()])].flatMap((name): Difference[] => {
    const [old, next] = [from.get(name), to.get(name)]
    const action = old === undefined ? 'add' : next === undefined ? 'remove' : 'change'
    return old === next ? [] : [{ name, action, old, next }]
  })
}

/** Accepts `HOST_FILES` as well as `host-files`. */
export const permissionName = (code: string): string => code.toLowerCase().replaceAll('_', '-')

export const withoutFlag = ({ requires: _, confirmation: _row, ...change }: Change): Change =>
  change

export const walletChange = (detail: string): Change => ({
  subject: 'wallet',
  action: 'change',
  detail,
  ...needs('other-wallet'),
})

export const stale = (cause: string): Change => ({
  subject: 'folder',
  action: 'change',
  detail: `stale: ${cause}`,
  ...needs('stale-folder'),
})

export const otherApp = (cause: string): Change => ({
  subject: 'app',
  action: 'change',
  detail: `${cause}. This release would replace that app and get its wallet. For a separate app, delete eigenx.toml, and run "init --name"`,
  ...needs('other-app'),
})
