/**
 * A report as one HTML file, without scripts or anything to load. The template escapes every value.
 * Pure.
 * @module
 */
import { html, raw } from 'hono/html'
import { PIN_KEYS } from '../../policy/judge/release.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { PHRASES } from '../assessment/labels.ts'
import { formatTime } from '../chain/status.ts'
import { shorten } from '../terminal.ts'
import { STYLE } from './html-style.ts'
import {
  CHANGES_CAVEAT,
  CHANGES_TITLE,
  count,
  type Detail,
  describeEarlierImages,
  describeRoots,
  listCaveats,
  listLimits,
  nameReleases,
  nameResult,
  type ReleaseEntry,
  type Report,
  type ReviewEntry,
  type Row,
  SERVED,
  summarise,
  withFirstRelease,
} from './report.ts'

export const REPORT_CSP = "default-src 'none'; style-src 'unsafe-inline'"

type Html = ReturnType<typeof html>

const NOT_A_WALLET = 'The id is not a wallet: funds sent to it are lost.'
const MARKS = { passed: '✓', failed: '✕', unknown: '?' } as const
const ROW_CAPTIONS: Readonly<Record<Row['name'], string>> = {
  Operators: 'Who holds the key?',
  Control: 'Who can change the app?',
  Release: 'Is it known what it runs?',
  Source: 'Where does the code come from?',
  History: 'Could the key have leaked before?',
  Pending: 'Is an upgrade coming?',
  Live: 'Is that code running now?',
  Connection: 'Am I talking to it directly?',
  Wallet: 'Is the wallet the app’s own?',
}
const LINE_CLASSES: ReadonlyMap<string, string> = new Map([
  ['+', 'added'],
  ['-', 'removed'],
  ['container', 'heading'],
  ['pod', 'heading'],
  ['release', 'heading divider'],
  [SERVED.current, 'heading divider'],
  [SERVED.other, 'heading divider'],
])
/** These lines of a release are only among the details of the Release check. */
const BACKGROUND = ['user', 'capabilities', 'host adds variables', 'eigenx.toml', 'pin']
/** Older ones are folded away. */
const OPEN_RELEASES = 8

export function renderReport(report: Report): string {
  const { title } = summarise(report)
  const { app, url, rows } = report
  const rootsNotice = describeRoots(report)
  const checks = html`<h2>Checks</h2>\n<div class="card">${rows.map(check)}</div>`
  // Changes to an accepted review go above the checks, since a returning reader came for them.
  // A whole review goes below the checks, since it can fill many screens.
  const hasChanges = report.reviews?.some((review) => review.changes)

  return String(html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="content-security-policy" content="${REPORT_CSP}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}: ${url ?? app}</title>
<style>${raw(STYLE)}</style>
<main>
<p class="brand">eigenx-tee · app verification report</p>
${header(report)}
${rootsNotice && html`<p class="notice">${rootsNotice}</p>`}
${changesNotice(report)}
${hasChanges ? [reviews(report), checks] : [checks, reviews(report)]}
${unreviewedSettings(report)}
${running(report)}
<h2>Chain of trust</h2>
<ol class="chain">${chainOfTrust(report)}</ol>
${timeline(report)}
${operators(report)}
${footer(report)}
</main>
</html>
`)
}

function header(report: Report): Html {
  const { title, sentence } = summarise(report)
  const { app, url, rows, verdict } = report
  const warnings = rows.flatMap((row) => row.warnings).length

  return html`<header class="${verdict}">
  <span class="mark" aria-hidden="true">${MARKS[verdict]}</span>
  <div>
    <h1>${title}</h1>
    <p class="subject">${url ?? html`App id ${app}`}</p>
    ${url === null && html`<p><small>${NOT_A_WALLET}</small></p>`}
    <p>${sentence}${warnings > 0 && ` ${count(warnings, 'warning')} below.`}</p>
    ${rows.map(({ name, result, reason }) => result === 'failed' && html`<p class="failure"><b>${name}:</b> ${reason}</p>`)}
  </div>
  <dl>
    ${url !== null && html`<dt>App id</dt><dd><code>${app ?? 'unknown'}</code>${report.isAppClaimed && ' (the URL’s own claim)'}</dd>`}
    <dt>Mode</dt><dd>${report.isStrict ? 'strict' : 'not strict'}</dd>
    <dt>Chain</dt><dd>${report.chainId}${report.block !== null && `, block ${report.block}`}</dd>
    <dt>Checked</dt><dd>${dateOf(Date.parse(report.inspectedAt) / 1000)}</dd>
  </dl>
  ${listCaveats(report).map((caveat) => html`<p class="notice">${caveat}</p>`)}
  <div class="limits"><b>This does not cover</b><ul>${listLimits(report).map((limit) => html`<li>${limit}</li>`)}</ul></div>
</header>`
}

function changesNotice({ changes }: Report): Html | '' {
  if (!changes?.length) return ''
  const lines = changes.map((change) => html`<div>${change}</div>`)
  return html`<div class="notice"><b>Changed since the earlier report</b>${lines}</div>`
}

function unreviewedSettings({ unreviewed }: Report): Html | '' {
  if (!unreviewed?.length) return ''
  return html`<h2>Settings that nobody reviewed</h2><section class="card padded review unknown">${table(unreviewed)}</section>`
}

function footer({ app, url }: Report): Html {
  return html`<footer>
  <p>Anybody can edit a file like this one. To be sure, repeat the checks with a network file that you trust:</p>
  <p><code>eigenx-tee inspect ${url ? shellWord(url) : app}${url && app && ` --app ${app}`} --network network.toml --strict</code></p>
</footer>`
}

const dateOf = (seconds: number): string =>
  `${formatTime(Math.floor(seconds)).slice(0, 16).replace('T', ' ')} UTC`

const badge = (row: Row): Html =>
  html`<span class="badge ${row.result}">${MARKS[row.result]} ${nameResult(row)}</span>`

const table = (details: readonly Detail[]): Html =>
  html`<table class="lines">${details.map(
    ([label, value]) =>
      html`<tr class="${LINE_CLASSES.get(label) ?? ''}"><th>${label}</th><td><code>${value}</code></td></tr>`,
  )}</table>`

const fold = (summary: string, content: Html): Html =>
  html`<details><summary>${summary}</summary>${content}</details>`

function reviews({ reviews = [], isStrict }: Report): Html | '' {
  if (reviews.length === 0) return ''
  const isAllAccepted = reviews.every(({ isAccepted }) => isAccepted)
  const card = (review: ReviewEntry): Html => {
    const { hash, question, isAccepted, changes } = review
    const whole = table(withFirstRelease(review))
    // Folding leaves in view what is still to be read: the changes, or the other reviews.
    const isFolded = changes !== undefined || (isAccepted && !isAllAccepted)
    const changesTable = changes && html`${table(changes)}<p><small>${CHANGES_CAVEAT}</small></p>`
    const settings = isFolded
      ? changesTable
      : html`<p><small>${nameReleases(review)}</small></p>${whole}`
    const acceptance = html`${isAccepted ? 'Accepted with' : 'Once you have read it, pass'} <code>--accept ${hash}</code>`
    return html`<section class="card padded review ${isAccepted ? 'passed' : 'unknown'}">
  <p><b>${question}</b></p>${settings}
  <p class="finding">${isStrict ? acceptance : html`${isAccepted && 'Accepted. '}For the whole review and its hash, pass <code>--strict</code>`}</p>
  ${isFolded && fold(`The whole review, of ${nameReleases(review)}`, whole)}</section>`
  }
  const openTitle = reviews.some(({ changes }) => changes) ? CHANGES_TITLE : 'To review'
  return html`<h2>${isAllAccepted ? 'Accepted reviews' : openTitle}</h2>${reviews.map(card)}`
}

/** The release behind the URL comes first, since it may be the previous one. */
function running({ releases, liveRelease, sources, reviews = [] }: Report): Html | '' {
  const hasChanges = reviews.some(({ changes }) => changes)
  const live = releases.filter(({ id }) => id === liveRelease)
  const shown = [...new Set([...live, ...releases.filter(({ state }) => state === 'current')])]
  if (shown.length === 0) return ''
  const card = ({ id, state, runs = [] }: ReleaseEntry): Html => {
    const lines = runs
      // The lines from the agent policy on are not those of the last container.
      .map((line): Detail => (line[0] === 'agent policy' ? ['pod', PHRASES.wholePod] : line))
      .filter(([label]) => !BACKGROUND.includes(label))
      .flatMap((line): Detail[] => [
        line,
        ...(line[0] === 'image' ? originOf(line[1], sources) : []),
      ])
    return html`<section class="card padded runs">
  <p><b>Release ${id}</b> <span class="tag">${state === 'current' ? state : 'previous'}</span>${id === liveRelease && html` <span class="tag">serves this URL</span>`}</p>${hasChanges ? fold('All settings', table(lines)) : table(lines)}</section>`
  }
  return html`<h2>What does it run?</h2>${shown.map(card)}`
}

const originOf = (image: string, sources: Report['sources']): Detail[] =>
  sources
    .filter((source) => source.image === image)
    .map(({ repository, commit, ref, trigger }) => [
      'built from',
      `${repository} at ${commit} (${[ref, trigger].filter(Boolean).join(', ')})`,
    ])

function chainOfTrust({
  rows,
  url,
  state,
  sources,
  releases,
  liveRelease,
  unattested,
}: Report): Html[] {
  const find = (name: Row['name']): Row | undefined => rows.find((row) => row.name === name)
  const link = (name: Row['name'], title: string, value: string | undefined, claim: string) => {
    const { result, needsReview } = find(name) ?? {}
    const unknown = needsReview ? 'Needs review' : 'Not verified'
    const note = { passed: claim, failed: `${name} check failed`, unknown }
    // An accepted review passes the check, but does not make the commit known.
    const isUnproven = name === 'Source' && result === 'passed' && value === undefined
    const mark = isUnproven ? 'unknown' : (result ?? 'unknown')
    return html`<li class="${mark}"><span class="mark" aria-hidden="true">${MARKS[mark]}</span>
      <b>${title}</b><span class="value">${value ?? '–'}</span>
      <small>${result ? note[result] : 'Not checked: no URL was given'}</small></li>`
  }
  const hardware = find('Live')?.details.find(([label]) => label === 'hardware')?.[1]
  const shown = releases.find(({ id }) => id === (liveRelease ?? state?.current?.id))
  const [image, ...otherImages] = shown?.images ?? []
  const source = sources.find((candidate) => candidate.image === image)
  const more = otherImages.length > 0 ? ` and ${otherImages.length} more` : ''
  const digest = image?.split('sha256:')[1]
  const commit =
    source &&
    `${source.repository.replace('https://github.com/', '')} @ ${source.commit.slice(0, 7)}`
  const release = shown && `Now with release ${shown.id}`
  return [
    link('Connection', 'URL', url?.replace(/^https:\/\//, ''), 'TLS ends inside the app'),
    link('Live', 'Hardware', hardware, 'Fresh attestation of this release'),
    link('History', 'App key', release, 'Only pinned code ever had it'),
    link('Release', 'Image', digest && `${shorten(digest, 7)}${more}`, 'Pinned on chain'),
    link(
      'Source',
      'Source commit',
      commit && commit + (unattested?.length ? '' : more),
      unattested?.length
        ? `${count(unattested.length, 'image')} accepted without provenance${describeEarlierImages({ unattested, releases })}`
        : 'Signed build provenance',
    ),
  ]
}

function check(row: Row): Html {
  const { name, result, reason, warnings, details } = row
  return html`<section class="check">
  <div>${badge(row)}</div>
  <div><h3>${name}</h3><small>${ROW_CAPTIONS[name]}</small></div>
  <div><p>${reason}</p>${warnings.map((warning) => html`<p class="warning">${warning}</p>`)}
    ${details.length > 0 && html`<details ${result === 'failed' && 'open'}><summary>Details</summary>${table(details)}</details>`}</div>
</section>`
}

function timeline({ releases, state: appState, sources }: Report): Html | '' {
  if (releases.length === 0) return ''
  const readyAt = appState?.pending?.readyAt
  const item = ({
    id,
    state,
    result,
    reason,
    publishedAt,
    images,
    generations,
    runs = [],
    changes = [],
  }: ReleaseEntry) =>
    html`<li class="${state === 'never current' ? 'unused' : result} ${state === 'pending' && 'pending'}">
  <p><b>Release ${id}</b> <span class="tag">${state}</span>
    <small>published ${dateOf(publishedAt)}${state === 'pending' && readyAt && `, can be confirmed from ${dateOf(readyAt)}`}${generations && ` · key generation ${generations.join(', ')}`}</small></p>
  ${state !== 'never current' && html`<p class="finding">${MARKS[result]} It ${reason}.</p>`}
  ${table([
    ...(changes.length === 0 ? images.map((image): Detail => ['image', image]) : []),
    ...changes.filter(([, line]) => !line.startsWith(`pin ${PIN_KEYS.initdata}=`)),
    ...images.flatMap((image) => originOf(image, sources)),
  ])}
  ${runs.length > 0 && fold('Everything that it runs', table(runs))}
</li>`
  const items = releases.toReversed().map(item)
  const older = items.slice(OPEN_RELEASES)
  return html`<h2>Releases</h2>
<div class="card padded"><ol class="timeline">${items.slice(0, OPEN_RELEASES)}</ol>
${older.length > 0 && html`<details><summary>${count(older.length, 'earlier release')}</summary><ol class="timeline">${older}</ol></details>`}</div>`
}

function operators({ operators, threshold }: Report): Html | '' {
  if (operators.length === 0) return ''
  const rows = operators.map(
    ({ address, url, isNewcomer, enforcesPins, servesAppSign }) =>
      html`<tr><td><code>${address}</code> ${isNewcomer && html`<span class="tag">newcomer</span>`}</td><td><code>${url}</code></td><td>${enforcesPins ? 'announced' : servesAppSign ? 'no: /app/sign is open' : 'not confirmed'}</td></tr>`,
  )
  return html`<h2>Operators</h2>
<div class="card padded">
${threshold !== null && html`<p>Any ${threshold} of these ${operators.length} together can derive the app’s key. Fewer learn nothing.</p>`}
<table class="operators"><tr><th>Account</th><th>URL</th><th>Enforces release pins</th></tr>${rows}</table></div>`
}
