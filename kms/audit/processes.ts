/**
 * Detects processes that may have taken receipts with them: those that crashed, or stopped while the
 * store was unavailable.
 *
 * Each process appends a heartbeat when it starts, a replica also every minute, and a last one
 * together with its last receipts. A process without that last heartbeat is a gap in the list of grants.
 * @module
 */
import { tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Write } from '../store/store.ts'

export const HEARTBEAT_LIST = 'audit-heartbeats'

/** A replica that is silent for this long has crashed, or is cut off from the store. */
export const MAX_SILENCE_MS = 180_000

export type Heartbeat = {
  /** The process, by its receipt key. */
  process: string
  /** Empty without replicas. */
  replica: string
  /** Unix milliseconds. */
  at: number
  /** The process has saved all its receipts, or a coverage mark stands for those that it has not. */
  isLast: boolean
}

export const heartbeat = (beat: Heartbeat): Write => ({
  type: 'append',
  list: HEARTBEAT_LIST,
  bytes: utf8ToBytes(JSON.stringify(beat)),
})

/** The latest heartbeat of each other process that has not sent its last one. */
export function unfinishedProcesses(stored: readonly Uint8Array[], own: string): Heartbeat[] {
  const beats = stored.map((bytes) => tryJson(bytes) as Heartbeat)
  const latest = new Map(beats.map((beat) => [beat.process, beat]))
  return [...latest.values()].filter(({ process, isLast }) => process !== own && !isLast)
}
