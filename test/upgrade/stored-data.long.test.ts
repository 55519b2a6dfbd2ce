/** The stored formats that need a database server or the whole program. */
import { copyFileSync, writeFileSync } from 'node:fs'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { restoreBackup } from '../../kms/custody/backup.ts'
import { openStore } from '../../kms/custody/open-store.ts'
import { parseHead } from '../../kms/epoch/memory/head-record.ts'
import type { Store } from '../../kms/store/store.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { createMemoryMedium, openMemoryStore } from '../kit/memory-store.ts'
import { startPostgres } from '../kit/postgres.ts'
import { type Fixture, openFixture, RELEASES } from '../kit/releases.ts'
import { selectVariants } from '../kit/variants.ts'
import { deserialize } from '../tools/releases/archive.ts'
import { runIn } from './recorded-set.ts'

const cleanup = createCleanup()
let fixture: Fixture
let cli: string
beforeAll(async () => {
  cli = await locateCli()
}, 120_000)
afterAll(() => cleanup.run())

const SELECTED = selectVariants(RELEASES.slice(1), (release) => release === RELEASES.at(-1))

describe.each(SELECTED)('data of %s', (release) => {
  beforeEach(() => {
    fixture = openFixture(release, true)
  })
  afterEach(() => fixture.remove())

  const sharesOf = async (store: Store): Promise<unknown[]> =>
    Promise.all((await store.secretNames('share')).map(store.secret))

  test('a PostgreSQL store opens and takes commits; a newer one is refused by name', async () => {
    const server = await startPostgres()
    cleanup.add(server.stop)
    const client = new pg.Client({
      host: server.folder,
      user: 'operator',
      database: 'postgres',
      password: server.password,
    })
    await client.connect()
    const statements = deserialize<[string, unknown[]?][]>(
      `${fixture.read('postgres-statements.json')}`,
    )
    for (const [text, values] of statements) await client.query(text, values ?? undefined)
    await client.end()

    const keyFile = fixture.path('operator-1/store-key.hex')
    const config = { store: { url: server.url(), passwordFile: server.passwordFile, keyFile } }
    const { store, shared = expect.unreachable() } = await openStore(config, fixture.owner(1))
    const contentOf = async (from: Store): Promise<unknown[]> => [
      await parseHead((await from.head()) ?? new Uint8Array(), from.blob),
      await sharesOf(from),
    ]
    expect(await contentOf(store)).toEqual(await fixture.withStore(1, contentOf))
    const head = utf8ToBytes('{"version":7}')
    await shared.in((await shared.lead(0)).term).commit([{ type: 'setHead', head }])
    await store.close()
    await expect(openStore(config, fixture.owner(1))).rejects.toMatchObject({
      code: 'STORE_TOO_NEW',
    })
  })

  test('a backup made with a passphrase restores', async () => {
    const { chainId, platform: contract } = fixture.contracts
    const domain = { ...fixture.domain, delegation: { chainId, contract } }
    const store = openMemoryStore(createMemoryMedium())
    const key = { how: 'passphrase', passphrase: `${fixture.read('passphrase')}`.trim() } as const
    await restoreBackup(store, fixture.owner(4), key, fixture.read('operator-4/backup'), [
      { domain, store: openMemoryStore(createMemoryMedium()) },
    ])
    expect(await sharesOf(store)).toEqual(await fixture.withStore(4, sharesOf))
  })

  test('the secrets of a release folder survive a change, with the same references', async () => {
    await runIn(fixture, cli, 'secrets set ADDED plaintext --app-only')
    const listed = await runIn(fixture, cli, 'secrets list')
    const reference =
      /sealed\.[\w.-]+/.exec(`${fixture.read('pod.yaml')}`)?.[0] ?? expect.unreachable()
    for (const part of ['ADDED', 'APP_ONLY', 'default/file/one', reference])
      expect(listed).toContain(part)
  })

  if (release !== '30861f9')
    test('a second recipient changes the secrets of a rotated app', async () => {
      const place = '--config rotated/eigenx.toml --release rotated/release --key identity.txt'
      await runIn(fixture, cli, `secrets set ADDED plaintext --app-only ${place}`)
      const listed = await runIn(fixture, cli, 'secrets list --release rotated/release')
      for (const name of ['ADDED', 'APP_ONLY', 'TOKEN']) expect(listed).toContain(name)
    })

  test('the simulator resumes its state with the same mnemonic, at the path of --socket', async () => {
    const { simulator, mnemonic } = fixture.expected
    const state = simulator === undefined ? devnetAsState() : fixture.simulatorState()
    const endpoint = fixture.path('chosen.sock')
    const args = [cli, 'sim', '--state', state, '--socket', endpoint]
    const sim = startProgram({ name: 'sim', command: process.execPath, args })
    try {
      await sim.waitFor((line) => line.includes('--unix-socket') || undefined, 150_000)
      expect(await createClient({ endpoint }).getMnemonic()).toBe(simulator ?? mnemonic)
    } finally {
      await sim.stop()
    }
  }, 180_000)
})

/** The state folder of 30861f9 is that of its devnet. */
function devnetAsState(): string {
  // The marker with which 30861f9 starts a state folder.
  writeFileSync(fixture.path('.gitignore'), '# Keys of a devnet.\n*\n')
  // The recorded release folder is a developer's; the simulator keeps its own key beside it.
  copyFileSync(
    fixture.path('.config/eigenx-tee/secrets-key.json'),
    fixture.path('secrets-key.json'),
  )
  return fixture.folder
}
