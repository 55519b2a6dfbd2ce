/** For a command that does not convert: compares the sources of a Compose app with its lock file. @module */
import { dirname, join, resolve } from 'node:path'
import { parseUtf8 } from '../../../sdk/bytes.ts'
import { isEigenxError, unlessRefused } from '../../../sdk/errors.ts'
import { printable, printableLines } from '../../../sdk/node/printable.ts'
import { shellWord } from '../../../sdk/node/shell.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { describeUncopied } from '../../compose/differences.ts'
import { listEditedSecrets, sealedDotenv } from '../../compose/edits.ts'
import { type Lock, manifestOf } from '../../compose/lock.ts'
import { describeOverrides } from '../../compose/merge-manifest.ts'
import { listOutdatedFiles } from '../../compose/outdated.ts'
import type { Entry } from '../../compose/project.ts'
import {
  childId,
  DOTENV,
  hasFiles,
  isBelow,
  listOverrideFiles,
  pathOfId,
  type Source,
} from '../../compose/sources.ts'
import { MAX_COMPOSE_BYTES } from '../../compose/yaml.ts'
import { type Io, readIfThere, UsageError } from '../../io.ts'
import { type Notice, note, tellUser, warning } from '../../notices.ts'
import type { SecretsFiles } from '../../secrets/transaction.ts'
import { type OpenVariables, openVariables } from '../../secrets/variables.ts'
import { readSettings, settingsPath } from '../../settings/settings.ts'
import { fromHere, readEntry } from './compose-entries.ts'
import { LOCK_FILE, readAppLock } from './compose-lock.ts'
import { POD_FILE } from './folder.ts'

export const COMPOSE_FILE = { field: 'a Compose file', maxBytes: MAX_COMPOSE_BYTES }

/** `folder` is that of the lock file. */
export type LockedApp = { folder: string; lock: Lock }

export type Comparison = {
  /** The public sources that differ from the lock file. */
  changed: string[]
  unchanged: string[]
  /** git on Windows checks a file out with CRLF. */
  otherLineEnds: string[]
  /** The sources that do not exist, or that only the secrets could be compared with. */
  unread: string[]
  /** The folders of the volume that have local files. */
  uncopied: string[]
  /** The private files whose values differ from the sealed ones. */
  edited: { file: string; secrets: string[] }[]
}

/** @returns `undefined` if the file came from a pipe, or is missing. */
export const readComposeText = async (
  io: Io,
  { folder, lock }: LockedApp,
): Promise<string | undefined> =>
  lock.file === '-' ? undefined : readIfThere(io, join(folder, lock.file), COMPOSE_FILE)

export const usesDotenv = ({ dotenv, sources }: Lock): boolean =>
  dotenv.used.length > 0 || sources.some(({ id, kind }) => id === DOTENV && kind === 'private')

/** The command that converts again, and accepts removals. */
export function formatInit({ folder, lock }: LockedApp): string {
  const file = lock.file === '-' ? '-' : join(folder, lock.file)
  const words = [folder === '.' ? [] : folder, '--compose', file].flat().map(shellWord)
  return `eigenx-tee init ${words.join(' ')}${usesDotenv(lock) ? ' --env-file FILE' : ''}`
}

/**
 * Compares the Compose file and its sources (the files and folders that it uses) with the lock file.
 * @param sealed - The app's decrypted secrets, if the user can open them.
 */
export async function compareSources(
  io: Io,
  app: LockedApp,
  sealed: OpenVariables | undefined,
): Promise<Comparison> {
  const result: Comparison = {
    changed: [],
    unchanged: [],
    otherLineEnds: [],
    unread: [],
    uncopied: [],
    edited: [],
  }
  await recordComposeFile(io, app, result)

  // A folder comes before its files, so it is in this list by the time they are compared.
  const presentFolders: Source[] = []
  for (const { source, path, label } of locateSources(app, sealed)) {
    if (path === undefined) {
      record(label, classifyUnread(source), result)
      continue
    }

    const onDisk = await readEntry(io, app.folder, path)
    if (onDisk.kind === 'missing') {
      record(label, classifyMissing(source, presentFolders), result)
    } else if (source.kind === 'folder' && onDisk.kind === 'folder') {
      presentFolders.push(source)
      const newFiles = await listNewFiles(io, app, source, path, onDisk.names)
      for (const file of newFiles) result.changed.push(join(label, file))
    } else {
      record(label, classifyPresent(app.lock, source, onDisk, sealed), result)
    }
  }
  return result
}

async function recordComposeFile(io: Io, app: LockedApp, result: Comparison): Promise<void> {
  const { folder, lock } = app
  const text = await readComposeText(io, app)
  const path = join(folder, lock.file)
  if (text === undefined)
    result.unread.push(lock.file === '-' ? 'the Compose file, which came from a pipe' : path)
  else if (fingerprint(text) === lock.fingerprint) result.unchanged.push(path)
  else result.changed.push(path)
}

/**
 * Gives each source but .env its path, and a label for messages. A source's id is its path with the
 * variables unexpanded, so `path` is `undefined` if the value of such a variable is unknown.
 */
function locateSources(
  { folder, lock }: LockedApp,
  sealed: OpenVariables | undefined,
): { source: Source; path: string | undefined; label: string }[] {
  const composeFolder = resolve(folder, lock.folder)
  const variables = sealedDotenv(lock, sealed?.values ?? new Map())
  const sources = lock.sources.filter(({ id }) => id !== DOTENV)
  return sources.map((source) => {
    const path = pathOfId(composeFolder, source.id, variables)
    // A label must not show a variable's value, which may be secret.
    const label = path === undefined || hasVariable(source.id) ? source.id : fromHere(path)
    return { source, path, label }
  })
}

/** The list of a `Comparison` in which a source belongs. */
type Classification =
  { list: Exclude<keyof Comparison, 'edited'> } | { list: 'edited'; secrets: string[] }

function record(
  label: string,
  classification: Classification | undefined,
  result: Comparison,
): void {
  if (classification?.list === 'edited')
    result.edited.push({ file: label, secrets: classification.secrets })
  else if (classification) result[classification.list].push(label)
}

/** A source that cannot be found is reported only if it was a file. */
const classifyUnread = ({ kind }: Source): Classification | undefined =>
  kind === 'public' || kind === 'private' ? { list: 'unread' } : undefined

/**
 * A checkout may lack the private files, or a whole mount. So a missing source counts as changed
 * only if it is a public file in a mounted folder that is present.
 */
function classifyMissing(
  source: Source,
  presentFolders: readonly Source[],
): Classification | undefined {
  const isDeleted =
    source.kind === 'public' && presentFolders.some((folder) => isBelow(source.id, folder.id))
  return isDeleted ? { list: 'changed' } : classifyUnread(source)
}

/** For a source that exists on disk. @returns `undefined` if there is nothing to report. */
function classifyPresent(
  lock: Lock,
  source: Source,
  entry: Exclude<Entry, { kind: 'missing' }>,
  sealed: OpenVariables | undefined,
): Classification | undefined {
  const hasLocalFiles = entry.kind === 'folder' && hasFiles(entry.names)
  switch (source.kind) {
    case 'public': {
      const list = comparePublicFile(source, entry)
      // Callers use `unchanged` as paths, which an id with a variable is not.
      return list === 'unchanged' && hasVariable(source.id) ? undefined : { list }
    }
    case 'private':
    case 'absent': {
      // The lock file has no fingerprint of a sealed file, or of one that did not exist yet. So only
      // the sealed values show an edit.
      const secrets = sealed && listEditedSecrets(lock, source, entry, sealed)
      if (secrets === undefined) return { list: 'unread' }
      return secrets.length > 0 ? { list: 'edited', secrets } : undefined
    }
    case 'folder':
      return entry.kind === 'folder' ? undefined : { list: 'changed' }
    case 'data':
      // A folder of the volume. Its local files never reach the pod, so they need not be readable.
      if (!isFolder(entry)) return { list: 'changed' }
      return hasLocalFiles ? { list: 'uncopied' } : undefined
    case 'empty':
      return entry.kind === 'folder' && !hasLocalFiles ? undefined : { list: 'changed' }
  }
}

const isFolder = (entry: Entry): boolean =>
  entry.kind === 'folder' || (entry.kind === 'unreadable' && entry.isFolder)

const hasVariable = (id: string): boolean => id.includes('${')

/** Lists those `names` in the folder at `path` that the lock file lacks and a conversion would find. */
async function listNewFiles(
  io: Io,
  app: LockedApp,
  folder: Source,
  path: string,
  names: readonly string[],
): Promise<string[]> {
  const lockedIds = new Set(app.lock.sources.map(({ id }) => id))
  const found: string[] = []
  for (const name of names) {
    if (lockedIds.has(childId(folder.id, name))) continue
    const entry = await readEntry(io, app.folder, join(path, name))
    if (entry.kind !== 'missing') found.push(name)
  }
  return found
}

function comparePublicFile(
  source: Source,
  entry: Entry,
): 'unchanged' | 'otherLineEnds' | 'changed' {
  const text = entry.kind === 'file' ? parseUtf8(entry.bytes) : undefined
  if (text === undefined) return 'changed'
  if (fingerprint(text) === source.fingerprint) return 'unchanged'

  const lines = text.split(/\r?\n/)
  const matchesWith = (lineEnd: string): boolean =>
    fingerprint(lines.join(lineEnd)) === source.fingerprint
  return matchesWith('\n') || matchesWith('\r\n') ? 'otherLineEnds' : 'changed'
}

/** @param cause - Why an import cannot convert. @throws UsageError */
export function refuseChanged(app: LockedApp, changed: readonly string[], cause?: string): void {
  if (changed.length === 0) return
  const manifest = join(app.folder, 'pod.yaml')
  const remedy =
    cause === undefined
      ? `Where the private files are, run "${usesDotenv(app.lock) && app.lock.file !== '-' ? 'eigenx-tee deploy --env-file FILE' : formatInit(app)}"`
      : `This command cannot convert, because ${cause}. Add what is lacking, or accept a removal with "${formatInit(app)}"`
  throw new UsageError(
    printableLines(
      `${manifest} lacks the edits of ${changed.join(', ')}, so nothing was changed.\n${remedy}. Then commit ${manifest}, ${LOCK_FILE} and the release folder.`,
    ),
  )
}

/** @throws UsageError */
function refuseOutdated(app: LockedApp, sealed: OpenVariables | undefined): void {
  const files = listOutdatedFiles(app.lock, sealed?.values ?? new Map())
  if (files.length > 0)
    throw new UsageError(
      printable(
        `the last conversion has an unfilled placeholder, or a script with CRLF, in ${files.join(', ')}. Nothing was changed. Run "${formatInit(app)}".`,
      ),
    )
}

/**
 * Without the private files, a conversion would give passwords their public defaults. So the command
 * uses what is committed, and stops if a public source says otherwise.
 * @param isQuiet - An import has said what it could not read.
 * @returns The lock file and the public sources.
 * @throws UsageError
 */
export async function checkComposeSources(
  io: Io,
  files: SecretsFiles,
  isQuiet: boolean,
): Promise<string[]> {
  const lock = await readAppLock(io, files.config)
  if (lock === undefined) return []
  const app = { folder: dirname(files.config), lock }

  const needsValues = lock.sources.some(
    ({ id, kind }) => hasVariable(id) || (!isQuiet && ['private', 'absent'].includes(kind)),
  )
  const sealed = needsValues
    ? await openVariables(io, files).catch((error) => {
        if (error instanceof UsageError || isEigenxError(error)) return undefined
        throw error
      })
    : undefined

  const { changed, unchanged, otherLineEnds, unread, uncopied, edited } = await compareSources(
    io,
    app,
    sealed,
  )
  refuseChanged(app, changed)
  const { strict } = await readSettings(io, settingsPath(files.config))
  if (isEnforced('file-placeholders', { strict, optIns: [] })) refuseOutdated(app, sealed)

  const lines = edited.map(({ file, secrets }) =>
    warning(
      `${file} differs from what is sealed, and the pod keeps the sealed state of ${secrets.join(', ')}. To seal the file, run "${formatInit(app)}".`,
    ),
  )
  const dotenv = usesDotenv(lock) ? [join(app.folder, lock.folder, DOTENV)] : []
  const skipped = [...dotenv, ...unread]
  if (skipped.length > 0)
    lines.push(
      note(
        `${skipped.join(', ')} ${skipped.length > 1 ? 'were' : 'was'} not read, so the pod keeps the old values.${dotenv.length > 0 ? ' To update: "deploy --env-file FILE".' : ''}`,
      ),
    )
  if (uncopied.length > 0) lines.push(describeUncopied(uncopied.join(', ')))
  if (otherLineEnds.length > 0)
    lines.push(
      warning(`the pod has ${otherLineEnds.join(', ')} with other line ends than this checkout.`),
    )
  lines.push(...(isQuiet ? [] : await describeOtherFiles(io, app)))
  if (!isQuiet) for (const line of lines) tellUser(io, line)
  return [join(app.folder, LOCK_FILE), ...unchanged]
}

/** What pod.yaml and an override file say differently from the Compose file. */
async function describeOtherFiles(io: Io, { folder, lock }: LockedApp): Promise<Notice[]> {
  const path = join(folder, 'pod.yaml')
  // `release prepare` reports a manifest that cannot be read.
  const text = await readIfThere(io, path, POD_FILE).catch(() => undefined)
  const lines = (text && unlessRefused(() => describeOverrides(path, text, manifestOf(lock)))) || []
  for (const name of listOverrideFiles(lock.file).map((file) => join(folder, lock.folder, file)))
    if ((await readEntry(io, folder, name)).kind !== 'missing')
      lines.push(warning(`${name} was not read.`))
  return lines
}
