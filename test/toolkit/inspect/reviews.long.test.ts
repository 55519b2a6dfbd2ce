import { describe, expect, test } from 'vitest'
import { DEFAULT_CAPABILITIES } from '../../../toolkit/assessment/container.ts'
import { compareContainer, listDifferences } from '../../../toolkit/assessment/differences.ts'
import { listFileSettings } from '../../../toolkit/assessment/file-settings.ts'
import { applyGuard } from '../../../toolkit/assessment/guarded.ts'
import { LABELS } from '../../../toolkit/assessment/labels.ts'
import { Container } from '../../../toolkit/assessment/policy-data.ts'
import { SECRETS_LINE } from '../../../toolkit/assessment/release.ts'
import { reviewOf } from '../../../toolkit/assessment/verdict.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import type { Report } from '../../../toolkit/inspect/report.ts'
import { reviewKnownRisks, reviewStrictly } from '../../../toolkit/inspect/reviews.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { APP_ID } from '../../helper/kit.ts'
import { configOf } from '../release/kit.ts'
import { commitOf, inspect, postgresOf, releaseOf, SEALED, variables } from './apps.ts'
import { setOf } from './kit.ts'
import { inspectInput, readAnswers } from './known-answers.ts'
import { IMAGE, imageOf } from './workloads.ts'

const strict = true
const PLAIN = releaseOf([{}])
const formsOf = (report: Report): string[] => [
  renderReport(report),
  formatReport(report, (_, text) => text).join('\n'),
]
const withPort = (PORT: string, version = 1) =>
  releaseOf([{ image: imageOf(version), ...variables({ PORT }) }])

/** The strict hash of 0.5.0 hid something in these histories. */
const CORRECTED: Record<string, string[]> = {
  'a rollback across a change': [
    'bd8aa8ce4559036d71fed5f41170f2dd41c23de371186e0d298bf4853f802d1a',
  ],
  'the removal of every setting': [
    '4ba6e181fbe3532de2ce0ddce388f581f715135b069a0f159bd744672e57607d',
  ],
  'an older rule set': ['e25322d563c0bb40e1cbf3e71a3b8a838ab977070a7a6ab0cce986dabd36d0dc'],
  'deprecated requests that are turned on again': [
    '788eef61243ffed22bb65105ae8e14684f24a77ec45a956cfaea6f679a175eb0',
  ],
}

test('the hashes of 0.5.0 stay unless they hid something, and cover every label', async () => {
  const unseen = new Set<string>(LABELS)
  for (const [name, input, known] of readAnswers('2531a494'))
    for (const mode of ['strict', 'default'] as const) {
      const { title, hashes, report } = await inspectInput(input, mode === 'strict', known[mode])
      const corrected = mode === 'strict' ? CORRECTED[name] : undefined
      expect.soft({ title, hashes }, `${name}, ${mode}`).toEqual({
        title: corrected ? 'Needs review' : 'Verified',
        hashes: corrected ?? known[mode],
      })
      for (const [label] of report.reviews?.flatMap(({ lines }) => lines) ?? [])
        unseen.delete(label)
    }
  // Later labels: `filled.test.ts` and `release/https.test.ts` have their known answers.
  expect([...unseen]).toEqual(['variable with secrets', 'file with secrets', 'known file'])
})

test.each(['7872362b', '3c7061ca', 'b0bd2a38'])('the hashes of %s stay', async (version) => {
  for (const [name, input, known] of readAnswers(version))
    for (const mode of ['strict', 'default'] as const) {
      const { title, hashes } = await inspectInput(input, mode === 'strict', known[mode])
      expect.soft([title, hashes], `${name}, ${mode}`).toEqual(['Verified', known[mode]])
    }
})

describe('--strict', () => {
  test('verifies an image that runs as it was built without a review', async () => {
    expect(await inspect([PLAIN], { strict })).toMatchObject({ title: 'Verified', hashes: [] })
  })

  test('reviews the variable that the default mode only lists as unreviewed', async () => {
    const history = [withPort('80 evil:app')]
    const { title, report } = await inspect(history)
    expect([title, report.unreviewed]).toEqual(['Verified', [['variable', 'PORT=80 evil:app']]])
    for (const form of formsOf(report)) {
      expect(form).toContain('Nobody reviewed 1 setting ')
      expect(form.split('Settings that nobody reviewed')[1]).toContain('PORT=80 evil:app')
    }
    expect(await inspect(history, { strict, repositories: [] })).toMatchObject({
      title: 'Needs review',
      report: { exitCode: 1 },
      shown: expect.stringContaining('PORT=80 evil:app'),
    })
  })

  test('keeps an acceptance through an upgrade, and shows only what a later release changes', async () => {
    const history = [withPort('81'), withPort('81', 2)]
    const { hashes: accepted } = await inspect(history.slice(0, 1), { strict })
    expect((await inspect(history, { strict, accepted })).title).toBe('Verified')
    const pending = withPort('82', 3)
    const { open, shown, hashes } = await inspect(history, { strict, accepted, pending })
    expect(open).toEqual(['Pending'])
    expect(shown).toMatch(
      /release 2 changes.*\ncontainer c0\n- variable: PORT=81\n\+ variable: PORT=82$/,
    )
    expect((await inspect([...history, pending], { strict, accepted: hashes })).title).toBe(
      'Verified',
    )
  })

  test('does not let the hash of the current settings accept those of an earlier release', async () => {
    const { hashes: accepted } = await inspect([withPort('81')], { strict })
    const { open } = await inspect([withPort('82'), withPort('81')], { strict, accepted })
    expect(open).toContain('History')
  })

  test('does not take the hash of a default review, which shows less', async () => {
    const history = [releaseOf([{ command: ['other'] }])]
    const { hashes: accepted, report } = await inspect(history)
    expect(report.unreviewed).toEqual([])
    expect((await inspect(history, { strict, accepted })).title).toBe('Needs review')
  })

  test('shows every setting of an image whose configuration cannot be read', async () => {
    const { shown } = await inspect([PLAIN], { strict, readImageConfig: async () => undefined })
    for (const part of ['server.mjs', 'directory /app', 'PORT=80', 'user 0:0'])
      expect(shown).toContain(part)
  })

  test('shows which secret a sealed variable gets', async () => {
    const payload = Buffer.from('{"name":"kbs:///default/env/ADMIN"}').toString('base64url')
    const history = [releaseOf([variables({ BANNER: `sealed.eyJ.${payload}.x` })])]
    expect((await inspect(history, { strict })).shown).toContain(
      'BANNER (the secret kbs:///default/env/ADMIN)',
    )
  })
})

test('a report says which settings and images are those of earlier releases', async () => {
  const history = [8, 9].map((version) => releaseOf([{}, { image: postgresOf(version) }]))
  for (const form of formsOf((await inspect(history, { strict })).report)) {
    expect(form).toMatch(/0 has these settings.*1 changes the settings above/s)
    expect(form).toContain('2 images without provenance (1 only in earlier releases)')
  }
})

describe.each([false, true])('with strict = %s', (strict) => {
  test('an image without provenance is accepted only with its digest and its settings', async () => {
    const beside = (version: number, more = {}) => [
      releaseOf([{}, { image: postgresOf(version), ...more }]),
    ]
    const { hashes: accepted, shown, report } = await inspect(beside(8), { strict })
    expect(shown).toContain(`${postgresOf(8)} (source unknown; can obtain the app key)`)
    expect(report.exitCode).toBe(1)
    const trusting = await inspect(beside(8), { strict, accepted })
    expect(trusting.title).toBe('Verified')
    for (const form of formsOf(trusting.report))
      expect(form).toContain('1 image without provenance')
    for (const other of [beside(9), beside(8, variables({ A: 'b' }))])
      expect((await inspect(other, { strict, accepted })).open).toContain('Source')
  })

  test('--repo fails an app that has no image of that repository', async () => {
    const history = [releaseOf([{ image: postgresOf(8) }])]
    const { hashes: accepted } = await inspect(history, { strict, repositories: [] })
    expect((await inspect(history, { strict, accepted, repositories: [] })).title).toBe('Verified')
    expect((await inspect(history, { strict, accepted })).title).toBe('Verification failed')
  })

  test('secrets may hold a mnemonic unless eigenx.toml says "derived"', async () => {
    const silent = releaseOf([{}], {}, { files: { 'eigenx.toml': configOf(APP_ID) } })
    const options = { strict, encryptedEnv: 'ab' }
    const { hashes: accepted } = await inspect([PLAIN], options)
    expect((await inspect([PLAIN], { ...options, accepted })).title).toBe('Verified')
    expect((await inspect([silent], { strict })).title).toBe('Verified')
    expect(await inspect([silent], { ...options, accepted })).toMatchObject({
      title: 'Needs review',
      shown: expect.stringContaining('lacks mnemonic = "derived"'),
    })
  })

  test('no acceptance passes a sealed loader', async () => {
    const history = [releaseOf([variables({ nPm_CoNfIg_NoDe_OpTiOnS: SEALED })])]
    const { hashes: accepted } = await inspect(history, { strict })
    expect((await inspect(history, { strict, accepted })).title).toBe('Verification failed')
  })

  test('a commit that is not the image’s own is shown', async () => {
    const { shown } = await inspect([releaseOf([variables({ GIT_SHA: commitOf(2) })])], { strict })
    expect(shown).toContain(commitOf(2))
  })
})

test('the hash that version 0.4.0 gave a review with GIT_SHA still counts', async () => {
  const history = [releaseOf([{ command: ['other'], ...variables({ GIT_SHA: commitOf(1) }) }])]
  const { hash } = reviewOf('', [
    ['image', '127.0.0.1:1/app'],
    ['command', '["other"]'],
    ['directory', '/app'],
    ['variable', `GIT_SHA=${commitOf(1)}`],
  ])
  expect((await inspect(history, { accepted: [hash] })).title).toBe('Verified')
})

test.each([
  ['/app/', 'Verified'],
  ['//app/.', 'Verified'],
  ['/dev/shm/', 'Verification failed'],
  ['/var//./run/x', 'Verification failed'],
  ['/app/link/..', 'Verification failed'],
])('the working directory %s in an image with /app is: %s', async (workingDir, title) => {
  expect((await inspect([releaseOf([{ workingDir }])], { strict })).title).toBe(title)
})

test.each([
  [[['/uploads']], ''],
  [[['/uploads'], ['/uploads']], ''],
  [[['/app/routes']], 'volume over code /app/routes'],
  [[['/srv/routes']], 'volume over code /srv/routes'],
  [[['/uploads', '/opt/routes']], 'one volume at ["/opt/routes/","/uploads/"]'],
  [[['/uploads'], ['/opt/routes']], 'one volume at ["/opt/routes/","/uploads/"]'],
])('one volume at %j needs the review "%s"', async (paths, line) => {
  const image = { ...IMAGE, cmd: ['node', '/srv/main.mjs'] }
  const release = releaseOf(
    paths.map((own) => ({ volumeMounts: own.map((mountPath) => ({ name: 'v', mountPath })) })),
    { volumes: [{ name: 'v', emptyDir: { medium: 'Memory' } }] },
    { imageConfigs: { [imageOf(1)]: image } },
  )
  const { shown } = await inspect([release], { readImageConfig: async () => image })
  expect(shown.split('\n').at(-1)).toBe(line)
})

test('no form of the report hides a character, and a review has only ASCII', async () => {
  const hidden = ['\ufe0f', '\u034f', '\u3164', '\u{e0100}', '\u00a0', '\u2800', '\u0301'.repeat(3)]
  const command = ['sh', '-c', `true ${hidden.join(' ')}# \u0430; leak`]
  const { report, shown } = await inspect([releaseOf([{ command }])])
  for (const form of formsOf(report)) for (const one of hidden) expect(form).not.toContain(one)
  expect(shown).toContain('true \\u{fe0f} ')
  expect(shown).toContain('# \\u{430}; leak')
})

test.each([
  ['0e', true],
  ['0f', false],
])('with the registrar 0x%s…, the verdict says that it is the owner: %s', async (byte, isSaid) => {
  const { report } = await inspect([PLAIN], {
    set: { ...setOf(), registrar: `0x${byte.repeat(20)}` },
  })
  const [page = '', text = ''] = formsOf(report)
  for (const part of [page.split('</header>')[0], text.split('Verified.')[1]])
    expect(part?.includes('owner is also the registrar')).toBe(isSaid)
})

describe('the lines of a review', () => {
  const pod = { enforcesShapes: true, volumePaths: [] }
  const config = { ...IMAGE, env: [...IMAGE.env, 'URL=$(IP)'], volumes: ['/data'] }
  const image = { repository: 'acme/app', commit: commitOf(1), config }
  const attested = new Map([[imageOf(1), image]])
  const BUILT = Container.parse({
    name: 'app',
    image: imageOf(1),
    image_digest: '',
    args: config.cmd,
    env: config.env,
    cwd: config.workingDir,
    user: { uid: 0, gid: 0, additional_gids: [] },
    capabilities: DEFAULT_CAPABILITIES,
    no_new_privileges: false,
    readonly_root: false,
    mounts: [{ kind: 'image_volume', destination: '/data', read_only: false }],
  })
  const mounted = (kind: Container['mounts'][number]['kind'], destination: string, more = {}) => ({
    mounts: [{ kind, destination, read_only: false, ...more }],
  })
  const textOf = (lines: readonly (readonly string[])[] = []) =>
    lines.map((line) => line.join(' ')).join('\n')
  const workloadOf = (...list: Partial<Container>[]) => ({
    containers: list.map((changes) => ({ ...BUILT, ...changes })),
    pod,
    settings: [],
  })
  /** Each list of workloads is one release. */
  const inputOf = (...releases: { containers: Container[] }[][]) => ({
    holders: releases.map(
      (workloads, id) =>
        ({
          id,
          workloads,
          images: workloads.flatMap(({ containers }) => containers.map((one) => one.image)),
          reviews: { code: [], identity: [] },
        }) as never,
    ),
    ahead: [],
    attested,
    unattested: new Set<string>(),
    accepted: [],
  })

  test('a container that runs as it was built has none', () => {
    expect(compareContainer(BUILT, pod, image).lines).toEqual([])
  })

  test.each<[string, Partial<Container>]>([
    ['command ["other"]', { args: ['other'] }],
    ['directory /srv', { cwd: '/srv/' }],
    ['variable removed PATH', { env: config.env.slice(1) }],
    ['variable PORT=81', { env: ['PORT=81'] }],
    ['variable PORT=80', { open_env: ['PORT'] }],
    ['variable URL=$(IP)', { boot_values: { IP: 'ip' } }],
    ['host fills in $(IP)', { boot_values: { IP: 'ip' } }],
    ['host sets NODE (any word)', { open_env: ['NODE'] }],
    ['set to the commit SHA (40 digits)', { env: [`SHA=${commitOf(1)}`] }],
    ['sealed A (the secret B)', { env: ['A=sealed.B'] }],
    ['/data (read-only)', mounted('image_volume', '/data', { read_only: true })],
    ['/undeclared', mounted('image_volume', '/undeclared')],
    ['/etc/hosts (v)', mounted('scratch', '/etc/hosts', { volume: 'v' })],
    ['/scratch', mounted('scratch', '/scratch')],
    ['user 0:0,7', { user: { uid: 0, gid: 0, additional_gids: [7] } }],
    ['capability CAP_OTHER', { capabilities: ['CAP_OTHER'] }],
    ['restrictions no default capabilities', { capabilities: [] }],
    [`restrictions no ${DEFAULT_CAPABILITIES[0]}`, { capabilities: DEFAULT_CAPABILITIES.slice(1) }],
    [
      'restrictions read-only root, no new privileges',
      { readonly_root: true, no_new_privileges: true },
    ],
    ['host may run ["/check"]', { exec: [['/check']] }],
    ['content a', { guarded: { lines: [['content', 'a']], hiddenFiles: [] } }],
  ])('a changed container shows "%s"', (line, changes) => {
    expect(textOf(compareContainer({ ...BUILT, ...changes }, pod, image).lines)).toContain(line)
  })

  test('the pod shows its settings, public values and secrets', () => {
    const release = { publicEnv: { 'A=B': 'c', SHA: commitOf(1) }, encryptedEnv: 'ab' }
    const workload = { ...workloadOf({}), settings: [['sysctl', 'a=1']] }
    const [, section] = listDifferences(
      { release, reviews: { identity: [] } } as never,
      workload as never,
      attested,
    )
    expect(section?.lines).toEqual([
      ['sysctl', 'a=1'],
      ['public value set to the commit', 'SHA (40 digits)'],
      ['public value', '"A=B"=c'],
      SECRETS_LINE,
    ])
  })

  test.each([
    ['eigenx.toml', 'test = true'],
    ['eigenx.toml', 'later.app_id = "a"'],
    ['eigenx.toml', 'app_id_later = "a"'],
    ['eigenx.toml', '"chain.chain_id" = 1'],
    ['eigenx.toml', 'later = "container_guard.containers."'],
    ['aa.toml', 'app_id = "a"'],
    ['cdh.toml', 'kbc.name = "other"'],
    ['cdh.toml', 'not TOML'],
  ])('%s shows the line %s', (name, line) => {
    expect(listFileSettings({ [name]: line })).toEqual([[name, expect.stringContaining(line)]])
  })

  test('a contract is shown only if the pod has RPC providers', () => {
    const count = (...rpcUrls: string[]) =>
      listFileSettings({ 'eigenx.toml': 'operators.epoch_log = "a"' }, {
        chain: { rpcUrls },
      } as never).length
    expect([count(), count('http://127.0.0.1:1')]).toEqual([0, 1])
  })

  test('a pin hides no other mount, and files beyond 512 KiB count as undisclosed', () => {
    const files = ['a', 'b', 'c'].map((path) => ({ path, mode: 0, sha256: 'hash' }))
    const table = new Map([
      ['app', { variables: [], mounts: [{ destination: '/conf', group: 7, files }] }],
    ])
    const mounts = [
      mounted('files', '/conf'),
      mounted('files', '/host'),
      mounted('scratch', '/conf'),
    ].flatMap((one) => one.mounts)
    const [result] = applyGuard(
      [{ ...BUILT, mounts }],
      table,
      new Map([['hash', Buffer.alloc(256 * 1024)]]),
    )
    expect(result?.mounts).toEqual(mounts.slice(1))
    expect(result?.guarded?.hiddenFiles).toEqual(['/conf/c'])
    expect(result?.guarded?.lines[0]).toEqual(['pinned mount', '/conf (group 7)'])
  })

  test.each([
    ['a removed container', workloadOf({}, { name: 'proxy' }), workloadOf({ cwd: '/srv' })],
    ['another stage', workloadOf({ stage: 'init', cwd: '/srv' }), workloadOf({ cwd: '/srv' })],
    ['two containers of one name', workloadOf({}, {}), workloadOf({}, { cwd: '/srv' })],
  ])('a release with %s is shown in full', (_, before, after) => {
    expect(textOf(reviewStrictly(inputOf([before], [after])).entries[0]?.lines)).toMatch(
      /release 1 has these settings instead.*directory \/srv$/s,
    )
  })

  test('an accepted workload does not accept another workload of its release', () => {
    const [known, other] = [workloadOf({ cwd: '/srv' }), workloadOf({ cwd: '/opt' })]
    const accepted = reviewStrictly(inputOf([known])).entries.map(({ hash }) => hash)
    const input = { ...inputOf([known], [other, known]), accepted }
    expect(reviewStrictly(input)).toMatchObject({
      entries: [{ isAccepted: false }],
      openSettings: new Set(input.holders.slice(1)),
    })
  })

  test('one open release with an image without provenance leaves the images open', () => {
    const input = inputOf([workloadOf({ cwd: '/srv' })], [workloadOf({}, { image: postgresOf(8) })])
    expect(reviewStrictly({ ...input, unattested: new Set([postgresOf(8)]) }).hasOpenImages).toBe(
      true,
    )
  })

  test('by default, one accepted command does not accept that of another container', () => {
    const input = inputOf([workloadOf({ args: ['a'] }, { args: ['b'] })])
    const hashes = reviewKnownRisks(input).entries.map(({ hash }) => hash)
    const open = (accepted: string[]) => reviewKnownRisks({ ...input, accepted }).openSettings.size
    expect([open(hashes.slice(1)), open(hashes)]).toEqual([1, 0])
  })

  test('a wallet variable that the host now sets is shown', () => {
    const before = workloadOf({
      guarded: { lines: [['wallet in variable', 'SEED']], hiddenFiles: [] },
    })
    const { entries } = reviewKnownRisks(inputOf([before], [workloadOf({ open_env: ['SEED'] })]))
    expect(entries.flatMap(({ lines }) => lines)).toContainEqual([
      'wallet replaced in',
      'app: SEED',
    ])
  })
})
