/**
 * The guest of `.ci/install-qemu`, which is built like Kata's base image, and its root disk: EROFS
 * behind dm-verity, found by PARTUUID.
 * @module
 */
import { closeSync, openSync, readSync, statSync, writeSync } from 'node:fs'
import { cp, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type Verity, writeDisk } from '../../toolkit/image/extension/disk.ts'
import { VERITY_OPTIONS } from '../../toolkit/image/extension/hardening.ts'
import { chunksOf } from '../../toolkit/image/extension/tree.ts'
import { run } from '../kit/installed.ts'

export const BASE = '/var/cache/eigenx-tee/guest-3'
/** What the base lacks, as Kata's does. */
export const ADDED = {
  dmsetup: `${BASE}/added/dmsetup`,
  libraries: ['libstdc++.so.6', 'libatomic.so.1'].map((name) => ({
    name,
    file: `${BASE}/added/${name}`,
  })),
}

export type RootDisk = {
  file: string
  verity: Verity
  signature: string
  /** The end of the dm-verity table: the salt, and any options. */
  tableEnd: string
}

export async function copyBase(rootfs: string): Promise<void> {
  await mkdir(rootfs, { recursive: true })
  await run('cp', ['-aT', join(BASE, 'rootfs'), rootfs], rootfs)
}

/** As a builder of its own root file system does with `EXTRA_PKGS`. */
export async function copyBaseWithPackages(rootfs: string): Promise<void> {
  await copyBase(rootfs)
  await cp(ADDED.dmsetup, join(rootfs, 'usr/sbin/dmsetup'))
  for (const { name, file } of ADDED.libraries)
    await cp(file, join(rootfs, 'usr/lib/x86_64-linux-gnu', name))
}

export async function buildRootDisk(rootfs: string, file: string): Promise<RootDisk> {
  const image = `${file}.erofs`
  await run('mkfs.erofs', ['--quiet', '--all-root', image, rootfs], rootfs)
  const verity = saveDisk(chunksOf({ file: image, offset: 0, length: statSync(image).size }), file)
  await rm(image)
  const [mbr, fd] = [Buffer.alloc(512), openSync(file, 'r')]
  readSync(fd, mbr)
  closeSync(fd)
  const signature = mbr.readUInt32LE(440).toString(16).padStart(8, '0')
  return { file, verity, signature, tableEnd: `${verity.salt} ${VERITY_OPTIONS}` }
}

export function saveDisk(data: Iterable<Uint8Array>, file: string): Verity {
  const fd = openSync(file, 'w')
  const verity = writeDisk(data, (bytes, offset) => writeSync(fd, bytes, 0, bytes.length, offset))
  closeSync(fd)
  return verity
}

/** As Kata 4.4 composes them. */
export function rootParameters({ verity, signature, tableEnd }: RootDisk): string {
  const { data_blocks: blocks, root_hash } = verity
  const devices = `PARTUUID=${signature}-01 PARTUUID=${signature}-02`
  const table = `0 ${blocks * 8} verity 1 ${devices} 4096 4096 ${blocks} 0 sha256 ${root_hash} ${tableEnd}`
  return `dm-mod.create="dm-verity,,,ro,${table}" root=/dev/dm-0 rootflags=ro rootfstype=erofs`
}
