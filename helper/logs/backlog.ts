/** The newest output of a container that the host has not read yet. Pure. @module */
import { MAX_PIECE_BYTES, type Piece } from './line.ts'

/** When it is full, the oldest bytes are dropped: the last lines before a crash matter most. */
export function createBacklog(capacity: number) {
  // A page of it takes memory only once it is written.
  const ring = Buffer.allocUnsafeSlow(capacity)
  const piece = Buffer.allocUnsafeSlow(MAX_PIECE_BYTES)
  let offset = 0
  let start = 0
  let size = 0
  const skip = (count: number): void => {
    offset += count
    size -= count
    start = size === 0 ? 0 : (start + count) % capacity
  }
  return {
    size: (): number => size,
    push(bytes: Buffer): void {
      const kept = bytes.subarray(-capacity)
      skip(Math.max(0, size + kept.length - capacity))
      offset += bytes.length - kept.length
      const copied = kept.copy(ring, (start + size) % capacity)
      kept.copy(ring, 0, copied)
      size += kept.length
    },
    /** The oldest bytes, valid until the next call. They end with a line if they contain one. */
    take(): Omit<Piece, 'stream'> {
      const most = Math.min(size, MAX_PIECE_BYTES)
      const copied = ring.copy(piece, 0, start, Math.min(capacity, start + most))
      ring.copy(piece, copied, 0, most - copied)
      const length = piece.subarray(0, most).lastIndexOf('\n') + 1 || most
      const taken = { offset, bytes: piece.subarray(0, length) }
      skip(length)
      return taken
    },
  }
}
