/** Reads and moves a folder's base around a publication. @module */
import { randomBytes } from 'node:crypto'
import type { AppReleases, ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import { nameOfEntry } from '../../secrets/entries.ts'
import {
  type Base,
  listWithdrawn,
  openRecord,
  type SettingsRecord,
  withRecord,
} from '../folder/base.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { readBase, writeBase } from '../folder/sources.ts'
import { MAX_SUPERSEDED } from '../plan/plan.ts'
import { type BaseComparison, compareWithBase } from '../plan/plan-base.ts'
import { containsCommit, precedesCommit } from './git.ts'
import { fitsTransaction } from './transactions.ts'

/** The folder's base, or an empty one with a new key. */
export async function openBase(io: Io, path: string, app: string): Promise<Base> {
  const base = await readBase(io, path)
  return base?.app === app ? base : { app, recordKey: randomBytes(32).toString('hex') }
}

type Own = {
  base: Base
  requested: readonly string[] | undefined
  /** The folder was prepared from other sources than the checkout has now. */
  isOutdated: boolean
}

export async function hasCommitOf(
  io: Io,
  head: ReleaseContent | undefined,
  base: Base,
): Promise<boolean> {
  const commit = head && openRecord(head, base)?.commit
  return commit !== undefined && (await containsCommit(io, commit))
}

/** @returns `undefined` if the folder or the release has no record to compare. */
export async function readBaseComparison(
  io: Io,
  head: ReleaseContent | undefined,
  { settings, secrets }: ReleaseFolder,
  { base, requested, isOutdated }: Own,
): Promise<BaseComparison | undefined> {
  if (head === undefined || settings === undefined) return undefined
  const { superseded = [], secrets: onChain } = parseReleaseInfo(head) ?? {}
  const record = openRecord(head, base)
  // After a rollback, the chain has a release of an old commit, which every checkout contains.
  const followsBase =
    [...superseded, record?.base].some((id) => id !== undefined && id === base.release) ||
    superseded.length >= MAX_SUPERSEDED
  const hasCommit = followsBase && !isOutdated && (await hasCommitOf(io, head, base))
  const isOlder = record?.commit !== undefined && (await precedesCommit(io, record.commit))
  // Once the chain has lost a secret too, a variable of that name is somebody's setting.
  const removedSecrets = Object.keys(onChain?.entries ?? {})
    .map(nameOfEntry)
    .filter((name) => Object.hasOwn(secrets.listing?.summary.removed ?? {}, name))
  return compareWithBase({
    head,
    record,
    hasCommit,
    isOlder,
    base,
    settings,
    removedSecrets,
    requested,
  })
}

/** A release that would not fit into a transaction with the record goes without it. */
export function withSettingsRecord(
  content: ReleaseContent,
  record: SettingsRecord,
  base: Base,
): ReleaseContent {
  const recorded = withRecord(content, record, base)
  return fitsTransaction(recorded) ? recorded : content
}

/** After the folder's own `rollback` or `cancel`. A folder that cannot be written only gets a stricter check. */
export async function recordWithdrawal(
  io: Io,
  path: string,
  { current, pending }: Pick<AppReleases, 'current' | 'pending'>,
  to: ReleaseContent,
): Promise<void> {
  const base = await readBase(io, path).catch(() => undefined)
  const from = pending ?? current
  const withdrawnTo = workloadId(to)
  // A repeated command withdraws nothing more, and neither does a rollback of secrets alone.
  if (base === undefined || from === undefined || workloadId(from) === withdrawnTo) return
  const follows = (release: ReleaseContent): boolean =>
    [workloadId(release), ...(parseReleaseInfo(release)?.superseded ?? [])].includes(
      base.release ?? '',
    )
  const onChain = [current, pending].flatMap((release) => (release ? workloadId(release) : []))
  const withdrawnBefore = Object.fromEntries(onChain.map((id) => [id, listWithdrawn(base, id)]))
  const all = [
    listWithdrawn(base, withdrawnTo),
    ...Object.values(withdrawnBefore),
    follows(from) && !follows(to) ? base.settings : undefined,
    openRecord(from, base)?.settings,
  ].flatMap((one) => one ?? [])
  const distinct = new Map(all.map((settings) => [JSON.stringify(settings), settings]))
  const withdrawn = [...distinct.values()].slice(-MAX_SUPERSEDED)
  await writeBase(io, path, { ...base, withdrawnTo, withdrawn, withdrawnBefore })
}
