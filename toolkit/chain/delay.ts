/** What an upgrade timelock requires of a release, and what it costs in availability. Pure. @module */
import { PIN_KEYS } from '../../policy/judge/release.ts'
import type { AppReleases, ReleaseContent } from '../../sdk/chain/app-releases.ts'
import {
  MAX_WINDOW_SECONDS,
  PREVIOUS_RELEASE,
  parsePreviousPin,
} from '../../sdk/chain/previous-release.ts'
import { UsageError } from '../io.ts'
import { pinItems } from './pins.ts'
import { isSame } from './release-info.ts'

export const DEFAULT_KEEP_HOURS = 24

export type Timing = {
  /** The app's timelock, seconds. `undefined` leaves it as it is. */
  delay?: number | undefined
  /** Hours. */
  keepPrevious?: number | undefined
}

export function formatDuration(seconds: number): string {
  if (seconds > 2 * 86_400 && seconds % 86_400 === 0) return `${seconds / 86_400}d`
  if (seconds % 3600 === 0) return `${seconds / 3600}h`
  return seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`
}

/** How long a release that is published now waits. A first delay applies from the next one on. */
export function waitSeconds({ timelock }: AppReleases, { delay = 0 }: Timing): number {
  const now = timelock?.delaySeconds ?? 0
  return now === 0 ? 0 : Math.max(now, delay)
}

/**
 * The default of `--keep-previous` while an upgrade is pending. Published again, it keeps its window.
 * If it left the current release none, neither does a release that replaces it.
 */
export function pendingWindow(
  { current, pending, timelock }: Pick<AppReleases, 'current' | 'pending' | 'timelock'>,
  content: ReleaseContent,
): number | undefined {
  const until = parsePreviousPin(pending?.publicEnv[PREVIOUS_RELEASE] ?? '')?.until
  if (pending === undefined || until === undefined || isSame(pending, current)) return undefined
  if (until <= pending.block.timestamp) return 0
  const from = timelock?.pending?.readyAt ?? pending.block.timestamp
  return isSame(pending, content) ? Math.max(0, Math.ceil((until - from) / 3600)) : undefined
}

/** @returns Warnings. @throws UsageError if the delay cannot be set, or would protect nothing */
export function checkDelay(
  releases: AppReleases,
  content: ReleaseContent,
  timing: Timing,
): string[] {
  const { timelock, current, pending, latest } = releases
  const before = timelock?.delaySeconds ?? 0
  const { delay = before, keepPrevious = DEFAULT_KEEP_HOURS } = timing
  if (delay < before)
    throw new UsageError(
      `--delay: the app has ${formatDuration(before)}, and a delay can only be raised`,
    )
  if (delay === 0) return []
  if (timelock === undefined)
    throw new UsageError(
      '--delay: this AppController has no timelock; the registry of "network create" has',
    )
  // A stop, a rollback to the current release or a closed window must never be held up.
  if (delay > before || !isSame(current, content)) requireNoBypass(content)
  const warnings: string[] = []
  if (before === 0 && current !== undefined)
    warnings.push('The delay protects from now on. The owner may have obtained the app key before.')
  const gap = 'no pod can start between a confirmation and its finality'
  const left = MAX_WINDOW_SECONDS - delay
  if (left <= 0)
    warnings.push(`With a delay of 7 days or more the previous release gets no window: ${gap}.`)
  else if (left < 3600 * keepPrevious)
    warnings.push(
      `Windows end 7 days after publication: the previous release keeps only ${formatDuration(left)} after the delay.`,
    )
  const until = parsePreviousPin(pending?.publicEnv[PREVIOUS_RELEASE] ?? '')?.until ?? 0
  const isConfirming = timelock.pending?.state === 'ready' && isSame(pending, content)
  if (left > 0 && isConfirming && until <= latest.timestamp)
    warnings.push(`The previous release's window is over: ${gap}.`)
  return warnings
}

/** The method `ecdsa` and self-asserted initdata both give the app key without a new release. */
export function findBypasses({ publicEnv }: Pick<ReleaseContent, 'publicEnv'>): {
  ecdsa: boolean
  weakBinding: boolean
} {
  const methods = pinItems(publicEnv[PIN_KEYS.methods])
  return {
    ecdsa: methods.length === 0 || methods.includes('ecdsa'),
    weakBinding: publicEnv[PIN_KEYS.minBinding] !== 'launch',
  }
}

function requireNoBypass(content: ReleaseContent): void {
  const { ecdsa, weakBinding } = findBypasses(content)
  const lacking = [
    ...(ecdsa ? ['methods without "ecdsa", such as methods = ["eigenx-snp"]'] : []),
    ...(weakBinding ? ['min_binding = "launch"'] : []),
  ]
  if (lacking.length > 0)
    throw new UsageError(
      `this release would let the app key be obtained without the delay: under [pins] in eigenx.release.toml set ${lacking.join(' and ')}, then run "release prepare" again`,
    )
}
