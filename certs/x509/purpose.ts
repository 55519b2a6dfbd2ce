/** What a certificate's key may be used for: basicConstraints and keyUsage of RFC 5280. @module */
import { DerReader, TAG } from './der.ts'
import { badCertificate, type Extensions } from './fields.ts'

export type Purpose = {
  isCa: boolean
  /** How many CAs may follow; `Infinity` without a constraint. */
  pathLength: number
  /** Bits of `USAGE`. */
  usage: number
}

const BASIC_CONSTRAINTS = '2.5.29.19'
const KEY_USAGE = '2.5.29.15'
export const USAGE = {
  digitalSignature: 0x80,
  keyEncipherment: 0x20,
  keyAgreement: 0x08,
  keyCertSign: 0x04,
} as const

/** @throws EVIDENCE_MALFORMED, also for any other critical extension */
export function readPurpose(extensions: Extensions, label: string): Purpose {
  for (const [oid, { critical }] of extensions)
    if (critical && oid !== BASIC_CONSTRAINTS && oid !== KEY_USAGE)
      throw badCertificate(label, `extension ${oid}`)
  const { isCa, pathLength } = readConstraints(extensions.get(BASIC_CONSTRAINTS)?.value, label)
  const usage = readUsage(extensions.get(KEY_USAGE)?.value, label)
  return { isCa, pathLength, usage }
}

function readConstraints(
  value: Uint8Array | undefined,
  label: string,
): { isCa: boolean; pathLength: number } {
  if (value === undefined) return { isCa: false, pathLength: 0 }
  const input = new DerReader(value, () => badCertificate(label, 'basicConstraints'))
  const constraints = input.enter(TAG.sequence)
  const isCa = constraints.flag()
  const pathLength = constraints.tag === undefined ? Number.POSITIVE_INFINITY : constraints.byte()
  constraints.end()
  input.end()
  return { isCa, pathLength }
}

/** The first eight bits are the low byte. */
function readUsage(value: Uint8Array | undefined, label: string): number {
  if (value === undefined) return 0
  const input = new DerReader(value, () => badCertificate(label, 'keyUsage'))
  const bits = input.content(TAG.bitString)
  input.end()
  return (bits[1] ?? 0) | ((bits[2] ?? 0) << 8)
}
