/** Bounded access to the bytes of a disk image, and the two ways to refuse one. @module */
import { configInvalid, type EigenxError } from '../../../sdk/errors.ts'

export const MIB = 1024 * 1024
export const MAX_DISK_BYTES = 16 * 1024 ** 3

/** A disk, a partition or a file. `read` throws for a range beyond `size`. */
export type Disk = { size: number; read: (offset: number, length: number) => Buffer }

export const roundUp = (size: number, unit: number): number => Math.ceil(size / unit) * unit
export const totalLength = (parts: readonly Uint8Array[]): number =>
  parts.reduce((sum, { length }) => sum + length, 0)

/** @param name - For messages, such as "the EFI partition". */
export function boundedDisk(name: string, size: number, read: Disk['read']): Disk {
  return {
    size,
    read: (offset, length) => {
      if (!(offset >= 0 && length >= 0 && offset + length <= size))
        throw damaged(`${name} ends too early`)
      return read(offset, length)
    },
  }
}

export const diskInMemory = (name: string, bytes: Buffer): Disk =>
  boundedDisk(name, bytes.length, (offset, length) => bytes.subarray(offset, offset + length))

/** Yields a range in pieces of one MiB, each with its offset. */
export function* piecesOf(disk: Disk, from = 0, to = disk.size): Generator<[Buffer, number]> {
  for (let at = from; at < to; at += MIB) yield [disk.read(at, Math.min(MIB, to - at)), at]
}

export function damaged(problem: string): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('podvm', `the base image is damaged: ${problem}`, {
    hint: 'Download and unpack the image again.',
  })
}

export function unknownLayout(
  problem: string,
  hint = 'Pass the Cloud API Adaptor’s production podVM for amd64, as a qcow2 or raw file. For another build, use "image add-helper".',
): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('podvm', `the base image has an unknown layout: ${problem}`, { hint })
}

/** Appends zeros up to a multiple of `unit`. */
export function padded(parts: readonly Buffer[], unit: number): Buffer[] {
  return [...parts, Buffer.alloc(roundUp(totalLength(parts), unit) - totalLength(parts))]
}
