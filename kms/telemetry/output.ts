/**
 * Where a log goes: standard output that never holds the operator up.
 *
 * A disk can be full and a reader can stall. Lines then wait in memory up to a bound; what comes
 * beyond it is lost, and a record of the gap says how much.
 * @module
 */
import { writeSync } from 'node:fs'
import type { DestinationStream } from 'pino'

const MAX_WAITING_BYTES = 1_048_576
const RETRY_MS = 100
/** So many retries keep a process that has nothing else to do alive for its last lines. */
const LAST_RETRIES = 10

/** @param write - Writes what it can at once, and throws where that is nothing. */
export function createOutput(write: (bytes: Uint8Array) => number): DestinationStream & {
  /** Tries at once to write what waits. */
  flush(): void
} {
  const waiting: Uint8Array[] = []
  let bytes = 0
  let lost = 0
  let failures = 0
  let retry: NodeJS.Timeout | undefined
  const add = (line: string): void => {
    const encoded = Buffer.from(line)
    waiting.push(encoded)
    bytes += encoded.length
  }
  const flush = (): void => {
    clearTimeout(retry)
    retry = undefined
    try {
      for (let [next] = waiting; next !== undefined; [next] = waiting) {
        const written = write(next)
        bytes -= written
        if (written < next.length) waiting[0] = next.subarray(written)
        else waiting.shift()
        if (waiting.length === 0 && lost > 0) {
          add(gapRecord(lost))
          lost = 0
        }
      }
      failures = 0
    } catch {
      failures += 1
      retry = setTimeout(flush, RETRY_MS)
      if (failures > LAST_RETRIES) retry.unref()
    }
  }
  return {
    write: (line) => {
      // From the first loss on all are lost until the rest is written: one gap, not many.
      if (lost > 0 || bytes > MAX_WAITING_BYTES) lost += 1
      else add(line)
      if (retry === undefined) flush()
    },
    flush,
  }
}

function gapRecord(lost: number): string {
  const time = new Date().toISOString()
  const msg = `${lost} records were lost here, because the log could not be written`
  return `${JSON.stringify({ level: 'error', time, event: 'log-gap', lost, msg })}\n`
}

let standardOutput: DestinationStream | undefined

/** One for the whole process. */
export function createStandardOutput(): DestinationStream {
  if (standardOutput !== undefined) return standardOutput
  // Who looks at `process.stdout` gets a pipe that refuses what it has no room for; else it blocks.
  const { fd } = process.stdout
  const output = createOutput((bytes) => writeSync(fd, bytes))
  process.once('exit', output.flush)
  standardOutput = output
  return output
}
