/**
 * Bounds what a server sends around a response's body: headers, interim responses, chunk sizes and
 * trailers. A one-byte chunk costs as much CPU time as a kilobyte of body.
 * @module
 */
import type { ClientRequest } from './connection.ts'

/** Twice Node's limit for headers. */
const MAX_FRAMING_BYTES = 32 * 1024
/** Each 8 bytes of body allow one more byte of framing. */
const BODY_BYTES_PER_FRAMING_BYTE = 8
/** Node hides the header of a TLS record, but reports each record as one read. */
const RECORD_HEADER_BYTES = 5

/** @param bodyBytes - How much of the body has been parsed. */
export function limitFraming(
  outgoing: ClientRequest,
  bodyBytes: () => number,
  onExceeded: (limit: number) => void,
): void {
  let received = 0
  const count = ({ length }: Uint8Array): void => {
    received += length + RECORD_HEADER_BYTES
    const body = bodyBytes()
    const limit = MAX_FRAMING_BYTES + Math.floor(body / BODY_BYTES_PER_FRAMING_BYTE)
    if (received - body > limit) onExceeded(limit)
  }
  // Node's parser listens already, so `count` sees each read after the parser.
  outgoing.once('socket', (socket) => {
    socket.off('data', closeIdle).on('data', count)
    outgoing.once('close', () => socket.off('data', count).on('data', closeIdle))
  })
}

/** Node would read and discard whatever arrives on an idle connection. */
function closeIdle(this: { destroy(): void }): void {
  this.destroy()
}
