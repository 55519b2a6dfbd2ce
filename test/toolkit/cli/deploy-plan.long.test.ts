/** What `deploy` says of a Compose app with a volume, at a terminal and in a log. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import * as cluster from '../../../toolkit/release/deploy/cluster.ts'
import * as kubectl from '../../../toolkit/release/rollout/kubectl.ts'
import { converted, IMPORT, SETTINGS } from '../compose/follow-kit.ts'
import { fakeChain } from '../release/chain-kit.ts'

const DEPLOY = 'deploy --context test --no-probe --env-file .env'
const imageOf = (name: string, byte: string) =>
  `registry.example.com/${name}@sha256:${byte.repeat(32)}`
const COMPOSE = `services:
  db:
    image: ${imageOf('postgres:17', 'bb')}
    volumes: [db:/data]
  app:
    image: ${imageOf('app:1.0', 'aa')}
    ports: ["80:3000"]
    environment:
      MNEMONIC: \${MNEMONIC}
      TOKEN: \${TOKEN}
    depends_on: [db]
volumes: { db: {} }
`

beforeEach(() => {
  fakeChain()
  const start = async () => ({ status: 'applied', reasons: [] })
  vi.spyOn(kubectl, 'openKubectl').mockResolvedValue(Object({}))
  vi.spyOn(cluster, 'openCluster').mockResolvedValue(
    Object({ name: { kind: 'kubernetes', context: 'test' }, check: async () => [], start }),
  )
})
afterEach(() => void vi.restoreAllMocks().unstubAllEnvs())

async function deployed(isTerminal: boolean, strict = '0.10') {
  const settings = `disclose = true\n${SETTINGS.replace(/"0\.\d+"/, `"${strict}"`)}declared_ports_only = true\npin_hosts = true\nhelper_access = ["app"]\n`
  const files = { 'compose.yaml': COMPOSE, '.env': 'MNEMONIC=\nTOKEN=example-token\n' }
  const app = await converted({ ...files, 'eigenx.release.toml': settings }, { isTerminal })
  return { app, first: await app.run(DEPLOY) }
}

test.each([true, false])(
  'a limit is stated once, and later only by its code (terminal: %s)',
  async (isTerminal) => {
    const { app, first } = await deployed(isTerminal)
    const sentences = first.match(/[A-Z][^.\n]{59,}\./g) ?? []
    expect(sentences).toEqual([...new Set(sentences)])
    expect(first).toMatch(/\+ host .*blank disk.*\(BLANK_VOLUME\)/)
    expect(first).toMatch(/\+ host .*read and replace.*\(PERSISTENT_VOLUME\)/)
    expect(first).toMatch(/\+ (access|recipient) .*age1/)
    expect(first).not.toMatch(/Still applies|Skipped/)
    const later = await app.run(DEPLOY)
    expect(later).toMatch(/^Still applies: PERSISTENT_VOLUME, BLANK_VOLUME /m)
    expect(later).not.toMatch(/blank disk|Open ports/)
    expect(await app.run(`${DEPLOY} --verbose`)).toContain('blank disk')
  },
)

test('the log of an app with an earlier strict keeps saying that the host can replace files', async () => {
  const { app } = await deployed(false, '0.9')
  expect(await app.run(DEPLOY)).toContain('read and replace')
})

test('a new image is one line at a terminal, and a dry run has the whole plan', async () => {
  const { app } = await deployed(true)
  const command = `${DEPLOY} --image ${imageOf('app:1.1', 'cc')}`
  expect(await app.run(`${command} --dry-run`)).toMatch(
    /- image +sha256:a{64}.*\n.*\+ image +sha256:c{64}.*\n.*~ pin/,
  )
  expect((await app.run(command)).match(/^ {2}[-+~?] .*/gm)).toEqual([
    '  ~ image    registry.example.com/app  1.0 (sha256:…aaaaaaaa) -> 1.1 (sha256:…cccccccc)  (public)',
  ])
})

test('a later plan at a terminal hides no disclosure, loss of data or power of the host', async () => {
  const { app } = await deployed(true)
  app.edit('compose.yaml', 'environment:', 'environment:\n      LEVEL: debug')
  app.edit('compose.yaml', 'LEVEL:', `LONG: ${'x=1, '.repeat(50)}end\n      LEVEL:`)
  app.edit('compose.yaml', '    volumes: [db:/data]', '    ports: ["5432:5432"]')
  app.edit('eigenx.release.toml', '["app"]', '["app", "db"]\nallow_logs = true')
  const said = await app.refused(DEPLOY)
  for (const line of [
    /\+ variable app.env.LEVEL +debug +\(public\)/,
    /x=1, end +\(public\)/,
    /- volume .*needs --remove-volume data/,
    /~ access .*5432/,
    /~ access .*keys and secrets: app, db \(before: app\)/,
    /\+ host .*\(logs\)/,
  ])
    expect(said).toMatch(line)
})

test('reordered containers change the pod, and no image', async () => {
  const { app } = await deployed(true)
  app.edit('compose.yaml', '    depends_on: [db]\n', '')
  expect(await app.run(DEPLOY)).not.toMatch(/~ image|CDI|no changes/)
})

test('a new warning stands apart from the known limits', async () => {
  const { app } = await deployed(true)
  app.edit('compose.yaml', 'ports:', 'volumes: [db:/shared]\n    ports:')
  expect(await app.run(DEPLOY)).toMatch(
    /\+ volume +mounted in app.*^Still applies: .*^warning: [^\n]*\(VOLUME_WITH_KEYS\)$/ms,
  )
})

test('a change without a line of its own is named, also beside a new image', async () => {
  const { app } = await deployed(true)
  app.edit('compose.yaml', 'ports:', 'working_dir: /other\n    ports:')
  app.edit('eigenx.toml', '127.0.0.1:1', '127.0.0.1:2')
  const command = `${DEPLOY} --image ${imageOf('app:1.1', 'cc')}`
  const lines =
    /~ pod +app: working directory \/ -> \/other.*\n +~ pod +eigenx.toml: operators.bootstrap_urls \S+:1\S*\s+->\s+\S+:2/
  expect(await app.run(`${command} --dry-run`)).toMatch(lines)
  expect(await app.run(command)).toMatch(lines)
})

test('an import names a skipped phrase, and prints no YAML to paste', async () => {
  const app = await converted({
    'compose.yaml': COMPOSE,
    '.env': 'MNEMONIC=some words\nTOKEN=example-token\n',
  })
  const said = await app.run(IMPORT)
  expect(said).toMatch(/Skipped MNEMONIC.*Secrets encrypted: 1\./s)
  expect(said).not.toContain('sealed.TOKEN')
})
