/** Which release a rollback returns to. @module */
import { PREVIOUS_RELEASE, parsePreviousPin } from '../../../sdk/chain/previous-release.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { isSame } from '../../chain/release-info.ts'
import { releaseLabel } from '../../chain/status.ts'
import { UsageError } from '../../io.ts'

export const MAX_STEPS_BACK = 64

/**
 * @param previousOf - The release that another one names as its predecessor.
 * @param to - A release id.
 * @throws UsageError
 */
export async function chooseRollback(
  { current, pending }: Record<'current' | 'pending', Release | undefined>,
  previousOf: (release: Release) => Promise<Release | undefined>,
  to?: string,
): Promise<Release> {
  if (current === undefined) throw new UsageError('the app has no confirmed release')
  if (to !== undefined) {
    let release: Release | undefined = current
    for (let step = 0; release !== undefined && step < MAX_STEPS_BACK; step++) {
      if (String(release.rmsReleaseId) === to) return release
      release = await previousOf(release)
    }
    throw new UsageError(`--to: release ${to} does not precede the current one; publish its folder`)
  }
  const before = await previousOf(current)
  // A pending upgrade is withdrawn. A pending copy of `before` is this rollback, interrupted.
  if (pending !== undefined && !isSame(pending, before)) return current
  if (before === undefined)
    throw new UsageError('the current release names no previous one: publish the older folder')
  // After a rollback, the previous release is the one that was left. Repeating must not undo it.
  if (isSame(current, await previousOf(before))) return current
  const until = parsePreviousPin(current.publicEnv[PREVIOUS_RELEASE] ?? '')?.until ?? 0
  if (until > current.block.timestamp) return before
  if (pending !== undefined) return current
  throw new UsageError(
    `the current release leaves release ${releaseLabel(before)} no window, as is done after a vulnerability: to return to it anyway, pass --to ${before.rmsReleaseId}`,
  )
}
