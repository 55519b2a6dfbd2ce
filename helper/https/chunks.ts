/**
 * Bounds the memory of a stream that arrives in tiny pieces. Node's backpressure counts bytes, but each
 * queued piece costs several hundred bytes more.
 * @module
 */
import { type Readable, Writable } from 'node:stream'

const JOINED_BYTES = 4096
const MAX_PARTS = 32

/** Joins the pieces of one read, and those that arrive while nobody reads `source`. */
export function joinChunks(source: Readable): Readable {
  // The parser pushes all pieces of a read at once, so a Transform would come too late.
  const push = source.push.bind(source)
  const parts: Buffer[] = []
  let size = 0
  function flush(): void {
    size = 0
    if (parts.length > 0) push(parts.length === 1 ? parts.pop() : Buffer.concat(parts.splice(0)))
  }
  const flushIfRead = () => source.readableFlowing && flush()
  source.push = (chunk: Buffer | null) => {
    if (chunk === null) {
      flush()
      return push(null)
    }
    parts.push(chunk)
    size += chunk.length
    if (size >= JOINED_BYTES) flush()
    else if (parts.length === 1) setImmediate(flushIfRead)
    else if (parts.length >= MAX_PARTS) parts.push(Buffer.concat(parts.splice(0)))
    return source.readableLength < source.readableHighWaterMark
  }
  return source.on('resume', flushIfRead)
}

/** Pauses the source during each write, so that pieces wait where `joinChunks` joins them. */
export const oneWriteAtATime = (target: Writable): Writable =>
  new Writable({
    highWaterMark: 1,
    // The target reports its own errors.
    write: (chunk, _, done) => void target.write(chunk, () => done()),
    final: (done) => void target.end(() => done()),
  })
