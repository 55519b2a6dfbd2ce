/** What a host can do to a guest's disks and ACPI tables. Each marker only prints a few letters. @module */
import { copyFile, open, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { run } from '../kit/installed.ts'

/** A file's content in blocks of its own, beyond what the kernel reads ahead for its neighbours. */
export const padded = (text: string): string =>
  `${' '.repeat(1 << 20)}${text}${' '.repeat(1 << 20)}`

async function offsetOf(disk: string, text: string): Promise<number> {
  const offset = (await readFile(disk)).indexOf(text)
  if (offset < 0) throw new Error(`${disk} lacks "${text}"`)
  return offset
}

async function overwrite(disk: string, offset: number): Promise<void> {
  const file = await open(disk, 'r+')
  await file.write('#', offset)
  await file.close()
}

/** @returns The path of a copy in which the first byte of this text differs. */
export async function changeByte(disk: string, text: string): Promise<string> {
  await copyFile(disk, `${disk}.changed`)
  await overwrite(`${disk}.changed`, await offsetOf(disk, text))
  return `${disk}.changed`
}

/** @returns QEMU's name for the disk, on which each read of this text fails. */
export async function failRead(disk: string, text: string): Promise<string> {
  const sector = Math.floor((await offsetOf(disk, text)) / 512)
  const rule = `[inject-error]\nevent = "read_aio"\nerrno = "5"\nsector = "${sector}"\n`
  await writeFile(`${disk}.rule`, rule)
  return `blkdebug:${disk}.rule:${disk}`
}

/** @returns A copy of the disk, in which this text changes when somebody connects to the socket. */
export async function changeLater(original: string, text: string) {
  const [disk, socketPath] = [`${original}.later`, `${original}.sock`]
  await copyFile(original, disk)
  const offset = await offsetOf(disk, text)
  const server = createServer(async (socket) => {
    await overwrite(disk, offset)
    socket.on('error', () => undefined).end()
  }).listen(socketPath)
  return { disk, socketPath, stop: (): void => void server.close() }
}

/** `L` when the table is loaded, and `I` when its device is initialized. */
const ACPI_TABLE = String.raw`DefinitionBlock ("", "SSDT", 2, "TEST", "MARKER", 1) {
  OperationRegion (PORT, SystemIO, 0xEA, 1)
  Field (PORT, ByteAcc, NoLock, Preserve) { BYTE, 8 }
  BYTE = 0x4C
  Device (\_SB.MARK) { Name (_HID, "TEST0001") Method (_INI) { BYTE = 0x49 } }
}`

/** @returns Arguments of QEMU that add an ACPI table, and a function that reads its output. */
export async function addAcpiMarker(folder: string) {
  await writeFile(join(folder, 'marker.asl'), ACPI_TABLE)
  await run('iasl', ['marker.asl'], folder)
  const log = join(folder, 'acpi.log')
  return {
    options: [
      ...[
        '-acpitable',
        `file=${join(folder, 'marker.aml')}`,
        '-chardev',
        `file,id=acpi,path=${log}`,
      ],
      ...['-device', 'isa-debugcon,iobase=0xea,chardev=acpi'],
    ],
    read: (): Promise<string> => readFile(log, 'latin1'),
  }
}
