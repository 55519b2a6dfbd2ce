/** docs/how-to/https.md on the simulator: from a Compose file with a database to a verified connection. */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { readOpenPorts } from '../../policy/open-ports.ts'
import { ADAPTOR_USER_DATA, MAX_USER_DATA } from '../../policy/prepare/limits.ts'
import { locateCli } from '../../toolkit/built/programs.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'

const COMPOSE = `services:
  db:
    image: simulator.invalid/postgres:17
    environment: { POSTGRES_PASSWORD: $DB_PASSWORD }
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck: { test: [CMD, pg_isready] }
  app:
    image: simulator.invalid/app:1
    depends_on: { db: { condition: service_healthy } }
    environment: { DATABASE_URL: "postgres://postgres:$DB_PASSWORD@db/postgres" }
    ports: ["3000:3000"]
volumes: { rows: {} }
`

/** A request that a user of an app can write. */
const WEBHOOK = `const request = { method: 'POST', headers: { 'eigenx-request': 'true' }, body: '{}' }
fetch(process.env.EIGENX_SIMULATOR_ENDPOINT + '/GetMnemonic', request).then((one) => one.text()).then(console.log)`

let folder = ''
const read = (path: string) => readFile(join(folder, 'app', path), 'utf8')

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'https-'))
  const cli = await locateCli()
  const [appPort, httpsPort] = await findFreePorts(2)
  const guide = await readFile(join(ROOT, 'docs/how-to/https.md'), 'utf8')
  const fromGuide = (start: string) =>
    new RegExp(`^ *(eigenx-tee ${start}.*)`, 'm').exec(guide)?.[1] ?? expect.unreachable(start)
  const inspect = fromGuide('inspect https://localhost').replace(
    '28443',
    `${httpsPort} --aws-roots .eigenx-sim/aws-roots.pem`,
  )
  // `inspect` would ask Docker Hub about Node's image.
  const script = `sidecar=${dirname(cli)}/https-sidecar.cjs
cp .eigenx-sim/network.toml .
${fromGuide('init')} --method aws-snp-nitrotpm
echo 'https_image = "simulator.invalid/node@sha256:${'51'.repeat(32)}"' >> eigenx.release.toml
${fromGuide('deploy')} > deploy.txt
eigenx-tee sim run --container db -- sh -c 'echo $POSTGRES_PASSWORD; node ../webhook.cjs' > unlisted.txt
node -e 'http.createServer().listen(${appPort}, "127.0.0.1")' & app=$!
trap 'kill $app $proxy' EXIT
${fromGuide('sim run').replace(/node .*/, `APP_PORT=${appPort} HTTPS_PORT=${httpsPort} node "$sidecar"`)} > sidecar.txt & proxy=$!
until grep -qs Listening sidecar.txt; do kill -0 $proxy; sleep 0.2; done
${inspect} > review.txt || true
${inspect} $(grep -oE -e '--accept [0-9a-f]+' review.txt) > report.txt`
  await mkdir(join(folder, 'app'))
  const files = {
    'eigenx-tee': `#!/bin/sh\nexec node -- '${cli}' "$@"\n`,
    'guide.sh': script,
    'webhook.cjs': WEBHOOK,
    'app/compose.yaml': COMPOSE,
    'app/.env': 'DB_PASSWORD=the-database_password\n',
  }
  for (const [name, text] of Object.entries(files))
    await writeFile(join(folder, name), text, { mode: 0o700 })
  const home = `HOME=${folder} XDG_CONFIG_HOME=${folder}/config XDG_STATE_HOME=${folder}/state`
  const sim = 'eigenx-tee sim --operators 2 --tee aws -- bash -e ../guide.sh'
  await run('sh', ['-c', `export ${home} PATH=${folder}:$PATH; ${sim}`], join(folder, 'app'))
}, 600_000)
afterAll(() => rm(folder, { recursive: true, force: true }))

test('only the sidecar’s ports are open, and no bucket is needed', async () => {
  const manifest = await read('release/pod.yaml')
  const { data } = parseInitdata(Buffer.from(await read('release/initdata.toml')))
  expect(readOpenPorts(data)).toEqual(['28443/tcp', '28880/tcp'])
  expect(manifest).toContain('port: 443')
  expect(manifest).not.toMatch(/(containerPort|targetPort): 3000|name: S3_BUCKET/)
})

test('a container that helper_access does not list gets its password, and no key', async () => {
  const [password, response = ''] = (await read('unlisted.txt')).split('\n')
  expect(password).toBe('the-database_password')
  expect(response).toMatch(/METHOD_DISABLED/)
  expect(response).toContain('helper_access')
})

test('the pod fits AWS’s user data', async () => {
  const [annotation = ''] =
    /(?<=cc_init_data: "?)[\w+/=]+/.exec(await read('release/pod.yaml')) ?? []
  expect(annotation.length).toBeGreaterThan(1000)
  expect(annotation.length + ADAPTOR_USER_DATA).toBeLessThan(MAX_USER_DATA.AWS)
})

test('deploy names the DNS records that a cluster needs', async () => {
  expect(await read('deploy.txt')).toMatch(/DNS records for app.example.com: the CAA record/)
})

test('inspect reviews the sidecar’s container, and verifies the connection', async () => {
  expect(await read('review.txt')).toMatch(/container +https.*the HTTPS sidecar of eigenx-tee/s)
  expect(await read('report.txt')).toMatch(/passed +Live.*passed +Connection.*^Verified/ms)
})
