/**
 * A persistent volume in two boots of a Kata guest, with the real helper, operators, kernel,
 * PostgreSQL and Redis. The agents are stand-ins. The tests continue one another, in order.
 * Needs `.ci/install-qemu`.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Initdata } from '../../policy/types.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { readProgram } from '../../toolkit/image/input.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { FIXTURE, locateBlock, MIB, readFixtureDisk } from '../helper/volume/disk-image.ts'
import { flip, REFUSED_DISKS } from '../helper/volume/kit.ts'
import { run } from '../kit/installed.ts'
import { AA_SOCKET, writeFiles } from '../toolkit/image/kit.ts'
import { CDI_FILE, createContainer, IMAGE } from './container.ts'
import { startFirmware } from './firmware.ts'
import { buildLiveRootfs, type LiveGuest, serveVolumeKey, startLiveGuest } from './live-guest.ts'
import { BASE, GATEWAY } from './qemu.ts'
import { FIRMWARE_PORT } from './stand-ins.ts'
import { createVolumeApp, PGDATA, POSTGRES, POSTGRES_USER, READER } from './volume-release.ts'

/** Generous: emulation is slow on a busy machine. */
const STEP_MS = 660_000
const STATUS = '/run/eigenx-volume/status.json'
const MARKER = 'only-the-guest-reads-this'
const PG = `PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; export PGDATA=${PGDATA} PGHOST=/tmp`
const REDIS = 'redis-cli -s /tmp/redis'

type Container = Awaited<ReturnType<typeof createContainer>>
type Disk = Awaited<ReturnType<LiveGuest['plug']>>

describe.skipIf(!existsSync(BASE) && !readEnvironment('CI'))(
  'a volume',
  { timeout: STEP_MS },
  () => {
    const cleanup = createCleanup()
    let folder: string
    let devnet: Devnet
    let app: Awaited<ReturnType<typeof createVolumeApp>>
    let guest: LiveGuest
    let disk: Disk
    let container: Container
    /** A small volume of this app that was closed cleanly, with the file `file`. */
    let sample: Buffer
    let acknowledged: number
    let files = 0
    const at = (name: string): string => join(folder, name)

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'eigenx-volume-'))
      cleanup.add(() => rm(folder, { recursive: true, force: true }))
      devnet = await startDevnet({ operators: 1, vcek: 'kds' })
      cleanup.add(devnet.stop)
      app = await createVolumeApp(devnet, await locateCli(), folder)
      const rootfs = at('rootfs')
      await buildLiveRootfs(rootfs, await readProgram(), await readFile(process.execPath))
      await run('cp', ['-a', join(BASE, 'databases'), rootfs + IMAGE], folder)
      writeFiles(rootfs + IMAGE, { '/etc/passwd': `postgres:x:${POSTGRES_USER}::/tmp:/bin/sh\n` })
      for (const path of [PGDATA, '/data']) await mkdir(rootfs + IMAGE + path, { recursive: true })
    }, STEP_MS)
    afterAll(() => cleanup.run())

    describe('in the first release', () => {
      beforeAll(async () => bootWith(await app.publish()), STEP_MS)

      test('the disk is not touched before the helper has its key', async () => {
        await guest.until(`[ -e ${STATUS} ]`)
        await expectRefusal('no-key', Buffer.alloc(16 * MIB))
        await connectOperators()
      })

      test('refuses two blank disks', async () => {
        await expectRefusal('several-disks', Buffer.alloc(16 * MIB), Buffer.alloc(16 * MIB))
      })

      test('is formatted again after a crash before the label', async () => {
        const path = await saveDisk(Buffer.alloc(16 * MIB))
        await guest.sh(`cd /tmp; cp /sbin/mke2fs real
printf '#!/bin/sh\\n/tmp/real "$@"; kill -STOP $PPID; : > /tmp/stopped' > wrapper; chmod +x wrapper
mount --bind wrapper /sbin/mke2fs`)
        disk = await guest.plug(path)
        await guest.until('[ -e /tmp/stopped ]')
        const interrupted = await readFile(path)
        expect(interrupted.toString('latin1', MIB, MIB + 7)).toBe('integrt')
        await guest.sh('umount -l /sbin/mke2fs; systemctl kill --signal KILL eigenx-volume')
        container = await createContainer(guest, POSTGRES, POSTGRES_USER)
        expect(await container.sh(`cd ${PGDATA}; ls -A; stat -c '%u:%g %a' .`)).toBe('999:999 2775')
        await container.sh(`echo ${MARKER} > ${PGDATA}/file`)
        await container.remove(disk.unplug)
        sample = await readFile(path)
      })

      test('keeps an unsynced file across the hook and the unplug, and is left clean', async () => {
        disk = await guest.plug(await saveDisk(sample))
        container = await createContainer(guest, READER, POSTGRES_USER)
        expect(await container.sh('cat /data/file; touch /data/new 2>&1 || true')).toMatch(
          new RegExp(`^${MARKER}\n.*Read-only file system`),
        )
        expect(await guest.sh('dmesg')).not.toContain('recovery complete')
      })

      test('reopens for the next container if the disk stays attached', async () => {
        await container.remove()
        container = await createContainer(guest, POSTGRES, POSTGRES_USER)
        expect(await container.sh(`echo more >> ${PGDATA}/file; cat ${PGDATA}/file`)).toBe(
          `${MARKER}\nmore`,
        )
      })

      test('stays mounted when its unit is killed', async () => {
        await guest.sh(`rm ${STATUS}; systemctl kill --signal KILL eigenx-volume`)
        await guest.until(`grep -qs '"open"' ${STATUS}`)
        expect(await container.sh(`echo again >> ${PGDATA}/file; cat ${PGDATA}/file`)).toBe(
          `${MARKER}\nmore\nagain`,
        )
      })

      test('loses nothing if the host triggers the hook under a running app', async () => {
        await container.start(`exec 3>> ${PGDATA}/file; : > /tmp/open; exec sleep infinity`)
        await container.sh('until [ -e /tmp/open ]; do sleep 0.1; done')
        await container.runHooks()
        await guest.until(`! grep -q eigenx-volume/mount /proc/mounts`)
        await container.sh(`echo late >> ${PGDATA}/file`)
        expect(await status()).toEqual({ state: 'closing' })
        await container.remove(disk.unplug)
        disk = await guest.plug(at(`disk${files}`))
        container = await createContainer(guest, READER, POSTGRES_USER)
        expect(await container.sh('cat /data/file')).toBe(`${MARKER}\nmore\nagain\nlate`)
        await container.remove(disk.unplug)
      })

      test('recovers from a failed pull, which unplugs without the hook', async () => {
        await writeFile(at('claim'), '')
        await truncate(at('claim'), 160 * MIB)
        disk = await guest.plug(at('claim'))
        await guest.until(`[ -f ${CDI_FILE} ]`)
        await disk.unplug()
        await guest.until(`[ ! -f ${CDI_FILE} ]`)
        disk = await guest.plug(at('claim'))
        container = await createContainer(guest, POSTGRES, POSTGRES_USER)
        await container.sh(`${PG}; initdb --no-locale --data-checksums --wal-segsize=1`)
        expect(await status()).toMatchObject({ state: 'open' })
      })

      test('keeps PostgreSQL’s rows when its container is killed and restarted', async () => {
        await startPostgres()
        await sql(`create table t (id int primary key, note text default '${MARKER}');
insert into t select generate_series(1, 100)`)
        await container.remove(disk.unplug)
        disk = await guest.plug(at('claim'))
        container = await createContainer(guest, POSTGRES, POSTGRES_USER)
        await startPostgres()
        expect(await sql('select count(*) from t')).toBe('100')
      })

      test('shows no key in a log or the CDI file, and causes no authentication error', async () => {
        const table = await guest.sh('dmsetup table --showkeys eigenx-volume')
        const response = await guest.sh(request('POST', '/', 'volume.sock'))
        const keys = `${table} ${response}`.match(/[0-9a-f]{64}/g) ?? []
        expect(keys).toHaveLength(4)
        const texts = await guest.sh(`cat ${CDI_FILE} ${STATUS}; dmesg; ${GET_HEALTH}`)
        const { console: log } = await guest.output()
        for (const key of keys) expect(texts + log).not.toContain(key)
        expect(texts).not.toContain('INTEGRITY AEAD ERROR')
      })

      test('holds no plaintext after the guest is killed during inserts', async () => {
        await startRedis()
        expect(await container.sh(`${REDIS} set key ${MARKER}`)).toBe('OK')
        const insert = `seq -f 'insert into t values (%.0f) returning id;' 101 1000000`
        await container.start(`${PG}; ${insert} | psql -qAt`, '/dev/ttyS1')
        const printed = async () => (await guest.output()).results.match(/^\d+(?=\r?\n)/gm) ?? []
        await expect
          .poll(async () => (await printed()).length, { timeout: STEP_MS })
          .toBeGreaterThan(200)
        await guest.kill()
        acknowledged = Number((await printed()).at(-1))
        expect((await readFile(at('claim'))).includes(MARKER)).toBe(false)
      })
    })

    describe('after an upgrade to a new key generation', () => {
      beforeAll(async () => {
        await bootWith(await app.upgrade())
        await connectOperators()
      }, STEP_MS)

      test('has every row and key that was acknowledged, with valid checksums', async () => {
        disk = await guest.plug(at('claim'))
        container = await createContainer(guest, POSTGRES, POSTGRES_USER)
        await startPostgres()
        expect(acknowledged).toBeGreaterThan(300)
        expect(await sql(`select count(*) from t where id <= ${acknowledged}`)).toBe(
          `${acknowledged}`,
        )
        await startRedis()
        expect(await container.sh(`${REDIS} get key`)).toBe(MARKER)
        await container.sh(`${PG}; pg_ctl stop -t 600; pg_checksums`)
        await container.remove(async () => {
          await guest.sh('dmsetup mknodes; e2fsck -fn /dev/mapper/eigenx-volume')
          await disk.unplug()
        })
      })

      test.each(REFUSED_DISKS)('refuses $name', ({ code, make }) =>
        expectRefusal(code, make(sample)),
      )

      test.each([
        ['ext4', '/sbin/mke2fs', '-qt ext4'],
        [
          'LUKS2',
          '/sbin/cryptsetup',
          'luksFormat -q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 -d eigenx.toml',
        ],
      ])('refuses a disk with %s', async (_, program, options) => {
        const path = await saveDisk(Buffer.alloc(20 * MIB))
        await run(program, [...options.split(' '), path], folder)
        await expectRefusal('not-blank', await readFile(path))
      })

      test('refuses a disk with a partition', async () => {
        const bytes = Buffer.alloc(16 * MIB)
        bytes.write('00000000830000000008000000080000', 446, 'hex')
        bytes.write('55aa', 510, 'hex')
        await expectRefusal('not-blank', bytes)
      })

      test('refuses the volume of another app', () => expectRefusal('wrong-key', readFixtureDisk()))

      test('refuses two volumes', () => expectRefusal('several-disks', sample, sample))

      test('refuses a blank disk with create = false', () =>
        expectRefusal('create-disabled', Buffer.alloc(16 * MIB)))

      test('the doctor reports a refused disk', async () => {
        disk = await guest.plug(await saveDisk(sample), { readOnly: true })
        await guest.until(`grep -qs '"read-only"' ${STATUS}`)
        expect(await guest.sh(request('POST', '/Doctor'))).toMatch(
          /"subject":"volume","state":"bad","text":"read-only/,
        )
        await disk.unplug()
      })

      test.each([
        ['its first label damaged', () => flip(sample, 30)],
        ['a larger size', () => Buffer.concat([sample], 32 * MIB)],
      ])('opens and reopens a disk with %s', async (_, make) => {
        const path = await saveDisk(make())
        for (let round = 0; round < 2; round++) expect(await readFrom(path, 'file')).toBe(MARKER)
      })

      test('opens the committed disk of format 1', async () => {
        await serveVolumeKey(guest, FIXTURE.name, FIXTURE.volumeKey)
        expect(await readFrom(await saveDisk(readFixtureDisk()), FIXTURE.file)).toBe(FIXTURE.text)
      })

      test('gives an I/O error for a flipped bit in a file', async () => {
        const bytes = readFixtureDisk()
        const path = await saveDisk(flip(bytes, locateBlock(bytes, FIXTURE.block).data + 4000))
        expect(await readFrom(path, FIXTURE.file)).toMatch(/^cat: .*Input\/output error$/)
      })

      test('refuses a disk with a flipped bit in the group descriptors of ext4', async () => {
        const bytes = readFixtureDisk()
        await guest.plug(await saveDisk(flip(bytes, locateBlock(bytes, 1).data)))
        await guest.until(`grep -qs '"mount failed' ${STATUS}`)
        expect(await guest.sh(`[ -e ${CDI_FILE} ] || echo absent`)).toBe('absent')
      })
    })

    /** Does what kata-agent and the Attestation Agent do at boot. Operators are not reachable yet. */
    async function bootWith(initdata: Initdata): Promise<void> {
      const firmware = await startFirmware(devnet, initdata)
      cleanup.add(firmware.stop)
      const forwards = new Map(devnet.operators.map(({ port }) => [port, `TCP:127.0.0.1:${port}`]))
      forwards.set(FIRMWARE_PORT, `UNIX-CONNECT:${firmware.socketPath}`)
      writeFiles(at('rootfs'), { '/initdata.toml': initdata.toml })
      const { signal } = cleanup
      guest = await startLiveGuest({
        rootfs: at('rootfs'),
        folder: at(`boot${++files}`),
        forwards,
        signal,
      })
      cleanup.add(guest.kill)
      await guest.sh(`mkdir -p "$(dirname ${AA_SOCKET})" /run/confidential-containers/initdata
socat UNIX-LISTEN:${AA_SOCKET},fork TCP:${GATEWAY}:${FIRMWARE_PORT} >/dev/null 2>&1 &
until [ -S ${AA_SOCKET} ]; do sleep 0.1; done
cp /initdata.toml /run/confidential-containers/initdata`)
    }

    async function connectOperators(): Promise<void> {
      for (const { port } of devnet.operators)
        await guest.sh(
          `socat TCP-LISTEN:${port},bind=127.0.0.1,fork TCP:${GATEWAY}:${port} >/dev/null 2>&1 &`,
        )
      await guest.until(`${GET_HEALTH} | grep -q '"status":"ready"' || ! sleep 1`)
    }

    async function saveDisk(bytes: Uint8Array): Promise<string> {
      await writeFile(at(`disk${++files}`), bytes)
      return at(`disk${files}`)
    }

    async function status(): Promise<object> {
      return JSON.parse(/\{.*\}/.exec(await guest.sh(GET_HEALTH))?.[0] ?? '').volume
    }

    /** Expects the reason on the console and on /health, no CDI file, and unchanged disks. */
    async function expectRefusal(code: string, ...contents: Buffer[]): Promise<void> {
      const reports = async (): Promise<number> =>
        (await guest.output()).console.split(`"event":"volume-refused","code":"${code}"`).length
      const before = await reports()
      // Paused, the unit sees all of the disks at once.
      await guest.sh(`rm ${STATUS}; systemctl kill --signal STOP eigenx-volume`)
      const plugged = []
      for (const bytes of contents) {
        const path = await saveDisk(bytes)
        plugged.push({ bytes, path, ...(await guest.plug(path)) })
      }
      // A refusal is reported only if it differs from the last. An open disk keeps its name taken.
      await guest.sh(`for disk in /dev/sd*; do sleep infinity < $disk >/dev/null 2>&1 & done
systemctl kill --signal CONT eigenx-volume`)
      await guest.until(`grep -qs '"${code}"' ${STATUS}`)
      expect(await status()).toMatchObject({ state: 'refused', code })
      await expect.poll(reports).toBeGreaterThan(before)
      await guest.sh(`[ ! -e ${CDI_FILE} ]`)
      // Of two disks, a running unit would rightly open the one that is unplugged last.
      await guest.sh('systemctl kill --signal STOP eigenx-volume')
      for (const { unplug } of plugged) await unplug()
      await guest.sh('systemctl kill --signal CONT eigenx-volume')
      for (const { bytes, path } of plugged) expect((await readFile(path)).equals(bytes)).toBe(true)
    }

    async function readFrom(path: string, file: string): Promise<string> {
      disk = await guest.plug(path)
      container = await createContainer(guest, READER)
      const text = await container.sh(`cat /data/${file} 2>&1 || true`)
      await container.remove(disk.unplug)
      return text
    }

    async function startPostgres(): Promise<void> {
      await container.sh(`${PG}
pg_ctl start -t 600 -l /tmp/log -o '-k /tmp -h "" -c shared_buffers=8MB -c jit=off'`)
    }

    function sql(statements: string): Promise<string> {
      return container.sh(`${PG}; psql -qAt -c "${statements}"`)
    }

    async function startRedis(): Promise<void> {
      await container.start(
        `exec redis-server --port 0 --unixsocket /tmp/redis --dir ${PGDATA} --appendonly yes --appendfsync always`,
      )
      await container.sh(
        `timeout 120 sh -c 'until [ "$(${REDIS} ping 2>&1)" = PONG ]; do sleep 0.2; done'`,
      )
    }
  },
)

function request(method: string, path: string, socket = 'eigenx.sock'): string {
  const head = `${method} ${path} HTTP/1.0\\r\\nHost: pod\\r\\neigenx-request: true\\r\\nContent-Length: 0\\r\\n\\r\\n`
  return `printf '${head}' | socat -t 120 - UNIX-CONNECT:/run/eigenx/${socket},shut-none`
}

const GET_HEALTH = request('GET', '/health')
