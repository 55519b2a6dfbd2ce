/** Serves the reads and writes of one connection. @module */
import type { Duplex } from 'node:stream'
import { receive } from '../network/receive.ts'
import {
  MAX_DATA_BYTES,
  parseRequest,
  REPLY_BYTES,
  REQUEST_BYTES,
  type Request,
  writeReply,
} from '../network/wire.ts'
import type { Store } from './store.ts'

const MAX_PENDING = 16

/** A request keeps its buffer until its reply is sent, so these bound the server's memory. */
export const allocateBuffers = (): Buffer[] =>
  Array.from({ length: MAX_PENDING }, () => Buffer.alloc(REPLY_BYTES + MAX_DATA_BYTES))

export type Transmission = {
  store: Store
  /** For one connection at a time. */
  buffers: readonly Buffer[]
  onRequest(): void
  /** The claim has failed. The request gets no reply, so the guest repeats it on a new connection. */
  onFailure(error: unknown): void
}

/** @returns Once the connection has ended, and none of its writes is still under way. */
export async function transmit(socket: Duplex, transmission: Transmission): Promise<void> {
  const { store, onRequest, onFailure } = transmission
  const [free, pending] = [[...transmission.buffers], new Set<Promise<void>>()]
  const head = Buffer.alloc(REQUEST_BYTES)
  const dataOf = (buffer: Buffer, { length }: Request): Buffer =>
    buffer.subarray(REPLY_BYTES, REPLY_BYTES + length)
  let onFree = (): void => undefined

  async function perform(request: Request, buffer: Buffer): Promise<void> {
    const { isWrite, offset, length } = request
    await store[isWrite ? 'write' : 'read'](dataOf(buffer, request), offset)
    writeReply(buffer, request)
    const reply = buffer.subarray(0, REPLY_BYTES + (isWrite ? 0 : length))
    await new Promise((resolve) => socket.write(reply, resolve))
  }

  async function takeBuffer(): Promise<Buffer> {
    for (;;) {
      const buffer = free.pop()
      if (buffer !== undefined) return buffer
      await new Promise<void>((resolve) => {
        onFree = resolve
      })
    }
  }

  async function serveRequests(): Promise<void> {
    for (;;) {
      const buffer = await takeBuffer()
      const request = parseRequest(await receive(socket, head), store.lease().diskBytes)
      if (request === undefined) return
      if (request.isWrite) await receive(socket, dataOf(buffer, request))
      onRequest()
      const performed = perform(request, buffer)
        .catch((error) => {
          socket.destroy()
          onFailure(error)
        })
        .finally(() => {
          pending.delete(performed)
          free.push(buffer)
          onFree()
        })
      pending.add(performed)
    }
  }

  await serveRequests().catch(() => undefined)
  socket.destroy()
  await Promise.all(pending)
}
