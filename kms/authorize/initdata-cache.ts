/** Decoded initdata by digest: all pods of a release send the same bytes. @module */
import { createHash } from 'node:crypto'
import { type DecodedInitdata, decodeInitdata } from '../../policy/initdata/parse.ts'
import { MAX_INITDATA_DECODED } from '../../policy/types.ts'

/** Of source text: some 400 ordinary releases. The parsed form takes a few times as much. */
const MAX_BYTES = 16 * 1024 * 1024
/** Charged for each entry, so that tiny ones are bounded too. */
const OVERHEAD_BYTES = 4096
/** No entry may take more than this fraction of the cache. */
const LARGEST_FRACTION = 1 / 32

/** DEFLATE's largest ratio. */
const MAX_EXPANSION = 1032

/**
 * @returns `decodeInitdata` behind an LRU cache. After a miss, `onDecoded` gets the decoded size, or
 *   an upper bound if decoding failed.
 */
export function createInitdataCache(
  maxBytes: number = MAX_BYTES,
): (received: Uint8Array, onDecoded?: (bytes: number) => void) => DecodedInitdata {
  const entries = new Map<string, DecodedInitdata>()
  let bytes = 0
  return (received, onDecoded) => {
    const digest = createHash('sha256').update(received).digest('hex')
    const initdata = entries.get(digest) ?? decode(received, onDecoded)
    if (sizeOf(initdata) > LARGEST_FRACTION * maxBytes) return initdata
    if (!entries.delete(digest)) bytes += sizeOf(initdata)
    entries.set(digest, initdata)
    for (const [oldest, evicted] of entries) {
      if (bytes <= maxBytes) break
      entries.delete(oldest)
      bytes -= sizeOf(evicted)
    }
    return initdata
  }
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
