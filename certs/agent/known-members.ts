/**
 * Newer Attestation Agents add members to their JSON, such as event logs. No signature covers those, and
 * operators refuse members that they do not know. So the helper keeps only the known ones. Pure.
 * @module
 */
import { JsonFault, parseJson, plainJson } from '../../sdk/json.ts'
import { asObject } from '../evidence/evidence-json.ts'
import type { Platform } from '../platforms.ts'

/** `true` keeps the whole value. */
type Members = { readonly [name: string]: Members | true }

const QUOTE: Members = { signature: true, message: true, pcrs: true }
const VTPM: Members = { version: true, tpm_quote: QUOTE, hcl_report: true }
const UNVERSIONED_VTPM: Members = { quote: QUOTE, report: true, vcek: true }
const KNOWN: Partial<Record<Platform, Members>> = {
  snp: { attestation_report: true, cert_chain: true },
  tdx: { quote: true },
  'az-snp-vtpm': { ...VTPM, vcek: true },
  // `vcek` stays, so that the parser refuses evidence that claims both processors.
  'az-tdx-vtpm': { ...VTPM, td_quote: true, vcek: true },
}
const MAX_DEPTH = 64
/** A report has 64-bit integers. No known member has any other number. */
const EXACT = plainJson((literal) => (/^-?\d{1,20}$/.test(literal) ? BigInt(literal) : false))

/** @returns The text itself if it is malformed, so that the platform's parser names the fault. */
export function keepKnownMembers(platform: Platform, text: string): string {
  try {
    const value = asObject(parseJson(text, { maxDepth: MAX_DEPTH }, EXACT))
    const isUnversioned = platform === 'az-snp-vtpm' && value?.version === undefined
    const known = isUnversioned ? UNVERSIONED_VTPM : KNOWN[platform]
    return value && known ? encode(value, known) : text
  } catch (error) {
    if (error instanceof JsonFault) return text
    throw error
  }
}

function encode(value: unknown, known: Members | true = true): string {
  if (Array.isArray(value)) return `[${value.map((item) => encode(item))}]`
  const object = asObject(value)
  if (object === undefined) return typeof value === 'bigint' ? `${value}` : JSON.stringify(value)
  const members = Object.entries(object)
    .filter(([name]) => known === true || Object.hasOwn(known, name))
    .map(([name, item]) => `${JSON.stringify(name)}:${encode(item, known === true || known[name])}`)
  return `{${members}}`
}
