/** Parsed initdata by digest: all pods of a release send the same bytes. @module */
import { createHash } from 'node:crypto'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'

/** Of source text: some 400 ordinary releases. The parsed form takes a few times as much. */
const MAX_BYTES = 16 * 1024 * 1024
/** Charged for each entry, so that tiny ones are bounded too. */
const OVERHEAD_BYTES = 4096
/** No entry may take more than this fraction of the cache. */
const LARGEST_FRACTION = 1 / 32

/** @returns `parseInitdata` behind an LRU cache. */
export function createInitdataCache(
  maxBytes: number = MAX_BYTES,
): (received: Uint8Array) => Initdata {
  const entries = new Map<string, Initdata>()
  let bytes = 0
  return (received) => {
    const digest = createHash('sha256').update(received).digest('hex')
    const initdata = entries.get(digest) ?? parseInitdata(received)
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

const sizeOf = ({ toml, received }: Initdata): number =>
  toml.length + received.length + OVERHEAD_BYTES
