/**
 * Bounds what Node reads of one request, whoever responds to it. Node reads the rest of a body after
 * the response, also after its own 417 and 503, and a handler sees none of a chunk's framing.
 * @module
 */
import { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { MAX_BODY_CHUNKS } from './limits.ts'

/** Twice the limits of a body, so that a client just above them can still read its refusal. */
const MAX_REQUEST_BYTES = 4 * 1024 * 1024
const MAX_REQUEST_CHUNKS = 2 * MAX_BODY_CHUNKS

/** Closes the connection of a request that exceeds a limit. */
export class BoundedRequest extends IncomingMessage {
  readonly #connection: Socket
  readonly #maxBytesRead: number
  #chunks = 0

  constructor(socket: Socket) {
    super(socket)
    this.#connection = socket
    this.#maxBytesRead = socket.bytesRead + MAX_REQUEST_BYTES
  }

  override push(chunk: unknown, encoding?: BufferEncoding): boolean {
    if (++this.#chunks > MAX_REQUEST_CHUNKS || this.#connection.bytesRead > this.#maxBytesRead)
      this.#connection.destroy()
    return super.push(chunk, encoding)
  }

  /** Node calls this for a body that nobody has read. Its own method would bypass `push`. */
  _dump(): void {
    this.resume()
  }
}
