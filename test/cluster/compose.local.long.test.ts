/** The README's Compose app in real containers beside the simulator, in a deep folder. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { mnemonicToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { ROOT } from '../kit/child.ts'
import { waitFor } from './cluster.ts'
import { type Engines, PODMAN_SOCKET, runsEngines, startEngines } from './engines.ts'
import { nodeImage } from './images.ts'

type Report = { sdk: string; env: Record<string, string> }

const TIMEOUT_MS = 900_000
const readPage = (name: string): string => readFileSync(join(ROOT, name), 'utf8')
const [COMPOSE = ''] = /^services:\n[^`]+/m.exec(readPage('README.md')) ?? []
const UP = 'eigenx-tee sim run -- docker compose up'
/** Compose would expand the `$` if the value passed through a file. */
const PASSWORD = 'pa$sword-of-the-test'
/** The app's DB_PASSWORD must not become the database's, and `env_file` has an empty MNEMONIC. */
const CLASHING = COMPOSE.replace(/ +MNEMONIC:.*/, '      DB_PASSWORD: $OTHER').replace(
  '    depends_on',
  '    env_file: .env\n    depends_on',
)

const cleanup = createCleanup()
let engines: Engines
let project: string
let wallet: string | undefined

const run = (script: string): Promise<string> => engines.run(`cd ${shellWord(project)}\n${script}`)
const write = (name: string, text: string): void => writeFileSync(join(project, name), text)
const addressOf = (mnemonic = ''): string => mnemonicToAccount(mnemonic).address
const parseReports = (output: string): Report[] =>
  (output.match(/\{"sdk".*/g) ?? []).map((line) => JSON.parse(line))

/** Gives the README's placeholder names to a real image, whose user is not root. */
async function installImages(): Promise<void> {
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, 'test/cluster/report-values.ts')],
    write: false,
    bundle: true,
    platform: 'node',
    format: 'esm',
  })
  const config = { Cmd: ['node', '/report.mjs'], User: '1000:1000' }
  const files = { '/report.mjs': outputFiles[0]?.text ?? '' }
  const image = engines.push('report', await nodeImage(config, files))
  await run(`docker pull ${image}; podman pull --tls-verify=false ${image}`)
  for (const name of COMPOSE.match(/simulator\.invalid\S+/g) ?? [])
    await run(`docker tag ${image} ${name}; podman tag ${image} ${name}`)
}

/** Runs both services to their end, and checks what all variants have in common. @returns The app's variables. */
async function checkServices(command: string): Promise<Report['env'] | undefined> {
  const output = await run(`${command} 2>&1`)
  const reports = parseReports(output)
  const app = reports.find(({ env }) => 'DATABASE_URL' in env)
  const db = reports.find(({ env }) => 'POSTGRES_PASSWORD' in env)
  expect(reports, output).toHaveLength(2)

  expect([app?.env.MNEMONIC, app?.sdk].map(addressOf)).toEqual([wallet, wallet])
  expect(app?.env.DATABASE_URL).toBe(`postgres://postgres:${PASSWORD}@db/postgres`)
  expect(db).toMatchObject({ sdk: 'AGENT_UNREACHABLE', env: { POSTGRES_PASSWORD: PASSWORD } })
  expect(JSON.stringify(db)).not.toContain(app?.sdk)
  return app?.env
}

describe.runIf(runsEngines)('a Compose app beside the simulator', { timeout: TIMEOUT_MS }, () => {
  afterAll(() => cleanup.run())
  beforeAll(async () => {
    engines = await startEngines(cleanup)
    project = join(engines.home, 'my café '.padEnd(100, 'x'), 'first-app')
    mkdirSync(project, { recursive: true })
    engines.start('sim', `cd ${shellWord(project)}; eigenx-tee sim --operators 2 -- sleep infinity`)
    await installImages()
    await waitFor('the simulator', () =>
      run('tail ~/logs/sim.log; grep "Status page" ~/logs/sim.log'),
    )

    write('compose.yaml', COMPOSE)
    write('.env', `MNEMONIC=\nDB_PASSWORD='${PASSWORD}'\nOTHER=only-for-the-app\n`)
    const deployed = await run(`cp .eigenx-sim/network.toml .
      eigenx-tee init --compose compose.yaml --helper-access app --disclose
      eigenx-tee deploy --env-file .env 2>&1`)
    wallet = /Wallet: (0x\w+) .*verified/.exec(deployed)?.[1]
  }, TIMEOUT_MS)

  test.each([
    ['Docker Compose', '', 'docker compose'],
    ['Docker Compose on Podman', `DOCKER_HOST=${PODMAN_SOCKET}`, 'docker-compose'],
    ['podman-compose', '', 'podman-compose'],
  ])('with %s, only the app gets the verified wallet', async (_, variable, program) => {
    expect(readPage('docs/how-to/local-development.md')).toContain(UP)
    const listFiles = () => run('ls -A; cat compose.yaml .env pod.yaml')
    const before = await listFiles()
    try {
      await checkServices(`${variable} ${UP.replace('docker compose', program)}`)
    } finally {
      await run(`${variable} ${program} down`)
    }
    expect(await listFiles()).toBe(before)
    expect(await run('ls /tmp')).not.toContain('eigenx-compose-')
  })

  test.each(['docker', 'podman'])('--engine %s gives one container the wallet', async (engine) => {
    const [image] = /simulator\.invalid\S+/.exec(COMPOSE) ?? []
    const [app] = parseReports(await run(`eigenx-tee sim run --engine ${engine} -- ${image}`))
    expect([app?.env.MNEMONIC, app?.sdk].map(addressOf)).toEqual([wallet, wallet])
  })

  test('a file into which Compose has merged the override is not converted', async () => {
    await run('eigenx-tee sim run -- docker compose config --no-interpolate > merged.yaml')
    await expect(run('eigenx-tee init --compose merged.yaml --env-file .env')).rejects.toThrow(
      /simulator’s settings/,
    )
  })

  test('a detached container keeps its socket when a release replaces the helper', async () => {
    await run('eigenx-tee sim run -- docker compose run -d --no-deps --name kept app sleep 9999')
    write('compose.yaml', CLASHING)
    await run('eigenx-tee deploy --env-file .env')
    const [app] = parseReports(await run('docker exec kept node /report.mjs; docker rm -f kept'))
    expect(addressOf(app?.sdk)).toBe(wallet)
  })

  test('each service gets its own deployed values, and the user’s override wins', async () => {
    write('.env', 'MNEMONIC=\nDB_PASSWORD=not-deployed\nOTHER=not-deployed\n')
    write(
      'compose.override.yaml',
      'services: { app: { environment: [OTHER=local-$OTHER, FIRST=$DATABASE_URL$POSTGRES_PASSWORD] } }',
    )
    expect(await checkServices(UP)).toMatchObject({
      DB_PASSWORD: 'only-for-the-app',
      OTHER: 'local-only-for-the-app',
      FIRST: expect.stringContaining(PASSWORD),
    })
  })
})
