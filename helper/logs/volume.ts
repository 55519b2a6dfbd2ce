/** The lines about the pod's volume that the log unit adds to each container's log. Pure. @module */
import type { VolumeStatus } from '../volume/status.ts'
import { describeUsage } from '../volume/usage.ts'

export const REPEAT_MS = 60 * 60_000
/** Neither growth nor an app that hovers at the threshold may flood the log. */
export const QUIET_MS = 30_000

/** @returns A function that gives a line at first, when the size or the warning changes, and hourly. */
export function createVolumeNotes(): (status: VolumeStatus, nowMs: number) => string | undefined {
  let last: { totalBytes?: number; warning?: string | undefined; atMs: number } = {
    atMs: -Infinity,
  }
  return (status, nowMs) => {
    if (status.state !== 'open') return undefined
    const { usedBytes, totalBytes, warning } = status
    if (usedBytes === undefined || totalBytes === undefined) return undefined
    const hasChanged = totalBytes !== last.totalBytes || warning !== last.warning
    // A new warning cannot wait: the container may be about to end.
    const isUrgent = warning !== undefined && last.warning === undefined
    if (!isUrgent && nowMs - last.atMs < (hasChanged ? QUIET_MS : REPEAT_MS)) return undefined
    last = { totalBytes, warning, atMs: nowMs }
    const figures = `${describeUsage(usedBytes, totalBytes)}, ${usedBytes} of ${totalBytes} bytes`
    return warning === undefined
      ? `eigenx-tee: volume: ${figures}\n`
      : `eigenx-tee: warning: volume: ${figures}. ${warning}\n`
  }
}
