/**
 * A persistent volume in an emulated guest, beside plain ext4 and LUKS2 with the same integrity mode.
 * Times are by the guest's clock, which counts instructions. Needs `.ci/install-qemu`.
 * @module
 */
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DATA_FOLDER, MOUNT_POINT } from '../helper/volume/cdi.ts'
import { STATUS_FILE } from '../helper/volume/status.ts'
import {
  buildLiveRootfs,
  type LiveGuest,
  serveVolumeKey,
  startLiveGuest,
} from '../test/boot/live-guest.ts'
import { readProgram } from '../toolkit/image/input.ts'
import type { Row } from './row.ts'

const MIB = 2 ** 20
const DISK_BYTES = 512 * MIB
const FILE_MIB = 16
const COMMITS = 200
/** Sparse files. The larger one has as many inodes and as large a journal as a volume gets. */
const SIZES = { '512 MiB': DISK_BYTES, '4 TiB': 4 * 2 ** 40 }
const LUKS =
  '--type luks2 --cipher aes-xts-random --key-size 512 --integrity hmac-sha256 --sector-size 4096'

type Disk = Awaited<ReturnType<LiveGuest['plug']>>
type Speeds = { write: number; read: number; commits: number; amplification: number }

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
    const machine = { rootfs, folder, forwards: new Map(), options: ['-cpu', 'Westmere'] }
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
  for (const [size, bytes] of Object.entries(SIZES)) {
    disk = await plugBlank(bytes)
    await guest.until(`grep -qs '"open"' ${STATUS_FILE}`)
    const { console: log } = await guest.output()
    const seconds = (event: string): number =>
      Number([...log.matchAll(new RegExp(`"volume-${event}".*"ms":(\\d+)`, 'g'))].at(-1)?.[1]) /
      1000
    rows.push(
      { name: `volume, format ${size}`, value: seconds('formatted'), unit: 's', budget: 30 },
      { name: `volume, open ${size}`, value: seconds('mounted'), unit: 's', budget: 2 },
    )
    if (bytes === DISK_BYTES) {
      rows.push(...compare(await measureSpeeds(guest, disk, DATA_FOLDER), luks, plain))
      rows.push(await measureMemory(guest))
    }
    await guest.sh(`mount -o remount,ro ${MOUNT_POINT}`)
    await disk.unplug()
    await guest.until(`! grep -q '"open"' ${STATUS_FILE}`)
  }
  return rows
}

async function measureSpeeds(guest: LiveGuest, disk: Disk, folder: string): Promise<Speeds> {
  const seconds = async (options: string): Promise<number> => {
    const report = await guest.sh(`sync; echo 3 > /proc/sys/vm/drop_caches; dd ${options}`)
    return Number(/copied, (\S+) s/.exec(report)?.[1])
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
        // At least 0.9 times its throughput.
        budget: 1.11,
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
