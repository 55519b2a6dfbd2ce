/**
 * The initdata of a key request. A request of 30 KB can hold 8 MiB of TOML, so the text is parsed
 * only after its hash has matched REPORT_DATA, the launch and the release's pins.
 * @module
 */
import type { BoundInitdata, NamedInitdata } from '../../certs/binding/launch.ts'
import type { Check } from '../../certs/evidence/types.ts'
import {
  ALGORITHMS,
  type DecodedInitdata,
  digestBy,
  looksEncoded,
  parseDecoded,
} from '../../policy/initdata/parse.ts'
import type { Initdata, InitdataAlgorithm } from '../../policy/types.ts'
import { EigenxError, inputTooLarge, isEigenxError } from '../../sdk/errors.ts'
import { memoize } from '../../sdk/memoize.ts'
import { createInitdataCache } from './initdata-cache.ts'
import type { DecisionTrail } from './trail.ts'
import type { AttestedInitdata, EvidenceDeps } from './types.ts'

/** Initdata that is not in the cache counts as further requests of its sender, beyond an ordinary size. */
const ORDINARY_INITDATA_BYTES = 64 * 1024
const INITDATA_BYTES_PER_REQUEST = 4 * 1024
/** Half again what a pod's annotations can hold. Crafted gzip costs time without giving any output. */
export const MAX_COMPRESSED_INITDATA = 384 * 1024
const HEADER_BYTES = 1024

/** @throws EigenxError INITDATA_MISMATCH */
type Bind = (initdata: NamedInitdata, checks: Check[]) => BoundInitdata

export const initdataCache = createInitdataCache()
type Refusal = { refusal: string; details: EigenxError<'INITDATA_INVALID'>['details'] }
const parseOnce = memoize((decoded: DecodedInitdata): Initdata | Refusal => {
  try {
    return parseDecoded(decoded)
  } catch (error) {
    if (!isEigenxError(error, 'INITDATA_INVALID')) throw error
    // Not the error itself: its stack holds the callers' closures, and so the whole request.
    return { refusal: error.shortMessage, details: error.details }
  }
})

/** @throws EigenxError INITDATA_INVALID, INPUT_TOO_LARGE */
export function readInitdata(
  { caller = '', charge }: Pick<EvidenceDeps, 'caller' | 'charge'>,
  received: Uint8Array,
): DecodedInitdata {
  if (received.length > MAX_COMPRESSED_INITDATA && looksEncoded(received)) {
    const message = `the compressed initdata is larger than ${MAX_COMPRESSED_INITDATA} bytes`
    throw inputTooLarge('initdata', 'initdata', MAX_COMPRESSED_INITDATA, message)
  }
  return initdataCache.read(received, (bytes) => {
    const requests = Math.floor((bytes - ORDINARY_INITDATA_BYTES) / INITDATA_BYTES_PER_REQUEST)
    if (requests > 0) charge?.(caller, requests)
  })
}

/**
 * The launch holds a digest by the algorithm that the document declares. Without parsing, any
 * algorithm may match; `parse` then requires the declared one.
 * @throws EigenxError INITDATA_MISMATCH
 */
export function bindUnparsed(
  decoded: DecodedInitdata,
  trail: DecisionTrail,
  bind: Bind,
): { bound: BoundInitdata; initdata: AttestedInitdata } {
  const { algorithm, bound } = bindByAnyAlgorithm(decoded, trail, bind)
  const parse = (): Initdata => {
    const parsed = parseOnce(decoded)
    if ('refusal' in parsed) {
      trail.enter('initdata')
      throw new EigenxError('INITDATA_INVALID', parsed.refusal, parsed.details)
    }
    if (parsed.algorithm === algorithm) return parsed
    const { step } = trail
    trail.enter('binding')
    bind(parsed, trail.checks)
    trail.enter(step)
    return parsed
  }
  let known: Initdata | undefined
  const { sha384, toml } = decoded
  return { bound, initdata: { sha384, toml, parse: () => (known ??= parse()) } }
}

function bindByAnyAlgorithm(
  decoded: DecodedInitdata,
  trail: DecisionTrail,
  bind: Bind,
): { algorithm: InitdataAlgorithm; bound: BoundInitdata } {
  let refusal: { error: unknown; checks: Check[] } | undefined
  for (const algorithm of new Set([guessAlgorithm(decoded), ...ALGORITHMS])) {
    const checks: Check[] = []
    try {
      const bound = bind({ algorithm, digest: digestBy(algorithm, decoded) }, checks)
      trail.checks.push(...checks)
      return { algorithm, bound }
    } catch (error) {
      refusal ??= { error, checks }
    }
  }
  trail.checks.push(...(refusal?.checks ?? []))
  throw refusal?.error
}

/** Only decides which algorithm is tried first, and is named in a refusal. */
const guessAlgorithm = memoize(({ toml }: DecodedInitdata): InitdataAlgorithm => {
  const header = Buffer.from(toml.subarray(0, HEADER_BYTES)).toString('latin1')
  const [, name] = /^algorithm ?= ?["'](sha\d{3})/m.exec(header) ?? []
  return ALGORITHMS.find((known) => known === name) ?? 'sha384'
})
