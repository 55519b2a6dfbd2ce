/** Reads and moves a folder's base around a publication. @module */
import { randomBytes } from 'node:crypto'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import { type Base, openRecord, type SettingsRecord, withRecord } from '../folder/base.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { readBase, writeBase } from '../folder/sources.ts'
import { MAX_SUPERSEDED } from '../plan/plan.ts'
import { type BaseComparison, compareWithBase } from '../plan/plan-base.ts'
import { containsCommit } from './git.ts'
import { fitsTransaction } from './transactions.ts'

/** The folder's base, or an empty one with a new key. */
export async function openBase(io: Io, path: string, app: string): Promise<Base> {
  const base = await readBase(io, path)
  return base?.app === app ? base : { app, recordKey: randomBytes(32).toString('hex') }
}

/** @returns `undefined` if the folder or the release has no record to compare. */
export async function readBaseComparison(
  io: Io,
  head: ReleaseContent | undefined,
  { settings, secrets }: ReleaseFolder,
  { base, requested }: { base: Base; requested: readonly string[] | undefined },
): Promise<BaseComparison | undefined> {
  if (head === undefined || settings === undefined) return undefined
  const { superseded = [] } = parseReleaseInfo(head) ?? {}
  const record = openRecord(head, base)
  // After a rollback, the chain has a release of an old commit, which every checkout contains.
  const followsBase = superseded.includes(base.release ?? '') || superseded.length >= MAX_SUPERSEDED
  const hasCommit =
    record?.commit !== undefined && followsBase && (await containsCommit(io, record.commit))
  const removedSecrets = Object.keys(secrets.listing?.summary.removed ?? {})
  return compareWithBase({ head, record, hasCommit, base, settings, removedSecrets, requested })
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
export async function recordWithdrawal(io: Io, path: string, to: ReleaseContent): Promise<void> {
  const base = await readBase(io, path).catch(() => undefined)
  if (base !== undefined) await writeBase(io, path, { ...base, withdrawnTo: workloadId(to) })
}
