/**
 * Parses an AMD SEV-SNP ATTESTATION_REPORT, versions 2 to 6. Does not verify it.
 *
 * Source: AMD 56860 (SEV-SNP Firmware ABI), ATTESTATION_REPORT and TCB_VERSION tables. Offsets are
 * that table's, in bytes; all integers are little-endian. Every byte of a report is either in a
 * field below or refused unless zero.
 *
 * Version 6 (ABI 1.59) adds three extended TCBs at 0x220 to 0x280. Only Venice fills them; on the
 * supported processors it has the layout of version 5.
 * @module
 */
import { malformed } from '../evidence/checks.ts'
import type { SnpFacts, SnpGuestPolicy, SnpProduct, SnpTcb, SnpTcbs } from '../evidence/types.ts'

/** Size of a report in every version. */
export const REPORT_SIZE = 0x4a0
/** The signature covers the bytes before this offset. */
export const SIGNED_SIZE = 0x2a0
/** One half of the signature: little-endian, the upper 24 bytes zero on P-384. */
export const SIGNATURE_HALF = 72

const NEWEST_VERSION = 6

export type SigningKey = 'VCEK' | 'VLEK' | 'chip-secret VCEK' | 'none' | 'reserved'

export type SnpReport = SnpFacts & {
  version: number
  maskChipKey: boolean
  signingKey: SigningKey
  /** Read them with `unpackTcb`. */
  packedTcbs: SnpTcbs<Uint8Array>
  /** The signed bytes and both halves of the signature as the firmware wrote them. */
  signed: Uint8Array
  signature: { r: Uint8Array; s: Uint8Array }
}

/**
 * What a guest reads of its own report: three fields that no version has moved. Any version and any
 * reserved byte pass, so that new firmware needs newer operators, but no new measured guest.
 * Verifiers must use `parseSnpReport`.
 * @throws EVIDENCE_MALFORMED
 */
export function parseOwnSnpReport(
  bytes: Uint8Array,
): Pick<SnpReport, 'signingKey' | 'reportData' | 'hostData'> {
  if (bytes.length !== REPORT_SIZE)
    throw malformed('length', `an SNP report has ${REPORT_SIZE} bytes, not ${bytes.length}`)
  return {
    signingKey: readSigningKey(((bytes[0x048] ?? 0) >>> 2) & 7),
    reportData: bytes.slice(0x050, 0x090),
    hostData: bytes.slice(0x0c0, 0x0e0),
  }
}

/**
 * @param bytes - Exactly one report: trailing bytes would not be covered by the signature.
 * @throws EVIDENCE_MALFORMED naming the first invalid field and its offset.
 */
export function parseSnpReport(bytes: Uint8Array): SnpReport {
  const { signingKey, reportData, hostData } = parseOwnSnpReport(bytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const u32 = (at: number) => view.getUint32(at, true)
  const u64 = (at: number) => view.getBigUint64(at, true)
  const u8 = (at: number) => view.getUint8(at)
  const field = (at: number, size: number) => bytes.slice(at, at + size)
  const tcb = (at: number) => field(at, 8)
  const firmware = (at: number) => ({ build: u8(at), minor: u8(at + 1), major: u8(at + 2) })

  const version = u32(0x000)
  if (version < 2) throw bad('version', 0x000)
  refuseUnsupported(version, { family: u8(0x188), model: u8(0x189) })
  if (u32(0x034) !== 1) throw bad('signature algorithm', 0x034) // 1 = ECDSA P-384 with SHA-384
  const keyInfo = u32(0x048)
  if (keyInfo >>> 5 !== 0) throw bad('reserved', 0x048)
  requireZero(bytes, 0x04c, 0x050)
  requireZero(bytes, version < 3 ? 0x188 : 0x18b, 0x1a0)
  requireZero(bytes, 0x1eb, 0x1ec)
  requireZero(bytes, 0x1ef, 0x1f0)
  requireZero(bytes, version < 5 ? 0x1f8 : 0x208, SIGNED_SIZE)
  // Not signed: any other value would make a second valid byte string for the same report.
  requireZero(bytes, SIGNED_SIZE + 2 * SIGNATURE_HALF, REPORT_SIZE)

  return {
    version,
    guestSvn: u32(0x004),
    policy: readPolicy(u64(0x008)),
    familyId: field(0x010, 16),
    imageId: field(0x020, 16),
    vmpl: u32(0x030),
    platformInfo: u64(0x040),
    authorKeyEnabled: (keyInfo & 1) !== 0,
    maskChipKey: (keyInfo & 2) !== 0,
    signingKey,
    reportData,
    measurement: field(0x090, 48),
    hostData,
    idKeyDigest: field(0x0e0, 48),
    authorKeyDigest: field(0x110, 48),
    reportId: field(0x140, 32),
    reportIdMa: field(0x160, 32),
    ...(version < 3 ? {} : { cpuid: { family: u8(0x188), model: u8(0x189), stepping: u8(0x18a) } }),
    chipId: field(0x1a0, 64),
    firmware: { current: firmware(0x1e8), committed: firmware(0x1ec) },
    packedTcbs: {
      reported: tcb(0x180),
      current: tcb(0x038),
      committed: tcb(0x1e0),
      launch: tcb(0x1f0),
    },
    ...(version < 5 ? {} : { launchMitigations: u64(0x1f8), currentMitigations: u64(0x200) }),
    signed: field(0, SIGNED_SIZE),
    signature: {
      r: field(SIGNED_SIZE, SIGNATURE_HALF),
      s: field(SIGNED_SIZE + SIGNATURE_HALF, SIGNATURE_HALF),
    },
  }
}

export function isVenice({ family, model }: { family: number; model: number }): boolean {
  return family === 0x1a && [0x5, 0xc].includes(model >> 4)
}

/**
 * Reports an unsupported version or CPU, which would otherwise look like a corrupt field. Venice
 * has another TCB layout and its own roots, which are not embedded.
 * @throws EVIDENCE_MALFORMED
 */
export function refuseUnsupported(version: number, cpuid: { family: number; model: number }): void {
  if (version > NEWEST_VERSION) {
    const message = `SNP report version ${version} is newer than this verifier, which reads versions 2 to ${NEWEST_VERSION}`
    throw malformed('version', message, 0x000)
  }
  if (version === 6 && isVenice(cpuid)) {
    const message = `SNP report version ${version} is from an AMD Venice processor; this verifier supports Milan, Genoa and Turin`
    throw malformed('cpuid', message, 0x188)
  }
}

/**
 * Family 19h: Milan, Genoa with Bergamo and Siena. Family 1Ah: Turin. Anything else is not known
 * here.
 */
export function productOfCpuid(cpuid: { family: number; model: number }): SnpProduct | undefined {
  const { family, model } = cpuid
  if (family === 0x19 && model <= 0x0f) return 'Milan'
  if (family === 0x19 && model <= 0x1f) return 'Genoa'
  if (family === 0x19 && model >= 0xa0 && model <= 0xaf) return 'Genoa'
  if (family === 0x1a && model <= 0x11) return 'Turin'
  return undefined
}

/**
 * Byte positions of TCB_VERSION: Turin put the FMC first and moved the rest.
 * @throws EVIDENCE_MALFORMED when a reserved byte is set.
 */
export function unpackTcb(packed: Uint8Array, product: SnpProduct, field: string): SnpTcb {
  const at = (index: number) => packed[index] ?? 0
  const turin = product === 'Turin'
  const reserved = turin ? [4, 5, 6] : [2, 3, 4, 5]
  if (reserved.some((index) => at(index) !== 0))
    throw malformed(field, `SNP report: reserved byte set in ${field}`)
  if (turin) return { fmc: at(0), bootloader: at(1), tee: at(2), snp: at(3), microcode: at(7) }
  return { bootloader: at(0), tee: at(1), snp: at(6), microcode: at(7) }
}

function readPolicy(raw: bigint): SnpGuestPolicy {
  const bit = (index: bigint) => ((raw >> index) & 1n) === 1n
  return {
    raw,
    abiMinor: Number(raw & 0xffn),
    abiMajor: Number((raw >> 8n) & 0xffn),
    smt: bit(16n),
    migrateMa: bit(18n),
    debug: bit(19n),
    singleSocket: bit(20n),
    cxl: bit(21n),
    memAes256Xts: bit(22n),
    raplDisabled: bit(23n),
    ciphertextHiding: bit(24n),
    pageSwapDisabled: bit(25n),
  }
}

function readSigningKey(value: number): SigningKey {
  if (value === 0) return 'VCEK'
  if (value === 1) return 'VLEK'
  if (value === 2) return 'chip-secret VCEK'
  return value === 7 ? 'none' : 'reserved'
}

function requireZero(bytes: Uint8Array, from: number, to: number): void {
  for (let at = from; at < to; at++) if (bytes[at] !== 0) throw bad('reserved', at)
}

const bad = (field: string, offset: number) =>
  malformed(field, `SNP report: bad ${field} at byte ${offset}`, offset)
