/**
 * Joins the chunks of a stream as they arrive. The sender decides how many chunks there are: a list
 * of one-byte chunks takes a hundred times their size, and overflows the stack as arguments.
 * @module
 */

export type ByteCollector = {
  append: (chunk: Uint8Array) => void
  /** A copy of all bytes so far. */
  bytes: () => Uint8Array
}

export function createByteCollector(): ByteCollector {
  let buffer = new Uint8Array()
  let size = 0
  return {
    append: (chunk) => {
      if (size + chunk.length > buffer.length) {
        const larger = new Uint8Array(Math.max(size + chunk.length, 2 * buffer.length))
        larger.set(buffer)
        buffer = larger
      }
      buffer.set(chunk, size)
      size += chunk.length
    },
    bytes: () => buffer.slice(0, size),
  }
}
