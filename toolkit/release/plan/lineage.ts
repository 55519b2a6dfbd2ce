/** How a release's record follows from the record before it, and a folder's base from both. Pure. @module */
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { differences } from '../../chain/changes.ts'
import {
  fingerprint,
  MAX_SUPERSEDED,
  parseReleaseInfo,
  workloadId,
} from '../../chain/release-info.ts'
import {
  type LastChange,
  listWithdrawn,
  type MergeBase,
  openRecord,
  type Settings,
  type SettingsRecord,
} from '../folder/base.ts'

/** Gives `next` its id, and names it as the last change of each setting that differs from `before`. */
export function follow(
  before: SettingsRecord | undefined,
  next: SettingsRecord,
  describe: (name: string, old: string) => Omit<LastChange, 'by'>,
): SettingsRecord {
  const id = fingerprint(JSON.stringify([before?.id, Object.entries(next.settings).sort()]))
  const changes = { ...before?.changes }
  for (const { name, old = '' } of differences(before?.settings ?? next.settings, next.settings))
    changes[name] = { by: id, ...describe(name, old) }
  return { ...next, id, changes }
}

/** The record of a return to `to`. Without both records, `to` keeps its own. */
export function returnTo(
  before: SettingsRecord | undefined,
  to: SettingsRecord | undefined,
): SettingsRecord | undefined {
  if (before === undefined || to === undefined) return to
  return follow(before, to, (name, old) => ({
    withdrawn: append(before.changes?.[name]?.withdrawn, old).slice(-MAX_SUPERSEDED),
  }))
}

/** The base of a folder that has these settings, when the chain has this release and this record. */
export function moveBase(
  { app, recordKey, proposals = [] }: MergeBase,
  release: ReleaseContent,
  settings: Settings,
  record: SettingsRecord | undefined,
): MergeBase {
  const authors = Object.values(record?.changes ?? {}).map(({ by }) => by)
  const seen = append([...new Set(authors)], record?.id)
  // A Safe can execute a proposal after a later release.
  const open = proposals.filter((id) => !seen.includes(id))
  const lists = { ...(seen.length > 0 && { seen }), ...(open.length > 0 && { proposals: open }) }
  return { app, recordKey, release: workloadId(release), settings, ...lists }
}

export const append = (ids: readonly string[] = [], id?: string): string[] =>
  id === undefined || ids.includes(id) ? [...ids] : [...ids, id]

const descendsFrom = (release: ReleaseContent, { release: id = '' }: MergeBase): boolean =>
  workloadId(release) === id || parseReleaseInfo(release)?.superseded.includes(id) === true

/** Notes what the folder's own `rollback` or `cancel` withdraws, also from releases without a record. */
export function withdraw(
  base: MergeBase,
  { current, pending }: Pick<AppReleases, 'current' | 'pending'>,
  to: ReleaseContent,
): MergeBase {
  const from = pending ?? current
  // A repeated command withdraws nothing more, and neither does a rollback of secrets alone.
  if (from === undefined || workloadId(from) === workloadId(to)) return base
  // The entries of the chain's releases stay, because the withdrawal may never reach the chain.
  const ids = [to, current, pending].flatMap((release) => (release ? workloadId(release) : []))
  const earlier = Object.fromEntries(ids.map((id) => [id, listWithdrawn(base, id)]))
  const all = [
    ...Object.values(earlier),
    descendsFrom(from, base) && !descendsFrom(to, base) ? base.settings : undefined,
    openRecord(from, base)?.settings,
  ].flatMap((one) => one ?? [])
  const distinct = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()]
  const { withdrawnTo: _, withdrawn: _newest, ...rest } = base
  return {
    ...rest,
    withdrawnBefore: { ...earlier, [workloadId(to)]: distinct.slice(-MAX_SUPERSEDED) },
  }
}
