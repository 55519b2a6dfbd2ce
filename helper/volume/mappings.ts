/** Changes the volume's device-mapper devices, and writes to block devices. @module */
import { type FileHandle, open } from 'node:fs/promises'
import { findMapping, INTEGRITY_NAME } from './disks.ts'
import { runProgram } from './programs.ts'
import { parseCapacity } from './tables.ts'

const dmsetup = (args: readonly string[], table?: string): Promise<string> =>
  runProgram('dmsetup', ['--noudevsync', '--noudevrules', ...args], table)

/** @returns The kernel's name of the device. */
export async function createMapping(name: string, table: string): Promise<string> {
  await dmsetup(['create', name], table)
  const device = findMapping(name)
  if (device === undefined) throw new Error(`dmsetup did not create ${name}`)
  return device
}

/** `resume` suspends the device and resumes it in one system call, so no kill leaves it suspended. */
export async function reloadMapping(name: string, table: string): Promise<void> {
  await dmsetup(['reload', name], table)
  await dmsetup(['resume', '--nolockfs', name])
}

export async function removeMapping(name: string): Promise<void> {
  await dmsetup(['--retry', 'remove', name])
}

/** @returns The sectors that dm-integrity found room for when its table was loaded. */
export async function readCapacity(): Promise<number> {
  const sectors = parseCapacity(await runProgram('dmsetup', ['status', INTEGRITY_NAME]))
  if (sectors === undefined) throw new Error('dm-integrity did not report its capacity')
  return sectors
}

export async function withDevice<T>(
  name: string,
  use: (file: FileHandle) => Promise<T>,
  flags: 'r' | 'r+' = 'r+',
): Promise<T> {
  const file = await open(`/dev/${name}`, flags)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

export async function writeExactly(file: FileHandle, bytes: Uint8Array, at: number): Promise<void> {
  const { bytesWritten } = await file.write(bytes, 0, bytes.length, at)
  if (bytesWritten !== bytes.length) throw new Error('a write to the disk was cut short')
}

export async function writeDurably(
  file: FileHandle,
  bytes: Uint8Array,
  offsets: readonly number[],
): Promise<void> {
  for (const at of offsets) await writeExactly(file, bytes, at)
  await file.sync()
}
