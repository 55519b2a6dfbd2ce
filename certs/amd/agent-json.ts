/**
 * SEV-SNP evidence as the Attestation Agent returns it: the report's fields as JSON, which this
 * module converts back into the exact bytes that were signed.
 *
 * The agent serialises the report struct of the Rust crate `sev`, in one of two formats:
 * - Crate versions 1 to 5 use the layout of report version 2 for every report. Later fields are in
 *   the `_reserved*` arrays, and a Turin TCB has the field names of the older layout. Writing each
 *   field at its offset restores the bytes.
 * - Crate versions 6 to 9 use decoded fields: `key_info`, `cpuid_fam_id`, `current: {major, minor,
 *   build}`, and a TCB whose nullable `fmc` selects the layout. 6.3 adds mitigation vectors, and 9
 *   adds extended TCBs, which are null except on Venice.
 *
 * The first format has `current_build`, the second `current`. Only the signature over the rebuilt
 * bytes authenticates them. Every field is required and must fit its width, so that the conversion
 * is unambiguous.
 * @module
 */

import { uintBE } from '../../sdk/bytes.ts'
import { malformed, tooLarge } from '../evidence/checks.ts'
import {
  asObject,
  type EvidenceObject,
  parseEvidenceJson,
  readIntegers,
} from '../evidence/evidence-json.ts'
import { CERTIFICATE_LIMIT } from '../x509/pem.ts'
import { REPORT_SIZE, refuseUnsupported, SIGNATURE_HALF, SIGNED_SIZE } from './report.ts'
import type { SnpEvidence } from './verify.ts'

const ENTRY_LIMIT = 10
const REPORT = 'attestation_report'

/**
 * The offset and size of each member in the report, or the layout of a nested struct. A member that
 * the report lacks must be null in the JSON; if it is `undefined` here, agents may also omit it.
 */
export type Layout = { readonly [member: string]: FieldLayout | Layout | null | undefined }
type FieldLayout = readonly [at: number, size: number, form: 'integer' | 'array']

const u8 = (at: number): FieldLayout => [at, 1, 'integer']
const u32 = (at: number): FieldLayout => [at, 4, 'integer']
const u64 = (at: number): FieldLayout => [at, 8, 'integer']
const array = (at: number, size: number): FieldLayout => [at, size, 'array']

/** The fields that both formats share. */
const commonLayout = (tcb: (at: number) => Layout) => ({
  version: u32(0x000),
  guest_svn: u32(0x004),
  policy: u64(0x008),
  family_id: array(0x010, 16),
  image_id: array(0x020, 16),
  vmpl: u32(0x030),
  sig_algo: u32(0x034),
  current_tcb: tcb(0x038),
  plat_info: u64(0x040),
  report_data: array(0x050, 64),
  measurement: array(0x090, 48),
  host_data: array(0x0c0, 32),
  id_key_digest: array(0x0e0, 48),
  author_key_digest: array(0x110, 48),
  report_id: array(0x140, 32),
  report_id_ma: array(0x160, 32),
  reported_tcb: tcb(0x180),
  chip_id: array(0x1a0, 64),
  committed_tcb: tcb(0x1e0),
  launch_tcb: tcb(0x1f0),
  signature: {
    r: array(SIGNED_SIZE, SIGNATURE_HALF),
    s: array(SIGNED_SIZE + SIGNATURE_HALF, SIGNATURE_HALF),
  },
})

const milanTcb = (at: number) => ({
  bootloader: u8(at),
  tee: u8(at + 1),
  snp: u8(at + 6),
  microcode: u8(at + 7),
})
const turinTcb = (at: number) => ({
  fmc: u8(at),
  bootloader: u8(at + 1),
  tee: u8(at + 2),
  snp: u8(at + 3),
  microcode: u8(at + 7),
})

const OLD = commonLayout((at) => ({ ...milanTcb(at), _reserved: array(at + 2, 4) }))
const UNSIGNED = SIGNED_SIZE + 2 * SIGNATURE_HALF
const OLD_LAYOUT: Layout = {
  ...OLD,
  _author_key_en: u32(0x048),
  _reserved_0: u32(0x04c),
  _reserved_1: array(0x188, 24),
  current_build: u8(0x1e8),
  current_minor: u8(0x1e9),
  current_major: u8(0x1ea),
  _reserved_2: u8(0x1eb),
  committed_build: u8(0x1ec),
  committed_minor: u8(0x1ed),
  committed_major: u8(0x1ee),
  _reserved_3: u8(0x1ef),
  _reserved_4: array(0x1f8, 168),
  signature: { ...OLD.signature, _reserved: array(UNSIGNED, REPORT_SIZE - UNSIGNED) },
}

/**
 * The layout of crate 6.3 and later.
 * @param version - The report version, which determines the required fields.
 * @param family - The CPU family. Only family 1Ah has an FMC, and its TCB has a different order.
 */
export function layoutOf(version: unknown, family: unknown): Layout {
  const since = (first: number, place: FieldLayout) => (Number(version) < first ? undefined : place)
  const firmware = (at: number) => ({ build: u8(at), minor: u8(at + 1), major: u8(at + 2) })
  return {
    ...commonLayout(Number(family) === 0x1a ? turinTcb : (at) => ({ fmc: null, ...milanTcb(at) })),
    key_info: u32(0x048),
    cpuid_fam_id: since(3, u8(0x188)),
    cpuid_mod_id: since(3, u8(0x189)),
    cpuid_step: since(3, u8(0x18a)),
    launch_mit_vector: since(5, u64(0x1f8)),
    current_mit_vector: since(5, u64(0x200)),
    current: firmware(0x1e8),
    committed: firmware(0x1ec),
  }
}

/**
 * @throws EVIDENCE_MALFORMED naming the field, INPUT_TOO_LARGE
 */
export function parseAaSnpEvidence(text: string): SnpEvidence {
  const evidence = parseEvidenceJson(text, 'evidence')
  const body = requireObject(evidence[REPORT], REPORT)
  const isOld = body.current_build !== undefined
  if (isOld === (body.current !== undefined))
    throw malformed(`${REPORT}.current`, 'the report is of no known form')
  const [version, family, model] = [body.version, body.cpuid_fam_id, body.cpuid_mod_id]
  const report = new Uint8Array(REPORT_SIZE)
  const layout = isOld ? OLD_LAYOUT : layoutOf(version, family)
  try {
    // A later version with the known fields passes, so that the helper can forward it.
    writeStruct(body, layout, REPORT, report)
  } catch (error) {
    refuseUnsupported(smallInteger(version), {
      family: smallInteger(family),
      model: smallInteger(model),
    })
    throw error
  }
  return { report, certificates: readCertificates(evidence.cert_chain) }
}

/** 0 for an invalid value, which `writeStruct` rejects with the field's name. */
const smallInteger = (value: unknown): number =>
  typeof value === 'bigint' && value >> 32n === 0n ? Number(value) : 0

function writeStruct(
  object: EvidenceObject,
  layout: Layout,
  path: string,
  report: Uint8Array,
): void {
  for (const [name, place] of Object.entries(layout)) {
    const field = `${path}.${name}`
    const value = object[name]
    if (place == null) {
      if (value !== null && value !== place)
        throw malformed(field, `${field} does not fit this report`)
    } else if (isPlace(place)) report.set(readPlace(value, place, field), place[0])
    else writeStruct(requireObject(value, field), place, field, report)
  }
}

export const isPlace = (place: FieldLayout | Layout): place is FieldLayout => Array.isArray(place)

function readPlace(value: unknown, [, size, form]: FieldLayout, field: string): Uint8Array {
  if (form === 'integer') {
    if (typeof value !== 'bigint' || value >> BigInt(8 * size) !== 0n)
      throw malformed(field, `${field} is not an integer of ${size} bytes`)
    return uintBE(value, size).reverse()
  }
  if (Array.isArray(value) && value.length !== size)
    throw malformed(field, `${field} does not have ${size} bytes`)
  return readIntegers(value, field, size)
}

function requireObject(value: unknown, field: string): EvidenceObject {
  const object = asObject(value)
  if (object === undefined) throw malformed(field, `${field} is not an object`)
  return object
}

/**
 * Reads only certificates, and skips the CRLs, vendor blobs and empty entries of the host's table.
 */
function readCertificates(chain: unknown): Uint8Array[] {
  if (chain == null) return []
  if (!Array.isArray(chain)) throw malformed('cert_chain', 'cert_chain is not an array')
  if (chain.length > ENTRY_LIMIT) throw tooLarge('cert_chain', ENTRY_LIMIT)
  return chain.flatMap((item: unknown, index) => {
    const path = `cert_chain[${index}]`
    const entry = requireObject(item, path)
    const type = entry.cert_type
    if (type === 'CRL' || type === 'Empty' || asObject(type) !== undefined) return []
    if (type !== 'ARK' && type !== 'ASK' && type !== 'ASVK' && type !== 'VCEK' && type !== 'VLEK')
      throw malformed(`${path}.cert_type`, `${path} is of an unknown type`)
    return [readIntegers(entry.data, `${path}.data`, CERTIFICATE_LIMIT)]
  })
}
