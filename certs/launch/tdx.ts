/**
 * Computes the MRTD, RTMR1 and RTMR2 of a TDX guest.
 *
 * MRTD covers the firmware as the TDX module loads it. The firmware extends RTMR1 with the kernel
 * that it starts, and the kernel's EFI stub extends RTMR2 with command line and initrd. RTMR0 holds
 * tables that QEMU makes for one machine: it has to come from a recorded log.
 *
 * This is the launch of QEMU 10.1 and newer, the first releases with TDX, which hand the kernel
 * over as the file has it. Forks before them patched its header, so their RTMR1 differs.
 * Source: Intel TDX Module Base Architecture Specification, "MRTD"; edk2
 * OvmfPkg/IntelTdx/TdxMetadata; Microsoft "Windows Authenticode Portable Executable Signature
 * Format". No I/O.
 * @module
 */
import { createHash } from 'node:crypto'
import { concatBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { malformed } from '../evidence/checks.ts'
import { PAGE, readSections, viewOf } from './firmware.ts'

/** Files as the hypervisor hands them over; guests whose root is a disk have no initrd. */
export type TdxBoot = {
  kernel: Uint8Array
  initrd?: Uint8Array
  commandLine: string
  /** For firmware before edk2-stable202508, which names the initrd at the end of the line. */
  isInitrdLast?: boolean
}

const METADATA = ['TDX', 'e47a6535-984a-4798-865e-4685a7bf8ec2', 'TDVF', 32] as const
/** 64 MiB per section; real ones have at most a few MiB. */
const MAX_PAGES = 16_384
const CHUNK = 256
const EXTENDS_MRTD = 1
/** The guest accepts these pages while it runs, so the launch does not measure them. */
const ADDED_LATER = 2

/** @returns MRTD, 48 bytes. @throws EVIDENCE_MALFORMED if the file is not OVMF for TDX. */
export function tdxMrTd(firmware: Uint8Array): Uint8Array {
  const digest = createHash('sha384')
  for (const { from, size, address, pages, attributes } of addedSections(firmware)) {
    const isMeasured = (attributes & EXTENDS_MRTD) !== 0
    if (isMeasured && size !== pages * PAGE)
      throw malformed('firmware', 'a measured section of the TDX metadata is not whole pages')
    for (let page = 0; page < pages; page++) {
      digest.update(operation('MEM.PAGE.ADD', address + page * PAGE))
      for (let at = page * PAGE; isMeasured && at < (page + 1) * PAGE; at += CHUNK) {
        digest.update(operation('MR.EXTEND', address + at))
        digest.update(firmware.subarray(from + at, from + at + CHUNK))
      }
    }
  }
  return digest.digest()
}

/**
 * @returns RTMR 1 and 2, 48 bytes each.
 * @throws EVIDENCE_MALFORMED for a kernel that is not an EFI executable.
 */
export function tdxBootRegisters(boot: TdxBoot): { rtmr1: Uint8Array; rtmr2: Uint8Array } {
  const { kernel, initrd, commandLine } = boot
  const text = (words: string) => sha384(utf8ToBytes(words))
  // The kernel measures the line as the firmware built it (edk2, QemuLoadImageLib, commit a2ac0fea).
  const parts = initrd === undefined ? [commandLine] : ['initrd=initrd', commandLine]
  const line = `${(boot.isInitrdLast === true ? parts.reverse() : parts).join(' ')}\0`
  return {
    rtmr1: extendAll([
      authenticodeHash(kernel),
      text('Calling EFI Application from Boot Option'),
      sha384(new Uint8Array(4)),
      text('Exit Boot Services Invocation'),
      text('Exit Boot Services Returned with Success'),
    ]),
    rtmr2: extendAll([
      sha384(Buffer.from(line, 'utf16le')),
      ...(initrd === undefined ? [] : [sha384(initrd)]),
    ]),
  }
}

function addedSections(firmware: Uint8Array) {
  const sections = readSections(firmware, METADATA).map((view) => {
    const from = view.getUint32(0, true)
    const size = view.getUint32(4, true)
    const address = Number(view.getBigUint64(8, true))
    const pages = Number(view.getBigUint64(16, true)) / PAGE
    const attributes = view.getUint32(28, true)
    return { from, size, address, pages, attributes }
  })
  const added = sections.filter(({ attributes }) => (attributes & ADDED_LATER) === 0)
  const isWhole = ({ pages, address }: (typeof added)[number]) =>
    Number.isInteger(pages) && pages <= MAX_PAGES && address % PAGE === 0
  if (!added.every((one) => isWhole(one) && one.from + one.size <= firmware.length))
    throw malformed('firmware', 'the TDX metadata of the firmware is damaged')
  return added
}

/** The 128 bytes with which the TDX module records an operation on a page. */
function operation(name: string, address: number): Uint8Array {
  const record = new Uint8Array(128)
  record.set(utf8ToBytes(name), 0)
  viewOf(record).setBigUint64(16, BigInt(address), true)
  return record
}

/** The hash of an EFI program without its checksum and its signatures. */
export function authenticodeHash(file: Uint8Array, algorithm = 'sha384'): Uint8Array {
  const view = viewOf(file)
  const broken = () =>
    malformed('kernel', 'the kernel is not an EFI program (a bzImage with EFI stub)')
  try {
    const signature = view.getUint32(0x3c, true)
    const optional = signature + 24
    if (view.getUint32(signature, true) !== 0x4550 || view.getUint16(optional, true) !== 0x20b)
      throw broken()
    const certificates = optional + 144
    const headers = view.getUint32(optional + 60, true)
    const table = optional + view.getUint16(signature + 20, true)
    const sections = Array.from({ length: view.getUint16(signature + 6, true) }, (_, i) => ({
      from: view.getUint32(table + 40 * i + 20, true),
      size: view.getUint32(table + 40 * i + 16, true),
    }))
    const hashed = [
      { from: 0, size: optional + 64 },
      { from: optional + 68, size: certificates - optional - 68 },
      { from: certificates + 8, size: headers - certificates - 8 },
      ...sections.sort((a, b) => a.from - b.from),
    ]
    const sum = headers + sections.reduce((total, { size }) => total + size, 0)
    const behind = file.length - view.getUint32(certificates + 4, true) - sum
    if (behind > 0) hashed.push({ from: sum, size: behind })
    if (hashed.some(({ from, size }) => size < 0 || from + size > file.length)) throw broken()
    const digest = createHash(algorithm)
    for (const { from, size } of hashed) digest.update(file.subarray(from, from + size))
    return digest.digest()
  } catch (error) {
    if (error instanceof RangeError) throw broken()
    throw error
  }
}

function extendAll(digests: readonly Uint8Array[]): Uint8Array {
  let register: Uint8Array = new Uint8Array(48)
  for (const digest of digests) register = sha384(concatBytes(register, digest))
  return register
}

const sha384 = (bytes: Uint8Array): Uint8Array => createHash('sha384').update(bytes).digest()
