/**
 * Grows a mounted volume to the size of its disk: first the mappings, then both labels, then ext4.
 * Each call observes what is left to do, so the next call finishes what a kill has interrupted.
 * @module
 */
import { readdirSync } from 'node:fs'
import { constants } from 'node:os'
import { MOUNT_POINT } from './cdi.ts'
import {
  CRYPT_NAME,
  findMapping,
  GROWTH_NAME,
  INTEGRITY_NAME,
  readAttribute,
  readExactly,
} from './disks.ts'
import { BLOCK_BYTES, type Ext4, type GrowthStep, parseExt4, planGrowthStep } from './ext4.ts'
import {
  HEAD_BYTES,
  LABEL_BYTES,
  LABEL_OFFSETS,
  peekDiskSectors,
  planRelabel,
  SECTOR_BYTES,
  type VolumeKeys,
} from './label.ts'
import {
  createMapping,
  readCapacity,
  reloadMapping,
  removeMapping,
  withDevice,
  writeDurably,
  writeExactly,
} from './mappings.ts'
import { findMissingPrograms, runProgram } from './programs.ts'
import { integrityTable } from './tables.ts'

/** `old` is a format that cannot grow, and `outgrown` is that format on a disk that has grown. */
export type GrowthOutcome = 'grew' | 'complete' | 'old' | 'outgrown'

/** Node.js has no ioctl. This is EXT4_IOC_RESIZE_FS, and it prints the errno of a failure. */
const RESIZE = `open D, '<', $ARGV[0] or die "$!\\n"; $blocks = pack 'Q', $ARGV[1];
ioctl D, 0x40086610, $blocks or printf '%d %s', $!, $!`

const sectorsOf = (device: string): number => Number(readAttribute(device, 'size'))

/** Adds at most 2 GiB. Containers may use the volume meanwhile. */
export async function growVolume(requestKeys: () => Promise<VolumeKeys>): Promise<GrowthOutcome> {
  // This fails while a write of a killed unit is pending, which must not land after a later step.
  if (findMapping(GROWTH_NAME) !== undefined) await removeMapping(GROWTH_NAME)
  const [lower, plaintext] = [findMapping(INTEGRITY_NAME), findMapping(CRYPT_NAME)]
  const [disk] = lower === undefined ? [] : readdirSync(`/sys/block/${lower}/slaves`)
  if (disk === undefined || plaintext === undefined) throw new Error('the disk is gone')
  const diskSectors = sectorsOf(disk)
  const head = await withDevice(disk, (file) => readExactly(file, 0, HEAD_BYTES), 'r')
  const fits = peekDiskSectors(head).map((sectors) => sectors === diskSectors)
  const { blocks, canGrow } = await readExt4(plaintext)
  if (!canGrow) return fits.includes(true) ? 'old' : 'outgrown'

  if (fits.includes(false)) {
    const relabel = planRelabel(head, await requestKeys())
    const sectors = await enlargeMappings(disk, sectorsOf(plaintext))
    const label = relabel.encode({ sectors, diskSectors })
    for (const at of relabel.offsets)
      await withDevice(disk, (file) => writeDurably(file, label, [at]))
  }

  const step = planGrowthStep(blocks, (sectorsOf(plaintext) * SECTOR_BYTES) / BLOCK_BYTES)
  if (step === undefined) return 'complete'
  // This changes nothing. But the kernel refuses it if ext4 has more blocks by now, or if the resize
  // of a killed unit is still running. In both cases the zeros would erase blocks that are in use.
  await resize(blocks)
  if (!fits.includes(false)) await storeLabels(disk, head)
  await zeroBlocks(step)
  await resize(step.end)
  if ((await readExt4(plaintext)).blocks !== step.end) throw new Error('ext4 kept its size')
  return 'grew'
}

/**
 * The page cache also returns a label that never reached the disk, because its sync failed or the unit
 * was killed. If ext4 outgrew the stored label, it could not be mounted again.
 */
async function storeLabels(disk: string, head: Uint8Array): Promise<void> {
  for (const at of LABEL_OFFSETS)
    await withDevice(disk, (file) => writeDurably(file, head.subarray(at, at + LABEL_BYTES), [at]))
}

/** The mount has replayed the journal, and shares this block's cache. */
async function readExt4(plaintext: string): Promise<Ext4> {
  return parseExt4(await withDevice(plaintext, (file) => readExactly(file, 0, BLOCK_BYTES), 'r'))
}

/** Contains the key. */
const readCryptTable = (): Promise<string> =>
  runProgram('dmsetup', ['table', '--showkeys', CRYPT_NAME])

/** @returns The new size of the plaintext device. */
async function enlargeMappings(disk: string, sectors: number): Promise<number> {
  await reloadMapping(INTEGRITY_NAME, integrityTable(`/dev/${disk}`, sectors))
  const capacity = await readCapacity()
  if (capacity < sectors) throw new Error('the disk has shrunk')
  if (capacity === sectors) return sectors
  await reloadMapping(INTEGRITY_NAME, integrityTable(`/dev/${disk}`, capacity))
  await reloadMapping(CRYPT_NAME, (await readCryptTable()).replace(/^0 \d+ /, `0 ${capacity} `))
  return capacity
}

/** Through a second mapping of the same plaintext, because a kernel may forbid writes to a mounted one. */
async function zeroBlocks({ zeroed }: GrowthStep): Promise<void> {
  await withDevice(await createMapping(GROWTH_NAME, await readCryptTable()), async (file) => {
    for (const { start, count } of zeroed)
      await writeExactly(file, new Uint8Array(count * BLOCK_BYTES), start * BLOCK_BYTES)
    await file.sync()
  })
  await removeMapping(GROWTH_NAME)
}

async function resize(blocks: number): Promise<void> {
  if (findMissingPrograms(['perl']).length > 0) throw new Error('the guest image lacks perl')
  const failure = await runProgram('perl', ['-e', RESIZE, MOUNT_POINT, `${blocks}`])
  if (failure === '') return
  throw new Error(
    Number.parseInt(failure, 10) === constants.errno.EPERM
      ? 'the kernel does not resize a file system that has had an error'
      : `the kernel’s resize failed with error ${failure}`,
  )
}
