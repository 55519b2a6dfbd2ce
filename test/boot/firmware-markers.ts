/**
 * Harmless EFI programs that write their name to I/O port 0xE9 and return, and the ways in which a
 * host can offer one to firmware. Read the port with `-debugcon file:PATH`.
 * @module
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const SUBSYSTEM = { application: 10, driver: 11 }
const PAGE = 0x1000

/** Source: Microsoft's PE format; Linux, Documentation/arch/x86/boot.rst. */
export function markerProgram(text: string, kind: keyof typeof SUBSYSTEM = 'application'): Buffer {
  const file = Buffer.alloc(2 * PAGE)
  const put = (size: number, fields: Record<number, number>, base = 0) => {
    for (const [at, value] of Object.entries(fields))
      file.writeUIntLE(value, base + Number(at), size)
  }
  const [header, optional, section] = [0x40, 0x58, 0x148]
  file.write('MZ')
  put(4, { 60: header })
  file.write('PE', header)
  put(2, { 4: 0x8664, 6: 1, 20: section - optional, 22: 0x22 }, header)
  put(2, { 0: 0x20b, 68: SUBSYSTEM[kind] }, optional)
  put(4, { 4: PAGE, 16: PAGE, 20: PAGE, 32: PAGE, 36: PAGE }, optional)
  put(4, { 56: file.length, 60: PAGE, 108: 16 }, optional)
  file.write('.text', section)
  put(4, { 8: PAGE, 12: PAGE, 16: PAGE, 20: PAGE, 36: 0x60000020 }, section)

  // A setup header with the values that QEMU would write, so that `-kernel` leaves the file as it is.
  file.write('HdrS', 0x202)
  put(1, { 497: 1, 528: 0xb0, 529: 0x81 })
  put(2, { 518: 0x208, 548: 0xfe00 })
  put(4, { 552: 0x20000, 556: 0x7fffffff })

  // For each letter `mov al, letter; out 0xe9, al`, then `xor eax, eax; ret`.
  const code = [...Buffer.from(text)].flatMap((letter) => [0xb0, letter, 0xe6, 0xe9])
  file.set([...code, 0x31, 0xc0, 0xc3], PAGE)
  return file
}

/** Source: UEFI 2.10, 14.4.2 "PCI Option ROMs". */
function optionRom(driver: Buffer, vendor: number, device: number): Buffer {
  const header = Buffer.alloc(512)
  const blocks = 1 + driver.length / 512
  const words = { 0: 0xaa55, 2: blocks, 4: 0x0ef1, 8: SUBSYSTEM.driver, 10: 0x8664, 22: 512 }
  const pci = { 24: 32, 36: vendor, 38: device, 42: 24, 48: blocks, 52: 0x8003 }
  for (const [at, value] of Object.entries({ ...words, ...pci }))
    header.writeUInt16LE(value, Number(at))
  header.write('PCIR', 32)
  return Buffer.concat([header, driver])
}

function save(folder: string, name: string, bytes: Uint8Array): string {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, name), bytes)
  return join(folder, name)
}

/** QEMU's arguments, by the text that the marker writes. @param folder - For the files. */
export function firmwareMarkers(folder: string) {
  const bootFile = save(folder, 'boot-file', markerProgram('[file]'))
  const rom = save(folder, 'rom', optionRom(markerProgram('[rom]', 'driver'), 0x1b36, 0x0005))
  save(join(folder, 'esp/EFI/BOOT'), 'BOOTX64.EFI', markerProgram('[disk]'))
  return {
    '[file]': ['-fw_cfg', `name=etc/boot/shim,file=${bootFile}`],
    '[rom]': ['-device', `pci-testdev,romfile=${rom}`],
    '[disk]': [
      ...['-drive', `file=fat:${join(folder, 'esp')},format=raw,if=none,readonly=on,id=esp`],
      ...['-device', 'virtio-blk-pci,drive=esp,bootindex=1'],
    ],
  }
}

/** All of them at once. With our firmware, port 0xE9 stays silent. */
export const firmwareMarkerArguments = (folder: string): string[] =>
  Object.values(firmwareMarkers(folder)).flat()
