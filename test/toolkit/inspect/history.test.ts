import { describe, expect, test } from 'vitest'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { releaseRow } from '../../../toolkit/inspect/chain-rows.ts'
import { walkHistory } from '../../../toolkit/inspect/history.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import type { Report } from '../../../toolkit/inspect/report.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { CONFIG, inspect, postgresOf, releaseOf, variables } from './apps.ts'
import { editFiles, editPolicy, keeping, withRuleSet } from './edit.ts'
import { appOf, type Env, setOf } from './kit.ts'

const strict = true
const withWallet = (MNEMONIC: string, ...others: object[]): Env =>
  releaseOf([variables({ MNEMONIC }), ...others], {}, { guardedStart: true })
const [PLAIN, OWN, WALLET] = [
  releaseOf([{}]),
  withWallet('sealed.SEED'),
  withWallet('sealed.MNEMONIC'),
]
const withConfig = (text: string): Env =>
  editFiles(PLAIN, (files) => Object.assign(files, { 'eigenx.toml': text }))
const textOf = (report: Report, isBrief = true): string =>
  formatReport(report, (_, text) => text, isBrief).join('\n')

describe('an earlier acceptance does not cover', () => {
  const closed = withConfig(`allow_socket_get = false\n${CONFIG}`)
  const both = {
    ...WALLET,
    [PIN_KEYS.initdata]: [OWN, WALLET].map((one) => one[PIN_KEYS.initdata]).join(),
  }
  const rotated = { [PIN_KEYS.keyGenerations]: '1' }

  test.each<[string, Env[], Env[], RegExp]>([
    ['a rollback', [OWN, WALLET], [OWN], /- wallet in variable: MNEMONIC\n.*the secret SEED\)$/],
    [
      'a window for an older release',
      [OWN, WALLET],
      [{ ...WALLET, ...keeping(0) }],
      /0 changes .* 2 makes it valid again/,
    ],
    [
      'a release that pins both initdata',
      [OWN, WALLET],
      [{ ...both, ...rotated }],
      /2 also lets the host choose/,
    ],
    ['the removal of every setting', [WALLET], [PLAIN], /- wallet in variable: MNEMONIC$/],
    ['an older rule set', [PLAIN], [withRuleSet(PLAIN, 3), PLAIN], /rule set 3, .* blank files/],
    ['a deleted allow_socket_get', [closed], [PLAIN], /allow_socket_get = true$/],
    [
      'that deletion with a new key',
      [closed],
      [{ ...PLAIN, ...rotated }],
      /allow_socket_get = true$/,
    ],
    [
      'an /etc/hosts that is no longer pinned',
      [releaseOf([{}], {}, { guardedStart: true, pinHosts: true })],
      [PLAIN],
      /hosts = \[\].*\nrelease 1 /,
    ],
  ])('%s', async (_, before, after, shows) => {
    const { hashes: accepted } = await inspect(before, { strict })
    const { title, shown } = await inspect([...before, ...after], { strict, accepted })
    expect([title, shown]).toEqual(['Needs review', expect.stringMatching(shows)])
  })
})

test('pinned hosts do not pass without guarded start, which enforces them', () => {
  const { current } = appOf([withConfig(`${CONFIG}[container_guard]\nhosts = []`)])
  expect(current?.custody).toEqual({
    result: 'unknown',
    reason: expect.stringContaining('eigenx.toml'),
  })
})

test('a warning does not repeat a line of the open review', async () => {
  const history = [withRuleSet(PLAIN, 4)]
  const { report, hashes: accepted } = await inspect(history, { strict })
  for (const one of [report, (await inspect(history, { strict, accepted })).report])
    expect(textOf(one).match(/capabilities of root/g)).toHaveLength(1)
})

test('a window names a release by its confirmation, and a closed window revives nothing', () => {
  const walk = (window: Env): string => {
    const { releases } = appOf([PLAIN, PLAIN, { ...PLAIN, ...window }])
    const holders = releases.map((one) => ({ ...one, confirmedIn: one.block.number + 1n }))
    return walkHistory({ holders, attested: new Map() })
      .map(({ release }) => release.id)
      .join()
  }
  expect([keeping(1), keeping(0), keeping(1, 1_800_000_002)].map(walk)).toEqual([
    '0,1,0,2',
    '0,1,2',
    '0,1,2',
  ])
})

test.each(['env', 'open_env', 'overridden_env'] as const)('a padded name in %s fails', (key) => {
  const item = key === 'open_env' ? '\u0085MNEMONIC' : 'MNEMONIC =words'
  const padded = editPolicy(WALLET, ({ first }) =>
    Object.assign(first, { [key]: [...(first[key] ?? []), item] }),
  )
  expect(appOf([padded]).current?.custody).toMatchObject({
    result: 'failed',
    reason: expect.stringContaining('disguises'),
  })
})

test.each([
  ['kbs', 'kbs:///eigenx/env/SEED#/A', 'A (the secret kbs:///eigenx/env/SEED#/A)'],
  ['other', 'A', 'A (the secret A of the provider other)'],
])('a reference of the provider %s to %s is shown whole', async (provider, name, line) => {
  const A = `sealed.eyJ.${Buffer.from(JSON.stringify({ provider, name })).toString('base64url')}.x`
  expect((await inspect([releaseOf([variables({ A })])], { strict })).shown).toContain(line)
})

// The CDH ignores the case of a provider.
test.each(['eigenx', 'EigenX'])(
  'an envelope for %s shows its key and its name',
  async (provider) => {
    const payload = { provider, name: 'app', annotations: { key: 'B' } }
    const A = `sealed.eyJ.${Buffer.from(JSON.stringify(payload)).toString('base64url')}.x`
    const { shown } = await inspect([releaseOf([variables({ A })])], { strict })
    expect(shown).toContain('A (the secret B of app)')
  },
)

test('the verdict names each cloud that any holder trusts', async () => {
  const history = ['gcp-snp-vtpm', 'aws-snp-nitrotpm', 'eigenx-snp'].map((method) => ({
    ...PLAIN,
    [PIN_KEYS.methods]: method,
  }))
  const set = { ...setOf(), methods: ['az-snp-vtpm', 'gcp-snp-vtpm'] }
  const { report } = await inspect(history, { set })
  expect(report.trustedClouds).toEqual(['AWS', 'Google'])
  for (const form of [textOf(report), renderReport(report)])
    expect(form).toContain('Google can obtain the app key')
  const { [PIN_KEYS.methods]: _, ...unpinned } = PLAIN
  expect((await inspect([unpinned], { set })).report.trustedClouds).toEqual(['Microsoft'])
})

test('the owner is said to choose MNEMONIC unless it is the derived wallet', () => {
  const imported = editFiles(WALLET, (files) =>
    Object.assign(files, { 'eigenx.toml': files['eigenx.toml']?.replace('derived', 'imported') }),
  )
  const { releases } = appOf([WALLET, OWN, imported])
  expect(releases.map(({ runs }) => String(runs).includes('MNEMONIC (the owner chooses'))).toEqual([
    false,
    true,
    true,
  ])
})

test('at a terminal, a setting appears once, and an accepted app fits on a screen', async () => {
  const history = [
    withWallet('sealed.MNEMONIC', { image: postgresOf(8), ...variables({ PAYLOAD: 'sealed.DB' }) }),
  ]
  const { report, hashes: accepted } = await inspect(history, { strict })
  expect(textOf(report).match(/MNEMONIC|PAYLOAD|open ports/g)).toEqual([
    'open ports',
    'MNEMONIC',
    'PAYLOAD',
  ])
  const verified = (await inspect(history, { strict, accepted })).report
  expect(textOf(verified).split('\n').length).toBeLessThanOrEqual(25)
  expect(textOf(verified, false)).toContain('PAYLOAD (the secret DB)')
})

test('without --strict, only a script sees a hash', async () => {
  const { report, hashes } = await inspect([WALLET])
  expect(textOf(report, false)).toContain(`--accept ${hashes[0]}`)
  for (const form of [textOf(report), renderReport(report)]) {
    expect(form).not.toContain(hashes[0])
    expect(form).toContain('Pass --strict')
  }
})

test.each([true, false])(
  'a release of another key revives a holder (strict: %s)',
  async (strict) => {
    const { hashes: accepted } = await inspect([OWN, WALLET], { strict })
    const titleWith = async (window: Env): Promise<string> => {
      const rotated = { ...WALLET, [PIN_KEYS.keyGenerations]: '1', ...window }
      return (await inspect([OWN, WALLET, rotated, WALLET], { strict, accepted })).title
    }
    expect(await titleWith(keeping(1))).toBe('Verified')
    expect(await titleWith(keeping(0))).toBe('Needs review')
  },
)

test('while two releases are served, each line and warning names its release', async () => {
  const options = { guardedStart: true, declaredPortsOnly: true }
  const history = [
    releaseOf([{ ports: [{ containerPort: 22 }] }], {}, { ...options, allowLogs: true }),
    releaseOf([{ ports: [{ containerPort: 443 }] }], {}, options),
  ]
  const app = appOf(history)
  const rows = [releaseRow({ ...app, served: app.releases.toReversed() })]
  const report = { ...(await inspect(history, { strict })).report, rows }

  expect(textOf(report)).toMatch(
    /open ports \(release 1\) +443\/tcp.*open ports \(release 0\) +22\/tcp/s,
  )
  expect(textOf(report)).toContain('whatever the app prints. (release 0)')
  expect(textOf(report, false)).toMatch(
    /current +release 1.*443\/tcp.*also served +release 0.*22\/tcp/s,
  )
})
