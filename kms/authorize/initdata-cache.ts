/** Decoded initdata by digest: all pods of a release send the same bytes. @module */
import { createHash } from 'node:crypto'
import { type DecodedInitdata, decodeInitdata } from '../../policy/initdata/parse.ts'
import { MAX_INITDATA_DECODED } from '../../policy/types.ts'

/** Of source text and results: some 300 ordinary releases. The parsed files add up to twice their text. */
const MAX_BYTES = 16 * 1024 * 1024
/** Charged for each entry, so that tiny ones are bounded too. */
const OVERHEAD_BYTES = 4096
/** No entry's text may take more than this fraction of the cache. */
const LARGEST_FRACTION = 1 / 32

/** DEFLATE's largest ratio. */
const MAX_EXPANSION = 1032

export type InitdataCache = {
  /**
   * `decodeInitdata` behind an LRU cache. After a miss, `onDecoded` gets the decoded size, or an
   * upper bound if decoding failed.
   */
  read: (received: Uint8Array, onDecoded?: (bytes: number) => void) => DecodedInitdata
  /** Counts a result that lives as long as this initdata. An analysis can be 17 times its text. */
  addResult: (initdata: Pick<DecodedInitdata, 'received'>, result: unknown) => void
}

export function createInitdataCache(maxBytes: number = MAX_BYTES): InitdataCache {
  const entries = new Map<string, { initdata: DecodedInitdata; bytes: number }>()
  let total = 0
  const grow = (entry: { bytes: number }, bytes: number): void => {
    entry.bytes += bytes
    total += bytes
    for (const [oldest, evicted] of entries) {
      if (total <= maxBytes) break
      entries.delete(oldest)
      total -= evicted.bytes
    }
  }
  return {
    read: (received, onDecoded) => {
      const key = keyOf(received)
      const entry = entries.get(key) ?? { initdata: decode(received, onDecoded), bytes: 0 }
      const bytes = sizeOf(entry.initdata)
      if (bytes > LARGEST_FRACTION * maxBytes) return entry.initdata
      const wasCached = entries.delete(key)
      entries.set(key, entry)
      if (!wasCached) grow(entry, bytes)
      return entry.initdata
    },
    addResult: ({ received }, result) => {
      const entry = entries.get(keyOf(received))
      if (entry !== undefined) grow(entry, estimateBytes(result))
    },
  }
}

const keyOf = (received: Uint8Array): string => createHash('sha256').update(received).digest('hex')

/** Of plain data, with 32 bytes for each value's header and reference. */
function estimateBytes(value: unknown): number {
  if (typeof value === 'string') return 32 + value.length
  return Object.values(value ?? {}).reduce<number>((sum, item) => sum + estimateBytes(item), 32)
}

function decode(received: Uint8Array, onDecoded?: (bytes: number) => void): DecodedInitdata {
  let decoded: DecodedInitdata | undefined
  try {
    decoded = decodeInitdata(received)
    return decoded
  } finally {
    onDecoded?.(
      decoded?.toml.length ?? Math.min(MAX_EXPANSION * received.length, MAX_INITDATA_DECODED),
    )
  }
}

const sizeOf = ({ toml, received }: DecodedInitdata): number =>
  toml.length + received.length + OVERHEAD_BYTES
