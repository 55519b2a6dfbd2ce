/** The order of growth's I/O in a mocked guest. test/boot/volume.kills.long.test.ts has a real kernel. */
import { beforeEach, expect, it, vi } from 'vitest'
import { growVolume } from '../../../helper/volume/grow.ts'
import { HEAD_BYTES, verifyLabels } from '../../../helper/volume/label.ts'
import { FIXTURE, readFixtureDisk } from './disk-image.ts'

const fixture = readFixtureDisk()
const newGuest = () => ({
  /** What a read returns, from the page cache. */
  head: Buffer.from(fixture.subarray(0, HEAD_BYTES)),
  stored: Buffer.from(fixture.subarray(0, HEAD_BYTES)),
  cachesFailedWrite: false,
  sectors: { sda: 600_000, plain: 24_000 } as Record<string, number>,
  blocks: 3000,
  features: 0x10,
  hasAlias: false,
  /** The start of the act that fails. */
  failing: 'nothing',
  acts: [] as string[],
})
let guest = newGuest()

function act(line: string): void {
  if (line.startsWith(guest.failing)) throw new Error(`${line} failed`)
  guest.acts.push(line)
}

function superblock(): Buffer {
  const block = Buffer.alloc(4096)
  const fields = { 4: guest.blocks, 24: 2, 32: 32_768, 56: 0xef53, 96: guest.features, 372: 4 }
  for (const [at, value] of Object.entries(fields)) block.writeUInt32LE(value, 1024 + Number(at))
  return block
}

vi.mock('node:fs', async (original) => ({
  ...(await original<typeof import('node:fs')>()),
  readdirSync: () => ['sda'],
}))
vi.mock('../../../helper/volume/disks.ts', () => ({
  CRYPT_NAME: 'plain',
  INTEGRITY_NAME: 'lower',
  GROWTH_NAME: 'alias',
  findMapping: (name: string) => (name !== 'alias' || guest.hasAlias ? name : undefined),
  readAttribute: (name: string) => `${guest.sectors[name]}`,
  readExactly: async ({ name }: { name: string }) =>
    name === 'sda' ? Buffer.from(guest.head) : superblock(),
}))
vi.mock('../../../helper/volume/mappings.ts', () => ({
  readCapacity: async () => 560_000,
  createMapping: async (name: string) => name,
  removeMapping: async (name: string) => act(`remove ${name}`),
  reloadMapping: async (name: string, table: string) => {
    guest.sectors[name] = Number(table.split(' ')[1])
    act(`map ${name} ${guest.sectors[name]}`)
  },
  withDevice: (name: string, use: (file: object) => unknown) =>
    use({ name, sync: async () => act(`sync ${name}`) }),
  writeExactly: async ({ name }: { name: string }, bytes: Uint8Array, at: number) =>
    act(`zero ${name} ${at / 4096}+${bytes.length / 4096}`),
  writeDurably: async (_: object, bytes: Uint8Array, [at = 0]: number[]) => {
    if (guest.cachesFailedWrite) guest.head.set(bytes, at)
    act(`label ${at}`)
    guest.head.set(bytes, at)
    guest.stored.set(bytes, at)
  },
}))
vi.mock('../../../helper/volume/programs.ts', () => ({
  findMissingPrograms: () => [],
  runProgram: async (name: string, args: string[]) => {
    if (name === 'dmsetup') return `0 ${guest.sectors.plain} crypt\n`
    if (guest.failing === 'busy') return '16 Device or resource busy'
    act(`resize ${args.at(-1)}`)
    guest.blocks = Number(args.at(-1))
    return ''
  },
}))

const keys = new Map([[0, Buffer.from(FIXTURE.volumeKey, 'hex')]])
const grow = () => growVolume(async () => keys)
const LABELS = ['label 524288', 'label 0']

beforeEach(() => {
  guest = newGuest()
})

it('ext4 grows only after both labels, and after its zeros are synced', async () => {
  expect([await grow(), await grow(), await grow()]).toEqual(['grew', 'grew', 'complete'])
  expect(guest.acts).toEqual([
    ...['map lower 24000', 'map lower 560000', 'map plain 560000', ...LABELS],
    ...['resize 3000', 'zero alias 32767+1', 'sync alias', 'remove alias', 'resize 32768'],
    ...['resize 32768', 'label 0', 'label 524288'],
    ...['zero alias 32768+34', 'zero alias 65536+34', 'zero alias 69999+1'],
    ...['sync alias', 'remove alias', 'resize 70000'],
  ])
})

it.each(LABELS)(
  'after a failed write of the %s, the next call finishes the labels first',
  async (line) => {
    guest.failing = line
    await expect(grow()).rejects.toThrow(line)
    expect(guest.blocks).toBe(3000)
    Object.assign(guest, { failing: 'nothing', acts: [] })
    await grow()
    expect(guest.acts.slice(0, 4)).toEqual(['map lower 560000', ...LABELS, 'resize 3000'])
  },
)

it('ext4 never outgrows the stored label because a newer one is in the page cache', async () => {
  Object.assign(guest, { failing: 'label 0', cachesFailedWrite: true })
  await expect(grow()).rejects.toThrow('label 0')
  await expect(grow()).rejects.toThrow('label 0')
  expect(guest.blocks).toBe(3000)
  guest.failing = 'nothing'
  expect(await grow()).toBe('grew')
  expect(verifyLabels(guest.stored, keys)).toMatchObject({ label: { sectors: 560_000 } })
})

it.each([
  ['resize', { failing: 'busy' }],
  ['write', { failing: 'remove', hasAlias: true }],
])('nothing is zeroed while the %s of a killed unit is pending', async (_, changes) => {
  Object.assign(guest, changes)
  await expect(grow()).rejects.toThrow(/busy|remove/)
  expect(guest.acts.join()).not.toContain('zero')
})

it('a volume of 0.7.0 is not written to', async () => {
  guest.features = 0
  expect(await grow()).toBe('outgrown')
  guest.sectors.sda = fixture.length / 512
  expect([await grow(), guest.acts]).toEqual(['old', []])
})
