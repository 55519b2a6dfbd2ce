/**
 * How a folder knows whether its release would undo somebody else's change. Pure.
 *
 * Several folders release one app: each developer's checkout, and a CI job. A release replaces every
 * setting, so each command makes a three-way comparison, as a git merge does.
 *
 * - A *setting* is one choice of the developer, such as `app.image` or `app.env.LEVEL`.
 * - The *head* is the newest release on chain: the pending one, or else the current one.
 * - A *record* (`SettingsRecord`) is stored on chain, in a release. It has an id, the release's settings,
 *   and for each setting the id of the record that last changed it.
 * - A *base* (`MergeBase`) is stored in a folder's sources.json. It has the release that the folder last
 *   published or found unchanged, that release's settings, and the ids of the records that it has seen.
 * - A *proposal* is a release that a folder has begun to send, or has handed to a Safe. It may reach the
 *   chain later or never. The base lists the id of its record, so that the folder recognises its own work.
 *
 * For example, Ann and Bob both start with the record r1, which has LEVEL=info:
 *
 * | Step                           | Head's record | Ann's base      | Bob's base |
 * |--------------------------------|---------------|-----------------|------------|
 * | 1. Ann proposes LEVEL=debug    | r1            | r1, proposal r2 | r1         |
 * | 2. The Safe executes that      | r2            | r1, proposal r2 | r1         |
 * | 3. Bob deploys, and is refused | r2            | r1, proposal r2 | r1         |
 * | 4. Ann repeats her command     | r2            | r2              | r1         |
 * | 5. Bob pulls Ann's files       | r2            | r2              | r2         |
 *
 * In step 3, Bob's files and his base say `info`, and the head says `debug`. So somebody else changed
 * LEVEL, and Bob would undo that change. In step 4, Ann's base is just as old, but lists r2 as her proposal.
 *
 * A CI job commits nothing, so its base stays old. A record therefore also names its git commit, and a
 * checkout that contains the commit has seen its changes, except for values that a flag supplied.
 *
 * This file derives the next record and the next base. ./plan-base.ts makes the comparison.
 * @module
 */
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
