/** Whether the chain still lacks a release, and how long the release before it stays valid. Pure. @module */
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { PREVIOUS_RELEASE, parsePreviousPin } from '../../../sdk/chain/previous-release.ts'
import { pendingWindow, type Timing } from '../../chain/delay.ts'
import { windowAfterRotation } from '../../chain/generations.ts'
import { isSame } from '../../chain/release-info.ts'
import { publishable, windowEnd } from '../../chain/status.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import { recordsNewRemoval } from './plan-team.ts'

export type Sending = { mustSend: boolean; keepPrevious: number | undefined }

/** The sender calls this again after each transaction. */
export function decideSending(
  releases: AppReleases,
  wanted: ReleaseContent,
  timing: Timing,
): Sending {
  const { current, pending, timelock, abi } = releases
  const [head, content] = [pending ?? current, publishable(wanted, abi)]
  const keepPrevious =
    timing.keepPrevious ?? pendingWindow(releases, wanted) ?? windowAfterRotation(releases, wanted)
  const state = timelock?.pending?.state
  // Raising the delay restarts it, and the previous release's window has to move with it.
  const isRaising = (timing.delay ?? 0) > (timelock?.delaySeconds ?? 0)
  const mustRestart = state === 'expired' || (state === 'waiting' && isRaising)
  const mustSend =
    !isSame(head, content) ||
    (isDisclosed(content) && !isDisclosed(head)) ||
    recordsNewRemoval(head, content) ||
    (keepPrevious !== undefined && hasLongerWindow(releases, keepPrevious)) ||
    (mustRestart && !isSame(current, content))
  return { mustSend, keepPrevious }
}

export function hasLongerWindow(releases: AppReleases, keepHours: number): boolean {
  const { pending, latest, timelock } = releases
  const until = pending
    ? parsePreviousPin(pending.publicEnv[PREVIOUS_RELEASE] ?? '')?.until
    : windowEnd(releases)
  if (until === undefined) return false
  return until > Math.max(latest.timestamp, timelock?.pending?.readyAt ?? 0) + 3600 * keepHours
}
