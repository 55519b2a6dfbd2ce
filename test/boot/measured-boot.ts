/**
 * Boots our SEV-SNP firmware under QEMU without a TEE. The table of kernel hashes is the one that
 * `measure snp` measures, and is placed where the secure processor would have it.
 * @module
 */
import { execFileSync } from 'node:child_process'
import { createHash, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PAGE } from '../../certs/launch/firmware.ts'
import { hashesPage, readSnpFirmware } from '../../certs/launch/snp.ts'
import { FIRMWARE_FILE } from '../../toolkit/image/firmware/known.ts'

/** A link to the build of `.ci/install-firmware`. */
const CACHE = '/var/cache/eigenx-tee/firmware'
export const FIRMWARE = join(CACHE, FIRMWARE_FILE)
/** For controls: the firmware of ordinary virtual machines, whose job is to start what the host gives. */
export const GENERAL_FIRMWARE = join(CACHE, 'general-purpose.fd')
export const hasFirmware = (): boolean => existsSync(FIRMWARE) && existsSync(GENERAL_FIRMWARE)

/** `kernel` and `initrd` are paths. */
export type BootFiles = { kernel: string; cmdline: string; initrd?: string | undefined }

/** Our firmware needs a Q35 with at least 256 MiB. */
export const firmwareArguments = (firmware = FIRMWARE): string[] => [
  ...['-machine', 'q35', '-bios', firmware],
]

/** @param folder - For the table. */
export function hashArguments(folder: string, { kernel, cmdline, initrd }: BootFiles): string[] {
  const { hashesAddress = 0 } = readSnpFirmware(readFileSync(FIRMWARE))
  const hash = (file?: string) =>
    createHash('sha256')
      .update(file === undefined ? '' : readFileSync(file))
      .digest()
  const boot = { kernel: hash(kernel), initrd: hash(initrd), commandLine: cmdline }
  const table = join(folder, `hashes-${randomUUID()}`)
  writeFileSync(table, hashesPage(boot, hashesAddress))
  const address = hashesAddress - (hashesAddress % PAGE)
  return ['-device', `loader,file=${table},addr=${address},force-raw=on`]
}

/** Without a TEE, QEMU edits the kernel's header. From version 10 it offers the original too. */
export function kernelFileArguments(kernel: string): string[] {
  const version = execFileSync('qemu-system-x86_64', ['--version'], { encoding: 'utf8' })
  const isOffered = Number(/version (\d+)/.exec(version)?.[1]) >= 10
  return isOffered ? [] : ['-fw_cfg', `name=etc/boot/kernel,file=${kernel}`]
}

export const kernelArguments = ({ kernel, cmdline, initrd }: BootFiles): string[] => [
  ...['-kernel', kernel, '-append', cmdline, ...kernelFileArguments(kernel)],
  ...(initrd === undefined ? [] : ['-initrd', initrd]),
]

/** Everything for an honest boot. It replaces `-machine`, `-kernel`, `-append` and `-initrd`. */
export const measuredBootArguments = (folder: string, files: BootFiles): string[] => [
  ...firmwareArguments(),
  ...kernelArguments(files),
  ...hashArguments(folder, files),
]

/** Writes the firmware's errors, such as "boot refused: …", to a file. */
export const firmwareLogArguments = (file: string): string[] => [
  ...['-chardev', `file,id=firmware-log,path=${file}`],
  ...['-device', 'isa-debugcon,iobase=0x402,chardev=firmware-log'],
]
