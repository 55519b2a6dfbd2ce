/** The lines about the pod's volume that the log unit adds to each container's log. Pure. @module */

/** The part of the volume's status that the log shows. */
export type VolumeStatus = {
  state: string
  usedBytes?: number
  totalBytes?: number
  warning?: string
}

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

/** @returns For example `1.5 GiB of 9.7 GiB used (15%)`. */
export function describeUsage(usedBytes: number, totalBytes: number): string {
  const [unit, name] = totalBytes < 2 ** 30 ? [2 ** 20, 'MiB'] : [2 ** 30, 'GiB']
  const size = (bytes: number): string => `${(bytes / unit).toFixed(1)} ${name}`
  const percent = Math.floor((100 * usedBytes) / totalBytes)
  return `${size(usedBytes)} of ${size(totalBytes)} used (${percent}%)`
}
