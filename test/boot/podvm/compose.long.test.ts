// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose and the guard have such placeholders
/**
 * A Compose app with a real PostgreSQL and a real Caddy, from `init --compose` to two podVMs. The helper,
 * the guard, the volume and the operators are real; kata-agent, the image pull and the cloud are stand-ins.
 * The tests continue one another, in order. Needs `.ci/install-podvm`.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Cleanup, createCleanup } from '../../../sdk/node/cleanup.ts'
import { writeFiles } from '../../toolkit/image/kit.ts'
import { quote } from '../container-agent.ts'
import { type DiskServerProcess, startDiskServer } from '../disk-server.ts'
import { script } from '../stand-ins.ts'
import { type AppGuest, bootAppGuest, ON_NODE, POD_ADDRESS } from './app-guest.ts'
import { lacksParts, PARTS, shell } from './base.ts'
import { PODVM_MS } from './machine.ts'
import { followGuide } from './release.ts'

const PASSWORD = 'the-database_password'
/** Like a JWT or base64, with characters that only a place outside a URL allows. */
const TOKENS = ['first.token+of/the-app=', 'second.token+of/the-app='] as const
const envOf = (token: string): string => `DB_PASSWORD=${PASSWORD}\nTOKEN=${token}\n`

const composeOf = (postgres: string, caddy: string): string => `name: db
services:
  my_db:
    image: ${postgres}
    environment:
      POSTGRES_PASSWORD: \${DB_PASSWORD}
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, -h, localhost]
  count:
    image: ${postgres}
    depends_on: { my_db: { condition: service_healthy } }
    environment:
      DATABASE_URL: postgres://postgres:\${DB_PASSWORD}@my_db/postgres
    entrypoint: [sh, -ec]
    command:
      - >
        psql "$$DATABASE_URL" -qAt -v ON_ERROR_STOP=1 -c 'create table if not exists starts (id serial)'
        -c 'insert into starts default values' -c 'select count(*) from starts' > /srv/starts
    volumes: [site:/srv]
  caddy:
    image: ${caddy}
    depends_on: { count: { condition: service_completed_successfully } }
    ports: ["8080:8080"]
    configs: [{ source: caddy, target: /etc/caddy/Caddyfile }]
    volumes: [site:/srv:ro]
configs:
  caddy:
    content: |
      :8080 {
        @denied not header Authorization "Bearer $TOKEN"
        respond @denied 401
        root * /srv
        file_server
      }
volumes: { rows: {}, site: {} }
`

/** Like the official image's, but it requires the password from localhost too. */
const ENTRYPOINT = script(`PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ "$(id -u)" = 0 ]; then
  chown 999:999 "$PGDATA"; chmod 700 "$PGDATA"
  exec chroot --userspec=999:999 / "$0"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb --no-locale --wal-segsize=1 --auth=scram-sha-256 --pwfile=/tmp/password
fi
exec postgres -k /tmp -h '*' -c shared_buffers=16MB -c jit=off`)

async function addImages(rootfs: string): Promise<void> {
  await shell(
    `mkdir -p images/caddy/{usr/bin,lib64}; cp -a ${PARTS}/postgres images/postgres
cp -L "$(command -v caddy)" images/caddy/usr/bin
cp usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 images/caddy/lib64
cd images/postgres
for name in bin lib lib64; do [ -e $name ] || ln -s usr/$name; done
for name in psql pg_isready; do ln -sf /$(echo usr/lib/postgresql/*/bin/$name) usr/bin/$name; done
printf '%s\\n' root:x:0:0::/tmp:/bin/sh postgres:x:999:999::/tmp:/bin/sh > etc/passwd`,
    rootfs,
  )
  writeFiles(rootfs, { '/images/postgres/usr/bin/entrypoint': ENTRYPOINT })
}

describe.skipIf(lacksParts)('a converted Compose app in a podVM', { timeout: PODVM_MS }, () => {
  const cleanup = createCleanup()
  const roots: Record<string, string> = {}
  let folder = ''
  let team: Awaited<ReturnType<typeof followGuide>>
  let server: DiskServerProcess
  let machine: Cleanup
  let guest: AppGuest

  async function boot(name: string): Promise<void> {
    machine = createCleanup()
    cleanup.add(machine.run)
    const launch = { team, folder: join(folder, name), roots, serverSocket: server.socket }
    guest = await bootAppGuest(launch, machine)
    await guest.startPod()
    await guest.until(`${ON_NODE} socat -u /dev/null TCP:${POD_ADDRESS}:8080 2>/dev/null`)
  }

  /** @returns The status and the body, as the host gets them. */
  async function get(token: string): Promise<[number, string]> {
    const request = `GET /starts HTTP/1.0\r\nAuthorization: Bearer ${token}\r\n\r\n`
    const response = await guest.sh(
      `printf %b ${quote(request.replaceAll('\r\n', '\\r\\n'))} | ${ON_NODE} socat -t 600 - TCP:${POD_ADDRESS}:8080,shut-none`,
    )
    return [Number(response.split(' ')[1]), response.split('\n\n')[1] ?? '']
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    team = await followGuide('aws', folder, cleanup, {
      addImages,
      describe: (store) => {
        const Env = ['PATH=/usr/sbin:/usr/bin', 'PGDATA=/var/lib/postgresql/data']
        const postgres = store({
          Entrypoint: ['/usr/bin/entrypoint'],
          Env,
          ExposedPorts: { 5432: {} },
        })
        const caddy = store({ Cmd: ['caddy', 'run', '--config', '/etc/caddy/Caddyfile'] })
        Object.assign(roots, { [postgres]: '/images/postgres', [caddy]: '/images/caddy' })
        const files = { 'compose.yaml': composeOf(postgres, caddy), '.env': envOf(TOKENS[0]) }
        return { source: '--compose compose.yaml', files }
      },
    })
    server = await startDiskServer(folder, 160 * 2 ** 20)
    cleanup.add(async () => void (await server.kill()))
    await boot('first')
  }, 2 * PODVM_MS)
  afterAll(() => cleanup.run(), PODVM_MS)

  test('Caddy admits the token, and neither placeholder', async () => {
    expect(await get(TOKENS[0])).toEqual([200, '1'])
    for (const text of ['${sealed.TOKEN}', '$TOKEN']) expect(await get(text)).toEqual([401, ''])
  })

  test('PostgreSQL requires the password, and the host cannot connect', async () => {
    const logIn = (password: string): Promise<string> =>
      guest.inside(
        'my-db',
        `PGPASSWORD=${quote(password)} psql -h localhost -U postgres -Atc 'select 1' || true`,
      )
    expect(await logIn(PASSWORD)).toBe('1')
    expect(await logIn('${sealed.DB_PASSWORD}')).toContain('password authentication failed')
    await expect(
      guest.sh(`${ON_NODE} socat -u /dev/null TCP:${POD_ADDRESS}:5432,connect-timeout=5`),
    ).rejects.toThrow(/timed out|refused/)
  })

  test('the host gets the placeholders, and no secret', async () => {
    const applied = await readFile(join(team.project, 'applied.yaml'), 'utf8')
    expect(applied).toContain('postgres://postgres:${sealed.DB_PASSWORD}@my_db/postgres')
    const seen =
      applied + (await guest.console()) + (await guest.sh('grep -r "" /run/kata-containers/shared'))
    expect(seen).toContain('Bearer ${sealed.TOKEN}')
    for (const secret of [PASSWORD, TOKENS[0]]) expect(seen).not.toContain(secret)
  })

  test('a second deployment keeps the rows, and has the new token', async () => {
    writeFiles(team.project, { '.env': envOf(TOKENS[1]) })
    await team.publish()
    await guest.sh('kill -INT $(cat /run/test/my-db.pid)')
    await guest.until('[ -s /run/test/my-db.status ]')
    await guest.sh('sync')
    await machine.run()
    await boot('second')
    expect([await get(TOKENS[1]), await get(TOKENS[0])]).toEqual([
      [200, '2'],
      [401, ''],
    ])
  })
})
