/** The volume's I/O in a mocked guest. test/boot/volume.long.test.ts runs it on a real kernel. */
import { describe, expect, it, vi } from 'vitest'
import { BOUND_FOLDERS, CDI_FILE, describeCdi, MOUNT_POINT } from '../../../helper/volume/cdi.ts'
import { closeVolume, formatVolume, openVolume } from '../../../helper/volume/device.ts'
import { ERRORS_FILE, observe, readUnusedDisks } from '../../../helper/volume/disks.ts'
import { HEAD_BYTES, MIB, verifyLabels } from '../../../helper/volume/label.ts'
import { findMissingPrograms } from '../../../helper/volume/programs.ts'
import { cryptTable, integrityTable } from '../../../helper/volume/tables.ts'

type Device = { head: Buffer; error?: string; isShort?: boolean }

/** `acts` lists every change. A program fails if its arguments or input include `failing`. */
const newGuest = () => ({
  files: new Map([['/proc/self/mounts', '']]),
  devices: new Map<string, Device>(),
  acts: [] as string[],
  tables: [] as string[],
  openFiles: 0,
  failing: 'nothing',
  capacity: '24576',
  writesSuperblock: true,
})
let guest = newGuest()

vi.mock('../../../sdk/environment.ts', () => ({ readEnvironment: () => '/sbin:/bin' }))
vi.mock('../../../sdk/node/files.ts', () => ({
  replaceFile: async (path: string, text: string) => {
    guest.files.set(path, text)
    guest.acts.push(`publish ${path}`)
  },
}))
vi.mock('../../../helper/volume/folders.ts', () => ({
  prepareFolders: async () => {
    guest.acts.push('prepare folders')
    if (guest.failing === 'folders') throw new Error('a link')
  },
}))
vi.mock('node:fs', () => ({
  constants: { O_RDONLY: 0, O_EXCL: 128 },
  existsSync: (path: string) => guest.files.has(path),
  readdirSync: () => [...guest.devices.keys()],
  readFileSync: (path: string) => guest.files.get(path),
  statSync: (path: string) => ({ ino: guest.files.get(path) }),
}))
vi.mock('node:fs/promises', () => {
  const act =
    (name: string) =>
    async (...args: unknown[]) =>
      void guest.acts.push([name, ...args.flatMap((one) => keysOrValue(one))].join(' '))
  const keysOrValue = (one: unknown) =>
    typeof one === 'object' ? Object.keys(Object(one)).filter((key) => Object(one)[key]) : one
  return {
    mkdir: act('mkdir'),
    rm: act('rm'),
    open: async (path: string, flags: string | number) => {
      const { head, error, isShort } = guest.devices.get(path.replace('/dev/', '')) as Device
      if (error !== undefined && (error !== 'EBUSY' || flags === 128))
        throw Object.assign(new Error(error), { code: error })
      guest.openFiles++
      return {
        read: async (buffer: Buffer, _: number, length: number, at: number) => ({
          buffer,
          bytesRead: head.copy(buffer, 0, at, at + length) - Number(isShort ?? 0),
        }),
        write: async (bytes: Uint8Array, _: number, length: number, at: number) => {
          guest.acts.push(`write ${path} ${at}+${length}`)
          if (at + length <= head.length) head.set(bytes, at)
          return { bytesWritten: length - Number(isShort ?? 0) }
        },
        sync: () => act('sync')(path),
        close: async () => void guest.openFiles--,
      }
    },
  }
})
vi.mock('node:child_process', () => ({
  execFile: (name: string, args: string[], done: (...results: unknown[]) => void) => {
    const line = [name, ...args].join(' ').replace('--noudevsync --noudevrules', '…')
    const end = (input: string) => {
      guest.acts.push(line)
      if (`${line} ${input}`.includes(guest.failing))
        return done(new Error(line), '', `invalid: ${input}`)
      const mapping = args.at(-1) ?? ''
      const device = mapping.endsWith('integrity') ? 'dm-1' : 'dm-2'
      if (args.includes('remove')) guest.devices.delete(device)
      if (args.includes('create')) {
        guest.tables.push(input)
        plug(device, { 'dm/name': mapping })
        if (guest.writesSuperblock) guest.devices.get('sda')?.head.write('integrt', MIB)
      }
      done(null, `0 8 integrity 0 ${guest.capacity} -\n`, '')
    }
    return { stdin: { on: () => ({ end }) } }
  },
}))

function plug(name: string, attributes: Record<string, string> = {}, more: Partial<Device> = {}) {
  guest.devices.set(name, { head: Buffer.alloc(HEAD_BYTES), ...more })
  for (const [key, value] of Object.entries({ size: '32768', ro: '0', ...attributes }))
    guest.files.set(`/sys/block/${name}/${key}`, `${value}\n`)
}

/** A guest with its root file system on dm-0, and a blank claim. */
function boot(changes: Partial<typeof guest> = {}, claim: Partial<Device> = {}) {
  guest = { ...newGuest(), ...changes }
  plug('dm-0', { 'dm/name': 'dm-verity' })
  plug('sda', {}, claim)
}

const key = new Uint8Array(32).fill(7)
const dataKey = new Uint8Array(96).fill(0xab)
const disk = { name: 'sda', sectors: 32_768, isReadOnly: false, head: new Uint8Array() }
const label = { generation: 3, sectors: 24_576, salt: key, diskSectors: disk.sectors }
const config = { name: 'data', uid: 5, gid: 6, create: true, mounts: [] }
const format = () => formatVolume(disk, 3, key)
const open = () => openVolume({ disk, label, dataKey }, config)
const verdict = () => verifyLabels(guest.devices.get('sda')?.head ?? key, new Map([[3, key]]))
const CREATE = ['dmsetup … create eigenx-volume-integrity', 'dmsetup … create eigenx-volume']
const REMOVE = CREATE.map((line) => line.replace('create', '--retry remove')).reverse()

describe('formatting', () => {
  it('writes both labels last, after everything else is on the disk', async () => {
    boot()
    await format()
    expect(guest.acts).toEqual([
      ...[`write /dev/sda ${MIB}+4096`, 'sync /dev/sda'],
      ...[CREATE[0], 'dmsetup status eigenx-volume-integrity', REMOVE[1], ...CREATE],
      ...[`write /dev/dm-2 0+${MIB}`, `write /dev/dm-2 ${11 * MIB}+${MIB}`, 'sync /dev/dm-2'],
      expect.stringMatching(/^mke2fs -q -F -t ext4 .* -E \S+_init=0,\S+_init=0 .* \/dev\/dm-2$/),
      ...[...REMOVE, 'sync /dev/sda'],
      ...['write /dev/sda 0+124', `write /dev/sda ${MIB / 2}+124`, 'sync /dev/sda'],
    ])
    expect(guest.openFiles).toBe(0)
  })

  it('gives each disk its own data key, which its label derives again', async () => {
    const tables = new Set<string | undefined>()
    for (let disks = 0; disks < 2; disks++) {
      boot()
      await format()
      const opened = verdict()
      expect(opened).toMatchObject({ label: { ...label, salt: expect.any(Uint8Array) } })
      expect(guest.tables.at(-1)).toBe(cryptTable('/dev/dm-1', 24_576, Object(opened).dataKey))
      tables.add(guest.tables.at(-1))
    }
    expect(tables.size).toBe(2)
  })

  it.each<[string, Partial<typeof guest>, Partial<Device>?]>([
    ['mke2fs failed', { failing: 'mke2fs' }],
    ['did not report its capacity', { capacity: 'none' }],
    ['wrote no superblock', { writesSuperblock: false }],
    ['cut short', {}, { isShort: true }],
  ])('leaves no label on a broken volume: %s', async (message, changes, claim) => {
    boot(changes, claim)
    await expect(format()).rejects.toThrow(message)
    expect(verdict().type).toBe('absent')
  })
})

describe('opening', () => {
  const MOUNT = `mount -n -t ext4 -o nodev,nosuid,errors=remount-ro,noinit_itable /dev/dm-2 ${MOUNT_POINT}`
  const START = [...CREATE, `mkdir ${MOUNT_POINT} recursive`, MOUNT, `publish ${ERRORS_FILE}`]
  const END = ['mkdir /run/cdi recursive', `publish ${CDI_FILE}`]

  it('lets containers start only once the encrypted disk is mounted and has its folder', async () => {
    boot()
    await open()
    expect(guest.acts).toEqual([...START, 'prepare folders', ...END])
    expect([...guest.tables, guest.files.get(CDI_FILE)]).toEqual([
      integrityTable('/dev/sda', 24_576),
      cryptTable('/dev/dm-1', 24_576, dataKey),
      describeCdi(config),
    ])
  })

  it('counts only a new error of the file system as a failure', async () => {
    boot()
    const errors = '/sys/fs/ext4/dm-2/errors_count'
    guest.files.set(errors, '2\n')
    await open()
    expect(observe().hasFailed).toBe(false)
    guest.files.set(errors, '3\n')
    expect(observe().hasFailed).toBe(true)
  })

  it('lets no container start if a folder is refused', async () => {
    boot({ failing: 'folders' })
    await expect(open()).rejects.toThrow('a link')
    expect(guest.files.has(CDI_FILE)).toBe(false)
  })

  it('keeps the data key out of the error of a program that quotes it', async () => {
    boot({ failing: ' crypt ' })
    await expect(open()).rejects.toThrow(/^dmsetup failed: invalid: 0 24576 crypt \S+ … 0 /)
  })
})

it('closing stops new containers first, and removes no device that one still uses', async () => {
  boot({ failing: 'remount' })
  plug('dm-1', { 'dm/name': 'eigenx-volume-integrity' })
  plug('dm-2', { 'dm/name': 'eigenx-volume' }, { error: 'EBUSY' })
  guest.files.set(
    '/proc/self/mounts',
    `/dev/dm-2 ${MOUNT_POINT} ext4 rw 0 0\ntmpfs ${BOUND_FOLDERS} tmpfs rw 0 0\n`,
  )
  const withdraw = `rm ${CDI_FILE} force`
  expect([await closeVolume(), ...guest.acts.splice(0)]).toEqual([
    ...[false, withdraw],
    ...[
      `umount -n -l ${BOUND_FOLDERS}`,
      `mount -n -o remount,ro ${MOUNT_POINT}`,
      `umount -n -l ${MOUNT_POINT}`,
    ],
  ])
  guest.files.set('/proc/self/mounts', `tmpfs ${MOUNT_POINT}s tmpfs rw 0 0\n`)
  plug('dm-2', { 'dm/name': 'eigenx-volume' })
  expect([await closeVolume(), ...guest.acts.splice(0)]).toEqual([true, withdraw, ...REMOVE])
  expect([await closeVolume(), guest.acts, guest.openFiles]).toEqual([true, [withdraw], 0])
})

describe('the guest’s disks', () => {
  it('the disk scan skips busy disks, zero-size disks and partitions', async () => {
    boot()
    plug('vda', {}, { error: 'EBUSY' })
    plug('vdb', { size: '0' })
    plug('vdc', { size: '1', ro: '1' })
    for (const name of ['pmem0', 'sda1', 'xsda']) plug(name)
    const disks = await readUnusedDisks()
    expect(disks.map((one) => ({ ...one, head: one.head.length }))).toEqual([
      { ...disk, head: HEAD_BYTES },
      { name: 'vdc', sectors: 1, isReadOnly: true, head: 512 },
    ])
    expect(guest.openFiles).toBe(0)
  })

  it.each([
    [{ error: 'EIO' }, 'EIO'],
    [{ isShort: true }, 'read only'],
  ])(
    'the disk scan fails on %j instead of skipping the disk or reporting it blank',
    async (claim, message) => {
      boot({}, claim)
      plug('sdb')
      await expect(readUnusedDisks()).rejects.toThrow(message)
    },
  )

  it('detects that the volume’s disk was detached or plugged in again', () => {
    boot()
    plug('sdb')
    const before = observe()
    expect(before).toMatchObject({ isMapped: false, isMounted: false, isPublished: false })
    plug('dm-1', { 'dm/name': 'eigenx-volume-integrity' })
    expect(observe()).toMatchObject({ disks: before.disks, isMapped: true, isAttached: false })
    guest.files.set('/sys/block/sda/holders/dm-1', '').set('/sys/block/sda', '2').set(CDI_FILE, '')
    expect(observe()).toMatchObject({ isAttached: true, isPublished: true })
    expect(observe().disks).not.toBe(before.disks)
  })
})

it('finds missing programs before a format could stop halfway', () => {
  boot()
  expect(findMissingPrograms()).toEqual(['dmsetup', 'mke2fs', 'mount', 'umount', 'sync', 'rm'])
  guest.files.set('/sbin/dmsetup', '').set('/bin/rm', '')
  expect(findMissingPrograms()).toEqual(['mke2fs', 'mount', 'umount', 'sync'])
})
