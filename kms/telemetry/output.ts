/**
 * Non-blocking log output.
 *
 * A disk can fill up and a reader can stall. Lines are then buffered in memory up to a limit.
 * Further lines are dropped, and a `log-gap` record says how many.
 * @module
 */
import { writeSync } from 'node:fs'
import type { DestinationStream } from 'pino'
import { errorCode } from '../../sdk/error-code.ts'

const MAX_WAITING_BYTES = 1_048_576
const RETRY_MS = 100
/** An otherwise idle process stays alive for this many retries, to write its last lines. */
const LAST_RETRIES = 10
/** A working reader may leave its pipe full for a moment. */
const MAX_STALL_MS = 5_000
/** How long a loss is reported, so that an alert can fire after a short fault. */
const LOSS_REPORT_MS = 900_000

export type OutputHealth = {
  /** The error code, while nothing can be written. */
  failure?: string | undefined
  /** The number of lines in the last gap, if that gap is recent. */
  recentlyLost: number
}

type Output = DestinationStream & {
  /** Tries to write the buffered lines now. */
  flush(): void
  health(): OutputHealth
}

/**
 * @param write - Writes as much as it can without blocking, and throws if that is nothing.
 * @param clock - Monotonic milliseconds.
 */
export function createOutput(
  write: (bytes: Uint8Array) => number,
  clock: () => number = () => performance.now(),
): Output {
  const buffered: Uint8Array[] = []
  let bytes = 0
  let lost = 0
  let failures = 0
  let stall: { code: string; sinceMs: number } | undefined
  let gap = { lost: 0, atMs: 0 }
  let retry: NodeJS.Timeout | undefined
  const add = (line: string): void => {
    const encoded = Buffer.from(line)
    buffered.push(encoded)
    bytes += encoded.length
  }
  const flush = (): void => {
    clearTimeout(retry)
    retry = undefined
    try {
      for (let [next] = buffered; next !== undefined; [next] = buffered) {
        const written = write(next)
        stall = undefined
        bytes -= written
        if (written < next.length) buffered[0] = next.subarray(written)
        else buffered.shift()
        if (buffered.length === 0 && lost > 0) {
          add(gapRecord(lost))
          lost = 0
        }
      }
      failures = 0
    } catch (error) {
      stall = { code: errorCode(error) ?? 'unknown', sinceMs: stall?.sinceMs ?? clock() }
      failures += 1
      retry = setTimeout(flush, RETRY_MS)
      if (failures > LAST_RETRIES) retry.unref()
    }
  }
  return {
    write: (line) => {
      // After the first dropped line, drop all until the buffer is empty. That makes one gap, not
      // many.
      if (lost > 0 || bytes > MAX_WAITING_BYTES) gap = { lost: ++lost, atMs: clock() }
      else add(line)
      if (retry === undefined) flush()
    },
    flush,
    health: () => {
      const isBrief = stall?.code === 'EAGAIN' && clock() - stall.sinceMs < MAX_STALL_MS
      return {
        failure: isBrief ? undefined : stall?.code,
        recentlyLost: clock() - gap.atMs < LOSS_REPORT_MS ? gap.lost : 0,
      }
    },
  }
}

function gapRecord(lost: number): string {
  const time = new Date().toISOString()
  const msg = `${lost} records were lost here, because the log could not be written`
  return `${JSON.stringify({ level: 'error', time, event: 'log-gap', lost, msg })}\n`
}

let standardOutput: Output | undefined

export const standardOutputHealth = (): OutputHealth =>
  standardOutput?.health() ?? { recentlyLost: 0 }

/** One for the whole process. */
export function createStandardOutput(): DestinationStream {
  if (standardOutput !== undefined) return standardOutput
  // Accessing `process.stdout` makes a pipe non-blocking. Otherwise a full pipe would block the
  // write.
  const { fd } = process.stdout
  const output = createOutput((bytes) => writeSync(fd, bytes))
  process.once('exit', output.flush)
  standardOutput = output
  return output
}
