/** Formats, opens and closes the volume: ext4 on dm-crypt on dm-integrity. @module */
import { randomBytes } from 'node:crypto'
import { mkdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isZero } from '../../sdk/bytes.ts'
import { replaceFile } from '../../sdk/node/files.ts'
import type { VolumeConfig } from '../config/volume.ts'
import { BOUND_FOLDERS, describeCdi, MOUNT_POINT } from './cdi.ts'
import type { Disk } from './choose.ts'
import {
  CRYPT_NAME,
  countErrors,
  ERRORS_FILE,
  findMapping,
  GROWTH_NAME,
  INTEGRITY_NAME,
  isMounted,
  LOCAL_DISKS,
  openUnused,
  readExactly,
} from './disks.ts'
import { BLOCK_BYTES, listBackupSuperblocks } from './ext4.ts'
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
import { createMapping, readCapacity, removeMapping, withDevice, writeDurably } from './mappings.ts'
import { runProgram } from './programs.ts'
import { cryptTable, integrityTable, mke2fsArguments, PROBE_SECTORS } from './tables.ts'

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
  const sectors = await readCapacity()
  await removeMapping(INTEGRITY_NAME)

  const salt = randomBytes(SALT_BYTES)
  const plaintext = await mapVolume(disk, sectors, deriveDataKey(volumeKey, salt))
  const bytes = sectors * SECTOR_BYTES
  const backups = listBackupSuperblocks(bytes / BLOCK_BYTES).map((block) => block * BLOCK_BYTES)
  await withDevice(plaintext, async (file) => {
    // Programs look for signatures at both ends, and could not read unwritten sectors.
    await writeDurably(file, new Uint8Array(MIB), [0, bytes - MIB])
    if (backups.length > 0) await writeDurably(file, new Uint8Array(BLOCK_BYTES), backups)
  })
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

/** @param afterMount - Runs before a folder needs room. */
export async function openVolume(
  { disk, label, dataKey }: { disk: Disk; label: Label; dataKey: Uint8Array },
  config: VolumeConfig,
  { published } = LOCAL_DISKS,
  afterMount?: () => Promise<void>,
): Promise<void> {
  const plaintext = await mapVolume(disk, label.sectors, dataKey)
  await mkdir(MOUNT_POINT, { recursive: true })
  // With noinit_itable, the kernel writes the inode tables of new groups before anything can read them.
  const options = 'nodev,nosuid,errors=remount-ro,noinit_itable'
  await runProgram('mount', ['-n', '-t', 'ext4', '-o', options, `/dev/${plaintext}`, MOUNT_POINT])
  await replaceFile(ERRORS_FILE, `${countErrors(plaintext)}`, 0o644)
  await afterMount?.()
  await prepareFolders(config)
  await mkdir(dirname(published), { recursive: true })
  await replaceFile(published, describeCdi(config), 0o644)
}

/** Undoes as much of `openVolume` as was done. @returns `false` while a container holds the mount. */
export async function closeVolume({ published } = LOCAL_DISKS): Promise<boolean> {
  await rm(published, { force: true })
  if (isMounted(BOUND_FOLDERS)) await runProgram('umount', ['-n', '-l', BOUND_FOLDERS])
  if (isMounted()) {
    // As in the hook, which this may overtake. It fails if the disk is gone or a file is open.
    await runProgram('mount', ['-n', '-o', 'remount,ro', MOUNT_POINT]).catch(() => undefined)
    await runProgram('umount', ['-n', '-l', MOUNT_POINT])
  }
  for (const name of [GROWTH_NAME, CRYPT_NAME, INTEGRITY_NAME]) {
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
