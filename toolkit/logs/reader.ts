/**
 * Turns encrypted lines back into the containers' output. The host writes this input: it may drop,
 * repeat and reorder lines, and add its own.
 * @module
 */
import { type Piece, parsePiece, WALLET_MARKER } from '../../helper/logs/line.ts'
import { createDecrypter } from './decrypt.ts'
import { type Entry, readText } from './entries.ts'
import { MAX_LINE_BYTES } from './input.ts'

/** Container runs whose position is kept. The one that was silent longest is evicted. */
const MAX_STREAMS = 2048
/** Separate ranges of one run's output that are known to be printed. The oldest is evicted. */
const MAX_RANGES = 128
/** Of the unfinished lines of all runs together. Above it, a line is split. */
const MAX_UNFINISHED_BYTES = 16 * 1024 * 1024
const WALLET_LINE = new RegExp(`^${WALLET_MARKER}([0-9a-f]{296})\\n`)
const NOTHING = Buffer.alloc(0)

export type LogSink = {
  /** One line of output, without its line feed. */
  line: (text: string) => void
  notice: (text: string) => void
  /** The unverified proof of the wallet, which is no output of the container. */
  proof?: (hex: string) => void
}

export type LogCounts = { decrypted: number; unreadable: number; plain: number }

export type LogReader = {
  add: (entry: Entry) => void
  /** For one line of `kubectl logs`. */
  read: (line: string) => void
  end: () => LogCounts
}

type Range = readonly [start: number, end: number]
/**
 * `rest` is the start of a line whose end is in a later piece. Its `prefix` is a copy, because a substring
 * would keep a whole chunk of the input in memory.
 */
type Stream = { next: number; printed: Range[]; prefix: Buffer; rest: Buffer }

export function createLogReader(identities: readonly string[], sink: LogSink): LogReader {
  const decrypt = createDecrypter(identities)
  const streams = new Map<string, Stream>()
  const counts: LogCounts = { decrypted: 0, unreadable: 0, plain: 0 }
  let unfinished = 0

  function setRest(stream: Stream, rest: Buffer, prefix = ''): void {
    unfinished += rest.length - stream.rest.length
    stream.rest = rest.length > 0 ? Buffer.from(rest) : NOTHING
    stream.prefix = rest.length > 0 ? Buffer.from(prefix) : NOTHING
  }

  function flush(stream: Stream): void {
    if (stream.rest.length > 0) sink.line(`${stream.prefix}${stream.rest}`)
    setRest(stream, NOTHING)
  }

  function streamOf(id: string): Stream {
    const stream = streams.get(id) ?? { next: 0, printed: [], prefix: NOTHING, rest: NOTHING }
    streams.delete(id)
    streams.set(id, stream)
    for (const [oldId, old] of streams) {
      if (streams.size <= MAX_STREAMS) break
      flush(old)
      streams.delete(oldId)
    }
    return stream
  }

  function print({ stream: id, offset, bytes }: Piece, prefix: string): void {
    const stream = streamOf(id)
    const next = offset + bytes.length
    if (stream.printed.some(([start, end]) => start <= offset && next <= end)) return
    stream.printed = withRange(stream.printed, [offset, next])
    if (offset !== stream.next) {
      flush(stream)
      sink.notice(prefix + describeGap(stream.next, offset))
    }
    stream.next = next
    const [walletLine = '', proof] =
      (offset === 0 && WALLET_LINE.exec(bytes.toString('latin1'))) || []
    if (proof !== undefined) sink.proof?.(proof)
    const own = proof === undefined ? bytes : bytes.subarray(walletLine.length)
    const text = stream.rest.length > 0 ? Buffer.concat([stream.rest, own]) : own
    const end = text.lastIndexOf('\n')
    if (end >= 0)
      for (const line of text.toString('utf8', 0, end).split('\n')) sink.line(prefix + line)
    setRest(stream, text.subarray(end + 1), prefix)
    if (stream.rest.length >= MAX_LINE_BYTES || unfinished > MAX_UNFINISHED_BYTES) flush(stream)
  }

  function add(entry: Entry): void {
    if ('plain' in entry) {
      if (entry.plain.trim() !== '') counts.plain++
      sink.line(entry.plain)
      return
    }
    const message = decrypt(Buffer.from(entry.base64, 'base64'))
    const piece = message && parsePiece(message)
    counts[piece === undefined ? 'unreadable' : 'decrypted']++
    if (piece !== undefined) print(piece, entry.prefix)
    // Reported at once, because the input never ends with --follow.
    else if (counts.unreadable === 1) sink.notice('cannot decrypt a line')
  }

  return {
    add,
    read: (line) => readText(line).forEach(add),
    end() {
      for (const stream of streams.values()) flush(stream)
      return counts
    },
  }
}

function withRange(ranges: readonly Range[], added: Range): Range[] {
  const touches = ([start, end]: Range): boolean => start <= added[1] && added[0] <= end
  const bounds = [added, ...ranges.filter(touches)].flat()
  const others = ranges.filter((range) => !touches(range)).slice(1 - MAX_RANGES)
  return [...others, [Math.min(...bounds), Math.max(...bounds)]]
}

function describeGap(expected: number, offset: number): string {
  if (offset < expected)
    return `what follows is out of order (byte ${offset}); export the oldest record first`
  return expected === 0
    ? `the first ${offset} bytes of this container’s output are not in the input`
    : `${offset - expected} bytes are missing here`
}
