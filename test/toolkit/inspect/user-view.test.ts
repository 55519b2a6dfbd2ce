/** What an app's user reads: changes since an acceptance, accepted rows, and the volume's limit. */
import { describe, expect, test } from 'vitest'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import { hasVolume } from '../../../toolkit/inspect/releases.ts'
import { describeUnmatched, listLimits, type Report } from '../../../toolkit/inspect/report.ts'
import { describeChange } from '../../../toolkit/inspect/review-text.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { inspect, postgresOf, releaseOf, variables } from './apps.ts'
import { editPolicy, keeping, withRuleSet } from './edit.ts'
import { appOf, type Env } from './kit.ts'

const strict = true
const textOf = (report: Report, isBrief = true): string =>
  formatReport(report, (_, text) => text, isBrief).join('\n')
const podOf = (...list: object[]): Env => releaseOf(list, {}, { guardedStart: true })
const appWith = (LEVEL: string) => ({ name: 'app', ...variables({ UNCHANGED: 'kept', LEVEL }) })
const DB = { name: 'db', image: postgresOf(8) }
const PLAIN = releaseOf([{}])
const [INFO, DEBUG, WITH_DB] = [
  podOf(appWith('info')),
  podOf(appWith('debug')),
  podOf(appWith('info'), DB),
]

async function inspectAfter(before: Env[], after: Env[]) {
  const { hashes: accepted } = await inspect(before, { strict })
  return { accepted, ...(await inspect([...before, ...after], { strict, accepted })) }
}

describe('with an earlier hash', () => {
  test.each<[string, Env[], Env[], RegExp]>([
    ['a variable', [INFO], [DEBUG], /LEVEL=info.*LEVEL=debug/s],
    ['a change that was undone', [INFO], [DEBUG, INFO], /1 changes.*debug.*2 changes/s],
    ['a revived release', [DEBUG, INFO], [{ ...INFO, ...keeping(0) }], /valid again.*debug/s],
    ['a new container', [INFO], [WITH_DB], /containers: .*db.*postgres@.*command/s],
    ['a removed container', [WITH_DB], [INFO], /containers: .*db.*postgres@/s],
    ['another order', [WITH_DB], [podOf(DB, appWith('info'))], /app\S+db.*db\S+app/s],
    ['the first setting of the pod', [INFO], [{ ...INFO, NEW: 'x' }], /public value: NEW=x/],
    [
      'markup',
      [INFO],
      [podOf(appWith('<i>\u202e'))],
      /(?<!<code>.*)<i>\\u\{202e\}|&lt;i&gt;\\u\{202e\}/,
    ],
  ])('both reports show %s, and no accepted setting', async (_, before, after, change) => {
    const { report, accepted, hashes } = await inspectAfter(before, after)
    const [text, page] = [
      textOf(report),
      renderReport(report).replace(/<details.*?<\/details>/gs, ''),
    ]
    for (const form of [text, page]) {
      expect(form.split(/Changed since the review that you accepted|--accept/)[1]).toMatch(change)
      expect(form).not.toContain('UNCHANGED')
    }
    expect(textOf(report, false)).toMatch(/^Review for.*UNCHANGED.*^Changed since/ms)
    for (const form of [text, textOf(report, false), renderReport(report)])
      expect(form.match(/(?<=--accept )\w+/g)).toEqual(hashes)
    expect([report.exitCode, describeUnmatched(report, accepted)]).toEqual([1, undefined])
  })

  test('the changes begin after the newest accepted hash', async () => {
    const { accepted, hashes } = await inspectAfter([PLAIN, INFO], [DEBUG])
    const options = { strict, accepted: [...hashes, ...accepted], pending: INFO }
    const { report } = await inspect([PLAIN, INFO, DEBUG], options)
    expect(report.reviews?.[0]?.changes).toEqual([
      ['release', '3 changes these settings'],
      ['container', 'app'],
      ['-', 'variable: LEVEL=debug'],
      ['+', 'variable: LEVEL=info'],
    ])
  })

  test('a terminal gets the same words in rows that fit', async () => {
    const { report } = await inspectAfter([INFO], [DEBUG])
    const wrapped = formatReport(report, (_, text) => text, true, 100).join('\n')
    expect(wrapped).not.toMatch(/^.{101}/m)
    expect(wrapped.split(/\s+/)).toEqual(textOf(report).split(/\s+/))
  })

  test('a hash of another history hides nothing', async () => {
    const { hashes: accepted } = await inspect([DEBUG], { strict })
    const { report } = await inspect([INFO, DEBUG], { strict, accepted })
    expect(textOf(report)).toMatch(/^Review for.*UNCHANGED/ms)
    expect(describeUnmatched(report, accepted)).toContain('read the whole review')
  })

  test('settings among which the host chooses are shown in full', async () => {
    const pins = [INFO, DEBUG].map((one) => one[PIN_KEYS.initdata]).join()
    const { report } = await inspectAfter([INFO], [{ ...DEBUG, [PIN_KEYS.initdata]: pins }])
    expect(textOf(report)).toMatch(/lets the host choose.*LEVEL=debug/s)
  })

  test('a line that is inserted into a pinned file is one change, with three lines around it', () => {
    const fileOf = (...texts: string[]) => {
      const lines = texts.map((text, at) => ['content', `/a:${at + 1}: ${text}`] as const)
      return [[{ heading: ['container', 'app'] as const, image: [], lines, repeats: [] }]]
    }
    const release = { id: 1n }
    const step = { release, cause: release } as never
    const lines = describeChange(step, fileOf(...'abcdefgh'), fileOf(...'abcdaefgh')).slice(2)
    expect(lines).toEqual(
      [...'bcdaefg'].map((text, at) => [at === 3 ? '+' : '', `content: /a:${at + 2}: ${text}`]),
    )
  })
})

describe.each([true, false])('with strict = %s', (strict) => {
  const other = releaseOf([{ command: ['other'] }])

  test.each<[string[], Env[], { pending?: Env }]>([
    [[], [PLAIN], {}],
    [['Release', 'History'], [other], {}],
    [
      ['Release', ...(strict ? [] : ['Source']), 'History'],
      [releaseOf([{ livenessProbe: { exec: { command: ['/ping'] } } }])],
      {},
    ],
    [['Pending'], [PLAIN], { pending: other }],
    [strict ? ['Release', 'Source', 'History'] : ['Source'], [WITH_DB], {}],
  ])('the rows %j needed a review, and then say "accepted"', async (names, history, more) => {
    const { hashes: accepted, open } = await inspect(history, { strict, ...more })
    const { report, title } = await inspect(history, { strict, accepted, ...more })
    expect([title, open]).toEqual(['Verified', names])
    expect(textOf(report).match(/(?<=^accepted +)\w+/gm) ?? []).toEqual(names)
    expect(renderReport(report).split('✓ accepted')).toHaveLength(names.length + 1)
  })
})

const WITH_VOLUME = releaseOf([{ volumeMounts: [{ name: 'data', mountPath: '/data' }] }], {
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
})

describe('the limit of a volume', () => {
  const { [DISCLOSURE]: _, ...undisclosed } = WITH_VOLUME

  test.each<[string, Env[], { pending?: Env }, string]>([
    ['the current release', [WITH_VOLUME], {}, 'The app’s volume'],
    ['an earlier release', [WITH_VOLUME, PLAIN], {}, 'The app’s volume'],
    ['a pending release', [PLAIN], { pending: WITH_VOLUME }, 'The app’s volume'],
    ['an undisclosed release', [undisclosed], {}, 'if the app has one'],
  ])('is listed for %s', async (_, history, more, subject) => {
    const { report } = await inspect(history, more)
    for (const form of [textOf(report), renderReport(report)])
      expect(form.split('This does not cover')[1]).toContain(
        `${subject}. A host that can make the app store its bytes can read and replace the volume’s files, including a database’s.`,
      )
  })

  test('cannot be excluded if releases are missing', () => {
    const app = appOf([PLAIN])
    expect(hasVolume({ ...app, completeness: 'gaps' }, app.releases)).toBeNull()
    expect(hasVolume(app, [])).toBeNull()
  })

  test('is not listed for an app without a volume', async () => {
    expect(listLimits((await inspect([PLAIN])).report).join()).not.toContain('volume')
  })
})

test.each([
  ['BLANK_VOLUME', WITH_VOLUME],
  ['RULES_SUPERSEDED', withRuleSet(PLAIN, 4)],
  [
    'RULES_UNKNOWN',
    editPolicy(PLAIN, (one) => Object.assign(one, { rules: `x := 1\n${one.rules}` })),
  ],
])('%s gives a user no advice that is for the owner', async (code, release) => {
  const text = textOf((await inspect([release])).report, false)
  expect(text).toContain(code)
  expect(text).not.toMatch(/prepare|volume[-_]create/i)
})
