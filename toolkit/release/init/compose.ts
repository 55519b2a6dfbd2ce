/** `init --compose`: reads what the conversion needs, and seals what an import of `.env` would not. @module */
import { homedir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { MAX_PINNED_FILE_BYTES } from '../../../policy/guard-table.ts'
import { parseImageReference } from '../../../policy/image.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { errorCode } from '../../../sdk/error-code.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { type Conversion, convertCompose } from '../../compose/convert.ts'
import type { Entry, Project } from '../../compose/project.ts'
import type { Obstacle } from '../../compose/reader.ts'
import { MAX_COMPOSE_BYTES } from '../../compose/yaml.ts'
import { type Io, readIfThere, readTextInput, systemReason, UsageError } from '../../io.ts'
import { setSecrets } from '../../secrets/edit.ts'
import { ENV_FILE, parseEnvFile } from '../../secrets/env-file.ts'
import { findCredentials, OWNER_KEY_VARIABLES } from '../env/env-rules.ts'
import { readOwners } from '../env/owners.ts'
import { DEFAULT_ENV_FILE, DEFAULT_MANIFEST, nameOf, withAppName } from '../prepare/deployment.ts'
import { MANIFEST } from '../prepare/prepare.ts'
import { type Draft, isNameTaken, type NewApp } from './image.ts'

const COMPOSE_FILE = { field: 'a Compose file', maxBytes: MAX_COMPOSE_BYTES }
const MOUNTED_FILE = { field: 'a mounted file', maxBytes: MAX_PINNED_FILE_BYTES }
const MAX_PROJECT_BYTES = 16 * 1024 * 1024
const MAX_LISTED = 100

type ComposeApp = Pick<NewApp, 'name' | 'owner' | 'neighbours'> &
  Pick<Project, 'file' | 'isOwnHosts' | 'isAws'>

/** @throws UsageError, which names every obstacle */
export async function draftFromCompose(io: Io, folder: string, app: ComposeApp): Promise<Draft> {
  const { file, name, neighbours } = app
  const text = await readTextInput(io, file, COMPOSE_FILE)
  const home = resolve(dirname(file))
  const envFile = join(dirname(file), DEFAULT_ENV_FILE)
  const { imported, fault } = await readImport(io, envFile)
  const owners = await readOwners(io, undefined, app.owner)
  const ownerKeys = Object.fromEntries(OWNER_KEY_VARIABLES.map((one) => [one, imported[one] ?? '']))
  const convertAs = (appName: string | undefined): Promise<Conversion> =>
    convert(io, {
      ...app,
      text,
      imported,
      folder: home,
      file: file === '-' ? 'standard input' : file,
      roots: [home, resolve('.')].filter((root) => root === home || root !== homedir()),
      controlsApp: (one, value) =>
        findCredentials({ ...ownerKeys, [one]: value }, owners).includes(one),
      nameOf: (written) =>
        withAppName(nameOf(written.toLowerCase().replace(/[/:@]/g, '-')), appName),
    })
  let result = await convertAs(name)
  if (name === undefined && (await isNameTaken(io, result.name, neighbours)))
    result = await convertAs(basename(resolve(folder)))
  const path = join(folder, DEFAULT_MANIFEST)
  // An interrupted run leaves the same text.
  if (((await readIfThere(io, path, MANIFEST)) ?? result.manifest) !== result.manifest)
    throw new UsageError(`--compose: ${path} exists already; nothing was overwritten`)
  for (const line of result.differences) io.err(line)
  if (fault !== undefined)
    io.err(`warning: "deploy --env-file" cannot read ${fault}. Its values are sealed now.`)
  return {
    path,
    text: result.manifest,
    secrets: result.secrets,
    imageFlags: result.imageFlags,
    settings: result.hasExecProbes ? { allow_exec_probes: true } : {},
    envFile: Object.keys(imported).length > 0 ? envFile : undefined,
  }
}

/** Compose reads some files that an import refuses. */
async function readImport(
  io: Io,
  path: string,
): Promise<{ imported: Record<string, string>; fault?: string }> {
  // Python projects often have a folder of that name.
  if (await io.listFolder(path).catch(() => undefined)) return { imported: {} }
  const text = (await readIfThere(io, path, ENV_FILE)) ?? ''
  try {
    return { imported: parseEnvFile(text, path) }
  } catch (error) {
    if (!isEigenxError(error) || !error.message.includes(', line ')) throw error
    return { imported: {}, fault: error.message }
  }
}

/** The conversion is pure, so it runs again until it asks for no file or image that is still unread. */
async function convert(io: Io, given: Omit<Project, 'entry' | 'image'>): Promise<Conversion> {
  const entries = new Map<string, Entry>()
  const images = new Map<string, ImageConfig | undefined>()
  let room = MAX_PROJECT_BYTES
  for (;;) {
    const paths = new Set<string>()
    const names = new Map<string, [name: string, withUsers: boolean]>()
    const result = convertCompose({
      ...given,
      entry: (path) => {
        if (!entries.has(path)) paths.add(path)
        return entries.get(path) ?? { kind: 'missing' }
      },
      image: (name, withUsers) => {
        const key = `${withUsers} ${name}`
        if (!images.has(key)) names.set(key, [name, withUsers])
        return images.get(key)
      },
    })
    for (const path of paths) {
      const entry = await readEntry(io, relative('.', path) || '.')
      room -= entry.kind === 'file' ? entry.bytes.length : 0
      if (room < 0)
        throw new UsageError(
          `--compose: the mounted files have more than ${MAX_PROJECT_BYTES} bytes; put them into an image`,
        )
      entries.set(path, entry)
    }
    // An image's name may depend on a file that was unread.
    if (paths.size > 0) continue
    if (names.size === 0) {
      if ('obstacles' in result)
        throw new UsageError(describeObstacles(given.file, result.obstacles))
      return result
    }
    await Promise.all(
      [...names].map(async ([key, one]) => images.set(key, await readConfig(io, ...one))),
    )
  }
}

async function readEntry(io: Io, path: string): Promise<Entry> {
  let isFolder = true
  try {
    const names = await io.listFolder(path)
    if (names !== undefined) return { kind: 'folder', names }
    isFolder = false
    return { kind: 'file', bytes: await io.readFile(path, MOUNTED_FILE) }
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(String(errorCode(cause)))) return { kind: 'missing' }
    const isLarge = isEigenxError(cause, 'INPUT_TOO_LARGE')
    const reason = isLarge ? `it has more than ${MOUNTED_FILE.maxBytes} bytes` : systemReason(cause)
    return { kind: 'unreadable', reason, isFolder }
  }
}

/** An image that cannot be read, as before it is pushed, is no obstacle. `deploy` says why. */
async function readConfig(io: Io, name: string, layers: boolean): Promise<ImageConfig | undefined> {
  const reference = parseImageReference(name)
  return reference && (await io.readImage(reference, { layers }).catch(() => undefined))?.config
}

function describeObstacles(compose: string, obstacles: readonly Obstacle[]): string {
  const lines = obstacles.slice(0, MAX_LISTED).map(({ file, line, service, message }) => {
    const place = [file, line > 0 && `line ${line}`, service && `service ${service}`]
    return printable(`- ${place.filter(Boolean).join(', ')}: ${message}`)
  })
  if (obstacles.length > MAX_LISTED) lines.push(`- and ${obstacles.length - MAX_LISTED} more`)
  return [
    `${printable(compose)} cannot become a pod as it is, so nothing was written:`,
    ...lines,
  ].join('\n')
}

/** @param config - The path of the app's eigenx.toml, which must exist. @throws UsageError */
export async function sealSecrets(io: Io, config: string, { secrets }: Draft): Promise<void> {
  const list = [...(secrets ?? [])].map(([name, value]) => ({ name, value: utf8ToBytes(value) }))
  const files = { config, release: join(dirname(config), 'release') }
  if (list.length === 0) return
  await setSecrets(io, files, list, { isGuarded: true }).catch((cause: unknown) => {
    if (!(cause instanceof UsageError)) throw cause
    const names = list.map(({ name }) => name).join(', ')
    throw new UsageError(
      `the app’s files are written, but no secret is sealed: ${cause.message}\nRun "eigenx-tee secrets set NAME" for each of ${names}.`,
      { cause },
    )
  })
}
