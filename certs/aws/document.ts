/**
 * The attestation document of a NitroTPM: a COSE_Sign1 (RFC 9052) over a CBOR map. Parsing only.
 *
 * Source: EC2 User Guide, "NitroTPM Attestation Document contents". The envelope is not signed, so
 * it has one accepted form, with or without its tag. The payload may gain members.
 * @module
 */
import { decode, encode } from 'cborg'
import { equalBytes } from '../../sdk/bytes.ts'
import type { EigenxError } from '../../sdk/errors.ts'
import { malformed, tooLarge } from '../evidence/checks.ts'

/** In bytes. `nitro-tpm-attest` has a buffer of 8 KiB. */
export const DOCUMENT_LIMIT = 16 * 1024
export const PCR_BYTES = 48
const PCR_COUNT = 24
/** AWS sends four: root, region, zone and instance. */
const BUNDLE_LIMIT = 6
/** CBOR of `{alg: ES384}`. */
export const PROTECTED_HEADER: Uint8Array = Uint8Array.of(0xa1, 0x01, 0x38, 0x22)
const SIGNATURE_BYTES = 96
const SIGN1 = { tag: 0xd2, array: 0x84 } as const
/** The largest time of a `Date`, in milliseconds. */
const LAST_TIME = 8.64e15

export type NitroDocument = {
  moduleId: string
  /** Unix milliseconds. */
  timestamp: number
  /** SHA-384 bank, PCR 0 to 23. `undefined` unless the document is a NitroTPM's. */
  pcrs: readonly Uint8Array[] | undefined
  userData: Uint8Array | undefined
  nonce: Uint8Array | undefined
  publicKey: Uint8Array | undefined
  /** DER. The bundle starts with the root. */
  certificate: Uint8Array
  cabundle: readonly Uint8Array[]
  payload: Uint8Array
  /** r || s, 48 bytes each. */
  signature: Uint8Array
}

/** Whether the bytes start like a document. Neither an SNP report nor a TDX quote does. */
export function looksLikeNitroDocument(bytes: Uint8Array): boolean {
  return untagged(bytes)[0] === SIGN1.array
}

/** @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export function parseNitroDocument(bytes: Uint8Array): NitroDocument {
  if (bytes.length > DOCUMENT_LIMIT) throw tooLarge('nitro_tpm', DOCUMENT_LIMIT)
  const { payload, signature } = readEnvelope(untagged(bytes))
  const members = readCbor(payload, 'payload', false)
  if (!(members instanceof Map)) throw bad('payload', 'is not a map')
  const moduleId: unknown = members.get('module_id')
  if (typeof moduleId !== 'string' || !/^[\x21-\x7e]{1,128}$/.test(moduleId))
    throw bad('module_id', 'is not a short ASCII name')
  if (members.get('digest') !== 'SHA384') throw bad('digest', 'is not SHA384')
  const timestamp: unknown = members.get('timestamp')
  if (!Number.isInteger(timestamp) || Number(timestamp) <= 0 || Number(timestamp) > LAST_TIME)
    throw bad('timestamp', 'is not a time in milliseconds')
  const cabundle: unknown = members.get('cabundle')
  if (!Array.isArray(cabundle) || cabundle.length === 0 || cabundle.length > BUNDLE_LIMIT)
    throw bad('cabundle', `is not a list of 1 to ${BUNDLE_LIMIT} certificates`)
  const optional = (name: string): Uint8Array | undefined =>
    members.get(name) == null ? undefined : readBytes(members.get(name), name)
  const isTpm = members.has('nitrotpm_pcrs') && !members.has('pcrs')
  return {
    moduleId,
    timestamp: Number(timestamp),
    pcrs: isTpm ? readPcrs(members.get('nitrotpm_pcrs')) : undefined,
    userData: optional('user_data'),
    nonce: optional('nonce'),
    publicKey: optional('public_key'),
    certificate: readBytes(members.get('certificate'), 'certificate'),
    cabundle: cabundle.map((entry: unknown) => readBytes(entry, 'cabundle')),
    payload,
    signature,
  }
}

/** What the signature covers: the Sig_structure of RFC 9052, 4.4. */
export function signedBytes(payload: Uint8Array): Uint8Array {
  return encode(['Signature1', PROTECTED_HEADER, new Uint8Array(), payload])
}

const untagged = (bytes: Uint8Array): Uint8Array =>
  bytes[0] === SIGN1.tag ? bytes.subarray(1) : bytes

function readEnvelope(bytes: Uint8Array): Pick<NitroDocument, 'payload' | 'signature'> {
  const parts = readCbor(bytes, 'envelope', true)
  if (!Array.isArray(parts) || parts.length !== 4) throw bad('envelope', 'is not a COSE_Sign1')
  const [header, unprotected, payload, signature]: unknown[] = parts
  if (!equalBytes(readBytes(header, 'protected'), PROTECTED_HEADER))
    throw bad('protected', 'does not name ES384 alone')
  if (!(unprotected instanceof Map) || unprotected.size > 0)
    throw bad('unprotected', 'is not an empty map')
  return {
    payload: readBytes(payload, 'payload'),
    signature: readBytes(signature, 'signature', SIGNATURE_BYTES),
  }
}

function readCbor(bytes: Uint8Array, field: string, isCanonical: boolean): unknown {
  try {
    return decode(bytes, {
      useMaps: true,
      rejectDuplicateMapKeys: true,
      strict: isCanonical,
      allowIndefinite: !isCanonical,
    })
  } catch {
    throw bad(field, 'is not one CBOR item without duplicate keys')
  }
}

function readPcrs(bank: unknown): Uint8Array[] {
  if (!(bank instanceof Map)) throw bad('nitrotpm_pcrs', 'is not a map')
  return Array.from({ length: PCR_COUNT }, (_, index) =>
    readBytes(bank.get(index), `nitrotpm_pcrs[${index}]`, PCR_BYTES),
  )
}

function readBytes(value: unknown, field: string, length?: number): Uint8Array {
  if (!(value instanceof Uint8Array)) throw bad(field, 'is not a byte string')
  if (length !== undefined && value.length !== length) throw bad(field, `is not ${length} bytes`)
  return value
}

const bad = (field: string, problem: string): EigenxError =>
  malformed(`nitro_tpm.${field}`, `NitroTPM document: ${field} ${problem}`)
