/** Turns the bytes of a log file into lines, as they arrive. @module */
import { pipeline, Readable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import { createGunzip } from 'node:zlib'
import { LINE_MARKER } from '../../helper/logs/line.ts'
import { detectEncoding } from '../../sdk/node/text.ts'

/** A longer line of plain text, or of a container's output, is split. */
export const MAX_LINE_BYTES = 1024 * 1024

type Chunks = AsyncIterable<Uint8Array>
/** A line without its ending or, if `isCut`, a part of a long line that continues in the next segment. */
export type Segment = { text: string; isCut: boolean }

/** Reads UTF-8 and UTF-16, which PowerShell's `>` writes, with or without gzip. */
export async function* decodeChunks(input: Chunks): AsyncGenerator<string> {
  let [head, chunks] = await peek(input)
  if (head[0] === 0x1f && head[1] === 0x8b)
    // An error reaches the reader of the last stream.
    [head, chunks] = await peek(pipeline(Readable.from(chunks), createGunzip(), () => {}))
  const encoding = detectEncoding(head)
  // StringDecoder needs half the memory for ASCII.
  const [utf8, utf16] = [new StringDecoder(), new TextDecoder(encoding)]
  for await (const chunk of chunks)
    yield encoding === 'utf-8' ? utf8.write(chunk) : utf16.decode(chunk, { stream: true })
  yield utf8.end() + utf16.decode()
}

/** @returns At least the first two bytes, if there are that many, and all chunks. */
async function peek(chunks: Chunks): Promise<[Uint8Array, Chunks]> {
  const iterator = chunks[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  while (head.length < 2) {
    const { done, value } = await iterator.next()
    if (done) break
    head = Buffer.concat([head, value])
  }
  async function* all(): AsyncGenerator<Uint8Array> {
    try {
      yield head
      yield* { [Symbol.asyncIterator]: () => iterator }
    } finally {
      await iterator.return?.()
    }
  }
  return [head, all()]
}

/**
 * Lines end with LF, CRLF or CR. A long line is never cut inside a ciphertext.
 * @param wantsParts - Whether the reader takes the start of a line at once, as inside a JSON document.
 * @returns The segments that each chunk completes.
 */
export async function* splitLines(
  chunks: AsyncIterable<string> | Iterable<string>,
  wantsParts: () => boolean,
): AsyncGenerator<Segment[]> {
  const whole = (text: string): Segment => ({ text: text.replace(/^\ufeff+/, ''), isCut: false })
  let rest = ''
  let isAfterCr = false
  let isInLine = false
  for await (const chunk of chunks) {
    if (chunk === '') continue
    const lines = chunk.slice(isAfterCr && chunk.startsWith('\n') ? 1 : 0).split(/\r\n?|\n/)
    isAfterCr = chunk.endsWith('\r')
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ''
    const segments = lines.map(whole)
    isInLine &&= lines.length === 0
    if (rest.length >= MAX_LINE_BYTES || (isInLine && wantsParts())) {
      const marker = rest.lastIndexOf(LINE_MARKER)
      const isNear = marker >= 0 && rest.length - marker < MAX_LINE_BYTES / 2
      const end = isNear ? marker : Math.max(0, rest.length - LINE_MARKER.length)
      segments.push({ ...whole(rest.slice(0, end)), isCut: true })
      rest = rest.slice(end)
      isInLine = true
    }
    yield segments
  }
  if (rest !== '') yield [whole(rest)]
}
