/** A sealed value that is also in public text, and a password in SQL. */
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { searchText } from '../../../toolkit/secrets/exposure.ts'
import { appOf, converted, IMPORT, PREPARE } from '../compose/follow-kit.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, manifestOf } from './deploy-kit.ts'
import { APP, checkout, committed, configOf, type Files } from './kit.ts'

const VALUE = 'sixteen-letters!'
const STRICT = 'strict = "0.9"\n'
const FLAG = '--allow-plain-credentials'

let chain: FakeChain
let sealed: Files
beforeAll(async () => {
  const app = checkout()
  await app.run(
    'secrets import -',
    `SIGNER=${VALUE}\nSHORT=fifteen-letters\nDOMAIN=shop.example.com`,
  )
  sealed = app.files
})
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const appWith = (files: Files): Files => ({
  ...sealed,
  'pod.yaml': manifestOf(),
  'eigenx.release.toml': STRICT,
  ...files,
})
const neighbour = (kind: string, fields: string) =>
  `${manifestOf()}---\napiVersion: v1\nkind: ${kind}\nmetadata: { name: other }\n${fields}\n`

test.each<[string, Files]>([
  ['the variable app.env.A', { 'pod.yaml': manifestOf({ A: `x=${VALUE}` }) }],
  ['the command app', { 'pod.yaml': manifestOf().replace('[/app]', `[/app, "-p${VALUE}"]`) }],
  ['the ConfigMap other', { 'pod.yaml': neighbour('ConfigMap', `data: { a: "${VALUE}" }`) }],
  ['the Secret other', { 'pod.yaml': neighbour('Secret', `data: { a: ${btoa(`x${VALUE}`)} }`) }],
  ['the text of the manifest', { 'pod.yaml': `${manifestOf()}# ${VALUE}\n` }],
  ['the public variable A', { 'eigenx.release.toml': `${STRICT}[public_env]\nA = "${VALUE}"` }],
  ['a name', { 'eigenx.release.toml': `${STRICT}[public_env]\n"${VALUE}" = "x"` }],
  ['the file eigenx.toml', { 'eigenx.toml': `${configOf(APP)}# ${VALUE}\n` }],
  ['the file eigenx.release.toml', { 'eigenx.release.toml': `${STRICT}# ${VALUE}\n` }],
])(
  'deploy stops before the cluster and the chain get a sealed value in %s',
  async (place, more) => {
    const files = appWith(more)
    const target = { check: () => expect.unreachable('the cluster got the manifest') }
    const { status, flags, publication, said } = await deployFiles(files, {}, {}, target)
    expect([status, flags]).toEqual(['refused', [FLAG]])
    expect(publication?.changes).toMatchObject([
      { name: 'SIGNER', detail: expect.stringContaining(`in ${place}.`) },
    ])
    expect(said + JSON.stringify(publication?.changes)).not.toContain(VALUE)
    expect([chain.current, files['release/pod.yaml']]).toEqual([undefined, undefined])
  },
)

test('a value of the image counts', async () => {
  const readImage = async ({ digest = '' }) => ({ digest, config: { env: [`BUILT=${VALUE}`] } })
  expect((await deployFiles(appWith({}), {}, { readImage })).flags).toEqual([FLAG])
})

describe('a variable with a sealed value', () => {
  const exposed = { 'pod.yaml': manifestOf({ A: VALUE }) }

  test('is deployed with the flag, and a warning', async () => {
    expect(await deployFiles(appWith(exposed), { allowPlainCredentials: true })).toMatchObject({
      status: 'applied',
      said: expect.stringContaining('warning: SIGNER: its value is also public'),
    })
  })

  test('gets one warning in an older app', async () => {
    const files = appWith({ ...exposed, 'eigenx.release.toml': 'strict = "0.8"' })
    const { status, said } = await deployFiles(files)
    expect([status, said.match(/also public, in the variable app.env.A/g)?.length]).toEqual([
      'applied',
      1,
    ])
    expect(said).toContain('write strict = "0.9"')
  })

  test('is refused by release publish, unless the job cannot read the value', async () => {
    const app = checkout(appWith(exposed))
    await app.prepare()
    const { code, said } = await app.run('release publish --no-probe')
    expect([code, chain.current]).toEqual([1, undefined])
    expect(said).toMatch(/SIGNER .* also public.*--allow-plain-credentials/s)
    expect(said).not.toContain(VALUE)
    const job = await checkout(committed(app)).run('release publish --no-probe --dry-run')
    expect(job.code).toBe(0)
  })
})

describe('a converted app', () => {
  const PUBLISH = 'release publish --no-probe --dry-run'

  test('is refused for a value of .env in its Compose file, until the lock file lacks it too', async () => {
    const app = await converted({
      'compose.yaml': `services: { app: { image: "registry.example.com/app:\${TAG}", environment: ["SIGNER=${VALUE}"] } }`,
      '.env': `SIGNER=${VALUE}\nTAG=version-2027.01.01\n`,
    })
    const listPlaces = async () => {
      await app.run(PREPARE)
      return (await app.refused(PUBLISH)).match(/\w+ +its value is also public, in .*?\. /g)
    }
    expect(await listPlaces()).toEqual([expect.stringMatching(/^SIGNER .* app.env.SIGNER/)])
    app.edit('pod.yaml', VALUE, 'sealed.SIGNER')
    expect(await listPlaces()).toEqual([expect.stringMatching(/^SIGNER .* eigenx.lock.json/)])
    app.edit('compose.yaml', `=${VALUE}`, '')
    await app.run(IMPORT)
    await app.run(PREPARE)
    expect(await app.run(PUBLISH)).not.toContain('also public')
  })

  test('keeps text that only looks like a placeholder', async () => {
    const script = `n = \${sealed.items.length}`
    const app = await converted({
      'compose.yaml': `services: { app: { image: registry.example.com/app:1, volumes: [./a.js:/a.js], configs: [b] } }
configs: { b: { content: "${script.replace('$', '$$$$')} \${A}" } }`,
      'a.js': script,
      '.env': 'A=word\n',
    })
    expect(await app.run(PREPARE)).not.toContain('VARIABLE_PLACEHOLDER')
    expect(app.pod().app).toMatchObject({ '/a.js': script, '/b': `${script} word` })
  })
})

test('a short value may be public', async () => {
  const { status, said } = await deployFiles(
    appWith({ 'pod.yaml': manifestOf({ A: 'fifteen-letters' }) }),
  )
  expect([status, said.includes('also public')]).toEqual(['applied', false])
})

test('the HTTPS sidecar’s domain, and the words of our own programs, may be sealed too', async () => {
  const prepare = 'guarded_start = true\ndeclared_ports_only = true\nruntime_class = "kata-remote"'
  const app = checkout(
    appWith({
      'pod.yaml': manifestOf().replace('  template:\n', '$&    metadata: { labels: { a: b } }\n'),
      'eigenx.release.toml': `${STRICT}[prepare]\n${prepare}\nhttps = "shop.example.com"\nhttps_port = 3000`,
    }),
  )
  await app.run('secrets import -', 'TYPE=application/json\nWORDS=has been deleted from the claim')
  const readImage = async ({ digest = '' }) => ({ digest, config: { cmd: ['node'] } })
  const result = await deployFiles(app.files, { dryRun: true }, { readImage })
  expect(result.findings.filter(({ severity }) => severity === 'refuse')).toEqual([])
  expect(result.flags).toEqual([])
  expect(result.status).toBe('planned')
})

test.each([
  ['p@ss/word+of-sixteen', 'postgres://app:p%40ss%2Fword%2Bof-sixteen@db'],
  ['pässword of sixteen', 'p%C3%A4ssword%20of%20sixteen'],
  ['0x5EED12345EED12345EED', 'key: 5eed12345eed12345eed'],
  ['a "quoted" pass\\word', '{"a":"a \\"quoted\\" pass\\\\word"}'],
  ["it's a long password", "PASSWORD 'it''s a long password'"],
  ['a$long$password$here', 'a$$long$$password$$here'],
  ['first line\nsecond line\n', 'a: |\n  first line\n  second line'],
  ...['u:', 'us:', 'use:'].map((user) => [VALUE, `Basic ${btoa(user + VALUE)}`]),
])('%j is found in %j', (value, text) => {
  expect([searchText(text)(value), searchText(text)(`other${value}other`)]).toEqual([true, false])
})

test.each([
  ['0.8', 'applied'],
  ['0.9', 'refused'],
])('with strict = "%s", the disclosure of an SQL password is %s', async (strict, expected) => {
  const pod = manifestOf({ INIT: "CREATE USER app PASSWORD 'hunter2'" })
  const { files } = checkout({ 'pod.yaml': pod, 'eigenx.release.toml': `strict = "${strict}"` })
  const { status, publication } = await deployFiles(files, {
    disclose: true,
    allowUnverifiable: true,
  })
  expect(status).toBe(expected)
  expect(publication?.changes).toContainEqual(
    expect.objectContaining({
      name: 'app.env.INIT',
      detail: '[looks like a credential]  (public)',
    }),
  )
})

test('release prepare warns, because the job that publishes may have no secrets key', async () => {
  const app = appOf(appWith({ 'pod.yaml': manifestOf({ A: VALUE }) }))
  expect(await app.run(PREPARE)).toContain('SIGNER: its value is also public')
})

test.each([
  ['TZ', false],
  ['DB_PASSWORD', true],
])('%s that repeats its default in the Compose file is reported: %s', async (name, isReported) => {
  const app = await converted({
    'compose.yaml': `services: { app: { image: app, environment: { A: "\${${name}:-America/Los_Angeles}" } } }`,
    '.env': `${name}=America/Los_Angeles`,
  })
  expect((await app.run(PREPARE)).includes('also public')).toBe(isReported)
})

test.each([
  {
    isUnlogged: true,
    allowPlainCredentials: true,
    printed: ['hunter2', 'verbose'],
    json: ['verbose'],
  },
  { isUnlogged: false, allowPlainCredentials: true, printed: ['verbose'], json: ['verbose'] },
  { isUnlogged: true, allowPlainCredentials: false, printed: null, json: null },
])('deploy gives the plan and the JSON their own values: %j', async (row) => {
  const { isUnlogged, allowPlainCredentials, printed, json } = row
  const { files } = checkout({
    'pod.yaml': manifestOf({ DB_PASSWORD: 'hunter2', LEVEL: 'verbose' }),
  })
  const onPlan = vi.fn()
  const options = { disclose: true, allowUnverifiable: true, allowPlainCredentials, onPlan }
  const { publication } = await deployFiles(files, options, { isUnlogged })
  const valuesIn = (lines: unknown) => JSON.stringify(lines).match(/hunter2|verbose/g)
  expect([valuesIn(onPlan.mock.lastCall), valuesIn(publication?.changes)]).toEqual([printed, json])
})
