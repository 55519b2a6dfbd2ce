/**
 * Seeded kills during a first format and during growth, on a block claim and on a disk server, in one
 * boot of a Kata guest. A writer syncs files all the while. The kernel forbids writes to mounted
 * devices. The tests continue one another, in order. Needs `.ci/install-qemu`.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, open, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { boundFolder, CDI_FILE, DATA_FOLDER, MOUNT_POINT } from '../../helper/volume/cdi.ts'
import { STATUS_FILE } from '../../helper/volume/status.ts'
import { DISK_SERVER_PORT } from '../../policy/volume-device.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { readProgram } from '../../toolkit/image/input.ts'
import { FIXTURE, MIB, readFixtureDisk, readGrownVolume } from '../helper/volume/disk-image.ts'
import { writeFiles } from '../toolkit/image/kit.ts'
import {
  copyHostFiles,
  DISK_SERVER,
  type DiskServerProcess,
  DNS_SERVER,
  startDiskServer,
} from './disk-server.ts'
import { buildLiveRootfs, type LiveGuest, serveVolumeKey, startLiveGuest } from './live-guest.ts'
import { BASE } from './qemu.ts'
import { script } from './stand-ins.ts'
import {
  CHECK_FILE_SYSTEM,
  CLEAN,
  CONTINUE_UNIT,
  CUT_POWER,
  readOpenStatus,
  START_UNIT,
  STOP_UNIT,
  signalUnit,
  untilGrown,
} from './volume-unit.ts'

const STEP_MS = 900_000
const FIRST_BYTES = 24 * MIB

/** Counts the unit's calls, but not those of the link, and wakes the test at the chosen one. */
const counting = (program: string) =>
  script(`case "$*" in *eigenx-volume-disk*|*/dev/nbd*) ;; *)
  if [ -n "\${INVOCATION_ID:-}" ] && [ -n "\${COUNTS_CALLS:-}" ] && read left < /run/calls && [ $left -gt 0 ]; then
    echo $((left - 1)) > /run/calls
    [ $left -gt 1 ] || echo > /run/reached
  fi
esac
exec ${program} "$@"`)

const CONTENT = 'sub content { pack("N", $_[0]) x 3000 }'
/** Each file gets a folder, which ext4 puts into a group with room. So new groups get data at once. */
const WRITER = `${CONTENT} $| = 1; sub durable { syscall(74, fileno $_[0]) == 0 or exit }
chdir "/mnt" and open TOP, "<", "." or exit;
for ($n = $ARGV[0]; ; $n++) {
  mkdir $n and open F, ">", "$n/file" and syswrite(F, content($n)) == 12000 and open D, "<", $n or exit;
  durable(*F); durable(*D); durable(*TOP); print "$n\\n"; select undef, undef, undef, 0.1;
}`
const READER = `${CONTENT} while (<STDIN>) { chomp; open F, "<", "${DATA_FOLDER}/$_/file" or die "lost $_";
sysread F, $text, 20000; $text eq content($_) or die "changed $_" } print $. + 0`

const FILES = {
  '/usr/local/bin/dmsetup': counting('/usr/sbin/dmsetup'),
  '/usr/local/bin/mke2fs': counting('/usr/sbin/mke2fs'),
  '/usr/local/bin/perl': counting('/usr/bin/perl'),
  '/writer.pl': WRITER,
  '/reader.pl': READER,
  '/clock.cjs': `const now = performance.now.bind(performance); let skipped = 0
performance.now = () => now() + skipped; process.on('SIGUSR2', () => { skipped += 15 * 60000 })`,
  '/etc/systemd/system/eigenx-volume.service.d/test.conf':
    '[Unit]\nStartLimitIntervalSec=0\n[Service]\nTimeoutStopSec=1\nEnvironment=COUNTS_CALLS=1 NODE_OPTIONS=--require=/clock.cjs\n',
}

const delays = fc.sample(fc.noBias(fc.integer({ min: 0, max: 60 })), 40)
/**
 * A format makes 8 calls. Growth makes 8 before it writes the labels, and then 5 for each step: the
 * third precedes the zeroing, and the fifth is the kernel's resize. The seed chooses the delays.
 */
const moments = (...calls: number[]): Moment[] =>
  calls.map((call) => ({ call, ms: delays.pop() ?? 0 }))
type Moment = { call: number; ms: number }

describe.skipIf(!existsSync(BASE) && !readEnvironment('CI'))(
  'a volume under kills',
  { timeout: STEP_MS },
  () => {
    const cleanup = createCleanup()
    let folder: string
    let guest: LiveGuest
    let bytes = FIRST_BYTES
    let writers = 0

    /** Runs the commands in the guest at that moment. */
    const arm = ({ call, ms }: Moment, commands = '') =>
      guest.sh(`rm -f /run/killed; echo ${call} > /run/calls
(head -1 /run/reached; sleep ${ms / 1000}\n${commands}\n: > /run/killed) >/dev/console 2>&1 &`)
    const untilKilled = () => guest.until('[ -e /run/killed ]')
    /** In a mount namespace, like a container. */
    const startWriter = () =>
      guest.sh(`mkdir -p /sys/fs/cgroup/container-writer
(echo 0 > /sys/fs/cgroup/container-writer/cgroup.procs
until grep -qs totalBytes ${STATUS_FILE}; do sleep 0.1; done; chattr +T ${DATA_FOLDER}
exec unshare -m sh -ec 'mount --bind ${DATA_FOLDER} /mnt; exec perl /writer.pl ${++writers * 100_000}'
) >> /run/acks 2>/dev/null &`)
    const stopWriter = () =>
      guest.sh(`cd /sys/fs/cgroup/container-writer; echo 1 > cgroup.kill
while read _ < cgroup.procs; do sleep 0.1; done`)
    const untilWritten = async () =>
      guest.until(`[ $(wc -l < /run/acks) -gt ${await guest.sh('wc -l < /run/acks')} ]`)

    /** Reads from the disk, and not from the cache. */
    async function expectEveryFile(): Promise<void> {
      const [acknowledged, read] = (
        await guest.sh(`cp /run/acks /run/wanted; wc -l < /run/wanted
echo 1 > /proc/sys/vm/drop_caches; perl /reader.pl < /run/wanted`)
      ).split('\n')
      expect(Number(read)).toBeGreaterThan(0)
      expect(read).toBe(acknowledged)
    }

    async function expectCleanAndUsable(): Promise<void> {
      await stopWriter()
      await expectEveryFile()
      // This makes the kernel read every block bitmap.
      await guest.sh(`fallocate -l 1T ${DATA_FOLDER}/all || true; sync`)
      await guest.sh(`n=0; while mkdir ${DATA_FOLDER}/last$((n += 1)) 2>/dev/null; do :; done`)
      expect(await guest.sh(`df --output=avail ${DATA_FOLDER} | tail -1`)).toBe('0')
      expect(await guest.sh('cat /sys/fs/ext4/dm-*/errors_count')).toBe('0')
      expect(await guest.sh(CHECK_FILE_SYSTEM)).toMatch(CLEAN)
    }

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'eigenx-volume-kills-'))
      cleanup.add(() => rm(folder, { recursive: true, force: true }))
      const rootfs = join(folder, 'rootfs')
      await buildLiveRootfs(rootfs, await readProgram(), await readFile(process.execPath))
      writeFiles(rootfs, FILES)
      guest = await startLiveGuest({
        rootfs,
        folder,
        forwards: new Map([[DISK_SERVER_PORT, `UNIX-CONNECT:${join(folder, 'disk')}`]]),
        kernelOptions: ['bdev_allow_write_mounted=0'],
        signal: cleanup.signal,
      })
      cleanup.add(guest.kill)
      // Held open, so that no wake-up is lost.
      await guest.sh(`mkfifo /run/reached; echo 0 > /run/calls; : > /run/acks
tail -f /dev/null <> /run/reached >/dev/null 2>&1 &`)
      await serveVolumeKey(guest, FIXTURE.name, FIXTURE.volumeKey)
    }, STEP_MS)
    afterAll(() => cleanup.run())

    describe('on a block claim', () => {
      /** No later write reaches the disk, as after a power cut. */
      const OFFLINE = 'for state in /sys/block/sd*/device/state; do echo offline > $state; done'
      let disk: Awaited<ReturnType<LiveGuest['plug']>>
      const claim = (): string => join(folder, 'block')
      const plug = async (): Promise<void> => {
        await truncate(claim(), bytes)
        disk = await guest.plug(claim())
      }
      const unplug = async (): Promise<void> => {
        await disk.unplug()
        await guest.until(`! grep -qs eigenx /sys/block/dm-*/dm/name && [ ! -e ${CDI_FILE} ]`)
        await guest.sh(`rm -f ${STATUS_FILE}`)
      }

      test('a volume of 0.7.0 opens on a larger disk, keeps its labels, and names the way out', async () => {
        await writeFile(claim(), readFixtureDisk())
        await plug()
        await guest.until(`grep -qs 'cannot grow.*Restore a dump' ${STATUS_FILE}`)
        expect(await guest.sh(`cat ${DATA_FOLDER}/${FIXTURE.file}`)).toBe(FIXTURE.text)
        await unplug()
        const start = (await readFile(claim())).subarray(0, MIB)
        expect(start.equals(readFixtureDisk().subarray(0, MIB))).toBe(true)
        await writeFile(claim(), '')
      })

      test('a volume that 0.8.0 has grown opens with its files, and grows again', async () => {
        const { disk: grown, files } = readGrownVolume('b286ed7d')
        await writeFile(claim(), grown)
        await truncate(claim(), 300 * MIB)
        disk = await guest.plug(claim())
        await untilGrown(guest, 300 * MIB)
        for (const [name, text] of Object.entries(files))
          expect(await guest.sh(`cat ${DATA_FOLDER}/${name}`)).toBe(text)
        await unplug()
        await writeFile(claim(), '')
      })

      test.each(moments(5, 6))(
        'the guest dies $ms ms after call $call of the format',
        async (moment) => {
          await arm(moment, OFFLINE)
          await plug()
          await untilKilled()
          await unplug()
          expect((await readFile(claim())).toString('latin1', MIB, MIB + 7)).toBe('integrt')
        },
      )

      test('the next start formats the disk', async () => {
        await plug()
        await startWriter()
        await untilWritten()
        await expectEveryFile()
      })

      // Opening makes two calls first. The third step runs beside the writer.
      test.each(moments(10, 18, 20, 23, 25))(
        'the guest dies $ms ms after call $call of growth',
        async (moment) => {
          await guest.sh(OFFLINE)
          await stopWriter()
          await unplug()
          bytes += 2400 * MIB
          await arm(moment, OFFLINE)
          await startWriter()
          await plug()
          await untilKilled()
          await stopWriter()
          await unplug()
          await startWriter()
          await plug()
          await untilGrown(guest, bytes)
          await untilWritten()
          await expectEveryFile()
        },
      )

      test('a torn first label is written again, and the second then suffices', async () => {
        await stopWriter()
        for (const at of [0, MIB / 2]) {
          await unplug()
          const file = await open(claim(), 'r+')
          await file.write(Buffer.alloc(100, 1), 0, 100, at + 20).finally(() => file.close())
          await plug()
          await untilGrown(guest, bytes)
        }
        await expectEveryFile()
      })

      test('the file system is clean, and all of its space is usable', async () => {
        await expectCleanAndUsable()
      })

      test('the full volume opens with a new subPath, and keeps its reserve', async () => {
        const mounts = [{ container: 1, path: '/data', readOnly: false, subPath: 'new/folder' }]
        await serveVolumeKey(guest, FIXTURE.name, FIXTURE.volumeKey, { mounts })
        await guest.sh(CONTINUE_UNIT)
        const { usedBytes, totalBytes } = await readOpenStatus(guest)
        expect(usedBytes).toBe(totalBytes)
        expect(await guest.sh(`mkdir ${boundFolder(0)}/more 2>&1 || true`)).toContain(
          'No space left',
        )
        expect(await guest.sh('cat /sys/fs/ext4/dm-*/reserved_clusters')).toBe('4096')
      })

      test('after an error the app is stopped, and the volume is writable again', async () => {
        await readOpenStatus(guest)
        await guest.sh(`rm ${DATA_FOLDER}/all; sync
unshare -m sh -c 'mount --bind ${DATA_FOLDER} /mnt; exec sleep 9999' >/dev/null 2>&1 &
until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.1; done
echo test > /sys/fs/ext4/$(ls /sys/fs/ext4 | grep dm-)/trigger_fs_error; wait $! || true`)
        await guest.until(`grep -qs 'opened the volume again' ${STATUS_FILE}`)
        await startWriter()
        await untilWritten()
        await stopWriter()
        await expectEveryFile()
      })

      test('growth that fails leaves the volume open at its size, and says why', async () => {
        const { totalBytes } = await readOpenStatus(guest)
        await unplug()
        bytes += 2400 * MIB
        await plug()
        expect(await readOpenStatus(guest)).toMatchObject({
          totalBytes,
          warning: expect.stringContaining('a file system that has had an error'),
        })
        await expectEveryFile()
        await guest.sh(`mount -o remount,ro ${MOUNT_POINT}`)
        await unplug()
      })
    })

    describe('on a disk server', () => {
      let server: DiskServerProcess
      const restartServer = async (): Promise<void> => {
        await server?.kill()
        server = await startDiskServer(folder, bytes)
      }

      beforeAll(async () => {
        bytes = FIRST_BYTES
        cleanup.add(async () => void (await server?.kill()))
        await guest.sh(`${STOP_UNIT}; : > /run/acks`)
        await serveVolumeKey(guest, FIXTURE.name, FIXTURE.volumeKey, { server: DISK_SERVER })
        await guest.sh(`${DNS_SERVER}\n${copyHostFiles('10.0.2.15')}`)
        await restartServer()
      }, STEP_MS)

      test('the guest and then the server die during the first format', async () => {
        const [first, second] = moments(6, 6) as [Moment, Moment]
        await arm(first, CUT_POWER)
        await guest.sh(START_UNIT)
        await untilKilled()
        await arm(second)
        await guest.sh(START_UNIT)
        await untilKilled()
        await restartServer()
        await startWriter()
        await untilWritten()
        await expectEveryFile()
      })

      const IN_GUEST: Record<string, string> = {
        guest: CUT_POWER,
        unit: 'systemctl kill --signal KILL eigenx-volume',
      }
      const KILLS = {
        server: restartServer,
        async guest(): Promise<void> {
          await guest.sh(START_UNIT)
          await startWriter()
        },
        unit: async (): Promise<void> => undefined,
        async 'server, for 15 minutes,'(): Promise<void> {
          await server.kill()
          await guest.until(`grep -qs unreachable ${STATUS_FILE}`)
          await guest.sh(signalUnit('USR2'))
          await guest.until('! grep -qs eigenx /sys/block/dm-*/dm/name')
          expect(await guest.sh('cat /sys/fs/cgroup/container-writer/cgroup.procs')).toBe('')
          await restartServer()
          await startWriter()
        },
      }
      const plan = (victim: keyof typeof KILLS, calls: number[]) =>
        moments(...calls).map((moment) => ({ victim, ...moment }))

      test.each([
        ...plan('server, for 15 minutes,', [18]),
        ...plan('unit', [18, 5]),
        ...plan('server', [2, 8, 16, 18]),
        ...plan('guest', [2, 8, 16, 18]),
        ...plan('server, for 15 minutes,', [5]),
      ])(
        'growth survives the death of the $victim $ms ms after call $call',
        async ({ victim, ...moment }) => {
          // Two groups and their tags. The last group stays partial, so each growth has a second step.
          bytes += 259 * MIB
          await arm(moment, IN_GUEST[victim])
          await restartServer()
          await untilKilled()
          await KILLS[victim]()
          await untilGrown(guest, bytes)
          await untilWritten()
          await expectEveryFile()
        },
      )

      test('the file system is clean, and all of its space is usable', expectCleanAndUsable)
    })
  },
)
