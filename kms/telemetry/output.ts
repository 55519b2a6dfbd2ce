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
  let bufferedBytes = 0
  /** Dropped lines that no `log-gap` record reports yet. */
  let droppedLines = 0
  /** For `health`, which still reports a gap after its record is written. */
  let lastGap = { lost: 0, atMs: 0 }

  let failedFlushes = 0
  /** While writes fail: the latest error code, and the time of the first failure. */
  let stall: { code: string; sinceMs: number } | undefined
  let retryTimer: NodeJS.Timeout | undefined

  const enqueue = (line: string): void => {
    const encoded = Buffer.from(line)
    buffered.push(encoded)
    bufferedBytes += encoded.length
  }

  /** Writes the buffer, then a record of any gap. Throws once `write` can take no more. */
  const drain = (): void => {
    while (buffered[0] !== undefined) {
      const line: Uint8Array = buffered[0]
      const written = write(line)
      stall = undefined
      bufferedBytes -= written
      if (written < line.length) buffered[0] = line.subarray(written)
      else buffered.shift()

      if (buffered.length === 0 && droppedLines > 0) {
        enqueue(gapRecord(droppedLines))
        droppedLines = 0
      }
    }
  }

  const flush = (): void => {
    clearTimeout(retryTimer)
    retryTimer = undefined
    try {
      drain()
      failedFlushes = 0
    } catch (error) {
      stall = { code: errorCode(error) ?? 'unknown', sinceMs: stall?.sinceMs ?? clock() }
      failedFlushes += 1
      retryTimer = setTimeout(flush, RETRY_MS)
      // Retries go on, but no longer keep the process alive.
      if (failedFlushes > LAST_RETRIES) retryTimer.unref()
    }
  }

  const writeOrDrop = (line: string): void => {
    // After the first dropped line, drop all until the buffer is empty. That makes one gap, not
    // many.
    if (droppedLines > 0 || bufferedBytes > MAX_WAITING_BYTES) {
      droppedLines += 1
      lastGap = { lost: droppedLines, atMs: clock() }
    } else enqueue(line)
    // During a stall, the pending retry flushes.
    if (retryTimer === undefined) flush()
  }

  const health = (): OutputHealth => {
    const isPipeBrieflyFull = stall?.code === 'EAGAIN' && clock() - stall.sinceMs < MAX_STALL_MS
    const isGapRecent = clock() - lastGap.atMs < LOSS_REPORT_MS
    return {
      failure: isPipeBrieflyFull ? undefined : stall?.code,
      recentlyLost: isGapRecent ? lastGap.lost : 0,
    }
  }

  return { write: writeOrDrop, flush, health }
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
