/** The text and exit code of a publication, for the `release` commands and `deploy`. Pure. @module */
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { type Approvals, type Change, missingFlags } from '../../chain/changes.ts'
import { describeView } from '../../chain/status.ts'
import type { ExitCode } from '../../io.ts'
import { adviseSettings } from '../../settings/advice.ts'
import { wrap } from '../../terminal.ts'
import { CREDENTIAL_FLAG, WITHHELD } from '../plan/shown-values.ts'
import type { KeyService } from './key-service.ts'
import type { Outcome } from './publish.ts'

const SIGNS = { add: '+', remove: '-', change: '~', unknown: '?' } as const
const REPEAT = 'The transactions stay on chain; run the command again to keep waiting.'
const SEE_VALUES = 'To see every value, run this command at a terminal outside CI, with --dry-run'
const SEE_REFUSED = `${SEE_VALUES} ${CREDENTIAL_FLAG}.`
const SEE_WITHHELD = `${SEE_VALUES}. Once the release is published, get the earlier release folder from git, and run "eigenx-tee release diff old/ release/".`
export const ENDINGS: Readonly<Record<Outcome['status'], readonly [ExitCode, string?]>> = {
  final: [0],
  stopped: [0],
  transferred: [0],
  cancelled: [0],
  offered: [
    0,
    'The transfer takes effect when the recipient runs the same command. "release status" shows from when it can.',
  ],
  'transfer-timelocked': [1, 'Nothing was sent. Run this command again after the delay.'],
  planned: [0, 'Dry run: nothing was sent.'],
  unsigned: [
    0,
    'Nothing was sent. Run this again after your wallet has: it then waits for the effect.',
  ],
  refused: [1],
  inactive: [1],
  timelocked: [1, 'Do not deploy it yet. Run this command again after the delay to confirm it.'],
  timeout: [1, `Timed out. ${REPEAT}`],
  interrupted: [1, `Interrupted. ${REPEAT}`],
}

const JSON_NAMES: Readonly<Record<string, string>> = {
  final: 'served',
  ready: 'served',
  inactive: 'not-served',
  'operators-unready': 'not-served',
}

/** What `--json` calls a status or the operators' verdict. Scripts rely on these names. */
export const jsonNameOf = (status: string): string => JSON_NAMES[status] ?? status

export type PlanLine = Omit<Change, 'subject'> & {
  /** `--json` has neither of the further subjects. */
  subject: Change['subject'] | 'access' | 'pod'
  /** Of the finding that the line states. */
  code?: string | undefined
}

const NOT_COMPARED: PlanLine = {
  subject: 'pod',
  action: 'unknown',
  detail:
    'may have changes that this plan lacks. To see them, get the other release’s folder from git, and run "release diff old/ release/".',
}

const isUnexplainedPin = ({ subject, name, otherSettings }: PlanLine): boolean =>
  subject === 'pin' && name === PIN_KEYS.initdata && otherSettings === undefined

/** Only a first release adds a wallet. */
export const isFirstRelease = (changes: readonly PlanLine[]): boolean =>
  changes.some(({ subject, action }) => subject === 'wallet' && action === 'add')

export const listPodLines = ({ otherSettings = [] }: PlanLine, mark = ''): PlanLine[] =>
  otherSettings.map((text) => ({ subject: 'pod', action: 'change', detail: text + mark }))

export function describePlan(
  changes: readonly PlanLine[],
  approvals: Approvals = {},
  { heading = 'Plan:', columns }: { heading?: string; columns?: number | undefined } = {},
): string {
  const missing = missingFlags(changes, approvals)
  const unexplained = isFirstRelease(changes) ? undefined : changes.find(isUnexplainedPin)
  const all = changes.flatMap((one) =>
    one === unexplained ? [one, NOT_COMPARED] : [one, ...listPodLines(one)],
  )
  const lines = all.map(({ action, subject, name, detail, code, requires }) => {
    const text = subject === 'host' && detail ? adviseSettings(detail) : detail
    const short =
      subject !== 'pin'
        ? text
        : text?.replace(/\b([0-9a-f]{12})[0-9a-f]{76,}([0-9a-f]{8})\b/g, '$1…$2')
    const flag =
      requires && `(${missing.includes(requires) ? 'needs' : 'confirmed with'} ${requires})`
    const parts = [name, short, code && `(${code})`, flag].filter(Boolean)
    const start = `  ${SIGNS[action]} ${subject.padEnd(8)} `
    return wrap(start + printable(parts.join('  ')), columns, start.length)
  })
  const advice = missing.includes(CREDENTIAL_FLAG) ? SEE_REFUSED : SEE_WITHHELD
  if (all.some(({ detail }) => detail?.includes(WITHHELD))) lines.push(wrap(advice, columns))
  return lines.length === 0 ? 'Plan: no changes.' : [wrap(heading, columns), ...lines].join('\n')
}

/** The last line of a refusal. The flags of a stale folder would also confirm the loss of what it has not seen. */
export function describeMissingFlags({ changes = [], missingFlags = [] }: Outcome): string {
  const lacksFlag = (wanted: Change['subject']): boolean =>
    changes.some(
      ({ subject, requires }) => subject === wanted && requires && missingFlags.includes(requires),
    )
  if (lacksFlag('app'))
    return 'Nothing was sent. Another project’s app has this id: do what the plan’s line "app" says.'
  return lacksFlag('folder')
    ? 'Nothing was sent. This folder is stale: pull, or do what the plan’s line "folder" says, and run the command again.'
    : printable(
        `Nothing was sent. Update your sources, or confirm these changes with: ${missingFlags.join(' ')}`,
      )
}

export const exitCodeOf = ({ status, service }: Outcome): ExitCode =>
  service?.verdict === 'refused' ? 1 : ENDINGS[status][0]

export function describeOutcome({ view, status, service }: Outcome): string[] {
  if (view === undefined) return []
  // Otherwise another release is in effect than the one for which the operators were queried.
  const measured = status === 'final' ? service : undefined
  return [...describeView(view, measured?.summary), ...describeRefusal(measured)]
}

export function describeRefusal(service: KeyService | undefined): string[] {
  const refusal = service?.refusal
  return refusal ? [`For this folder, ${refusal.shortMessage}. ${refusal.hint}`] : []
}
