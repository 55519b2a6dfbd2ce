/**
 * What `helper volume` does next. Pure. The volume's state is observed in the guest and not
 * remembered, so a restarted unit continues where the last one stopped.
 *
 *   closed ──disks appear or change──► open ──hook withdraws the CDI file, or disk vanishes──► closing
 *      ▲                                                                                          │
 *      └───────────────────────── the last container has released the mount ──────────────────────┘
 * @module
 */

/** Kata's runtime unplugs the disk just after the hook. Reopening it meanwhile would be wasted. */
export const UNPLUG_WAIT_MS = 2000
/** The same disks are tried again: the key may arrive, and a new disk is listed before it opens. */
const FIRST_RETRY_MS = 200
export const LONGEST_RETRY_MS = 5000

export type Observation = {
  /** Identifies the attached disks. It changes when a disk is plugged in again. */
  disks: string
  /** One of our device-mapper devices exists. */
  isMapped: boolean
  /** The disk below them is still there. */
  isAttached: boolean
  isMounted: boolean
  isPublished: boolean
  /** An error has made the file system read-only since it was mounted. */
  hasFailed: boolean
}

/** These disks are left alone until then. */
export type Pause = { disks: string; untilMs: number; lengthMs: number }

/** Doubles while the disks stay the same. */
export function nextPause(last: Pause | undefined, disks: string, nowMs: number): Pause {
  const doubled = last?.disks === disks ? 2 * last.lengthMs : FIRST_RETRY_MS
  const lengthMs = Math.min(doubled, LONGEST_RETRY_MS)
  return { disks, untilMs: nowMs + lengthMs, lengthMs }
}

export function pauseAfterClosing(disks: string, nowMs: number): Pause {
  return { disks, untilMs: nowMs + UNPLUG_WAIT_MS, lengthMs: FIRST_RETRY_MS }
}

export function nextStep(
  seen: Observation,
  pause: Pause | undefined,
  nowMs: number,
): 'keep' | 'close' | 'wait' | 'open' {
  if (seen.isPublished && seen.isMounted && seen.isAttached) return 'keep'
  if (seen.isPublished || seen.isMounted || seen.isMapped) return 'close'
  return pause?.disks === seen.disks && nowMs < pause.untilMs ? 'wait' : 'open'
}
