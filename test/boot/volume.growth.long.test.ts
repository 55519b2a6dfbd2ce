/**
 * PostgreSQL fills a peer pod's volume, which then grows, in one boot of a podVM. Then come the guest's
 * steps of the guide's snapshot and key rotation. kata-agent is a stand-in, and the volume's keys are
 * constants. The tests continue one another, in order. Needs `.ci/install-podvm`.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { VOLUME_FOLDER } from '../../helper/containers/paths.ts'
import { DATA_FOLDER } from '../../helper/volume/cdi.ts'
import { STATUS_FILE } from '../../helper/volume/status.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { createContainer } from './container.ts'
import { type DiskServerProcess, startDiskServer } from './disk-server.ts'
import { lacksParts, shell } from './podvm/base.ts'
import { PODVM_MS } from './podvm/machine.ts'
import {
  bootVolumeGuest,
  buildVolumeGuest,
  PGDATA,
  type VolumeGuest,
} from './podvm/volume-guest.ts'
import {
  CHECK_FILE_SYSTEM,
  CLEAN,
  CONTINUE_UNIT,
  CUT_POWER,
  readOpenStatus,
  START_UNIT,
  untilGrown,
} from './volume-unit.ts'

const MIB = 2 ** 20
const PG = `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; export PGDATA=${PGDATA} PGHOST=/tmp`
const SETTINGS = '-c shared_buffers=16MB -c jit=off -c restart_after_crash=off'
/** initdb takes minutes under emulation, so it runs once. */
const EMPTY_DATABASE = '/run/empty-database'
const INSERT = 'insert into t default values returning id;'
/** So that the write-ahead log meets the end of the volume, which stops PostgreSQL. */
const LOG_MORE = `do \\$\\$ begin perform pg_logical_emit_message(true, '', repeat('x', 200000)); end \\$\\$;`

describe.skipIf(lacksParts)('a peer pod’s volume that fills up', { timeout: PODVM_MS }, () => {
  const cleanup = createCleanup()
  let folder = ''
  let server: DiskServerProcess | undefined
  let guest: VolumeGuest
  let postgres: Awaited<ReturnType<typeof createContainer>>
  let bytes = 72 * MIB
  let rows: string[] = []

  const sql = (text: string): Promise<string> => postgres.sh(`${PG}; psql -qAtc "${text}"`)
  const acknowledged = async (): Promise<string[]> =>
    (await guest.sh(`grep -xE '[0-9]+' /run/acks || true`)).split('\n')
  const expectRows = async (): Promise<void> => {
    expect(rows.length).toBeGreaterThan(10)
    expect((await sql('select id from t')).split('\n')).toEqual(expect.arrayContaining(rows))
  }
  const untilPostgresEnds = (): Promise<string> =>
    guest.until('! grep -qsx postgres /proc/[0-9]*/comm')

  async function restartServer(meanwhile = 'true'): Promise<void> {
    await server?.kill()
    await shell(meanwhile, folder)
    server = await startDiskServer(folder, bytes)
  }

  async function startPostgres(): Promise<void> {
    await readOpenStatus(guest)
    postgres = await createContainer(guest, 'eigenx.dev/volume=0', '999:999')
    await postgres.start(`${PG}; exec postgres -k /tmp -h '' ${SETTINGS}`, '/run/postgres.log')
    await postgres.sh(
      `${PG}; for _ in $(seq 240); do pg_isready -q && exit; sleep 0.5; done; false`,
    )
  }

  /** @param onClaim - Runs while neither the guest nor the server does. */
  async function replacePod(generations: number[], onClaim?: string): Promise<void> {
    await guest.sh(CUT_POWER)
    if (onClaim !== undefined) {
      await guest.sh(`rm ${VOLUME_FOLDER}/link.json`)
      await restartServer(onClaim)
    }
    await guest.serveKeys(generations)
    await guest.sh(START_UNIT)
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    cleanup.add(async () => void (await server?.kill()))
    const disk = await buildVolumeGuest(folder)
    const launch = { folder: join(folder, 'vm'), disk, serverSocket: join(folder, 'disk') }
    guest = await bootVolumeGuest({ ...launch, create: true }, cleanup)
    await restartServer()
    await guest.serveKeys([0])
  }, 2 * PODVM_MS)
  afterAll(() => cleanup.run(), PODVM_MS)

  test('PostgreSQL fills the volume until it stops, and the status warns', async () => {
    expect(await readOpenStatus(guest)).not.toHaveProperty('warning')
    const initdb = await createContainer(guest, 'eigenx.dev/volume=0', '999:999')
    await initdb.sh(`${PG}; initdb --no-locale --data-checksums --wal-segsize=1`)
    await initdb.remove()
    await guest.sh(`cp -a ${DATA_FOLDER}/pg ${EMPTY_DATABASE}`)
    await startPostgres()
    await sql(`create table t (id serial primary key, note text default repeat('row', 300))`)
    const statements = `while echo "${INSERT}" "${LOG_MORE}"; do :; done`
    await postgres.start(`${PG}; ${statements} | psql -qAt`, '/run/acks')
    await untilPostgresEnds()
    expect(await guest.sh('cat /run/postgres.log')).toMatch(/PANIC: .*No space left on device/)
    rows = await acknowledged()
    await postgres.remove()
    await guest.until(`grep -qs '90% full.*Request more storage' ${STATUS_FILE}`)
    expect(await guest.console()).not.toMatch(/usedBytes|90% full/)
  })

  test('the claim grows, and PostgreSQL starts again with every row', async () => {
    bytes = 400 * MIB
    await restartServer()
    await untilGrown(guest, bytes)
    await guest.until(`[ $(grep -oP 'totalBytes":\\K\\d+' ${STATUS_FILE}) -gt ${0.9 * bytes} ]`)
    expect(await readOpenStatus(guest)).not.toHaveProperty('warning')
    await startPostgres()
    await expectRows()
  })

  test('the volume grows again under PostgreSQL, which notices nothing', async () => {
    const inserts = `while echo '${INSERT}'; do sleep 0.2; done`
    await postgres.start(`${PG}; ${inserts} | psql -qAt -v ON_ERROR_STOP=1`, '/run/acks')
    bytes = 700 * MIB
    await restartServer()
    await untilGrown(guest, bytes)
    await guest.until(`[ $(wc -l < /run/acks) -gt ${(await acknowledged()).length + 3} ]`)
    expect(await guest.sh('cat /run/postgres.log')).not.toMatch(/ERROR|PANIC/)
    expect(await guest.sh('dmesg')).not.toMatch(/AEAD ERROR|EXT4-fs (error|warning)|WARNING: CPU/)
  })

  test('a snapshot is taken while PostgreSQL writes, and e2fsck finds the volume clean', async () => {
    rows = [...rows, ...(await acknowledged())]
    server?.freeze()
    await restartServer('cp -a --sparse=always claim snapshot')
    await sql('create table later ()')
    await postgres.sh(`${PG}; pg_ctl stop -t 600; pg_checksums`)
    await postgres.remove()
    expect(await guest.sh(CHECK_FILE_SYSTEM)).toMatch(CLEAN)
    await guest.sh(CONTINUE_UNIT)
    await readOpenStatus(guest)
  })

  test('the snapshot opens on a larger claim, with the rows of its time', async () => {
    bytes = 900 * MIB
    await replacePod([0], 'rm -r claim; mv snapshot claim')
    await untilGrown(guest, bytes)
    await startPostgres()
    await expectRows()
    expect(await sql(`select to_regclass('later')`)).toBe('')
  })

  test('after an error of the file system, PostgreSQL is stopped and can write again', async () => {
    await guest.sh('echo test > /sys/fs/ext4/$(ls /sys/fs/ext4 | grep dm-)/trigger_fs_error')
    await untilPostgresEnds()
    await guest.until(`grep -qs 'opened the volume again' ${STATUS_FILE}`)
    await startPostgres()
    rows.push(await sql(INSERT))
    await expectRows()
  })

  test('a rotation moves every row to a disk that opens without the old key', async () => {
    await replacePod([1, 0])
    await startPostgres()
    const dump = await postgres.sh(`${PG}; pg_dump -Fc | base64`)
    bytes = 100 * MIB
    await replacePod([1, 0], 'rm -r claim')
    await readOpenStatus(guest)
    await guest.sh(`cp -a ${EMPTY_DATABASE}/. ${DATA_FOLDER}/pg; sync`)
    await startPostgres()
    await postgres.sh(`echo '${dump}' | base64 -d > /tmp/dump`)
    await postgres.sh(`${PG}; pg_restore -d postgres /tmp/dump`)
    expect((await readFile(join(folder, 'claim/eigenx-disk'))).readUInt32BE(8)).toBe(1)
    await replacePod([1])
    await startPostgres()
    await expectRows()
  })
})
