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
 * Compares each source (a path as the lock file records it) with its entry (what is on disk now).
 * A source's id is its path with the variables of .env unexpanded.
 * @param sealed - Absent if the user cannot open the secrets.
 */
export async function compareSources(
  io: Io,
  app: LockedApp,
  sealed: OpenVariables | undefined,
): Promise<Comparison> {
  const { folder, lock } = app
  const result: Comparison = {
    changed: [],
    unchanged: [],
    otherLineEnds: [],
    unread: [],
    uncopied: [],
    edited: [],
  }

  const text = await readComposeText(io, app)
  const compose = join(folder, lock.file)
  if (text === undefined)
    result.unread.push(lock.file === '-' ? 'the Compose file, which came from a pipe' : compose)
  else if (fingerprint(text) === lock.fingerprint) result.unchanged.push(compose)
  else result.changed.push(compose)

  const composeFolder = resolve(folder, lock.folder)
  const variables = sealedDotenv(lock, sealed?.values ?? new Map())
  const lockedIds = new Set(lock.sources.map(({ id }) => id))
  // The sources are sorted by id, so `conf` is in this list before the loop reaches `conf/app.ini`.
  const presentFolders: string[] = []
  for (const source of lock.sources.filter(({ id }) => id !== DOTENV)) {
    const { id, kind } = source
    const isFile = kind === 'public' || kind === 'private'
    const path = pathOfId(composeFolder, id, variables)
    if (path === undefined) {
      // The id has a variable whose value is unknown.
      if (isFile) result.unread.push(id)
      continue
    }

    const entry = await readEntry(io, folder, path)
    // A path with a variable would show the variable's value.
    const name = hasVariable(id) ? id : fromHere(path)
    if (entry.kind === 'missing') {
      // A checkout may lack a whole mount. Only a file that has left its folder counts as an edit.
      const isDeleted = kind === 'public' && presentFolders.some((parent) => isBelow(id, parent))
      if (isDeleted) result.changed.push(name)
      else if (isFile) result.unread.push(name)
      continue
    }

    if (kind === 'folder' && entry.kind === 'folder') {
      presentFolders.push(id)
      // Its known files are sources of their own, so only new files count here.
      const newNames = entry.names.filter((child) => !lockedIds.has(childId(id, child)))
      for (const child of await listMountable(io, folder, path, newNames))
        result.changed.push(join(name, child))
    }

    const classification = compareEntry(lock, source, entry, sealed)
    if (classification?.list === 'edited')
      result.edited.push({ file: name, secrets: classification.secrets })
    else if (classification) result[classification.list].push(name)
  }
  return result
}

/** The list of a `Comparison` in which a source belongs. */
type Classification =
  { list: Exclude<keyof Comparison, 'edited'> } | { list: 'edited'; secrets: string[] }

/** For a source that exists on disk. @returns `undefined` if there is nothing to report. */
function compareEntry(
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

/** Those of the names in the folder at `path` that a conversion would find too. */
async function listMountable(
  io: Io,
  appFolder: string,
  path: string,
  names: readonly string[],
): Promise<string[]> {
  const found: string[] = []
  for (const name of names) {
    const entry = await readEntry(io, appFolder, join(path, name))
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
