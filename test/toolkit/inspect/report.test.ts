import { expect, test } from 'vitest'
// The command loads it on demand, which would count against the first test's time.
import '../../../toolkit/cli/inspect.ts'
import { reviewOf, toReview } from '../../../toolkit/assessment/verdict.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import {
  type AppState,
  conclude,
  describeUnmatched,
  type Row,
  row,
  rowOf,
} from '../../../toolkit/inspect/report.ts'
import { changesSince } from '../../../toolkit/inspect/since.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { createPaint } from '../../../toolkit/terminal.ts'
import { APP_ID, AVS } from '../../helper/kit.ts'
import { runCli } from '../../kit/cli.ts'

const reportOf = (rows: Row[], changes: string[] | null = null) =>
  conclude({
    ...{ inspectedAt: '2027-01-01T00:00:00.000Z', url: null, app: APP_ID, isAppClaimed: false },
    ...{ chainId: 1, block: 1, replacedRoots: [], state: null, releases: [], threshold: null },
    ...{ operators: [], sources: [], rows, changes },
  })

test.each([
  ['passed', false, null, 0],
  ['passed', false, ['a change'], 1],
  ['unknown', false, null, 0],
  ['unknown', true, null, 1],
  ['failed', false, null, 1],
] as const)(
  'the verdict and exit code follow a row that is %s (required: %s, changes: %s)',
  (result, required, changes, exitCode) => {
    const rows = [row('Control', 'passed', ''), row('Source', result, '', { required })]
    const report = reportOf(rows, changes && [...changes])
    expect(report).toMatchObject({ version: 1, verdict: result, exitCode })
    expect(renderReport(report).includes('<h1>Verified</h1>')).toBe(result === 'passed')
  },
)

test('the HTML report says that the app id is not a wallet', () => {
  expect(renderReport(reportOf([]))).toMatch(new RegExp(`App id ${APP_ID}<.*not a wallet`, 's'))
})

test('the HTML report’s command quotes the URL, which a shell would read as a pattern', () => {
  const page = renderReport({ ...reportOf([]), url: 'https://[::1]:8443' })
  expect(page).toContain('eigenx-tee inspect &#39;https://[::1]:8443&#39; --app')
})

test('the HTML report gives the reason of a failure right after the verdict', () => {
  const rows = [row('Control', 'passed', 'Fine.'), row('History', 'failed', 'The key leaked.')]
  const top = /<h1>.*?<dl>/s.exec(renderReport(reportOf(rows)))?.[0]
  expect(top).toContain('<b>History:</b> The key leaked.')
  expect(top).not.toContain('Fine.')
})

test.each([
  [{}, ['Checks', 'To review']],
  [{ changes: [] }, ['Changed since the review that you accepted', 'Checks']],
])('with a review of %j, the HTML report begins with %j', (more, headings) => {
  const reviews = [{ ...reviewOf('', []), releases: ['0'], isAccepted: false, ...more }]
  const page = renderReport({ ...reportOf([]), reviews })
  expect(page.match(/(?<=<h2>)[^<]+/g)?.slice(0, 2)).toEqual(headings)
})

test('the chain of trust has no tick for a source commit that is unknown', () => {
  const links = renderReport(reportOf([row('Source', 'passed', '')])).split('<li ')
  expect(links.find((link) => link.includes('Source commit'))).toMatch(
    /^class="unknown"[^>]*><span[^>]*>\?</,
  )
})

test('untrusted text is escaped in JSON, terminal and HTML output', () => {
  const text = '\u001b[2J\n\u009b\u202e"><script>'
  const report = reportOf(
    [row('Release', 'failed', text, { warnings: [text], details: [[text, text]] })],
    [text],
  )
  for (const line of [JSON.stringify(report), ...formatReport(report, createPaint(false))])
    expect(line).not.toMatch(/[\p{Cc}\p{Cf}]/u)
  expect(renderReport(report)).not.toMatch(/<script|\u202e/)
  expect(renderReport(report)).toContain('&quot;&gt;&lt;script&gt;')
})

test('a review distinguishes a control character from its literal escape sequence', () => {
  const values = ['\n', '\\n', '\\u{a}', '\\\n']
  const review = reviewOf(
    'Is it safe?',
    values.map((value) => ['variable', value]),
  )
  const reviews = [{ ...review, releases: ['0'], isAccepted: false }]
  expect(conclude({ ...reportOf([]), reviews }).reviews).toMatchObject([
    {
      hash: review.hash,
      lines: ['\\u{a}', '\\n', '\\u{5c}u{a}', '\\\\u{a}'].map((shown) => ['variable', shown]),
    },
  ])
})

test('a review is shown whole in every output, with its invisible characters', () => {
  const command = `${'x'.repeat(5000)}\u202e\nend`
  const review = { ...reviewOf('Is it safe?', [['command', command]]), releases: ['0'] }
  const rows = [rowOf('Source', toReview(''), { required: true })]
  const report = conclude({
    ...reportOf(rows),
    isStrict: true,
    reviews: [{ ...review, isAccepted: false }],
  })
  for (const form of [renderReport(report), formatReport(report, createPaint(false)).join('\n')])
    for (const part of [`${'x'.repeat(5000)}\\u{202e}\\u{a}end`, review.hash, 'Needs review'])
      expect(form).toContain(part)
  expect(report).toMatchObject({ verdict: 'unknown', exitCode: 1 })
})

test.each([1, 31337])(
  'both reports of chain %i agree on whether it is a test network',
  (chainId) => {
    const report = { ...reportOf([]), chainId }
    for (const form of [renderReport(report), formatReport(report, createPaint(false)).join('\n')])
      expect(form.includes('test network')).toBe(chainId === 31337)
  },
)

test('a hash that matches no review is named while a review is open', () => {
  const review = { ...reviewOf('Is it safe?', [['command', 'x']]), releases: ['0'] }
  const old = 'ab'.repeat(32)
  const noteOf = (isAccepted: boolean, accepted: string[]) =>
    describeUnmatched({ ...reportOf([]), reviews: [{ ...review, isAccepted }] }, accepted)
  expect(noteOf(false, [old])).toContain(`not the current review’s: ${old}`)
  expect(noteOf(false, [])).toBeUndefined()
  expect(noteOf(true, [old, review.hash])).toBeUndefined()
})

const state: AppState = {
  ...{ owner: 'a', pendingOwner: null, status: 'STARTED', delaySeconds: 60, newest: '0' },
  ...{ current: { id: '0', images: ['x'] }, pending: null, members: ['m'] },
}
test.each<[Partial<AppState>, string[]]>([
  [{}, []],
  [
    { current: { id: '1', images: ['y'] } },
    ['The current release changed from 0 to 1.', '- image x', '+ image y'],
  ],
  [
    { pending: { id: '1', images: ['x'], readyAt: 0 } },
    ['Release 1 is pending, readyAt 1970-01-01T00:00:00Z.'],
  ],
  [{ newest: '1' }, ['The newest release changed from 0 to 1.']],
  [{ owner: 'b' }, ['The owner changed from a to b.']],
  [{ admins: ['a'] }, []],
  [{ admins: ['a', 'b'] }, ['+ admin b']],
  [{ pendingOwner: 'b' }, ['The pending owner changed from none to b.']],
  [{ delaySeconds: 3600 }, ['The upgrade delay changed from 1m to 1h.']],
  [{ status: 'STOPPED' }, ['The status changed from STARTED to STOPPED.']],
  [{ members: ['n'] }, ['- operator m', '+ operator n']],
])('--since reports %o', (change, lines) => {
  expect(changesSince(state, { ...state, ...change })).toEqual(lines)
})

test('--since reports a pending release that was replaced, rescheduled or cancelled', () => {
  const pending = { id: '1', images: ['x'], readyAt: 0 }
  const after = (change: Partial<AppState>) =>
    changesSince({ ...state, pending }, { ...state, pending, ...change }).join(' ')
  expect(after({})).toBe('')
  expect(after({ pending: { ...pending, readyAt: 1 } })).toMatch(/^Release 1 is pending, \S+ \S+$/)
  expect(after({ pending: { ...pending, id: '2', revives: '0' } })).toMatch(
    /^Release 2 is pending.* release 0 valid again.* 1 is no longer pending/,
  )
  expect(after({ pending: null, current: pending })).toBe(
    'The current release changed from 0 to 1.',
  )
})

const contracts = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
const files = {
  'network.toml': `[network]\nversion = 1\n[chain]\nchain_id = 31337\n[contracts]\noperator_set_id = 0\n${contracts.map((name) => `${name} = "${AVS}"\n`).join('')}`,
  empty: '',
  'other.json': JSON.stringify({ version: 1, app: AVS, chainId: 31337, state }),
}
test.each([
  ['0x12', '40 hex digits'],
  ['ftp://localhost', 'https URL'],
  [`${APP_ID} --app ${AVS}`, 'another app'],
  [`${APP_ID} --wallet ${AVS}`, 'needs the app’s URL'],
  ['localhost --wallet nonsense', 'EVM or Solana'],
  [`${APP_ID} --repo app`, '--repo'],
  [`${APP_ID} --accept 12ab`, '64 hex digits'],
  [`${APP_ID} --min-delay soon`, '--min-delay'],
  [`${APP_ID} --since empty`, 'is not the output'],
  [`${APP_ID} --since other.json`, `is of app ${AVS}`],
  [`${APP_ID} --bundle empty`, 'not JSON'],
  [`${APP_ID} --initdata empty`, 'empty: '],
  [APP_ID, 'no RPC provider'],
])('inspect %s is a usage error', async (line, message) => {
  const { code, err } = await runCli(['inspect', ...line.split(' ')], files)
  expect([code, err.join()]).toEqual([2, expect.stringContaining(message)])
})

test('plain HTTP verifies nothing, and ends with exit code 1', async () => {
  const { code, out } = await runCli(['inspect', 'http://127.0.0.1:1'], files)
  expect([code, out.join('\n')]).toEqual([1, expect.stringMatching(/unknown +Live .*plain HTTP/)])
  expect(out.filter((line) => line.startsWith('passed'))).toEqual([])
})

test('with --strict, a pipe gets the report of a terminal, and without it the verbose one', async () => {
  const print = async (isTerminal: boolean, ...flags: string[]) =>
    (await runCli(['inspect', 'http://127.0.0.1:1', ...flags], files, { isTerminal })).out
  expect(await print(false, '--strict')).toEqual(await print(true, '--strict'))
  expect(await print(false, '--strict')).not.toEqual(await print(false, '--strict', '--verbose'))
  expect(await print(false)).toEqual(await print(true, '--verbose'))
})

test('the brief report omits only the details of passed rows', () => {
  const rows = [
    row('Control', 'passed', '', { warnings: ['a warning'], details: [['owner', 'omitted']] }),
    row('Wallet', 'passed', '', { details: [['address', 'the address']] }),
    row('Source', 'failed', '', { details: [['image', 'the cause']] }),
  ]
  const text = formatReport(reportOf(rows), createPaint(false), true).join('\n')
  expect(text).toMatch(/a warning.*the address.*the cause.*This does not cover.*--verbose/s)
  expect(text).not.toContain('omitted')
})
