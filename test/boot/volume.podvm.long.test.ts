/**
 * PostgreSQL on a peer pod's volume, in two podVMs with systemd, udev and the packet filter, and with the
 * bundled disk server. kata-agent is a stand-in, and the volume's keys are constants. The tests continue
 * one another, in order. Needs `.ci/install-podvm`.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CDI_FILE, DATA_FOLDER } from '../../helper/volume/cdi.ts'
import { STATUS_FILE } from '../../helper/volume/status.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { createContainer } from './container.ts'
import { type DiskServerProcess, startDiskServer } from './disk-server.ts'
import { lacksParts, shell } from './podvm/base.ts'
import { PODVM_MS } from './podvm/machine.ts'
import {
  bootVolumeGuest,
  buildVolumeGuest,
  IN_POD,
  PGDATA,
  type VolumeGuest,
} from './podvm/volume-guest.ts'

const CLAIM_BYTES = 160 * 2 ** 20
const MARKER = 'only-the-guest-reads-this'
const PG = `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; export PGDATA=${PGDATA} PGHOST=/tmp`
/** One line for each acknowledged row, outside the volume. */
const ACKS = '/run/acks'
const DOCTOR = String.raw`printf 'POST /Doctor HTTP/1.0\r\nhost: 127.0.0.1:8010\r\neigenx-request: true\r\ncontent-length: 2\r\n\r\n{}' |
  ${IN_POD} socat -t 600 - TCP:127.0.0.1:8010,shut-none`
const DROP_CACHES = 'echo 3 > /proc/sys/vm/drop_caches'

type Container = Awaited<ReturnType<typeof createContainer>>

describe.skipIf(lacksParts)('a peer pod’s volume', { timeout: PODVM_MS }, () => {
  const cleanup = createCleanup()
  let [folder, disk] = ['', '']
  let server: DiskServerProcess
  let guest: VolumeGuest
  let first: VolumeGuest
  let postgres: Container
  let sidecar: Container
  let rows = 0

  const boot = (name: string, create: boolean): Promise<VolumeGuest> =>
    bootVolumeGuest(
      { folder: join(folder, name), disk, serverSocket: join(folder, 'disk'), create },
      cleanup,
    )
  const startServer = async (): Promise<void> => {
    server = await startDiskServer(folder, CLAIM_BYTES)
    cleanup.add(async () => void (await server.kill()))
  }
  const untilStatus = (text: string, of = guest): Promise<string> =>
    of.until(`grep -qs '"${text}"' ${STATUS_FILE}`)
  const sql = (text: string): Promise<string> => postgres.sh(`${PG}; psql -qAtc "${text}"`)
  /** Also requires that PostgreSQL has reported no error. */
  const untilMoreRows = async (): Promise<void> => {
    const count = Number(await guest.sh(`wc -l < ${ACKS}`))
    await guest.until(`[ $(wc -l < ${ACKS}) -gt ${count + 3} ]`)
    const acks = (await guest.sh(`cat ${ACKS}`)).split('\n')
    expect(acks).toEqual(acks.map((_, at) => `${at + 1}`))
  }
  const untilGone = (program: string, of = guest): Promise<string> =>
    of.until(`! grep -qsx ${program} /proc/[0-9]*/comm`)

  async function startPostgres(): Promise<void> {
    await postgres.start(`${PG}; exec postgres -k /tmp -h '' -c shared_buffers=16MB -c jit=off`)
    await postgres.sh(`${PG}; for _ in $(seq 120); do pg_isready -q && exit; sleep 1; done; false`)
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    disk = await buildVolumeGuest(folder)
    guest = first = await boot('first', true)
  }, 2 * PODVM_MS)
  afterAll(() => cleanup.run(), PODVM_MS)

  test('has what the preflight checks', async () => {
    expect(await guest.sh(DOCTOR)).toContain('{"subject":"volumes","state":"ok"')
    expect(await guest.sh(`${IN_POD} iptables -S`)).toContain('-P INPUT DROP')
  })

  test('tells the host why no container starts', async () => {
    await untilStatus('no-key')
    await guest.serveKeys([0])
    await untilStatus('unreachable')
    await guest.until(`[ -e ${CDI_FILE} ]`)
    expect(await guest.throughGuard(DATA_FOLDER)).toMatch(
      /^eigenx-tee: .* its volume is not open \(unreachable\): the disk server db-disk-0\.default /,
    )
  })

  test('is formatted once its server appears, unseen by udev', async () => {
    await startServer()
    await untilStatus('open')
    expect(await guest.sh('udevadm settle; dmesg')).not.toMatch(/AEAD ERROR|WARNING: CPU/)
    expect(await guest.sh('udevadm info /sys/block/dm-* /sys/block/nbd*')).not.toContain('ext4')
  })

  test('runs PostgreSQL in a folder that a second container sees', async () => {
    postgres = await createContainer(guest, 'eigenx.dev/volume=0', '999:999')
    await postgres.sh(`${PG}; initdb --no-locale --data-checksums --wal-segsize=1`)
    await startPostgres()
    await sql(`create table t (id serial primary key, note text default '${MARKER}')`)
    sidecar = await createContainer(guest, 'eigenx.dev/volume=1')
    expect(await sidecar.sh('ls /all/pg')).toContain('PG_VERSION')
    await sidecar.remove()
    sidecar = await createContainer(guest, 'eigenx.dev/volume=1')
    const inserts = `while echo 'insert into t default values returning id;'; do sleep 0.2; done`
    await postgres.start(`${PG}; ${inserts} | psql -qAt -v ON_ERROR_STOP=1`, ACKS)
    await untilMoreRows()
  })

  test('resumes after its server or its unit is killed', async () => {
    for (let kills = 0; kills < 3; kills++) {
      await server.kill()
      await startServer()
      await untilMoreRows()
    }
    await guest.sh('systemctl kill --signal KILL eigenx-volume')
    await untilMoreRows()
  })

  test('resumes after a reply with an error', async () => {
    const tampered = new Promise<void>((resolve) => {
      guest.wire.tamper = (chunk) => {
        if (chunk.length !== 16 || chunk.readUInt32BE(0) !== 0x67446698) return
        chunk.writeUInt32BE(5, 4)
        guest.wire.tamper = () => undefined
        resolve()
      }
    })
    await tampered
    await untilMoreRows()
  })

  test('resumes without free memory, while unwritten pages wait for the server', async () => {
    await guest.sh(`mkdir /run/ballast; mount -t tmpfs -o size=100% ballast /run/ballast
fallocate -l $(($(sed -n 's/MemAvailable: *\\([0-9]*\\).*/\\1/p' /proc/meminfo) - 30000))K /run/ballast/file`)
    await server.kill()
    await sidecar.start(
      'dd if=/dev/zero of=/all/large bs=1M count=24; sync /all/large; : > /tmp/written',
    )
    await guest.sh('sleep 10')
    await startServer()
    await untilMoreRows()
    await sidecar.sh('for _ in $(seq 200); do [ -e /tmp/written ] && exit; sleep 1; done; false')
    await guest.sh('umount /run/ballast')
    expect(await guest.sh('dmesg')).not.toMatch(
      /Out of memory|EXT4-fs error|AEAD ERROR|WARNING: CPU/,
    )
  })

  test('lets kata-agent end the hook while the server is unreachable', async () => {
    await sidecar.sh('echo waiting > /all/waiting')
    await server.kill()
    const hook = `timeout --foreground -s KILL 3 sh -c 'sync >/dev/null 2>&1 & wait' || echo $?`
    expect(await guest.sh(`cat ${CDI_FILE}`)).toContain('sync >/dev/null 2>&1 & wait')
    expect(await guest.sh(hook)).toMatch(/(124|137)$/)
    await startServer()
    await untilMoreRows()
  })

  test('leaves no plaintext on the claim', async () => {
    expect(await shell(`grep -ac ${MARKER} claim/eigenx-disk || true`, folder)).toBe('0\n')
  })

  test('keeps every row and an unsynced file for the next release’s podVM', async () => {
    await sidecar.sh('echo unsynced > /all/note')
    await postgres.remove()
    rows = Number(await guest.sh(`wc -l < ${ACKS}`))
    first.wire.cut()
    guest = await boot('second', false)
    await guest.serveKeys([1, 0])
    await untilStatus('open')
    postgres = await createContainer(guest, 'eigenx.dev/volume=0', '999:999')
    await startPostgres()
    expect(await sql(`select count(*) from t where id <= ${rows}`)).toBe(`${rows}`)
    expect(await guest.sh(`cat ${DATA_FOLDER}/note`)).toBe('unsynced')
  })

  test('stops the containers of the first podVM when it returns', async () => {
    await sidecar.start('echo stale > /all/note; sync; exec tail -f /dev/null')
    first.wire.isCut = false
    await untilStatus('superseded', first)
    await first.until('! dmsetup ls | grep -q eigenx')
    expect(await first.sh('cat /sys/fs/cgroup/container-*/cgroup.procs')).toBe('')
    expect(await guest.sh(`sync; ${DROP_CACHES}; cat ${DATA_FOLDER}/note`)).toBe('unsynced')
  })

  test('fails to read a block that the server has changed', async () => {
    const read = `dd if=${DATA_FOLDER}/large bs=1M count=1 iflag=direct status=none | cksum`
    const honest = await guest.sh(read)
    guest.wire.tamper = (chunk) => {
      if (chunk.length > 16_384) chunk.writeUInt8(chunk.readUInt8(9000) ^ 1, 9000)
    }
    expect(await guest.sh(read)).toMatch(/^dd: error reading .*\n\d+ 0$/)
    guest.wire.tamper = () => undefined
    expect(await guest.sh('dmesg')).toContain('INTEGRITY AEAD ERROR')
    expect(await guest.sh(read)).toBe(honest)
  })

  test('stops PostgreSQL, and formats nothing, when the claim is created again', async () => {
    await server.kill()
    await rm(server.claim, { recursive: true })
    await startServer()
    await untilStatus('disk-replaced')
    await untilGone('postgres')
    expect(await guest.throughGuard(DATA_FOLDER)).toContain('(disk-replaced)')
    await shell(`cmp -n ${CLAIM_BYTES} claim/eigenx-disk /dev/zero`, folder)
  })
})
