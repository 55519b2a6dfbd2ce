/**
 * Backs up one threshold key of a running operator whenever it has a new share or encryption key.
 * Files are encrypted to age recipients, so the operator cannot read them back.
 * @module
 */

import { mkdir, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import { lowerHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { replacePrivateFile, syncFolder } from '../../sdk/node/files.ts'
import { blobHash } from '../../sdk/protocol/dealing.ts'
import type { Store } from '../store/store.ts'
import { type BackupOwner, readKeyBackup } from './backup.ts'
import { encryptBackup } from './backup-file.ts'
import { type BackupNote, newestBackup, noteOf, recordBackup } from './backup-status.ts'

export type BackupSettings = { path: string; recipients: readonly string[]; keepEpochs: number }
/** `error`: the error code of the last attempt, if it failed. */
export type BackupFacts = {
  automatic: boolean
  newest: BackupNote | undefined
  error: string | undefined
  /** When the folder was last copied off-site, if a copy job reports that. */
  copiedAtMs?: number | undefined
}
export type BackupService = { facts(): BackupFacts; stop(): Promise<void> }
type BackupInput = {
  store: Store
  owner: BackupOwner
  /** Without them nothing is backed up, and the service only reports the newest manual backup. */
  settings: BackupSettings | undefined
  pollMs: number
  log: Logger
}

/** A manual backup can be made beside a running operator if the store is PostgreSQL. */
const MANUAL_POLL_MS = 60_000
const EPOCH_DIGITS = 10
/** A file in the backups' folder, which a copy job touches after each success. */
const OFFSITE_STAMP = 'offsite.stamp'

/** A failure is reported and retried. It never stops the operator. */
export async function startBackups(input: BackupInput): Promise<BackupService> {
  const { store, settings, pollMs } = input
  if (settings === undefined) return watchManualBackups(store)

  const facts: BackupFacts = { automatic: true, newest: undefined, error: undefined }
  const polling = await startPolling(pollMs, () => backUpAndUpdateFacts(input, settings, facts))
  return {
    facts: () => facts,
    stop: async () => {
      await polling.stop()
      // A share may have arrived since the last poll.
      await polling.pollNow()
    },
  }
}

async function watchManualBackups(store: Store): Promise<BackupService> {
  const facts: BackupFacts = { automatic: false, newest: undefined, error: undefined }
  const polling = await startPolling(MANUAL_POLL_MS, async () => {
    try {
      facts.newest = await newestBackup(store)
    } catch {
      // No backup has failed. The last known one stands until the store can be read again.
    }
  })
  return { facts: () => facts, stop: polling.stop }
}

/** Resolves after the first poll. Polls never overlap: a call during a poll joins it. */
async function startPolling(intervalMs: number, poll: () => Promise<void>) {
  let running: Promise<void> | undefined
  const pollNow = (): Promise<void> => {
    running ??= poll().finally(() => {
      running = undefined
    })
    return running
  }

  await pollNow()
  const timer = setInterval(pollNow, intervalMs)
  const stop = async (): Promise<void> => {
    clearInterval(timer)
    await running
  }
  return { pollNow, stop }
}

async function backUpAndUpdateFacts(
  { store, owner, log }: BackupInput,
  settings: BackupSettings,
  facts: BackupFacts,
): Promise<void> {
  const stamp = await stat(join(settings.path, OFFSITE_STAMP)).catch(() => undefined)
  // If the stamp disappears, its last time stays, so that an overdue off-site copy is still reported.
  if (stamp !== undefined) facts.copiedAtMs = stamp.mtimeMs

  try {
    facts.newest ??= await newestBackup(store)
    const note = await writeBackup(store, owner, settings)
    if (note !== undefined && note.epoch !== facts.newest?.epoch) {
      await recordBackup(store, note)
      facts.newest = note
      log.info({ event: 'backup', epoch: note.epoch }, 'key share backed up')
    }
    facts.error = undefined
  } catch (error) {
    const code = errorCode(error) ?? 'INTERNAL'
    if (code !== facts.error) log.error({ event: 'backup', code }, 'backup failed')
    facts.error = code
  }
}

/**
 * Writes the file unless it exists. An operator without a share writes and deletes nothing, so a
 * lost store cannot displace good backups.
 * @returns What is backed up; `undefined` without a share.
 */
export async function writeBackup(
  store: Store,
  owner: BackupOwner,
  { path, recipients, keepEpochs }: BackupSettings,
): Promise<BackupNote | undefined> {
  await mkdir(path, { recursive: true, mode: 0o700 })
  const content = await readKeyBackup(store, owner.domain)
  const note = noteOf(content)
  if (note === undefined) return undefined

  // The name is `<operator>-<domain>-<epoch>-<revision>.age`. Within an epoch, another output,
  // encryption key or list of recipients gives another revision, and so a new file.
  const operator = lowerHex(owner.operator)
  const prefix = `${operator}-${content.domain.slice(2, 10)}-`
  const outputHash = blobHash(content.shares.at(-1)?.body ?? new Uint8Array())
  const revision = blobHash(
    utf8ToBytes(`${outputHash}/${content.encryptionKeys.at(-1)?.sequence}/${recipients}`),
  )
  const name = `${prefix}${String(note.epoch).padStart(EPOCH_DIGITS, '0')}-${revision.slice(2, 10)}.age`

  const names = await readdir(path)
  if (!names.includes(name)) {
    const file = await encryptBackup({ operator, ...content }, { how: 'recipients', recipients })
    await replacePrivateFile(join(path, name), file)
    await syncFolder(path)
  }
  for (const old of expiredFiles(names, prefix, note.epoch, keepEpochs))
    await rm(join(path, old), { force: true })
  return note
}

/** Files of this series beyond the `keep` newest epochs up to the current one. */
function expiredFiles(
  names: readonly string[],
  prefix: string,
  current: number,
  keep: number,
): string[] {
  const pattern = new RegExp(`^${prefix}(\\d{${EPOCH_DIGITS}})-[0-9a-f]{8}\\.age$`)
  // NaN for any other file, which therefore is never earlier and never expires.
  const epochOf = (name: string): number => Number(pattern.exec(name)?.[1])
  const earlier = [...new Set(names.map(epochOf))].filter((epoch) => epoch < current)
  // The current epoch is one of those kept.
  const expired = new Set(earlier.sort((a, b) => b - a).slice(keep - 1))
  return names.filter((name) => expired.has(epochOf(name)))
}
