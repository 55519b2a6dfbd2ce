/**
 * Extends a unified kernel image (UKI), and computes the PCRs of its boot. A UKI is one EFI program
 * with systemd-stub, a kernel, an initrd and a command line. Pure.
 * Sources: Microsoft, "PE Format"; the UAPI group's UKI specification; systemd, `src/boot/stub.c`.
 * @module
 */
import { createHash } from 'node:crypto'
import { authenticodeHash } from '../../../certs/launch/tdx.ts'
import { quote } from '../../../policy/findings.ts'
import type { CloudProfile } from './clouds.ts'
import { damaged, diskInMemory, MIB, padded, roundUp, totalLength, unknownLayout } from './disk.ts'

/** In the order in which the stub extends PCR 11. */
const MEASURED = '.linux .osrel .cmdline .initrd .ucode .splash .uname .sbat .pcrpkey'.split(' ')
/** The stub finds these by name, so they can move. */
const MOVABLE = [...MEASURED, '.pcrsig']
const OF_STUB = ['.text', '.rodata', '.data', '.sdmagic', '.reloc']
const REQUIRED = ['.linux', '.osrel', '.cmdline', '.initrd', '.uname', '.sdmagic']
const FIRST_STUB = 254
/** From this version on, the stub loads the kernel without the firmware, so PCR 4 gets no entry for it. */
const FIRST_STUB_WITH_LOADER = 258
const MAX_ZERO_FILL = 128 * MIB
const MAX_TEXT_BYTES = 64 * 1024
/** Offsets in the optional header. */
const FIELD = {
  sectionAlignment: 32,
  fileAlignment: 36,
  imageSize: 56,
  headerSize: 60,
  checksum: 64,
  certificates: 144,
}

/** `size` is the size in memory, to which the firmware cuts or zero-pads the stored bytes. */
type Section = { name: string; entryAt: number; address: number; size: number; stored: Buffer[] }
export type Uki = { header: Buffer; optionalAt: number; sections: Section[]; stubVersion: number }
export type Pcrs = Record<'pcr2' | 'pcr4' | 'pcr11' | 'pcr12', string>

/** Drops a Secure Boot signature, which any change voids. @throws EigenxError CONFIG_INVALID */
export function parseUki(bytes: Buffer): Uki {
  const file = diskInMemory('the boot file', bytes)
  const coffAt = file.read(0x3c, 4).readUInt32LE()
  if (bytes.toString('latin1', 0, 2) !== 'MZ' || file.read(coffAt, 4).readUInt32LE() !== 0x4550)
    throw damaged('the boot file is not an EFI program')
  const [coff, optionalAt] = [file.read(coffAt, 24), coffAt + 24]
  const optional = file.read(optionalAt, coff.readUInt16LE(20))
  if (coff.readUInt16LE(4) !== 0x8664 || optional.length < FIELD.certificates + 8)
    throw unknownLayout('its boot file is not for x86-64')
  for (const field of [FIELD.sectionAlignment, FIELD.fileAlignment])
    if (![512, 4096].includes(optional.readUInt32LE(field)))
      throw unknownLayout('its boot file has an unusual alignment')
  const header = file.read(0, optional.readUInt32LE(FIELD.headerSize))

  const sections: Section[] = []
  let [fileEnd, memoryEnd] = [header.length, header.length]
  for (let index = 0; index < coff.readUInt16LE(6); index++) {
    const entryAt = optionalAt + optional.length + 40 * index
    const entry = diskInMemory('the boot file’s header', header).read(entryAt, 40)
    const [name = ''] = entry.toString('latin1', 0, 8).split('\0')
    if (![...MOVABLE, ...OF_STUB].includes(name) || sections.some((one) => one.name === name))
      throw unknownLayout(`its boot file has the unknown or repeated section ${quote(name)}`)
    const [size, address] = [entry.readUInt32LE(8), entry.readUInt32LE(12)]
    const stored = file.read(fileEnd, entry.readUInt32LE(16))
    const isInOrder = entry.readUInt32LE(20) === fileEnd && address >= memoryEnd
    if (!isInOrder || size === 0 || address + size > fileEnd + stored.length + MAX_ZERO_FILL)
      throw damaged(`the boot file’s section ${name} is misplaced`)
    sections.push({ name, entryAt, address, size, stored: [stored] })
    fileEnd += stored.length
    memoryEnd = address + size
  }
  const missing = REQUIRED.find((name) => !sections.some((one) => one.name === name))
  if (missing !== undefined)
    throw unknownLayout(`its boot file is not a unified kernel image: it lacks ${missing}`)
  const stubVersion = Number(/systemd-stub (\d+)/.exec(textOf({ sections }, '.sdmagic'))?.[1] ?? 0)
  if (stubVersion < FIRST_STUB)
    throw unknownLayout(`its boot file lacks systemd-stub ${FIRST_STUB} or later`)
  return { header, optionalAt, sections, stubVersion }
}

/** A section's text, up to the first NUL. */
export function textOf(uki: Pick<Uki, 'sections'>, name: string): string {
  const parts = loaded(uki, name)
  if (totalLength(parts) > MAX_TEXT_BYTES) throw unknownLayout(`its section ${name} exceeds 64 KiB`)
  return Buffer.concat(parts).toString('latin1').split('\0', 1).join('').trim()
}

/** Replaces the command line, and appends a cpio archive to the initrd. */
export function extendUki(base: Uki, cmdline: string, archive: readonly Buffer[]): Uki {
  const header = Buffer.from(base.header)
  const optional = header.subarray(base.optionalAt)
  const changed: Record<string, Buffer[]> = {
    '.cmdline': [Buffer.from(cmdline)],
    '.initrd': [...padded(loaded(base, '.initrd'), 4), ...archive],
  }
  const firstChanged = base.sections.findIndex(({ name }) => name in changed)
  let [offset, memoryEnd] = [header.length, 0]
  const sections = base.sections.map((old, index): Section => {
    if (index > firstChanged && !MOVABLE.includes(old.name))
      throw unknownLayout(`its boot file has the section ${old.name} in an unusual place`)
    const parts = changed[old.name]
    const size = parts ? totalLength(parts) : old.size
    const stored = parts ? padded(parts, optional.readUInt32LE(FIELD.fileAlignment)) : old.stored
    const address = index > firstChanged ? memoryEnd : old.address
    for (const [field, value] of [size, address, totalLength(stored), offset].entries())
      header.writeUInt32LE(value, old.entryAt + 8 + 4 * field)
    offset += totalLength(stored)
    memoryEnd = roundUp(address + size, optional.readUInt32LE(FIELD.sectionAlignment))
    return { ...old, address, size, stored }
  })
  optional.writeUInt32LE(memoryEnd, FIELD.imageSize)
  optional.writeUInt32LE(0, FIELD.checksum)
  optional.writeBigUInt64LE(0n, FIELD.certificates)
  return { ...base, header, sections }
}

export const encodeUki = ({ header, sections }: Uki): Buffer[] => [
  header,
  ...sections.flatMap(({ stored }) => stored),
]

/** For firmware that starts the UKI as its first boot option, without Secure Boot or option ROMs. */
export function measureUki(uki: Uki, bank: CloudProfile['bank']): Pcrs {
  const hash = (...parts: readonly (Uint8Array | string)[]): Buffer =>
    parts.reduce((state, part) => state.update(part), createHash(bank)).digest()
  const separator = hash(Buffer.alloc(4))
  const replay = (...digests: readonly Uint8Array[]): string =>
    digests
      .reduce<Buffer>((pcr, digest) => hash(pcr, digest), Buffer.alloc(separator.length))
      .toString('hex')

  // The Authenticode hash. The sections follow the header without a gap.
  const [checksum, certificates] = [
    uki.optionalAt + FIELD.checksum,
    uki.optionalAt + FIELD.certificates,
  ]
  const programs: Uint8Array[] = [
    hash(
      uki.header.subarray(0, checksum),
      uki.header.subarray(checksum + 4, certificates),
      uki.header.subarray(certificates + 8),
      ...encodeUki(uki).slice(1),
    ),
  ]
  if (uki.stubVersion < FIRST_STUB_WITH_LOADER)
    programs.push(authenticodeHash(Buffer.concat(loaded(uki, '.linux')), bank))
  const present = MEASURED.filter((name) => uki.sections.some((one) => one.name === name))
  return {
    pcr2: replay(separator),
    pcr4: replay(hash('Calling EFI Application from Boot Option'), separator, ...programs),
    pcr11: replay(...present.flatMap((name) => [hash(`${name}\0`), hash(...loaded(uki, name))])),
    pcr12: replay(),
  }
}

/** A section as the stub finds it in memory. */
function loaded({ sections }: Pick<Uki, 'sections'>, name: string): Buffer[] {
  const { stored = [], size = 0 } = sections.find((one) => one.name === name) ?? {}
  let left = size
  const parts = stored.map((part) => {
    const used = part.subarray(0, left)
    left -= used.length
    return used
  })
  return [...parts, Buffer.alloc(left)]
}
