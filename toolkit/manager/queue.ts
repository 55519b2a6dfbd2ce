/**
 * A tenant's queue of reads. Operators shed a caller that has too many requests open, so during a
 * pause further reads wait here, and then leave in batches.
 *
 * The queue authorizes nothing. Operators verify each read when its round begins, so a read whose
 * authorization ends while it waits is refused.
 * @module
 */
import { EigenxError } from '../../sdk/errors.ts'
import type { SignedDelegation } from '../../sdk/wire/delegation.ts'

/** By default an operator gives one address 12 concurrency slots, which is enough for three replicas. */
const MAX_OPEN_ROUNDS = 4
/** By default an operator admits 50 requests a second from one address. */
const ROUND_INTERVAL_MS = 25
const BATCH_WINDOW_MS = 2

/** An operator computes all open rounds side by side, and must finish them within its timeout. */
const MAX_BATCH_READS = 16
/** Operators refuse a body above 128 KiB. Oversized keys must not fail the other reads of a batch. */
const MAX_BATCH_BYTES = 120 * 1024

const MAX_WAITING_READS = 256
const MAX_WAIT_MS = 4_000
export const RETRY_AFTER_SECONDS = 1

type QueuedRead = { request: SignedDelegation; reject: (error: unknown) => void }

export type ReadQueue<Read> = {
  /** @throws EigenxError OVERLOADED if the queue is full */
  requireRoom: () => void
  /** Throws as `requireRoom` does. A read that waits too long is rejected with OVERLOADED. */
  enqueue: (read: Read) => void
}

/** @param startRound - The round counts as open until the returned promise settles. */
export function createReadQueue<Read extends QueuedRead>(
  startRound: (batch: readonly Read[]) => Promise<void>,
): ReadQueue<Read> {
  /** In order of arrival, each with the timer that ends its wait. */
  const waiting = new Map<Read, NodeJS.Timeout>()
  let openRounds = 0
  let isScheduled = false

  function requireRoom(): void {
    if (waiting.size >= MAX_WAITING_READS)
      throw overloaded(`${MAX_WAITING_READS} reads are already waiting for the operators`)
  }

  function enqueue(read: Read): void {
    requireRoom()
    waiting.set(read, setTimeout(expire, MAX_WAIT_MS, read))
    scheduleDispatch(BATCH_WINDOW_MS)
  }

  function expire(read: Read): void {
    waiting.delete(read)
    read.reject(overloaded(`the read waited ${MAX_WAIT_MS / 1000} seconds for the operators`))
  }

  function scheduleDispatch(afterMs: number): void {
    if (!isScheduled) setTimeout(dispatch, afterMs)
    isScheduled = true
  }

  function dispatch(): void {
    isScheduled = false
    if (waiting.size === 0 || openRounds >= MAX_OPEN_ROUNDS) return

    const batch = selectBatch(waiting.keys())
    for (const read of batch) {
      clearTimeout(waiting.get(read))
      waiting.delete(read)
    }

    openRounds++
    startRound(batch).then(closeRound, closeRound)
    scheduleDispatch(ROUND_INTERVAL_MS)
  }

  function closeRound(): void {
    openRounds--
    scheduleDispatch(BATCH_WINDOW_MS)
  }

  return { requireRoom, enqueue }
}

/** The oldest reads that fit into one request to an operator, and at least one. */
function selectBatch<Read extends QueuedRead>(reads: Iterable<Read>): Read[] {
  const batch: Read[] = []
  let bytes = 0
  for (const read of reads) {
    bytes += Buffer.byteLength(JSON.stringify(read.request))
    const isFull = batch.length === MAX_BATCH_READS || bytes > MAX_BATCH_BYTES
    if (isFull && batch.length > 0) break
    batch.push(read)
  }
  return batch
}

function overloaded(message: string): EigenxError<'OVERLOADED'> {
  const details = { limit: MAX_WAITING_READS, retryAfterSeconds: RETRY_AFTER_SECONDS }
  return new EigenxError('OVERLOADED', message, details)
}
