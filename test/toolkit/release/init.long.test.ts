/** `init` and `network update` on a real node, for a set whose DKG is stubbed. */
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { parse as parseToml } from 'smol-toml'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { EigenxError } from '../../../sdk/errors.ts'
import { NEWEST_STRICT } from '../../../toolkit/chain/confirmations.ts'
import { run } from '../../../toolkit/cli/program.ts'
import * as open from '../../../toolkit/network/open.ts'
import { addVariables } from '../../../toolkit/release/env/variable-list.ts'
import * as neighbours from '../../../toolkit/release/folder/neighbours.ts'
import * as bootstrap from '../../../toolkit/release/publish/bootstrap-probe.ts'
import { deployDevnet, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { runCli } from '../../kit/cli.ts'
import { containersOf, ioOf } from '../compose/follow-kit.ts'
import { deployFiles } from './deploy-kit.ts'
import { type Checkout, checkout, MASTER_PUBLIC_KEY, podOf, readerOf, WORDS } from './kit.ts'

const MEASUREMENT = 'ab'.repeat(48)
const [FOUNDER, SUCCESSOR, LASTING] = ['a', 'b', 'lasting'].map(
  (path) => `http://127.0.0.1:1/${path}`,
)

const setOperator = (url = '') =>
  vi
    .spyOn(open, 'readSetFacts')
    .mockResolvedValue({ masterPublicKey: MASTER_PUBLIC_KEY, bootstrapUrls: [url], operators: [] })

let anvil: Anvil
let network: string
beforeAll(async () => {
  anvil = await startAnvil()
  await deployDevnet({ rpcUrl: anvil.url })
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  setOperator(FOUNDER)
  const owner = checkout({
    'guest.txt': `[[attestation.measurements]]\nvalue = "${MEASUREMENT}"\n`,
  })
  await follow(
    owner,
    'network create --measurements guest.txt',
    `network update --set attestation.methods=["eigenx-snp","aws-snp-nitrotpm"] --set attestation.aws.images=[{pcr4="${MEASUREMENT}",enforces_initdata=true}]`,
  )
  network = String(owner.files['network.toml'])
})
afterAll(async () => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  await anvil.stop()
})

async function follow(project: Checkout, ...lines: string[]): Promise<void> {
  for (const line of lines) {
    const { code, said } = await project.run(line)
    expect(code, `${line}: ${said}`).toBe(0)
  }
}

const newRepository = () => checkout({ 'network.toml': network })
const idIn = ({ files }: Checkout, folder: string) =>
  /app_id = "(.*)"/.exec(String(files[`${folder}/eigenx.toml`]))?.[1]

async function publish(project: Checkout, folder: string, version: number, options = '') {
  project.files['pod.yaml'] = podOf(version)
  await follow(
    project,
    `release prepare pod.yaml --config ${folder}/eigenx.toml --out ${folder}/release`,
  )
  const { text } = await project.run(
    `release publish ${folder}/release --timeout 0 --json ${options}`,
  )
  await mineBlocks(anvil.url, 3)
  return JSON.parse(text)
}

it('two repositories that were given the same id do not replace each other’s app', async () => {
  const [one, other] = [newRepository(), newRepository()]
  for (const project of [one, other]) await follow(project, 'init app')
  expect(idIn(other, 'app')).toBe(idIn(one, 'app'))
  await publish(one, 'app', 1)
  expect(await publish(other, 'app', 2)).toMatchObject({
    status: 'refused',
    missingFlags: ['--replace-app'],
  })
  await follow(other, `init adopted --app-id ${idIn(one, 'app')}`)
  // Without the app's sources.json, the new folder cannot tell what it would undo.
  expect((await publish(other, 'adopted', 2)).missingFlags).toEqual(['--allow-stale'])
  expect((await publish(other, 'adopted', 2, '--allow-stale')).missingFlags).toEqual([])
  // The first repository has not seen that release, but it is the same app.
  expect((await publish(one, 'app', 3)).missingFlags).toEqual(['--allow-stale'])
})

it('a second folder gets another id, and so does each name', async () => {
  const project = newRepository()
  const { findNeighbours } = neighbours
  vi.spyOn(neighbours, 'findNeighbours').mockImplementation((_, folder) =>
    findNeighbours(readerOf(project.files), folder),
  )
  expect((await project.run('init first')).text).toContain('--out first/release/')
  await follow(project, 'init second', 'init staging --name staging')
  const folders = ['staging', 'second', 'first']
  expect(new Set(folders.map((folder) => idIn(project, folder))).size).toBe(3)
  for (const folder of folders) expect((await publish(project, folder, 1)).missingFlags).toEqual([])
  expect((await project.run('release status staging/release')).text).toContain(
    '(staging) is STARTED',
  )
  expect((await project.run('init again --name staging')).said).toContain(
    `--app-id ${idIn(project, 'staging')}`,
  )
  expect((await project.run('init again --name Staging')).said).toContain('lower-case')
})

it('status says which release a folder is', async () => {
  const project = newRepository()
  await follow(project, 'init app --name kept')
  for (const version of [0, 1, 2]) {
    await publish(project, 'app', version)
    for (const name of ['release.json', 'initdata.toml'])
      project.files[`v${version}/${name}`] = project.files[`app/release/${name}`] ?? ''
  }
  const statusOf = (folder: string, options = '') =>
    project.run(`release status ${folder} --no-probe ${options}`)
  expect(await statusOf('v1', '--check')).toMatchObject({
    code: 1,
    text: expect.stringMatching(/"v1" is the previous one, 1 of .*, and is served until 2/),
  })
  expect(JSON.parse((await statusOf('v1', '--json')).text)).toMatchObject({
    folder: 'previous',
    folderIsServed: true,
  })
  expect((await statusOf('v0')).text).toMatch(/"v0" is an older one, 0 of .* no longer served/)
  project.files.token = 'example'
  await follow(project, 'secrets set A token --config app/eigenx.toml --release app/release')
  expect((await statusOf('app/release')).text).toContain('but other secrets')
  await publish(project, 'app', 2, '--keep-previous 0')
  expect((await statusOf('v2')).text).toMatch(/the previous one, 2 of .* no longer served/)
})

it('forbids an imported wallet, until a command imports one', async () => {
  const project = newRepository()
  const wallet = () => /^mnemonic = "(\w+)"/m.exec(String(project.files['app/eigenx.toml']))?.[1]
  await follow(project, 'init app --name wallet')
  expect(wallet()).toBe('derived')
  project.files.words = WORDS[0]
  await follow(project, 'secrets set MNEMONIC words --config app/eigenx.toml --release app/release')
  expect(wallet()).toBe('imported')
  expect((await publish(project, 'app', 1)).missingFlags).toEqual([])
  const id = idIn(project, 'app')
  delete project.files['app/eigenx.toml']
  await follow(project, `init app --app-id ${id}`)
  expect(wallet()).toBe('imported')
})

it('pins AWS only on request', async () => {
  const project = newRepository()
  await follow(project, 'init metal', 'init cloud --method aws-snp-nitrotpm')
  expect(project.files['metal/eigenx.release.toml']).toMatch(
    new RegExp(`methods = \\[ "eigenx-snp" \\][^]*${MEASUREMENT}`),
  )
  expect(project.files['cloud/eigenx.release.toml']).toContain('methods = [ "aws-snp-nitrotpm" ]')
  expect((await project.run('init other --method gcp')).said).toContain('attests with eigenx-snp')
  await follow(project, 'network update --set attestation.methods=["aws-snp-nitrotpm"]')
  expect((await project.run('init other')).said).toContain('to opt in, pass --method')
})

it('apps pin the network’s lasting name, which outlives its operators', async () => {
  const project = newRepository()
  await follow(project, `network update --bootstrap-url ${LASTING}`)
  setOperator(SUCCESSOR)
  await follow(project, 'network update', 'init app')
  // 0.2.0 refuses this key.
  expect(project.files['network.toml']).not.toContain('operator_urls')
  expect(project.files['app/eigenx.toml']).toContain(
    `bootstrap_urls = [ "${LASTING}", "${SUCCESSOR}" ]`,
  )
  expect((await project.run('network update --bootstrap-url http://kms.example')).said).toContain(
    'https URL',
  )
})

it('init pins the unexpired guests with their vCPU counts, and keeps the class and the log recipients', async () => {
  const [current, expired] = ['c1', 'e1'].map((byte) => byte.repeat(48))
  const recipient = await identityToRecipient(await generateIdentity())
  const project = newRepository()
  project.files['guest.toml'] = `[network]
runtime_class = "kata-b"
vcpus = { "${MEASUREMENT}" = 1, "${current}" = 3, "${expired}" = 5 }
[[attestation.measurements]]
value = "${current}"
[[attestation.measurements]]
value = "${expired}"
until = "2020-01-31"
`
  await follow(project, 'network update --measurements guest.toml')
  expect((await project.run('init app --logs-to age1wrong')).said).toContain('--logs-to: expected')
  await follow(project, `init app --logs-to ${recipient}`)
  expect(parseToml(String(project.files['app/eigenx.release.toml']))).toMatchObject({
    strict: NEWEST_STRICT,
    pins: { measurements: [MEASUREMENT, current] },
    prepare: { runtime_class: 'kata-b', logs_to: [recipient], vcpus: [1, 3] },
  })
})

it('init --wait outlasts a missing key and an outage, and records the key in the network file', async () => {
  const project = checkout({ 'network.toml': network.replace(/^master_public_key.*\n/m, '') })
  const outage = new EigenxError('CHAIN_UNAVAILABLE', 'down', { needed: 1, got: 0 })
  setOperator(FOUNDER).mockRejectedValueOnce(outage)
  expect((await project.run('init app --wait')).said).toContain('CHAIN_UNAVAILABLE')
  setOperator(FOUNDER)
    .mockRejectedValueOnce(new EigenxError('KEY_NOT_READY', 'no key', {}))
    .mockRejectedValueOnce(outage)
  await follow(project, 'init app --wait')
  for (const file of ['network.toml', 'app/eigenx.toml'])
    expect(project.files[file]).toContain(MASTER_PUBLIC_KEY)
})

it('init --image keeps a manifest, and discloses only when it is told to', async () => {
  const project = checkout({ 'network.toml': network, 'a/pod.yaml': podOf(7) })
  const init = async (folder: string, flags: string) => {
    const { said } = await project.run(`init ${folder} ${flags}`)
    return { said, ...parseToml(String(project.files[`${folder}/eigenx.release.toml`])) }
  }
  expect(await init('a', '--image app --disclose')).toMatchObject({
    disclose: true,
    prepare: { guarded_start: true },
  })
  expect(project.files['a/pod.yaml']).toBe(podOf(7))
  expect(project.files['a/eigenx.toml']).toContain('allow_socket_get = false')
  expect(await init('b', '--image app --no-disclose --name b')).toMatchObject({ disclose: false })
  expect(project.files['b/pod.yaml']).toContain('name: app-b')
  const unasked = await init('c', '--image app')
  expect([unasked.said, 'disclose' in unasked]).toEqual([
    expect.stringContaining('--disclose'),
    false,
  ])
  expect((await init('d', '')).said).toContain('does not turn on guarded start')
})

it('a correct new app gets no warning', async () => {
  const project = checkout({
    'network.toml': network,
    '.env': 'API_KEY=1\nPORT=3000\nEMPTY=\nMNEMONIC=\n',
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
  for (const file of ['eigenx.toml', 'pod.yaml']) delete project.files[file]
  for (const line of [
    'init --name quiet --image registry.example.com/app:1 --helper-access app --disclose --method aws-snp-nitrotpm',
    'secrets import .env',
    'release prepare --runtime-class kata-remote --image-config registry.example.com/app:1=image.json',
    'release publish --dry-run --no-probe',
  ]) {
    const { code, text, said } = await project.run(line)
    expect([code, `${text}\n${said}`.match(/^warn.*/gm)], said).toEqual([0, null])
  }
})

it('init --image, import, prepare and publish release an app, and a failing verdict needs consent', async () => {
  const image = `registry.example.com/app@sha256:${'ab'.repeat(32)}`
  const project = checkout({
    'network.toml': network,
    '.env': 'TOKEN=1\n',
    'image.json': '{"config":{"Cmd":["/app"]}}',
  })
  const { files } = project
  delete files['eigenx.toml']
  const init = `init --name short --image ${image}`
  delete files['pod.yaml']
  const prepare = `release prepare --image-config ${image}=image.json`
  await follow(project, init, 'secrets import .env', prepare)
  expect(parseToml(String(files['eigenx.release.toml'])).prepare).toMatchObject({
    resolve_tags: true,
    guarded_start: true,
    declared_ports_only: true,
    logs_to: ['team'],
  })
  // The network file names the provider.
  vi.stubEnv('EIGENX_RPC_URLS', undefined)
  onTestFinished(() => void vi.stubEnv('EIGENX_RPC_URLS', anvil.url))
  const plan = 'release publish --disclose --dry-run --json'
  await follow(project, plan)

  files['.env'] = 'TOKEN=1\nLD_PRELOAD=/tmp/a.so\n'
  files['pod.yaml'] = addVariables(String(files['pod.yaml']), ['LD_PRELOAD']).text
  await follow(project, 'secrets import .env', prepare, `${plan} --allow-unverifiable`)
  const missingFlags = async (isTerminal: boolean) =>
    JSON.parse((await runCli(plan.split(' '), files, { isTerminal })).out.join('')).missingFlags
  expect(await missingFlags(false)).toEqual(['--allow-unverifiable'])
  files['eigenx.release.toml'] = String(files['eigenx.release.toml']).replace(
    /^(?:guarded_start|declared_ports_only|pin_hosts) = true/gm,
    '',
  )
  await follow(project, 'secrets import .env --no-app-only', prepare)
  expect(await missingFlags(false)).toEqual(['--allow-unverifiable'])
  files['release/release.json'] = String(files['release/release.json']).replace(
    '"strict": true',
    '"strict": false',
  )
  expect([await missingFlags(false), await missingFlags(true)]).toEqual([
    [],
    ['--allow-unverifiable'],
  ])
})

it.each([
  [true, 1],
  [false, 0],
])(
  'with strict = %s, status --check exits %i if no operator confirms the guest',
  async (strict, code) => {
    const probe = vi.spyOn(bootstrap, 'probeBootstrapUrls').mockResolvedValue([])
    onTestFinished(() => probe.mockRestore())
    const project = newRepository()
    await follow(project, `init app --name strict-${strict}`)
    const settings = 'app/eigenx.release.toml'
    project.files[settings] = String(project.files[settings]).replace(
      `strict = "${NEWEST_STRICT}"`,
      `strict = ${strict}`,
    )
    await publish(project, 'app', 1)
    expect(await project.run('release status app/release --check')).toMatchObject({
      code,
      text: expect.stringContaining('not confirmed'),
    })
    await follow(
      project,
      'release status app/release',
      'release status app/release --check --no-probe',
    )
  },
)

it('init warns if the network has more measurements than a release can pin', async () => {
  const entries = Array.from(
    { length: 64 },
    (_, i) => `[[attestation.measurements]]\nvalue = "${String(i + 10).repeat(48)}"\n`,
  )
  const project = checkout({ 'network.toml': `${network}\n${entries.join('')}` })
  expect((await project.run('init app --name many')).said).toContain('pins 65 measurements')
})

it('a rollback of a secret asks for a restart, and the next upgrade names the returning value', async () => {
  const project = newRepository()
  await follow(project, 'init app --name returning')
  const set = (name: string, value: string) =>
    project.run(
      `secrets set ${name} --app-only --config app/eigenx.toml --release app/release`,
      value,
    )
  const said = async (command: string) => (await project.run(`release ${command} app/release`)).said
  for (const value of ['good', 'bad']) {
    await set('TOKEN', value)
    await publish(project, 'app', 1)
  }
  expect(await said('rollback --timeout 0')).toMatch(/Back to release 0.*rollout restart/s)
  await mineBlocks(anvil.url, 3)
  const again = await said('rollback --timeout 0')
  expect(again).toContain('Already rolled back')
  expect(again).not.toContain('rollout restart')
  expect((await project.run('release status app/release --no-probe')).text).toMatch(
    /get the current secrets.*run "release status" on its folder/s,
  )
  await set('OTHER', 'new')
  expect(await said('upgrade --dry-run')).toMatch(/brings back values of release 1.*: TOKEN\./)
  await set('TOKEN', 'corrected')
  project.files['pod.yaml'] = podOf(2)
  await follow(project, 'release prepare pod.yaml --config app/eigenx.toml --out app/release')
  expect(await said('upgrade --dry-run')).not.toMatch(/brings back|rollout restart/)
})

it('ending disclosure gets a warning, and needs a flag at a terminal or with strict = true', async () => {
  const project = newRepository()
  await follow(project, 'init app --name disclosed')
  await publish(project, 'app', 1, '--disclose --allow-unverifiable')
  await publish(project, 'app', 2, '--dry-run --allow-unverifiable')
  const path = 'app/release/release.json'
  for (const [isTerminal = false, strict] of [
    [false, true],
    [false, false],
    [true, false],
  ]) {
    project.files[path] = JSON.stringify({ ...JSON.parse(String(project.files[path])), strict })
    const argv = ['release', 'upgrade', 'app/release', '--dry-run', '--json']
    const { out, err } = await runCli(argv, project.files, { isTerminal })
    expect(err.join()).toContain('ends disclosure')
    expect(JSON.parse(out.join('\n')).missingFlags).toEqual(
      isTerminal || strict ? ['--allow-unverifiable'] : [],
    )
  }
})

const COMPOSE = `services:
  app:
    image: simulator.invalid/app:1
    environment:
      - DATABASE_URL=postgres://postgres:\${DB_PASSWORD}@db/app
      - LOG_LEVEL=info
    volumes: [uploads:/srv/uploads]
    depends_on:
      db: { condition: service_healthy }
  db:
    image: simulator.invalid/postgres:17
    environment: { POSTGRES_PASSWORD: "\${DB_PASSWORD}" }
    healthcheck: { test: [CMD, pg_isready], interval: 10s }
    volumes: [db:/var/lib/postgresql/data]
  proxy:
    image: simulator.invalid/caddy:2
    ports: ["80:8080"]
    configs: [{ source: site, target: /etc/caddy/Caddyfile }]
    restart: unless-stopped
    env_file: proxy.env
configs:
  site:
    content: |
      :8080 {
        @allowed header Authorization "Bearer $GATE_TOKEN"
        reverse_proxy @allowed app:3000
      }
volumes: { uploads: {}, db: {} }
`

it('init --compose and deploy release an app, its database and a proxy', async () => {
  const project = newRepository()
  delete project.files['eigenx.toml']
  delete project.files['pod.yaml']
  const init = 'init --compose compose.yaml --name shop --disclose --method aws-snp-nitrotpm'
  project.files['compose.yaml'] = COMPOSE.replaceAll('simulator.invalid', 'registry.example.com')
  const refused = await project.run(init)
  expect([refused.code, refused.files.size]).toEqual([2, 0])
  expect(refused.said).toMatch(/compose.yaml, line \d+, service proxy: The env_file proxy.env/)

  project.files['.env'] = 'DB_PASSWORD=example-password\nGATE_TOKEN=example-token\n'
  project.files['proxy.env'] = 'COPY=x/$GATE_TOKEN\n'
  // Unlike `project.run`, this reads what it has just written, as sealing does.
  const { files } = project
  const lines: string[] = []
  const { listFolder } = ioOf(files)
  await run(init.split(' '), { ...ioOf(files, lines), now: () => new Date() })
  expect(lines.join()).toContain('eigenx-tee deploy --env-file .env')
  const readImage = async () => ({ digest: `sha256:${'ee'.repeat(32)}`, config: { cmd: ['/app'] } })
  const { publication, said } = await deployFiles(
    project.files,
    { envFile: '.env' },
    { readImage, listFolder },
  )
  expect(publication?.status, said).toMatch(/^(?!refused)/)
  expect(
    await project.secrets(
      idIn({ ...project, files: { './eigenx.toml': project.files['eigenx.toml'] ?? '' } }, '.'),
    ),
  ).toMatchObject({
    DB_PASSWORD: 'example-password',
    COPY: 'x/example-token',
  })
  const published = Object.entries(project.files).filter(([path]) => !path.endsWith('.env'))
  expect(published.join()).not.toMatch(/example-(?:password|token)/)
  expect(project.files['pod.yaml']).toContain(`Bearer \${sealed.GATE_TOKEN}`)
  expect(project.files['pod.yaml']).toContain(`postgres:\${sealed.DB_PASSWORD}@db/app`)
  expect(String(files['release/pod.yaml']).match(/containerPort: (?!10809)\d+/g)).toEqual([
    'containerPort: 8080',
  ])

  const deploy = async (options: object) => {
    await mineBlocks(anvil.url, 3)
    const result = await deployFiles(files, options, { readImage, listFolder })
    expect(result.publication?.status, result.said).toMatch(/^(?!refused)/)
    return String(files['release/pod.yaml'])
  }
  // Without --env-file, deploy takes an image, and stops at an edit that nobody has converted.
  const image = ['app=registry.example.com/app:2']
  await deploy({ image })
  files['compose.yaml'] = String(files['compose.yaml']).replace('=info', '=debug')
  await expect(deployFiles(files, {}, { readImage, listFolder })).rejects.toThrow(
    'lacks the edits of compose.yaml',
  )
  // A password that no longer fits its URL, and then one that fits again, need no flag.
  for (const password of ['example+/second', 'example-third']) {
    files['.env'] = `DB_PASSWORD=${password}\nGATE_TOKEN=example-token\n`
    expect(await deploy({ envFile: '.env' })).toContain('value: debug')
    const secrets = project.secrets(/app_id = "(.*)"/.exec(String(files['eigenx.toml']))?.[1])
    expect(containersOf(String(files['pod.yaml']), secrets).app).toMatchObject({
      image: expect.stringContaining('app:2@'),
      DATABASE_URL: `postgres://postgres:${password}@db/app`,
    })
  }
})

it.each([
  ['terminal', '"app" "example-password"\n', ['', 'public', 'public']],
  ['script', 'password: example-password\n', undefined],
])(
  'a first init in a %s seals a password, and deploy follows a public file',
  async (name, users, answers) => {
    const files: Checkout['files'] = {
      'network.toml': network,
      'compose.yaml': `services:
  app:
    image: registry.example.com/app:1
    entrypoint: [/start.sh]
    volumes: [./users:/etc/users, ./site.conf:/etc/site.conf, ./start.sh:/start.sh]`,
      '.env': 'TOKEN=example-token',
      'site.conf': 'listen 8080;',
      'start.sh': '#!/bin/sh\nexec /app\n',
      users,
    }
    const lines: string[] = []
    const io = { ...ioOf(files, lines), now: () => new Date() }
    const init = `init --compose compose.yaml --name ${name} --disclose --helper-access none --method aws-snp-nitrotpm`
    const terminal = answers && { ask: async () => answers.shift() }
    expect(await run(init.split(' '), { ...io, ...terminal }), lines.join('\n')).toBe(0)
    files['site.conf'] = 'listen 8080; gzip on;'
    const { readImage, listFolder } = io
    const { publication, said } = await deployFiles(
      files,
      { envFile: '.env' },
      { readImage, listFolder },
    )
    expect(publication?.status, said).toMatch(/^(?!refused)/)
    const holders = (text: string) =>
      Object.keys(files).filter((path) => String(files[path]).includes(text))
    expect(holders('gzip on')).toContain('release/pod.yaml')
    expect(holders('example-password')).toEqual(['users'])
  },
)
