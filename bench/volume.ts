/**
 * A persistent volume in an emulated guest, beside plain ext4 and LUKS2 with the same integrity mode,
 * and the same volume on a disk server.
 * Times are by the guest's clock, which counts instructions. Needs `.ci/install-qemu`.
 *
 * The guest has Linux 6.1, one vCPU, and disks whose flushes are ignored. LUKS2 is `cryptsetup`
 * with `aes-xts-random`, `--integrity hmac-sha256` and 4 KiB sectors, which uses the same kernel
 * code. The disk server has no tunnel. The emulated network card has no segmentation offload, so
 * the guest's kernel handles about 200 packets for each synced write.
 * @module
 */
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DATA_FOLDER, MOUNT_POINT } from '../helper/volume/cdi.ts'
import { STATUS_FILE } from '../helper/volume/status.ts'
import { DISK_SERVER_PORT } from '../policy/volume-device.ts'
import {
  copyHostFiles,
  DISK_SERVER,
  DNS_SERVER,
  startDiskServer,
} from '../test/boot/disk-server.ts'
import {
  buildLiveRootfs,
  type LiveGuest,
  serveVolumeKey,
  startLiveGuest,
} from '../test/boot/live-guest.ts'
import { untilGrown } from '../test/boot/volume-unit.ts'
import { readProgram } from '../toolkit/image/input.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'

const MIB = 2 ** 20
const DISK_BYTES = 512 * MIB
const FILE_MIB = 16
const GROWTH_BYTES = 10 * 1024 * MIB
const COMMITS = 200
/** Sparse files. The larger one has as many inodes and as large a journal as a volume gets. */
const SIZES = { '512 MiB': DISK_BYTES, '4 TiB': 4 * 2 ** 40 }
const LUKS =
  '--type luks2 --cipher aes-xts-random --key-size 512 --integrity hmac-sha256 --sector-size 4096'

type Disk = Awaited<ReturnType<LiveGuest['plug']>>
type Speeds = { write: number; read: number; commits: number; amplification: number }
type CpuSeconds = Omit<Speeds, 'amplification'>

const WORKLOADS = [
  ['write', 'sequential write', 'MiB/s'],
  ['read', 'sequential read', 'MiB/s'],
  ['commits', 'synced 8 KiB writes', 'a second'],
] as const

export async function volumeRows(): Promise<Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-bench-volume-'))
  const stopped = new AbortController()
  try {
    const rootfs = join(folder, 'rootfs')
    await buildLiveRootfs(rootfs, await readProgram(), await readFile(process.execPath))
    // This CPU has AES instructions.
    const forwards = new Map([[DISK_SERVER_PORT, `UNIX-CONNECT:${join(folder, 'disk')}`]])
    const machine = { rootfs, folder, forwards, options: ['-cpu', 'Westmere'] }
    return await measure(await startLiveGuest({ ...machine, signal: stopped.signal }), folder)
  } finally {
    stopped.abort()
    await rm(folder, { recursive: true, force: true })
  }
}

async function measure(guest: LiveGuest, folder: string): Promise<Row[]> {
  let disks = 0
  const plugBlank = async (bytes: number): Promise<Disk> => {
    const path = join(folder, `disk${++disks}`)
    await writeFile(path, '')
    await truncate(path, bytes)
    return await guest.plug(path)
  }
  await guest.sh('systemctl stop eigenx-helper; modprobe aesni-intel')

  let disk = await plugBlank(DISK_BYTES)
  await guest.sh('mke2fs -qt ext4 -E lazy_itable_init=0 /dev/sda; mount -t ext4 /dev/sda /mnt')
  const plain = await measureSpeeds(guest, disk, '/mnt')
  await guest.sh('umount /mnt')
  await disk.unplug()

  disk = await plugBlank(DISK_BYTES)
  // Wiping would take minutes, and has no effect on the blocks that the workloads use.
  await guest.sh(`export DM_DISABLE_UDEV=1; echo key > /run/key; mkdir -p /run/cryptsetup
cryptsetup luksFormat -q ${LUKS} --integrity-no-wipe --pbkdf pbkdf2 --pbkdf-force-iterations 1000 -d /run/key /dev/sda
cryptsetup open -d /run/key /dev/sda luks
dd if=/dev/zero of=/dev/mapper/luks bs=1M count=1 oflag=direct
mke2fs -qFt ext4 -b 4096 -O sparse_super2,^resize_inode -E num_backup_sb=0,nodiscard,lazy_itable_init=0 /dev/mapper/luks
mount -t ext4 /dev/mapper/luks /mnt`)
  const luks = await measureSpeeds(guest, disk, '/mnt')
  await guest.sh('umount /mnt; DM_DISABLE_UDEV=1 cryptsetup close luks')
  await disk.unplug()

  await serveVolumeKey(guest, 'data', randomBytes(32).toString('hex'))
  const rows: Row[] = []
  let local: CpuSeconds | undefined
  for (const [size, bytes] of Object.entries(SIZES)) {
    disk = await plugBlank(bytes)
    await guest.until(`grep -qs '"open"' ${STATUS_FILE}`)
    const { console: log } = await guest.output()
    const seconds = (event: string): number => secondsOf(event, log).at(-1) ?? Number.NaN
    rows.push(
      {
        name: `volume, format ${size}`,
        value: seconds('formatted'),
        unit: 's',
        budget: BUDGETS.volumeReadySeconds,
      },
      {
        name: `volume, open ${size}`,
        value: seconds('mounted'),
        unit: 's',
        budget: BUDGETS.volumeOpenSeconds,
      },
    )
    if (bytes === DISK_BYTES) {
      rows.push(...compare(await measureSpeeds(guest, disk, DATA_FOLDER), luks, plain))
      rows.push(await measureMemory(guest))
      local = await measureCpu(guest)
    }
    await unplug(guest, disk)
    if (bytes === DISK_BYTES)
      rows.push(...(await measureGrowth(guest, join(folder, `disk${disks}`))))
  }
  return [...rows, ...(local === undefined ? [] : await measureNetwork(guest, folder, local))]
}

async function unplug(guest: LiveGuest, disk: Disk): Promise<void> {
  await guest.sh(`mount -o remount,ro ${MOUNT_POINT}`)
  await disk.unplug()
  await guest.until(`! grep -q '"open"' ${STATUS_FILE}`)
}

/** A volume of this size has the most inodes for each GiB, and so costs the most to grow. */
async function measureGrowth(guest: LiveGuest, path: string): Promise<Row[]> {
  await truncate(path, DISK_BYTES + GROWTH_BYTES)
  const disk = await guest.plug(path)
  await untilGrown(guest, DISK_BYTES + GROWTH_BYTES)
  const { console: log } = await guest.output()
  const steps = secondsOf('grew', log)
  const written = (await disk.bytesWritten()) / MIB
  await unplug(guest, disk)
  const name = 'volume, grow by 10 GiB'
  const total = steps.reduce((sum, seconds) => sum + seconds, 0)
  return [
    { name, value: total, unit: 's', note: `${steps.length} steps` },
    {
      name: `${name}, until containers start`,
      value: secondsOf('mounted', log).at(-1) ?? Number.NaN,
      unit: 's',
      budget: BUDGETS.volumeReadySeconds,
    },
    { name: `${name}, bytes written to the disk`, value: written, unit: 'MiB' },
  ]
}

/** The durations that the unit has logged for this event. */
function secondsOf(event: string, log: string): number[] {
  const lines = log.matchAll(new RegExp(`"volume-${event}".*"ms":(\\d+)`, 'g'))
  return [...lines].map(([, ms]) => Number(ms) / 1000)
}

async function measureNetwork(guest: LiveGuest, folder: string, local: CpuSeconds): Promise<Row[]> {
  let server = await startDiskServer(folder, DISK_BYTES)
  try {
    await guest.until('! dmsetup ls | grep -q eigenx-volume')
    await serveVolumeKey(guest, 'data', randomBytes(32).toString('hex'), { server: DISK_SERVER })
    await guest.sh(`${DNS_SERVER}\n${copyHostFiles('10.0.2.15')}\nsystemctl restart eigenx-volume`)
    await guest.until(`grep -qs '"open"' ${STATUS_FILE}`)
    const network = await measureCpu(guest)

    // A request is under way when the server dies. dd's own time would leave out opening the file.
    server.freeze()
    const write = `dd if=/dev/zero of=${DATA_FOLDER}/one bs=8k count=1 oflag=dsync`
    await guest.sh(`(cat /proc/uptime; ${write}; cat /proc/uptime) > /run/stall 2>/dev/null &
sleep 0.5`)
    await server.kill()
    server = await startDiskServer(folder, DISK_BYTES)
    await guest.until('[ $(wc -l < /run/stall) = 2 ]')
    const times = (await guest.sh('cat /run/stall')).split('\n')
    const [start = 0, end = Number.NaN] = times.map(Number.parseFloat)
    const stall = end - start
    return [
      ...WORKLOADS.map(([key, name]) => ({
        name: `volume on a disk server, guest CPU for ${name}`,
        value: network[key] / local[key],
        unit: 'times a local disk',
        budget: key === 'commits' ? BUDGETS.servedCommitTimesLocal : BUDGETS.servedStreamTimesLocal,
        note: `${network[key].toFixed(2)} s against ${local[key].toFixed(2)} s`,
      })),
      {
        name: 'volume on a disk server, stall at its restart',
        value: stall,
        unit: 's',
        budget: BUDGETS.servedStallSeconds,
      },
    ]
  } finally {
    await server.kill()
  }
}

const secondsIn = (reportOfDd: string): number => Number(/copied, (\S+) s/.exec(reportOfDd)?.[1])

/** The time in which the guest's only CPU is not idle, in steps of 10 ms. */
async function measureCpu(guest: LiveGuest): Promise<CpuSeconds> {
  const file = `${DATA_FOLDER}/cpu`
  const seconds = async (options: string): Promise<number> => {
    const stat = 'read line < /proc/stat; read time _ < /proc/uptime; echo $time $line'
    const report = await guest.sh(
      `sync; echo 3 > /proc/sys/vm/drop_caches; dd --version >/dev/null; ${stat}; dd status=none ${options}; ${stat}`,
    )
    const [before = 0, after = 0] = report.split('\n').map((line) => {
      const [time = 0, , , , , idle = 0, iowait = 0] = line.split(' ').map(Number)
      return time - (idle + iowait) / 100
    })
    return after - before
  }
  return {
    write: await seconds(`if=/dev/zero of=${file} bs=1M count=${FILE_MIB} conv=fsync`),
    read: await seconds(`if=${file} of=/dev/null bs=1M`),
    commits: await seconds(
      `if=/dev/zero of=${file} bs=8k count=${2 * COMMITS} conv=notrunc oflag=dsync`,
    ),
  }
}

async function measureSpeeds(guest: LiveGuest, disk: Disk, folder: string): Promise<Speeds> {
  const seconds = async (options: string): Promise<number> => {
    const report = await guest.sh(`sync; echo 3 > /proc/sys/vm/drop_caches; dd ${options}`)
    return secondsIn(report)
  }
  await guest.sh('sync')
  const before = await disk.bytesWritten()
  const write = await seconds(`if=/dev/zero of=${folder}/file bs=1M count=${FILE_MIB} conv=fsync`)
  const read = await seconds(`if=${folder}/file of=/dev/null bs=1M`)
  const written = (await disk.bytesWritten()) - before
  const commits = await seconds(
    `if=/dev/zero of=${folder}/file bs=8k count=${COMMITS} conv=notrunc oflag=dsync`,
  )
  return {
    write: FILE_MIB / write,
    read: FILE_MIB / read,
    commits: COMMITS / commits,
    amplification: written / (FILE_MIB * MIB),
  }
}

function compare(volume: Speeds, luks: Speeds, plain: Speeds): Row[] {
  const others = (key: keyof Speeds): string =>
    `LUKS2 ${luks[key].toFixed(2)}, plain ext4 ${plain[key].toFixed(2)}`
  return [
    ...WORKLOADS.flatMap(([key, name, unit]) => [
      { name: `volume, ${name}`, value: volume[key], unit, note: others(key) },
      {
        name: `volume, time for ${name}`,
        value: luks[key] / volume[key],
        unit: 'times LUKS2',
        budget: BUDGETS.volumeTimesLuks,
      },
    ]),
    {
      name: 'volume, bytes written to the disk',
      value: volume.amplification,
      unit: 'times the file',
      note: others('amplification'),
    },
  ]
}

async function measureMemory(guest: LiveGuest): Promise<Row> {
  const status = await guest.sh('cat /proc/$(systemctl show -P MainPID eigenx-volume)/status')
  const value = Number(/RssAnon:\s+(\d+) kB/.exec(status)?.[1]) / 1024
  return { name: 'volume, anonymous memory of its unit', value, unit: 'MiB' }
}
