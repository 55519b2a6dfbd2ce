/** The plan of `release publish` and `release rollback`, given all releases of the app. Pure. @module */

import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { type Change, withoutFlag } from '../../chain/changes.ts'
import { isSame, parseReleaseInfo, type SecretsSummary } from '../../chain/release-info.ts'
import { releaseLabel } from '../../chain/status.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { checkFreshGeneration, withHistory } from './history.ts'
import type { KnownPod } from './known-pod.ts'
import { compareReleases, type Plan, planUpgrade } from './plan.ts'
import type { BaseComparison } from './plan-base.ts'
import { incomparable } from './plan-secrets.ts'
import { recordsNewRemoval, withTeam } from './plan-team.ts'

type App = Pick<AppReleases, 'status' | 'current' | 'pending'>

/**
 * @param earlier - Releases before the current one, newest first, as far as they were read.
 * @param base - How the folder relates to the newest release, pending or not.
 */
export function planPublication(
  { status, current, pending }: App,
  folder: ReleaseFolder,
  earlier: readonly ReleaseContent[] = [],
  base?: BaseComparison,
): Plan {
  const served = current ? [current, ...earlier] : []
  const { content: recorded, changes: fromHead } = planUpgrade(pending ?? current, folder, base)
  const content = withHistory(recorded, served)
  // The app has a release that cannot be read, and so secrets that nobody can list.
  if ((pending ?? current) === undefined && status !== 'NONE' && status !== 'CREATED')
    return { content, changes: [...fromHead, incomparable(true)] }
  const reuse = checkFreshGeneration(served, content)
  if (pending === undefined) return { content, changes: [...fromHead, ...reuse] }
  const fromCurrent = planUpgrade(current, folder, base && { ...base, changes: [] }).changes
  if (isSame(pending, content) && !recordsNewRemoval(pending, content))
    return { content, changes: describePending(pending, [...fromCurrent, ...reuse]) }
  // If another tool published the pending release, nobody has approved what it loses.
  const isApproved = current === undefined || parseReleaseInfo(pending) !== undefined
  const guarded = fromHead.filter(({ requires }) => requires !== undefined)
  const others = fromCurrent
    .filter((change) => !guarded.some((one) => isSameLine(one, change)))
    .map((change) => (isApproved ? withoutFlag(change) : change))
  return { content, changes: [replaces(pending), ...others, ...guarded, ...reuse] }
}

/** @param base - May describe the secrets of a release that has no record. */
export function planRollback(
  { current, pending }: Omit<App, 'status'>,
  target: Release,
  base?: SecretsSummary,
  pod?: KnownPod,
): Plan {
  const content = withTeam(withHistory(target, current ? [current] : []), pending ?? current)
  const changes = compareReleases(current ?? target, target, base, pod)
  if (pending === undefined) return { content, changes }
  if (isSame(pending, target)) return { content, changes: describePending(pending, changes) }
  return { content, changes: [replaces(pending), ...changes] }
}

/** The changes were approved when it was published. They take effect with its confirmation. */
function describePending(pending: Release, changes: readonly Change[]): Change[] {
  if (changes.length === 0) return []
  const detail = 'is pending already; its confirmation makes these changes to the current release'
  return [
    { subject: 'release', action: 'change', name: releaseLabel(pending), detail },
    ...changes.map(withoutFlag),
  ]
}

const replaces = (pending: Release): Change => ({
  subject: 'release',
  action: 'remove',
  name: releaseLabel(pending),
  detail: 'is pending, and will not become current',
})

const isSameLine = (a: Change, b: Change): boolean =>
  a.subject === b.subject && a.action === b.action && a.name === b.name && a.detail === b.detail
