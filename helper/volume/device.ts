/** Formats, opens and closes the volume: ext4 on dm-crypt on dm-integrity. @module */
import { randomBytes } from 'node:crypto'
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isZero } from '../../sdk/bytes.ts'
import { replaceFile } from '../../sdk/node/files.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { describeCdi, MOUNT_POINT } from './cdi.ts'
import type { Disk } from './choose.ts'
import {
  CRYPT_NAME,
  findMapping,
  INTEGRITY_NAME,
  isMounted,
  LOCAL_DISKS,
  openUnused,
  readExactly,
} from './disks.ts'
import { prepareFolders } from './folders.ts'
import {
  deriveDataKey,
  encodeLabel,
  LABEL_OFFSETS,
  type Label,
  MIB,
  SALT_BYTES,
  SECTOR_BYTES,
  SUPERBLOCK_BYTES,
  SUPERBLOCK_OFFSET,
} from './label.ts'
import { runProgram } from './programs.ts'
import {
  cryptTable,
  integrityTable,
  mke2fsArguments,
  PROBE_SECTORS,
  parseCapacity,
} from './tables.ts'

/** Leaves the disk closed. The label comes last, so an interrupted format leaves a blank disk. */
export async function formatVolume(
  disk: Disk,
  generation: number,
  volumeKey: Uint8Array,
): Promise<void> {
  await withDevice(disk.name, (file) =>
    writeDurably(file, new Uint8Array(SUPERBLOCK_BYTES), [SUPERBLOCK_OFFSET]),
  )
  await createMapping(INTEGRITY_NAME, integrityTable(`/dev/${disk.name}`, PROBE_SECTORS))
  const sectors = parseCapacity(await runProgram('dmsetup', ['status', INTEGRITY_NAME]))
  await removeMapping(INTEGRITY_NAME)
  if (sectors === undefined) throw new Error('dm-integrity did not report its capacity')

  const salt = randomBytes(SALT_BYTES)
  const plaintext = await mapVolume(disk, sectors, deriveDataKey(volumeKey, salt))
  // Programs look for signatures at both ends, and could not read unwritten sectors.
  await withDevice(plaintext, (file) =>
    writeDurably(file, new Uint8Array(MIB), [0, sectors * SECTOR_BYTES - MIB]),
  )
  await runProgram('mke2fs', mke2fsArguments(`/dev/${plaintext}`, sectors))
  await removeMapping(CRYPT_NAME)
  await removeMapping(INTEGRITY_NAME)

  await withDevice(disk.name, async (file) => {
    const superblock = await readExactly(file, SUPERBLOCK_OFFSET, SUPERBLOCK_BYTES)
    if (isZero(superblock)) throw new Error('dm-integrity wrote no superblock')
    const label: Label = { generation, sectors, salt, diskSectors: disk.sectors }
    await file.sync()
    await writeDurably(file, encodeLabel(label, volumeKey, superblock), LABEL_OFFSETS)
  })
}

export async function openVolume(
  { disk, label, dataKey }: { disk: Disk; label: Label; dataKey: Uint8Array },
  config: VolumeConfig,
  { published } = LOCAL_DISKS,
): Promise<void> {
  const device = `/dev/${await mapVolume(disk, label.sectors, dataKey)}`
  await mkdir(MOUNT_POINT, { recursive: true })
  const options = 'nodev,nosuid,errors=remount-ro'
  await runProgram('mount', ['-n', '-t', 'ext4', '-o', options, device, MOUNT_POINT])
  await prepareFolders(config)
  await mkdir(dirname(published), { recursive: true })
  await replaceFile(published, describeCdi(config), 0o644)
}

/** Undoes as much of `openVolume` as was done. @returns `false` while a container holds the mount. */
export async function closeVolume({ published } = LOCAL_DISKS): Promise<boolean> {
  await rm(published, { force: true })
  if (isMounted()) {
    // As in the hook, which this may overtake. It fails if the disk is gone or a file is open.
    await runProgram('mount', ['-n', '-o', 'remount,ro', MOUNT_POINT]).catch(() => undefined)
    await runProgram('umount', ['-n', '-l', MOUNT_POINT])
  }
  for (const name of [CRYPT_NAME, INTEGRITY_NAME]) {
    const device = findMapping(name)
    if (device === undefined) continue
    const unused = await openUnused(device)
    if (unused === undefined) return false
    await unused.close()
    await removeMapping(name)
  }
  return true
}

/** @returns The kernel's name of the plaintext device. */
async function mapVolume(disk: Disk, sectors: number, dataKey: Uint8Array): Promise<string> {
  const lower = await createMapping(INTEGRITY_NAME, integrityTable(`/dev/${disk.name}`, sectors))
  return await createMapping(CRYPT_NAME, cryptTable(`/dev/${lower}`, sectors, dataKey))
}

async function createMapping(name: string, table: string): Promise<string> {
  await runProgram('dmsetup', ['--noudevsync', '--noudevrules', 'create', name], table)
  const device = findMapping(name)
  if (device === undefined) throw new Error(`dmsetup did not create ${name}`)
  return device
}

async function removeMapping(name: string): Promise<void> {
  await runProgram('dmsetup', ['--noudevsync', '--noudevrules', '--retry', 'remove', name])
}

async function withDevice(name: string, use: (file: FileHandle) => Promise<void>): Promise<void> {
  const file = await open(`/dev/${name}`, 'r+')
  try {
    await use(file)
  } finally {
    await file.close()
  }
}

async function writeDurably(
  file: FileHandle,
  bytes: Uint8Array,
  offsets: readonly number[],
): Promise<void> {
  for (const at of offsets) {
    const { bytesWritten } = await file.write(bytes, 0, bytes.length, at)
    if (bytesWritten !== bytes.length) throw new Error('a write to the disk was cut short')
  }
  await file.sync()
}
