import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Address } from '../../sdk/chain/types.ts'
import { type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { describeWrongKey } from '../../sdk/node/age-recipient.ts'
import { readFileBounded } from '../../sdk/node/files.ts'
import { printable } from '../../sdk/node/printable.ts'
import { type BackupKey, type DomainStore, MAX_BACKUP_BYTES } from '../custody/backup.ts'
import { type DecryptWith, decryptBackup } from '../custody/backup-file.ts'
import { combineCustodianParts } from '../custody/custodians.ts'
import { readKeyFile, readSecretFile } from '../custody/key-file.ts'
import { type SavedKey, verifyBackup } from '../custody/restore.ts'
import { usage } from '../errors.ts'

const BACKUP = { field: 'a backup', maxBytes: MAX_BACKUP_BYTES }
const PASSPHRASE = {
  what: 'the passphrase',
  field: '--passphrase-file',
  maxBytes: 1024,
  verbatim: true,
}
const PART = { what: "a custodian's part", field: '--part-file', maxBytes: 1024 }
const IDENTITY = { what: 'the age identity', field: '--identity-file', maxBytes: 16_384 }
const MAX_FILES = 20_000
/** The most that `backup.keep_epochs` allows. */
const NEWEST_FILES = 1_000
/** The end of an automatic backup's name. What precedes it names the operator and the key. */
const EPOCH_SUFFIX = /-\d{10}-[0-9a-f]{8}\.age$/

export type KeyOptions = { passphraseFile?: string; keyFile?: string }
export type OpenOptions = KeyOptions & { partFile?: string[]; identityFile?: string }

export async function readOpeningKey(options: OpenOptions): Promise<DecryptWith> {
  const { passphraseFile, keyFile, identityFile, partFile = [] } = options
  if (
    [passphraseFile, keyFile, identityFile, partFile[0]].filter((one) => one !== undefined)
      .length !== 1
  )
    throw usage('Give one of --identity-file, --passphrase-file, --key-file and --part-file.')
  if (identityFile !== undefined) {
    const lines = (await readSecretFile(identityFile, IDENTITY))
      .split('\n')
      .map((line) => line.trim())
    const identities = lines.filter((line) => line.startsWith('AGE-SECRET-KEY-'))
    if (identities.length === 0)
      throw usage(
        `${identityFile} should have an AGE-SECRET-KEY line${describeWrongKey(lines.join('\n')) || ', but has none'}.`,
      )
    return { how: 'identities', identities }
  }
  const parts = await Promise.all(partFile.map((path) => readSecretFile(path, PART)))
  return parts.length > 0 ? { how: 'key', key: combineCustodianParts(parts) } : readKey(options)
}

/**
 * A damaged file is skipped, and the others are still read.
 * @param paths - Files, or folders whose `.age` files are read.
 * @throws EigenxError of the first file, if none is usable
 */
export async function readBackups(
  paths: readonly string[],
  key: DecryptWith,
  operator: Address,
  stores: readonly DomainStore[],
): Promise<{ saved: SavedKey[]; skipped: string[] }> {
  const found = (
    await Promise.all(paths.map((path) => filesAt(path).catch((error) => unreadable(path, error))))
  ).flat()
  // An off-site copy gains a file with every epoch.
  const files = found.length > MAX_FILES ? newestOfEachKey(found, new Set(paths)) : found
  if (files.length > MAX_FILES) throw usage(`--from takes at most ${MAX_FILES} files.`)
  const domains = stores.map(({ domain }) => domain)
  const saved: SavedKey[] = []
  const skipped: string[] = []
  if (files.length < found.length)
    skipped.push(
      `Skipped the ${found.length - files.length} oldest backups. To use one, name its file with --from.`,
    )
  let firstError: unknown
  for (const path of files)
    try {
      const file = await readFileBounded(path, BACKUP).catch((error) => unreadable(path, error))
      saved.push(...verifyBackup(await decryptBackup(file, key), operator, domains))
    } catch (error) {
      if (!isEigenxError(error)) throw error
      firstError ??= error
      skipped.push(printable(`Skipped ${JSON.stringify(path)}. ${error.shortMessage}`))
    }
  if (saved.length === 0) throw firstError ?? usage('--from names no .age file.')
  return { saved, skipped }
}

/** @param named - Files that are kept whatever their age. */
function newestOfEachKey(paths: readonly string[], named: ReadonlySet<string>): string[] {
  const sorted = [...new Set(paths)].sort()
  const series = sorted.map((path) => path.replace(EPOCH_SUFFIX, ''))
  return sorted.filter((path, i) => named.has(path) || series[i] !== series[i + NEWEST_FILES])
}

async function filesAt(path: string): Promise<string[]> {
  if (!(await stat(path)).isDirectory()) return [path]
  return (await readdir(path))
    .filter((name) => name.endsWith('.age'))
    .sort()
    .map((name) => join(path, name))
}

export async function readKey({ passphraseFile, keyFile }: KeyOptions): Promise<BackupKey> {
  if ((passphraseFile === undefined) === (keyFile === undefined)) throw notOneKey()
  if (passphraseFile !== undefined) {
    const passphrase = (await readSecretFile(passphraseFile, PASSPHRASE)).split(/\r?\n/)[0] ?? ''
    if (passphrase.length < 12) throw usage('The passphrase is shorter than 12 characters.')
    return { how: 'passphrase', passphrase }
  }
  const file = { what: 'the backup key', field: '--key-file' }
  return { how: 'key', key: await readKeyFile(keyFile ?? '', file) }
}

function unreadable(path: string, error: unknown): never {
  if (isEigenxError(error, 'INPUT_TOO_LARGE'))
    throw usage(`${path}: ${error.details.field} has at most ${error.details.limit} bytes.`)
  throw usage(`${path} cannot be read.`)
}

export function notOneKey(): EigenxError<'CONFIG_INVALID'> {
  return usage('Give one of --passphrase-file, --key-file and custodians.')
}
