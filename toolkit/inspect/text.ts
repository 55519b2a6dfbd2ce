/** A report for a terminal. Pure. @module */
import { layoutColumns } from '../../sdk/node/terminal.ts'
import { uniqueLines } from '../assessment/verdict.ts'
import { formatTime } from '../chain/status.ts'
import { type Paint, wrap } from '../terminal.ts'
import {
  CHANGES_CAVEAT,
  CHANGES_TITLE,
  type Detail,
  describeRoots,
  listCaveats,
  listLimits,
  nameReleases,
  nameResult,
  type Report,
  type ReviewEntry,
  type Row,
  SERVED,
  summarise,
  withFirstRelease,
} from './report.ts'

const STYLES = { passed: 'green', failed: 'red', unknown: 'yellow' } as const
/** `--json` and `--html` have all. */
const LISTED_RELEASES = 10
const LISTED_SETTINGS = 50

/** The rows whose details repeat the settings of the strict review. */
const ROWS_WITH_SETTINGS: readonly Row['name'][] = ['Release', 'Source', 'History', 'Pending']
/** No review has these details: the ports that are really open, who has keys, and the findings by their codes. */
const ALWAYS_SHOWN = /^(?:open ports|helper access|[A-Z_]+)$/
/** The findings that are also lines of the strict review. */
const REVIEWED_FINDING = /^(?:LOG_RECIPIENT|RULES_SUPERSEDED|CONTAINER_PRIVILEGED|SYSCTL): /

/**
 * @param isBrief - For a person: leaves out the details of the checks that passed, the settings that
 *   the user has accepted, and the hashes that `--strict` does not accept.
 * @param columns - Of a terminal. Settings are never wrapped, because their spaces matter.
 */
export function formatReport(
  report: Report,
  paint: Paint,
  isBrief = false,
  columns?: number,
): string[] {
  const { app, url, chainId, block, changes } = report
  const claim = report.isAppClaimed ? ' (the URL’s own claim; pin it with --app)' : ''
  const lines = [
    `App ${app ?? 'unknown'}${claim}`,
    `${url === null ? 'On' : `At ${url}, on`} chain ${chainId}${block === null ? '' : `, block ${block}`}`,
    '',
  ]
  const width = Math.max('unknown'.length, ...report.rows.map((row) => nameResult(row).length))
  const indent = ' '.repeat(width + 14)
  const wrapRow = (text: string): string => wrap(indent + text, columns, indent.length).trimStart()
  for (const row of report.rows) {
    const { name, result, reason } = row
    const warnings = row.warnings.filter((one) => !(isBrief && isSaidBelow(report, row, one)))
    const all = listDetails(report, row, isBrief)
    lines.push(
      `${paint(STYLES[result], nameResult(row).padEnd(width))}  ${paint('bold', name.padEnd(10))}  ${wrapRow(reason)}`,
      ...warnings.map((warning) => `${indent}${paint('yellow', wrapRow(`warning: ${warning}`))}`),
      ...layoutColumns(all).map((line) => `${indent}${paint('dim', line)}`),
    )
  }
  for (const review of report.reviews ?? [])
    lines.push('', ...formatReview(review, paint, isBrief, report.isStrict, columns))
  lines.push(...formatUnreviewed(report, paint))
  if (changes?.length === 0) lines.push('', 'Nothing has changed since the earlier report.')
  else if (changes)
    lines.push(
      '',
      paint('red', 'Changed since the earlier report:'),
      ...changes.map((change) => `  ${change}`),
    )
  const { title, sentence } = summarise(report)
  const roots = describeRoots(report)
  return [
    ...lines,
    '',
    `${paint(STYLES[report.verdict], `${title}.`)} ${sentence}`,
    ...listCaveats(report).map((caveat) => paint('yellow', wrap(caveat, columns))),
    ...(roots === undefined ? [] : [paint('yellow', wrap(roots, columns))]),
    'This does not cover:',
    ...listLimits(report).map((limit) => wrap(`  - ${limit}`, columns, 4)),
    ...(isBrief ? ['--verbose shows the settings, the releases and the operators.'] : []),
  ]
}

/** Whether the review, a caveat or a limit of the brief report says what the warning says. */
function isSaidBelow({ isStrict, reviews = [] }: Report, { name }: Row, warning: string): boolean {
  if (name === 'Source') return true
  if (REVIEWED_FINDING.test(warning))
    return isStrict === true && reviews.some((one) => !one.isAccepted && !one.changes)
  return warning.startsWith('PERSISTENT_VOLUME: ')
}

function listDetails(report: Report, { name, result, details }: Row, isBrief: boolean): Detail[] {
  const all = [...details, ...listsOf(report, name)]
  if (!isBrief || name === 'Wallet') return all
  const isRepeated = report.isStrict && report.reviews?.length && ROWS_WITH_SETTINGS.includes(name)
  return isRepeated || result === 'passed' ? listAlwaysShown(all) : all
}

/** These lines lose their headings, so each names its own release while several are served. */
function listAlwaysShown(details: readonly Detail[]): Detail[] {
  const lines: Detail[] = []
  let release = ''
  for (const [label, value] of details) {
    if (label === SERVED.current || label === SERVED.other) release = ` (${value})`
    else if (ALWAYS_SHOWN.test(label)) lines.push([label + release, value])
  }
  return uniqueLines(lines)
}

function formatReview(
  review: ReviewEntry,
  paint: Paint,
  isBrief: boolean,
  isStrict = false,
  columns?: number,
): string[] {
  const { hash, question, isAccepted, changes } = review
  if (isBrief && isAccepted)
    return [
      paint(
        'green',
        `You accepted ${isStrict ? 'the settings' : 'a review'} of ${nameReleases(review)}.`,
      ),
    ]
  const part = (title: string, lines: readonly Detail[]): string[] => [
    wrap(`${paint(isAccepted ? 'green' : 'yellow', title)} ${question}`, columns, 0),
    ...layoutColumns(lines).map((line) => `  ${line}`),
  ]
  const title = `${isAccepted ? 'Accepted' : 'Review'} for ${nameReleases(review)}.`
  return [
    ...(isBrief && changes ? [] : part(title, withFirstRelease(review))),
    ...(changes ? part(`${CHANGES_TITLE}.`, changes) : []),
    ...(changes && isBrief ? [`  ${CHANGES_CAVEAT} --verbose shows the whole review.`] : []),
    ...(isAccepted || (isBrief && !isStrict) ? [] : [`  Once you have read it: --accept ${hash}`]),
  ]
}

function formatUnreviewed({ unreviewed = [] }: Report, paint: Paint): string[] {
  if (unreviewed.length === 0) return []
  const hidden = unreviewed.length - LISTED_SETTINGS
  return [
    '',
    paint('yellow', 'Settings that nobody reviewed:'),
    ...layoutColumns(unreviewed.slice(0, LISTED_SETTINGS)).map((line) => `  ${line}`),
    ...(hidden > 0 ? [`  and ${hidden} more: see --json or --html`] : []),
  ]
}

function listsOf({ operators, releases }: Report, name: string): Detail[] {
  if (name === 'Operators')
    return operators.map(({ address, url }) => ['member', `${address} ${url}`])
  if (name !== 'History') return []
  const past = releases.filter(({ state }) => state === 'past' || state === 'current')
  const hidden = past.length - LISTED_RELEASES
  return [
    ...(hidden > 0 ? [['…', `${hidden} earlier releases: see --json or --html`] as const] : []),
    ...past
      .slice(-LISTED_RELEASES)
      .flatMap(({ id, publishedAt, reason, changes = [] }): Detail[] => [
        [`release ${id}`, `${formatTime(publishedAt)} ${reason}`],
        ...changes.map(([sign, line]): Detail => ['', `${sign} ${line}`]),
      ]),
  ]
}
