/**
 * Input and output streams of the storage. An input is attached at once, so that none of its data or
 * errors is missed, and is closed however the output ends.
 * @module
 */
import { Readable } from 'node:stream'
import { utf8ToBytes } from '../bytes.ts'
import { requestInvalid } from '../errors.ts'

/** Text is encoded as UTF-8. */
export type StorageData = string | Uint8Array | AsyncIterable<Uint8Array | string>

export type Source = AsyncIterable<Uint8Array> & { close(): void }

/** A value up to this size holds no file or connection once `get` has returned. */
const READ_AHEAD_BYTES = 256 * 1024

/** Inputs seen before. A retry with an exhausted generator must not store an empty value. */
const seen = new WeakSet<object>()
/** Closes the input of a stream that was dropped unread. */
const dropped = new FinalizationRegistry<Source>((source) => source.close())

/** Iterating it throws REQUEST_INVALID for anything but text and bytes, or a consumed stream. */
export function openSource(data: StorageData): Source {
  const isWhole = typeof data === 'string' || data instanceof Uint8Array
  let wasRead = false
  const chunks = (async function* (): AsyncGenerator<unknown, void> {
    if (isWhole) return yield data
    if (!isIterable(data)) throw notData()
    wasRead = isDisturbed(data)
    if ('next' in data) seen.add(data)
    yield* data
  })()
  const first = chunks.next()
  // Thrown again where it is awaited.
  first.catch(() => undefined)
  return {
    close: () => void chunks.return().catch(() => undefined),
    async *[Symbol.asyncIterator]() {
      let step = await first
      if (step.done && wasRead) throw requestInvalid('data', 'the stream was already read')
      for (; !step.done; step = await chunks.next()) yield toBytes(step.value)
    },
  }
}

/** Takes ownership of `stream`, and releases it early if it is short. */
export async function readAhead(stream: Readable): Promise<Source> {
  const chunks: AsyncIterator<Uint8Array> = stream[Symbol.asyncIterator]()
  const head: Uint8Array[] = []
  for (let size = 0; size <= READ_AHEAD_BYTES; ) {
    const step = await chunks.next()
    if (step.done) break
    head.push(step.value)
    size += step.value.length
  }
  return {
    close: () => void stream.destroy(),
    async *[Symbol.asyncIterator]() {
      yield* head.splice(0)
      yield* { [Symbol.asyncIterator]: () => chunks }
    },
  }
}

/** `Readable.from` would not close `source` before the first read or during a stalled one. */
export function toReadable(source: Source, output: AsyncGenerator<Uint8Array, void>): Readable {
  const stream: Readable = new Readable({
    read: () => {
      output.next().then(
        (step) => stream.push(step.done ? null : step.value),
        (error: Error) => stream.destroy(error),
      )
    },
    destroy: (error, done) => {
      dropped.unregister(source)
      source.close()
      output.return().catch(() => undefined)
      done(error)
    },
  })
  dropped.register(stream, source, source)
  return stream
}

function isIterable(data: unknown): boolean {
  if (typeof data !== 'object' || data === null || ArrayBuffer.isView(data)) return false
  return Symbol.asyncIterator in data || Symbol.iterator in data
}

function isDisturbed(data: object): boolean {
  const stream = data as Readable
  return seen.has(data) || stream.readableEnded === true || Readable.isDisturbed(stream)
}

function toBytes(chunk: unknown): Uint8Array {
  if (typeof chunk === 'string') return utf8ToBytes(chunk)
  if (chunk instanceof Uint8Array) return chunk
  throw notData()
}

function notData(): Error {
  return requestInvalid('data', 'data must be a string, a Uint8Array or a stream of those', {
    hint: 'Serialise objects first, for example with JSON.stringify.',
  })
}
