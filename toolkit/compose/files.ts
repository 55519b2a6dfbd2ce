/**
 * The content of `configs`, `secrets` and mounted local files. A file is either *pinned* (public text
 * in the manifest) or *sealed* (encrypted, and only named in the manifest).
 *
 * `reader.refuse` does not throw: it records an obstacle, and returns `undefined`.
 * `reader.record` notes for the lock file what the conversion found at a path.
 * @module
 */
import { posix } from 'node:path'
import { isSealed } from '../../policy/prepare/resources.ts'
import { parseUtf8 } from '../../sdk/bytes.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { fingerprint } from '../chain/release-info.ts'
import { MAX_SECRETS_BYTES } from '../secrets/transaction.ts'
import type { LocalFile, Location, MountedText } from './local-file.ts'
import { isInProject, type Mount } from './mounts.ts'
import {
  checkInterpolated,
  checkPublicFile,
  checkSealedFile,
  hasPlaceholder,
} from './placeholders.ts'
import type { Entry } from './project.ts'
import { type Reader, show } from './reader.ts'
import { formatValue, mountId, type Target } from './sealing.ts'
import { MARK } from './secrets.ts'
import { childId, fileOrigin } from './sources.ts'
import { decideVisibility, isNewSource } from './visibility.ts'
import { MAX_FOLDER_DEPTH, MAX_FOLDER_FILES, walkFolder } from './walk-folder.ts'
import type { Node } from './yaml.ts'

/** `isLiteral`: the guard must not search the text for placeholders. `path` is empty for a single file. */
export type File = { path: string; text: string; mode: number; isLiteral?: boolean }

const INTO_IMAGE = 'Put it into the image.'
const OR_PUBLIC =
  ' If the file holds no credential, list it under "configs", which makes it public.'
const DEFINITION_KEYS = [
  'file',
  'content',
  'environment',
  'external',
  'name',
  'labels',
  'driver',
  'driver_opts',
  'template_driver',
] as const

/** An entry of the top-level `configs` or `secrets`, as a service mounts it. */
type Defined = {
  kind: 'config' | 'secret'
  definition: Node
  /** For messages, such as `secret db_password`. */
  title: string
  /** The name under which the text is sealed, if it is. */
  name: string
  target: string
  mode: number
}

/** Reads an entry of the top-level `configs` or `secrets`. @returns `undefined` after a refusal. */
export function readDefinedFile(
  reader: Reader,
  { target }: Mount,
  { kind, definition, mode }: { kind: 'config' | 'secret'; definition: Node; mode: number },
): File | undefined {
  const {
    file,
    content,
    environment,
    external,
    name: _nameInDocker,
    labels,
    ...driverSettings
  } = reader.fields(definition, DEFINITION_KEYS)
  const title = `${kind} ${show(definition.key)}`
  const name = definition.key.toUpperCase()
  const defined = { kind, definition, title, name, target, mode }

  if (labels) reader.reportDifference('ignored', `${kind}s.${show(definition.key)}.labels`)
  for (const driver of Object.values(driverSettings))
    reader.refuse(driver, `A pod has no ${driver.key}.`)

  if (content && kind === 'config')
    return mountText(reader, defined, content, reader.template(content))
  if (environment) return mountVariable(reader, defined, environment)
  if (file) return mountFile(reader, defined, file)

  // Compose takes both `external: true` and `external: { name: … }`.
  const isExternalSecret = kind === 'secret' && (external?.entries || reader.flag(external))
  if (isExternalSecret)
    return mountUnsetSecret(reader, defined, { argument: 'FILE', origin: title })
  return reader.refuse(
    definition,
    `The ${title} needs a file${kind === 'config' ? ', content' : ''} or environment.`,
  )
}

/**
 * Records the mount, checks its placeholders, and returns the file for the manifest.
 * @param template - The file's text, with a marker (`MARK`) in the place of each secret.
 */
function mountText(
  reader: Reader,
  { title, name, target, mode }: Defined,
  node: Node,
  template: string,
): File {
  const hasSecret = template.includes(MARK)
  const plaintext = reader.secrets.toPlaintext(template)
  const mounted = { service: reader.service, node, written: title, target, text: plaintext }
  reader.findings.mounted.push(mounted)

  // A text with both a value of .env and a literal `${sealed.` is sealed as a whole. The guard
  // fills no placeholder in a sealed file, so such a text must pass the checks of a sealed file.
  if (hasSecret) {
    const hasPassed = checkInterpolated(reader, node, `The ${title}`, plaintext)
    if (hasPassed) checkSealedFile(reader, mounted)
  }

  const text = formatAndRecord(reader, template, { node, name: target, wholeName: name })
  const isLiteral = !hasSecret && checkPublicFile(reader, mounted)
  return { path: '', mode, text, isLiteral }
}

/** The project lacks the value, so the user is told to run `secrets set` with `argument`. */
function mountUnsetSecret(
  reader: Reader,
  defined: Defined,
  { argument, origin }: { argument: string; origin: string },
): File {
  const secret = { name: defined.name, value: undefined, origin, source: defined.title }
  reader.reportDifference(
    'to-set',
    `eigenx-tee secrets set ${reader.secrets.nameOf(secret)} ${argument}`,
  )
  return mountText(reader, defined, defined.definition, reader.secrets.mark(secret))
}

function mountVariable(reader: Reader, defined: Defined, environment: Node): File | undefined {
  const variable = reader.forManifest(environment)
  const marker = reader.lookUp(variable)?.marker
  if (marker !== undefined) return mountText(reader, defined, environment, marker)
  return reader.refuse(
    environment,
    `The ${defined.title} needs ${show(variable)}. Give it a value in .env.`,
  )
}

function mountFile(reader: Reader, defined: Defined, file: Node): File | undefined {
  const { kind, name, target, mode } = defined
  const written = show(file.text)
  const expandedPath = reader.forDecision(file)
  const { path, id } = reader.locate(reader.template(file))

  if (kind === 'config' && (expandedPath.startsWith('~') || !isInProject(reader, path)))
    return reader.refuse(
      file,
      `${written} is a path of the host, and a config is public. Copy the file into the project.`,
    )
  if (kind === 'secret' && reader.project.entry(path).kind === 'missing') {
    reader.record({ path, id }, { kind: 'absent' })
    return mountUnsetSecret(reader, defined, {
      argument: shellWord(written),
      origin: fileOrigin(id),
    })
  }

  const found = readLocalFile(reader, file, {
    path,
    id,
    written,
    target,
    secretName: kind === 'secret' ? name : undefined,
  })
  // A script stays executable, whichever mode the service asks for.
  return found && { ...found, mode: mode | (found.mode & 0o111) }
}

/**
 * Reads a file of the project, and seals or pins it.
 * @returns `undefined` after a refusal.
 */
export function readLocalFile(reader: Reader, node: Node, local: LocalFile): File | undefined {
  const { path, written, target, secretName } = local
  const entry = reader.project.entry(path)
  if (entry.kind !== 'file') return refuseNonFile(reader, node, local, entry)

  const text = parseUtf8(entry.bytes)
  // `MARK` is the NUL character, which would be taken for a secret's marker.
  if (text === undefined || text.includes(MARK))
    return reader.refuse(
      node,
      `${written} is not UTF-8 text. ${secretName ? 'Encode it as base64.' : INTO_IMAGE}`,
    )

  const mounted = { service: reader.service, node, written, target, text }
  reader.findings.mounted.push(mounted)

  const visibility = decideVisibility(reader, local, text) ?? 'undecided'
  if (visibility === 'sealed') return sealLocalFile(reader, local, mounted, entry.bytes.length)
  return pinLocalFile(reader, local, mounted, visibility)
}

function refuseNonFile(reader: Reader, node: Node, local: LocalFile, entry: Entry): undefined {
  if (entry.kind === 'unreadable')
    return reader.refuse(node, `${local.written} cannot be read: ${entry.reason}.`)

  if (entry.kind === 'missing') reader.record(local, { kind: 'absent' })
  return reader.refuse(node, `The file ${local.written} does not exist.`)
}

function sealLocalFile(
  reader: Reader,
  local: LocalFile,
  mounted: MountedText,
  bytes: number,
): File | undefined {
  const { node, written, text } = mounted
  // Making the file public is suggested only if the user has just chosen to seal it.
  const secondRemedy = reader.project.answerOf(local.path) === 'sealed' ? OR_PUBLIC : ''
  if (bytes > MAX_SECRETS_BYTES)
    return reader.refuse(
      node,
      `${written} may hold a secret, and is too large to seal: all secrets together have at most ${MAX_SECRETS_BYTES} bytes. Mount the secret as a small file of its own.${secondRemedy}`,
    )
  if (holdsControllingCredential(reader, text))
    return reader.refuse(
      node,
      `${written} holds a credential that controls the app’s releases or secrets. Remove that line.`,
    )
  checkSealedFile(reader, mounted, secondRemedy)

  reader.record(local, { kind: 'private' })
  const place = placeOf(local, node)
  const secret = {
    name: place.wholeName,
    value: text,
    origin: fileOrigin(local.id),
    source: written,
  }
  return {
    path: '',
    mode: modeOf(text),
    text: formatAndRecord(reader, reader.secrets.mark(secret), place),
  }
}

function holdsControllingCredential({ project }: Reader, text: string): boolean {
  const lines = text.split('\n').map((line) => /^(?:export )?(\w+) ?=(.*)/.exec(line) ?? [])
  return lines.some(([, name = '', value = '']) => project.controlsApp(name, value))
}

/** @param visibility - `unasked`: public, because `init` had no terminal at which to ask the user. */
function pinLocalFile(
  reader: Reader,
  local: LocalFile,
  mounted: MountedText,
  visibility: 'public' | 'unasked' | 'undecided',
): File {
  const { node, written, text } = mounted
  reader.record(local, { kind: 'public', fingerprint: fingerprint(text) })
  const isLiteral = checkPublicFile(reader, mounted)
  if (visibility === 'unasked') reader.reportDifference('unasked', written)

  // The user must still choose between public and sealed. Until then, the conversion only collects
  // its other refusals, and writes no manifest.
  if (visibility === 'undecided')
    reader.findings.newFiles.push({
      ...local,
      service: reader.service,
      line: node.line,
      text,
      isProgram: text.startsWith('#!'),
      hasPlaceholder: hasPlaceholder(reader, mounted),
    })

  let novelty: Novelty = 'known'
  if (visibility === 'unasked') novelty = 'unasked'
  else if (isNewSource(reader, local)) novelty = 'new'
  return {
    path: '',
    mode: modeOf(text),
    text: formatAndRecord(reader, text, placeOf(local, node), novelty),
    isLiteral,
  }
}

const modeOf = (text: string): number => (text.startsWith('#!') ? 0o755 : 0o644)

/** `wholeName` names the secret if the file is sealed, such as `PGPASS_FILE` for `/root/.pgpass`. */
function placeOf({ secretName, target, written }: LocalFile, node: Node): Omit<Target, 'kind'> {
  const name = secretName ?? `${posix.basename(target).replace(/^\./, '').toUpperCase()}_FILE`
  return { node, name: target, wholeName: name, source: written }
}

/**
 * `new`: the last conversion did not pin this local file. `known`: at most the mount is new.
 * `unasked`: the file became public without a question, and has its own warning.
 */
type Novelty = 'known' | 'new' | 'unasked'

/**
 * Records whether the file is sealed or newly public, which the command then tells the user.
 * @returns The file's text in the manifest.
 */
function formatAndRecord(
  reader: Reader,
  template: string,
  place: Omit<Target, 'kind'>,
  novelty: Novelty = 'known',
): string {
  const text = formatValue(reader, template, { kind: 'file', ...place })
  const id = mountId(reader.service, place.name)
  const shown = `${reader.service}:${show(place.name)}`
  const wasPinned = reader.project.earlier?.mounts.some(({ files }) =>
    files.some((file) => file.id === id && !file.isSealed),
  )
  const isNewlyPublic = novelty === 'new' || (novelty === 'known' && !wasPinned)
  if (isSealed(text)) {
    reader.findings.sealedFiles.add(id)
    reader.reportDifference('sealed-file', shown)
  } else if (isNewlyPublic) reader.reportDifference('pinned', shown)
  return text
}

/** All files below a folder. */
export function readLocalFolder(
  reader: Reader,
  node: Node,
  { path, id, written, target }: LocalFile,
): File[] {
  const locate = (relative: string): Location => ({
    path: posix.join(path, relative),
    id: relative === '' ? id : childId(id, relative),
  })
  const { folders, files, isComplete } = walkFolder(reader, path)
  for (const relative of folders) reader.record(locate(relative), { kind: 'folder' })
  if (!isComplete)
    return (
      reader.refuse(
        node,
        `${written} has more than ${MAX_FOLDER_FILES} entries or ${MAX_FOLDER_DEPTH} levels. ${INTO_IMAGE}`,
      ) ?? []
    )
  return files.flatMap((relative) => {
    const file = readLocalFile(reader, node, {
      ...locate(relative),
      written: `${written.replace(/\/$/, '')}/${show(relative)}`,
      mountedFolder: written,
      target: posix.join(target, relative),
    })
    return file ? { ...file, path: relative } : []
  })
}
